# The consistency checker finds a fault that is planted in the position query, the tables of the WAL stream, or the rule that joins
# them (tests/switches/planted_faults.c). It has the clients of 332_history_peers.t, and runs until its first stale read.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use History;
use TestEnv qw(true_within);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
History::create_tables($c);

for my $fault (qw(old-position missed-commit stream-behind)) {
    my $t = History::new_tanist($c, routing => { consistency => 'global' });
    $t->{env}{TANIST_FAULT} = $fault;
    $t->start;
    $t->wait_current;
    $c->delay_replay(50, 'pg2');
    my $h = History->start(cluster => $c, tanists => [$t], until_stale => 1);
    my %stopped;
    true_within(
        sub {
            $stopped{$_} = kill 'STOP', $_ for $fault eq 'stream-behind' ? History::stream_pids($c) : ();
            return $h->has_ended;
        });
    kill 'CONT', keys %stopped;
    ok(scalar(grep { $_->{rule} eq 'stale' } @{ $h->result->{wrong_reads} }), "the planted fault '$fault' is found");
    $t->stop;
    $c->delay_replay(0, 'pg2');
}
done_testing;
