#!/usr/bin/perl
# The pages of a shop through tanist, beside pgbouncer on the primary, as Markdown tables.
#
#   make bench-pages ONLY='network|selects|stream|nodes|transactions' MEMBERS=3 SYNC=quorum ROUNDS=3 SECONDS=3 MEGABYTES=1024
#                    TARGETS=regexp PGBOUNCER=command OLD=path
#
# network   The time of a page at 200 pages a second, with a round trip of 0.5 ms between proxy and nodes.
# selects   Single selects of 64 clients, as a ratio to the defaults.
# stream    tanist's CPU and memory while a direct bulk load writes about MEGABYTES of WAL, with and without the WAL stream.
# nodes     Pages a second if each node has a quarter of a core, so that the nodes are the bottleneck. This needs root.
# transactions
#           The same with each page in a transaction, and the p99 of a page's time. ONLY may also name single rows, such as
#           ONLY=^pages-read-only. A list is a point read and a join with a small answer; a tenant's page begins with a local setting.
#
# A page has six reads of five tables, and every tenth also writes three of them. A ratio compares runs of one round; a cell is their
# geometric mean with its 95 % interval. With OLD, the defaults are compared with that older binary, and nothing else runs.
#
# Each target has MEMBERS proxies (tests/lib/BenchTarget.pm), and runs alone. The rows with asynchronous commits need SYNC=off. So do
# those with lagging replicas, because tanist takes no replica with a delay into the quorum.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Bench qw(cpu median ratio_text script server_pids);
use BenchTarget;
use TestEnv qw(poll_until);
use List::Util qw(sum0);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;
use Time::HiRes qw(time);

my $rounds    = $ENV{BENCH_ROUNDS}    || 3;
my $seconds   = $ENV{BENCH_SECONDS}   || 3;
my $megabytes = $ENV{BENCH_MEGABYTES} || 1024;
my $only      = $ENV{BENCH_ONLY}      || '.';
my $chosen    = $ENV{BENCH_TARGETS}   || '.';

# ---- The shop ----

my @replicas = qw(pg2 pg3);
my $c = TanistCluster->new(replicas => 2, conf => <<'CONF');
max_connections = 200
shared_buffers = 256MB
shared_preload_libraries = pg_stat_statements
full_page_writes = off
wal_log_hints = off
checkpoint_timeout = 1h
max_wal_size = 16GB
jit = off
CONF
# pgbench's time includes its logins, so this verifier of the usual password has one iteration.
$c->sql('pg1', q(ALTER ROLE app PASSWORD 'SCRAM-SHA-256$1:c2FsdA==$DRchsLXGbzJfVqCcjAYnheNQI36cFrGCzh5d80th41k=:u7s0l4/akaJE9S8AYOBDfZrc3Si91X5qOeunXGvyOF0='));
$c->sql('pg1', 'CREATE EXTENSION pg_stat_statements');
$c->sql('pg1', <<'SQL', 'app');
SET ROLE app;
CREATE TABLE customer (id int PRIMARY KEY, name text);
CREATE TABLE visit (customer int PRIMARY KEY, pages int, last_page timestamptz);
CREATE TABLE department (id int PRIMARY KEY, name text);
CREATE TABLE article (id int PRIMARY KEY, seller int, reviews int, title text);
CREATE TABLE review (id serial PRIMARY KEY, article int, customer int, words text);
INSERT INTO customer SELECT n, md5('customer' || n) FROM generate_series(0, 49999) n;
INSERT INTO visit SELECT id, 0, now() FROM customer;
INSERT INTO department SELECT * FROM customer WHERE id < 50;
INSERT INTO article SELECT id, id % 5000, 8, name FROM customer;
INSERT INTO review (article, customer, words) SELECT id, (id + 6007 * n) % 50000, title FROM generate_series(1, 8) n, article ORDER BY n, id;
CREATE INDEX ON article (seller);
CREATE INDEX ON review (article);
CREATE TABLE bulk (id int, filler text);
RESET ROLE;
VACUUM (FREEZE, ANALYZE);
SQL

