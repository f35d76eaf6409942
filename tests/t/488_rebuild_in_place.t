# A rebuild on a disk where two copies do not fit. With etcd the commands go to a member that does not lead.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Disks count => 0;
use EtcdCluster;
use TanistCluster;
use NodeRepair;
use Tanist;
use Test::More;

# A quorum would need the only replica.
Tanist->always(failover => { synchronous => 'off' });

my $etcd = EtcdCluster::missing() ? undef : EtcdCluster->new(members => 1);
my $c = TanistCluster->new(replicas => 1, slots => 0);
my $r = NodeRepair->new($c);
END { my $status = $?; if ($r) { $r->find_servers; $_->teardown_node for $c->nodes } Disks::unmount_all(); $? = $status }

# The disk has room for half of another copy. WAL is on a disk of its own, so that the figures do not depend on it.
my $data = $c->node('pg2')->data_dir;
my $wal = $c->node('pg2')->basedir . '/wal';
$c->stop('pg2');
rename "$data/pg_wal", $wal and symlink $wal, "$data/pg_wal" or die "pg_wal: $!\n";
Disks::small_at($data, int(1.5 * (split ' ', `du -sk '$data'`)[0]) . 'k');
$c->start('pg2');

my @t = map {
    Tanist->new(cluster => $c, settings => { failover => { node_command => $r->command },
        $etcd ? (coordination => { etcd => $etcd->urls, name => "t$_", decide => $_ == 1 ? 'on' : 'off' }) : () })
} 1 .. ($etcd ? 2 : 1);
$_->start for @t;
my ($t, $other) = @t[ 0, -1 ];
$r->whole($t, 'the replica streams');
my $started = $c->sql('pg2', 'SELECT pg_postmaster_start_time()');

my $lacks = qr/\d+ MB are lacking for the copy in .* tanist rebuild --in-place pg2/;
my ($rc, $out, $err) = $t->cli('check', '--live');
like("$out$err", qr/warning: node_command on pg2: tanist rebuild will not work: $lacks/, 'check --live says that a copy does not fit');
($rc, $out, $err) = $other->cli('rebuild', 'pg2', '--yes');
like("$rc $err", qr/^4 .*\d+ MB are lacking for the copy/, 'tanist rebuild is refused');
is($c->sql('pg2', 'SELECT pg_postmaster_start_time()'), $started, 'before the node is stopped');
$r->whole($t, 'it goes on serving');
like(eval { $other->console('REBUILD pg2 WAIT') } // $@, qr/MB are lacking/, 'a late WAIT gets the reason too');

($rc, $out, $err) = $other->cli('rebuild', 'pg2', '--in-place', '--yes');
is($rc, 0, 'tanist rebuild --in-place') or diag($out, $err);
like($out, qr/its old data is removed first/, 'says what it does');
$r->whole($t, 'the copy streams');
isnt($c->sql('pg2', 'SELECT pg_postmaster_start_time()'), $started, 'in a new server');
is(readlink "$data/pg_wal", $wal, 'with its WAL where it was');

$_->stop for reverse @t;
done_testing();
