# A report on a replica gets its rows or 40001 beside the real pg_repack, with the WAL stream and without.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use PostgreSQL::Test::Utils qw(run_log);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => "autovacuum = off\n");
plan skip_all => 'this server has no pg_repack' unless $c->sql('pg1', q(SELECT count(*) FROM pg_available_extensions WHERE name = 'pg_repack'));
$c->sql('pg1', <<'SQL', 'app');
CREATE EXTENSION pg_repack;
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE TABLE other AS SELECT 1 AS a;
CREATE TABLE orders AS SELECT g AS id FROM generate_series(1, 5000) g;
ALTER TABLE orders ADD PRIMARY KEY (id);
GRANT SELECT ON other, orders TO app;
SQL
$c->wait_catchup;
my ($primary, $replica) = map { $c->node($_) } qw(pg1 pg2);
my $COUNT = 'SELECT count(*) FROM orders';

sub repack
{
    my (@options) = @_;
    return ok(run_log([ 'pg_repack', '-h', $primary->host, '-p', $primary->port, qw(-U postgres -d app -t orders), @options ]), "pg_repack @options");
}

# Returns the session, after its report has read the table on the replica.
sub report_on
{
    my ($w, $table) = @_;
    my $begin = 'BEGIN READ ONLY, ISOLATION LEVEL REPEATABLE READ';
    poll_until(sub { $w->query($_) for 'ROLLBACK', $begin; $w->value("SELECT here() FROM $table LIMIT 1") == $replica->port })
        or die "no report on the replica\n";
    return $w;
}

sub answer { my ($result) = @_; return $result->{error} ? $result->{error}{C} : $result->{rows}[0][0] }

my $direct = report_on(Wire->connect(host => '127.0.0.1', port => $replica->port, database => 'app', user => 'app', password => 'app-secret'), 'other');
repack();
$c->wait_catchup;
is($direct->value($COUNT), 0, 'without tanist, the report finds none of the rows');
$direct->terminate;

for my $stream (qw(on off)) {
    subtest "wal_stream = $stream" => sub {
        my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off', wal_stream => $stream } });
        $t->start;
        my %reports = map { $_ => report_on($t->wire, 'other') } qw(query extended bystander);
        repack();
        $c->wait_catchup;
        is(answer($reports{$_}->$_($COUNT)), '40001', "$_: a report that reads the table afterwards gets 40001") for qw(query extended);
        is(answer($reports{bystander}->query('SELECT here() FROM other')), $replica->port, 'one that reads another table goes on');
        is(answer(report_on($reports{query}, 'other')->query($COUNT)), 5000, 'a retry gets the rows');

        # That retry has the table's lock on the replica, so the replay waits for it.
        repack();
        is(answer($reports{query}->query($COUNT)), 5000, 'and keeps them beside the next pg_repack');
        $_->terminate for values %reports;
        $c->wait_catchup;

        my $w = report_on($t->wire, 'other');
        repack('--only-indexes');
        $c->wait_catchup;
        like(answer($w->query("$COUNT WHERE id > 0")), qr/^(?:5000|40001)$/, 'new indexes give the rows or 40001');
        $w->terminate;
        $t->stop;
    };
}

done_testing;