my $select = "\\set who random(0, 49999)\nSELECT * FROM visit WHERE customer = :who;\n";
my $page   = $select . <<'SQL';
\set what random(0, 49999)
\set seller random(0, 4999)
SELECT * FROM customer WHERE id = :who;
SELECT * FROM department ORDER BY name LIMIT 10;
SELECT article.*, name FROM article JOIN customer ON customer.id = seller WHERE article.id = :what;
SELECT review.*, name FROM review JOIN customer ON customer.id = customer WHERE article = :what ORDER BY review.id;
SELECT id, reviews FROM article WHERE seller = :seller ORDER BY id DESC LIMIT 5;
SQL
my $review = <<'SQL';
INSERT INTO review (article, customer, words) VALUES (:what, :who, 'good');
UPDATE article SET reviews = reviews + 1 WHERE id = :what;
SQL
my $visit = "UPDATE visit SET pages = pages + 1, last_page = now() WHERE customer = :who;\n";
my $list  = $select . <<'SQL';
\set seller random(0, 4989)
SELECT article.id, name, count(review.id) FROM article JOIN customer ON customer.id = seller LEFT JOIN review ON review.article = article.id
WHERE seller BETWEEN :seller::int AND :seller::int + 10 GROUP BY 1, 2 ORDER BY 3 DESC, 1 LIMIT 10;
SQL
my $tenant = "\\set tenant random(0, 49999)\nSELECT set_config('app.tenant', :tenant::text, true);\n";

sub ordinary  { my (@statements) = @_; return join '', "BEGIN;\n",           @statements, "COMMIT;\n" }
sub read_only { my (@statements) = @_; return join '', "BEGIN READ ONLY;\n", @statements, "COMMIT;\n" }

# Each has a name, the script of nine pages in ten, and that of the tenth.
my @transactions = (
    [ 'lists-in-transactions',  ordinary($list),           ordinary($list, $visit) ],
    [ 'pages-read-only',        read_only($page),          ordinary($page, $review, $visit) ],
    [ 'tenant-pages-read-only', read_only($tenant, $page), ordinary($tenant, $page, $review, $visit) ],
    [ 'pages-in-transactions',  ordinary($page),           ordinary($page, $review, $visit) ]);

# This one does not run. It has the scripts and logs of pgbench.
my $files   = Tanist->new(name => 'files');
my @selects = script($files, 'select', $select);

sub nine_in_ten
{
    my ($name, $usual, $tenth) = @_;
    my @arguments = (script($files, "$name-tenth", $tenth), script($files, $name, $usual));
    $arguments[-1] .= '@9';
    return @arguments;
}

my @pages = nine_in_ten('page', $page, $page . ordinary($review, $visit));

# ---- Targets ----

my $direct = BenchTarget::direct_ports($c);
my @lags   = BenchTarget::has_quorum() ? 0 : (0, 50);

# The options of each target that is a tanist.
my %tanist = (
    'defaults'      => {},
    'old'           => { program  => $ENV{BENCH_OLD} },
    'global'        => { settings => { routing => { consistency => 'global' } } },
    'eventual'      => { settings => { routing => { consistency => 'eventual' } } },
    'no WAL stream' => { settings => { routing => { wal_stream  => 'off' } } });
my @targets = $ENV{BENCH_OLD} ? qw(old defaults) : ('pgbouncer', 'defaults', grep { /$chosen/ } 'global', 'eventual', 'no WAL stream');

sub start_target
{
    my ($name, $ports) = @_;
    return $name eq 'pgbouncer' ? BenchTarget->pgbouncer($c, $ports) : BenchTarget->tanist($c, $ports, %{ $tanist{$name} });
}

# ---- Measuring ----

# Returns the 99th percentile of the times in pgbench's logs, in milliseconds, and removes the logs.
sub take_p99
{
    my @logs  = glob $files->dir . '/times.*';
    my @times = sort { $a <=> $b } map { slurp_file($_) =~ /^\d+ \d+ (\d+) /mg } @logs or die "pgbench has logged no page\n";
    unlink @logs;
    return $times[ 0.99 * @times ] / 1000;
}

