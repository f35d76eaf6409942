# The storage of the primary hangs: queries are answered, and no commit ends. Such a primary has failed.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t(i int); ALTER TABLE t OWNER TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { failover => { stall_timeout => '2s', mode => 'manual' } });
$t->start;
sub cluster { my ($row) = $t->console('SHOW CLUSTERS'); return $row }

local $SIG{IO} = 'IGNORE';

subtest 'mode manual: the stall is reported, and ends' => sub {
    $t->wait_candidates(qw(pg2 pg3));
    my $hang = $c->hang_wal('pg1');
    ok($t->wait_for_event('node.down', 0, node => 'pg1', reason => 'stalled'), 'the primary is down');
    is($c->sql('pg1', 'SELECT 1'), '1', 'although it answers');
    eventually_ok(sub { cluster()->{advice} =~ /pg1 runs but cannot commit/ }, 'the advice says why');
    isnt(($t->cli('status'))[0], 0, 'status does not end with 0');
    close $hang;
    $t->safe_psql('app', 'INSERT INTO t VALUES (1)');
    is(cluster()->{writer}, 'pg1', 'it is the primary again when its storage is back');
};

subtest 'mode automatic: a replica takes over' => sub {
    $t->set(failover => mode => 'automatic');
    is(($t->reload)[0], 0, 'reload');
    $t->wait_candidates(qw(pg2 pg3));
    $c->wait_catchup;
    my $mark = $t->log_offset;
    my $client = $t->wire;
    my $writer = Wire->connect(host => $c->node('pg1')->host, port => $c->node('pg1')->port, user => 'postgres');
    my $hang = $c->hang_wal('pg1');
    # The WAL buffers of a busy primary are full at once, and then the heartbeat hangs as well.
    $writer->send_message('Q', Wire::cstr(q{SELECT pg_logical_emit_message(false, 'test', repeat('x', 2000000))}));
    $client->send_message('Q', Wire::cstr('INSERT INTO t VALUES (2)'));
    my $done = $t->wait_for_event('failover.done', $mark);
    ok($done, 'a failover happens while the replicas still receive keepalive messages');
    my $acknowledged = $client->result->{error} ? 0 : 1;
    $t->safe_psql('app', 'INSERT INTO t VALUES (3)');
    is($c->sql($done->{node}, 'SELECT count(*) FROM t', 'app'), 2 + $acknowledged, 'the new primary has what was acknowledged');
    close $hang;
    ok($t->wait_for_event('fence.soft', $mark, node => 'pg1'), 'the old primary is fenced when its storage is back');
    is(cluster()->{writer}, $done->{node}, 'it does not become the primary again');
};

$t->stop;
done_testing();
