# The position query (proxy/pool/position_query.h): how many are sent, and what their connections take of a node.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(slurp_file);
use List::Util qw(uniq);
use Test::More;

# As on a managed service, the monitoring role gets no WAL stream.
my $c = TanistCluster->new(replicas => 1, log_statement => 'all');
$c->sql('pg1', <<'SQL', 'app');
CREATE ROLE watcher LOGIN PASSWORD 'watcher-secret' IN ROLE pg_monitor;
CREATE TABLE t WITH (autovacuum_enabled = off) AS SELECT 0 AS a;
GRANT ALL ON t TO app;
SQL
$c->sql('pg1', 'GRANT SELECT ON pg_authid, pg_shadow TO watcher');
$c->wait_catchup;

my $QUERY    = 'AS SELECT pg_catalog.pg_current_wal_flush_lsn(), pg_catalog.pg_current_wal_insert_lsn(),';
my $SESSIONS = "FROM pg_stat_activity WHERE usename = 'watcher' AND strpos(query, '$QUERY') > 0";
my $value    = 0;

sub start_tanist
{
    my (%tanist) = @_;
    my $t = Tanist->new(
        cluster  => $c,
        settings => {
            tanist         => \%tanist,
            'cluster prod' => { monitor => q('user=watcher password=watcher-secret dbname=postgres') },
            failover       => { mode        => 'manual' },
            routing        => { consistency => 'global', freshness_wait => '1min' },
        });
    $t->start;
    return $t;
}

sub connections { return $c->sql('pg1', "SELECT count(*) $SESSIONS") }
sub read_all { my (@clients) = @_; return join ',', uniq map { $_->value('TABLE t') } @clients }
sub commit { return $c->sql('pg1', 'UPDATE t SET a = ' . ++$value, 'app') }

# Returns how many position queries the primary, and how many reads the replica, has run for a scene.
sub counts
{
    my ($scene) = @_;
    my @marks = map { -s $_->logfile } $c->nodes;
    $scene->();
    my ($primary, $replica) = map { slurp_file($_->logfile, shift @marks) } $c->nodes;
    return join ' ', scalar(() = $primary =~ /execute tanist_0: .*\Q$QUERY\E/g), scalar(() = $replica =~ /statement: TABLE t/g);
}

my $t       = start_tanist(workers => 1);
my @clients = map { $t->wire } 1 .. 12;

sub read_at_once
{
    TestEnv::suspend($t->pid);
    $_->send_message('Q', Wire::cstr('TABLE t')) for @clients;
    kill 'CONT', $t->pid;
    return map { $_->result } @clients;
}

# The counts are those of the steady state. New connections and WAL of the server's own change them for a moment.
eventually_ok(sub { counts(sub { read_all(@clients) }) eq '12 12' }, 'reads in turn take one query and one run each');
eventually_ok(sub { counts(\&read_at_once) eq '1 12' }, 'reads that arrive together share one query');

$c->sql('pg1', $_) for 'ALTER ROLE watcher CONNECTION LIMIT 1', "SELECT pg_terminate_backend(pid) $SESSIONS";
poll_until(sub { connections() == 0 });
commit();
is(read_all(@clients), $value, 'reads are fresh by samples while the connection is refused');
$c->sql('pg1', 'ALTER ROLE watcher CONNECTION LIMIT -1');
eventually_ok(sub { read_all(@clients); connections() == 1 }, 'the connection comes back');
$t->stop;
poll_until(sub { connections() == 0 });

# The primary keeps one more place free for a monitoring role that is no superuser.
my $usable = $c->sql('pg1', q(SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int - 1));
$t       = start_tanist(workers => 6, node_headroom => $usable - 8);
@clients = map { $t->wire } 1 .. 12;
poll_until(sub { read_all(@clients); connections() >= 2 });
commit();
is(read_all((@clients) x 3), $value, 'workers with and without a connection read fresh data');
cmp_ok(connections(), '<=', 2, 'six workers take at most a quarter of eight connections');

$_->value('BEGIN; LOCK t IN ROW EXCLUSIVE MODE') for @clients[ 0 .. 7 ];
eventually_ok(sub { connections() == 0 }, 'clients get all eight when they need them');
$_->value('COMMIT') for @clients[ 0 .. 7 ];

eventually_ok(sub { read_all(@clients); connections() > 0 }, 'an idle connection of a pool makes room again');
eventually_ok(sub { connections() == 0 }, 'idle connections are closed');

$t->stop;
done_testing;
