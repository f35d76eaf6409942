# tanist rebuild and rebuild = automatic, with the shipped node_command. With etcd the commands go to a member that does not lead.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use NodeRepair;
use Tanist;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use Test::More;

# A quorum would need the only replica.
Tanist->always(failover => { synchronous => 'off' });

my $etcd = EtcdCluster::missing() ? undef : EtcdCluster->new(members => 1);
my $c = TanistCluster->new(replicas => 1, slots => 0, conf => "wal_keep_size = 0\nmax_slot_wal_keep_size = 1MB");
my $r = NodeRepair->new($c);
my @t = map {
    Tanist->new(cluster => $c, settings => { failover => { node_command => $r->command },
        $etcd ? (coordination => { etcd => $etcd->urls, name => "t$_", decide => $_ == 1 ? 'on' : 'off' }) : () })
} 1 .. ($etcd ? 2 : 1);
$_->start for @t;
my ($t, $other) = @t[ 0, -1 ];

sub repair_is { my ($node, $state, $name) = @_; return eventually_ok(sub { ($r->row($t, $node)->{repair} // '') eq $state }, $name) }
sub old_data { my ($name) = @_; return [ glob $c->node($name)->data_dir . '.tanist-old.*' ] }
sub report { my ($sql) = @_; return join "\n", map { $_->{report} } $other->console($sql) }
sub reload_all { my (@setting) = @_; return is(scalar(grep { ($_->set(@setting)->reload)[0] != 0 } @t), 0, 'reload') }

is(($other->cli('rebuild', 'pg2'))[0], 4, 'rebuild asks first');
my ($rc, $out, $err) = $other->cli('rebuild', 'pg1', '--yes');
like("$rc $err", qr/^4 .*pg1 is the primary/, 'and refuses the primary');
is($r->calls, '', 'nothing has run');

if ($etcd) {
    is(($other->cli('pause'))[0], 0, 'a pause of a member that does not lead');
    like($other->wait_for_event('cluster.paused', 0)->{msg}, qr/the leader still fails over and repairs/, 'does not claim to stop the leader');
    is(($other->cli('resume'))[0], 0, 'resume');
}

# ---- A rebuild that is cancelled ----

$r->hold('clone');
like(report('REBUILD pg2'), qr/^pg2 gets a new copy of pg1/, 'REBUILD ends at once');
eventually_ok(sub { ($r->row($t, 'pg2')->{repair_percent} // 0) == 40 }, 'SHOW NODES has its progress');
eventually_ok(sub { ($r->row($other, 'pg2')->{repair} // '') eq ($etcd ? 'leader' : 'cloning') }, 'another member refers to the leader');
like(($t->cli('restart'))[2], qr/new process has failed|pg2 is getting a new copy/, 'a restart of tanist is refused');
is($r->row($t, 'pg2')->{repair}, 'cloning', 'and the copy goes on');
my $mark = $t->log_offset;
is(($other->cli('cancel'))[0], 0, 'cancel');
ok($t->wait_for_event('repair.failed', $mark, node => 'pg2', action => 'clone'), 'ends it');
like(eval { report('REBUILD pg2 WAIT') } // $@, qr/cancelled by command|no rebuild of pg2/, 'WAIT tells that');
$r->release('clone');
$r->whole($t, 'the node is started with its old data');

# ---- A replica whose WAL is gone ----

is(($other->cli('maintenance', 'on'))[0], 0, 'maintenance on any member');
$c->stop('pg2');
repair_is('pg2', 'left-alone', 'keeps the leader off a stopped node');
is(($t->cli('drain', 'pg2'))[0], 0, 'drain');
is(($other->cli('maintenance', 'off'))[0], 0, 'in its place');
$r->write_wal('pg1');
$r->calls;
is(($t->cli('undrain', 'pg2'))[0], 0, 'undrain');
repair_is('pg2', 'needs-rebuild', 'a replica whose WAL is gone needs a rebuild');
like(($t->cli('status'))[1], qr/run tanist rebuild\n  last error: .*removed WAL/, 'status says what to do, and why');
unlike($r->calls, qr/clone/, 'which does not happen by itself');
$mark = $t->log_offset;
$r->hold('discard');
reload_all('failover', rebuild => 'automatic');
repair_is('pg2', 'discarding', 'unless rebuild is automatic');
is($c->sql('pg2', 'SELECT status FROM pg_stat_wal_receiver'), 'streaming', 'the copy streams');
is(scalar @{ old_data('pg2') }, 1, 'before the old data is removed');
$r->release('discard');
$r->whole($t, 'the cluster is whole');
is_deeply(old_data('pg2'), [], 'and the old data is gone');

# ---- A node that was just added ----

# With the limit of 1 MB, the checkpoint of the next copy could remove WAL that pg2 still needs.
$c->sql('pg1', $_) for q(ALTER SYSTEM SET max_slot_wal_keep_size = '1GB'), 'SELECT pg_reload_conf()';
my $port = PostgreSQL::Test::Cluster::get_free_port();
$r->add('pg3', $c->node('pg2')->basedir . '/pg3');
reload_all('failover', rebuild => 'manual');
reload_all('node pg3', host => '127.0.0.1', port => $port);
repair_is('pg3', 'needs-rebuild', 'a node without data needs a rebuild');
($rc, $out, $err) = $other->cli('rebuild', 'pg3', '--yes');
is($rc, 0, 'tanist rebuild') or diag($out, $err);
like($out, qr/^pg3 is getting a new copy: \d+ %$/m, 'shows its progress');
is($c->sql('pg1', "SELECT count(*) FROM $TestEnv::senders WHERE state = 'streaming'"), 2, 'and ends when the node streams');

# ---- A node that is removed during its copy ----

$r->hold('clone');
report('REBUILD pg3');
eventually_ok(sub { ($r->row($t, 'pg3')->{repair_percent} // 0) == 40 && $r->held }, 'another copy runs');
is(($t->drop_section('node pg3')->reload)[0], 0, 'the removal of its node');
eventually_ok(sub { !$r->held }, 'ends it');

$_->stop for reverse @t;
done_testing();
