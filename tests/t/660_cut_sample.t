# A sample of 661_cut_everywhere.t: a few scripts, with a strike behind each of their messages.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Cuts;
use Test::More;

my $cuts = Cuts->new(players => 4);
$cuts->run(hows => ['close'], scripts => [ 'READ ONLY', 'ROLLBACK and more', 'savepoints', 'SET and ROLLBACK' ]);
$cuts->run(hows => ['fatal'], scripts => ['a read']);
$cuts->run(hows => ['cancel'], scripts => ['ROLLBACK AND CHAIN']);
$cuts->tanist->stop;
done_testing();
