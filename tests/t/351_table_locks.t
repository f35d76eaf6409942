# A table is not altered under a transaction that has read it on a replica and may still write.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
GRANT CREATE ON SCHEMA public TO app;
SET ROLE app;
CREATE TABLE altered (a int, b int);
CREATE TABLE dropped (a int, b int);
CREATE TABLE emptied (a int, b int);
CREATE TABLE locked (a int, b int);
CREATE TABLE kept (a int, b int);
CREATE TABLE other (a int);
CREATE VIEW of_emptied AS TABLE emptied;
SQL
$c->wait_catchup;
my $t = Tanist->new(
    cluster  => $c,
    settings => { routing => { transaction_reads => 'replica', table_lock_wait => '1h', max_lag => 'off', freshness_wait => '30s' } });
$t->start;
my $replica = $c->node('pg2')->port;
my $monitor = Wire->connect(host => '127.0.0.1', port => $c->node('pg1')->port, database => 'app', user => 'app', password => 'app-secret');

# A session whose open transaction has read the relation on the replica.
sub reader_of
{
    my ($relation) = @_;
    my $w = $t->wire;
    poll_until(
        sub {
            $w->query($_) for 'ROLLBACK', 'BEGIN';
            $w->value("SELECT here(), count(*) FROM $relation") == $replica;
        }) or die "no read of $relation on the replica\n";
    return $w;
}

sub waits
{
    my ($what) = @_;
    return eventually_ok(sub { $monitor->value(q(SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query ~ 'table_lock[_]wait')) }, $what);
}

sub query_message { my ($sql) = @_; return Wire::message('Q', Wire::cstr($sql)) }
sub extended_messages { my ($sql) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') . Wire::sync() }

# What is read, what is written, the change, and what goes ahead of the change.
for my $case (
    [ 'altered',    'altered', query_message('ALTER TABLE altered DROP b') ],
    [ 'dropped',    'dropped', extended_messages('DROP TABLE dropped'), 'BEGIN', 'INSERT INTO other VALUES (1)' ],
    [ 'of_emptied', 'emptied', extended_messages('TRUNCATE emptied') ],
    [ 'locked',     'locked',  query_message('LOCK TABLE locked'), 'BEGIN' ])
{
    my ($read, $table, $change, @before) = @$case;
    my ($reader, $changer, $late) = (reader_of($read), $t->wire, $t->wire);
    $changer->value($_) for @before;
    $changer->send_raw($change);
    waits("$table: the change waits");
    $late->query('BEGIN');
    isnt($late->value("SELECT here(), count(*) FROM $table"), $replica, 'a later transaction reads the table on the primary');
    $late->terminate;
    is($reader->query("INSERT INTO $table (a, b) VALUES (1, 2)")->{error}, undef, 'the transaction writes to the table as it has read it');
    $reader->value('COMMIT');
    is($changer->result->{error}, undef, 'then the change is made');
    $changer->query('COMMIT');
    $_->terminate for $reader, $changer;
}

my ($reader, $changer) = (reader_of('kept'), $t->wire);
is($changer->query('ALTER TABLE other ADD b int')->{error}, undef, 'a change of another table does not wait');
is($changer->query('BEGIN; LOCK kept IN EXCLUSIVE MODE; COMMIT')->{error}, undef, 'nor does a weaker lock');
is($reader->query('ALTER TABLE kept ADD c int')->{error}, undef, 'nor does a transaction wait for itself');
$reader->value('COMMIT');

$reader = reader_of('kept');
$changer->send_raw(query_message('DROP TABLE kept'));
waits('a DROP TABLE waits');
$changer->cancel;
is($changer->result->{error}{C}, '57014', 'and can be cancelled');
is($monitor->value(q(SELECT to_regclass('kept'))), 'kept', 'then it has not run');

$changer->send_raw(query_message('ALTER TABLE kept ADD d int'));
waits('the next change waits');
$reader->close;
is($changer->result->{error}, undef, 'until the reader disconnects');

sub table_lock_wait
{
    my ($value) = @_;
    $t->set('routing', table_lock_wait => $value);
    $t->reload;
    return;
}
$reader = reader_of('kept');
table_lock_wait('50ms');
is($changer->query('ALTER TABLE kept ADD e int')->{error}, undef, 'table_lock_wait ends the wait');
table_lock_wait('1h');
is($changer->query('ALTER TABLE kept ADD f int')->{error}, undef, 'and the same transaction is not waited for again');

$_->terminate for $reader, $changer, $monitor;
$t->stop;
done_testing;
