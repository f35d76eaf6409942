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
use IPC::Run ();
use List::Util qw(sum0);
use PostgreSQL::Test::Cluster;
use Test::More;

my $statements = $ENV{DIFF_SHARED} // 30_000;
my $seed       = $ENV{DIFF_SEED}   // 1;

# A lock that a replica replays must wait for its readers, not cancel them.
my $conf = "max_standby_streaming_delay = -1\nwal_retrieve_retry_interval = 200ms\nlog_min_messages = fatal\njit = off\n";
my $c    = TanistCluster->new(replicas => 2, conf => $conf);
my $twin = TanistCluster->new(name => 'twin', replicas => 0, conf => $conf);
my $http = PostgreSQL::Test::Cluster::get_free_port();
my $t    = Tanist->new(
    cluster  => $c,
    settings => {
        tanist   => { log_level => 'info' },
        http     => { port => $http },
        'pool *' => { query_wait_timeout => '60s', query_wait_notify => 0 },
        failover => { synchronous => 'quorum', quorum => 1, client_hold => '60s' },
    });
$t->start;

my %faults = (
    'a replica' => sub {
        my $mark = $t->log_offset;
        $c->kill9('pg3');
        $t->wait_for_event('node.down', $mark, node => 'pg3');
        $c->start('pg3');
        $t->wait_ready;
    },
    'the primary' => sub {
        my $mark = $t->log_offset;
        $c->kill9('pg1');
        $t->wait_for_event('failover.announced', $mark);
        $c->gone('pg1');
        $t->wait_ready;
    });

my ($in, $out, @killed) = ('', '');
my $diff = IPC::Run::start(
    [   "$build/diff", '--host', $c->node('pg1')->host, '--primary', $c->node('pg1')->port,
        (map { ('--replica', $c->node($_)->port) } qw(pg2 pg3)),
        '--twin-host', $twin->node('pg1')->host, '--twin', $twin->node('pg1')->port, '--port', $t->port,
        '--concurrent', 64, '--statements', $statements, '--seed', $seed, split ' ', $ENV{DIFF_OPTIONS} // ''
    ],
    '<', \$in, '>&', \$out);
while (@killed < keys %faults && $diff->pumpable) {
    $diff->pump;
    my ($node) = $out =~ /^kill (.*)\n/m or next;
    $out =~ s/^kill .*\n//m;
    $faults{$node}->();
    push @killed, $node;
    $in .= "ready\n";
}
ok($diff->finish, "$statements statements without a difference, seed $seed") or diag($out);
is_deeply(\@killed, [ 'a replica', 'the primary' ], 'a replica and the primary were killed meanwhile');
my ($summary, $reads) = $out =~ /^(\d+ statements in .* (\d+) reads.*)/m;
note($summary // 'no summary');

my $metrics = Http->new(port => $http)->get('/metrics')->{content};
my %total = map { $_ => sum0($metrics =~ /^tanist_shared_${_}_total(?:\{.*\})? (\S+)$/mg) } qw(reads sends reads_repeated);
note("shared: $total{reads} reads in $total{sends} sends, $total{reads_repeated} repeated");
TODO: {
    local $TODO = 'tanist does not share connections yet';
    cmp_ok($total{reads}, '>', ($reads // $statements) / 5, 'more than a fifth of the reads shared a connection');
    cmp_ok($total{reads_repeated}, '>', 0, 'and some of them had to run again');
}

$t->stop;
done_testing;
