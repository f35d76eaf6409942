# The examples for containers and Kubernetes against their published schemas, where npm is in reach. 522_compose.t and 522_image.t run them.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top);
use Test::More;

my $lint = "$top/tests/examples/lint";
my $cache = ($ENV{XDG_CACHE_HOME} // '/var/tmp') . '/tanist-examples-' . getpwuid $>;
my $out = `$lint $cache 2>&1`;
SKIP: {
    skip 'npm is missing or reaches no registry: no schemas', 1 if $? >> 8 == 2;
    is($?, 0, 'container file, compose file and Kubernetes objects: nothing to complain of') or diag($out);
}
done_testing();
