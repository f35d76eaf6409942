#!/usr/bin/perl
# Real programs through two tanists at their defaults, with replicas 0, 50 and 300 ms behind: are their answers right, and do replicas do the reading?
#
#   make bench-applications ONLY='idle|wrong|reads|transactions|pgbench|memory|cpu' LEVEL=session LAGS='0 50' COUNT=30 SECONDS=3 ROUNDS=8 TANISTS=2
#
# idle          The servers' time for tanist's own statements while each tanist has one client that sends nothing.
# wrong         COUNT times, a program writes on one connection and needs the result on another, through the other tanist.
# reads         A program reads for SECONDS, while pgbench writes 200 rows a second into the table `busy` through the other tanist.
#               Nobody writes `quiet`.
# transactions  The same in the transactions that each driver begins by default, with transaction_reads = replica.
# pgbench       The default beside level session, in ROUNDS pairs of runs: the mean ratio with its 95 % interval. One tanist, no added lag.
# memory        Growth of tanist's heap for each database in use, with its pool and catalog.
# cpu           The primary's CPU time through one tanist, as a share of that of a direct run with no tanist running: PostGraphile beside
#               1 and 15 writes a second, and point reads of a table that no replica is fresh for. A run takes four times SECONDS.
#
# The servers count the reads, and the time that they spend on planning and running tanist's own statements (pg_stat_statements).
# That time is a share of the time of all statements, and is also given in milliseconds a second, summed over all nodes and tanists.
# The programs are in applications/; they get PG*, BENCH_COUNT, BENCH_SECONDS,
# and the port of the other tanist in BENCH_OTHER_PORT.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($build $top poll_until);
use Bench qw(mean_interval pgbench script);
use Routes qw(wait_catalog);
use IPC::Run ();
use List::Util qw(max sum0);
use Test::More;
use Time::HiRes qw(sleep time);

