# The differential tester (tests/diff): the same random statements through tanist, with two servers for six clients, and on
# private connections to a server that has seen the same; every message must be equal. `make diff` for longer runs: DIFF_RUNS of
# them, each with seeds of its own.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($build);
use TanistCluster;
use Tanist;
use IPC::Run ();
use List::Util qw(sum0);
use PostgreSQL::Test::Cluster;
use Test::More;

my $statements = $ENV{DIFF_STATEMENTS} // 10_000;
my $lagging    = $ENV{DIFF_LAGGING} // int($statements / 4);    # of these, replicas lag
my $seed       = $ENV{DIFF_SEED}       // 1;
my $runs       = $ENV{DIFF_RUNS}       // 1;
my @more       = split ' ', $ENV{DIFF_OPTIONS} // '';
$ENV{TANIST_CHECK_LABELS} = 1 if $ENV{DIFF_LABELS} // 1;    # costs a query for each transaction (proxy/pool/server_check.c)
# Of one run, should it hang: 50 statements a second are a tenth of the usual.
my $seconds    = $ENV{DIFF_SECONDS} // (600 + ($statements + $lagging) / 50) * $TestEnv::slow;
alarm 240 + 2 * $runs * $seconds;

# A lock that is waited for makes an error soon, and the same one on both sides: no vacuum may hold one.
my $conf = "autovacuum = off\nmax_prepared_transactions = 20\nlock_timeout = 250ms\nmax_standby_streaming_delay = -1\nlog_min_messages = fatal\n";
my $c = TanistCluster->new(replicas => 2, conf => $conf);
my $twin = TanistCluster->new(name => 'twin', replicas => 0, conf => $conf);
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        tanist   => { log_level => 'info' },
        'pool *' => { pool_size => 2, query_wait_timeout => '60s', query_wait_notify => 0 },
        routing  => { max_lag => '1h', max_lag_bytes => '10GB', transaction_reads => 'replica', table_lock_wait => '1ms' },
        failover => { mode => 'manual' },
    });
$t->start;

my @world = (
    '--host', $c->node('pg1')->host, '--primary', $c->node('pg1')->port,
    (map { ('--replica', $c->node($_)->port) } qw(pg2 pg3)),
    '--twin-host', $twin->node('pg1')->host, '--twin', $twin->node('pg1')->port,
    '--port', $t->port);

# By tanist's count: the transactions that the replicas count include the tester's own.
sub replica_reads { return sum0 map { $_->{reads} } grep { $_->{role} eq 'replica' } $t->console('SHOW NODES') }

# Output goes to the test's log as it comes: a long run tells how far it is.
sub run_diff
{
    my ($what, @o) = @_;
    my $out = '';
    my $before = replica_reads();
    my $show = sub { $out .= $_[0]; (my $text = $_[0]) =~ s/^(?!#)/# /mg; print STDERR $text };
    my $done = IPC::Run::run([ "$build/diff", @world, @o ], '<', '/dev/null', '>', $show, '2>', $show,
        IPC::Run::timeout($seconds));
    ok($done, $what) or diag($out);
    note($1) if $out =~ /(\d+ statements in .*)/;
    cmp_ok(replica_reads(), '>', $before, "$what: replicas took part");
}

# All features (tests/diff/grammar.h), if no list of some is given; tests/diff/README tells what is not asked.
my @known = $ENV{DIFF_FEATURES} ? ('--only', $ENV{DIFF_FEATURES}) : ();
# 13 takes any name for a custom setting, and tanist tracks only those that later versions take.
push @known, '--without', 'custom' if $c->version < 14;
for my $first (map { $seed + 2 * $_ } 0 .. $runs - 1) {
    run_diff("random sessions, seed $first", '--statements', $statements, '--seed', $first, @known, @more);
    run_diff("the same with seed @{[$first + 1]}, replicas lag", '--statements', $lagging, '--seed', $first + 1, '--lag', 'pause', @known, @more);
}

# At level global a transaction leaves its replica before each read, and begins again.
$t->set('routing', consistency => 'global');
$t->reload;
run_diff("transactions move at each read, seed $seed", '--statements', $lagging, '--seed', $seed, @known, @more);

$t->stop;
done_testing;
