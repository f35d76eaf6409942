#!/usr/bin/perl
# Throughput, CPU and memory of tanist beside pgbouncer and a direct connection, as the Markdown table of doc/figures.md.
#
#   make bench MEMBERS=3 SYNC=quorum ROUNDS=5 SECONDS=3 SCALE=20 ONLY=regexp TARGETS=direct,unshared,defaults PGBOUNCER=command OLD=path
#              WITH='routing.wal_stream=off ...'
#
# Each target but `direct` has MEMBERS proxies, among which the clients are divided (tests/lib/BenchTarget.pm).
#
# A round runs the targets back to back, and the next round begins with another one. A ratio compares two runs of one round, so a machine
# that gets slower meets both. Each cell is the geometric mean of the rounds with its 95 % interval, which many short rounds narrow best.
#
# A shared machine also changes its speed within a round. The last column therefore gives the CPU time of proxy and servers in units of
# pgbench's own, which does the same work in the same moment. Use it to compare two builds. It does not show time that is spent waiting.
#
# Without TARGETS, a row leaves out the targets that say little about it, and the whole table takes about twenty minutes. The target
# `unshared` has share_reads = off. Ratios are to pgbouncer. With OLD or WITH, only the defaults run, and ratios are to that older binary
# or to those settings.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Bench qw(pgbench cpu server_pids script median ratio_text pgbouncer_command);
use BenchTarget;
use TestEnv ();
use Digest::SHA qw(hmac_sha256 sha256);
use List::Util qw(any max min sum0);
use MIME::Base64 qw(encode_base64);
use POSIX ();
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;
use Time::HiRes qw(clock_gettime sleep time);

my $rounds  = $ENV{BENCH_ROUNDS}  || 5;
my $seconds = $ENV{BENCH_SECONDS} || 3;
my $scale   = $ENV{BENCH_SCALE}   || 20;
my $only    = $ENV{BENCH_ONLY}    || '.';
my @chosen  = split /[, ]+/, $ENV{BENCH_TARGETS} // '';

my $base     = $ENV{BENCH_OLD} ? 'old' : $ENV{BENCH_WITH} ? 'other' : 'pgbouncer';
my @compared = $base eq 'pgbouncer' ? qw(direct unshared defaults) : qw(defaults);
for my $name (@chosen) {
    any { $_ eq $name } $base, @compared or die "TARGETS: $name is none of $base @compared\n";
}

my @proxies = grep { $_ ne 'direct' } $base, @compared;

# ---- Workloads ----

my $pick_account = "\\set aid random(1, 100000 * $scale)\n";
my $select       = "${pick_account}SELECT abalance FROM pgbench_accounts WHERE aid = :aid;\n";
my $read         = "SELECT * FROM visit WHERE id = :who;\n";
my $write        = "UPDATE visit SET seen = now() WHERE id = :who;\n";
my $tenant       = "SELECT set_config('app.tenant', :who::text, %s);\n";
my $tenant_read  = "SELECT * FROM visit WHERE id = nullif(current_setting('app.tenant', true), '')::int;\n";
my $sleepy       = 'SELECT abalance, pg_sleep(:ms / 1000.0) FROM pgbench_accounts WHERE aid = :aid';

# Returns a row in which 32 clients send these statements, as a driver does. Its database has a sequence, and commits wait for the flush.
sub application_row
{
    my ($name, $sql, @more) = @_;
    return { name => "$name, 32 clients", clients => 32, options => [qw(-M extended)], scripts => [ [ "\\set who random(1, 50000)\n$sql", 1 ] ],
        database => 'shop', targets => ['defaults'], @more };
}

