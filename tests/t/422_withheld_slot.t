# Two replicas miss the start of a primary from a snapshot. Each is compared before it can stream.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeRepair;
use Snapshot;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

# In quorum mode, a restarted primary would wait for its replicas.
Tanist->always(failover => { synchronous => 'off' });

my $c = TanistCluster->new(replicas => 2, slots => 0);
my $r = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic', rebuild => 'automatic', node_command => $r->command } });

sub slots { return $c->sql('pg1', "SELECT count(*) FROM pg_replication_slots WHERE $_[0]") }
sub withheld { return slots(q(slot_name ~ '^tanist_withheld_')) }

$t->start;
eventually_ok(sub { slots(q(active AND slot_name ~ '^tanist_pg')) == 2 }, 'the replicas stream by slots of tanist');
$t->stop;

# pg3 has nothing that the snapshot lacks, and pg2 has a table more.
$r->power_off('pg3');
my $snapshot = Snapshot->new($c, 'pg1');
$c->sql('pg1', 'CREATE TABLE lost AS SELECT generate_series(1, 1000) i', 'app');
$c->poll_sql('pg2', "SELECT pg_last_wal_replay_lsn() >= '" . $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()') . q('));
$r->power_off('pg2');
$snapshot->restore;
$t->start(topology => 0);
eventually_ok(sub { withheld() == 2 }, 'both slots are withheld');
$c->sql('pg1', 'CREATE TABLE since AS SELECT generate_series(1, 9000) i; CHECKPOINT', 'app');

# The names of the slots keep the position of that start.
$t->stop;
$c->stop('pg1');
$c->start($_) for $c->names;
$t->start(topology => 0);
$r->power_on($_) for qw(pg2 pg3);
eventually_ok(sub { $r->row($t, 'pg3')->{readable} eq 't' }, 'the replica without lost WAL serves again');
eventually_ok(sub { ($r->row($t, 'pg2')->{repair} // '') eq 'needs-rebuild' }, 'the other one is left to the operator');
is($r->row($t, 'pg2')->{readable}, 'f', 'it serves no reads');
is($c->sql('pg2', 'SELECT pg_last_wal_receive_lsn() <= pg_last_wal_replay_lsn(), count(*) FROM lost', 'app'), 't|1000', 'and has received nothing');
is(withheld(), 1, 'its slot stays withheld');

is(($t->cli(qw(rebuild pg2 --yes)))[0], 0, 'the operator discards its rows');
$r->whole($t, 'all nodes serve');
eventually_ok(sub { withheld() == 0 }, 'no slot is left over');
$t->stop;
done_testing();
