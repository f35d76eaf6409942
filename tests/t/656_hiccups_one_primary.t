# The table of hiccups with one tanist: those of the primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib", "$FindBin::RealBin/../chaos";
use Hiccups;

Hiccups::play(tanists => 1, cells => qr/^primary /);
