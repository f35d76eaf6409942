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
CREATE FUNCTION matches(a int) RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM big b WHERE b.a = a AND b.a <= 10); END';
CREATE EXTENSION fuzzystrmatch;
CREATE EXTENSION pg_trgm;
CREATE OR REPLACE FUNCTION soundex(text) RETURNS text IMMUTABLE STRICT LANGUAGE C AS './own', 'soundex';
CREATE ROLE boss SUPERUSER LOGIN PASSWORD 'boss-secret';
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

subtest 'a setting that tanist has no name for' => sub {
    my $w = $t->wire;
    alter_system('pg2', 'SET exit_on_error = on');
    becomes($w, $HOUR, "$primary 0", 'the replica serves no reads');
    eventually_ok(sub { read_at($w, $HOUR); faults('replica_settings') =~ /pg2 .*another exit_on_error/ }, 'the console names the setting');
    $t->set('routing', settings_may_differ => 'lc_time, Exit_*')->reload;
    becomes($w, $HOUR, "$replica 0", 'the operator can allow the difference');
    $t->set('routing', settings_may_differ => undef)->reload;
    becomes($w, $HOUR, "$primary 0", 'and take that back');
    alter_system('pg2', 'RESET exit_on_error');
};

subtest 'a module that no backend has loaded' => sub {
    my $set = sub {
        my ($node, $line) = @_;
        $c->node($node)->append_conf('postgresql.conf', $line);
        alter_system($node, 'RESET work_mem');
    };
    $set->(pg1 => "plpgsql.variable_conflict = use_variable\nplpgsql.check_asserts = off");
    $set->(pg2 => "plpgsql.variable_conflict = use_column\nplpgsql.check_asserts = false");
    my $w = $t->wire;
    my %seen;
    poll_until(sub { $seen{ read_at($w, 'matches(3)') }++; faults('replica_settings') =~ /another plpgsql.variable_conflict/ });
    is_deeply([ keys %seen ], ["$primary 1"], "reads have the primary's answer");
    $set->(pg2 => 'plpgsql.variable_conflict = USE_VARIABLE');
    becomes($w, 'matches(3)', "$replica 1", 'the replica serves with the same values, although only the primary has loaded the module');
};

# These are what init, Patroni and tuning tools write for one host.
subtest 'settings that rightly differ between hosts' => sub {
    my $conf = $c->node('pg2')->data_dir . '/postgresql.conf';
    copy($conf, "$conf.kept") or die "copy: $!\n";
    $c->node('pg2')->append_conf('postgresql.conf', <<'END');
application_name = pg2
default_transaction_read_only = on
synchronous_commit = local
wal_sender_timeout = 7s
wal_compression = on
tcp_keepalives_idle = 7
tcp_user_timeout = 7000
password_encryption = md5
log_statement = ddl
log_min_duration_statement = 7s
track_io_timing = on
idle_in_transaction_session_timeout = 7h
statement_timeout = 7h
effective_cache_size = 77GB
effective_io_concurrency = 77
maintenance_work_mem = 77MB
temp_buffers = 7MB
max_stack_depth = 1MB
random_page_cost = 1.7
default_statistics_target = 77
max_parallel_workers = 7
max_parallel_workers_per_gather = 7
max_parallel_maintenance_workers = 7
jit = off
session_preload_libraries = auto_explain
auto_explain.log_min_duration = 7s
cnpg.host_name = pg2
END
    alter_system('pg2', q(SET work_mem = '7MB'));
    $t->console('RECONNECT');
    becomes($t->wire('app', user => $_), $HOUR, "$replica 0", "the replica serves $_") for qw(app boss);
    rename "$conf.kept", $conf or die "rename: $!\n";
    alter_system('pg2', 'RESET work_mem');
};

