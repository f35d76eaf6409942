# The leader loses its network to the nodes, but keeps that to etcd. Another member takes the lead, so that writes go on and a failover
# stays possible. Every program has a network namespace of its own.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib", "$FindBin::RealBin/../chaos";
use TestEnv qw(eventually_ok);
use ChaosNodes;
BEGIN { ChaosNodes::own_world() }
use ChaosRun;
use EtcdCluster;
use List::Util qw(any first);
use Test::More;

plan skip_all => 'this machine allows no user namespaces' unless $ChaosNodes::has_net;
plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# A lived-in server may have timeouts that end an idle transaction.
local $ENV{LIVED_IN} = 0;
local $ENV{PATH} = "$ENV{PATH}:/usr/sbin";
my $c = ChaosNodes->new(bare => 1);
my $r = ChaosRun->new(options => { mode => 'quorum' }, cluster => $c);
my $etcd = EtcdCluster->new(members => 1, places => { m1 => $c->place('m1') });
my @t = map { $r->add_tanist(name => $_, %{ $c->place($_) }) } qw(t1 t2 t3);
$_->set(coordination => etcd => $etcd->urls, name => $_->{name}, address => $_->host . ':' . $_->port) for @t;
$c->must('pg1', 'CREATE TABLE written (n int); GRANT ALL ON written TO app', 'app');
$r->start_tanists;

# Returns the leader and another member, when every member sees every node.
sub await_whole_cluster
{
    my @leaders;
    $r->until_true(120, sub { (@leaders = $r->leaders) == 1 && $r->members_are_whole(@leaders) }) or die "the cluster is not whole: $r->{because}\n";
    return $leaders[0], first { $_ != $leaders[0] } @t;
}

sub is_replaced { my ($leader) = @_; return any { $_ != $leader } $r->leaders }

# The session is idle, so no answer to a client shows that the primary works.
my ($leader, $other) = await_whole_cluster();
my $idle = $other->wire('app');
$idle->value('BEGIN; INSERT INTO written VALUES (1)');
$c->cut($leader->{name}, $_) for $c->names;
eventually_ok(sub { is_replaced($leader) }, 'a leader that hears no node hands over the lead');
is(eval { $idle->value('SELECT sum(n) FROM written') }, 1, "another member's transaction goes on") and $idle->value('COMMIT');
$c->heal;

# A crashed server refuses connections too, so writes may wait until the lead has changed.
($leader, $other) = await_whole_cluster();
is($r->{writer}, 'pg1', 'the primary is the same');
my $primary = $c->node('pg1')->{host};
$c->run_at($leader->{name}, 'nft',
    "table ip wall { chain o { type filter hook output priority 0; ip daddr $primary tcp flags & rst == 0 reject with tcp reset; }; }");
eventually_ok(sub { is_replaced($leader) }, 'so does a leader whose firewall refuses its connections to the primary');
is($other->wire('app')->value('INSERT INTO written VALUES (2) RETURNING n'), 2, 'writes go on through another member');

$c->freeze('pg1');
eventually_ok(sub { any { $_->find_event('failover.promoted', 0) } @t }, 'the new leader replaces a primary that has really failed');
is($other->wire('app')->value('SELECT sum(n) FROM written'), 3, 'no commit is lost');
$c->thaw('pg1');

$_->stop(signal => 'INT') for @t;
done_testing();
