#!/usr/bin/perl
# The pages of a shop through tanist, beside pgbouncer on the primary, as Markdown tables.
#
#   make bench-pages ONLY=regexp MEMBERS=3 SYNC=quorum PERCENT=3 SECONDS=120 MEGABYTES=1024 TARGETS=pgbouncer,defaults,global,eventual,streamless
#                    PGBOUNCER=command OLD=path WITH='routing.primary_weight=1 ...'
#
# A page has six reads of five tables, and every tenth also writes three of them. ONLY chooses among these rows:
#
# network     The time of a page at 200 pages a second, with a round trip of 0.5 ms between proxy and nodes.
# unlimited   Pages a second if clients, proxies and nodes share all cores, so that all work counts.
# stream      tanist's CPU and memory while a direct bulk load writes about MEGABYTES of WAL, with and without the WAL stream.
# nodes       Pages a second if each node has a quarter of a core, so that the nodes are the bottleneck. This needs root.
# lists-in-transactions, pages-read-only, tenant-pages-read-only, pages-in-transactions
#             The same with each page in a transaction. A list is a point read and a join with a small answer. A tenant's page begins
#             with a local setting.
#
# tests/lib/BenchLineup.pm explains TARGETS, OLD and WITH, and tests/lib/BenchSlices.pm how the time is divided. SYNC=off adds rows with
# asynchronous commits, and with lagging replicas: tanist takes no replica with a delay into the quorum.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use BenchLineup;
use Tanist;
use Bench qw(cpu script);
use TestEnv qw(poll_until);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;
use Time::HiRes qw(time);

my $megabytes = $ENV{BENCH_MEGABYTES} || 1024;
my $only      = $ENV{BENCH_ONLY}      || '.';

# ---- The shop ----

my $schema = <<'SQL';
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

# This one does not run. It has the scripts of pgbench.
my $files = Tanist->new(name => 'files');

sub nine_in_ten
{
    my ($name, $usual, $tenth) = @_;
    return [ qw(-M extended -f), (script($files, $name, $usual))[1] . '@9', script($files, "$name-tenth", $tenth) ];
}

my $pages = nine_in_ten('page', $page, $page . ordinary($review, $visit));

# ---- Measuring ----

my %settings = (global => { consistency => 'global' }, eventual => { consistency => 'eventual' }, streamless => { wal_stream => 'off' });
my $lineup   = BenchLineup->new(conf => 'shared_buffers = 256MB', fill => sub { $_[0]->sql('pg1', $schema, 'app') },
    tanists => { map { $_ => { settings => { routing => $settings{$_} } } } keys %settings });

# Options: lag (milliseconds), unflushed (commits do not wait), and those of BenchLineup::compare.
sub compare
{
    my (%row) = @_;
    my $prepare = sub {
        my ($c) = @_;
        return if BenchTarget::has_quorum();
        $c->delay_replay($row{lag} // 0, qw(pg2 pg3));
        $c->sql('pg1', 'ALTER DATABASE app ' . ($row{unflushed} ? 'SET synchronous_commit = off' : 'RESET synchronous_commit'));
    };
    $row{name} .= $row{lag} ? ", replicas $row{lag} ms behind" : $row{unflushed} ? ', asynchronous commits' : '';
    return $lineup->compare(targets => [qw(pgbouncer defaults)], clients => 33, options => $pages, p99 => 1, prepare => $prepare, %row);
}

# Each row is a WAL record of about 256 bytes. COPY would give the parser fewer records.
sub measure_stream
{
    my ($name) = @_;
    $lineup->stop;
    my ($target) = $lineup->targets([$name]);
    my ($c, $t)  = ($target->cluster, $target->proxies);
    my $stream  = q(FROM pg_stat_replication WHERE application_name ~ '^tanist-wal');
    my $senders = "SELECT string_agg(pid::text, ' ' ORDER BY pid) $stream";
    my @senders = $name eq 'streamless' ? () : split ' ', poll_until(sub { $c->sql('pg1', $senders) });
    my $lsn = sub { $c->sql('pg1', q(SELECT pg_current_wal_flush_lsn() - '0/0')) };
    my ($from, $began, $own, $sender, $rss) = ($lsn->(), time, cpu($t->pid), cpu(@senders), $t->rss_kb);
    $c->node('pg1')->safe_psql('app', "INSERT INTO bulk SELECT generate_series(1, 4096 * $megabytes), repeat('x', 190)");
    my ($to, $took) = ($lsn->(), time - $began);
    $c->poll_sql('pg1', "SELECT count(*) = 0 $stream AND sent_lsn - '0/0' < $to");
    my $kept = $c->sql('pg1', $senders) eq "@senders";
    my ($peak) = slurp_file('/proc/' . $t->pid . '/status') =~ /^VmHWM:\s+(\d+)/m;
    BenchLineup::print_line(sprintf '| %s | %.0f MB | %.1f s | %.2f s | %s | %.1f MB | %.1f MB |', $name, ($to - $from) / 2**20, $took,
        cpu($t->pid) - $own, $kept ? sprintf('%.2f s', cpu(@senders) - $sender) : 'the stream broke', $rss / 1024, $peak / 1024);
    $c->sql('pg1', $_, 'app') for 'TRUNCATE bulk', 'CHECKPOINT';
    $c->wait_catchup;
    return;
}

if ('stream' =~ /$only/) {
    BenchLineup::print_heads('target', 'WAL', 'time of the load', 'CPU of a tanist', 'CPU of the WAL senders', 'memory before', 'peak');
    measure_stream($_) for qw(streamless defaults);
}

# With a rate, every client has a page due after a hold, so the slices are longer. Transactions are never held, because one that lasts for a
# second takes locks on the primary.
my @lags    = BenchTarget::has_quorum() ? 0 : (0, 50);
my @network = (name => 'network', rate => 200, round_trip_us => 500, slice => 1.2);
my @limited = (limited => 1, warm_up => 3);
my @rows    = (
    (map { +{ @network, lag => $_ } } @lags),
    BenchTarget::has_quorum() ? () : { @network, unflushed => 1 },
    { name => 'unlimited' },
    (map { +{ @limited, name => 'nodes', lag => $_ } } @lags),
    (map { +{ @limited, name => $_->[0], slice => 2, restarts => 1, options => nine_in_ten(@$_) } } @transactions));
compare(%$_) for grep { $_->{name} =~ /$only/ } @rows;
$lineup->stop;

pass('measured');
done_testing;
