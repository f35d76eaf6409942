# The table of hiccups with three members: those of the primary and of etcd.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib", "$FindBin::RealBin/../chaos";
use Hiccups;

Hiccups::play(tanists => 3, cells => qr/^(?:primary|etcd) /);
