# A read that waits for a fresh replica of PostgreSQL 19 or later: the server itself tells when it has replayed what the read must
# see (WAIT FOR LSN), and is not asked for it again and again. Skipped on older servers (make check-version PG=19).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
plan skip_all => 'WAIT FOR LSN came with PostgreSQL 19' if $c->sql('pg1', 'SHOW server_version_num') < 190000;

$c->sql('pg1', "CREATE TABLE t (n int); GRANT ALL ON t TO app; INSERT INTO t VALUES (0)", 'app');
$c->sql('pg1', "CREATE FUNCTION here() RETURNS int STABLE LANGUAGE sql AS 'SELECT inet_server_port()'", 'app');
$c->wait_catchup;
# With the WAL stream, a read needs only the last commit to its tables, and its worker asks the replica as on any version.
my $t = Tanist->new(
    cluster  => $c,
    settings => { tanist => { log_level => 'debug' }, routing => { wal_stream => 'off', max_lag => 0, max_lag_bytes => 0, freshness_wait => '60s' } });
$t->start;
my $w = $t->wire;
my $replica = $c->node('pg2')->port;
my $read = 'SELECT n, here() FROM t';
eventually_ok(sub { $w->query($read)->{rows}[0][1] == $replica }, 'reads are on the replica');

sub awaited { return $c->sql('pg2', "SELECT count(*) FROM pg_stat_activity WHERE query ~ '^WAIT FOR LSN' AND state = 'active'") }

is(awaited(), 0, 'nobody waits');
$c->pause_replay('pg2');
$w->query('UPDATE t SET n = 1');
$w->send_message(q(Q), Wire::cstr($read));
eventually_ok(sub { awaited() == 1 }, 'a read waits, and the server is asked to tell when it is there');
$c->resume_replay('pg2');
is_deeply($w->result->{rows}, [ [ 1, $replica ] ], 'then it runs there');

# Its connection may be lost like any other.
$c->pause_replay('pg2');
$w->query('UPDATE t SET n = 2');
$w->send_message(q(Q), Wire::cstr($read));
eventually_ok(sub { awaited() == 1 }, 'the next one');
$c->sql('pg2', "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query ~ '^WAIT FOR LSN'");
$c->resume_replay('pg2');
is_deeply($w->result->{rows}, [ [ 2, $replica ] ], 'who asked for it is ended: the read runs all the same');
$w->terminate;
$t->stop;
done_testing();
