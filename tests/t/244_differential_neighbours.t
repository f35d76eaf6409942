# Random transactions of pgJDBC, psycopg 3 and asyncpg run through one tanist, through two, and through one without the WAL stream
# (tests/neighbours). Beside them are writers of the same pages, a subscription, vacuum, migrations, index builds, TRUNCATE, lag and unequal clocks.
# Every answer must be one that the guarantees allow, no other statement may fail that succeeds on one server, no wait may last until a
# limit of tanist ends it, and replicas must serve reads of each kind of transaction.
#
# NEIGHBOURS_TRANSACTIONS (make diff-neighbours: 100,000) and NEIGHBOURS_SEED choose the run. NEIGHBOURS_DIRECT=1 connects everybody to the
# primary instead, which tests the judge and the expected locks. With NEIGHBOURS_FAULT=no-locks the run must fail, after `make build-tests`.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib", "$FindBin::RealBin/../neighbours";
use TanistCluster;
use Tanist;
use Clocks;
use Judge;
use Routes qw(wait_catalog);
use Stage;
use Subscription;
use TestEnv qw($build $top poll_until);
use Transactions qw($ROWS);
use WalStream qw(cluster_row);
use List::Util qw(min sum0);
use POSIX qw(ceil);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

plan skip_all => 'pgJDBC, psycopg 3 or asyncpg is missing' unless Stage::drivers_are_installed();
plan skip_all => Clocks::missing() if Clocks::missing();

my $transactions = $ENV{NEIGHBOURS_TRANSACTIONS} || 2000;
my $seed         = $ENV{NEIGHBOURS_SEED}         || 1;
my $direct       = $ENV{NEIGHBOURS_DIRECT};
my @planted      = map { (program => "$build/tanist-test", env => { TANIST_FAULT => $_ }) } $ENV{NEIGHBOURS_FAULT} // ();

my %bypassing = map { ("a read on a replica after $_" => 10) } 'a direct commit', 'an unflushed commit', 'a commit of the subscription';

# Writers, the subscription and vacuum are in every stage. Each stage has its own user, because tanist may keep a user's transactions on
# the primary after one has failed, and that would hide the faults of the later stages. A stage whose transactions pause runs only a
# share of the usual number.
my @stages = (
    { name => 'writers and vacuum',               user => 'plain',     streamless    => 1, awaits => { 'a read of the time on a replica' => 3 } },
    { name => 'lag',                              user => 'lagging',   streamless    => 1, lag => 1 },
    { name => 'lone reads and lag',               user => 'lone',      streamless    => 1, lone => 1, lag => 1, awaits => \%bypassing },
    { name => 'migrations and lag',               user => 'migrating', streamless    => 1, migrations => 1, lag => 1 },
    {   name => 'concurrent index builds', user => 'indexing', streamless => 1, indexes => 1, share => 0.2,
        awaits => { 'a transaction on a replica across an index build' => 5 } },
    {   name => 'a direct TRUNCATE', user => 'exporting', streamless => 1, reloads => 1, share => 0.2,
        awaits => { 'a transaction on a replica across TRUNCATE' => 3, 'TRUNCATE after the first second of a READ ONLY transaction' => 1 } },
    {   name => 'unequal clocks', user => 'timing', streamless => 1, clocks => 1,
        awaits => { 'a lone read of the time' => 50, map { ("a read on a replica whose clock is $_" => 3) } qw(behind ahead) } },
    { name => 'nodes that differ, and lag',       user => 'altered',   unequal       => 1, lag => 1 },
    { name => 'short readers',                    user => 'short',     short         => 1 },
    { name => 'short readers and migrations',     user => 'overtaken', short         => 1, migrations => 1 },
    { name => 'statements that need the primary', user => 'unusual',   unusual       => 1 },
    { name => 'transaction_reads = replica',      user => 'deferring', replica_reads => 1 });

# Every role has time limits that a direct run keeps. Some reads of the last stage need over half of theirs, which takes too long for CI.
my $LIMIT_MS = 10_000 * $TestEnv::slow;
push @stages, { name => 'reports near their statement_timeout', user => 'reporting', limit_ms => $LIMIT_MS / 2, report_ms => 0.26 * $LIMIT_MS }
    if $ENV{NEIGHBOURS_TRANSACTIONS};

# A long run repeats the stages, so that sessions and tanists also meet what the earlier ones left.
my $rounds    = ceil($transactions / 2 / @stages / 1000);
my $per_stage = ceil($transactions / 2 / @stages / $rounds);

# A generic plan locks pruned partitions too.
my $c = TanistCluster->new(replicas => 2, conf => "max_connections = 200\nmax_locks_per_transaction = 256\ntimezone = UTC\nplan_cache_mode = force_custom_plan");
$c->sql('pg1', slurp_file("$top/tests/neighbours/schema.sql"), 'app');
$c->sql('pg1', "CREATE ROLE $_ LOGIN PASSWORD '$_-secret' IN ROLE app, other") for map { $_->{user} } @stages;
for my $role ({ user => 'app' }, @stages) {
    my $limit = $role->{limit_ms} // $LIMIT_MS;
    $c->sql('pg1', join ';', map {"ALTER ROLE $role->{user} SET $_ = $limit"} qw(statement_timeout lock_timeout idle_in_transaction_session_timeout));
}
my $publisher = Subscription::create($c, join ';', map { <<"SQL" } qw(subscribed_debit subscribed_credit));
CREATE TABLE $_ AS SELECT n AS id, n AS v, now() AS expires, now() AS since FROM generate_series(0, $ROWS - 1) n;
ALTER TABLE $_ ADD PRIMARY KEY (id)
SQL
$c->wait_catchup;

