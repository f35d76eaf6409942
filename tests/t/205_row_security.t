# Policies, views and functions that ask for a custom setting are read on replicas, with the answer of the primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Routes qw(role_of wait_catalog);
use Test::More;

# run() executes a command that it does not spell out, and is to pin no session.
Tanist->always(routing => { stateless_functions => 'run' });

my $c = TanistCluster->new(replicas => 1);
$c->node('pg1')->append_conf('postgresql.conf', "site.name = 'a'");
$c->node('pg1')->reload;
$c->poll_sql('pg1', q(SELECT current_setting('site.name', true) = 'a'));

my %portable = (
    by_policy   => q(tenant = current_setting('app.tenant', true)),
    long_name   => q(tenant = current_setting('request.jwt.claims.tenant_of_the_user', true)),
    by_function => 'tenant = tenant()',
    by_subquery => 'tenant IN (SELECT tenant FROM by_policy)',
    by_default  => q(tenant = current_setting('app.region')),
    unset       => q(current_setting('app.tenant', true) IS NULL));
my %of_node = (
    built_in      => q(current_setting('transaction_read_only') = 'off'),
    in_file       => q(tenant = current_setting('site.name', true)),
    file_function => 'tenant = site()',
    file_subquery => 'tenant IN (SELECT tenant FROM in_file)',
    computed      => q(current_setting('transaction_' || 'read_only') = 'off'),
    mixed         => q(tenant = current_setting('app.tenant', true) AND current_setting('transaction_read_only') = 'off'));
