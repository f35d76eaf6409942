# Quorum mode. All servers stop, and the replica returns first, from a snapshot. It is not promoted, and no commit is lost.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use NodeRepair;
use Snapshot;
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $c = TanistCluster->new(replicas => 1);
my $r = NodeRepair->new($c);
$c->sql('pg1', 'CREATE TABLE ledger (i int); GRANT ALL ON ledger TO app', 'app');
my %failover = (mode => 'automatic', synchronous => 'quorum', node_command => $r->command);
my $t = Tanist->new(cluster => $c, settings => { failover => \%failover });
my $rows = 0;

sub cluster { return ($t->console('SHOW CLUSTERS'))[0] }
sub wait_safe { return poll_until(sub { (cluster()->{failover_safe} // '') eq 't' }) }

# Commits rows. $read returns a stored minimum LSN, which must come to cover them.
sub commit_rows
{
    my ($read) = @_;
    wait_safe();
    $t->safe_psql('app', 'INSERT INTO ledger SELECT generate_series(1, 1000)');
    $rows += 1000;
    my $end = $c->sql('pg1', q(SELECT pg_current_wal_flush_lsn() - '0/0'));
    $c->sql('pg1', q(SELECT pg_logical_emit_message(true, 'test', repeat('x', 9000))));
    return poll_until(sub { ($read->() // '') =~ /\d+ \d+ (\d+)$/m && $1 >= $end });
}

sub from_file { return eval { PostgreSQL::Test::Utils::slurp_file($t->dir . '/prod.minimum') } }

my $snapshot = Snapshot->new($c, 'pg2');

sub is_refused
{
    my ($name) = @_;
    $snapshot->restore;
    poll_until(sub { cluster()->{verdict} =~ /^(?:down-no-candidate|steady)$/ && $r->row($t, 'pg2')->{state} eq 'ok' });
    like(join('', $t->cli(qw(failover --dry-run))), qr/pg2 +lacks commits that clients may have seen/, "$name: the snapshot is no candidate");
    $r->power_on($_) for qw(pg1 pg2);
    $r->whole($t, "$name: both nodes come back");
    is($t->safe_psql('app', 'SELECT count(*) FROM ledger'), $rows, "$name: with all rows");
    return;
}

$t->start;
commit_rows(\&from_file);
$t->kill9;
$r->power_off($_) for qw(pg2 pg1);
$t->start(topology => 0);
is_refused('after a crash of tanist');
$t->stop;

my $etcd = EtcdCluster->new(members => 1);
my %coordination = (etcd => $etcd->urls, failsafe => 'off');
$t->set(coordination => %coordination, name => 't1', address => 't1')->start;
commit_rows(sub { $etcd->get('/tanist/prod/decider') });
$t->kill9;
$r->power_off($_) for qw(pg2 pg1);
$t = Tanist->new(cluster => $c, settings => { failover => \%failover, coordination => { %coordination, name => 't2', address => 't2' } });
$t->start(topology => 0);
is_refused('on a new member');

commit_rows(\&from_file);
$r->power_off($_) for qw(pg2 pg1);
$r->power_on('pg2');
my $loss = $t->wait_for_event('failover.loss', 0, node => 'pg2');
is($loss->{bytes}, 'unknown', 'a replica that has only restarted is promoted, but nothing is claimed');
$r->power_on('pg1');
$r->whole($t, 'the old primary is rewound');
is($t->safe_psql('app', 'SELECT count(*) FROM ledger'), $rows, 'no row is lost');
$t->stop;
done_testing();
