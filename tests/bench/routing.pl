#!/usr/bin/perl
# What level session costs who writes, what freshness_wait gives who reads after a write, how soon lag is noticed, and where a quiet table is read.
#
#   make bench-routing ROUNDS=20 SECONDS=3
#
# Writes: TPC-B with 16 clients at levels eventual and session in turns; CPU of tanist and of all nodes for each transaction, and
# transactions a second, as the mean ratio of the pairs with its 95 % interval. Reads: 8 clients that write a row and read it at once, at
# a fixed rate; how long the read takes, and how many are on replicas. Lag: how long a replica that is over max_lag still gets reads.
# Quiet: the share of a quiet table's reads on replicas that are 100 ms behind, through one tanist at its defaults. Each writer commits
# 200 times a second: single statements, TPC-B, or transactions that stay open for 5 ms after their first write, as an application's do.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Bench qw(pgbench cpu mean_interval server_pids script);
use Routes qw(role_of);
use TestEnv qw(poll_until);
use List::Util qw(sum0);
use Test::More;
use Time::HiRes qw(time);

alarm 0;
my $rounds = $ENV{BENCH_ROUNDS} || 20;
my $seconds = $ENV{BENCH_SECONDS} || 3;
my $only = $ENV{BENCH_ONLY} || '.';

my $c = TanistCluster->new(replicas => 2, conf => "shared_buffers = 256MB\nautovacuum = off");
my $direct = $c->node('pg1')->connstr('app') . ' user=app';
PostgreSQL::Test::Utils::run_log([ qw(pgbench -i -q -s 10), $direct ]) or die "pgbench has failed\n";

# ---- A quiet table ----

