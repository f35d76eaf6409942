#!/usr/bin/perl
# How long reads take that share a connection with a slow one, until the last of them is answered.
#
#   make bench-behind-slow ROUNDS=100
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Bench qw(median);
use Routes qw(wait_catalog);
use List::Util qw(max sum0);
use Test::More;
use Time::HiRes qw(time);

my $rounds = $ENV{BENCH_ROUNDS} || 100;
my $c = TanistCluster->new(replicas => 1);
# Without the switch, the first slow call would end the sharing.
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1, log_level => 'info' }, routing => { consistency => 'eventual' } },
    env => { TANIST_SHARE_AT_ONCE => 1 });
$t->start;
wait_catalog($t, 'app');
my ($first, $slow, @behind) = map { $t->wire } 1 .. 8;

sub repeats { return sum0 map { $_->{total_shared_repeats} } $t->console('SHOW STATS') }

# tanist finds all requests in one turn of its loop. The first makes the pool busy, and the others share a connection.
my @ms;
for (1 .. $rounds) {
    my $before = repeats();
    TestEnv::suspend($t->pid);
    $_->send_message('Q', Wire::cstr($_ == $slow ? 'SELECT pg_sleep(0.1)' : 'SELECT 1')) for $first, $slow, @behind;
    my $began = time;
    kill 'CONT', $t->pid;
    $_->result->{error} and die "a read has failed\n" for @behind;
    my $took = time - $began;
    $_->result for $first, $slow;
    push @ms, 1000 * $took if repeats() > $before;
}
ok(scalar @ms, 'reads were sent behind the slow one') or die "nothing was measured\n";
diag(sprintf '%d rounds: median %.1f ms, longest %.1f ms, %d above 20 ms', scalar @ms, median(@ms), max(@ms), scalar grep { $_ > 20 } @ms);

$t->stop;
done_testing();
