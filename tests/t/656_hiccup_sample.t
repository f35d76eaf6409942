# CI's sample of the table of hiccups.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib", "$FindBin::RealBin/../chaos";
use Hiccups;

Hiccups::play(tanists => 1, cells => qr/^(?:primary pauses in maintenance 8|replicas pauses 4)$/);
