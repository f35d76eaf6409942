# After a start without the journal that finds no primary, status says which node was the primary last.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeRepair;
use Readiness;
use TanistCluster;
use Test::More;

# The last primary is neither the first node nor the first primary.
my $c = TanistCluster->new(replicas => 2, slots => 0);
$c->wait_catchup;
$c->stop('pg1');
$c->promote('pg3');
$c->sql('pg3', $_) for 'ALTER SYSTEM RESET primary_conninfo', 'CHECKPOINT';
$c->node('pg3')->append_conf('postgresql.conf', "primary_conninfo = ''");
$c->stop('pg2');
$c->follow('pg2', 'pg3');
$c->start('pg2');
$c->wait_catchup;
$c->stop($_) for qw(pg3 pg2);

my $r = NodeRepair->new($c);
my $t = Readiness::daemon(cluster => $c);
$t->start(topology => 0);
sub last_primary { return Readiness::cluster($t)->{last_primary} }

subtest 'no node answers' => sub {
    Readiness::prints($t, qr/the nodes do not show which one was the last primary/, 'tanist does not guess');
    is(last_primary(), undef, 'the column is empty');
};

subtest 'a replica answers' => sub {
    $c->start('pg2');
    Readiness::prints($t, qr/pg3 was the primary last, as the replicas' primary_conninfo shows\. But pg1 does not answer/, 'its primary is named');
    like(Readiness::cluster($t)->{advice}, qr/^pg3 does not answer/, 'the advice is about that node');
};

subtest 'node_command reads the data directories' => sub {
    $c->stop('pg2');
    $t->stop;
    $t->set(failover => node_command => $r->command)->start(topology => 0);
    Readiness::prints($t, qr/pg3 was the primary last, as its data directory shows no node answers/, 'the newer of two primaries is named');
    is(last_primary(), 'pg3', 'the column');
    is($r->calls, '', 'nothing was started');
    $t->stop;
};

subtest 'every node is in recovery' => sub {
    $c->node('pg3')->set_standby_mode;
    $c->follow('pg1', 'pg2');
    $c->start($_) for qw(pg3 pg2 pg1);
    $t->set(failover => node_command => undef)->start(topology => 0);
    Readiness::prints($t, qr/pg3 was the primary last, .* It is in recovery now/, 'the root of the cascade is named');
    is(($t->cli('status'))[0], 6, 'status ends with 6');
};

$t->stop;
done_testing();