alarm 0;
my $only = $ENV{BENCH_ONLY} || '.';
my $level = $ENV{BENCH_LEVEL} || undef;
my @lags = split ' ', length($ENV{BENCH_LAGS} // '') ? $ENV{BENCH_LAGS} : '0 50 300';
my $n_tanists = $ENV{BENCH_TANISTS} || 2;
my $count = $ENV{BENCH_COUNT} || 30;
my $seconds = $ENV{BENCH_SECONDS} || 3;
my $rounds = max(2, $ENV{BENCH_ROUNDS} || 8);

my $programs = "$top/tests/bench/applications";
my @python = ('/usr/bin/python3', '-B');
my @django = (@python, "$programs/django_admin.py");
my @drivers = (@python, "$programs/drivers.py");
my @graphile = ('node', "$programs/graphile.js");
my @java = (qw(java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp /usr/share/java/postgresql.jar), "$programs/Reads.java");

my $c = TanistCluster->new(replicas => 2, conf => "shared_buffers = 128MB\nshared_preload_libraries = pg_stat_statements\npg_stat_statements.track_planning = on");
my @replicas = qw(pg2 pg3);
my @tanists;

sub chosen { my ($part) = @_; return $part =~ /$only/ }

# ---- The table ----

my (@rows, %cells);

sub add_cell
{
    my ($row, $goal, $value) = @_;
    push @rows, [ $row, $goal ] unless $cells{$row};
    push @{ $cells{$row} }, $value;
    note "$row: $value";
    return;
}

sub print_table
{
    my $width = max(map { length $_->[0] } @rows);
    note '';
    note "tanists: $n_tanists, level: ", $level // 'the default';
    for my $line ([ 'replicas behind by', 'to reach', map { "$_ ms" } @lags ], map { [ @$_, @{ $cells{ $_->[0] } } ] } @rows) {
        my ($row, $goal, @values) = @$line;
        note sprintf "%-${width}s  %-9s%s", $row, $goal, join '', map { sprintf '  %14s', $_ } @values;
    }
    return;
}

# ---- Servers and programs ----

# Without the lines of the test library that change routing, its timing or the pools.
sub start_tanist
{
    my ($consistency) = @_;
    my $t = Tanist->new(
        cluster  => $c,
        settings => {
            tanist         => { log_level      => 'info' },
            failover       => { mode           => 'manual' },
            'cluster prod' => { check_interval => undef,        check_timeout => undef },
            'pool *'       => { pool_mode      => undef,        pool_size     => undef },
            routing        => { consistency    => $consistency, eject_after   => undef },
        });
    $t->start;
    wait_catalog($t, 'app');
    return $t;
}

sub environment
{
    my ($port) = @_;
    return (%ENV, PGHOST => '127.0.0.1', PGPORT => $port, PGUSER => 'app', PGPASSWORD => 'app-secret', PGDATABASE => 'app',
        BENCH_OTHER_PORT => @tanists ? $tanists[-1]->port : $port,
        PGSSLMODE => 'disable', BENCH_COUNT => $count, BENCH_SECONDS => $seconds, NODE_PATH => join ':', map {"$build/drivers/npm/$_/node_modules"} qw(graphile-worker postgraphile));
}

# Returns the last line of the program's output.
sub run_program
{
    my ($port, @command) = @_;
    local %ENV = environment($port);
    my ($out, $err) = ('', '');
    IPC::Run::run(\@command, '<', \'', '>', \$out, '2>', \$err, IPC::Run::timeout(60 + $seconds + 2 * $count)) or die "@command:\n$err\n";
    return (split /\n/, $out)[-1];
}

sub wait_replicas
{
    my (@daemons) = @_;
    $c->wait_catchup;
    poll_until(sub { !grep { $_->{role} eq 'replica' && $_->{readable} ne 't' } map { $_->console('SHOW NODES') } @daemons });
    return;
}

# Each part has its seconds, and the milliseconds of all nodes by the sender and the text of a statement.
my (%part_seconds, %server_ms);

# On pooled connections, tanist's statements are those that reset or qualify a function that no program here calls so.
# Its BEGIN and COMMIT cannot be told from those of the programs.
sub add_server_time
{
    my ($part, $code) = @_;
    my $since = time;
    $c->sql($_, 'SELECT pg_stat_statements_reset()') for $c->names;
    $code->();
    $part_seconds{$part} += time - $since;
    for my $row (map { split /\n/, $c->sql($_, <<'SQL') } $c->names) {
SELECT CASE WHEN userid = 'tanist'::regrole THEN 'monitor'
        WHEN query ~ '^(DISCARD|RESET) |pg_catalog\.(txid_|set_config|current_setting|pg_settings|encode)' THEN 'pool' ELSE 'program' END,
    total_plan_time + total_exec_time, left(regexp_replace(query, '\s+', ' ', 'g'), 100)
FROM pg_stat_statements WHERE userid IN ('app'::regrole, 'tanist'::regrole)
SQL
        my ($sender, $ms, $text) = split /\|/, $row, 3;
        $server_ms{$part}{$sender}{ $text =~ s/^PREPARE \S+ AS //r } += $ms;
    }
    return;
}

sub report_server_time
{
    my @parts = @_;
    my ($name, $elapsed) = (join(' and ', @parts), sum0(@part_seconds{@parts}));
    my $ms_of = sub { my @senders = @_; sum0(map { values %{ $_ // {} } } map { @$_{@senders} } @server_ms{@parts}) };
    my ($own, $all) = ($ms_of->(qw(monitor pool)), $ms_of->(qw(monitor pool program)));
    if ($name ne 'idle') {
        add_cell("$name: servers' time for tanist's own statements", '<= 5 %', sprintf '%.1f %%', 100 * $own / $all);
        add_cell("$name: for those on pooled connections", '', sprintf '%.1f %%', 100 * $ms_of->('pool') / $all);
    }
    add_cell("$name: own statements, ms a second", '', sprintf '%.1f', $own / $elapsed);
    return if @parts > 1;
    my %ms = map { %{ $server_ms{$name}{$_} // {} } } qw(monitor pool);
    note sprintf '%5.1f %%, %6.2f ms/s: %s', 100 * $ms{$_} / $all, $ms{$_} / $elapsed, $_
      for grep { $ms{$_} > $own / 100 } sort { $ms{$b} <=> $ms{$a} } keys %ms;
    return;
}

# Runs a program, and returns which share of its reads of these tables (a regular expression) the replicas have run.
sub share_on_replicas
{
    my ($t, $part, $tables, @command) = @_;
    add_server_time($part, sub { run_program($t->port, @command) });
    my %reads = map { $_ => $c->sql($_, <<"SQL") } $c->names;
SELECT coalesce(sum(calls), 0) FROM pg_stat_statements WHERE userid = 'app'::regrole AND query ~* '^\\s*select.*\\m($tables)\\M'
SQL
    my $all = sum0(values %reads) or die "@command has read nothing\n";
    return sprintf '%d %% of %d', 100 * sum0(@reads{@replicas}) / $all, $all;
}

# ---- The parts ----

sub measure_idle
{
    my @clients = map { $_->wire('app') } @tanists;
    wait_replicas(@tanists);
    add_server_time('idle', sub { sleep 3 * $seconds });
    report_server_time('idle');
    $_->terminate for @clients;
    return;
}

sub measure_wrong
{
    my ($t) = @_;
    for (
        [ 'wrong pages: Django admin, login and new object', @django,  'pages' ],
        [ 'missed rows: jobs of graphile-worker',            @graphile, 'jobs' ],
        [ 'missed rows: on a second connection',             @drivers, 'second-connection' ],
        [ 'missed rows: after a notification',               @drivers, 'notification' ])
    {
        my ($row, @command) = @$_;
        wait_replicas(@tanists);
        add_server_time('wrong', sub { add_cell($row, '0', run_program($t->port, @command)) });
    }
    report_server_time('wrong');
    return;
}

sub measure_reads
{
    my ($t) = @_;
    add_cell('on replicas: reads of a quiet table', '>= 95 %', share_on_replicas($t, 'reads', 'quiet', @drivers, 'reads'));
    add_cell('  in a session that began with a SET', '>= 95 %', share_on_replicas($t, 'reads', 'quiet', @drivers, 'reads-after-set'));
    add_cell('  in one that also reads the written table', '>= 95 %', share_on_replicas($t, 'reads', 'quiet', @drivers, 'reads-both'));
    return;
}

sub measure_transactions
{
    my ($t) = @_;
    for (
        [ 'SQLAlchemy', @drivers, 'sqlalchemy' ], [ 'psycopg 2', @drivers, 'psycopg2' ], [ 'psycopg 3', @drivers, 'psycopg3' ],
        [ 'JDBC', @java ], [ 'Django admin, ATOMIC_REQUESTS', @django, 'browse' ])
    {
        my ($name, @command) = @$_;
        add_cell("on replicas: transactions of $name", '>= 90 %', share_on_replicas($t, 'transactions', 'quiet|auth_\w+|django_\w+', @command));
    }
    return;
}

# Runs the code while 200 rows a second go into `busy` through tanist.
sub while_writing
{
    my ($t, $script, $code) = @_;
    my $rows = sub { $c->sql('pg1', 'SELECT count(*) FROM busy', 'app') };
    my $before = $rows->();
    my $output = '';
    my $writer = do {
        local %ENV = environment($t->port);
        IPC::Run::start([ qw(pgbench -n -c 2 -R 200 -T), 300 + 10 * $seconds, @$script ], '<', \'', '>&', \$output);
    };
    my $done = eval {
        poll_until(sub { $rows->() > $before });
        my ($since, $first) = (time, $rows->());
        $code->();
        add_cell('  rows written a second meanwhile', '200', sprintf '%.0f', ($rows->() - $first) / (time - $since));
        1;
    };
    my $error = $@;
    $writer->kill_kill;
    die $error unless $done;
    die "the writer has failed:\n$output" if $output =~ /error|aborted/;
    return;
}

# One daemon serves both levels, because a second one would be its peer.
sub measure_pgbench
{
    my ($t) = @_;
    for ([ 'pgbench -S', '-S' ], ['pgbench TPC-B']) {
        my ($name, @options) = @$_;
        my $tps = sub {
            my ($which, $duration) = @_;
            $t->set(routing => consistency => $which eq 'default' ? $level : $which)->reload;
            my $output;
            add_server_time("$name, $which", sub { $output = pgbench($t, qw(-n -c 16 -j 2 -T), $duration, @options) });
            return ($output =~ /tps = ([\d.]+)/)[0];
        };
        wait_replicas($t);
        $tps->($_, 1) for qw(default session);
        my @ratios;
        for my $round (1 .. $rounds) {
            my %got = map { $_ => $tps->($_, int(($seconds + 1) / 2)) } $round % 2 ? qw(default session) : qw(session default);
            push @ratios, $got{default} / $got{session};
        }
        add_cell("$name beside level session", '>= 0.95 x', sprintf '%.2f x (%.2f to %.2f)', mean_interval(@ratios));
        report_server_time("$name, default");
    }
    $t->set(routing => consistency => $level)->reload;
    return;
}

# Returns the seconds of the primary's processes, also of those that have ended. One that ends during a reading would be in neither sum,
# so such a reading is taken again.
sub primary_cpu
{
    for (1 .. 100) {
        my @pids = Bench::server_pids($c->node('pg1'));
        my $ended = sum0((split ' ', PostgreSQL::Test::Utils::slurp_file("/proc/$pids[0]/stat"))[ 15, 16 ]) / 100;
        my $running = sum0(map { eval { Bench::cpu($_) } // 0 } @pids);
        return $ended + $running if "@pids" eq join ' ', Bench::server_pids($c->node('pg1'));
        note 'a process has ended during a reading of the CPU time';
    }
    die "the processes of the primary keep changing\n";
}

# Returns pairs of a row and the primary's CPU seconds for it.
sub run_cpu_loads
{
    my ($port) = @_;
    local %ENV = environment($port);
    my ($in, $out, %cpu) = ('', '');
    my $program = IPC::Run::start([ 'node', "$programs/postgraphile.js" ], '<', \$in, '>', \$out);
    my $serve   = sub { ($in, $out) = ("@_\n", ''); $program->pump until $out };
    my $measure = sub { my ($row, $code) = @_; my $before = primary_cpu(); $code->(); $cpu{$row} = primary_cpu() - $before };
    $serve->(3, 1);
    for my $writes (1, 15) {
        $measure->("PostGraphile, writes a second: $writes", sub { $serve->(4 * $seconds, $writes) });
    }
    $program->finish;
    my @point = (qw(pgbench -n -c 4 -R 1000 -T), 2 * $seconds, map {"-f$programs/busy_$_"} 'read.sql@19', 'write.sql@1');
    $measure->('point reads of a busy table', sub { run_program($port, @point) });
    return %cpu;
}

sub measure_cpu
{
    $c->sql('pg1', PostgreSQL::Test::Utils::slurp_file("$programs/shop.sql"), 'app');
    $c->sql('pg1', 'CHECKPOINT');
    for my $lag (@lags) {
        $c->delay_replay($lag, @replicas);
        $c->wait_catchup;
        my %direct = run_cpu_loads($c->node('pg1')->port);
        $c->delay_replay(0, @replicas);
        my $t = start_tanist($level);
        $c->delay_replay($lag, @replicas);
        wait_replicas($t);
        my %through = run_cpu_loads($t->port);
        note sprintf '%7d ms for %5d reads: %s', $_->{total_time_us} / 1000, $_->{total_reads}, join ' ', grep {defined} @$_{qw(reason not_lent object)}
          for $t->console('SHOW PRIMARY_READS');
        note "$_->{reason}: $_->{count}" for grep { $_->{reason} eq 'position query' } $t->console('SHOW ROUTES');
        $t->stop;
        add_cell("the primary's CPU: $_", /: 1$/ ? '<= 0.4' : '<= 1.1', sprintf '%.2f of %.1f s', $through{$_} / $direct{$_}, $direct{$_}) for sort keys %direct;
    }
    return;
}

sub heap_in_use { my ($t) = @_; return (map { $_->{used} } grep { $_->{name} eq 'heap' } $t->console('SHOW MEM'))[0] }

# The first database of each kind is not counted: it pays for what all of them share.
sub measure_memory
{
    my ($t) = @_;
    my $copies = 4;
    for my $tables (1, 1000) {
        my @names = map { "tables_${tables}_$_" } 0 .. $copies;
        $c->sql('pg1', "CREATE DATABASE $names[0]");
        $c->sql('pg1', join('', 'BEGIN;', (map { "CREATE TABLE t$_ (a int);" } 1 .. $tables), 'COMMIT'), $names[0]);
        $c->sql('pg1', "CREATE DATABASE $_ TEMPLATE $names[0]") for @names[ 1 .. $copies ];
        wait_replicas($t);
        wait_catalog($t, $names[0]);
        my $before = heap_in_use($t);
        wait_catalog($t, $_) for @names[ 1 .. $copies ];
        add_cell("heap for a database in use, with its pools; tables: $tables", 'the same', sprintf '%.0f kB', (heap_in_use($t) - $before) / $copies / 1024);
    }
    return;
}

# ---- The run ----

my $primary = $c->node('pg1')->port;
$c->sql('pg1', 'CREATE EXTENSION pg_stat_statements; GRANT CREATE ON DATABASE app TO app');
$c->sql('pg1', <<'SQL', 'app');
GRANT CREATE ON SCHEMA public TO app;
SET ROLE app;
CREATE TABLE quiet (id int PRIMARY KEY, title text NOT NULL);
INSERT INTO quiet SELECT i, 'row ' || i FROM generate_series(1, 20) i;
CREATE TABLE busy (id serial PRIMARY KEY, title text NOT NULL);
CREATE TABLE note (id serial PRIMARY KEY, title text NOT NULL);
SQL
run_program($primary, @django, 'setup') if chosen('wrong') || chosen('transactions');
run_program($primary, @graphile, 'setup') if chosen('wrong');
run_program($primary, qw(pgbench -i -q -s 10)) if chosen('pgbench');
$c->wait_catchup;

@tanists = map { start_tanist($level) } 1 .. $n_tanists;
my $t = $tanists[0];
my @insert = script($t, 'insert', "INSERT INTO busy (title) VALUES ('x');\n");
measure_idle() if chosen('idle');
for my $lag (@lags) {
    %server_ms = %part_seconds = ();
    note "replicas $lag ms behind";
    $c->delay_replay($lag, @replicas);
    measure_wrong($t) if chosen('wrong');
    next unless chosen('reads') || chosen('transactions');
    wait_replicas(@tanists);
    while_writing(
        $tanists[-1], \@insert,
        sub {
            measure_reads($t) if chosen('reads');
            return unless chosen('transactions');
            # By default these transactions run on the primary.
            $_->set('routing', transaction_reads => 'replica')->reload for @tanists;
            measure_transactions($t);
            $_->set('routing', transaction_reads => 'primary')->reload for @tanists;
        });
    my @parts = grep { chosen($_) } qw(reads transactions);
    report_server_time($_) for @parts;
    report_server_time(@parts) if @parts > 1;
}
$c->delay_replay(0, @replicas);
my $mark = $t->log_offset;
$_->stop for splice @tanists, 1;
$t->wait_for_event('peers.alone', $mark) if $n_tanists > 1 && !$level && chosen('pgbench');
measure_pgbench($t) if chosen('pgbench');
measure_memory($t) if chosen('memory');
$t->stop;
measure_cpu() if chosen('cpu');
ok(scalar @rows, 'measured') and print_table();
done_testing();
