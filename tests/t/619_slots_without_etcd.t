# Slots are kept although a user holds their advisory lock, a copy with a client of its own stays, and slots are advanced without a leader.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use IPC::Run ();
use PostgreSQL::Test::Utils;
use Readiness;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 1);
my $t    = Readiness::daemon(cluster => $c, name => 't1', settings => { coordination => { etcd => $etcd->urls, name => 't1' } });
my $pg2  = $c->node('pg2')->connstr('postgres');

sub purpose { return ((grep { $_->{node} eq 'pg2' && $_->{slot} eq 'backup' } $t->console('SHOW SLOTS'))[0] // {})->{purpose} // '' }
sub count { my ($condition) = @_; return $c->sql('pg2', "SELECT count(*) FROM pg_replication_slots WHERE $condition") }

my ($in, $out) = ("SELECT 'held', pg_advisory_lock(7308604759847527);\n", '');
my $holder = IPC::Run::start([ 'psql', '-XAt', '-d', $pg2 ], \$in, \$out);
poll_until(sub { $holder->pump_nb; $out =~ /held/ });
$c->sql('pg1', q(SELECT pg_create_physical_replication_slot('backup', true)));
$t->start;
eventually_ok(sub { count(q(slot_name IN ('backup', 'tanist_pg1', 'tanist_pg2'))) == 3 }, 'a user who holds the lock stops nothing');
eventually_ok(sub { purpose() eq 'copy' }, 'the replica has a copy');
$in .= "\\q\n";
$holder->finish;

my $client = IPC::Run::start([ 'pg_receivewal', '-d', $pg2, '-D', PostgreSQL::Test::Utils::tempdir(), qw(--slot backup --no-sync) ], '<', \undef, '>&', \$out);
eventually_ok(sub { count(q(slot_name ~ '^tanist_copies_')) == 0 }, 'a client on the replica takes the mark from the copy');
$client->signal('INT');
$client->finish;
is(purpose(), 'other', "the slot is that client's now");

sub are_advanced
{
    my ($when) = @_;
    $c->sql('pg1', q(SELECT pg_logical_emit_message(true, 'test', ''), pg_switch_wal())) for 1, 2;
    $c->sql('pg1', 'CHECKPOINT');
    $c->wait_catchup;
    $c->sql('pg2', 'CHECKPOINT');
    my $redo = $c->sql('pg1', 'SELECT redo_lsn FROM pg_control_checkpoint()');
    for my $node (qw(pg1 pg2)) {
        my $sql = "SELECT restart_lsn >= '$redo' FROM pg_replication_slots WHERE slot_name = 'tanist_pg1'";
        eventually_ok(sub { $c->sql($node, $sql) eq 't' }, "$when the slots of $node are advanced");
    }
    return;
}
sub advice { my ($member) = @_; return ((grep { $_->{node} eq 'pg2' && $_->{slot} eq 'tanist_pg1' } $member->console('SHOW SLOTS'))[0] // { advice => 'no row' })->{advice} // '' }

my $follower = Readiness::daemon(cluster => $c, name => 't2', settings => { coordination => { etcd => $etcd->urls, name => 't2', decide => 'off' } });
$follower->start;
eventually_ok(sub { advice($follower) eq '' }, 'a member relies on the leader');

# No member leads while etcd has a key that it cannot read.
$etcd->put('/tanist/prod/member/unreadable', 'x');
$t->wait_for_event('council.trouble', 0);
are_advanced('without a leader');
eventually_ok(sub { advice($follower) =~ /sees no leader/ }, 'a member that may not advance them says so');
eventually_ok(sub { advice($t) eq '' }, 'the one that does has no advice');
$follower->stop;

$etcd->kill9('m1');
are_advanced('without etcd');
is(scalar $t->events('slot.failed'), 0, 'no step failed');
$t->stop;
done_testing();