my %policies = (%portable, %of_node);
$c->sql('pg1', join('', map { <<"SQL" } sort keys %policies), 'app');
CREATE TABLE $_ AS SELECT unnest('{a,b}'::text[]) AS tenant;
ALTER TABLE $_ ENABLE ROW LEVEL SECURITY;
SQL
$c->sql('pg1', <<'SQL' . join('', map { "CREATE POLICY p ON $_ USING ($policies{$_});" } sort keys %policies), 'app');
ALTER DATABASE app SET app.region = 'b';
CREATE FUNCTION tenant() RETURNS text LANGUAGE sql STABLE AS $$ SELECT current_setting('app.tenant', true) $$;
CREATE FUNCTION site() RETURNS text LANGUAGE sql STABLE AS $$ SELECT current_setting('site.name', true) $$;
CREATE FUNCTION count_unset() RETURNS int8 LANGUAGE sql STABLE AS 'SELECT count(*) FROM unset';
CREATE FUNCTION enter(t text) RETURNS text LANGUAGE sql AS $$ SELECT set_config('app.tenant', t, true) $$;
CREATE FUNCTION enter_dynamic(t text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE format('SET LOCAL app.tenant = %L', t); END $$;
CREATE FUNCTION claim() RETURNS bool LANGUAGE sql AS 'SELECT pg_try_advisory_xact_lock(1)';
CREATE FUNCTION run(q text, OUT r text) LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'SELECT ' || q INTO r; END $$;
CREATE ROLE visitor ROLE app;
CREATE TABLE note (author text);
ALTER TABLE note OWNER TO app, ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON note USING (author = current_setting('claims.user', true));
GRANT ALL ON note TO visitor;
CREATE VIEW me AS SELECT current_setting('app.tenant', true);
CREATE VIEW port AS SELECT current_setting('port');
GRANT SELECT ON ALL TABLES IN SCHEMA public TO app;
SQL
$c->wait_catchup;

my $t = Tanist->new(
    cluster  => $c,
    settings => { 'pool *' => { pool_size => 2 }, routing => { max_lag => 'off', max_lag_bytes => 0, freshness_wait => '10s' } });
$t->start;
wait_catalog($t, 'app');

# Two tenants and a session without a setting, each with a twin on the primary. They take turns on the same server connections.
my @sessions;
for my $tenant ('a', 'b', undef) {
    my $direct = Wire->connect(host => '127.0.0.1', port => $c->node('pg1')->port, database => 'app', user => 'app', password => 'app-secret');
    my $through = $t->wire;
    if (defined $tenant) {
        $_->query("SET app.tenant = '$tenant'; SET request.jwt.claims.tenant_of_the_user = '$tenant'") for $direct, $through;
    }
    push @sessions, { name => $tenant // 'no tenant', direct => $direct, through => $through };
}

sub check
{
    my ($sql, $role) = @_;
    for my $s (@sessions) {
        is_deeply($s->{through}->extended($sql)->{rows}, $s->{direct}->extended($sql)->{rows}, "$s->{name}: $sql");
        is(role_of($s->{through}, $sql), $role, "on the $role");
    }
    return;
}
check("TABLE $_", 'replica') for 'me', sort keys %portable;
check("SELECT $_", 'replica') for 'tenant()', 'count_unset()', q(current_setting('app.tenant', true));
check("TABLE $_", 'primary') for 'port', sort keys %of_node;
check("SELECT $_", 'primary') for 'site()', q(current_setting('site.name'));
is_deeply([ map { $_->{through}->query('TABLE by_policy')->{rows} } @sessions ], [ [ ['a'] ], [ ['b'] ], [] ], 'each tenant sees its own rows');

my $w = $sessions[0]{through};
$w->query('BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY');
is(role_of($w, 'SELECT 1'), 'replica', 'a transaction with a snapshot on a replica');
$w->send_raw(Wire::parse('', 'TABLE by_function') . Wire::bind('named', '') . Wire::execute('named') . Wire::sync());
is_deeply($w->result->{rows}, [ ['a'] ], 'reads such a table there through a named portal');
$w->query('COMMIT');

subtest 'no setting or hint hides what a function does to the session' => sub {
    my $mark = $t->log_offset;
    $t->set('routing', read_functions => 'set_config, enter, enter_dynamic, claim, run, pg_try_advisory_xact_lock', transaction_reads => 'replica');
    is(($t->reload)[0], 0, 'the entries are accepted');
    like($t->wait_for_event('config.warning', $mark)->{msg}, qr/set_config is ignored/, 'with a warning');
    $t->console('SHOW POOLS');    # each worker answers this after it has taken the settings
    for my $select ('SELECT', 'SELECT /* tanist: replica */') {
        is(role_of($w, "$select $_"), 'primary', "$select $_")
            for q(enter('b')), q(enter_dynamic('b')), 'claim()', q(run('claim()')), 'pg_try_advisory_xact_lock(1)', 'pg_advisory_unlock_all()';
        for my $call (q(set_config('app.tenant', 'b', true)), q(enter('b')), q(enter_dynamic('b')), q{run('ent' || 'er(''b'')')},
            q(set_config(p->>0, p->>1, true) FROM json_array_elements('[["app.tenant", "b"]]') p))
        {
            for my $begin ('BEGIN', 'BEGIN READ ONLY') {
                $w->value($_) for $begin, "$select $call";
                is(join('', map { $w->value("TABLE by_policy $_") } '', '/* tanist: primary */', ''), 'bbb', "$begin; $select $call");
                $w->value('COMMIT');
            }
        }
        $w->value($_) for 'BEGIN', "$select set_config('work_mem', '7MB', true) FROM by_policy";
        is($w->value('SHOW work_mem'), '7MB', "$select: a local setting that depends on a table");
        $w->value('COMMIT');
    }
};

subtest 'dynamic SQL in read_functions' => sub {
    my ($own, $other) = map { $t->wire } 1, 2;
    is(role_of($own, q(SELECT run('1'))), 'replica', 'may use a replica');
    $own->extended('SELECT run($1)', q(set_config('passed.name', 'own', false)));
    for my $hint ('', '/* tanist: primary */') {
        my $show = "SELECT $hint run(\$\$concat(current_setting('passed.' || 'name', true))\$\$)";
        is(join('|', map { $_->value($show) } $other, $own), '|own', "what its parameter sets stays with the session $hint");
    }
};

# As in PostGraphile, the table's owner takes a role for each request. The replica could run that statement, but not the next one.
subtest 'a role that a listed set_config() takes while the replica lags' => sub {
    $t->set('routing', freshness_wait => '1ms')->reload;
    $t->console('SHOW POOLS');
    $c->pause_replay('pg2');
    $t->wire->value(q(INSERT INTO note VALUES ('a'), ('b')));
    for my $user (qw(a b)) {
        my $api = $t->wire;
        $api->value('BEGIN');
        $api->query(qq(SELECT set_config(p->>0, p->>1, true) FROM json_array_elements('[["role", "visitor"], ["claims.user", "$user"]]') p));
        is_deeply($api->query('TABLE note')->{rows}, [ [$user] ], "user $user sees no other's note");
        $api->terminate;
    }
};

ok($t->wait_for_event('config.function.ignored', 0, function => 'enter'), "the log warns of a user's function in read_functions");

$_->terminate for map { @$_{qw(direct through)} } @sessions;
$t->stop;
done_testing();
