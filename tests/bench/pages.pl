#!/usr/bin/perl
# The pages of a shop through one and two tanists, beside pgbouncer on the primary, as Markdown tables.
#
#   make bench-pages ONLY='network|selects|stream|nodes|transactions' ROUNDS=3 SECONDS=3 MEGABYTES=1024 PGBOUNCER=command OLD=path
#
# network   The time of a page at 200 pages a second, with a round trip of 0.5 ms between proxy and nodes.
# selects   Single selects of 64 clients, as a ratio to one tanist at its defaults.
# stream    tanist's CPU and memory while a direct bulk load writes about MEGABYTES of WAL, with and without the WAL stream.
# nodes     Pages a second if each node has a quarter of a core, so that the nodes are the bottleneck. This needs root.
# transactions
#           The same with each page in a transaction, and the p99 of a page's time. ONLY may also name single rows, such as
#           ONLY=^pages-read-only. A list is a point read and a join with a small answer; a tenant's page begins with a local setting.
#
# A page has six reads of five tables, and every tenth also writes three of them. A ratio compares runs of one round; a cell is their
# geometric mean with its 95 % interval. With OLD, one and two tanists are each compared with that older binary, and nothing else runs.
# Each target runs alone, because a tanist works differently when it sees another.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Bench qw(cpu median ratio_text script server_pids start_pgbouncer);
use Routes qw(wait_catalog);
use TestEnv qw($build poll_until);
use IPC::Run ();
use List::Util qw(sum0);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;
use Time::HiRes qw(time);

my $rounds    = $ENV{BENCH_ROUNDS}    || 3;
my $seconds   = $ENV{BENCH_SECONDS}   || 3;
my $megabytes = $ENV{BENCH_MEGABYTES} || 1024;
my $only      = $ENV{BENCH_ONLY}      || '.';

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

# Each has a name, the ratio to reach, the script of nine pages in ten, and that of the tenth.
my @transactions = (
    [ 'lists-in-transactions',  '>= 2.0',  ordinary($list),           ordinary($list, $visit) ],
    [ 'pages-read-only',        '>= 2.0',  read_only($page),          ordinary($page, $review, $visit) ],
    [ 'tenant-pages-read-only', '>= 2.0',  read_only($tenant, $page), ordinary($tenant, $page, $review, $visit) ],
    [ 'pages-in-transactions',  '>= 0.91', ordinary($page),           ordinary($page, $review, $visit) ]);

my $pgbouncer = Tanist->new(name => 'pgbouncer');
my @selects   = script($pgbouncer, 'select', $select);

sub nine_in_ten
{
    my ($name, $usual, $tenth) = @_;
    my @arguments = (script($pgbouncer, "$name-tenth", $tenth), script($pgbouncer, $name, $usual));
    $arguments[-1] .= '@9';
    return @arguments;
}

my @pages = nine_in_ten('page', $page, $page . ordinary($review, $visit));

# ---- Targets ----

my %direct = map { $_ => $c->node($_)->port } $c->names;
my @all     = ('pgbouncer', 'one tanist', 'two tanists', 'global', 'eventual', 'no WAL stream');
my @targets = $ENV{BENCH_OLD} ? map { ("$_, old", $_) } @all[ 1, 2 ] : @all;

sub start_tanists
{
    my ($count, $ports, $program, %routing) = @_;
    my %settings = (
        tanist => { workers => undef, log_level => 'info' }, failover => { mode => 'manual' }, routing => \%routing,
        map { ("node $_" => { port => $ports->{$_} }) } $c->names);
    my @tanists = map { Tanist->new(cluster => $c, settings => \%settings, program => $program) } 1 .. $count;
    $_->start for @tanists;
    wait_catalog($_, 'app') for @tanists;
    poll_until(sub { $tanists[0]->find_event($count == 1 ? 'peers.alone' : 'peers.found', 0) }) unless $routing{consistency};
    return @tanists;
}