# The servers count the reads.
sub run_load
{
    my ($part, $duration, $target) = @_;
    my @options = (qw(-M extended -T), $duration, @{ $part->{scripts} }, $part->{p99} ? ('--log', '--log-prefix', $files->dir . '/times') : ());
    $c->sql($_, 'SELECT pg_stat_statements_reset()') for $c->names;
    my @runs = $target->start_pgbench(%$part{qw(clients rate)}, options => \@options, timeout => $duration + $TestEnv::timeout);
    $_->{harness}->finish or die "pgbench has failed:\n$_->{out}\n" for @runs;
    my @out   = map { $_->{out} } @runs;
    my $total = sub { my ($label) = @_; sum0(map { /^$label ([\d.]+)/m } @out) };
    my %reads = map { $_ => $c->sql($_, <<'SQL') } $c->names;
SELECT coalesce(sum(calls), 0) FROM pg_stat_statements
WHERE userid = 'app'::regrole AND query ~ '^SELECT .* FROM (visit|customer|department|article|review) '
SQL
    my $all = sum0(values %reads) or die "pgbench has read nothing; raise SECONDS:\n@out\n";
    return {
        value => $part->{rate} ? ($total->('latency average =') - $total->('rate limit schedule lag: avg')) / @runs : $total->('tps ='),
        p99   => $part->{p99} ? take_p99() : undef,
        share => 100 * sum0(@reads{@replicas}) / $all };
}

sub table_row { my (@cells) = @_; return '| ' . join(' | ', @cells) . ' |' }

sub cell
{
    my ($part, $runs, $target) = @_;
    my ($own, $base) = @$runs{ $target, $part->{targets}[0] };
    return '' unless $own;
    return sprintf $part->{rate} ? '%.1f ms' : '%.0f', median(map { $_->{value} } @$own) if $own == $base;
    return sprintf '%s, %.0f %%', ratio_text($own, $base, sub { my ($run) = @_; $run->{value} }), median(map { $_->{share} } @$own);
}

sub p99_cell { my ($runs) = @_; return $runs ? sprintf '%.0f ms', median(map { $_->{p99} } @$runs) : '' }

