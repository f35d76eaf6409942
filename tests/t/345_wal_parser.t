# The WAL parser on the WAL of a real server. It finds the changes of many kinds of transactions, and the same records and commits as
# pg_waldump. No daemon runs: tests/wal/wal.c feeds it the server's segments.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($build);
use TanistCluster;
use IPC::Run ();
use List::Util qw(first uniq);
use Test::More;
use Wire;

# build/wal reads the files of timeline 1.
my $c = TanistCluster->new(replicas => 0, fresh => ['timelines'], conf => 'max_prepared_transactions = 2');
my $node = $c->node('pg1');
my $folder = $node->data_dir . '/pg_wal';

sub output_of
{
    my @command = @_;
    my ($out, $err);
    IPC::Run::run(\@command, '>', \$out, '2>', \$err) or die "@command: $err\n";
    return split /\n/, $out;
}

# Small segments have more boundaries.
$node->stop;
my $segment_bytes = 2**20;
output_of('pg_resetwal', '--wal-segsize=1', $node->data_dir);
$node->start;

sub session { return Wire->connect(host => $node->host, port => $node->port, user => 'postgres', database => 'app') }
my $main = session();

sub rows
{
    my ($sql, $session) = @_;
    my $result = ($session // $main)->query($sql);
    die "$sql: $result->{error}{M}\n" if $result->{error};
    return @{ $result->{rows} };
}

sub value { my ($sql) = @_; return (rows($sql))[0][0] }
sub lsn_text { my ($lsn) = @_; return sprintf '%X/%X', $lsn >> 32, $lsn & 0xFFFFFFFF }
my $page_bytes = value('SHOW wal_block_size');

# Returns the end of a new record, which its commit has flushed, and an unassigned transaction id.
my %is_marker;
sub mark
{
    my ($row) = rows("SELECT pg_logical_emit_message(true, 'mark', '') - '0/0', txid_current()");
    $is_marker{ $row->[1] } = 1;
    return { lsn => $row->[0], next_xid => $row->[1] + 1 };
}

sub parse
{
    my ($mode, $from, $to) = @_;
    return output_of("$build/wal", $mode, $folder, $from->{lsn}, $to->{lsn}, $page_bytes, $segment_bytes, $from->{next_xid});
}

# The names of files and relations. Indexes, TOAST tables and what was never seen have none.
my %names;
sub learn_names
{
    for my $row (rows(<<'END')) {
SELECT relname, c.oid, pg_relation_filenode(c.oid), coalesce(nullif(reltablespace, 0), dattablespace), CASE WHEN relisshared THEN 0 ELSE d.oid END
FROM pg_class c, pg_database d WHERE datname = current_database() AND relkind IN ('r', 'm')
END
        my ($name, $oid, $filenode, $tablespace, $database) = @$row;
        $names{$_} = $name for "0/$database/$oid", "$tablespace/$database/$filenode";
        $names{"0/$database/0"} = $database ? 'app' : 'shared';
    }
    return;
}

# Returns the sorted words, such as "rows:a", for all that has been committed since a mark.
sub words_since
{
    my ($from) = @_;
    my $to = mark();
    learn_names();
    my @words;
    for my $line (parse('commits', $from, $to)) {
        my (undef, $xid, $gap, $invalidates, $database, @changes) = split ' ', $line;
        next if $is_marker{$xid};
        push @words, "gap:$gap" if $gap ne 'none';
        push @words, 'invalidates:' . $names{"0/$database/0"} if $invalidates;
        push @words, map { /(\w+):(.*)/ && $names{$2} ? "$1:$names{$2}" : () } @changes;
    }
    return join ' ', uniq sort @words;
}

# A vertical bar separates queries.
sub words_of
{
    my ($sql) = @_;
    my $from = mark();
    rows($_) for split / \| /, $sql;
    return words_since($from);
}

sub repeated { my ($n, $body) = @_; return "DO \$\$ BEGIN FOR n IN 1..$n LOOP $body; END LOOP; END \$\$" }
sub subtransactions { my ($n) = @_; return repeated($n, 'BEGIN INSERT INTO b VALUES (n); EXCEPTION WHEN OTHERS THEN RAISE; END') }

# Each of these has exactly the given words.
my @writes = (
    [ 'INSERT INTO a SELECT generate_series(1, 500)',                              'rows:a' ],
    [ "UPDATE a SET t = 'same page' WHERE i = 500",                                'rows:a' ],
    [ 'UPDATE a SET i = -1 WHERE i = 1',                                           'rows:a' ],
    [ 'DELETE FROM a WHERE i = 2',                                                 'rows:a' ],
    [ 'DELETE FROM a WHERE i = 2',                                                 '' ],
    [ 'INSERT INTO a VALUES (2) ON CONFLICT DO NOTHING',                           'rows:a' ],
    [ 'INSERT INTO a VALUES (2) ON CONFLICT DO NOTHING',                           '' ],
    [ "INSERT INTO a VALUES (2) ON CONFLICT (i) DO UPDATE SET t = 'again'",        'rows:a' ],
    [ "COPY b FROM PROGRAM 'seq 1000'",                                            'rows:b' ],
    [ "UPDATE a SET t = repeat('toasted', 300000) WHERE i = 3",                    'rows:a' ],
    [ 'SELECT FROM a WHERE i < 9 FOR UPDATE',                                      '' ],
    [ 'INSERT INTO child VALUES (4)',                                              'rows:child' ],
    [ 'DELETE FROM a WHERE i = 4',                                                 'rows:a rows:child' ],
    [ 'INSERT INTO parted VALUES (1)',                                             'rows:part1' ],
    [ 'UPDATE parted SET i = 2',                                                   'rows:part1 rows:part2' ],
    [ 'INSERT INTO audited VALUES (1)',                                            'rows:audited rows:b' ],
    [ 'INSERT INTO unlogged VALUES (1)',                                           '' ],
    [ "SELECT nextval('numbers'), pg_notify('channel', '')",                       '' ],
    [ "SELECT pg_logical_emit_message(true, 'long', repeat('x', 2500000))",        '' ],
    [ 'CHECKPOINT | DELETE FROM a WHERE i = 5',                                    'rows:a' ],
    [ 'SET synchronous_commit = off | INSERT INTO b VALUES (1) | RESET synchronous_commit', 'rows:b' ],
    [ 'BEGIN; INSERT INTO b VALUES (1); SELECT pg_switch_wal(); COMMIT',           'rows:b' ],
    [ 'BEGIN; DELETE FROM b; ROLLBACK',                                            '' ],
    [ 'BEGIN; DROP TABLE b; CREATE TABLE b (); ROLLBACK',                          '' ],
    [ 'BEGIN; SAVEPOINT s; SAVEPOINT t; INSERT INTO b VALUES (1); COMMIT',         'rows:b' ],
    [ 'BEGIN; SAVEPOINT s; SAVEPOINT t; DELETE FROM b; RELEASE t; ROLLBACK TO s; DELETE FROM part2; COMMIT', 'rows:part2' ],
    [ subtransactions(200),                                                        'rows:b' ],
    [ "BEGIN; SAVEPOINT s; DELETE FROM b; PREPARE TRANSACTION 'p' | CHECKPOINT | COMMIT PREPARED 'p'", 'rows:b' ],
    [ "BEGIN; INSERT INTO b VALUES (1); PREPARE TRANSACTION 'p' | ROLLBACK PREPARED 'p'", '' ],
    [ "BEGIN; INSERT INTO b VALUES (1); PREPARE TRANSACTION 'p'",                  '' ],
    [ "COMMIT PREPARED 'p'",                                                       'gap:older' ],
    [ 'BEGIN; LOCK a; LOCK b IN EXCLUSIVE MODE; COMMIT',                           'lock:a' ],
);

# Each of these has at least the given words, and no word that begins like one with a minus.
my @definitions = (
    [ 'CREATE TABLE fresh (i int)',              'new:fresh rows:pg_class invalidates:app' ],
    [ 'CREATE TABLE copied AS TABLE b',          'new:copied rows:copied' ],
    [ 'CREATE UNLOGGED TABLE volatile ()',       'new:volatile' ],
    [ 'CREATE TEMP TABLE scratch AS TABLE b',    'rows:pg_class -new -rows:scratch -lock:b' ],
    [ 'INSERT INTO scratch VALUES (1)',          '-rows -invalidates' ],
    [ 'DROP TABLE scratch',                      'rows:pg_class -new' ],
    [ 'ALTER TABLE fresh ADD j int',             'lock:fresh invalidation:fresh rows:pg_attribute -new' ],
    [ 'GRANT SELECT ON fresh TO other',          'invalidation:fresh rows:pg_class -lock' ],
    [ 'CREATE INDEX CONCURRENTLY ON copied (i)', 'rows:pg_index -rows:copied -pages' ],
    [ 'VACUUM FULL copied',                      'new:copied pages:copied lock:copied rows:pg_class' ],
    [ 'TRUNCATE copied',                         'new:copied lock:copied rows:pg_class' ],
    [ 'DROP TABLE copied',                       'lock:copied invalidation:copied rows:pg_class' ],
    [ "BEGIN; DROP TABLE fresh; PREPARE TRANSACTION 'p' | COMMIT PREPARED 'p'", 'lock:fresh invalidation:fresh invalidates:app' ],
    [ 'REFRESH MATERIALIZED VIEW summary',       'new:summary lock:summary rows:summary' ],
    [ 'CREATE VIEW shown AS TABLE b',            'rows:pg_rewrite -new' ],
    [ 'ALTER FUNCTION audit COST 5',             'rows:pg_proc invalidates:app' ],
    [ 'ALTER ROLE other CONNECTION LIMIT 5',     'rows:pg_authid' ],
    [ "SELECT lo_from_bytea(0, 'x')",            'rows:pg_largeobject' ],
    [ 'ANALYZE a',                               'rows:pg_statistic -rows:pg_class -rows:a' ],
    [ 'VACUUM FREEZE a',                         '-rows' ],
    [ 'VACUUM FULL pg_class',                    'relmap:app' ],
    [ 'VACUUM FULL pg_authid',                   'relmap:shared' ],
);
push @definitions, map { [ "$_ a", 'new:a lock:a rows:pg_class invalidates:app' ] } 'REPACK', 'REPACK (CONCURRENTLY)' if $c->version >= 19;

sub check_transactions
{
    my ($round) = @_;
    rows(<<"END");
CREATE SCHEMA $round;
SET search_path = $round;
CREATE TABLE a (i int PRIMARY KEY, t text);
CREATE TABLE b (i int);
CREATE TABLE child (i int REFERENCES a ON DELETE CASCADE);
CREATE TABLE parted (i int) PARTITION BY LIST (i);
CREATE TABLE part1 PARTITION OF parted FOR VALUES IN (1);
CREATE TABLE part2 PARTITION OF parted FOR VALUES IN (2);
CREATE UNLOGGED TABLE unlogged (i int);
CREATE SEQUENCE numbers;
CREATE MATERIALIZED VIEW summary AS SELECT count(*) FROM a;
CREATE TABLE audited (i int);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN EXECUTE ''INSERT INTO b VALUES (1)''; RETURN NULL; END';
CREATE TRIGGER audit AFTER INSERT ON audited EXECUTE FUNCTION audit();
END
    is(words_of($_->[0]), $_->[1], "$round: $_->[0]") for @writes;
    for my $case (@definitions) {
        my $words = words_of($case->[0]);
        my @wrong = grep { /^-(.*)/ ? index(" $words", " $1") >= 0 : index(" $words ", " $_ ") < 0 } '-gap', split ' ', $case->[1];
        is("@wrong", '', "$round: $case->[0]") or diag $words;
    }
    return;
}

my $beginning = mark();
check_transactions('plain');

# The bounds of the tracker.
is(words_of(subtransactions(34_000)), 'gap:overflow', 'too many subtransactions leave a gap');
like(words_of(repeated(300, "EXECUTE format('CREATE TABLE many%s ()', n)")), qr/^gap:overflow invalidates:app/,
    'so do too many changes, which are still seen to be DDL');

# From version 15 on, the copy of the template is in the WAL, and has more changes than the tracker can list.
is(words_of('CREATE DATABASE copy OWNER app'), 'insert:pg_database insert:pg_shdepend invalidates:app', 'a new database leaves no gap');
like(words_of($_), qr/rows:pg_database/, "$_ is more than an insert") for 'ALTER DATABASE copy RENAME TO gone', 'DROP DATABASE gone';

my $other = session();
my $before = mark();
rows('BEGIN; INSERT INTO plain.part1 VALUES (1)', $other);
my $within = mark();
rows('INSERT INTO b VALUES (1)');
is(words_since($before), 'rows:b', 'an open transaction has changed nothing yet');
rows('CHECKPOINT');
rows('COMMIT', $other);
is(words_since($before), 'rows:b rows:part1', 'its changes outlast a checkpoint');
is(words_since($within), 'gap:older rows:b', 'it has a gap if it began before the stream');
rows('INSERT INTO part2 VALUES (2)');
like(words_since({ %$before, next_xid => 0 }), qr/rows:part2/, 'a checkpoint tells which transactions are newer than the stream');

# A crash loses the last segment of a long record. The server goes on at the first page that is missing.
rows('CHECKPOINT');
$before = mark();
rows('BEGIN; DELETE FROM plain.part1', $other);
my $last_byte = lsn_text(value("SELECT pg_logical_emit_message(true, 'lost', repeat('x', 2 * $segment_bytes)) - '0/1'"));
my $lost = value("SELECT pg_walfile_name('$last_byte')");
$node->stop('immediate');
unlink grep { m{/([0-9A-F]{24})$} && $1 ge $lost } glob "$folder/*";
$node->append_conf('postgresql.conf', "wal_level = logical\nwal_compression = on");
$node->start;
$main = session();
rows('INSERT INTO plain.b VALUES (1)');
is(words_since($before), 'rows:b', 'a crash leaves no changes, and its unfinished record is passed over');

# Compression, logical decoding and a replication origin each add fields to the records.
rows("SELECT pg_replication_origin_create('origin')");
rows("SELECT pg_replication_origin_session_setup('origin')");
check_transactions('logical');

my $end = mark();
my @rmgrs = output_of('pg_waldump', '--rmgr=list');
my %rmgr_ids = map { $rmgrs[$_] => $_ } 0 .. $#rmgrs;
my %fork_ids = (main => 0, fsm => 1, vm => 2, init => 3);
my (@records, @commits, $overwritten);
for my $line (output_of('pg_waldump', '-p', $folder, '-s', lsn_text($beginning->{lsn}), '-e', lsn_text($end->{lsn}))) {
    my ($rmgr, $length, $xid, $high, $low) = $line =~ m{^rmgr: (\w+) +len \S+ +\d+/ *(\d+), tx: +(\d+), lsn: (\w+)/(\w+)} or next;
    my $record = join ' ', hex($high) << 32 | hex($low), $rmgr_ids{$rmgr}, $length, $xid;
    $record .= " $1:$fork_ids{ $2 // 'main' }:$3" while $line =~ /blkref #\d+: rel (\S+)(?: fork (\w+))? blk (\d+)/g;
    push @records, $record;
    push @commits, $1 // $xid if $line =~ /desc: COMMIT(?: |_PREPARED (\d+))/;
    $overwritten = 1 if $line =~ /desc: OVERWRITE_CONTRECORD/;
}
ok($overwritten, 'the crash did leave an unfinished record');
my @parsed = parse('records', $beginning, $end);
is(scalar @parsed, scalar @records, 'pg_waldump finds as many records: ' . @records);
my $differs = (first { $records[$_] ne ($parsed[$_] // '') } 0 .. $#records) // 0;
is($parsed[$differs], $records[$differs], 'they have the same position, resource manager, length, transaction and blocks');
is_deeply([ grep { $_ } map { (split ' ')[1] } parse('commits', $beginning, $end) ], \@commits, 'it finds the same commits');

done_testing();
