# Replicas as users set them up: every form of primary_conninfo is repointed, an invalidated slot is made anew, the password
# stays out of logged statements, and a replica that cannot become a primary is not said to be able to.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use Test::More;

# check --live would warn of rules that refuse clients.
my $c = TanistCluster->new(replicas => 3, fresh => ['pg_hba'], conf => "log_min_duration_sample = 0\nlog_transaction_sample_rate = 1\nmax_slot_wal_keep_size = 10GB\n");
$c->sql('pg1', 'CREATE TABLE t(i int); ALTER TABLE t OWNER TO app', 'app');
sub set_on { my ($name, $setting) = @_; $c->sql($name, "ALTER SYSTEM SET $setting; SELECT pg_reload_conf()") }

# pg2 and pg3 keep what pg_basebackup wrote.
my $uri = 'postgresql://replicator:replicator%2Dsecret@127.0.0.1:' . $c->node('pg1')->port . '?application_name=pg4';
my $receiver = $c->sql('pg4', 'SELECT pid FROM pg_stat_wal_receiver');
set_on('pg4', "primary_conninfo = '$uri'");
$c->poll_sql('pg4', "SELECT pid <> $receiver AND status = 'streaming' FROM pg_stat_wal_receiver");
$c->wait_streaming;

# An earlier release has left this on the node that it promoted.
set_on('pg1', 'wal_receiver_timeout = 2000');

my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => 'off' }, 'node pg2' => { priority => 1 } });
$t->start;
sub cluster { my ($row) = $t->console('SHOW CLUSTERS'); return $row }
sub streams { my ($name, $from) = @_; return $c->sql($from, "SELECT state FROM pg_stat_replication WHERE application_name = '$name'") eq 'streaming' }
sub plan_says { return join '', ($t->cli('switchover', '--dry-run'))[ 1, 2 ] }

subtest 'check --live advises a passfile' => sub {
    my ($rc, $out, $err) = $t->cli('check', '--live');
    is($rc, 0, 'a password in primary_conninfo is no error') or diag($out, $err);
    like($err, qr/warning: node $_ has a password in primary_conninfo.*passfile/, "$_ is named") for qw(pg2 pg4);
    unlike($err, qr/node pg1|secret/, 'neither the primary nor the password is');
};

my $timeout_is_usual = q(SELECT source = 'default' FROM pg_settings WHERE name = 'wal_receiver_timeout');
ok($c->poll_sql('pg1', $timeout_is_usual), "a replica's wal_receiver_timeout is taken back on the primary");

subtest 'a failover repoints every replica' => sub {
    $c->poll_sql('pg2', 'SHOW wal_receiver_timeout', '2s');
    $t->wait_candidates(qw(pg2 pg3 pg4));
    my %from = map { $_ => -s $c->node($_)->logfile } qw(pg3 pg4);
    $c->stop('pg1');
    ok($t->wait_for_event('failover.done', 0, node => 'pg2'), 'pg2 takes over');
    for my $name (qw(pg3 pg4)) {
        eventually_ok(sub { streams($name, 'pg2') }, "$name follows it");
        my @lines = grep { /replicator-secret/ } split /\n/, slurp_file($c->node($name)->logfile, $from{$name});
        is(join("\n", grep { !/parameter "primary_conninfo" changed/ } @lines), '', "no statement with the password is in the log of $name");
    }
};

subtest 'wal_receiver_timeout of the promoted node' => sub {
    ok($c->poll_sql('pg2', $timeout_is_usual), "tanist's value is taken back, because it would stall subscriptions");
    set_on('pg2', "wal_receiver_timeout = '2s'");
    my $mark = $t->log_offset;
    $t->reload;
    ok($t->wait_for_event('failover.action.done', $mark, action => 'reset-witness'), 'an equal value is examined');
    is($c->sql('pg2', 'SHOW wal_receiver_timeout'), '2s', "and stays if it is the operator's");
    set_on('pg2', 'wal_receiver_timeout = DEFAULT');
};

