# The short run of power losses: the aimed story, and four drawn ones. `make chaos-power` is the long one.
use strict;
use warnings;
use FindBin;

$ENV{TESTDIR} //= "$FindBin::RealBin/../../tmp_check/630_power_loss";
exec $^X, "$FindBin::RealBin/../chaos/power", qw(--aimed --stories 4 --seed 1 --kinds), 'two,all,failover,hold' or die "$^X: $!\n";
