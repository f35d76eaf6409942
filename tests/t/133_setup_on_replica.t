# The last attempt at a session's setup needs a new server connection, and a new connection to a replica waits for a sample first.
# The request must get that connection afterwards.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Routes qw(wait_catalog);
use Test::More;

my $c = TanistCluster->new(replicas => 1);

# Only the replica has the module, so the primary accepts any value for its setting.
$c->sql('pg2', 'ALTER SYSTEM SET shared_preload_libraries = auto_explain');
$c->stop('pg2', 'fast');
$c->start('pg2');

# One worker has all connections.
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 } });
$t->start;
wait_catalog($t, 'app');

# A third attempt follows only if other sessions have used the first two connections.
my @others = map { $t->wire } 1 .. 3;
for my $sql ('SET tanist.route = replica', 'BEGIN READ ONLY', 'SELECT 1', 'COMMIT') {
    $_->value($sql) for @others;
}

my $w = $t->wire;
$w->value($_) for q(SET auto_explain.log_level = 'log'), 'SET tanist.route = replica';
is($w->query('SELECT 1')->{error}{C}, '42501', 'a setting that every connection refuses gives its error, and no timeout');

$t->stop;
done_testing();
