# A session keeps its number while the pool logs in for another writer, however long that takes.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE SEQUENCE number; GRANT ALL ON number TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 } });
$t->start;
my ($first, $second) = ($t->wire, $t->wire);
$t->wait_current;

# After such a call, the writers of the pool keep their connections.
is($first->query('SELECT lastval()')->{error}{C}, '55000', 'a new session has no number');
my $number = $first->value(q(SELECT nextval('number')));

$c->sql('pg1', $_) for 'ALTER SYSTEM SET pre_auth_delay = 2', 'SELECT pg_reload_conf()';
is($second->value(q(SELECT nextval('number'))), $number + 1, 'another session draws the next one');
is($first->value('SELECT lastval()'), $number, 'the first one still has its own');

$t->stop;
done_testing;
