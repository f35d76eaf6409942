# etcd comes back from a backup that names the primary before the last switchover. No tanist believes it, not after a restart either; the steps of
# doc/members.md bring the cluster back.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $dir  = $etcd->member('m1')->{dir};
my $c    = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;
my @t = map { Tanist->new(cluster => $c, settings => { coordination => { etcd => $etcd->urls, name => "t$_" } }) } 1 .. 2;
$_->start for @t;

$etcd->freeze('m1');
system_or_bail('cp', '-a', "$dir/data", "$dir/backup");
$etcd->thaw('m1');
poll_until(sub { (grep { $_->decides } @t)[0] })->wait_ready(writer => 'pg1');
my @said = $t[0]->cli('switchover', '--to', 'pg2', '--yes');
is($said[0], 0, 'pg2 is the primary since the backup') or diag("@said");
$_->safe_psql('app', 'INSERT INTO t VALUES (1)') for @t;

$etcd->kill9('m1');
system_or_bail('rm', '-r', "$dir/data");
system_or_bail('mv', "$dir/backup", "$dir/data");
$etcd->start('m1');
ok($_->wait_for_event('council.trouble', 0), "$_->{name} notices") for @t;

$t[1]->stop;
my $mark = $t[1]->log_offset;
$t[1]->start(topology => 0);
like($t[1]->wait_for_event('council.trouble', $mark)->{msg}, qr/older state than the journal/, 'and so does one that starts anew');
$t[1]->wait_for_event('node.up', $mark, node => 'pg1');
like(join('', $t[1]->cli('status')), qr/older state than the journal/, 'its status says so');
is(scalar $t[1]->events('epoch.published', $mark, writer => 'pg1'), 0, 'the old primary is not published');

$_->stop for @t;
like(slurp_file($_->dir . '/prod.journal'), qr/^reign \d+\nrevision \d+$/m, 'a journal tells how new it is') for @t;
system_or_bail('env', 'ETCDCTL_API=3', 'etcdctl', '--endpoints', $etcd->urls, 'del', '--prefix', '/tanist/prod/');
$_->start for @t;
$_->safe_psql('app', 'INSERT INTO t VALUES (2)') for @t;
is($c->sql('pg2', 'SELECT count(*) FROM t', 'app'), 4, 'with the keys deleted both write to pg2 again');
$_->stop for @t;
done_testing();
