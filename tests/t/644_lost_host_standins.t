# The host of a tanist vanishes while a control connection holds on the primary the locks of a reader on a replica.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Silence;
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE TABLE t (a int); GRANT ALL ON t TO app;
SQL
$c->wait_catchup;
# The test copies the daemon's sockets.
my $t = Tanist->new(cluster => $c, settings => { tanist => { core_dumps => 'on' } });
$t->start;
$t->wait_current;

my ($report, $ddl) = ($t->wire, $t->wire);
poll_until(
    sub {
        $report->query($_) for 'ROLLBACK', 'BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ';
        $report->value('SELECT here(), count(*) FROM t') == $c->node('pg2')->port;
    });
$ddl->send_message('Q', Wire::cstr('TRUNCATE t'));
$c->poll_sql('pg1', 'SELECT count(*) > 0 FROM pg_locks WHERE NOT granted');

sub standins
{
    return $c->sql('pg1', q(SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid)
        WHERE relation = 't'::regclass AND granted AND usename = 'tanist' AND state = 'idle in transaction'), 'app');
}

my @silent = Silence::lose_host($t, $c->node('pg1')->port);
is(standins(), 1, 'the lock outlasts the process');
eventually_ok(sub { standins() == 0 }, 'it is released on the primary');
eventually_ok(sub { $c->sql('pg2', "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND state <> 'idle'") == 0 },
    "and the reader's transaction ends on the replica");

done_testing;
