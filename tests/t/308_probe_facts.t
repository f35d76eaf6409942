# When PostgreSQL's answers to a probe are stale, zero or missing. The simulator's model relies on these facts (tests/sim/probemodel.h).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Test::More;

# A page that a replica writes out moves its control file too.
my $c = TanistCluster->new(replicas => 2, slots => 0, conf => 'bgwriter_lru_maxpages = 0');
my ($old, $new) = ($c->first_timeline, $c->first_timeline + 1);
my $CONTROL = 'SELECT greatest(timeline_id, min_recovery_end_timeline) FROM pg_control_checkpoint(), pg_control_recovery()';
my $AT_START = 'SELECT checkpoint_lsn = redo_lsn FROM pg_control_checkpoint()';

# Returns the timeline and the position, or the error.
sub identify
{
    my ($name, $user) = @_;
    my ($rc, $out, $err) =
        $c->node($name)->psql('postgres', 'IDENTIFY_SYSTEM', replication => 'database', extra_params => [ -U => $user // 'postgres' ]);
    return $rc ? $err : join ' ', (split /\|/, $out)[ 1, 2 ];
}

sub replayed { my ($name) = @_; return $c->sql($name, 'SELECT pg_last_wal_replay_lsn()') }

$c->sql('pg1', 'CREATE TABLE ledger (i int)');
$c->wait_catchup;
$c->pause_replay('pg3');
$c->sql('pg1', 'INSERT INTO ledger VALUES (0)');

$c->freeze('pg1');
is($c->sql('pg3', 'SELECT status FROM pg_stat_wal_receiver'), 'streaming', 'a receiver streams from a silent sender');
$c->thaw('pg1');
$c->freeze('pg2');
is($c->sql('pg1', "SELECT state FROM pg_stat_replication WHERE application_name = 'pg2'"), 'streaming', 'a silent replica keeps its row');
$c->thaw('pg2');

$c->stop('pg1');
isnt($c->sql('pg3', 'SELECT pg_last_wal_receive_lsn()'), '', 'the received position outlasts the receiver');
$c->promote('pg2');
is($c->sql('pg2', 'SELECT pg_last_wal_receive_lsn() IS NOT NULL AND pg_last_wal_replay_lsn() IS NOT NULL'), 't',
    'a promoted server keeps both positions');
$c->sql('pg2', 'INSERT INTO ledger VALUES (1)') for 1 .. 2;
$c->follow('pg3', 'pg2');
$c->node('pg3')->reload;
$c->poll_sql('pg3', "SELECT current_setting('primary_conninfo') LIKE '%port=" . $c->node('pg2')->port . " %'");
is($c->sql('pg3', 'SELECT count(*) FROM pg_stat_wal_receiver'), 0, 'a replica asks for no new timeline while its replay is behind');
$c->resume_replay('pg3');
$c->poll_sql('pg3', 'SELECT count(*) FROM ledger', 3);
is($c->sql('pg3', 'SELECT received_tli FROM pg_stat_wal_receiver'), $new, 'the receiver shows the new timeline');
is($c->sql('pg3', $CONTROL), $old, 'the control file does not');

$c->stop('pg2');
$c->poll_sql('pg3', 'SELECT count(*) FROM pg_stat_wal_receiver', 0);
my $end = $c->sql('pg3', 'SELECT pg_last_wal_receive_lsn()');
$c->pause_replay('pg3');
$c->stop('pg3', 'immediate');
$c->node('pg3')->append_conf('postgresql.auto.conf', "recovery_min_apply_delay = '1h'");
$c->start('pg3');
is($c->sql('pg3', 'SELECT pg_is_wal_replay_paused()'), 'f', 'a restart ends a pause');
is($c->sql('pg3', "SELECT pg_last_wal_replay_lsn() < '$end'"), 't', 'after a crash, logins work before replay is where it was');
is($c->sql('pg3', 'SELECT pg_last_wal_receive_lsn()'), '', 'nothing counts as received meanwhile');
like(identify('pg3'), qr/^$old /, 'IDENTIFY_SYSTEM shows only how far replay has come');
$c->delay_replay(0, 'pg3');
$c->poll_sql('pg3', 'SELECT pg_last_wal_receive_lsn() IS NOT NULL');
is(replayed('pg3'), $end, 'a replica asks for a stream when it has replayed its own WAL');
is($c->sql('pg3', 'SELECT pg_last_wal_receive_lsn() < pg_last_wal_replay_lsn()'), 't', 'that request begins behind replay');
is($c->sql('pg3', $CONTROL), $old, 'the control file still names the old timeline');
is(identify('pg3'), "$new $end", 'IDENTIFY_SYSTEM names the new one, and the end of the WAL');
like(identify('pg3', 'app'), qr/WAL ?sender/i, 'it needs REPLICATION');
$c->sql('pg3', 'CHECKPOINT') for 1, 2;
is($c->sql('pg3', $CONTROL), $new, 'two checkpoints renew the control file');

$c->start('pg2');
is($c->sql('pg2', 'SELECT pg_last_wal_receive_lsn() IS NULL AND pg_last_wal_replay_lsn() IS NULL'), 't',
    'after a clean stop, a primary shows neither position');
is($c->sql('pg2', $AT_START), 't', 'its control file has the checkpoint of that stop');
$c->sql('pg2', 'CHECKPOINT');
is($c->sql('pg2', $AT_START), 'f', 'the next checkpoint replaces it');
$c->sql('pg2', 'INSERT INTO ledger VALUES (2)');
my $flushed = $c->sql('pg2', 'SELECT pg_current_wal_flush_lsn()');
$c->stop('pg2', 'immediate');
$c->start('pg2');
my $recovered = replayed('pg2');
is($c->sql('pg2', "SELECT '$recovered'::pg_lsn >= '$flushed'"), 't', 'after a crash, it shows that its recovery has passed all flushed records');
$c->sql('pg2', $_) for 'INSERT INTO ledger VALUES (3)', 'CHECKPOINT';
is(replayed('pg2'), $recovered, 'that position outlasts a checkpoint');

done_testing();
