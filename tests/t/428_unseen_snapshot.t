# A primary comes back from a snapshot while nothing that answers knows better. The replica with the lost commits is not replaced.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeRepair;
use Snapshot;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# In quorum mode, a restarted primary would wait for its replicas.
Tanist->always(failover => { synchronous => 'off' });

my $c = TanistCluster->new(replicas => 2);
my $r = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c,
    settings => { failover => { mode => 'automatic', rebuild => 'automatic', node_command => $r->command } });
$t->start;
is(($t->cli(qw(maintenance on)))[0], 0, 'tanist leaves stopped nodes alone');
$t->stop;

# pg3 has nothing that the snapshot lacks, and pg2 has a table more.
$c->stop($_) for qw(pg2 pg3);
my $snapshot = Snapshot->new($c, 'pg1');
$c->start('pg2');
$c->sql('pg1', 'CREATE TABLE ledger AS SELECT generate_series(1, 5000) i', 'app');
$c->poll_sql('pg2', "SELECT pg_last_wal_replay_lsn() >= '" . $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()') . q('));
$c->stop('pg2');
$snapshot->restore;
$t->start(topology => 0);
eventually_ok(sub { (($t->console('SHOW CLUSTERS'))[0]{writer} // '') eq 'pg1' }, 'nothing shows the snapshot, so it serves');
$t->stop;

# The primary writes past both replicas, and removes the WAL that they need.
$c->sql('pg1', $_) for 'ALTER SYSTEM SET wal_keep_size = 0', 'SELECT pg_reload_conf()',
    'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots';
$c->sql('pg1', "CREATE TABLE other$_ (); SELECT pg_switch_wal(); CHECKPOINT") for 1 .. 4;
$t->start(topology => 0);
$t->cli(qw(maintenance off));

my $calls = '';
sub calls { return $calls .= $r->calls }
poll_until(sub { ($r->row($t, 'pg2')->{repair} // '') eq 'protected' || calls() =~ /clone.pg2/ });
is($r->row($t, 'pg2')->{repair}, 'protected', 'the replica that has more than the primary began with is protected');
eventually_ok(sub { calls() =~ /clone.pg3/ && $r->row($t, 'pg3')->{readable} eq 't' }, 'the other one gets a new copy by itself');
unlike(calls(), qr/(rewind|clone).pg2/, 'the protected one was not changed');
is($c->sql('pg2', 'SELECT count(*) FROM ledger', 'app'), 5000, 'and has all rows');

is(($t->cli(qw(rebuild pg2 --yes)))[0], 0, 'the operator discards them');
$r->whole($t, 'all nodes serve');
$t->stop;
done_testing();
