# Servers that refuse the WAL functions, as Aurora is reported to do, are served from their primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

# The functions fail only in the database app, because the test library needs them in postgres.
my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t AS SELECT 0 AS a;
GRANT ALL ON t TO app;
CREATE PROCEDURE refuse(pattern text, code text) LANGUAGE plpgsql SET allow_system_table_mods = on AS $$
DECLARE
    f record;
    receiver text := pg_get_viewdef('pg_stat_wal_receiver');
BEGIN
    FOR f IN SELECT oid, proname FROM pg_proc WHERE proname ~ pattern LOOP
        EXECUTE format('ALTER FUNCTION %I RENAME TO %I', f.proname, 'real_' || f.proname);
        EXECUTE format('CREATE FUNCTION pg_catalog.%I(%s) RETURNS %s LANGUAGE plpgsql AS %L', f.proname, pg_get_function_arguments(f.oid),
            pg_get_function_result(f.oid), format('BEGIN RAISE %L USING errcode = %L; END', 'no WAL here', code));
    END LOOP;
    EXECUTE 'CREATE OR REPLACE VIEW pg_catalog.pg_stat_wal_receiver AS ' || receiver;
END $$;
CALL refuse('^pg_current_wal', '55000');
SQL
$c->wait_catchup;

my $t = Tanist->new(cluster => $c, settings => { 'cluster prod' => { monitor => "'user=tanist password=tanist-secret dbname=app'" } });

sub cluster  { return ($t->console('SHOW CLUSTERS'))[0] }
sub refusals { return scalar(() = join('', map { slurp_file($_->logfile) } $c->nodes) =~ /ERROR: .*no WAL here/g) }

sub wait_probes
{
    my %wanted = map { $_->{node} => $_->{probes} + 2 } $t->console('SHOW NODES');
    return poll_until(sub { !grep { $_->{probes} < $wanted{ $_->{node} } } $t->console('SHOW NODES') });
}

sub serves_from
{
    my ($primary) = @_;
    poll_until(sub { (cluster()->{writer} // '') eq $primary });
    for my $level (qw(acknowledged global session eventual)) {
        my $w = $t->wire;
        $w->value("SET tanist.consistency = $level");
        my $value = $w->value('UPDATE t SET a = a + 1 RETURNING a');
        is($w->value('TABLE t') . ' ' . $w->value('SHOW tanist.node'), "$value $primary", "level $level reads on $primary");
        $w->terminate;
    }
    return;
}

sub check_service
{
    my $mark = $t->log_offset;
    $t->start(topology => 0);
    serves_from('pg1');
    ok($t->wait_for_event('catalog.loaded', $mark), 'the catalog is loaded');
    is(cluster()->{mode}, 'follow', 'tanist only follows');
    eventually_ok(sub { ($t->cli('status'))[1] =~ s/\s+/ /gr =~ /no WAL positions, so all reads use the primary.*pg2 .*without WAL positions/ },
        'status says why reads stay there');
    # Each new connection of a probe tries the functions again.
    eventually_ok(sub { my $before = refusals(); my $w = $t->wire; $w->value('TABLE t'); wait_probes(); refusals() == $before },
        'the servers log no further errors');
    eventually_ok(sub { !(() = $t->console('SHOW FAILED_CHECKS')) }, 'no check fails');
    return;
}

subtest 'only the primary has no position' => \&check_service;
$t->stop;

$c->sql('pg1', q(CALL refuse('^pg_(last_wal|stat_get_wal_receiver|is_wal_replay|walfile|control_checkpoint|control_recovery)', '0A000')), 'app');
$c->wait_catchup;
subtest 'no node has a position' => \&check_service;
is(($t->cli('check', '--live'))[0], 0, 'check --live passes');

subtest 'the primary restarts' => sub {
    $c->stop('pg1');
    poll_until(sub { !cluster()->{writer} });
    $c->start('pg1');
    serves_from('pg1');
};

subtest 'the service fails over, which no timeline shows' => sub {
    $c->stop('pg1');
    $c->promote('pg2');
    serves_from('pg2');
};

subtest 'a copy that ran beside the primary does not succeed it' => sub {
    $c->start('pg1');
    poll_until(sub { cluster()->{two_primaries} });
    wait_probes();
    $c->stop('pg2');
    poll_until(sub { (cluster()->{writer} // '') ne 'pg2' });
    wait_probes();
    ok(!cluster()->{writer}, 'clients wait');
};

$t->stop;
done_testing();
