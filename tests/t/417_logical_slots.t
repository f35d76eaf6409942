# PostgreSQL 17 and later: a subscriber with a failover slot misses no row through switchovers there and back, and a failover. The
# operator turns on sync_replication_slots; tanist sets dbname and synchronized_standby_slots, and drops leftovers.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my ($major) = `postgres --version` =~ /(\d+)/;
plan skip_all => 'logical slots are synchronized since PostgreSQL 17' if $major < 17;

# The role tanist also writes as a client, and the role replicator logs in to a database to synchronize slots.
my $c = TanistCluster->new(replicas => 2, fresh => [qw(monitor pg_hba)], conf => "wal_level = logical\nsync_replication_slots = on\n");
my $subscriber = TanistCluster->new(name => 'subscriber', replicas => 0, conf => "wal_retrieve_retry_interval = 100ms\n");
$_->sql('pg1', 'CREATE TABLE t (a int PRIMARY KEY)') for $c, $subscriber;
$c->sql('pg1', 'CREATE PUBLICATION feed FOR TABLE t');
$c->sql('pg2', 'ALTER SYSTEM SET sync_replication_slots = off; SELECT pg_reload_conf()');

my $t = Tanist->new(cluster => $c, settings => { failover => { demote => 'sql', min_interval => 0 }, 'node pg2' => { priority => 10 } });
$t->start;
my $source = $t->conninfo('postgres', user => 'tanist') =~ s/'/''/gr;
$subscriber->sql('pg1', "CREATE SUBSCRIPTION feed CONNECTION '$source' PUBLICATION feed WITH (failover, copy_data = false)");

my $rows = 0;
sub insert { $rows++; return $t->safe_psql('postgres', "INSERT INTO t VALUES ($rows)", user => 'tanist') }
sub arrived { my ($what) = @_; return eventually_ok(sub { $subscriber->sql('pg1', 'SELECT count(*) FROM t') == $rows }, $what) }
sub feed { my ($node) = @_; return (grep { $_->{node} eq $node && $_->{slot} eq 'feed' } $t->console('SHOW SLOTS'))[0] // {} }
sub dry_run { my (@options) = @_; return ($t->cli('switchover', '--dry-run', '--accept-data-loss', @options))[1] }

sub waits_for
{
    my ($node, $slots, $what) = @_;
    my $show = sub { join ', ', sort split /, /, $c->sql($node, 'SHOW synchronized_standby_slots') };
    return eventually_ok(sub { $show->() eq $slots }, $what) || diag($show->());
}

# A replica takes the slot over once the subscriber has passed a snapshot that the replica has. PostgreSQL logs one only every 15 s.
sub is_ready
{
    my ($primary, $replica) = @_;
    return eventually_ok(sub {
        $c->sql($primary, 'SELECT pg_log_standby_snapshot()');
        # The plan is also silent about a slot that tanist has not listed yet.
        return 0 if !feed($primary)->{slot};
        my $plan = dry_run('--to', $replica);
        return $plan =~ /would promote: $replica/ && $plan !~ /slot feed/;
    }, "$replica could continue the slot of $primary");
}

insert();
arrived('the subscriber runs');
waits_for('pg1', 'PG2, PG3', 'it waits for the replicas');
waits_for('pg3', 'tanist_pg2', 'a replica has its setting before a promotion');
waits_for('pg2', 'tanist_pg3', 'so has the other one, by which check --live knows of the slot');
is_ready('pg1', 'pg3');
like(feed('pg1')->{advice}, qr/pg2 does not synchronize the slot/, 'SHOW SLOTS says what pg2 lacks');
like(($t->cli('check', '--live'))[2], qr/turn on sync_replication_slots/, 'so does check --live');
like(dry_run(), qr/would promote: pg3/, 'pg2 is not preferred, in spite of its priority');
$c->sql('pg2', 'ALTER SYSTEM RESET sync_replication_slots; SELECT pg_reload_conf()');

for my $move ([qw(pg1 pg3)], [qw(pg3 pg1)]) {
    my ($from, $to) = @$move;
    is_ready($from, $to);
    insert();
    my ($rc, $out, $err) = $t->cli('switchover', '--to', $to, '--yes');
    is($rc, 0, "switchover to $to") or diag($out, $err);
    $c->node($from)->_update_pid(1);
    insert();
    arrived('no row is missing');
    $t->wait_ready(writer => $to);
    ok($c->poll_sql($from, q(SELECT count(*) = 0 FROM pg_replication_slots WHERE slot_type = 'physical' AND (xmin IS NOT NULL OR catalog_xmin IS NOT NULL))),
        "no slot of a node holds back vacuum on $from");
}

is_ready('pg1', $_) for qw(pg2 pg3);
waits_for('pg1', 'tanist_pg2, tanist_pg3', 'the subscriber waits for both replicas');
insert();
$c->wait_catchup;
my $mark = $t->log_offset;
$c->kill9('pg1');
my $new = $t->wait_for_event('failover.done', $mark)->{node};
insert();
arrived('no row is missing after a failover');
waits_for($new, $new eq 'pg2' ? 'tanist_pg3' : 'tanist_pg2', 'the dead primary is not waited for');
is(scalar $t->events(qr/^slot\.(?:lost|failed)/), 0, 'no slot was lost, and no step failed');
$subscriber->stop('pg1');
$t->stop;
done_testing();
