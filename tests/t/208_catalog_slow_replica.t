# The catalog is loaded from the primary if the login to the replica takes longer than tanist waits for a replica.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => 'log_connections = on');
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'manual' } });
$t->start;
$c->sql('pg1', 'CREATE DATABASE fresh OWNER app');
# Only a large catalog is asked of a replica.
$c->sql('pg1',
    q(DO $$ BEGIN FOR i IN 1..8000 LOOP EXECUTE format('CREATE FUNCTION f%s() RETURNS int LANGUAGE sql AS ''SELECT 1''', i); END LOOP; END $$),
    'fresh');
$c->wait_catchup;
# The first catalog always comes from the primary.
my $w = $t->wire('fresh');
$t->wait_current('fresh');

$c->sql('pg2', 'ALTER SYSTEM SET pre_auth_delay = 1');
$c->node('pg2')->reload;
$c->poll_sql('pg2', 'SHOW pre_auth_delay', '1s');

my $mark = $t->log_offset;
$w->query('CREATE TABLE t (i int)');
ok($t->wait_for_event('catalog.loaded', $mark), 'the catalog is loaded');
ok(!$t->find_event('catalog.failed', $mark), 'at the first attempt');
my $logins = () = slurp_file($c->node('pg2')->logfile) =~ /authorized: user=tanist database=fresh/g;
cmp_ok($logins, '<=', 1, 'the replica is not tried again');
$w->terminate;
$t->stop;
done_testing();
