# The differential tester (tests/diff): the same random statements through tanist, with two servers for six clients, and on
# private connections to a server that has seen the same; every message must be equal. `make diff` for longer runs: DIFF_RUNS of
# them, each with seeds of its own.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Differential;
use Test::More;

my $statements = $ENV{DIFF_STATEMENTS} // 10_000;
my $lagging    = $ENV{DIFF_LAGGING} // int($statements / 4);    # of these, replicas lag
my $seed       = $ENV{DIFF_SEED}       // 1;
my $runs       = $ENV{DIFF_RUNS}       // 1;
$ENV{TANIST_CHECK_LABELS} = 1 if $ENV{DIFF_LABELS} // 1;    # costs a query for each transaction (proxy/pool/server_check.c)

my $d = Differential->new;
my $t = $d->tanist;
for my $first (map { $seed + 2 * $_ } 0 .. $runs - 1) {
    $d->run("random sessions, seed $first", $statements, '--seed', $first);
    $d->run("the same with seed @{[$first + 1]}, replicas lag", $lagging, '--seed', $first + 1, '--lag', 'pause');
    $d->run_unequal(int($lagging / 2), $first + 4);
}
$d->run("sessions with tenants, seed $seed", $lagging, '--seed', $seed, '--only', 'tenant,set,tx,savepoint,discard,login');

# Transactions that move between nodes. At level global one leaves its replica before each read, and begins again.
for my $level (qw(session global)) {
    $t->set('routing', transaction_reads => 'replica', table_lock_wait => '1ms', consistency => $level);
    $t->reload;
    $d->run("transactions read on replicas at level $level, seed $seed", $lagging, '--seed', $seed);
}

$t->stop;
done_testing;
