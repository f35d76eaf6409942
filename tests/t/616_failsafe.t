# Asynchronous mode: without etcd, members write for as long as all of them confirm the primary, also across a restart.
# OUTAGE_SECONDS is the length of the first outage in seconds. Its longest write is printed as a note.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use List::Util qw(max);
use Readiness;
use Relay;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Time::HiRes qw(time);

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $OUTAGE = $ENV{OUTAGE_SECONDS} // 7;
my $etcd   = EtcdCluster->new(members => 1);
my $relay  = Relay->new(port => $etcd->member('m1')->{client});
my $far    = 'http://127.0.0.1:' . $relay->port;
my $c      = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->sql('pg1', "CREATE ROLE heir LOGIN SUPERUSER PASSWORD 'secret'");

sub member
{
    my ($name, $url) = @_;
    return Readiness::daemon(cluster => $c, name => $name,
        settings => { failover => { synchronous => 'off' }, coordination => { etcd => $url, name => $name } });
}
sub own { my ($t) = @_; return ($t->console('SHOW MEMBERS'))[0] }
sub insert { my ($wire) = @_; return $wire->query('INSERT INTO t VALUES (1)', 30 * $TestEnv::slow)->{error} }

# Every member has the roster of all, and so says the same.
sub all_are
{
    my ($state, @members) = @_;
    my $listed = sub { my @ids = ($etcd->get('/tanist/prod/failsafe') // '') =~ /^member_id /mg; @ids == @members };
    return eventually_ok(sub { ($state ne 'ready' || $listed->()) && @members == grep { own($_)->{failsafe} eq $state } @members }, "all are $state");
}

my @t = map { member("t$_", $far) } 1 .. 3;
$_->start for @t;
all_are('ready', @t);
my @wires = map { $_->wire } @t;

subtest 'etcd dies' => sub {
    my ($longest, $writes, %answers) = (0, 0);
    $etcd->kill9('m1');
    my $end = time + $OUTAGE;
    while (time < $end) {
        for my $i (0 .. $#t) {
            my $began = time;
            $answers{ insert($wires[$i]) ? 'failed' : 'ok' } = 1;
            $longest = max($longest, time - $began);
            $answers{ Readiness::login($t[$i]) } = 1;
            $writes++;
        }
    }
    note(sprintf '%d s without etcd: %d writes and as many logins, the longest write took %.0f ms', $OUTAGE, $writes, 1000 * $longest);
    is(join(' ', sort keys %answers), 'ok', 'no write fails, and no login is refused');
    Readiness::says($_, $Readiness::WELL, "$_->{name} serves") for @t;
    ok($_->wait_for_event('failsafe.active', 0), "$_->{name} logs why") for @t;
    my $cluster = Readiness::cluster($t[0]);
    is($cluster->{failover_reason}, 'no-etcd', 'no failover is possible');
    ok(!$cluster->{healthy}, 'which is not healthy');
    like($cluster->{advice}, qr/no failover can start: repair etcd/, 'the advice says so');
    is(Readiness::metric($t[0], 'tanist_cluster_failsafe_active'), 1, 'and a metric');
    is(join(' ', map {"$_->{failsafe} $_->{may_write} $_->{writer}"} $t[0]->console('SHOW MEMBERS')), join(' ', ('active t pg1') x 3), 'all members write to pg1');
};

subtest 'a reload changes monitor' => sub {
    my $sessions = sub { $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE $_[0]") };
    my $failsafe = q(application_name LIKE 'tanist-fs %');
    my $young    = sprintf q(backend_start > '%s'), $c->sql('pg1', 'SELECT now()');
    my $reload   = sub { $_[0]->set('cluster prod', monitor => "'dbname=postgres $_[1]'"); is(($_[0]->reload)[0], 0, 'tanist reload') };
    my %may_write;
    $reload->($t[0], 'user=heir password=secret');
    poll_until(sub { $sessions->("usename = 'heir'") >= 2 });
    for my $n (1 .. 3) {
        is($sessions->("$failsafe AND usename = 'heir'"), 0, 'no session has a role that the others would not see');
        $reload->($t[-$n], 'user=tanist keepalives_count=7 passfile=' . $t[-$n]->dir . '/monitor.pgpass');
        eventually_ok(sub { $may_write{ own($_)->{may_write} } = 1 for @t; $sessions->("$failsafe AND $young") == $n }, 'the member has a new session');
    }
    eventually_ok(sub { $sessions->($failsafe) == 3 }, 'the old sessions end');
    is(join(' ', keys %may_write), 't', 'no member has lost its write lease');
};

subtest 'tanist restart' => sub {
    is($t[0]->ended($t[0]->takeover), 0, 'a new process takes over');
    is(insert($wires[0]), undef, 'the old session writes');
    is(join(' ', sort map { $_->{member} } $t[0]->console('SHOW MEMBERS')), 't1 t2 t3', 'it knows the others');
};

subtest 'a member is killed' => sub {
    my $mark = $t[0]->log_offset;
    $t[2]->stop(signal => 'KILL', check => 0);
    Readiness::says($t[0], 'no-permit: status 6, readyz 503, login 57P03, metric 0', 'the others stop');
    like($t[0]->wait_for_event('failsafe.waiting', $mark)->{msg}, qr/member t3 does not confirm/, 'and name it');
    $wires[1]->send_message('Q', Wire::cstr('INSERT INTO t VALUES (2)'));
    ok($wires[1]->silent_for(0.3), 'a write waits');
    $t[2]->start(topology => 0);
    is($wires[1]->result(30 * $TestEnv::slow)->{error}, undef, 'until the member is back');
    Readiness::says($t[2], $Readiness::WELL, 'which goes on from its journal');
    $t[2]->stop;
    $t[2]->start(topology => 0);
    Readiness::says($t[2], $Readiness::WELL, 'also after a planned stop');
};

my $new = member('new', $etcd->urls);

subtest 'only a member that the others do not know reaches etcd' => sub {
    $relay->set(mode => 'refuse');
    $etcd->start('m1');
    $etcd->wait_ready;
    $new->start(topology => 0);
    like($new->wait_for_event('failsafe.excluded', 0)->{msg}, qr{delete the key /tanist/prod/failsafe}, 'it may not lead');
    ok(!$new->find_event('office.taken', 0), 'and does not');
    is(insert($wires[1]), undef, 'the others write on');
    $relay->set(mode => 'pass');
    all_are('ready', @t, $new);
};

subtest 'a leader that reaches etcd waits for the leases that it has confirmed' => sub {
    $_->stop for splice @t, 1;
    $t[0]->set(coordination => decide => 'off');
    $t[0]->stop;
    $t[0]->start;
    all_are('ready', @t, $new);
    $new->wait_candidates('pg2');
    my $wire = $t[0]->wire;
    $relay->set(mode => 'reset');
    $relay->set(mode => 'refuse');
    poll_until(sub { my $m = own($t[0]); $m->{state} eq 'silent' && $m->{failsafe} eq 'active' });
    is(insert($wire), undef, 'the member without etcd writes');
    my @said = $new->cli('switchover', '--to', 'pg2', '--yes');
    is($said[0], 0, 'a switchover') or diag("@said");
    is(own($t[0])->{may_write}, 'f', 'has waited for its lease');
    $relay->set(mode => 'pass');
    Readiness::says($t[0], $Readiness::WELL, 'with etcd it serves again');
    is(Readiness::cluster($t[0])->{writer}, 'pg2', 'with the new primary');
};

subtest 'all members crash, and a new one replaces them' => sub {
    all_are('ready', @t, $new);
    $_->stop(signal => 'KILL', check => 0) for @t, $new;
    $relay->set(mode => 'refuse');
    my $heir = member('heir', $etcd->urls);
    # The old members must honour its revocation although it has another monitoring role.
    $heir->set('cluster prod', monitor => "'user=heir password=secret dbname=postgres'");
    $heir->start(topology => 0);
    ok($heir->wait_for_event('failsafe.revoked', 0), 'it revokes the roster');
    ok($heir->wait_for_event('office.taken',     0), 'and leads');
    is(insert($heir->wire), undef, 'clients write');

    $new->set(coordination => etcd => $far);
    $_->start(topology => 0) for @t, $new;
    for my $old (@t, $new) {
        eventually_ok(sub { ($old->cli('status'))[1] =~ /has\s+revoked\s+the\s+roster/ }, "$old->{name} returns without etcd");
        is(Readiness::metric($old, 'tanist_cluster_can_write'), 0, 'and may not write');
    }
    $relay->set(mode => 'pass');
    Readiness::says($_, $Readiness::WELL, "$_->{name} serves with etcd") for @t, $new;
    $heir->stop;
};
done_testing();
