# A background check that fails is logged and shown, and its last result is no longer trusted.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', <<'SQL');
CREATE ROLE watcher LOGIN PASSWORD 'watcher-secret' IN ROLE pg_monitor;
CREATE ROLE leaver LOGIN PASSWORD 'leaver-secret';
GRANT SELECT ON pg_authid TO watcher;
CREATE VIEW passwords AS SELECT rolname, rolpassword FROM pg_authid;
GRANT SELECT ON passwords TO watcher;
SQL
my $t = Tanist->new(cluster => $c, settings => {
        'cluster prod' => { monitor    => q('user=watcher password=watcher-secret dbname=postgres') },
        auth           => { auth_query => q('SELECT * FROM public.passwords WHERE rolname = $1') },
        # The WAL stream would have a refused load of the catalog tried again after a second.
        routing        => { wal_stream => 'off' },
        failover       => { mode       => 'follow' },
        tanist         => { workers    => 1 },
        'pool *'       => { server_reset_query_always => 'on', pool_size => 1 },
    });
$t->start;

sub failing { return join ',', map { $_->{check} } $t->console('SHOW FAILED_CHECKS') }
sub login_error { my $w = $t->wire('app', user => $_[0], fail_ok => 1); return $w->{error} ? $w->{error}{C} : '' }

my $app = $t->wire;
$t->wait_current;
is(failing(), '', 'no check fails at first');

subtest 'the query on roles fails' => sub {
    my $leaver = $t->wire('app', user => 'leaver');
    is($leaver->value('SELECT 1'), 1, 'a role has a pooled connection');
    my $mark = $t->log_offset;
    $c->sql('pg1', 'REVOKE SELECT ON pg_db_role_setting FROM PUBLIC');
    like($t->wait_for_event('check.failed', $mark, check => 'roles')->{msg}, qr/permission denied/, 'the error is logged');
    like(failing(), qr/roles/, 'the console shows it');
    like(($t->cli('status'))[1], qr/check roles fails since .*\n  error: permission denied/, 'status shows it');

    $c->sql('pg1', 'ALTER ROLE leaver NOLOGIN');
    eventually_ok(sub { login_error('leaver') eq '28000' }, 'NOLOGIN refuses new logins');
    eventually_ok(sub { ($leaver->query('SELECT 1')->{error}{C} // '') eq '28000' }, 'NOLOGIN stops a connected client');
    is(login_error('app'), '', 'another role logs in');
    is($app->value('SELECT 1'), 1, 'its connected client goes on');
    is(scalar $t->events('check.failed', $mark, check => 'roles'), 1, 'the failure is logged once');

    $c->sql('pg1', 'GRANT SELECT ON pg_db_role_setting TO PUBLIC');
    ok($t->wait_for_event('check.recovered', $mark, check => 'roles'), 'the recovery is logged');
    like(failing(), qr/^(?:server_login)?$/, 'the console shows no failure but the refused logins of that pool');
    eventually_ok(sub { failing() eq '' }, 'and those end with its client');

    $mark = $t->log_offset;
    $c->sql('pg1', q(ALTER ROLE leaver PASSWORD 'changed'));
    ok($t->wait_for_event('roles.changed', $mark, user => 'leaver'), 'a changed password is noticed again');
};

subtest 'auth_query fails' => sub {
    is(login_error('app'), '', 'the verifier is cached');
    $c->sql('pg1', q(REVOKE SELECT ON passwords FROM watcher; ALTER ROLE other PASSWORD 'changed'));
    eventually_ok(sub { login_error('app') ne '' }, 'after a change of roles the cached verifier lets no client in');
    like(($t->cli('status'))[1], qr/check auth_query fails/, 'status shows it');
    $c->sql('pg1', 'GRANT SELECT ON passwords TO watcher');
    is(login_error('app'), '', 'logins work when the query does');
    isnt(login_error("m\xfcller"), '', 'a name that the query cannot take is refused');
    is(failing(), '', 'the console shows no failure');
};

subtest 'the query on the catalog fails' => sub {
    my $mark = $t->log_offset;
    $c->sql('pg1', <<'SQL', 'app');
REVOKE CONNECT ON DATABASE app FROM PUBLIC;
CREATE VIEW sets AS SELECT set_config('work_mem', '7MB', false);
GRANT SELECT ON sets TO app;
SQL
    eventually_ok(sub { $app->query('SELECT no_such_function()'); $t->find_event('check.failed', $mark, check => 'catalog', database => 'app') }, 'the error is logged');
    is(failing(), 'catalog', 'the console shows it');
    my $refusals = () = PostgreSQL::Test::Utils::slurp_file($c->node('pg1')->logfile) =~ /permission denied for database/g;
    is($refusals, 1, 'the refused login is not repeated at once');

    $t->set('pool *', server_reset_query_always => 'off');
    $t->reload;
    $app->value('SELECT * FROM sets');
    is($t->wire->value(q(SELECT setting FROM pg_settings WHERE name = 'work_mem')), 4096, 'what unknown code sets does not reach another session');
    is($app->value('SHOW work_mem'), '7MB', 'it follows its own session');
};

$t->stop;
done_testing();
