#!/usr/bin/perl
# What level session costs who writes, what freshness_wait gives who reads after a write, and how soon lag is noticed.
#
#   make bench-routing ROUNDS=20 SECONDS=3
#
# Writes: TPC-B with 16 clients at levels eventual and session in turns; CPU of tanist and of all nodes for each transaction, and
# transactions a second, as the mean ratio of the pairs with its 95 % interval. Reads: 8 clients that write a row and read it at once, at
# a fixed rate; how long the read takes, and how many are on replicas. Lag: how long a replica that is over max_lag still gets reads.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Bench qw(pgbench cpu mean_interval server_pids script);
use List::Util qw(sum0);
use Test::More;
use Time::HiRes qw(time);

alarm 0;
my $rounds = $ENV{BENCH_ROUNDS} || 20;
my $seconds = $ENV{BENCH_SECONDS} || 3;
my $only = $ENV{BENCH_ONLY} || '.';

my $c = TanistCluster->new(replicas => 2, conf => "shared_buffers = 256MB\nautovacuum = off");
my @levels = qw(eventual session);
my %t = map { my $t = Tanist->new(cluster => $c, settings => {
            tanist => { log_level => 'info' }, failover => { mode => 'manual' }, routing => { consistency => $_ } }); $t->start; $_ => $t } @levels;
pgbench($t{eventual}, '-i', '-q', '-s', 10);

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