# Returns a row for each lag, and with p99 a second one. Ratios are to the first target.
sub compare
{
    my (%part) = @_;
    my (%runs, @rows);
    my %runs_now = map { $_ => 1 } @targets;
    $part{targets} = $ENV{BENCH_OLD} ? \@targets : [ grep { $runs_now{$_} } @{ $part{targets} } ];
    for my $round (1 .. $rounds) {
        for my $name ($round % 2 ? @{ $part{targets} } : reverse @{ $part{targets} }) {
            $c->wait_catchup;
            my $target = start_target($name, $part{ports} // $direct);
            run_load(\%part, $part{warm_up} // 2, $target);
            for my $lag (@{ $part{lags} }) {
                if ($lag) {
                    $c->delay_replay($lag, @replicas);
                    # That is a reload, after which each connection reports its settings once.
                    run_load(\%part, 2, $target);
                }
                push @{ $runs{$lag}{$name} }, run_load(\%part, $seconds, $target);
            }
            $target->stop;
            $c->delay_replay(0, @replicas);
        }
    }
    for my $lag (@{ $part{lags} }) {
        push @rows, table_row($part{name} . ($lag ? ", replicas $lag ms behind" : ''), (map { cell(\%part, $runs{$lag}, $_) } @targets));
        push @rows, table_row('its p99', (map { p99_cell($runs{$lag}{$_}) } @targets)) if $part{p99};
    }
    note $_ for @rows;
    return @rows;
}

# ---- The parts ----

sub measure_network
{
    my ($ports) = @_;
    my %load = (scripts => \@pages, clients => 33, rate => 200, ports => $ports);
    my @rows = compare(%load, name => 'time of a page over a network', targets => [qw(pgbouncer defaults global)], lags => \@lags);
    return @rows if BenchTarget::has_quorum();
    $c->sql('pg1', 'ALTER DATABASE app SET synchronous_commit = off');
    push @rows, compare(%load, name => 'time of a page over a network, asynchronous commits', targets => [qw(pgbouncer defaults)], lags => [0]);
    $c->sql('pg1', 'ALTER DATABASE app RESET synchronous_commit');
    return @rows;
}

sub measure_selects
{
    return compare(name => 'selects a second, 64 clients', targets => [qw(defaults global)], lags => [0], scripts => \@selects, clients => 64);
}

# The nodes keep their limits, so the parts that use this come last.
sub compare_on_limited_nodes
{
    my (%part) = @_;
    my $groups = $ENV{BENCH_CPU_GROUPS} or return table_row("$part{name}: not measured without root and cgroups", ('') x @targets);
    for my $node ($c->names) {
        open my $group, '>', "$groups/$node/cgroup.procs" or die "$groups/$node: $!\n";
        syswrite $group, $_ or $!{ESRCH} or die "$groups/$node: $!\n" for server_pids($c->node($node));
        close $group;
    }
    return compare(%part, clients => 33, warm_up => 6);
}

sub measure_nodes
{
    return compare_on_limited_nodes(name => 'pages a second, three nodes of equal CPU',
        targets => [ 'pgbouncer', 'defaults', 'eventual', 'no WAL stream' ], lags => \@lags, scripts => \@pages);
}

sub measure_transactions
{
    my ($name, @scripts) = @_;
    return compare_on_limited_nodes(name => $name, p99 => 1, targets => [qw(pgbouncer defaults)], lags => [0],
        scripts => [ nine_in_ten($name, @scripts) ]);
}

# Each row is a WAL record of about 256 bytes. COPY would give the parser fewer records.
sub measure_stream
{
    my ($setting) = @_;
    my $target = BenchTarget->tanist($c, $direct, settings => { routing => { wal_stream => $setting } });
    my ($t) = $target->proxies;
    my $stream = q(FROM pg_stat_replication WHERE application_name ~ '^tanist-wal');
    my $senders = "SELECT string_agg(pid::text, ' ' ORDER BY pid) $stream";
    my @senders = $setting eq 'on' ? split ' ', poll_until(sub { $c->sql('pg1', $senders) }) : ();
    my $lsn = sub { $c->sql('pg1', q(SELECT pg_current_wal_flush_lsn() - '0/0')) };
    my ($from, $began, $own, $sender, $rss) = ($lsn->(), time, cpu($t->pid), cpu(@senders), $t->rss_kb);
    $c->node('pg1')->safe_psql('app', "INSERT INTO bulk SELECT generate_series(1, 4096 * $megabytes), repeat('x', 190)");
    my ($to, $took) = ($lsn->(), time - $began);
    $c->poll_sql('pg1', "SELECT count(*) = 0 $stream AND sent_lsn - '0/0' < $to");
    my $kept = $c->sql('pg1', $senders) eq "@senders";
    my ($peak) = slurp_file('/proc/' . $t->pid . '/status') =~ /^VmHWM:\s+(\d+)/m;
    my $row = sprintf table_row($setting, '%.0f MB', '%.1f s', '%.2f s', '%s', '%.1f MB', '%.1f MB'), ($to - $from) / 2**20, $took,
        cpu($t->pid) - $own, $kept ? sprintf('%.2f s', cpu(@senders) - $sender) : 'the stream broke', $rss / 1024, $peak / 1024;
    $target->stop;
    $c->sql('pg1', $_, 'app') for 'TRUNCATE bulk', 'CHECKPOINT';
    $c->wait_catchup;
    return $row;
}

sub print_table
{
    my ($heads, @rows) = @_;
    note join "\n", '', table_row(@$heads), '|---' x @$heads . '|', @rows if @rows;
    return;
}

$c->wait_catchup;
BenchTarget::prepare($c);
my (@ratios, @loads);
push @ratios, BenchTarget::with_round_trip($c, 500, \&measure_network) if 'network' =~ /$only/;
push @ratios, measure_selects() if 'selects' =~ /$only/;
@loads = map { measure_stream($_) } qw(off on) if 'stream' =~ /$only/;
unshift @ratios, measure_nodes() if 'nodes' =~ /$only/;
push @ratios, map { measure_transactions(@$_) } grep { 'transactions' =~ /$only/ || $_->[0] =~ /$only/ } @transactions;
print_table([ BenchTarget::description() . ': ratio, reads on replicas', @targets ], @ratios);
print_table([ 'wal_stream', 'WAL', 'time of the load', 'CPU of a tanist', 'CPU of the WAL senders', 'memory before', 'peak' ], @loads);
ok(@ratios + @loads, 'measured');
done_testing;
