# Collations in follow mode, as on a managed service: the monitoring role is no superuser, and one database is closed to it.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Collations;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use HTTP::Tiny;
use Test::More;

my $libs = Collations->new;
my $c    = TanistCluster->new(replicas => 1, seed => 0);
$libs->make_shop($c);
$c->sql('pg1', 'CREATE DATABASE closed');
$c->sql('pg1', q(REVOKE CONNECT ON DATABASE closed FROM PUBLIC; GRANT pg_monitor TO tanist; GRANT SELECT ON pg_authid, pg_shadow TO tanist; ALTER ROLE tanist NOSUPERUSER));
$c->sql('pg1', 'DROP COLLATION IF EXISTS en_us');
$c->wait_catchup;
my $http = PostgreSQL::Test::Cluster::get_free_port();
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'follow' }, http => { port => $http } });
$t->start;

sub health_of_replica { return HTTP::Tiny->new->get("http://127.0.0.1:$http/nodes/pg2/replica")->{status} }

eventually_ok(sub { health_of_replica() == 200 }, 'an equal replica passes its health check');
# A host whose initdb has found a locale has a collation that shows the version.
my $hidden = $c->version < 15 && !$c->sql('pg1', q(SELECT count(*) FROM pg_collation WHERE collprovider = 'c' AND collversion IS NOT NULL));
is(!!(Collations::note_of($t, 'pg1') =~ /version of libc is not compared/), !!$hidden, 'status says so if the version of libc cannot be known');
$c->sql('pg1', q(CREATE COLLATION en_us (locale = 'en_US.UTF-8')));
$c->wait_catchup;

$libs->start($c, 'pg2', 'libc');
eventually_ok(sub { Collations::note_of($t, 'pg2') =~ /libc 2\.99.* no reads of databases closed, shop\./ }, 'a database that cannot be read counts as affected')
  or diag Collations::note_of($t, 'pg2');
is(health_of_replica(), 503, 'the health check fails');
is((grep { $_->{item} =~ /pg2/ } $t->console('EXPLAIN ROUTE (DATABASE shop) SELECT 1'))[0]{value}, 'collation', 'EXPLAIN ROUTE has the reason');

$c->stop('pg1');
$c->promote('pg2');
eventually_ok(sub { Collations::reindex($t) =~ /to libc 2\.99.* in databases closed, shop / }, 'after the promotion by another manager, status asks for a reindex');
$t->restart;
eventually_ok(sub { Collations::reindex($t) =~ /shop/ }, 'also after a restart');
$t->cli('reindexed');
$t->restart;
is(Collations::reindex($t), '', 'but not after the command');

$t->stop;
done_testing();
