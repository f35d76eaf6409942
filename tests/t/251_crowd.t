# A crowd of clients waits for its turn at one tanist, also through a switchover. 622_crowd_members.t has the long form.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Crowd;
use Tanist;
use Test::More;

my $c = Crowd::cluster();

my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 3 }, 'pool *' => { reserve_pool_size => 0 } });
$t->start;
my $crowd = Crowd->new(cluster => $c, tanists => [$t]);
$crowd->long_readers('reserve_pool_size = 0');
$crowd->finish;

# Only with one worker does SHOW SERVERS show a single moment. The new primary has no replica, so with a quorum its commits would wait for
# five seconds, and a pool whose queue stands still for so long may exceed pool_size.
$t = Tanist->new(cluster => $c, env => { TANIST_STRETCH => 200 }, settings => { tanist => { workers => 1 }, failover => { synchronous => 'off' } });
$t->start;
$crowd = Crowd->new(cluster => $c, tanists => [$t]);
$crowd->all_kinds(rounds => 2);
$crowd->finish;
done_testing;
