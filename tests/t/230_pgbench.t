# pgbench through the port, in every mode of the protocol: no failures; reads on the replicas, writes on the primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use IPC::Run ();
use Test::More;

my $c = TanistCluster->new(replicas => 2);
my $t = Tanist->new(cluster => $c, settings => { tanist => { log_level => 'info' }, 'pool *' => { pool_size => 10 }, routing => { max_lag => '30s', freshness_wait => '10s' } });
$t->start;

sub pgbench
{
    my (@args) = @_;
    my ($out, $err) = ('', '');
    local @ENV{qw(PGHOST PGPORT PGUSER PGPASSWORD PGSSLMODE)} = ($t->host, $t->port, 'app', 'app-secret', 'disable');
    IPC::Run::run([ 'pgbench', @args, 'app' ], '<', \'', '>', \$out, '2>', \$err, IPC::Run::timeout(3 * $TestEnv::timeout));
    return ($? >> 8, $out, $err);
}

my ($rc, $out, $err) = pgbench('-i', '-q', '-s', '1');
is($rc, 0, 'pgbench -i through the port') or diag($err);
$c->wait_catchup;

# Transactions by node, as the servers count them. Backends report with a delay of up to ten seconds, or when they end.
sub committed
{
    my %n;
    $t->console('RECONNECT');
    for my $name ($c->names) {
        $c->poll_sql($name, q(SELECT count(*) = 0 FROM pg_stat_activity WHERE usename = 'app'));
        # Before PostgreSQL 15, statistics come from a file that may be half a second old.
        my $ended = $c->sql($name, 'SELECT now()');
        $c->poll_sql($name, "SELECT coalesce(pg_stat_get_snapshot_timestamp() > '$ended', true)");
        $n{$name} = $c->sql($name, q(SELECT xact_commit FROM pg_stat_database WHERE datname = 'app'));
    }
    return \%n;
}

my $w = $t->wire;
poll_until(sub { $w->value('SELECT abalance FROM pgbench_accounts WHERE aid = 1'); $w->value('SHOW tanist.node') ne 'pg1' });
$w->terminate;

sub nodes { return { map { $_->{node} => $_ } $t->console('SHOW NODES') } }

# A replica that is late, after the writes or on a busy machine, rightly gets no read: a tenth is left for that.
my $share = 0.9;

for my $mode (qw(simple extended prepared)) {
    $c->wait_catchup;
    my $before = nodes();
    ($rc, $out, $err) = pgbench('-n', '-S', '-M', $mode, '-c', 16, '-j', 2, '-t', 400);
    is($rc, 0, "-S -M $mode: exit code") or diag($err);
    is($err =~ s/^pgbench \(.*\n//mr, '', "-S -M $mode: nothing on stderr");
    like($out, qr/number of failed transactions: 0 /, "-S -M $mode: no failures");
    my ($n) = $out =~ /number of transactions actually processed: (\d+)/;
    cmp_ok($n, '>', 100, "-S -M $mode: $n transactions");
    my $after = nodes();
    my %reads = map { $_ => $after->{$_}{reads} - $before->{$_}{reads} } keys %$after;
    my $sum = 0;
    $sum += $_ for values %reads;
    cmp_ok($sum, '>=', $n, "-S -M $mode: SHOW NODES counts them all");
    cmp_ok($reads{pg2} + $reads{pg3}, '>', $share * $n, "-S -M $mode: $reads{pg2} + $reads{pg3} of them on the replicas")
        or diag(explain([ $t->console('SHOW ROUTES') ]));
    cmp_ok($reads{$_}, '>', 0.2 * $n, "-S -M $mode: $_ has its share") for 'pg2', 'pg3';

    $before = nodes();
    my $history = $c->sql('pg1', 'SELECT count(*) FROM pgbench_history', 'app');
    ($rc, $out, $err) = pgbench('-n', '-M', $mode, '-c', 16, '-j', 2, '-t', 50);
    is($rc, 0, "-M $mode: exit code") or diag($err);
    is($err =~ s/^pgbench \(.*\n//mr, '', "-M $mode: nothing on stderr");
    like($out, qr/number of failed transactions: 0 /, "-M $mode: no failures");
    ($n) = $out =~ /number of transactions actually processed: (\d+)/;
    is($c->sql('pg1', 'SELECT count(*) FROM pgbench_history', 'app') - $history, $n, "-M $mode: each of $n transactions wrote its row");
    $after = nodes();
    is($after->{$_}{writes} - $before->{$_}{writes}, 0, "-M $mode: no write was sent to $_") for 'pg2', 'pg3';
    is($c->sql('pg1', 'SELECT (SELECT sum(abalance) FROM pgbench_accounts) = (SELECT sum(delta) FROM pgbench_history)', 'app'), 't', "-M $mode: the books are balanced");
}

# The servers' own view: on the replicas nothing but reads; reads of -S reached them.
$c->wait_catchup;
my $n = committed();
($rc, $out) = pgbench('-n', '-S', '-M', 'prepared', '-c', 8, '-t', 500);
is($rc, 0, 'a last -S run of 4000 transactions');
my $m;
my $fetched = sub { my $k = committed(); $m = $k; return $k->{pg2} + $k->{pg3} - $n->{pg2} - $n->{pg3} };
eventually_ok(sub { $fetched->() >= $share * 4000 }, 'pg_stat_database of the replicas has them') or diag(explain([ $n, $m ]));
cmp_ok($m->{pg1} - $n->{pg1}, '<', (1 - $share) * 4000, 'the primary had next to none, the tests\' own questions included');

# New connections all the time.
($rc, $out, $err) = pgbench('-n', '-S', '-C', '-c', 4, '-t', 50);
is($rc, 0, '-C: a connection for each transaction') or diag($err);
like($out, qr/number of failed transactions: 0 /, '-C: no failures');

# Pipelines of pgbench's own.
my $script = "$ENV{TESTDIR}/pipeline.sql";
open my $f, '>', $script or die "$script: $!\n";
print $f "\\startpipeline\n", "SELECT abalance FROM pgbench_accounts WHERE aid = 1;\n" x 5,
    "UPDATE pgbench_branches SET bbalance = bbalance WHERE bid = 1;\nSELECT 2;\n\\endpipeline\n";
close $f;
($rc, $out, $err) = pgbench('-n', '-M', 'prepared', '-c', 4, '-t', 50, '-f', $script);
is($rc, 0, '\startpipeline') or diag($err);
like($out, qr/number of failed transactions: 0 /, 'no failures in pipelines');

is(scalar(grep { $_->{level} =~ /^(?:error|fatal)$/ } $t->events(undef, 0)), 0, 'no error in the log');
$t->stop;
done_testing();
