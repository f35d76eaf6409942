# Every member reports a failover that has lost commits, and in quorum mode a failover from a damaged primary loses none.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Readiness;
use TanistCluster;
use TestEnv qw(poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
# No checkpoint may meet the missing files: it would end the server.
my $c = TanistCluster->new(replicas => 2, conf => "checkpoint_timeout = 1h\nbgwriter_lru_maxpages = 0");
$c->sql('pg1', $_, 'app') for 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'CHECKPOINT';
$c->wait_catchup;

sub member
{
    my ($name, $decide) = @_;
    my $t = Readiness::daemon(cluster => $c, name => $name,
        settings => { failover => { synchronous => 'quorum' }, coordination => { etcd => $etcd->urls, name => $name, decide => $decide } });
    $t->start;
    return $t;
}
my ($leader, $other) = (member('leader', 'on'), member('other', 'off'));
$leader->wait_ready;

my $data = $c->node('pg1')->data_dir;
$other->safe_psql('app', 'INSERT INTO t VALUES (1)');
rename "$data/base", "$data/away" or die "base: $!\n";
my $new = $leader->wait_for_event('failover.done', 0)->{node};
is($other->safe_psql('app', 'INSERT INTO t VALUES (2); SELECT count(*) FROM t'), 2, 'the primary loses its files, and a replica takes over');
is(Readiness::cluster($_)->{lost_commits}, undef, "$_->{name} reports no loss") for $leader, $other;
$c->stop('pg1', 'immediate');

my ($replica) = grep { $_ ne $new } qw(pg2 pg3);
$leader->wait_candidates($replica);
is(($leader->cli('maintenance', 'on'))[0], 0, 'only a command promotes from here on');
$c->stop($replica);
$c->sql($new, 'SET synchronous_commit = local; INSERT INTO t VALUES (3)', 'app');
my $end  = $c->sql($new, 'SELECT pg_current_wal_flush_lsn()');
my $seen = sub { (grep { $_->{node} eq $new } @{ $leader->{http}->get('/api/v1/nodes')->{json} })[0]{replay_lsn} };
poll_until(sub { $c->sql($new, "SELECT '" . $seen->() . "'::pg_lsn >= '$end'") eq 't' });
$c->stop($new, 'immediate');
$c->start($replica);
poll_until(sub { Readiness::cluster($leader)->{verdict} eq 'down-manual' && ($leader->cli('failover', '--accept-data-loss', '--dry-run'))[1] =~ /would promote/ });
is(($leader->cli('failover', '--accept-data-loss', '--yes'))[0], 0, 'the operator accepts a loss');
Readiness::prints($_, qr/a failover lost commits/, "$_->{name} reports it") for $leader, $other;

$_->stop for $other, $leader;
done_testing();
