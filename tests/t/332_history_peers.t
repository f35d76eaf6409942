# The consistency checker through tanists that have no etcd: one alone, a second that joins, direct writers, unflushed commits, DDL,
# and a WAL stream that is cut or stands still.
#
# TANIST_CONSISTENCY_READS: the reads of this file and 332_history_members.t together (make check-consistency: a million).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use History;
use TestEnv qw(poll_until);
use WalStream qw(cluster_row cut_streams);
use Test::More;

my $tenth = ($ENV{TANIST_CONSISTENCY_READS} // 10_000) / 10;
my $rounds = 1 + int($tenth / 20_000);
my $c = TanistCluster->new(replicas => 2);
History::create_tables($c);

# A busy machine must not put the primary out of reach: this file allows no fallback.
my @t = map { History::new_tanist($c, failover => { mode => 'manual' }, 'cluster prod' => { check_timeout => '1min' }) } 1 .. 2;
$t[1]->set(routing => transaction_reads => 'replica');
my @both = (cluster => $c, tanists => \@t, reads => $tenth, unflushed => 1, timed => 1);

sub wait_peers { my ($t, $n) = @_; return poll_until(sub { cluster_row($t)->{peers} == $n }) }
sub wait_streams { return poll_until(sub { my @pids = History::stream_pids($c); @pids == @t && \@pids }) }

$t[0]->start;
$c->delay_replay(20, qw(pg2 pg3));
History->start(@both, tanists => [ $t[0] ], reads => $tenth)->check('one tanist beside direct writers');

my $h = History->start(@both);
$h->wait_writes;
$t[1]->start;
$h->check('a second tanist joins');

wait_peers($_, 1) for @t;
# A long run leaves more time between two changes, so that tanist mostly trusts its table map.
History->start(@both, ddl => $rounds > 1 ? 1 : 5, reads => 2 * $tenth)->check('DDL, directly and through both');

$h = History->start(@both, reads => 2 * $tenth, indexes => 1);
for (1 .. $rounds) {
    $h->wait_writes;
    my $pids = wait_streams();
    kill 'STOP', $pids->[0];
    my $written = eval { $h->wait_writes; cut_streams($c, 'pg1'); 1 };
    kill 'CONT', $pids->[0];
    die $@ unless $written;
    poll_until(sub { !kill 0, @$pids });
}
wait_streams();
$h->check('a stream stands still, and both are cut');

$_->stop for @t;
done_testing;
