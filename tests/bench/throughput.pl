#!/usr/bin/perl
# Throughput, CPU and memory of tanist beside pgbouncer and a direct connection, as a Markdown table.
#
#   make bench MEMBERS=3 SYNC=quorum PERCENT=3 SECONDS=120 SCALE=20 ONLY=regexp TARGETS=pgbouncer,direct,unshared,defaults PGBOUNCER=command
#              OLD=path WITH='routing.wal_stream=off ...'
#
# Each target but `direct` has MEMBERS proxies, among which the clients are divided (tests/lib/BenchTarget.pm). The target `unshared` has
# share_reads = off. tests/lib/BenchLineup.pm explains TARGETS, OLD and WITH, and tests/lib/BenchSlices.pm how the time is divided.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use BenchLineup;
use Tanist;
use Bench qw(pgbench script);
use List::Util qw(min);
use POSIX ();
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $scale = $ENV{BENCH_SCALE} || 20;
my $only  = $ENV{BENCH_ONLY}  || '.';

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
        database => 'shop', @more };
}

# A row has the options of pgbench, or scripts with their weights, and names its targets beside pgbouncer unless that is `defaults` alone.
# `p99` asks for the latency of the first script. The rows that write come last, so that no read meets a table that was just written.
my @workloads = (
    { name => 'select, 1 client', clients => 1, options => ['-S'], targets => [qw(direct defaults)] },
    { name => 'select, 16 clients', clients => 16, options => ['-S'], targets => [qw(direct unshared defaults)] },
    (map { +{ name => "select, $_ clients", clients => $_, options => ['-S'] } } 64, 256),
    (map { +{ name => "select, 64 clients, $_", clients => 64, options => [ '-S', '-M', $_ ] } } qw(extended prepared)),
    {   name    => '64 clients, 1 % of the selects take 200 ms',
        clients => 64,
        scripts => [ map { [ "$pick_account\\set ms $_->[0]\n$sleepy;\n", $_->[1] ] } [ 0, 99 ], [ 200, 1 ] ],
        p99     => 1,
        slice   => 1.5,
        targets => [qw(unshared defaults)],
    },
    {   name    => 'pipelines of 20 selects, 16 clients',
        clients => 16,
        options => [qw(-M extended)],
        scripts => [ [ "\\startpipeline\n" . $select x 20 . "\\endpipeline\n", 1 ] ],
    },
    { name => 'logins with one select, 8 clients', clients => 8, options => [qw(-C -S)], user => 'other' },
    { name => 'logins beside auth_query, 8 clients', clients => 8, options => [qw(-C -S)], user => 'other', auth_query => 1 },
    {   name    => 'large results of 10 MB, 1 client',
        clients => 1,
        scripts => [ [ "SELECT n, repeat('-', 80) FROM generate_series(1, 100000) n;\n", 1 ] ],
        slice   => 1,
    },
    application_row('read',                           $read),
    application_row('set-read',                       sprintf($tenant, 'false') . $read),
    application_row('set-reads',                      sprintf($tenant, 'false') . $tenant_read x 50, name => 'set-reads, 4 clients', clients => 4),
    application_row('set-local-read',                 "BEGIN;\n" . sprintf($tenant, 'true') . "${read}COMMIT;\n"),
    application_row('write',                          $write,         writes => 1),
    application_row('write-read',                     $write . $read, writes => 1),
    application_row('write-read, round trip of 1 ms', $write . $read, writes => 1, round_trip_us => 1000),
    (map { +{ name => "TPC-B, 16 clients, $_", clients => 16, options => [ '-M', $_ ], writes => 1 } } qw(simple prepared)),
);

# ---- Servers ----

# The checkpoint flushes what asynchronous commits have left, so the replicas are idle afterwards.
sub settle_servers
{
    my ($c) = @_;
    $c->sql('pg1', $_, 'app') for 'TRUNCATE pgbench_history', 'VACUUM pgbench_branches, pgbench_tellers', 'CHECKPOINT';
    $c->wait_catchup;
    return;
}

sub fill
{
    my ($c) = @_;
    $c->sql('pg1', 'ALTER DATABASE app SET synchronous_commit = off') unless BenchTarget::has_quorum();
    pgbench(Tanist->new(port => $c->node('pg1')->port), qw(-i -q -F 90 -s), $scale);
    $c->sql('pg1', $_, 'app') for 'GRANT app TO other', 'CREATE EXTENSION pg_prewarm', 'VACUUM (FREEZE, ANALYZE)';
    $c->sql('pg1', 'CREATE DATABASE shop OWNER app');
    $c->sql('pg1', <<'SQL', 'shop');
SET ROLE app;
CREATE TABLE visit (id serial PRIMARY KEY, seen timestamptz);
INSERT INTO visit (seen) SELECT now() FROM generate_series(1, 50000);
ANALYZE visit;
SQL
    settle_servers($c);
    $c->sql($_, q{SELECT pg_prewarm('pgbench_accounts'), pg_prewarm('pgbench_accounts_pkey')}, 'app') for $c->names;
    return;
}

my $lineup = BenchLineup->new(conf => 'shared_buffers = 512MB', fill => \&fill,
    tanists => { unshared => { settings => { 'pool *' => { share_reads => 'off' } } } });

# ---- Measuring ----

# This one does not run. It has the scripts of pgbench.
my $files = Tanist->new(name => 'files');

sub measure_workload
{
    my ($w) = @_;
    my $n       = 0;
    my @scripts = map { ('-f', (script($files, ($w->{name} =~ s/\W+/_/gr) . $n++, $_->[0]))[1] . "\@$_->[1]") } @{ $w->{scripts} // [] };
    return $lineup->compare(%$w, options => [ @{ $w->{options} // [] }, @scripts ], targets => [ 'pgbouncer', @{ $w->{targets} // ['defaults'] } ],
        prepare => $w->{writes} && \&settle_servers);
}

# KiB of resident memory for a client that has run one statement. The first clients pay for what all of them share.
sub idle_kib
{
    my ($name) = @_;
    $lineup->stop;
    my ($target) = $lineup->targets([$name]);
    my ($proxy)  = $target->proxies;
    my ($pid)    = $target->pids;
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
    return ($kib[1] - $kib[0]) / $count;
}

measure_workload($_) for grep { $_->{name} =~ /$only/ } @workloads;
my $idle = 'memory of an idle client';
if ($idle =~ /$only/) {
    BenchLineup::print_heads('target', $idle);
    BenchLineup::print_row($_, sprintf '%.1f KiB', idle_kib($_)) for grep { $_ ne 'direct' } $lineup->names(qw(pgbouncer defaults));
}
$lineup->stop;

pass('measured');
done_testing();
