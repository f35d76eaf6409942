# Several tanists in front of one cluster, with a real store: one decides, all serve, a failover and a switchover are one for all.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use IPC::Run ();
use MIME::Base64 qw(decode_base64 encode_base64);
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Time::HiRes qw(time);

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 3);
my $c    = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;

my @t = map {
    my $t = Tanist->new(cluster => $c, settings => { failover => { demote => 'sql', min_interval => '0' }, coordination => { etcd => $etcd->urls, name => "t$_" } });
    $t->set('coordination', address => '127.0.0.1:' . $t->port);
    $t
} 1 .. 3;
$_->start(wait => 0) for @t;
ok($_->wait_topology(0), "$_->{name} serves") for @t;

sub deciders { return grep { $_->decides } @t }
eventually_ok(sub { deciders() == 1 }, 'one of them decides') or diag(scalar deciders());
my ($decider) = deciders();
my @others = grep { $_ != $decider } @t;

sub insert
{
    my ($t) = @_;
    return $t->wire->query('INSERT INTO t VALUES (1)', 20 * $TestEnv::slow)->{error};
}
is(insert($_), undef, "writes through $_->{name}") for @t;

# The leader's key in etcd, now or at a past revision.
sub leader_key
{
    my (%at) = @_;
    return poll_until(sub { $etcd->ask('m1', '/v3/kv/range', { key => encode_base64('/tanist/prod/decider', ''), %at }) })->{kvs}[0];
}

# ---- Switchover ----

my @wires = map { $_->wire } @t;
$decider->wait_ready(writer => 'pg1');
my $open = $decider->wire;
$open->value('BEGIN; SELECT txid_current()');
my $mark = $decider->log_offset;
my $switchover = IPC::Run::start([ $TestEnv::binary, qw(switchover --yes --to pg2 -c), $decider->conf_file ], '>', \my $out, '2>&1');
$decider->wait_for_event('epoch.published', $mark, writer => 'none');
my $version = leader_key()->{version};
eventually_ok(sub { leader_key()->{version} > $version }, 'the leader renews its lease while it waits for a transaction of its own');
is($open->query('COMMIT')->{error}, undef, 'which commits');
ok($switchover->finish, 'a switchover') or diag($out);
is($_->query('INSERT INTO t VALUES (2)')->{error}, undef, 'the same sessions write on') for @wires;
is($c->sql('pg2', 'SELECT count(*) FROM t', 'app'), 6, 'to the new primary');
eventually_ok(sub { $c->running('pg1') && $c->in_recovery('pg1') }, 'the old one is a replica') or diag('it is not');

# ---- Failover ----

$decider->wait_ready(writer => 'pg2', replicas => [qw(pg1 pg3)]);
my $at = time;
$c->kill9('pg2');
ok($c->gone('pg2'), 'the primary dies');
is(insert($_), undef, "after the failover $_->{name} writes") for @t;
note(sprintf 'writes through all after %.0f ms', 1000 * (time - $at));
is(scalar(map { $_->events('failover.announced', 0) } @others), 0, 'one has done it for all');

# ---- The decider dies ----

$at = time;
$decider->stop(signal => 'KILL', check => 0);
eventually_ok(sub { deciders() == 1 }, 'another one decides', 15);
note(sprintf 'after %.0f ms', 1000 * (time - $at));
is(insert($_), undef, "$_->{name} writes") for @others;

# ---- A clean stop hands over ----

($decider) = deciders();
my ($last) = grep { $_ != $decider } @others;
$decider->stop;
eventually_ok(sub { grep { $_ == $last } deciders() }, 'the last one decides');
my $key = leader_key();
my ($name) = decode_base64($key->{value}) =~ /^(decider .*\n)/;
$key = leader_key(revision => $key->{mod_revision} - 1) while index(decode_base64($key->{value}), $name) == 0;
like(decode_base64($key->{value}), qr/^decider $/m, 'it did not wait for a lease to expire: the key was free');
is(insert($last), undef, 'and writes');

$last->stop;
done_testing();
