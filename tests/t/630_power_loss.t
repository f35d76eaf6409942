# The short run of power losses: the aimed story, one for a lost member's locks, and four drawn ones. `make chaos-power` is the long one.
use strict;
use warnings;
use FindBin;

$ENV{TESTDIR} //= "$FindBin::RealBin/../../tmp_check/630_power_loss";
exec $^X, "$FindBin::RealBin/../chaos/power", '--story', 'replica: busy; off B; await locks; on B',
    qw(--aimed --stories 4 --seed 1 --kinds), 'two,all,failover,hold' or die "$^X: $!\n";
