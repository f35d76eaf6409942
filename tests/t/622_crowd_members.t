# A crowd of clients waits for its turn at three members, also through a switchover.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Crowd;
use EtcdCluster;
use Tanist;
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = Crowd::cluster();

# Only with one worker does SHOW SERVERS show a single moment.
sub members
{
    my (%env) = @_;
    my @t = map { Tanist->new(cluster => $c, env => \%env, settings => { tanist => { workers => 1 }, coordination => { etcd => $etcd->urls, name => "t$_" } }) } 1 .. 3;
    $_->start(wait => 0) for @t;
    $_->wait_topology(0) for @t;
    $_->wait_ready       for @t;
    return @t;
}

my $alone = Tanist->new(cluster => $c);
$alone->start;
my $crowd = Crowd->new(cluster => $c, tanists => [$alone]);
$crowd->long_readers('one tanist at the defaults');
$crowd->finish;

my @t = members();
$crowd = Crowd->new(cluster => $c, tanists => \@t);
$crowd->long_readers('members at the defaults');
$_->set('pool *', reserve_pool_size => 0)->reload for @t;
$crowd->long_readers('members with reserve_pool_size = 0');
$crowd->finish;

$crowd = Crowd->new(cluster => $c, tanists => [ members(TANIST_STRETCH => 20) ]);
$crowd->all_kinds(rounds => 10);
$crowd->finish;
done_testing;
