# Under write load a node is added, a dead host is replaced by an empty one, and a dead host is removed. A host is a node and a member.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Load;
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 1, slots => 0);
my $r    = NodeRepair->new($c);
Load->prepare($c);
my (%t, %ports);

sub start_member
{
    my ($name, $log) = @_;
    # The short patience saves time.
    my $t = $t{$name} = Tanist->new(cluster => $c, name => $log, settings => {
        failover     => { synchronous => 'quorum', node_command => $r->command },
        coordination => { etcd => $etcd->urls, name => $name, patience => '3s' } });
    $t->set("node $_", host => '127.0.0.1', port => $ports{$_}) for keys %ports;
    # A known winner of the failover.
    return $t->set('node pg2', priority => 200)->start(topology => 0);
}

sub members { return @t{ sort keys %t } }
sub cluster { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0] }
sub roster { return join ' ', sort +($etcd->get('/tanist/prod/failsafe') // '') =~ /\bpg\d\b/g }

sub can_fail_over_ok
{
    my ($name) = @_;
    my $ready = sub { cluster($_)->{failover_possible} eq 't' && ($_->console('SHOW MEMBERS'))[0]{state} eq 'following' };
    eventually_ok(sub { !grep { !$ready->() } members() }, $name) or die map { ($_->cli('status'))[1] } members();
    return;
}

sub new_node_ok
{
    my ($node) = @_;
    $ports{$node} = PostgreSQL::Test::Cluster::get_free_port();
    $r->add($node, $c->node('pg2')->basedir . "/new_$node");
    is(($_->set("node $node", host => '127.0.0.1', port => $ports{$node})->reload)[0], 0, "$_->{name} gets an empty $node") for members();
    poll_until(sub { grep { $_->decides } members() });
    my ($follower) = grep { !$_->decides } members();
    my ($rc, @said) = $follower->cli('rebuild', $node, '--yes');
    is($rc, 0, "a member that does not lead rebuilds $node") or die "@said\n";
    eventually_ok(sub { $r->row($_, $node)->{readable} eq 't' }, "$_->{name} reads from it") for members();
    eventually_ok(sub { cluster($follower)->{quorum} =~ /$node/ }, 'it joins the quorum');
    return can_fail_over_ok('a failover is possible');
}

start_member("pg$_", "t$_") for 1 .. 3;
can_fail_over_ok('three members and two nodes');
my $load = Load->new(tanist => $t{pg2}, writers => 1);

# ---- Add ----

new_node_ok('pg3');
my $seen = $load->stop;
is(Load::describe(map { @{ $seen->{$_} } } qw(errors closed died)), '', 'the client has noticed nothing');

# ---- Replace ----

$load = Load->new(tanist => $t{pg2}, writers => 1);
$load->wait_acks(3);
delete($t{pg1})->kill9;
$r->lose('pg1');
eventually_ok(sub { my $row = cluster($_); ($row->{writer} // '') eq 'pg2' && $row->{verdict} ne 'failover' }, "$_->{name}: pg2 takes over") for members();
eventually_ok(sub { eval { $t{pg3}->console('FORGET MEMBER pg1'); 1 } }, 'the dead member can be forgotten');
new_node_ok('pg1');
eventually_ok(sub { roster() eq 'pg2 pg3' && $t{pg2}->console('SHOW MEMBERS') == 2 }, 'it has left the roster and SHOW MEMBERS');
start_member('pg1', 't1_new');
eventually_ok(sub { roster() eq 'pg1 pg2 pg3' }, 'a new member of the same name joins');

# ---- Remove ----

my $removed = delete $t{pg3};
$removed->kill9;
$r->lose('pg3');
$_->drop_section('node pg3')->reload for members();
can_fail_over_ok('a node is removed although its member has crashed');
my $mark = $removed->log_offset;
$removed->start(topology => 0);
ok($removed->wait_for_event('member.differs', $mark), 'that member returns with its old file');
$load->wait_acks(3);
$seen = $load->stop;
is_deeply([ $load->missing($seen, $c->node('pg2')) ], [], 'no acknowledged commit is lost');

delete($t{pg2})->stop(signal => 'INT');
$r->lose('pg2');
eventually_ok(sub { (cluster($t{pg1})->{writer} // '') eq 'pg1' }, 'the new member leads a failover to the new node');
unlike($etcd->get('/tanist/prod/settings'), qr/pg3/, 'the old file has changed nothing');
$_->stop(signal => 'INT') for $removed, members();
done_testing();
