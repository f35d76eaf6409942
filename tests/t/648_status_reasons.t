# tanist status ends with 0 only if a new client could write. These are the passing states of the runbook, and a cold boot.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Readiness;
use Relay;
use TanistCluster;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');

sub daemon
{
    my ($name, %settings) = @_;
    return Readiness::daemon(cluster => $c, name => $name, settings => { failover => { mode => 'manual' }, %settings });
}

sub exits
{
    my ($t, $want) = @_;
    my $got;
    local $Test::Builder::Level = $Test::Builder::Level + 1;
    TestEnv::true_within(sub { ($got = (Readiness::cluster($t)->{write_reason} // '') . ': ' . ($t->cli('status'))[0]) eq $want });
    return is($got, $want, $want);
}

subtest 'a cold boot, in which the replica has not answered yet' => sub {
    my $relay = Relay->new(port => $c->node('pg2')->port);
    my $t     = daemon('cold');
    $t->set('cluster prod', check_timeout => '1h')->set('node pg2', port => $relay->port);
    $relay->set(mode => 'stall');
    $t->start(topology => 0);
    exits($t, 'starting: 6');
    Readiness::prints($t, qr/pg1 primary ok .*is a primary that gets no writes yet/, 'status does not call pg1 an old primary');
    $relay->set(mode => 'pass');
    exits($t, 'ok: 0');
    $t->stop;
};

subtest 'only tanist has lost the primary' => sub {
    my $relay = Relay->new(port => $c->node('pg1')->port);
    my $t     = daemon('apart');
    $t->set('cluster prod', check_misses => 100)->set('node pg1', port => $relay->port);
    $t->start;
    $relay->set(mode => 'drop');
    exits($t, 'suspect: 6');
    # The replica's veto needs WAL that arrives.
    $relay->set(mode => $_) for qw(reset refuse);
    eventually_ok(sub { $c->sql('pg1', 'INSERT INTO t VALUES (0)', 'app'); Readiness::cluster($t)->{write_reason} eq 'primary-down' and ($t->cli('status'))[0] == 6 },
        'primary-down: 6');
    $t->stop;
};

subtest 'the primary rejects the probes' => sub {
    my $t = daemon('rejected');
    $t->start;
    $t->safe_psql('app', 'INSERT INTO t VALUES (1)');
    $c->sql('pg1', 'ALTER ROLE tanist NOLOGIN');
    $c->sql('pg1', q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'tanist'});
    exits($t, 'unchecked: 0');
    eventually_ok(sub { ($t->psql('app', 'INSERT INTO t VALUES (2)'))[2] =~ /cannot look up user/ }, 'a new client needs auth_query');
    exits($t, 'unchecked: 6');
    $c->sql('pg1', 'ALTER ROLE tanist LOGIN');
    exits($t, 'ok: 0');
    $t->stop;
};

subtest 'tanist stops' => sub {
    my $t = daemon('stopping');
    $t->start;
    my $w = $t->wire;
    $w->value('BEGIN; INSERT INTO t VALUES (3)');
    kill 'TERM', $t->pid;
    eventually_ok(sub { ($t->cli('status'))[0] != 0 }, 'status does not end with 0');
    is($w->query('COMMIT')->{error}, undef, 'while a transaction still runs');
    $t->stop;
};

subtest 'another manager has not replaced the primary' => sub {
    my $t = daemon('follower', failover => { mode => 'follow' });
    $t->start;
    $c->stop('pg1');
    exits($t, 'awaits-manager: 6');
    $t->stop;
    $c->start('pg1');
};

subtest 'a member in quorum mode has lost etcd and the replica' => sub {
    plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();
    my $etcd = EtcdCluster->new(members => 1);
    my @relays = map { Relay->new(port => $_) } $etcd->member('m1')->{client}, $c->node('pg2')->port;
    # The member steps aside only after `patience`.
    my %both = (patience => '10min', failsafe => 'off');
    my @quorum = (failover => { mode => 'manual', synchronous => 'quorum' });
    my $leader = daemon('leader', @quorum, coordination => { %both, name => 'leader', etcd => $etcd->urls });
    my $t = daemon('member', @quorum, coordination => { %both, name => 'member', etcd => 'http://127.0.0.1:' . $relays[0]->port, decide => 'off' });
    $t->set('node pg2', port => $relays[1]->port);
    $_->start for $leader, $t;
    eventually_ok(sub { Readiness::cluster($t)->{failover_safe} }, 'the quorum is formed');
    $_->set(mode => 'drop') for @relays;
    exits($t, 'unconfirmed: 6');
    $_->set(mode => 'reset'), $_->set(mode => 'pass') for @relays;
    exits($t, 'ok: 0');
    $_->stop for $t, $leader;
};

subtest 'the primary is restarted without its quorum' => sub {
    my $t = daemon('quorum', failover => { mode => 'manual', synchronous => 'quorum' });
    $t->start;
    eventually_ok(sub { Readiness::cluster($t)->{failover_safe} }, 'the quorum is formed');
    $c->stop($_) for qw(pg2 pg1);
    $c->start('pg1');
    exits($t, 'refilling: 6');
    $t->stop;
};

done_testing();
