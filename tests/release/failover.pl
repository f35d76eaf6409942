# failover.pl OLD-BINARY, run by check-upgrade: members of the previous release and of this version fail over together, in both modes.
# Each version leads a failover that the other one follows, and finishes one that a leader of the other version has begun.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Load;
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw($binary eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use Test::More;

my %program = (old => $ARGV[0], new => $binary);
my $c = TanistCluster->new(replicas => 2, conf => "wal_log_hints = on\nwal_keep_size = 256MB");
my $nodes = NodeRepair->new($c);
Load->prepare($c);

# A leader waits before its promotion while the file `hold` exists.
my $dir = PostgreSQL::Test::Utils::tempdir_short();
append_to_file("$dir/pause", "while [ -e $dir/hold ]; do touch $dir/held; sleep 0.1; done\n");

sub cluster { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0] }

sub fail_over
{
    my ($mode, $leader, $other, $interrupt) = @_;
    ok($leader->decides, 'that version leads');
    poll_until(sub { (cluster($leader)->{quorum} // '') =~ /,/ && cluster($leader)->{failover_safe} eq 't' }) if $mode eq 'quorum';
    my $was = cluster($leader)->{writer};
    $leader->wait_candidates(grep { $_ ne $was } qw(pg1 pg2 pg3));
    my @loads = map { Load->new(tanist => $_, writers => 2, readers => 0, txns => 0) } $interrupt ? ($other) : ($leader, $other);
    $_->wait_acks(10) for @loads;

    append_to_file("$dir/hold", '') if $interrupt;
    $nodes->power_off($was);
    if ($interrupt) {
        poll_until(sub { -e "$dir/held" });
        $leader->kill9;
        unlink "$dir/hold";
    }
    my $is = poll_until(sub { my $w = cluster($other)->{writer} // ''; $w =~ /^pg/ && $w ne $was && $w });
    $nodes->power_on($was);
    for my $load (@loads) {
        ok($load->wait_acks(10), 'clients write again');
        my $seen = $load->stop;
        is(join(', ', $load->missing($seen, $c->node($is))), '', 'every acknowledged row is there') if $mode eq 'quorum';
    }
    $leader->start if $interrupt;
    unlink "$dir/held";
    eventually_ok(sub { (cluster($leader)->{writer} // '') eq $is }, 'both versions serve the same primary');
    $nodes->whole($_, "$_->{name} sees all nodes stream again") for $leader, $other;
    return;
}

for my $mode (qw(off quorum)) {
    my $etcd = EtcdCluster->new(members => 1);
    my %failover = (mode => 'automatic', synchronous => $mode, min_interval => '0', client_hold => '60s',
        node_command => $nodes->command, pre_promote_command => "sh $dir/pause");
    my %t;
    for my $version (qw(old new)) {
        $t{$version} = Tanist->new(cluster => $c, settings => { failover => {%failover}, coordination => { etcd => $etcd->urls, name => $version, address => $version } });
        $t{$version}{program} = $program{$version};
        $t{$version}->start;
    }
    for my $order ([qw(old new)], [qw(new old)]) {
        subtest "synchronous = $mode: the $order->[0] version leads" => \&fail_over, $mode, @t{@$order}, 0;
        subtest "synchronous = $mode: the $order->[1] version finishes its failover" => \&fail_over, $mode, @t{@$order}, 1;
    }
    $_->stop for values %t;
}
done_testing();
