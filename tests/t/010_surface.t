# Nothing that the last release offered is removed or renamed: every line of tests/release/surface.txt is still true of this
# binary. What is added needs no line until `tests/release/record` writes the list anew, at the next release.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top);
use Surface;
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my @now = Surface::observe();
my %now = map { $_ => 1 } @now;
my @released = split /\n/, slurp_file("$top/tests/release/surface.txt");

for my $kind (qw(setting command flag exit console column row session json tsv route metric event)) {
    my @lines = grep { /^$kind / } @released;
    my @gone  = grep { !$now{$_} } @lines;
    next if ok(@lines && !@gone, "$kind: all " . @lines . ' released lines hold');
    my %released = map { $_ => 1 } @lines;
    diag(join "\n", (map { "gone: $_" } @gone), map { "new:  $_" } grep { /^$kind / && !$released{$_} } @now);
}
done_testing();
