# Code that a direct migration has just changed leaves nothing to another session, and its own session loses nothing. That holds with a
# WAL stream, with one that stands still, and without one.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Traffic;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
my $traffic = Traffic->new($c->node('pg1')->port);

sub function
{
    my ($name, $body, $kind) = @_;
    return "CREATE OR REPLACE FUNCTION $name(who text) RETURNS text " . ($kind // '') . " LANGUAGE plpgsql AS \$\$ BEGIN $body; RETURN who; END \$\$;";
}
my $QUIET = function('sign_in', 'NULL') . function('greet', 'NULL') . function('looks', 'NULL', 'STABLE') . <<'SQL';
DROP TRIGGER IF EXISTS locks ON visits;
CREATE OR REPLACE VIEW banner AS SELECT 'quiet'::text AS a;
SQL
$c->sql('pg1', <<"SQL", 'app');
CREATE SCHEMA acme AUTHORIZATION app;
CREATE ROLE clerk ROLE app;
SET ROLE app;
CREATE TABLE visits (n int); CREATE TYPE pair AS (a int);
CREATE FUNCTION locks() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_lock(7); RETURN NEW; END';
$QUIET
SQL

my $t;
sub migrate  { my ($sql) = @_; $c->sql('pg1', $sql, 'app'); $c->wait_catchup; return }
sub pins     { return join ' ', map { "$_->{pin}:$_->{pin_function}" } $t->console('SHOW PINS') }
sub sqlstate { my ($r) = @_; return $r->{error} ? $r->{error}{C} : 'none' }
sub schema   { my ($w) = @_; return $w->value('SELECT current_schema') }

# Runs the code with two new sessions, which have taken turns on one backend since the catalog was last loaded.
sub with_sessions
{
    my ($is_stalled, $code) = @_;
    my @sessions = map { $t->wire('app', parameters => { application_name => 'shop' }) } 1, 2;
    $sessions[0]->value($QUIET);
    $t->wait_current;
    $_->query('INSERT INTO visits VALUES (1)') for @sessions, @sessions;
    my $sender = $is_stalled && ($c->sql('pg1', q(SELECT pid FROM pg_stat_replication WHERE application_name LIKE 'tanist-wal %')) || die "no stream\n");
    TestEnv::suspend($sender) if $sender;
    my $done = eval { $code->(@sessions); 1 };
    kill 'CONT', $sender if $sender;
    die $@ if !$done;
    $_->terminate for @sessions;
    poll_until(sub { !grep { $_->{database} eq 'app' } $t->console('SHOW CLIENTS') }) or die "clients are left\n";
    return;
}

sub check_settings
{
    my ($user, $stranger) = @_;
    migrate(function('sign_in', q(PERFORM set_config('search_path', who || ', public', false), set_config('shop.tenant', who, false))));
    $user->query(q(SELECT sign_in('acme')));
    is(schema($stranger), 'public', 'a changed function sets nothing for a stranger');
    is($user->value(q(SELECT current_schema || current_setting('shop.tenant'))), 'acmeacme', 'its own session keeps both settings');
    return;
}

sub check_view
{
    my ($user, $stranger) = @_;
    migrate(q(CREATE OR REPLACE VIEW banner AS SELECT set_config('search_path', 'acme, public', false) AS a));
    $user->query('BEGIN; SELECT * FROM banner; COMMIT');
    is($stranger->value('BEGIN; ROLLBACK; SELECT current_schema'), 'public', 'nor does a changed view, even behind a rollback');
    return;
}

# The stranger's transaction begins on the backend before it is known that the proof is missing.
sub check_local_tenant
{
    my ($user, $stranger) = @_;
    my @begin = ('BEGIN', q(SELECT set_config('shop.tenant', 'own', true)));
    for my $w (($stranger, $user) x 3) { $w->query($_) for @begin, 'COMMIT' }
    migrate(q(CREATE OR REPLACE VIEW banner AS SELECT set_config('search_path', 'acme, public', false) AS a));
    $user->query('/* tanist: primary */ SELECT * FROM banner');
    my $set = (map { $stranger->query($_) } @begin)[-1];
    is_deeply([ @$set{qw(rows status)} ], [ [ ['own'] ], 'T' ], 'a transaction that begins with its tenant gets one answer');
    is($stranger->value(q(/* tanist: primary */ SELECT current_schema || current_setting('shop.tenant'))), 'publicown', 'and only its own settings');
    is(sqlstate($stranger->query('COMMIT')), 'none', 'and commits');
    return;
}

sub check_short_reset
{
    my ($setting, @sessions) = @_;
    my $read = '/* tanist: primary */ SELECT count(*) FROM visits';
    my $sent;
    $_->query($setting) for @sessions;
    # A new catalog causes one longer reset.
    my $is_short = sub { $traffic->take; $_->query($read) for @sessions; $sent = $traffic->take; @{ $sent->{statements} } == 2 * 3 };
    eventually_ok($is_short, "after $setting, a reset takes two statements") or diag(explain($sent));
    is($sent->{round_trips}, 2, 'and no round trip');
    return $sessions[0]->value(q(SELECT concat_ws('|', current_user, current_setting('application_name'), current_setting('shop.tenant', true))));
}

# Each has the code that leaves it, and a query that counts it on the backend.
my %LEFTOVERS = (
    'lock'    => [ 'PERFORM pg_advisory_lock(8)', q(pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()) ],
    'table'   => [ 'CREATE TEMP TABLE left_over (n int)', q(pg_class WHERE relname = 'left_over' AND pg_table_is_visible(oid)) ],
    'cursor'  => [ q(EXECUTE 'DECLARE c CURSOR WITH HOLD FOR SELECT 1'), 'pg_cursors WHERE is_holdable' ],
    'channel' => [ 'LISTEN left_over', 'pg_listening_channels()' ],
    'prepared statement' => [ q(EXECUTE 'PREPARE left_over AS SELECT 1'), 'pg_prepared_statements WHERE from_sql' ],
);

sub count_leftovers { my ($w, $kind) = @_; return $w->value("/* tanist: primary */ SELECT count(*) FROM $LEFTOVERS{$kind}[1]") }

sub check_leftovers
{
    my ($is_stalled) = @_;
    for my $kind (sort keys %LEFTOVERS) {
        with_sessions($is_stalled, sub {
            my ($user, $stranger) = @_;
            migrate(function('leaves', $LEFTOVERS{$kind}[0]) . q(CREATE OR REPLACE VIEW banner AS SELECT leaves('left') AS a));
            is($user->value('/* tanist: primary */ SELECT * FROM banner'), 'left', "a changed view leaves a $kind");
            is(count_leftovers($stranger, $kind), 0, 'which a stranger does not get');
        });
    }
    return;
}

sub check_rollback
{
    my ($user, $stranger) = @_;
    migrate(q(CREATE OR REPLACE VIEW banner AS SELECT pg_try_advisory_lock(8)::text AS a));
    $user->query($_) for 'BEGIN', '/* tanist: primary */ SELECT * FROM banner', 'ROLLBACK';
    is(count_leftovers($stranger, 'lock'), 0, 'a lock that outlasts a rollback reaches no stranger');
    return;
}

sub check_own_leftovers
{
    my ($user, $stranger) = @_;
    migrate(function('sign_in', join ';', map { $LEFTOVERS{$_}[0] } 'channel', 'prepared statement'));
    $user->query(q(SELECT sign_in('a')));
    is(count_leftovers($stranger, $_), 0, "a stranger lacks the $_ of a changed function") for 'channel', 'prepared statement';
    is(count_leftovers($user,     $_), 1, "its caller keeps the $_") for 'channel', 'prepared statement';
    return;
}

# The stream shows the migration, and the lock keeps the next catalog from loading.
sub check_known_change
{
    my ($user, $stranger) = @_;
    my $blocker = Wire->connect(host => '127.0.0.1', port => $c->node('pg1')->port, database => 'app', user => 'tanist', password => 'tanist-secret');
    $blocker->value('BEGIN; LOCK pg_extension');
    migrate(function('leaves', $LEFTOVERS{lock}[0]) . q(CREATE OR REPLACE VIEW banner AS SELECT leaves('left') AS a));
    my $keeps = sub { $user->query('/* tanist: primary */ SELECT * FROM banner'); pins() eq 'advisory-lock:' };
    eventually_ok($keeps, 'a read keeps the lock of a changed view before the catalog has it');
    is(count_leftovers($stranger, 'lock'), 0, 'a stranger lacks it');
    $blocker->terminate;
    return;
}

sub check_pin
{
    my ($user, $stranger) = @_;
    migrate(function('sign_in', 'RETURN pg_backend_pid()'));
    my $pid = $user->value(q(SELECT sign_in('acme')));
    isnt($stranger->value('SELECT pid FROM pg_stat_activity WHERE pid = pg_backend_pid()'), $pid, 'a function that has begun to pin keeps its backend');
    $stranger->query(q(SELECT greet('a')));
    eventually_ok(sub { pins() eq 'function:sign_in' }, 'the next catalog pins its caller, and nobody else') or diag(pins());
    is($user->value(q(SELECT sign_in('acme'))), $pid, 'it is still the same backend');
    return;
}

sub check_harmless
{
    my ($user) = @_;
    my $backend = 'BEGIN; SELECT pid FROM pg_stat_activity WHERE pid = pg_backend_pid(); COMMIT';
    migrate(function('greet', q(EXECUTE 'SELECT 1')));
    $user->query(q(SELECT greet('a')));
    my $pid = $user->value($backend);
    eventually_ok(sub { pins() eq '' }, 'a harmless change ends as no pin');
    ok((grep { $_->{remote_pid} == $pid } $t->console('SHOW SERVERS')), 'and costs no backend');
    return;
}

sub check_lock
{
    my ($user) = @_;
    poll_until(sub { $user->value(q(SELECT looks('a'))); $user->value('SHOW tanist.node') eq 'pg2' }) or die "no read uses the replica\n";
    migrate(function('looks', 'PERFORM pg_advisory_xact_lock(1); RETURN pg_is_in_recovery()', 'STABLE'));
    my $first = $user->query(q(SELECT looks('a')));
    ok(sqlstate($first) eq '40001' || $first->{rows}[0][0] eq 'false', 'a function that has begun to take a lock does not succeed on a replica');
    is($user->value(q(SELECT looks('a'))), 'false', 'its next call runs on the primary');
    return;
}

sub start
{
    my (%routing) = @_;
    $t = Tanist->new(cluster => $c, settings => {
            tanist => { workers => 1 }, 'pool *' => { pool_size => 3 }, 'node pg1' => { port => $traffic->port }, routing => \%routing });
    $t->start;
    return;
}

start();
for my $is_stalled (0, 1) {
    subtest $is_stalled ? 'the stream stands still' : 'with the stream' => sub {
        with_sessions($is_stalled, $_) for \&check_settings, \&check_view, \&check_local_tenant, \&check_pin, \&check_lock;
    };
}
subtest 'other state than settings, while the stream stands still' => sub { check_leftovers(1) };
subtest 'the catalog is known to be outdated' => sub { with_sessions(0, \&check_known_change) };
subtest 'a composite type changes' => sub {
    with_sessions(0, sub {
        my $mark = $t->log_offset;
        migrate('ALTER TYPE pair ADD ATTRIBUTE b int');
        ok(TestEnv::true_within(sub { $t->find_event('catalog.loaded', $mark) }, 25), 'the catalog is loaded before its periodic check');
    });
};
$t->stop;

start(wal_stream => 'off');
subtest 'without the stream' => sub {
    with_sessions(0, $_) for \&check_settings, \&check_view, \&check_pin, \&check_harmless, \&check_lock, \&check_rollback, \&check_own_leftovers;
    check_leftovers(0);
    with_sessions(0, sub {
        my ($user) = @_;
        migrate('CREATE TRIGGER locks BEFORE INSERT ON visits FOR EACH ROW EXECUTE FUNCTION locks()');
        $user->query('INSERT INTO visits VALUES (2)');
        is(pins(), 'advisory-lock:', 'the lock of a new trigger stays with its session');
    });
    with_sessions(0, sub {
        my (@sessions) = @_;
        is(check_short_reset(q(SET shop.tenant = 'a'), @sessions), 'app|shop|a', 'the session has its tenant');
        is(check_short_reset(q(SET shop.tenant = ''),  @sessions), 'app|shop|',  'it has an empty tenant');
        is(check_short_reset('SET ROLE clerk',         @sessions), 'clerk|shop|', 'it has its role');
        $sessions[1]->query('RESET ROLE');
        $sessions[0]->query('/* tanist: primary */ SELECT count(*) FROM visits');
        is($sessions[1]->value('/* tanist: primary */ SELECT current_user'), 'app', 'which the other session does not get');
    });
};
$t->stop;

migrate('REVOKE ALL ON pg_depend FROM PUBLIC; GRANT SELECT ON pg_depend TO tanist');
start(wal_stream => 'off');
subtest 'a role may not look for leftovers' => sub {
    with_sessions(0, \&check_view);
    is(scalar(() = $t->events('server.setup.failed', 0)), 0, 'no reset fails for that');
};
$t->stop;
done_testing();
