# The periodic statements plan nothing, search no settings and scan no roles while nothing changes, and still notice each change.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($top eventually_ok poll_until);
use List::Util qw(sum0);
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => "shared_preload_libraries = pg_stat_statements\npg_stat_statements.track_planning = on");
$c->sql('pg1', 'CREATE EXTENSION pg_stat_statements; GRANT pg_monitor TO tanist; GRANT SELECT ON pg_authid, pg_shadow TO tanist');
$c->sql('pg1', 'GRANT EXECUTE ON FUNCTION pg_hba_file_rules, pg_ident_file_mappings TO tanist');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { auth => { auth_hba => 'server' } });
$t->start;
my @clients = map { $t->wire } 1 .. 6;

sub column { my ($name) = @_; return join ' ', map { $_->{$name} // '' } $t->console('SHOW NODES') }

# Returns the plans, the searches of pg_settings and the scans of the roles until the probe, the configuration, the roles and pg_hba.conf
# have each been queried twice.
sub avoidable_work
{
    my $own = q(FROM pg_stat_statements WHERE userid = 'tanist'::regrole);
    $c->sql('pg1', 'SELECT pg_stat_statements_reset()');
    poll_until(
        sub {
            $_->value('SELECT 1') for @clients;
            $c->sql('pg1', "SELECT count(*) $own AND calls >= 2 AND query ~ 'pg_stat_wal_receiver|files_version|fingerprint|before_16'") >= 4;
        });
    my $is_avoidable = q(query ~ 'pg_settings' OR query ~ 'fingerprint' AND shared_blks_hit > 0);
    return $c->sql('pg1', "SELECT sum(plans) + count(*) FILTER (WHERE $is_avoidable) $own AND query !~ 'tanist-peer|tanist-wal'");
}

eventually_ok(sub { avoidable_work() == 0 }, 'the steady state has no plan, no search of pg_settings and no scan of the roles');

my $mark = $t->log_offset;
$c->sql('pg1', q(SET synchronous_commit = off; ALTER ROLE app SET work_mem = '5MB'));
ok($t->wait_for_event('roles.changed', $mark, user => 'app'), 'a changed role is noticed, even after a weak commit');

$c->sql('pg2', 'ALTER SYSTEM SET max_files_per_process = 999; SELECT pg_reload_conf()');
eventually_ok(sub { column('pending_restart') eq ' max_files_per_process' }, 'a reload is noticed, even one that can apply nothing');

my $limit = $c->sql('pg1', q(SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int - 5));
eventually_ok(sub { column('server_limit') eq "$limit $limit" }, 'the pools leave node_headroom free');
$c->sql('pg1', 'ALTER ROLE tanist NOSUPERUSER');
eventually_ok(sub { column('server_limit') eq ($limit - 1) . " $limit" }, 'and one more on the primary for a role without reserved connections');

$_->terminate for @clients;
$t->stop;

# Returns the rows that all steps of the query for pg_hba.conf have read, after the file has grown by this many rules.
sub rows_read
{
    my ($more) = @_;
    append_to_file($c->node('pg1')->data_dir . '/pg_hba.conf', qq(host app "+quoted" 10.0.0.0/8 md5\n) x $more);
    my $sql  = slurp_file("$top/proxy/metadata/queries/hba_files.sql") =~ s/^\\if :maps.*?^\\endif//msr =~ s/^\\.*//mgr;
    my $plan = $c->sql('pg1', "EXPLAIN (ANALYZE, TIMING off, COSTS off) $sql");
    my $rows = 0;
    for my $step (split /\(actual /, $plan) {
        my ($returned, $loops) = $step =~ /^rows=([\d.]+) loops=(\d+)/ or next;
        $rows += $loops * sum0($returned, $step =~ /Rows Removed by [\w ]+: (\d+)/g);
    }
    return $rows;
}

my $usual = rows_read(30);
cmp_ok(rows_read(270), '<', 10 * $usual, 'ten times the rules of pg_hba.conf cost at most ten times the rows');
done_testing();