# A row has the options of pgbench, or scripts with their weights. `p99` asks for the latency of the first script. The rows that write come
# last, so that no read meets a replica that replays or a table that was just written.
my @workloads = (
    { name => 'select, 1 client', clients => 1, options => ['-S'] },
    (map { +{ name => "select, $_ clients", clients => $_, options => ['-S'] } } 16, 64, 256),
    (map { +{ name => "select, 64 clients, $_", clients => 64, options => [ '-S', '-M', $_ ] } } qw(extended prepared)),
    {   name    => '64 clients, 1 % of the selects take 200 ms',
        clients => 64,
        scripts => [ map { [ "$pick_account\\set ms $_->[0]\n$sleepy;\n", $_->[1] ] } [ 0, 99 ], [ 200, 1 ] ],
        p99     => 1,
        targets => [qw(unshared defaults)],
    },
    {   name    => 'pipelines of 20 selects, 16 clients',
        clients => 16,
        options => [qw(-M extended)],
        scripts => [ [ "\\startpipeline\n" . $select x 20 . "\\endpipeline\n", 1 ] ],
        targets => [qw(unshared defaults)],
    },
    { name => 'logins with one select, 8 clients', clients => 8, options => [qw(-C -S)], user => 'other', targets => ['defaults'] },
    { name => 'logins beside auth_query, 8 clients', clients => 8, options => [qw(-C -S)], user => 'other', targets => ['defaults'], auth_query => 1 },
    {   name    => 'large results of 10 MB, 1 client',
        clients => 1,
        scripts => [ [ "SELECT n, repeat('-', 80) FROM generate_series(1, 100000) n;\n", 1 ] ],
        targets => ['defaults'],
    },
    application_row('set-read',                       sprintf($tenant, 'false') . $read),
    application_row('set-reads',                      sprintf($tenant, 'false') . $tenant_read x 50, name => 'set-reads, 4 clients', clients => 4),
    application_row('set-local-read',                 "BEGIN;\n" . sprintf($tenant, 'true') . "${read}COMMIT;\n"),
    application_row('write',                          $write,         writes => 1),
    application_row('write-read',                     $write . $read, writes => 1),
    application_row('write-read, round trip of 1 ms', $write . $read, writes => 1, round_trip_us => 1000),
    (map { +{ name => "TPC-B, 16 clients, $_", clients => 16, options => [ '-M', $_ ], writes => 1, targets => ['defaults'] } }
            qw(simple prepared)),
);

# ---- Servers ----

# The servers take the pools of a proxy, and these clients beside them.
my $direct_clients_max = 100;

my $c = TanistCluster->new(replicas => 2, conf => <<'CONF');
max_connections = 200
shared_buffers = 512MB
huge_pages = off
full_page_writes = off
wal_log_hints = off
checkpoint_timeout = 1h
max_wal_size = 16GB
jit = off
max_parallel_workers_per_gather = 0
CONF

# This one does not run. It has the scripts and logs of pgbench, and the address of the primary.
my $primary = Tanist->new(name => 'primary', port => $c->node('pg1')->port);
my $dir     = $primary->dir;

# The checkpoint flushes what asynchronous commits have left, so the replicas are idle afterwards.
sub settle_servers
{
    $c->sql('pg1', $_, 'app') for 'TRUNCATE pgbench_history', 'VACUUM pgbench_branches, pgbench_tellers', 'CHECKPOINT';
    $c->wait_catchup;
    return;
}

# pgbench's time includes its logins. The role app gets a SCRAM secret of one iteration, so that 256 logins do not eat a run; the row of
# logins uses the role other, which has the usual 4096.
my $salted = hmac_sha256('salt' . pack('N', 1), 'app-secret');
$c->sql('pg1', sprintf q{ALTER ROLE app PASSWORD 'SCRAM-SHA-256$1:%s$%s:%s'},
    map { encode_base64($_, '') } 'salt', sha256(hmac_sha256('Client Key', $salted)), hmac_sha256('Server Key', $salted));

$c->sql('pg1', 'ALTER DATABASE app SET synchronous_commit = off') unless BenchTarget::has_quorum();
pgbench($primary, qw(-i -q -F 90 -s), $scale);
$c->sql('pg1', $_, 'app') for 'GRANT app TO other', 'CREATE EXTENSION pg_prewarm', 'VACUUM (FREEZE, ANALYZE)';
$c->sql('pg1', 'CREATE DATABASE shop OWNER app');
$c->sql('pg1', <<'SQL', 'shop');
SET ROLE app;
CREATE TABLE visit (id serial PRIMARY KEY, seen timestamptz);
INSERT INTO visit (seen) SELECT now() FROM generate_series(1, 50000);
ANALYZE visit;
SQL
settle_servers();
$c->sql($_, q{SELECT pg_prewarm('pgbench_accounts'), pg_prewarm('pgbench_accounts_pkey')}, 'app') for $c->names;

# ---- Proxies ----

my %other_settings;
for my $setting (split ' ', $ENV{BENCH_WITH} // '') {
    my ($section, $name, $value) = $setting =~ /^(\w+)\.(\w+)=(.*)/ or die "WITH: $setting is not SECTION.SETTING=VALUE\n";
    $other_settings{$section}{$name} = $value;
}