# It makes no assertion, whose line would stand in the middle of a table.
sub stop_tanist
{
    my ($t) = @_;
    ($t->stop(check => 0) // '') eq '0' or die "$t->{name} ended badly\n";
    return;
}

# Calls the code with the proxies of a target, which reach the nodes at these ports.
sub with_target
{
    my ($target, $ports, $code) = @_;
    if ($target eq 'pgbouncer') {
        my $run = start_pgbouncer($c, $pgbouncer, $ports->{pg1});
        $code->($pgbouncer);
        return $run->kill_kill;
    }
    my @tanists = start_tanists($target =~ /two/ ? 2 : 1, $ports, $target =~ /old/ ? $ENV{BENCH_OLD} : undef,
        $target =~ /tanist/ ? () : $target =~ /stream/ ? (wal_stream => 'off') : (consistency => $target));
    $code->(@tanists);
    stop_tanist($_) for @tanists;
    return;
}

# ---- Measuring ----

# Returns the 99th percentile of the times in pgbench's logs, in milliseconds, and removes the logs.
sub take_p99
{
    my @logs  = glob $pgbouncer->dir . '/times.*';
    my @times = sort { $a <=> $b } map { slurp_file($_) =~ /^\d+ \d+ (\d+) /mg } @logs or die "pgbench has logged no page\n";
    unlink @logs;
    return $times[ 0.99 * @times ] / 1000;
}

# Two runs of pgbench share the load, whether there are two proxies or one. The servers count the reads.
sub run_load
{
    my ($part, $duration, @proxies) = @_;
    my @options = (qw(-n -M extended -T), $duration, '-c', $part->{clients} / 2, $part->{rate} ? ('-R', $part->{rate} / 2) : (), @{ $part->{scripts} });
    push @options, '--log', '--log-prefix', $pgbouncer->dir . '/times' if $part->{p99};
    $c->sql($_, 'SELECT pg_stat_statements_reset()') for $c->names;
    my @out = ('', '');
    my @runs = map { IPC::Run::start([ 'pgbench', @options, $proxies[$_]->conninfo ], '<', \undef, '>&', \$out[$_]) } 0, -1;
    $_->finish or die "pgbench has failed:\n@out\n" for @runs;
    my $total = sub { my ($label) = @_; sum0(map { /^$label ([\d.]+)/m } @out) };
    my %reads = map { $_ => $c->sql($_, <<'SQL') } $c->names;
SELECT coalesce(sum(calls), 0) FROM pg_stat_statements
WHERE userid = 'app'::regrole AND query ~ '^SELECT .* FROM (visit|customer|department|article|review) '
SQL
    my $all = sum0(values %reads) or die "pgbench has read nothing; raise SECONDS:\n@out\n";
    return {
        value => $part->{rate} ? ($total->('latency average =') - $total->('rate limit schedule lag: avg')) / 2 : $total->('tps ='),
        p99   => $part->{p99} ? take_p99() : undef,
        share => 100 * sum0(@reads{@replicas}) / $all };
}

sub table_row { my (@cells) = @_; return '| ' . join(' | ', @cells) . ' |' }

sub cell
{
    my ($part, $runs, $target) = @_;
    my ($own, $base) = @$runs{ $target, $ENV{BENCH_OLD} ? $target =~ s/(, old)?$/, old/r : $part->{targets}[0] };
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
    $part{targets} = \@targets if $ENV{BENCH_OLD};
    for my $round (1 .. $rounds) {
        for my $target ($round % 2 ? @{ $part{targets} } : reverse @{ $part{targets} }) {
            $c->wait_catchup;
            with_target(
                $target, $part{ports} // \%direct,
                sub {
                    my @proxies = @_;
                    run_load(\%part, $part{warm_up} // 2, @proxies);
                    for my $lag (@{ $part{lags} }) {
                        $c->delay_replay($lag, @replicas);
                        # That is a reload, after which each connection reports its settings once.
                        run_load(\%part, 2, @proxies);
                        push @{ $runs{$lag}{$target} }, run_load(\%part, $seconds, @proxies);
                    }
                });
            $c->delay_replay(0, @replicas);
        }
    }
    for my $lag (@{ $part{lags} }) {
        push @rows, table_row($part{name} . ($lag ? ", replicas $lag ms behind" : ''), (map { cell(\%part, $runs{$lag}, $_) } @targets), $part{goal});
        push @rows, table_row('its p99', (map { p99_cell($runs{$lag}{$_}) } @targets), $part{p99_goal} // '') if $part{p99};
    }
    note $_ for @rows;
    return @rows;
}

# ---- The parts ----

sub measure_network
{
    my %ports = map { $_ => PostgreSQL::Test::Cluster::get_free_port() } $c->names;
    my @relays = map { IPC::Run::start([ qw(setpriv --pdeathsig KILL), "$build/bench_network", 250, $ports{$_}, $direct{$_} ]) } $c->names;
    for my $port (values %ports) {
        poll_until(sub { ($pgbouncer->psql('app', 'SELECT 1', port => $port))[0] == 0 });
    }
    my %load = (goal => '<= 1.3', scripts => \@pages, clients => 32, rate => 200, ports => \%ports);
    my @rows = compare(%load, name => 'time of a page over a network', targets => [ @all[ 0 .. 3 ] ], lags => [ 0, 50 ]);
    $c->sql('pg1', 'ALTER DATABASE app SET synchronous_commit = off');
    push @rows, compare(%load, name => 'time of a page over a network, asynchronous commits', targets => [ @all[ 0, 1 ] ], lags => [0]);
    $c->sql('pg1', 'ALTER DATABASE app RESET synchronous_commit');
    $_->kill_kill for @relays;
    return @rows;
}

sub measure_selects
{
    return compare(name => 'selects a second, 64 clients', goal => '>= 0.9', targets => [ @all[ 1 .. 3 ] ], lags => [0], scripts => \@selects, clients => 64);
}

# The nodes keep their limits, so the parts that use this come last.
sub compare_on_limited_nodes
{
    my (%part) = @_;
    my $groups = $ENV{BENCH_CPU_GROUPS} or return table_row("$part{name}: not measured without root and cgroups", ('') x (@targets + 1));
    for my $node ($c->names) {
        open my $group, '>', "$groups/$node/cgroup.procs" or die "$groups/$node: $!\n";
        syswrite $group, $_ or $!{ESRCH} or die "$groups/$node: $!\n" for server_pids($c->node($node));
        close $group;
    }
    return compare(%part, clients => 32, warm_up => 4);
}

sub measure_nodes
{
    return compare_on_limited_nodes(name => 'pages a second, three nodes of equal CPU', goal => '>= 2.5', targets => [ @all[ 0, 1, 2, 4, 5 ] ],
        lags => [ 0, 50 ], scripts => \@pages);
}

sub measure_transactions
{
    my ($name, $goal, @scripts) = @_;
    return compare_on_limited_nodes(name => $name, goal => $goal, p99 => 1, p99_goal => $name =~ /read-only/ ? q(<= pgbouncer's) : undef,
        targets => [ @all[ 0 .. 2 ] ], lags => [0], scripts => [ nine_in_ten($name, @scripts) ]);
}

# Each row is a WAL record of about 256 bytes. COPY would give the parser fewer records.
sub measure_stream
{
    my ($setting) = @_;
    my ($t) = start_tanists(1, \%direct, undef, wal_stream => $setting);
    my $stream = q(FROM pg_stat_replication WHERE application_name ~ '^tanist-wal');
    my @senders = $setting eq 'on' ? poll_until(sub { $c->sql('pg1', "SELECT pid $stream") }) : ();
    my $lsn = sub { $c->sql('pg1', q(SELECT pg_current_wal_flush_lsn() - '0/0')) };
    my ($from, $began, $own, $sender, $rss) = ($lsn->(), time, cpu($t->pid), cpu(@senders), $t->rss_kb);
    $c->node('pg1')->safe_psql('app', "INSERT INTO bulk SELECT generate_series(1, 4096 * $megabytes), repeat('x', 190)");
    my ($to, $took) = ($lsn->(), time - $began);
    $c->poll_sql('pg1', "SELECT count(*) = 0 $stream AND sent_lsn - '0/0' < $to");
    my $kept = $c->sql('pg1', "SELECT pid $stream") eq "@senders";
    my ($peak) = slurp_file('/proc/' . $t->pid . '/status') =~ /^VmHWM:\s+(\d+)/m;
    my $row = sprintf table_row($setting, '%.0f MB', '%.1f s', '%.2f s', '%s', '%.1f MB', '%.1f MB'), ($to - $from) / 2**20, $took,
        cpu($t->pid) - $own, $kept ? sprintf('%.2f s', cpu(@senders) - $sender) : 'the stream broke', $rss / 1024, $peak / 1024;
    stop_tanist($t);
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
my (@ratios, @loads);
push @ratios, measure_network() if 'network' =~ /$only/;
push @ratios, measure_selects() if 'selects' =~ /$only/;
@loads = map { measure_stream($_) } qw(off on) if 'stream' =~ /$only/;
unshift @ratios, measure_nodes() if 'nodes' =~ /$only/;
push @ratios, map { measure_transactions(@$_) } grep { 'transactions' =~ /$only/ || $_->[0] =~ /$only/ } @transactions;
print_table([ 'ratio, reads on replicas', @targets, 'to reach' ], @ratios);
print_table([ 'wal_stream', 'WAL', 'time of the load', 'CPU of tanist', 'CPU of its WAL sender', 'memory before', 'peak' ], @loads);
ok(@ratios + @loads, 'measured');
done_testing;
