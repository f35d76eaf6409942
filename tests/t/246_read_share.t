# Console, status and metrics show the replicas' share of reads as pg_stat_statements counts it, and what keeps the rest on the primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Http;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use JSON::PP qw(decode_json);
use List::Util qw(all sum0);
use PostgreSQL::Test::Cluster;
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => "shared_preload_libraries = 'pg_stat_statements'\nautovacuum = off");
$c->sql('pg1', 'CREATE EXTENSION pg_stat_statements');
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE quiet AS SELECT generate_series(1, 3) AS a;
-- The next two names hash to the same slot.
CREATE TABLE archive78 (a int);
CREATE TABLE busy (a int);
CREATE TABLE "<b>\" (a int);
CREATE TABLE "42" (a int);
CREATE VIEW page AS TABLE quiet UNION ALL TABLE busy;
GRANT ALL ON ALL TABLES IN SCHEMA public TO app;
CREATE FUNCTION price() RETURNS int VOLATILE LANGUAGE sql AS 'SELECT 1';
SQL
$c->wait_catchup;

# The replica must stay eligible while its replay is paused. With the local scope no answer is discarded, whose run pg_stat_statements
# would count.
my $port = PostgreSQL::Test::Cluster::get_free_port();
my $t = Tanist->new(cluster => $c, settings => { http => { port => $port }, routing => { max_lag => '0', max_lag_bytes => '0', consistency_scope => 'local' } });
$t->start;

sub share { return ($t->console('SHOW READS'))[0] }
sub on_replica { my ($w, $sql) = @_; $w->query($sql); return $w->value('SHOW tanist.node') eq 'pg2' }
sub pipelined { my @sql = @_; return join '', map { Wire::parse('', $_) . Wire::bind('', '') . Wire::execute('') } @sql }
sub exchange { my ($w, $messages) = @_; $w->send_raw($messages . Wire::sync()); return $w->result }
sub queries { my @sql = @_; return sub { my ($w) = @_; $w->query($_) for @sql } }

