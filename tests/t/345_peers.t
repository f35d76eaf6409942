# A tanist finds its peers, and acknowledges no commit while one of 0.6.0 claims to be alone.
# 346_peer_reads.t checks what the clients then read.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $announced = q(pg_stat_activity WHERE application_name LIKE 'tanist-peer %');

# Returns a direct session with this application_name.
sub direct
{
    my ($user, $name) = @_;
    my $w = Wire->connect(host => '127.0.0.1', port => $c->node('pg1')->port, database => 'app', user => $user, password => "$user-secret");
    $w->query("SET application_name = '$name'");
    return $w;
}

# Returns when a census has begun since the call, and tanist has taken its answer.
sub wait_census
{
    for (1, 2) {
        my $now = $c->sql('pg1', 'SELECT clock_timestamp()');
        $c->poll_sql('pg1', "SELECT bool_and(query_start > '$now' AND state = 'idle') FROM $announced");
    }
    return;
}

sub stop
{
    my (@tanists) = @_;
    $_->stop for @tanists;
    $c->poll_sql('pg1', q(SELECT count(*) = 0 FROM pg_stat_activity WHERE application_name LIKE 'tanist%'));
    return;
}

my $t = Tanist->new(cluster => $c);
$t->start;
ok($t->wait_for_event('peers.alone', 0), 'the first tanist is alone');
{
    my $command = direct('tanist', 'tanist');
    $t->cli('check', '--live');
    $c->sql('pg1', "SELECT pg_terminate_backend(pid) FROM $announced");
    wait_census();
    ok(!$t->find_event('peers.found', 0), 'neither a command nor the loss of its session changes that');
    $command->terminate;
}

# This role has no privileges, as on a managed service, so it cannot lead.
my $u = Tanist->new(
    cluster  => $c,
    settings => { failover => { mode => 'follow' }, 'cluster prod' => { monitor => q('user=other dbname=app password=other-secret') } });
$u->start;
ok($t->wait_for_event('peers.found', 0), 'it finds a tanist with another role and database');
ok($u->wait_for_event('peers.found', 0), 'which finds it too');
ok(!$u->find_event('peers.alone', 0), 'and was never alone');
stop($t, $u);

# The claim of a frozen tanist stays. The server's clock gives a lower bound, which no load can break.
{
    my $frozen = direct('tanist', 'tanist-peer frozen alone');
    my $before = $c->sql('pg1', 'SELECT clock_timestamp()');
    $t->start(topology => 0);
    $t->safe_psql('app', 'INSERT INTO t VALUES (1)');
    is($c->sql('pg1', "SELECT clock_timestamp() - '$before' > '5 s'"), 't', 'beside a frozen tanist, the first commit waits until that lease is over');
    $frozen->terminate;
    stop($t);
}

$c->sql('pg1', 'REVOKE EXECUTE ON FUNCTION pg_get_userbyid FROM PUBLIC; GRANT SELECT ON pg_authid TO other');
my $mark = $u->log_offset;
$u->set('cluster prod', monitor => q('user=other dbname=postgres password=other-secret'));
$u->start;
ok($u->wait_for_event('peers.failed', $mark), 'a tanist whose census fails says so');
is($u->safe_psql('app', 'INSERT INTO t VALUES (2) RETURNING a'), 2, 'and writes');
ok(!$u->find_event('peers.alone', $mark), 'but is not alone');
$c->sql('pg1', 'GRANT EXECUTE ON FUNCTION pg_get_userbyid TO PUBLIC');
ok($u->wait_for_event('peers.alone', $mark), 'until a census succeeds');
$u->stop;

done_testing();
