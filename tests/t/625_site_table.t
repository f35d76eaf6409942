# The main site is lost, and each host of a standby site of one, two or three is up, rebooted or dead. Wherever status says that the site can
# take over, the takeover succeeds. Elsewhere status says what to do, and the test does that.
#
# Each row needs a new cluster, and runs in a process of its own: `prove THIS_FILE :: dead up` runs one. The relay has the first state.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top eventually_ok poll_until);
use TwoSites;
use IPC::Run ();
use Test::More;
use Time::HiRes qw(CLOCK_MONOTONIC clock_gettime);

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# tanist counts on an etcd for so many seconds after its last answer.
my $ANSWER_HOLDS = 2.5;

# Returns the ways to give these states to so many hosts, whose order does not count.
sub rows
{
    my ($hosts, @states) = @_;
    return [] if !$hosts;
    return    if !@states;
    return ((map { [ $states[0], @$_ ] } rows($hosts - 1, @states)), rows($hosts, @states[ 1 .. $#states ]));
}

sub start_row
{
    my ($states) = @_;
    my $row = { name => "@$states" };
    local $ENV{TESTDIR} = "$ENV{TESTDIR}/" . join '', map { substr $_, 0, 1 } @$states;
    $row->{process} = IPC::Run::start([ $^X, $0, @$states ], '>&', \$row->{output});
    return $row;
}

sub run_table
{
    my @rows = map { rows($_, qw(dead rebooted up)) } 1 .. 3;
    my @running;
    while (@rows || @running) {
        push @running, start_row(shift @rows) while @rows && @running < 3;
        my $row = shift @running;
        ok($row->{process}->finish, $row->{name}) or diag($row->{output});
    }
    return;
}

sub expect_obstacle
{
    my ($s, $host, $advice) = @_;
    return eventually_ok(sub { my $site = $s->site($host, 'west'); !$site->{can_take_over} && $site->{obstacle} =~ $advice }, "status advises $advice");
}

sub run_row
{
    my (@states) = @_;
    my $s        = TwoSites->new(west => scalar @states);
    my $relay    = poll_until(sub { $s->site('main', 'west')->{relay} });
    my %hosts    = (dead => [], rebooted => [], up => []);
    $s->insert('main', 1);
    for my $host ($relay, grep { $_ ne $relay } @{ $s->{west} }) {
        poll_until(sub { $s->rows($host) eq '1' });
        push @{ $hosts{ shift @states } }, $host;
    }
    my @alive = map {@$_} @hosts{qw(rebooted up)};
    $s->off(@alive ? 'main' : (), map {@$_} @hosts{qw(dead rebooted)});
    return expect_obstacle($s, 'main', qr/Start or repair one/) if !@alive;
    my $lost_at = clock_gettime(CLOCK_MONOTONIC);
    $s->on(@{ $hosts{rebooted} });

    my $host = $alive[0];
    eventually_ok(sub { $s->run($host, 'status') =~ /run\s+tanist\s+site\s+takeover\s+west/ }, 'status names the takeover');
    if (@alive <= @{ $hosts{dead} }) {
        expect_obstacle($s, $host, qr/etcd of site west does not answer.*sites\.md/);
        $s->restart_etcd($host, PostgreSQL::Test::Utils::slurp_file("$top/doc/sites.md") =~ /^echo (ETCD_\w+)=(\w+)/m);
    }
    if (@{ $hosts{up} }) {
        # A lost host may have led the site's etcd. Only an answer from after the loss shows that the election is over.
        eventually_ok(sub { clock_gettime(CLOCK_MONOTONIC) > $lost_at + $ANSWER_HOLDS && $s->site($host, 'west')->{can_take_over} },
            'status says that the site can take over');
    }
    else {
        expect_obstacle($s, $host, qr/takeover starts stopped ones/);
    }
    my ($primary) = $s->run($host, qw(site takeover west --yes)) =~ /^0 .*(pg\d) is the primary/s;
    ok($primary, 'the takeover succeeds at the first try') or return;
    $s->insert($host, 2);
    eventually_ok(sub { $s->rows($_) eq '1 2' }, "$_ has the old row and a new one") for @alive;
    return $s->{repair}->find_servers;
}

@ARGV ? run_row(@ARGV) : run_table();
done_testing();