sub kept
{
    my ($reason, $object) = @_;
    return sum0 map { $_->{total_reads} } grep { $_->{reason} eq $reason && ($_->{object} // '') eq ($object // '') } $t->console('SHOW PRIMARY_READS');
}

is(share()->{total_replica_percent}, undef, 'there is no share before the first read');
unlike(($t->cli('status'))[1], qr/^reads on replicas/m, 'and status shows none');

# Clients alternate between the workers.
my @readers = map { $t->wire } 1 .. 2;
for my $w (@readers) {
    poll_until(sub { on_replica($w, 'TABLE page') });
}

subtest 'a busy table is named' => sub {
    $c->pause_replay('pg2');
    my $writer = $t->wire;
    my @odd = ('42', '<b>\\');
    # A table has its name once the WAL stream has brought its commit. Status shows only the main reasons.
    eventually_ok(
        sub {
            $writer->query(qq{INSERT INTO "$_" VALUES (1)}) for 'busy', @odd;
            for my $w (@readers) {
                $w->query(qq{TABLE "$_"}) for ('page') x 5, @odd;
            }
            return kept('recent-write', 'busy') > share()->{total_reads} / 2 && all { kept('recent-write', $_) } @odd;
        },
        'the table behind a view, and not the other one of its slot');
    is(kept('own-writes', $_), 0, 'the readers have no writes of their own') for undef, 'busy';

    my $text = ($t->cli('status'))[1];
    like($text, qr/^reads on replicas: [\d.]+ % in the last minute, [\d.]+ % since the start$/m, 'status has the share');
    like($text, qr/^  [\d.]+ % on the primary: recent-write \(busy\) in app\. \w/m,              'and the table, with advice');
    my $json = ($t->cli('status', '--format', 'json'))[1];
    like($json, qr/"recent_replica_percent": \d/, 'JSON has the share as a number');
    like($json, qr/"object": "42"/,               'and each name as text');
    is(decode_json($json)->{primary_reads}[0]{object}, 'busy', 'the main reason comes first');

    my %metrics = Http->new(port => $port, daemon => $t)->get('/metrics')->{content} =~ /^(tanist_\w+\{.*\}) (\S+)$/mg;
    my ($all, $replica) = @{ share() }{qw(total_reads total_replica_reads)};
    is_deeply([ map { $metrics{qq(tanist_${_}_total{database="app"})} } qw(reads replica_reads) ], [ $all, $replica ], 'the metrics agree');
    is(sum0(@metrics{ grep { /^tanist_primary_reads_total/ } keys %metrics }), $all - $replica, 'each read on the primary has a reason');
    ok($metrics{qq(tanist_primary_reads_recent{cluster="prod",reason="recent-write",database="app",object="$_"})}, "the label $_")
        for '42', '<b>\\\\';
    $c->resume_replay('pg2');
    $c->wait_catchup;
};

# The alias tells the workload's reads from tanist's own queries. No other statement has the same query id.
my $read  = 'SELECT a AS counted FROM quiet';
my $write = 'INSERT INTO busy VALUES (1)';

# Each row has a name, the number of reads, and what a session does.
my @workload = (
    [ 'single reads',            8, queries(($read) x 8) ],
    [ 'a query string',          3, queries("$read; $read; $read") ],
    [ 'a pipeline',              9, sub { exchange($_[0], pipelined(($read) x 9)) } ],
    [ 'a READ ONLY transaction', 2, queries('BEGIN READ ONLY', 'SET LOCAL work_mem = 999', $read, $read, 'COMMIT') ],
    [ 'a row limit',             1, sub { exchange($_[0], Wire::parse('', $read) . Wire::bind('', '') . Wire::execute('', 1)) } ],
    [   'a portal that is fetched in parts', 1,
        sub {
            my ($w) = @_;
            $w->query('BEGIN');
            exchange($w, Wire::parse('', $read) . Wire::bind('p', '') . Wire::execute('p', 1));
            exchange($w, Wire::execute('p', 1)) for 1 .. 3;
            $w->query('COMMIT');
        }
    ],
    [   'a pipeline that continues on the primary', 3,
        sub {
            my ($w) = @_;
            $w->send_raw(pipelined($read, $read) . Wire::flush());
            $w->read_until('C') for 1 .. 2;
            exchange($w, pipelined($write, $read));
        }
    ],
    [ 'a transaction that writes', 6, queries('BEGIN', ($read) x 3, $write, ($read) x 3, 'COMMIT') ],
    [ 'a string with a write',     2, queries("$read; $write; $read") ],
    [ 'a pipeline with a write',   4, sub { exchange($_[0], pipelined(($read) x 4, $write)) } ],
    [ 'a function and a row lock', 2, queries('SELECT price() AS counted', "$read FOR SHARE") ],
    [ 'a pinned session',          3, queries('SELECT pg_advisory_lock_shared(1) AS counted', $read, $read) ],
    [ 'writes and errors',         0, queries("$write RETURNING a", "WITH w AS ($write) TABLE quiet", 'SELECT 1 / 0', '') ]);

subtest 'a mixed workload' => sub {
    my $first = share();
    for my $row (@workload) {
        my ($name, $reads, $session) = @$row;
        my $before = share()->{total_reads};
        $session->($_) for ($t->wire, $t->wire) x 10;
        is(share()->{total_reads} - $before, 20 * $reads, $name);
    }
    my ($all, $replica) = map { share()->{$_} - $first->{$_} } qw(total_reads total_replica_reads);
    my %calls = map { $_ => $c->sql($_, q(SELECT coalesce(sum(calls), 0) FROM pg_stat_statements WHERE query LIKE '%AS counted%')) } qw(pg1 pg2);
    note("replica: $replica of $all; pg_stat_statements: $calls{pg2} of ", sum0 values %calls);
    cmp_ok(abs($replica / $all - $calls{pg2} / sum0 values %calls), '<=', 0.05, 'the share is that of pg_stat_statements');
    cmp_ok(kept(@$_), '>=', 2, "the reason @$_")
        for ['in-transaction'], ['batch'], ['locking'], [qw(volatile-function price)], [qw(pinned advisory-lock)];
};

subtest 'a read that runs again counts where it is answered' => sub {
    my $w = $t->wire;
    $w->query('SET tanist.consistency = eventual');
    poll_until(sub { on_replica($w, $read) });
    my $before = share();
    # The hint is wrong, so the replica refuses the statement.
    is($w->query('/* tanist: replica */ SELECT txid_current()')->{error}, undef, 'the primary answers');
    is_deeply([ map { share()->{$_} - $before->{$_} } qw(total_reads total_replica_reads) ], [ 1, 0 ], 'it counts once');
    is(kept('retry'), 1, 'as a retry');
};

$t->stop;
done_testing();