subtest 'an invalidated slot' => sub {
    my $status = "SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'tanist_pg3'";
    $t->wait_candidates(qw(pg3 pg4));
    $c->stop('pg3');
  SKIP: {
        skip 'only PostgreSQL 18 invalidates a slot whose WAL is still there', 2 if $c->version < 18;
        set_on('pg2', "idle_replication_slot_timeout = '1s'");
        poll_until(sub { $c->sql('pg2', "CHECKPOINT; $status") eq 'lost' });
        set_on('pg2', 'idle_replication_slot_timeout = 0');
        $c->start('pg3');
        eventually_ok(sub { streams('pg3', 'pg2') }, 'pg3 streams again');
        is($c->sql('pg2', $status), 'reserved', 'its slot is valid');
        $c->stop('pg3');
    }
    $c->sql('pg2', "ALTER ROLE replicator PASSWORD 'another'");
    $c->start('pg3');
    eventually_ok(sub { plan_says() =~ /pg3 +receives no WAL/ }, 'a replica that does not stream is no candidate');
    $c->sql('pg2', "ALTER ROLE replicator PASSWORD 'replicator-secret'");
    $t->wait_candidates('pg3');
};

subtest 'allow_alter_system = off' => sub {
    plan skip_all => 'the setting exists since PostgreSQL 17' if $c->version < 17;
    my $allow = sub { my ($value, @on) = @_; for (@on) { $c->node($_)->append_conf('postgresql.conf', "allow_alter_system = $value"); $c->node($_)->reload } };
    $allow->('off', 'pg2');
    eventually_ok(sub { plan_says() =~ /pg2 has allow_alter_system = off/ }, 'a primary that cannot be fenced is not switched from');
    $allow->('on', 'pg2');
    $allow->('off', qw(pg3 pg4));
    eventually_ok(sub { cluster()->{failover_possible} eq 'f' }, 'replicas that cannot be cut off make no failover possible');
    like(plan_says(), qr/pg3 +has allow_alter_system = off/, 'the reason is given');
    $allow->('on', qw(pg3 pg4));
    eventually_ok(sub { cluster()->{failover_possible} eq 't' }, 'it is possible again');
};

subtest 'max_connections is raised on the primary first' => sub {
    plan skip_all => 'a replica of PostgreSQL 13 shuts down by itself' if $c->version < 14;
    is(($t->cli('maintenance', 'on'))[0], 0, 'maintenance');
    $c->sql('pg2', 'ALTER SYSTEM SET max_connections = 110');
    $c->node('pg2')->restart;
    $c->poll_sql($_, 'SELECT pg_is_wal_replay_paused()') for qw(pg3 pg4);
    eventually_ok(sub { plan_says() =~ /pg3 +has a lower max_connections.*pg4 +has a lower/s }, 'neither replica is a candidate');
    is(($t->cli('maintenance', 'off'))[0], 0, 'the end of maintenance');
    is(cluster()->{failover_possible}, 'f', 'no failover is promised');
    my $mark = $t->log_offset;
    $c->kill9('pg2');
    ok($t->wait_for_event('decide.verdict', $mark, verdict => 'down-no-candidate'), 'the loss of the primary promotes nothing');

    my $restarted = $t->log_offset;
    $t->stop;
    $t->start(topology => 0);
    ok($t->wait_for_event('decide.verdict', $restarted, verdict => 'down-no-candidate'), 'nor does a tanist that never saw the primary');
    is($c->sql($_, 'SELECT pg_is_in_recovery()'), 't', "$_ still serves reads") for qw(pg3 pg4);

    $c->node('pg3')->append_conf('postgresql.conf', 'max_connections = 110');
    $c->node('pg3')->restart;
    ok($t->wait_for_event('failover.done', $mark, node => 'pg3'), 'a replica takes over once it has the higher value');
};

$t->stop;
done_testing();
