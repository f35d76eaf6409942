# quorum_yield and quorum_zone with several members: they are shared settings, and a yield is recorded in etcd first.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 1, conf => 'wal_retrieve_retry_interval = 200ms');
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my @t = map {
    Tanist->new(
        cluster  => $c,
        settings => {
            failover     => { mode => 'automatic', synchronous => 'quorum', quorum_zone => 'other', quorum_yield => '2s' },
            'node pg1'   => { zone => 'east' },
            'node pg2'   => { zone => 'west' },
            coordination => { etcd => $etcd->urls, name => "t$_", address => "t$_" } })
} 1 .. 2;
$_->start(wait => 0) for @t;
$_->wait_topology(0) for @t;

sub cluster { return ($_[0]->console('SHOW CLUSTERS'))[0] }

sub all_say
{
    my ($column, $value) = @_;
    return !grep { (cluster($_)->{$column} // '') ne $value } @t;
}

eventually_ok(sub { all_say(losable_zones => 'east, west') }, 'every member knows that the zones may be lost');

# ---- shared settings ----
my ($other) = grep { !$_->decides } @t;
for my $change ([ failover => quorum_yield => 'off', '2s' ], [ failover => quorum_zone => 'any', 'other' ], [ 'node pg2' => zone => 'north', 'west' ]) {
    my ($section, $key, $wrong, $right) = @$change;
    my $mark = $other->log_offset;
    $other->set($section, $key => $wrong)->reload;
    like($other->wait_for_event('member.differs', $mark)->{msg}, qr/\b$key=/, "$key is a shared setting");
    $other->set($section, $key => $right)->reload;
    $other->wait_for_event('member.agrees', $mark);
}
poll_until(sub { all_say(failover_safe => 't') });

# ---- no record, no yield ----
$etcd->freeze('m1');
$c->stop('pg2');
poll_until(sub { all_say(authority => 'not held') && all_say(write_reason => 'unconfirmed') });
like($c->sql('pg1', 'SHOW synchronous_standby_names'), qr/^ANY 1/, 'without etcd the quorum does not yield');
$etcd->thaw('m1');
is($_->wire->query('INSERT INTO t VALUES (1)', 60 * $TestEnv::slow)->{error}, undef, "with etcd they go on at $_->{name}") for @t;
eventually_ok(sub { all_say(quorum_yielded => 't') }, 'every member says that they are unprotected');

# ---- the next leader knows it ----
my ($leader) = @{ poll_until(sub { my @found = grep { $_->decides } @t; return @found == 1 && \@found }) };
($other) = grep { $_ != $leader } @t;
my $mark = $other->log_offset;
$c->kill9('pg1');
$c->gone('pg1');
$leader->stop;
$c->start('pg2');
$other->wait_for_event('node.up', $mark, node => 'pg2');
eventually_ok(sub { cluster($other)->{verdict} eq 'down-quorum' }, 'the next leader promotes nothing');
$c->start('pg1');
ok($other->wait_for_event('quorum.restored', $mark), 'it restores the quorum when the primary is back');

# ---- after a switchover the old primary is the missing replica ----
$other->wait_ready(writer => 'pg1');
is(($other->cli('switchover', '--yes'))[0], 0, 'a switchover');
is($other->wire->query('INSERT INTO t VALUES (1)', 60 * $TestEnv::slow)->{error}, undef, 'commits do not wait for the old primary');
is($c->sql('pg2', 'SELECT count(*) FROM t', 'app'), 3, 'no acknowledged commit is lost');

done_testing;