# No probe comes by itself, so only the reads can find out.
subtest 'the first read after a reload' => sub {
    my $w = $t->wire;
    my $with_own = run($t->wire, q(SET timezone = 'America/Lima'));    # Its reads find out when the nodes are equal again.
    my %first = (
        'a lone read'         => sub { read_at($w, $HOUR) },
        'a read with a Flush' => sub {
            $w->send_raw(Wire::parse('', "SELECT here(), $HOUR") . Wire::bind('', '') . Wire::execute('') . Wire::flush());
            my ($row) = grep { $_->[0] eq 'D' } $w->read_until('CE');
            $w->send_raw(Wire::sync());
            $w->read_until('Z');
            return join ' ', unpack 'x2 N/a N/a', $row->[1];
        },
        map { my $begin = $_; ($begin => sub { my $seen = read_at(run($w, $begin), $HOUR); run($w, 'COMMIT'); $seen }) }
            'BEGIN READ ONLY', 'BEGIN READ ONLY, ISOLATION LEVEL REPEATABLE READ');
    $t->set('cluster prod', check_interval => '1min')->reload;
    for my $case ([ 'pg1', 9 ], [ 'pg2', 0 ]) {
        my ($node, $hour) = @$case;
        for my $shape (sort keys %first) {
            poll_until(sub { read_at($with_own, $HOUR); $first{$shape}->() eq "$replica 0" });
            alter_system($node, q(SET timezone = 'Asia/Tokyo'));
            is($first{$shape}->(), "$primary $hour", "$node: $shape");
            alter_system($node, 'RESET timezone');
        }
    }
    poll_until(sub { read_at($with_own, $HOUR); read_at(run($w, 'ROLLBACK', 'BEGIN READ ONLY, ISOLATION LEVEL REPEATABLE READ'), $HOUR) eq "$replica 0" });
    alter_system('pg2', q(SET work_mem = '7MB'));
    is(read_at($w, $HOUR), "$replica 0", 'a report outlasts a reload that changes no answer');
    alter_system('pg2', q(SET timezone = 'Asia/Tokyo'));
    is($w->query("SELECT $HOUR")->{error}{C}, '40001', "and fails rather than use its replica's new time zone");
    alter_system('pg2', "RESET $_") for qw(timezone work_mem);
    run($w, 'ROLLBACK');
    $t->set('cluster prod', check_interval => undef)->reload;
    becomes($w, $HOUR, "$replica 0", 'equal nodes serve again');
};

subtest 'a database whose name another one has got' => sub {
    my $make = sub {
        my ($name, $label) = @_;
        $c->sql('pg1', $_) for "CREATE DATABASE $name", "ALTER DATABASE $name SET default_transaction_isolation = 'read committed'";
        $c->sql('pg1', "CREATE VIEW label AS SELECT '$label'::text AS name; GRANT SELECT ON label TO PUBLIC", $name);
    };
    $make->(shop => 'old');
    $make->(next_shop => 'new');
    $c->sql('pg1', 'CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS $$SELECT inet_server_port()$$', $_) for qw(shop next_shop);
    $c->wait_catchup;
    my $lax = run($t->wire('shop', user => 'boss'), 'SET tanist.consistency = eventual');
    becomes($lax, 'name FROM label', "$replica old", 'the replica serves the first database');
    $lax->terminate;
    $c->pause_replay('pg2');
    run($t->wire('app', user => 'boss'), 'ALTER DATABASE shop RENAME TO old_shop', 'ALTER DATABASE next_shop RENAME TO shop');
    $lax = run($t->wire('shop', user => 'boss'), 'SET tanist.consistency = eventual');
    my %seen;
    poll_until(sub { $seen{ read_at($lax, 'name FROM label') }++; $seen{"$replica old"} || faults('replica_settings') =~ /another database/ });
    my $w = $t->wire('shop', user => 'boss');
    my $confined = run($t->wire('shop', user => 'boss'), 'SET tanist.consistency = eventual', 'SET tanist.route = replica');
    $confined->send_message('Q', Wire::cstr('SELECT name FROM label'));
    ok($confined->silent_for(0.3), 'a session that is confined to replicas waits');
    $c->resume_replay('pg2');
    is($confined->result->{rows}[0][0], 'new', 'and then reads the new database');
    poll_until(sub { $seen{ read_at($w, 'name FROM label') }++; $seen{"$replica new"} });
    is_deeply([ sort keys %seen ], [ sort "$primary new", "$replica new" ], 'no answer comes from the renamed database');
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

subtest 'a user for whom the primary has never had room' => sub {
    $c->sql('pg1', q(CREATE ROLE late LOGIN PASSWORD 'late-secret' CONNECTION LIMIT 1));
    $c->wait_catchup;
    alter_system('pg2', q(SET timezone = 'Asia/Tokyo'));
    my $direct = Wire->connect(host => '127.0.0.1', port => $primary, database => 'app', user => 'late', password => 'late-secret');
    my $w      = $t->wire('app', user => 'late');
    $w->send_message('Q', Wire::cstr("SELECT here(), $HOUR"));
    ok($w->silent_for(1), 'the read waits');
    $direct->terminate;
    is("@{ $w->result->{rows}[0] }", "$primary 0", "and has the primary's time zone");
    alter_system('pg2', 'RESET timezone');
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

# Replication is asynchronous, so reads at the default level would wait for the primary.
subtest 'without a primary' => sub {
    my $w = run($t->wire, 'SET tanist.consistency = session');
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
