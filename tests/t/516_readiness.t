# One tanist: status, /readyz, logins and metrics agree on whether a client can write.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use TestEnv qw(eventually_ok);
use Test::More;
use Wire;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $t = Readiness::daemon(cluster => $c, settings => { failover => { mode => 'manual', synchronous => 'quorum' } });
$t->start;
my $h = $t->{http};
my $NO_QUORUM = 'no-quorum: status 6, readyz 503, login ok, metric 0';

eventually_ok(sub { Readiness::cluster($t)->{failover_safe} }, 'the quorum is formed');
Readiness::says($t, $Readiness::WELL, 'all is well');
is($h->get('/readyz?cluster=prod')->{status},  200, '/readyz of one cluster');
is($h->get('/readyz?cluster=other')->{status}, 404, 'of an unknown cluster');
is($h->get('/readyz?for=fun')->{status},       400, 'with a wrong argument');

subtest 'a pause holds clients' => sub {
    is(($t->cli('pause'))[0], 0, 'pause');
    Readiness::says($t, 'paused: status 6, readyz 200, login ok, metric 0', 'they may come and wait');
    is(($t->cli('resume'))[0], 0, 'resume');
    Readiness::says($t, $Readiness::WELL, 'all is well again');
};

subtest 'a background query fails' => sub {
    $t->set(auth => auth_query => q('SELECT * FROM missing WHERE $1 = $1'));
    is(($t->reload)[0], 0, 'auth_query is wrong');
    eventually_ok(sub { Readiness::login($t, user => 'other'); Readiness::metric($t, 'tanist_cluster_healthy') eq '0' }, 'the cluster is not healthy');
    like(Readiness::cluster($t)->{advice}, qr/SHOW FAILED_CHECKS/, 'the advice says where to look');
    $t->set(auth => auth_query => undef);
    is(($t->reload)[0], 0, 'it is corrected');
    eventually_ok(sub { Readiness::login($t, user => 'other'); Readiness::metric($t, 'tanist_cluster_healthy') eq '1' }, 'healthy again');
};

subtest 'the only synchronous replica is stopped' => sub {
    $c->node('pg2')->stop;
    Readiness::says($t, $NO_QUORUM, 'commits wait');
    like(($t->cli('status'))[1], qr/cannot write: commits wait.*\n.*start the synchronous replicas/, 'status says why, and what to do');
    is($h->get('/readyz')->{content}, "no-quorum\n", '/readyz has the reason');
    is($h->get('/readyz?for=logins')->{status}, 200, 'a balancer may still send readers');
    is($t->safe_psql('app', 'SELECT count(*) FROM t'), '0', 'a new client reads');
    is(Readiness::metric($t, 'tanist_cluster_healthy'), 0, 'the cluster is not healthy');
    $c->node('pg2')->start;
    Readiness::says($t, $Readiness::WELL, 'the replica is back');
};

subtest 'it hangs, and its connection stays open' => sub {
    $c->freeze('pg2');
    my $w = $t->wire;
    $w->send_message('Q', Wire::cstr('INSERT INTO t VALUES (1)'));
    Readiness::says($t, $NO_QUORUM, 'commits wait');
    is($c->sql('pg1', "SELECT state FROM $TestEnv::senders"), 'streaming', 'although the primary lists the replica');
    ok($w->silent_for(0), 'and one really does');
    $c->thaw('pg2');
    is($w->result->{error}, undef, 'until the replica goes on');
    Readiness::says($t, $Readiness::WELL, 'all is well again');
};

subtest 'the primary is dead, and a failover needs a command' => sub {
    $c->wait_catchup;
    $t->wait_ready;
    $c->kill9('pg1');
    Readiness::says($t, 'no-primary: status 6, readyz 503, login ok, metric 0', 'clients cannot write');
    ok(Readiness::cluster($t)->{failover_possible}, 'a failover would work');
    is($t->safe_psql('app', 'SELECT pg_is_in_recovery()', port => $t->{reads}), 't', 'a new client reads');
};

$t->stop;
done_testing();
