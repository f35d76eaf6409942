# The primary crashes behind each message of a few scripts, and recovers (tests/lib/Cuts.pm).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Cuts;
use Test::More;

my $cuts = Cuts->new(players => 1);
$cuts->run(hows => ['crash'], node => 'pg1', scripts => [ 'a commit', 'READ ONLY', 'ROLLBACK AND CHAIN' ]);
$cuts->tanist->stop;
done_testing();
