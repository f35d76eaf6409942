# Notifications in a switchover of several members: each listener gets the commits of every member, or a warning.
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
my $c = TanistCluster->new(replicas => 2);
my @t = map {
    Tanist->new(cluster => $c, settings => { failover => { drain_timeout => '120s' }, coordination => { etcd => $etcd->urls, name => "t$_" } })
} 1 .. 2;
$_->start(wait => 0) for @t;
$_->wait_topology(0) for @t;
poll_until(sub { grep { $_->decides } @t });
my ($leader) = grep { $_->decides } @t;
my $console = $leader->wire('tanist', user => 'tanist');
my @listeners = map { $_->wire } @t;
my @writers = map { $_->wire } @t;
$_->value('LISTEN news') for @listeners;

# Returns the payloads that the listener has got by now, and whether it was warned.
sub received
{
    my ($w) = @_;
    my $r = $w->query('SELECT 1');
    die "$r->{error}{M}\n" if $r->{error};
    return (join(' ', sort map { /([^\0]*)\0\z/ } @{ $r->{notifications} }), scalar($r->{types} =~ /N/));
}

subtest 'no commit during the change' => sub {
    $leader->wait_candidates('pg2');
    is($console->query('SWITCHOVER TO pg2')->{error}, undef, 'the switchover succeeds');
    # A statement on the primary shows that a member has released its writers.
    $_->value('/* tanist: primary */ SELECT 1') for @writers;
    $writers[$_]->value("NOTIFY news, 'new$_'") for 0, 1;
    is_deeply([ received($listeners[$_]) ], [ 'new0 new1', '' ], "member $_: all is announced, without a warning") for 0, 1;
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
    for my $i (0, 1) {
        my ($payloads, $warned) = received($listeners[$i]);
        like($payloads, qr/^last .*new$i/, "member $i: the old primary's last commit and its own writer's first one are announced");
        ok($warned || $payloads eq 'last new0 new1', "member $i: the other member's is announced, or the listener is warned");
        note "$payloads, warned: $warned";
    }
};

$_->stop for @t;
done_testing();
