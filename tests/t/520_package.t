# The Debian package, installed on a clean Debian by the commands of doc/install.md. The work is done by tests/package/run, as it
# needs root and no server of the test library.
use strict;
use warnings;
use FindBin;

exec "$FindBin::RealBin/../package/run" or die "tests/package/run: $!\n";