# The options of each target that is a tanist.
my %tanist = (
    defaults => {},
    unshared => { settings => { 'pool *' => { share_reads => 'off' } } },
    old      => { program  => $ENV{BENCH_OLD} },
    other    => { settings => \%other_settings });

sub start_target
{
    my ($name, $ports, %options) = @_;
    return BenchTarget->$name($c, $ports, %options) unless $tanist{$name};
    my $target = BenchTarget->tanist($c, $ports, %{ $tanist{$name} });
    my (undef, $route) = ($target->proxies)[0]->cli('explain', '-d', 'app', $sleepy =~ s/:\w+/1/gr);
    $route =~ /^class\s+read/m or die "$name does not take the slow select for a read:\n$route\n";
    return $target;
}

# ---- Measuring ----

# Seconds of CPU of some nodes. A backend that has ended counts among the children of its postmaster.
sub server_cpu
{
    my (@nodes) = @_;
    my @postmasters = map { (server_pids($_))[0] } @nodes;
    my $ticks = sum0(map { (split ' ', slurp_file("/proc/$_/stat") =~ s/.*\) //sr)[ 13, 14 ] } @postmasters);
    return $ticks / POSIX::sysconf(POSIX::_SC_CLK_TCK()) + sum0(map { eval { cpu($_) } // 0 } server_pids(@nodes));
}

# Seconds of CPU of a child, also of its threads that have ended. The number is what clock_getcpuclockid() returns on Linux.
sub child_cpu { my ($run) = @_; return clock_gettime(-8 * $run->{KIDS}[0]{PID} - 6) }

sub sample_cpu
{
    my ($target, @runs) = @_;
    my $of_primary = server_cpu($c->node('pg1'));
    return { at => time, client => sum0(map { child_cpu($_->{harness}) } @runs), proxy => cpu($target->pids), primary => $of_primary,
        servers => $of_primary + server_cpu(map { $c->node($_) } $c->replicas) };
}

# Milliseconds within which 99 % of the runs of the first script ended. It removes pgbench's logs.
sub p99_of_logs
{
    my @logs = glob "$dir/latency.*";
    my @us = sort { $a <=> $b } map { slurp_file($_) =~ /^\d+ \d+ (\d+) 0 /mg } @logs;
    unlink @logs;
    return $us[ 0.99 * @us ] / 1000;
}

# One run of pgbench: transactions a second, microseconds of CPU for each in the proxies and in the servers, and the p99 if the row has one.
sub run_pgbench
{
    my ($w, $target, $duration) = @_;
    settle_servers() if $w->{writes};
    my @options = ('-T', $duration, @{ $w->{options} }, $w->{p99} ? ('-l', "--log-prefix=$dir/latency") : ());
    my $began   = time;
    my @runs    = $target->start_pgbench(%$w{qw(clients database user)}, options => \@options, timeout => $duration + $TestEnv::timeout);

    # CPU is sampled in the middle of the run, which leaves out the logins.
    my ($from, $to) = map { sleep max(0, $began + $_ * $duration - time); sample_cpu($target, @runs) } 0.35, 0.95;
    $_->{harness}->finish or die "$w->{name}: $_->{out}\n" for @runs;
    my $rate = sum0(map { $_->{out} =~ /^tps = ([\d.]+)/m ? $1 : die "$w->{name}: no transaction ended in $duration s: $_->{out}\n" } @runs);
    my $transactions = $rate * ($to->{at} - $from->{at});
    my %cpu = map { $_ => 1e6 * ($to->{$_} - $from->{$_}) / $transactions } qw(client proxy primary servers);
    return { %cpu, rate => $rate, p99 => $w->{p99} && p99_of_logs(), relative_cpu => ($cpu{proxy} + $cpu{servers}) / $cpu{client} };
}

# KiB of resident memory for a client that has run one statement. The first clients pay for what all of them share.
sub idle_kib
{
    my ($name) = @_;
    my $target  = start_target($name, BenchTarget::direct_ports($c));
    my ($proxy) = $target->proxies;
    my ($pid)   = $target->pids;
    my $count = min(2000, POSIX::sysconf(POSIX::_SC_OPEN_MAX()) - 200);
    my (@clients, @kib);
    for my $more (100, $count) {
        for (1 .. $more) {
            push @clients, $proxy->wire('app');
            $clients[-1]->query('SELECT 1')->{error} and die "$name refused the statement of an idle client\n";
        }
        push @kib, slurp_file("/proc/$pid/status") =~ /^RssAnon:\s+(\d+)/m;
    }
    $_->terminate for @clients;
    $target->stop;
    return ($kib[1] - $kib[0]) / $count;
}

# ---- The table ----

# A line goes out without the mark of a TAP comment, so that it can be pasted.
sub print_line { my ($line) = @_; print { Test::More->builder->output } "$line\n"; return }
sub print_row { my @cells = @_; return print_line('| ' . join(' | ', @cells) . ' |') }

sub whole_number { my ($n) = @_; return sprintf('%.0f', $n) =~ s/(?<=\d)(?=(?:\d{3})+$)/,/gr }
sub median_of { my ($runs, $key) = @_; return median(map { $_->{$key} } @$runs) }

sub ratio_cell
{
    my ($runs, $base_runs, @keys) = @_;
    return $runs ? ratio_text($runs, $base_runs, sub { my ($run) = @_; sum0(@$run{@keys}) }) : '';
}

sub cpu_cell
{
    my ($runs) = @_;
    return $runs ? join '+', map { whole_number(median_of($runs, $_)) } qw(proxy servers) : '';
}

# Each proxy runs alone: a tanist works differently when it sees another, and its WAL stream would slow the writes of other targets.
# The warm-up fills the pools and the caches of the backends.
sub run_alone
{
    my ($w, $name, $ports) = @_;
    my $target = start_target($name, $ports, auth_query => $w->{auth_query});
    run_pgbench($w, $target, min(2, $seconds)) if $target->pids;
    my $run = run_pgbench($w, $target, $seconds);
    $target->stop;
    return $run;
}

# Returns the runs of each target, by its name.
sub run_rounds
{
    my ($w, $ports, @names) = @_;
    my %runs;
    for (1 .. $rounds) {
        push @{ $runs{$_} }, run_alone($w, $_, $ports) for @names;
        push @names, shift @names;
    }
    return %runs;
}

sub measure_workload
{
    my ($w, @names) = @_;
    my $n = 0;
    for my $script (@{ $w->{scripts} }) {
        my (undef, $file) = script($primary, ($w->{name} =~ s/\W+/_/gr) . $n++, $script->[0]);
        push @{ $w->{options} }, '-f', "$file\@$script->[1]";
    }

    my %runs = BenchTarget::with_round_trip($c, $w->{round_trip_us}, sub { my ($ports) = @_; run_rounds($w, $ports, @names) });
    print_row($w->{name}, whole_number(median_of($runs{$base}, 'rate')) . '/s', (map { ratio_cell($runs{$_}, $runs{$base}, 'rate') } @compared),
        (map { cpu_cell($runs{$_}) } @proxies), (map { ratio_cell($runs{defaults}, $runs{$base}, @$_) } ['primary'], [qw(proxy servers)], ['relative_cpu']));
    print_row('p99 of the other selects (less is better)', sprintf('%.1f ms', median_of($runs{$base}, 'p99')),
        (map { ratio_cell($runs{$_}, $runs{$base}, 'p99') } @compared), ('') x (@proxies + 3)) if $w->{p99};
    return;
}

my @wanted = @chosen ? grep { my $name = $_; any { $_ eq $name } @chosen } @compared : @compared;
my %is_proxy = map { $_ => $_ ne 'direct' } $base, @wanted;

BenchTarget::prepare($c);
my ($version) = (PostgreSQL::Test::Utils::run_command([ pgbouncer_command(), '--version' ]))[0] =~ /^(.*)/;
print_line("$version, PostgreSQL " . $c->node('pg1')->pg_version . ', ' . BenchTarget::description() . ", scale $scale, $rounds rounds of $seconds s.\n");
my @heads = ('workload', $base, @compared, (map { "CPU, $_" } @proxies), "the primary's CPU, defaults to $base",
    "all CPU, defaults to $base", "the same in units of pgbench's CPU");
print_row(@heads);
print_line('|---' x @heads . '|');
for my $w (grep { $_->{name} =~ /$only/ } @workloads) {
    my @names = @chosen || $base ne 'pgbouncer' ? @wanted : @{ $w->{targets} // \@compared };
    measure_workload($w, $base, grep { $_ ne 'direct' || $w->{clients} <= $direct_clients_max } @names);
}
my $idle = 'memory of an idle client';
print_row($idle, (map { $is_proxy{$_} ? sprintf('%.1f KiB', idle_kib($_)) : '' } $base, @compared), ('') x (@proxies + 3)) if $idle =~ /$only/;
print_line('');

pass('measured');
done_testing();
