# A server connection is closed, terminated or cancelled behind each message of each script (tests/lib/Cuts.pm).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Cuts;
use Test::More;

my $cuts = Cuts->new(players => 8);
my $struck = $cuts->run(hows => [qw(close fatal cancel)]);
if (!$ENV{CUT_SCRIPTS}) {
    cmp_ok($struck->{$_}, '>', 200, "many strikes have met $_") for qw(pg1 pg2);
}

note 'transactions that run again after a loss, and that begin with reads on a replica';
$cuts->tanist->set(failover => (transaction_replay => 'on'))->set(routing => (transaction_reads => 'replica'))->reload;
$cuts->run(hows => ['close']);
$cuts->tanist->stop;
done_testing();