my $judge = Judge->new(direct => $direct, primary_port => $c->node('pg1')->port);
my $stage = Stage->new(cluster => $c, judge => $judge, seed => $seed, publisher => $publisher);

# ---- Waits ----

# Returns the shortest limit of a second or more on a request's wait for a node, in seconds. The longer limits of other sections end in an
# error.
sub shortest_limit
{
    my ($t) = @_;
    my %seconds = (ms => 0.001, s => 1, min => 60);
    my @limits = map { $_->{value} =~ /^(\d+)(ms|s|min)$/ ? $1 * $seconds{$2} : () } grep { $_->{key} =~ /^routing\.\w+_wait$/ } $t->console('SHOW CONFIG');
    return min(grep { $_ >= 1 } @limits) // die "SHOW CONFIG has no limit of a second or more\n";
}

# The log tells when a limit has ended the wait of DDL for the locks of readers.
sub judge_log
{
    my ($t, $mark) = @_;
    $judge->fault(wait => "$t->{name}: $_->{line}") for $t->events('locks.failed', $mark);
    return;
}

# ---- Reads on replicas ----

my @kinds = ((map { ("$_, READ COMMITTED", "$_, REPEATABLE READ") } 'READ ONLY', 'ordinary'), 'ordinary, READ COMMITTED, transaction_reads = replica');
my @traits = (@Stage::DRIVERS, 'local settings', 'row limit', qw(function partitions policy));

# Returns the traits of which replicas have served no read in this kind of transaction.
sub never_on_replicas
{
    my ($kind) = @_;
    return grep { !$judge->counts->{$kind}{$_}{on_replicas} } @traits;
}

sub note_counts
{
    my ($counts) = @_;
    for my $kind (@kinds) {
        my @cells = map { sprintf '%s %d of %d', $_, map { $_ // 0 } @{ $counts->{$kind}{$_} }{qw(on_replicas reads)} } 'all', @traits;
        note "reads on replicas, $kind: " . join ', ', @cells;
    }
    return;
}

# ---- The stages ----

sub run_stage
{
    my ($name, $tanists, %options) = @_;
    my @marks = map { $_->log_offset } @$tanists;
    my $awaits = !$direct && $options{awaits} || {};
    my $done = $stage->run(tanists => $tanists, transactions => $per_stage * ($options{share} // 1), %options, awaits => $awaits);
    judge_log($tanists->[$_], $marks[$_]) for 0 .. $#$tanists;
    my @faults = $judge->take_faults;
    is(scalar @faults, 0, "$name, $options{name}: no fault in $done transactions");
    my %same;
    push @{ $same{"$_->{kind}: $_->{summary}"} }, $_ for @faults;
    diag(join "\n    ", "$_ (" . @{ $same{$_} } . ' times)', @{ $same{$_}[0]{story} }) for sort keys %same;
    cmp_ok($judge->met->{$_} // 0, '>=', $awaits->{$_}, "$name, $options{name}: there was $_") for sort keys %$awaits;
    return $done;
}

sub run_stages
{
    my ($name, @tanists) = @_;
    my $done = sum0(map { run_stage($name, \@tanists, %$_) } (@stages) x $rounds);

    # On a busy machine the replicas are seldom fresh, so a short run may need more transactions to see a read of each kind there.
    # The rarest kind comes once in 1,000 to 2,000 transactions.
    for my $more ($direct ? () : ([ $stages[0], @kinds[ 0 .. 3 ] ], [ (grep { $_->{replica_reads} } @stages), $kinds[-1] ])) {
        my ($options, @wanted) = @$more;
        my $enough = sub { !grep { never_on_replicas($_) } @wanted };
        $done += run_stage($name, \@tanists, %$options, transactions => 20_000, enough => $enough, awaits => {}) unless $enough->();
        is(join(', ', never_on_replicas($_)), '', "$name: replicas serve every sort of read in transactions that are $_") for @wanted;
    }
    note_counts($judge->take_counts) unless $direct;
    return $done;
}

# Only one tanist may run failovers. A busy machine must not put the primary out of reach, because reads may then miss the commits of the
# other tanist.
sub start_tanist
{
    my (%settings) = @_;
    my $t = Tanist->new(cluster => $c, @planted, settings => {
        tanist               => { log_level => 'info' },
        failover             => { mode => 'manual' },
        'cluster prod'       => { check_timeout => '1min' },
        'pool app.deferring' => { transaction_reads => 'replica' }, %settings });
    $t->start;
    wait_catalog($t, 'app');
    $judge->set_wait_limit(shortest_limit($t));
    return $t;
}

my @tanists;
my $done = 0;
for my $name ('one tanist', 'two tanists') {
    push @tanists, start_tanist() unless $direct;
    poll_until(sub { !grep { cluster_row($_)->{peers} != $#tanists } @tanists });
    $done += run_stages($direct ? 'directly' : $name, @tanists);
}
$_->stop for @tanists;

# Without the stream, ordinary transactions lend no reads.
if (!$direct) {
    my $t = start_tanist(routing => { wal_stream => 'off' });
    $done += run_stage('one tanist without the stream', [$t], %$_) for grep { $_->{streamless} } @stages;
    note_counts($judge->take_counts);
    $t->stop;
}
note "seed $seed: $done transactions; " . $judge->conflicts . ' at READ ONLY and REPEATABLE READ have met a recovery conflict, and '
    . $judge->aborts . ' have got 40001 for an index build or TRUNCATE';

$stage->finish;
done_testing;
