# The consistency checker at default settings, beside everything that bypasses tanist: direct writers, unflushed commits, a subscription,
# concurrent index builds and TRUNCATE. It runs with and without the WAL stream, and with equal and unequal clocks.
#
# TANIST_CONSISTENCY_READS: each of the four runs has a twentieth of these reads (make check-consistency: a million).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Clocks;
use History;
use Tanist;
use TestEnv qw(poll_until);
use WalStream qw(cluster_row);
use Test::More;

plan skip_all => Clocks::missing() if Clocks::missing();

my $reads = ($ENV{TANIST_CONSISTENCY_READS} // 40_000) / 20;
my $c = TanistCluster->new(replicas => 2);
History::create_tables($c);
my %load = (cluster => $c, reads => $reads, await => 1, unflushed => 1, timed => 1, indexes => 1, reloads => 1,
    publisher => History::create_publisher($c));

sub run_checker
{
    my ($name, $count, $stream, %more) = @_;
    # A busy machine must not put the primary out of reach.
    my %settings = (tanist => { log_level => 'info' }, 'cluster prod' => { check_timeout => '1min' }, routing => { wal_stream => $stream });
    my @t = map { Tanist->new(cluster => $c, settings => \%settings) } 1 .. $count;
    $_->start for @t;
    poll_until(sub { !grep { cluster_row($_)->{peers} != $#t } @t });
    is(scalar(() = History::stream_pids($c)), $stream eq 'on' ? $count : 0, "$name: wal_stream = $stream");
    History->start(%load, tanists => \@t, %more)->check($name);
    $_->stop for reverse @t;
    return;
}

$c->delay_replay(20, 'pg3');
run_checker('two tanists',                   2, 'on');
run_checker('one tanist without the stream', 1, 'off');
$c->delay_replay(0, 'pg3');

Clocks::set_offsets($c, pg2 => -0.005, pg3 => 2 * 86_400);
run_checker('unequal clocks, one tanist', 1, 'on', unequal_clocks => 1);
Clocks::set_offsets($c, pg2 => 2 * 86_400, pg3 => -0.3);
run_checker('unequal clocks, two tanists without the stream', 2, 'off', unequal_clocks => 1);

done_testing;
