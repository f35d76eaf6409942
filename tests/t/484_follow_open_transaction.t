# Follow mode: a transaction that is open on the old primary when another node is promoted is ended, not drained.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
Load->prepare($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'follow', drain_timeout => '100s' } });
$t->start;

my $open = $t->wire;
$open->query($_) for 'BEGIN', q(INSERT INTO load.rows VALUES ('open', 1));
$c->promote('pg2');
ok(poll_until(sub { (($t->console('SHOW CLUSTERS'))[0]{writer} // '') eq 'pg2' }), 'the new primary is the writer before drain_timeout');
is($open->query('COMMIT')->{error}{C}, '08006', 'the transaction does not commit');
is($c->sql('pg1', 'SELECT count(*) FROM load.rows', 'app'), 0, 'the old primary lacks its row');

$t->stop;
done_testing();
