# The consistency checker through two members, beside direct writers: with and without lag, a switchover and a failover.
#
# TANIST_CONSISTENCY_READS: the reads of this file and 332_history_peers.t together (make check-consistency: a million).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use History;
use EtcdCluster;
use TestEnv qw(poll_until);
use List::Util qw(all first);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $tenth = ($ENV{TANIST_CONSISTENCY_READS} // 10_000) / 10;
my $etcd = EtcdCluster->new(members => 1);
my $c = TanistCluster->new(replicas => 4);
History::create_tables($c);
$c->delay_replay(30, 'pg5');

# Quorum mode loses no commit, and leaves out the delayed pg5. pg4 stays a replica. A busy machine must not put the primary out of reach.
my @t = map {
    History::new_tanist(
        $c,
        failover       => { synchronous   => 'quorum', quorum => 1 },
        'cluster prod' => { check_timeout => '1min' },
        'node pg4'     => { priority      => -1 },
        coordination   => { etcd          => $etcd->urls, name => "t$_", address => "t$_" })
} 1 .. 2;
$t[1]->set(routing => transaction_reads => 'replica');
$_->start(wait => 0) for @t;
$_->wait_topology(0) or die "$_->{name} does not serve\n" for @t;
my @both = (cluster => $c, tanists => \@t, reads => $tenth, timed => 1);

sub leader { return poll_until(sub { first { $_->decides } @t }) }

sub wait_all_show
{
    my ($column, $pattern) = @_;
    return poll_until(sub { all { (($_->console('SHOW CLUSTERS'))[0]{$column} // '') =~ $pattern } @t });
}

wait_all_show(quorum => qr/$_/) for qw(pg2 pg3 pg4);
wait_all_show(failover_safe => qr/t/);
wait_all_show(peers => qr/^1$/);
History->start(@both, reads => 3 * $tenth, unflushed => 1)->check('replicas with and without lag');

my $h = History->start(@both, primary => 'pg2');
$h->wait_writes;
leader()->wait_candidates('pg2');
my ($rc, $out, $err) = leader()->cli(qw(switchover --to pg2 --yes));
is($rc, 0, 'the switchover succeeds') or die "$out$err\n";
$c->stop('pg1', 'immediate');
$h->check('a switchover', former_primary => 'pg1');

$h = History->start(@both, primary => 'pg3');
$h->wait_writes;
wait_all_show(quorum => qr/$_/) for qw(pg3 pg4);
wait_all_show(failover_safe => qr/t/);
leader()->wait_candidates('pg3');
$c->kill9('pg2');
wait_all_show(writer => qr/pg3/);
$h->check('a failover', former_primary => 'pg2');

$_->stop for @t;
done_testing;
