# A replica with other settings or files than the primary changes no answer.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use File::Copy qw(copy);
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => 'timezone = UTC', fresh => ['TimeZone']);
my $own_files = $c->node('pg1')->data_dir;
copy($c->sql('pg1', q(SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR')) . '/fuzzystrmatch.so', "$own_files/own.so") or die "copy: $!\n";
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE TABLE big AS SELECT generate_series(1, 100000) AS a;
CREATE VIEW region AS SELECT coalesce(nullif(current_setting('app.region', true), ''), 'none') AS name;
CREATE EXTENSION fuzzystrmatch;
CREATE EXTENSION pg_trgm;
CREATE OR REPLACE FUNCTION soundex(text) RETURNS text IMMUTABLE STRICT LANGUAGE C AS './own', 'soundex';
CREATE ROLE tenant;
GRANT tenant TO other;
GRANT SELECT ON big, region TO PUBLIC;
SQL
$c->wait_catchup;
my ($primary, $replica) = map { $c->node($_)->port } qw(pg1 pg2);

# tanist starts between an ALTER ROLE and its replay.
$c->pause_replay('pg2');
$c->sql('pg1', 'ALTER ROLE other SET role = tenant');
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, routing => { max_lag => 'off' }, failover => { mode => 'manual' } });
$t->start;

my $HOUR   = 'extract(hour FROM to_timestamp(0))::int';
my $REPORT = "$HOUR + 0 * sum(a) FROM big";
sub run { my ($w, @texts) = @_; $w->value($_) for @texts; return $w }
sub read_at { my ($w, $what) = @_; my $r = $w->query("SELECT here(), $what"); return $r->{error} ? $r->{error}{M} : "@{ $r->{rows}[0] }" }
sub faults { my ($check) = @_; return join '', map { $_->{error} } grep { $_->{check} eq $check } $t->console('SHOW FAILED_CHECKS') }
sub becomes { my ($w, $what, $expected, $name) = @_; return eventually_ok(sub { read_at($w, $what) eq $expected }, $name) }

# A new session shows that the postmaster has signalled all the others.
sub alter_system
{
    my ($node, $change) = @_;
    my $before = $c->sql($node, 'SELECT extract(epoch FROM pg_conf_load_time())');
    $c->sql($node, $_) for "ALTER SYSTEM $change", 'SELECT pg_reload_conf()';
    $c->poll_sql($node, "SELECT extract(epoch FROM pg_conf_load_time()) > $before");
    return;
}

subtest 'a default of a role that the replica has not replayed' => sub {
    my $w = run($t->wire('app', user => 'other'), 'SET tanist.consistency = eventual');
    my %seen;
    poll_until(sub { $seen{ read_at($w, 'current_user') }++; faults('replica_settings') =~ /pg2 .*"other" another role/ });
    is_deeply([ keys %seen ], ["$primary tenant"], 'reads use the primary, and the console says why');
    $c->resume_replay('pg2');
    becomes($w, 'current_user', "$replica tenant", 'they return after the replay');
};
$t->wait_current;

subtest 'the time zone of one node' => sub {
    my $w = $t->wire;
    for my $case ([ 'pg1', 9 ], [ 'pg2', 0 ]) {
        my ($node, $hour) = @$case;
        poll_until(sub { grep { read_at(run($w, 'ROLLBACK', 'BEGIN'), $REPORT) eq "$replica 0" } 1 .. 5 });
        alter_system($node, q(SET timezone = 'Asia/Tokyo'));
        is(read_at($w, $REPORT), "$primary $hour", "$node: an open transaction stops lending at once");
        becomes(run($w, 'ROLLBACK'), $HOUR, "$primary $hour", 'other reads follow');
        is(read_at(run($w, 'ROLLBACK', "BEGIN READ ONLY$_"), $HOUR), "$primary $hour", "READ ONLY$_") for '', ', ISOLATION LEVEL REPEATABLE READ';
        becomes(run($t->wire, q(SET timezone = 'America/Lima')), $HOUR, "$replica 19", 'a session with its own value uses the replica');
        is(read_at(run($t->wire, 'SET tanist.route = replica'), $HOUR), "$replica " . (9 - $hour), 'so does one that asks for it');
        alter_system($node, 'RESET timezone');
        becomes(run($w, 'ROLLBACK'), $HOUR, "$replica 0", 'equal nodes serve again');
    }
    ok((grep { $_->{reason} eq 'settings' } $t->console('SHOW PRIMARY_READS')), 'SHOW PRIMARY_READS has the reason');
};

subtest 'a custom setting, and one for speed' => sub {
    my $w = $t->wire;
    becomes($w, 'name FROM region', "$replica none", 'a view reads the setting on the replica');
    alter_system('pg2', q(SET work_mem = '17MB'));
    $c->node('pg2')->append_conf('postgresql.conf', 'app.region = west');
    $c->node('pg2')->reload;
    becomes($w, 'name FROM region', "$primary none", 'but not once its files have another value');
    $c->node('pg2')->append_conf('postgresql.conf', q(app.region = ''));
    $c->node('pg2')->reload;
    becomes($w, 'name FROM region', "$replica none", 'work_mem may differ');
};

subtest 'two spellings of one value' => sub {
    my $w     = $t->wire;
    my $match = q('tree' % 'trees');
    my %spellings = ('pg_trgm.similarity_threshold' => [ '0.50', '.5' ], search_path => [ '"$user", public', '"$user",public' ], timezone => [ 'UTC', 'Etc/UTC' ]);
    for my $node (0, 1) {
        $c->node('pg' . ($node + 1))->append_conf('postgresql.conf', join "\n", map { "$_ = '$spellings{$_}[$node]'" } sort keys %spellings);
        alter_system('pg' . ($node + 1), 'RESET work_mem');
    }
    $t->wait_current;
    becomes($w, $match, "$replica t", 'the replica serves');
    $c->node('pg2')->append_conf('postgresql.conf', 'pg_trgm.similarity_threshold = 0.99');
    alter_system('pg2', 'RESET work_mem');
    becomes($w, $match, "$primary t", 'but not with another value');
    $c->node('pg2')->append_conf('postgresql.conf', 'pg_trgm.similarity_threshold = 5.0e-1');
    alter_system('pg2', 'RESET work_mem');
    becomes($w, $match, "$replica t", 'it serves again, with the module loaded');
};

subtest 'a reload while the primary has no free connection' => sub {
    my $w = $t->wire;
    $t->set('tanist', max_user_connections => 1)->reload;
    my $job = run($t->wire, 'BEGIN', 'SELECT txid_current()');
    $c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE usename = 'app'));
    my $reload = sub {
        my ($name, $value) = @_;
        alter_system('pg1', "SET $name = '$value'");
        poll_until(sub { grep { ($_->{differs} // '') =~ /\Q$value/ } $t->console('SHOW NODES') });
        $t->console('SHOW CLIENTS');    # Each worker answers this after it has taken the topology.
    };
    $reload->(temp_file_limit => '777777');
    is(read_at($w, $HOUR), "$replica 0", 'reads go on if the reload has changed nothing for them');
    $c->node('pg1')->append_conf('postgresql.conf', 'app.region = east');
    $reload->(temp_file_limit => '888888');
    $w->send_message('Q', Wire::cstr('SELECT here(), name FROM region'));
    ok($w->silent_for(1), 'otherwise they wait for the primary');
    run($job, 'COMMIT');
    is("@{ $w->result->{rows}[0] }", "$primary east", 'and have the new value');
    $c->node('pg1')->append_conf('postgresql.conf', q(app.region = ''));
    alter_system('pg1', 'RESET ALL');
    $t->set('tanist', max_user_connections => undef)->reload;
    becomes($w, $HOUR, "$replica 0", 'equal nodes serve again');
};

subtest 'a transaction that has begun before an ALTER ROLE' => sub {
    my $w = run($t->wire, 'BEGIN READ ONLY');
    run($t->wire, q(ALTER ROLE app SET timezone = 'Asia/Tokyo'));
    becomes($t->wire, $HOUR, "$replica 9", 'new sessions have the new default');
    is(read_at($w, $HOUR), "$primary 0", 'the transaction keeps that of its backend');
    run($w, 'COMMIT', 'ALTER ROLE app RESET timezone');
};

subtest 'a library that only the primary has' => sub {
    my $w = $t->wire;
    my %seen;
    poll_until(sub { $seen{ read_at($w, q(soundex('tree'))) }++; faults('replica_files') });
    is_deeply([ keys %seen ], ["$primary T600"], 'the read runs again on the primary');
    like(($t->cli('status'))[1], qr/node pg2: .*own/, 'status names the node');
};

subtest 'without a primary' => sub {
    my $w = $t->wire;
    becomes($w, $HOUR, "$replica 0", 'the nodes are equal');
    $t->wait_current;
    my $mark = $t->log_offset;
    $c->stop('pg1');
    $t->wait_for_event('node.down', $mark, node => 'pg1');
    $t->set('failover', client_hold => '200ms')->reload;
    becomes($w, $HOUR, "$replica 0", 'reads go on');
    alter_system('pg2', q(SET timezone = 'Asia/Tokyo'));
    becomes($w, $HOUR, 'no node may serve this read now', 'its last values count');
};

$t->stop;
done_testing;
