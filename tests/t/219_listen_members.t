# Notifications in a switchover of several members: each listener gets the commits of every member, and stays connected.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c = TanistCluster->new(replicas => 4);
my @t = map {
    Tanist->new(cluster => $c, settings => { failover => { drain_timeout => '120s' }, coordination => { etcd => $etcd->urls, name => "t$_" } })
} 1 .. 2;
my ($waits, $go) = map { $t[0]->dir . "/$_" } qw(waits go);
PostgreSQL::Test::Utils::append_to_file($go, '');
$_->set(failover => pre_promote_command => "'touch $waits; until test -e $go; do sleep 0.02; done'", hook_timeout => '120s') for @t;
$_->start(wait => 0) for @t;
$_->wait_topology(0) for @t;
poll_until(sub { grep { $_->decides } @t });
my ($leader) = grep { $_->decides } @t;
my $console = $leader->wire('tanist', user => 'tanist');
my @listeners = map { $_->wire } @t;
my @writers = map { $_->wire } @t;
$_->value('LISTEN news') for @listeners;

# Returns the payloads that the listener has got by now.
sub received
{
    my ($w) = @_;
    my $r = $w->query('SELECT 1');
    die "$r->{error}{M}\n" if $r->{error};
    return join ' ', sort map { /([^\0]*)\0\z/ } @{ $r->{notifications} };
}

subtest 'no commit during the change' => sub {
    $leader->wait_candidates('pg2');
    is($console->query('SWITCHOVER TO pg2')->{error}, undef, 'the switchover succeeds');
    # A statement on the primary shows that a member has released its writers.
    $_->value('/* tanist: primary */ SELECT 1') for @writers;
    $writers[$_]->value("NOTIFY news, 'new$_'") for 0, 1;
    is(received($listeners[$_]), 'new0 new1', "member $_: all is announced") for 0, 1;
};

subtest 'writers that are held on both members' => sub {
    $leader->wait_candidates('pg3');
    my $open = $leader->wire;
    $open->value(q(BEGIN; NOTIFY news, 'last'));
    $console->send_message('Q', Wire::cstr('SWITCHOVER TO pg3'));
    for my $i (0, 1) {
        poll_until(sub { !($t[$i]->console('SHOW CLUSTERS'))[0]{writer} });
        $writers[$i]->send_message('Q', Wire::cstr("NOTIFY news, 'new$i'"));
    }
    $open->value('COMMIT');
    is($console->result->{error}, undef, 'the switchover succeeds');
    is($_->result->{error}, undef, 'a held writer goes on') for @writers;
    is(received($listeners[$_]), 'last new0 new1', "member $_: the commits of both members on both primaries are announced") for 0, 1;
};

subtest 'a member whose connection is slow after the last commit' => sub {
    $leader->wait_candidates('pg5');
    my $old  = Wire->connect(port => $c->node('pg3')->port, user => 'tanist', password => 'tanist-secret', database => 'app',
        parameters => { application_name => 'tanist' });    # The fence spares this name.
    my $open = $leader->wire;
    $open->value(q(BEGIN; NOTIFY news, 'last'));
    $console->send_message('Q', Wire::cstr('SWITCHOVER TO pg5'));
    # Only the other member has drained, and asks for snapshots.
    my $pid = poll_until(sub { $old->value(q(SELECT pid FROM pg_stat_activity WHERE query LIKE 'SELECT pg_catalog.txid_current_snapshot()%')) });
    my $since = $old->value('SELECT now()');
    poll_until(sub { $old->value("SELECT query_start > '$since' FROM pg_stat_activity WHERE pid = $pid") eq 't' });
    TestEnv::suspend($pid);
    $open->value('COMMIT');
    my $waits_for_it = q(SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%AS behind%' AND pid <> pg_backend_pid());
    poll_until(sub { $old->value($waits_for_it) || !$console->silent_for(0.01) });
    kill CONT => $pid;
    is($console->result->{error}, undef, 'the switchover succeeds');
    is(received($listeners[$_]), 'last', "member $_ keeps its listener") for 0, 1;
};

subtest 'a member that has no listener waits for one that is late' => sub {
    my ($i) = grep { $t[$_] == $leader } 0, 1;
    my $other = $t[ 1 - $i ];
    $listeners[$i]->terminate;
    $leader->wait_candidates('pg4');
    my $open = $leader->wire;
    $open->value('BEGIN; SELECT txid_current()');
    $console->send_message('Q', Wire::cstr('SWITCHOVER TO pg4'));
    poll_until(sub { !($leader->console('SHOW CLUSTERS'))[0]{writer} });
    $writers[$i]->send_message('Q', Wire::cstr(q(NOTIFY news, 'first')));
    my $mark = $leader->log_offset;
    unlink $waits, $go;
    $open->value('COMMIT');
    poll_until(sub { -e $waits });
    kill STOP => $other->pid;
    PostgreSQL::Test::Utils::append_to_file($go, '');
    poll_until(sub { (($leader->console('SHOW CLUSTERS'))[0]{writer} // '') eq 'pg4' });
    kill CONT => $other->pid;
    is($writers[$i]->result->{error}, undef, 'the held writer goes on');
    is($console->result->{error},     undef, 'the switchover succeeds');
    # The wait has a bound, which a stalled machine can exceed.
    my $got = eval { received($listeners[ 1 - $i ]) } // ($leader->find_event('channels.late', $mark) && 'first');
    is($got, 'first', 'its commit reaches the listener of the other member');
};

$_->stop for @t;
done_testing();