# Takes pgbench's arguments for the script, and a conninfo for each writer. Returns the percentage of reads on replicas, their number, and the commits a second meanwhile.
sub read_quiet_table
{
    my ($t, $script, @writers) = @_;
    my $commits = sub { $c->sql('pg1', 'SELECT count(*) FROM pgbench_history', 'app') };
    my $earlier = $commits->();
    my @loads = map { IPC::Run::start([ qw(pgbench -n -s 10 -c 4 -R 200 -T), 3 * $seconds + 60, @$script, $_ ], '>&', \my $out) } @writers;
    poll_until(sub { $commits->() > $earlier + 100 });
    my @readers = map { $t->wire } 1 .. 4;
    my $routes = sub { map { $_->{reason} => $_->{count} } $t->console('SHOW ROUTES') };
    my %routed = $routes->();
    my ($began, $before, $reads, %roles) = (time, $commits->(), 0);
    $roles{ role_of($readers[ $reads++ % @readers ], 'SELECT title FROM quiet WHERE id = ' . int rand 1000) }++ while time < $began + 3 * $seconds;
    my $rate = ($commits->() - $before) / (time - $began);
    my %now = $routes->();
    note 'routes: ' . join ', ', map { "$_ " . ($now{$_} - ($routed{$_} // 0)) } grep { $now{$_} > ($routed{$_} // 0) } sort keys %now;
    $_->terminate for @readers;
    $_->kill_kill for @loads;
    die "$_\n" for grep { /^error/ } keys %roles;
    return (100 * ($roles{replica} // 0) / $reads, $reads, $rate);
}

if ('quiet' =~ /$only/) {
    $c->sql('pg1', 'SET ROLE app; CREATE TABLE quiet (id int PRIMARY KEY, title text); '
            . 'INSERT INTO quiet SELECT n, md5(n::text) FROM generate_series(0, 999) n; ANALYZE quiet', 'app');
    $c->wait_catchup;
    $c->delay_replay(100, qw(pg2 pg3));
    my $t = Tanist->new(cluster => $c, settings => { tanist => { log_level => 'info' } });
    $t->start;
    $t->wait_current;
    my $insert = "INSERT INTO pgbench_history (aid) VALUES (1);\n";
    my %scripts = (
        'single statements' => [ script($t, 'single', $insert) ],
        'TPC-B'             => [qw(-b tpcb-like)],
        'open transactions' => [ script($t, 'open', "BEGIN;\n$insert\\sleep 5 ms\nCOMMIT;\n") ]);
    my %writers = ('through tanist' => [ $t->conninfo ], direct => [$direct], both => [ $t->conninfo, $direct ]);
    for my $script ('single statements', 'TPC-B', 'open transactions') {
        for my $way ('through tanist', 'direct', 'both') {
            my ($share, @more) = read_quiet_table($t, $scripts{$script}, @{ $writers{$way} });
            cmp_ok($share, '>=', 90, sprintf '%s, %s: %.1f %% of %d reads on replicas, at %.0f commits a second', $script, $way, $share, @more);
        }
    }
    $t->stop;
    $c->delay_replay(0, qw(pg2 pg3));
}

my @levels = qw(eventual session);
my %t = map { my $t = Tanist->new(cluster => $c, settings => {
            tanist => { log_level => 'info' }, failover => { mode => 'manual' }, routing => { consistency => $_ } }); $t->start; $_ => $t } @levels;

# ---- Writes ----

sub round
{
    my ($t) = @_;
    my @nodes = server_pids($c->nodes);
    my @before = (cpu($t->pid), cpu(@nodes));
    my $out = pgbench($t, '-n', '-c', 16, '-j', 2, '-T', $seconds);
    # Backends that have begun since are of this round.
    my @after = (cpu($t->pid), cpu(do { my %all = map { $_ => 1 } @nodes, server_pids($c->nodes); grep { -d "/proc/$_" } keys %all }));
    my ($n) = $out =~ /actually processed: (\d+)/;
    my ($tps) = $out =~ /tps = ([\d.]+)/;
    return ((map { ($after[$_] - $before[$_]) * 1e6 / $n } 0, 1), $tps);
}

sub interval
{
    my @ratios = @_;
    return sprintf '%+.1f %% (%+.1f to %+.1f)', map { 100 * ($_ - 1) } mean_interval(@ratios);
}

if ('writes' =~ /$only/) {
    my @names = ('tanist, us of CPU each', 'nodes, us of CPU each', 'transactions a second');
    my (@ratio, %sum);
    round($t{$_}) for @levels;
    for my $i (1 .. $rounds) {
        my %got = map { $_ => [ round($t{$_}) ] } $i % 2 ? @levels : reverse @levels;
        for my $k (0 .. 2) {
            push @{ $ratio[$k] }, $got{session}[$k] / $got{eventual}[$k];
            $sum{$_}[$k] += $got{$_}[$k] for @levels;
        }
    }
    note "TPC-B, 16 clients, $rounds pairs of $seconds s: eventual -> session";
    note sprintf '%-26s %7.1f -> %7.1f  %s', $names[$_], $sum{eventual}[$_] / $rounds, $sum{session}[$_] / $rounds, interval(@{ $ratio[$_] })
        for 0 .. 2;
}

# ---- Reads after a write ----

sub reads_on_replicas { return sum0(map { $_->{reads} } grep { $_->{role} eq 'replica' } $_[0]->console('SHOW NODES')) }

if ('reads' =~ /$only/) {
    my $t = $t{session};
    my @script = script($t, 'after', <<'SQL');
\set aid random(1, 100000 * :scale)
UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = :aid;
SELECT abalance FROM pgbench_accounts WHERE aid = :aid;
SQL
    note 'freshness_wait   read, mean ms   reads on replicas';
    for my $wait (qw(off 1ms 2ms 5ms 10ms 20ms 50ms)) {
        $t->set(routing => freshness_wait => $wait);
        $t->reload;
        my $before = reads_on_replicas($t);
        my $out = pgbench($t, '-n', '-c', 8, '-s', 10, '-R', 200, '-r', '-T', 2 * $seconds, @script);
        my ($n) = $out =~ /actually processed: (\d+)/;
        my ($ms) = $out =~ /^\s+([\d.]+)\s+\d+\s+SELECT/m;
        note sprintf '%-14s   %13.2f   %15.0f %%', $wait, $ms, 100 * (reads_on_replicas($t) - $before) / $n;
    }
}
# ---- Lag ----

sub eligible { my ($row) = grep { $_->{node} eq 'pg3' } $_[0]->console('SHOW LAG'); return $row->{eligible} eq 't' }

if ('lag' =~ /$only/) {
    my $t = $t{session};
    my $seconds_in_all = 4 * $rounds;
    my $load = IPC::Run::start([ 'pgbench', '-n', '-N', '-R', 50, '-T', $seconds_in_all, $c->node('pg1')->connstr('app') ], '>', \my $out, '2>&1');
    my @late;
    while (@late < $rounds && $load->pumpable) {
        $load->pump_nb;
        next unless eligible($t);
        $c->pause_replay('pg3');
        my $since = time; # the first write that it lacks is hardly older, and 20 ms younger at most
        1 while eligible($t);
        push @late, time - $since - 1;
        $c->resume_replay('pg3');
    }
    $load->kill_kill;
    my @sorted = sort { $a <=> $b } @late;
    note sprintf 'a replica that stands still is out of the reads %.2f s after it was max_lag (1s) behind (median of %d, longest %.2f s)',
        $sorted[ @late / 2 ], scalar @late, $sorted[-1];
}
$_->stop for values %t;
ok(1, 'measured');
done_testing();
