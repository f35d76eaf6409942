# Every node that may become primary has a slot for each node and a copy of each physical slot of another program. They keep the WAL
# that pg_receivewal and pg_rewind need at the default wal_keep_size, and no more than slot_keep_size for a node that is gone.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($binary eventually_ok poll_until);
use HTTP::Tiny;
use IPC::Run ();
use JSON::PP ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

# pg_rewind needs full_page_writes.
my $c = TanistCluster->new(replicas => 2, fresh => ['full_page_writes'], conf => "wal_level = logical\nwal_keep_size = 0\nmin_wal_size = 32MB\nmax_replication_slots = 12");
my $port = PostgreSQL::Test::Cluster::get_free_port();
my $t = Tanist->new(cluster => $c, settings => { failover => { demote => 'sql', min_interval => 0 }, http => { port => $port } });
my $archive = PostgreSQL::Test::Utils::tempdir();

# Without the markers.
sub slots
{
    my ($node) = @_;
    return $c->sql($node, q(SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_name !~ '^tanist_copies_'));
}

sub has_slots
{
    my ($node, $names, $what) = @_;
    return eventually_ok(sub { slots($node) eq $names }, $what) || diag(slots($node));
}
sub slot { my ($node, $name, $column) = @_; return $c->sql($node, "SELECT $column FROM pg_replication_slots WHERE slot_name = '$name'") }
sub row { my ($node, $name) = @_; return (grep { $_->{node} eq $node && $_->{slot} eq $name } $t->console('SHOW SLOTS'))[0] // {} }

sub write_segments
{
    my ($primary, $n) = @_;
    $c->sql($primary, q(SELECT pg_logical_emit_message(true, 'test', ''), pg_switch_wal())) for 1 .. $n;
    return;
}

# Every node removes the WAL that no slot keeps.
sub checkpoints
{
    my ($primary, @replicas) = @_;
    $c->sql($primary, 'CHECKPOINT');
    $c->wait_catchup;
    $c->sql($_, 'CHECKPOINT') for @replicas;
    return;
}

sub receive_wal
{
    my ($primary, $what) = @_;
    my $end = $c->sql($primary, 'SELECT pg_current_wal_flush_lsn()');
    write_segments($primary, 1);
    my @command = ('pg_receivewal', '-d', $t->conninfo('postgres', user => 'replicator'), '-D', $archive, qw(--slot backup --no-loop --no-sync --endpos), $end);
    my $out;
    return ok(IPC::Run::run(\@command, '<', \undef, '>&', \$out, IPC::Run::timeout($TestEnv::timeout)), $what) || diag($out);
}

# ---- Which slots there are ----

$c->sql('pg1', q(SELECT pg_create_physical_replication_slot('backup', true), pg_create_physical_replication_slot('tanist_pg9', true)));
$c->sql('pg3', q(SELECT pg_create_physical_replication_slot('mine', true)));
$c->sql('pg3', q(ALTER SYSTEM SET max_slot_wal_keep_size = '10GB'; SELECT pg_reload_conf()));
my $mine = slot('pg3', 'mine', 'restart_lsn');
$t->start;
has_slots('pg2', 'backup tanist_pg1 tanist_pg2 tanist_pg3', 'a replica has a slot for each node, and a copy');
has_slots('pg3', 'backup mine tanist_pg1 tanist_pg2 tanist_pg3', 'so has the other one');
eventually_ok(sub { (row('pg3', 'backup')->{purpose} // '') eq 'copy' }, 'SHOW SLOTS knows the copy');
is(row('pg3', 'mine')->{purpose}, 'other', "and the operator's slot");

# ---- A logical slot ----

$c->sql('pg1', 'CREATE PUBLICATION everything FOR ALL TABLES');
$c->sql('pg1', "SELECT pg_create_logical_replication_slot('$_', '$_')") for qw(test_decoding pgoutput);
for (1, 2, 3) {
    my $lsn = $c->sql('pg1', 'SELECT pg_current_wal_insert_lsn()');
    $c->poll_sql('pg1', "SELECT pg_current_wal_flush_lsn() > '$lsn'");
}
is($c->sql('pg1', q(SELECT data FROM pg_logical_slot_peek_changes('test_decoding', NULL, NULL))), '', 'test_decoding shows no heartbeat');
my $options = q('proto_version', '1', 'publication_names', 'everything') . ($c->version >= 14 ? q(, 'messages', 'true') : '');
is($c->sql('pg1', "SELECT count(*) FROM pg_logical_slot_peek_binary_changes('pgoutput', NULL, NULL, $options)"), '0', 'nor does pgoutput');
my $warnings = ($t->cli('check', '--live'))[2];
like($warnings, qr/pg1 has logical slots that a change of the primary loses/, 'check --live warns');
like($warnings, qr/pg2 .*set max_slot_wal_keep_size/, 'also of slots without a limit');
unlike($warnings, qr/pg3 .*max_slot_wal_keep_size/, 'but not where there is one');
{
    my ($answer, $screen) = ("n\n", '');
    IPC::Run::run([ $binary, 'switchover', '--accept-data-loss', '-c', $t->conf_file ], '<pty<', \$answer, '>pty>', \$screen, IPC::Run::timeout($TestEnv::timeout));
    is($? >> 8, 4, 'a switchover that would lose it is refused by a no');
    like($screen, qr/slot pgoutput would stay behind.*are you sure/s, 'the question names the slot');
    unlike($screen, qr/slot backup/, 'but not the one that has its copy');
}
$c->sql('pg1', "SELECT pg_drop_replication_slot('$_')") for qw(test_decoding pgoutput);

# ---- pg_receivewal is away during a switchover ----

# Before PostgreSQL 15, pg_receivewal starts where its folder ends, or else at the server's present segment, and not at its slot.
append_to_file("$archive/" . slot('pg1', 'backup', 'pg_walfile_name(restart_lsn)') . '.partial', '') if $c->version < 15;
receive_wal('pg1', 'pg_receivewal streams');
write_segments('pg1', 3);
checkpoints(qw(pg1 pg2 pg3));
my $redo = $c->sql('pg1', 'SELECT redo_lsn FROM pg_control_checkpoint()');
eventually_ok(sub { slot('pg2', 'tanist_pg3', 'restart_lsn') eq $redo }, 'the slots of nodes follow the checkpoints');
checkpoints(qw(pg1 pg2 pg3));
has_slots('pg1', 'backup pg2 pg3 tanist_pg1', "the primary keeps the operator's slots, and loses that of a node that nobody knows");
ok($t->find_event('slot.dropped', 0, node => 'pg1', slot => 'tanist_pg9'), 'an event says so');

my ($rc, $out, $err) = $t->cli('switchover', '--to', 'pg2', '--yes');
is($rc, 0, 'a switchover') or diag($out, $err);
$c->node('pg1')->_update_pid(1);
$t->wait_ready(writer => 'pg2');
checkpoints(qw(pg2 pg1 pg3));
receive_wal('pg2', 'pg_receivewal goes on at the new primary');
my %segments = map { /([0-9A-F]{8})(?:\.partial)?$/ && !/history/ ? (hex $1 => 1) : () } glob "$archive/*";
my @numbers = sort { $a <=> $b } keys %segments;
is($numbers[-1] - $numbers[0] + 1, scalar @numbers, 'without a gap');
is(scalar $t->events('slot.lost'), 0, 'no slot was lost');
has_slots('pg1', 'backup tanist_pg1 tanist_pg2 tanist_pg3', 'the former primary loses the slots by which its replicas streamed');

# ---- The original is dropped while tanist is stopped ----

$t->stop;
$c->poll_sql('pg2', q(SELECT NOT active FROM pg_replication_slots WHERE slot_name = 'backup'));
$c->sql('pg2', q(SELECT pg_drop_replication_slot('backup')));
$t->start;
has_slots('pg1', 'tanist_pg1 tanist_pg2 tanist_pg3', 'the copy goes on the former primary');
has_slots('pg3', 'mine tanist_pg1 tanist_pg2 tanist_pg3', "and on the other replica, where the operator's slot stays");
is(slot('pg3', 'mine', 'restart_lsn'), $mine, 'that one was never advanced');
$c->sql('pg3', q(SELECT pg_drop_replication_slot('mine')));

# ---- A rewind of a fenced primary that has checkpointed ----

$c->sql('pg2', 'CHECKPOINT');
write_segments('pg2', 2);
$c->wait_catchup;
$t->wait_ready(writer => 'pg2');
my $mark = $t->log_offset;
$c->kill9('pg2');
my $new = $t->wait_for_event('failover.done', $mark)->{node};
my $other = $new eq 'pg1' ? 'pg3' : 'pg1';
$c->start('pg2');
$t->wait_for_event('rejoin.needed', $mark, node => 'pg2');
$c->sql('pg2', 'CHECKPOINT');
for (1, 2) {
    write_segments($new, 1);
    $c->sql($new, 'CHECKPOINT');
}
$c->stop('pg2');
my $old = $c->node('pg2');
my $conf = slurp_file($old->data_dir . '/postgresql.conf');
ok(IPC::Run::run([ 'pg_rewind', '--no-sync', '-D', $old->data_dir, '--source-server', $c->node($new)->connstr('postgres') ], '>&', \$out), 'pg_rewind finds its WAL')
    or diag($out);
$old->append_conf('postgresql.conf', $conf);
$old->append_conf('postgresql.auto.conf', "primary_conninfo = '" . $c->replication_conninfo('pg2', $new) . "'\nprimary_slot_name = ''");
$old->set_standby_mode;
$c->start('pg2');
eventually_ok(sub { slot($new, 'tanist_pg2', 'active') eq 't' }, 'it streams again, and tanist gives it its slot');
has_slots('pg2', 'tanist_pg1 tanist_pg2 tanist_pg3', 'it has the slots of all nodes again');

# ---- A replica that is gone, in maintenance ----

$t->set(failover => slot_keep_size => '32MB');
is(($t->reload)[0], 0, 'slot_keep_size is lowered');
$t->cli('maintenance', 'on');
$c->stop($other, 'immediate');
write_segments($new, 6);
checkpoints($new, 'pg2');
for my $node ($new, 'pg2') {
    eventually_ok(sub { $c->sql($node, "SELECT max('" . $c->sql($new, 'SELECT pg_current_wal_lsn()') . "' - restart_lsn) <= 48 * 2 ^ 20 FROM pg_replication_slots") eq 't' },
        "no slot of $node keeps more than that, in whole segments");
}
eventually_ok(sub { row($new, "tanist_$other")->{state} eq 'unused' }, 'SHOW SLOTS calls the slot unused');
like(($t->cli('status'))[1], qr/tanist_$other +unused +[1-9]\d\b.*$other does not stream/s, 'status says what it keeps, and why');
ok((grep { $_->{slot} eq "tanist_$other" && $_->{kept_bytes} > 0 } @{ JSON::PP->new->decode(($t->cli('status', '--format', 'json'))[1])->{slots} }), 'so does its JSON');
my $metrics = HTTP::Tiny->new->get("http://127.0.0.1:$port/metrics")->{content};
like($metrics, qr/^tanist_slot_$_\{cluster="prod",node="$new",slot="tanist_$other"\} [1-9]/m, "metric $_") for qw(kept_bytes unused);
$t->cli('maintenance', 'off');

# ---- manage_slots = off ----

$t->set(failover => manage_slots => 'off');
is(($t->reload)[0], 0, 'manage_slots is turned off');
ok($c->poll_sql('pg2', 'SELECT count(*) = 0 FROM pg_replication_slots'), 'a replica loses its slots');
has_slots($new, join(' ', sort 'tanist_pg2', "tanist_$other"), 'the primary keeps those of its replicas');
is(scalar $t->events('slot.failed'), 0, 'no step failed');
$t->stop;
done_testing();
