# The short run of random faults on three members, whose clients hold locks across each loss. `make chaos-members` is the long one.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib", "$FindBin::RealBin/../chaos";
use TestEnv;
use ChaosNodes;
BEGIN { ChaosNodes::own_world() }
use Tanist;    # before the program, as its modules want to be loaded at compile time

my @kinds = ('kill-decider', $ChaosNodes::has_net ? qw(cut-tanist reboot-primary) : qw(freeze-other kill-primary));
@ARGV = (qw(--faults 3 --seed 1 --clients 6 --pace 100 --kinds), join ',', @kinds) unless @ARGV;
my $done = do "$FindBin::RealBin/../chaos/members";
die $@ || $! unless defined $done;
