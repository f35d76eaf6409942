# The differential tester with 64 sessions at once, so that their reads share server connections: with errors, cancels, locks, a replica
# that is killed and a failover (tests/diff/concurrent.h). DIFF_SHARED is the number of statements; `make diff-shared` runs 300,000.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($build);
use TanistCluster;
use Tanist;
use Http;
use IPC::Open3 qw(open3);
use List::Util qw(sum0);
use PostgreSQL::Test::Cluster;
use Test::More;

my $statements = $ENV{DIFF_SHARED} // 15_000;
my $seed       = $ENV{DIFF_SEED}   // 1;

# A lock that a replica replays must wait for its readers, not cancel them.
my $conf = "max_standby_streaming_delay = -1\nwal_retrieve_retry_interval = 200ms\nlog_min_messages = fatal\njit = off\n";
my $c    = TanistCluster->new(replicas => 2, conf => $conf);
my $twin = TanistCluster->new(name => 'twin', replicas => 0, conf => $conf);
my $http = PostgreSQL::Test::Cluster::get_free_port();
my $t    = Tanist->new(
    cluster  => $c,
    # On a busy machine no statement is short for 256 calls in a row. DIFF_HISTORY=1 waits for that, as the product does.
    env      => $ENV{DIFF_HISTORY} ? {} : { TANIST_SHARE_AT_ONCE => 1 },
    settings => {
        tanist   => { log_level => 'info', workers => 1 },
        http     => { port => $http },
        'pool *' => { query_wait_timeout => '60s', query_wait_notify => 0 },
        # The tester goes on with a session whose transaction was lost.
        failover => { client_hold => '60s', lost_transaction => 'error' },
    });
$t->start;

sub shared_total
{
    my ($what) = @_;
    return sum0(Http->new(port => $http)->get('/metrics')->{content} =~ /^tanist_shared_${what}_total(?:\{.*\})? (\S+)$/mg);
}

# The short run has two locks, and on an idle machine neither may have a read behind a blocked one. The run is not complete without that.
my $further_locks = 40;

# A tester that has found a difference no longer reads its input.
local $SIG{PIPE} = 'IGNORE';
my %victims = ('a replica' => 'pg3', 'the primary' => 'pg1');
my ($out, @killed) = ('');
my $pid = open3(
    my $to_diff, my $from_diff, undef,
    "$build/diff", '--host', $c->node('pg1')->host, '--primary', $c->node('pg1')->port,
    (map { ('--replica', $c->node($_)->port) } qw(pg2 pg3)),
    '--twin-host', $twin->node('pg1')->host, '--twin', $twin->node('pg1')->port, '--port', $t->port,
    '--concurrent', 64, '--statements', $statements, '--seed', $seed, split ' ', $ENV{DIFF_OPTIONS} // '');
while (my $line = <$from_diff>) {
    $out .= $line;
    if ($line eq "another lock?\n") {
        syswrite $to_diff, shared_total('reads_repeated') == 0 && $further_locks-- > 0 ? 'y' : 'n';
        next;
    }
    my ($victim) = $line =~ /^kill (.*)/ or next;
    push @killed, $victim;
    my $node = $victims{$victim};
    my $mark = $t->log_offset;
    $c->kill9($node);
    syswrite $to_diff, '.';
    $c->gone($node);
    if ($node eq 'pg1') {
        $t->wait_for_event('failover.announced', $mark);
    } else {
        $t->wait_for_event('node.down', $mark, node => $node);
        $c->start($node);
    }
    $t->wait_ready;
    syswrite $to_diff, '.';
}
waitpid $pid, 0;
is($?, 0, "$statements statements without a difference, seed $seed") or diag($out);
is_deeply(\@killed, [ 'a replica', 'the primary' ], 'a replica and the primary were killed meanwhile');
my ($summary, $reads) = $out =~ /^(\d+ statements in .* (\d+) reads.*)/m;
note($summary // 'no summary');

my %total = map { $_ => shared_total($_) } qw(reads sends reads_repeated);
note("shared: $total{reads} reads in $total{sends} sends, $total{reads_repeated} repeated");
cmp_ok($total{reads}, '>', ($reads // $statements) / 20, 'more than a twentieth of the reads shared a connection');
cmp_ok($total{reads_repeated}, '>', 0, 'and some of them had to run again');

$t->stop;
done_testing;
