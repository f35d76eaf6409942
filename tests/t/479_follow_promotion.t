# Follow mode: the other manager promotes a replica while the old primary still runs. The old primary will be rewound, so it
# takes no write from the moment that tanist has seen the new timeline.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2, slots => 0);
$c->sql('pg1', 'CREATE TABLE t(i int); ALTER TABLE t OWNER TO app', 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'follow' } });
$t->start;
sub cluster { my ($row) = $t->console('SHOW CLUSTERS'); return $row }
sub node { my ($name) = @_; my ($row) = grep { $_->{node} eq $name } $t->console('SHOW NODES'); return $row }

my $client = $t->wire;
is($client->query('INSERT INTO t VALUES (1)')->{error}, undef, 'the old primary takes a write');
$c->wait_catchup;

$c->promote('pg2');
ok($t->wait_for_event('decide.verdict', 0, verdict => 'superseded'), 'a promotion is noticed while pg3 still follows the old primary');
eventually_ok(sub { (cluster()->{writer} // '') !~ /^pg/ }, 'there is no writer');
like(cluster()->{advice}, qr/pg2 is on a newer timeline than pg1/, 'the advice names both');
unlike(node('pg2')->{reason}, qr/old primary/, 'the promoted node is not called an old primary');
isnt(($t->cli('status'))[0], 0, 'status does not end with 0');
$client->send_message('Q', Wire::cstr('INSERT INTO t VALUES (2)'));
poll_until(sub { grep { ($_->{waits_for} // '') ne '' } $t->console('SHOW CLIENTS') });

my $mark = $t->log_offset;
$c->stop('pg2');
$t->wait_for_event('node.down', $mark, node => 'pg2');
is(cluster()->{verdict}, 'superseded', 'the old primary stays out while the new one does not answer');
$c->start('pg2');

# With two nodes, no replica ever says which primary is meant.
$c->stop('pg3');
is($client->result->{error}, undef, 'the write that waited is done once the old primary has no replica');
is(cluster()->{writer}, 'pg2', 'pg2 is the writer');
is($c->sql('pg2', 'SELECT count(*) FROM t', 'app'), '2', 'it has both rows');
is($c->sql('pg1', 'SELECT count(*) FROM t', 'app'), '1', 'the old primary got no write after the promotion');

$t->stop;
done_testing();
