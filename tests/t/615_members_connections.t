# Three members share the connections of a node with max_connections = 50.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use IO::Select;
use List::Util qw(max sum0);
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c = TanistCluster->new(replicas => 0, conf => 'max_connections = 50');
my @t = map {
    Tanist->new(cluster => $c, settings => { 'pool *' => { pool_size => 40 }, coordination => { etcd => $etcd->urls, name => "t$_", patience => '60s' } })
} 1 .. 3;
$_->start(wait => 0) for @t;
$_->wait_topology(0) for @t;

sub node_of { my ($t) = @_; return ($t->console('SHOW NODES'))[0] }

# Returns clients that have each asked for a transaction on the primary.
sub begin_many
{
    my ($t, $n) = @_;
    my @clients = map { $t->wire } 1 .. $n;
    $_->send_message('Q', Wire::cstr('BEGIN; SELECT txid_current()')) for @clients;
    return @clients;
}

sub answered { my @clients = @_; return scalar grep { IO::Select->new($_->{socket})->can_read(0) } @clients }

# Commits each transaction when it has begun. Returns the errors.
sub commit_all
{
    my @clients = @_;
    my @errors;
    while (@clients) {
        my $w = poll_until(sub { (grep { answered($_) } @clients)[0] });
        @clients = grep { $_ != $w } @clients;
        push @errors, map { "$_->{C} $_->{M}" } grep { $_ } $w->result->{error}, $w->query('COMMIT')->{error};
        $w->terminate;
    }
    return join "\n", @errors;
}

sub direct_client { return Wire->connect(port => $c->node('pg1')->port, database => 'app', user => 'app', password => 'app-secret') }

for my $i (0, 1, 2) {
    my @clients = begin_many($t[$i], 20);
    eventually_ok(sub { answered(@clients) == 20 }, "member $i runs 20 transactions at once, although the others keep idle connections");
    is(commit_all(@clients), '', "member $i: all commit");
}
eventually_ok(sub { sum0(map { node_of($_)->{server_limit} } @t) <= 42 }, 'SHOW NODES: the limits fit into the node');

subtest 'all members are busy' => sub {
    my @clients = map { [ begin_many($_, 20) ] } @t;
    eventually_ok(sub { max(map { node_of($_)->{server_limit} } @t) <= 13 }, 'no member may keep more than its fair part');
    my @direct = map { direct_client() } 1 .. 2;
    is($_->value('SELECT 1'), 1, 'a direct client finds room') for @direct;
    $_->terminate for @direct;
    is(commit_all(map { @$_ } @clients), '', 'every client is served');
};

subtest 'direct clients take connections from the pools' => sub {
    my @direct;
    my $free = q(SELECT 47 - count(*) >= 4 FROM pg_stat_activity WHERE backend_type = 'client backend');
    for (1 .. 4) {
        ok($c->poll_sql('pg1', $free), 'the pools leave room');
        push @direct, map { direct_client() } 1 .. 3;
    }
    $_->terminate for @direct;
};

subtest 'a member dies while etcd is away' => sub {
    my @clients = map { $t[0]->wire } 1 .. 28;
    $etcd->kill9('m1');
    $t[2]->kill9;
    $_->send_message('Q', Wire::cstr('BEGIN; SELECT txid_current()')) for @clients;
    eventually_ok(sub { answered(@clients) == 28 }, 'one busy member gets most of the node');
    is(commit_all(@clients), '', 'all commit');
};

is(scalar(map { $_->events('server.login.failed', 0) } @t), 0, 'the node refused no login of a pool');
$_->stop for @t[ 0, 1 ];
done_testing();
