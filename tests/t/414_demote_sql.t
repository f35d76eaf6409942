# demote = sql: a switchover restarts the old primary as a replica, by SQL alone; nothing is rewound and no client notices.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
Load->prepare($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { demote => 'sql', min_interval => 0 } });
$t->start;

sub writer { my ($row) = $t->console('SHOW CLUSTERS'); return $row->{writer} // '' }
sub node_row { my ($name) = @_; my ($row) = grep { $_->{node} eq $name } $t->console('SHOW NODES'); return $row // {} }
sub readable { my ($name) = @_; return poll_until(sub { (node_row($name)->{readable} // '') eq 't' }) }

sub switchover
{
    my ($from, $to) = @_;
    my $how = "$from to $to";
    $t->wait_ready(writer => $from);
    my $load = Load->new(tanist => $t, writers => 4, readers => 2, txns => 2);
    ok($load->wait_acks(5), "$how: the load runs");
    my $mark = $t->log_offset;
    my ($rc, $out, $err) = $t->cli('switchover', '--to', $to, '--yes');
    is($rc, 0, "$how: done") or diag("$out$err");
    note $out;
    is(writer(), $to, "$how: $to is the writer");
    ok($t->find_event('switchover.demoted', $mark, node => $from), "$how: $from restarted before that");
    ok($load->wait_acks(10), "$how: every client goes on");
    my $s = $load->stop;
    is(Load::describe(map { @$_ } @$s{qw(errors closed died)}), '', "$how: no client saw an error");
    is(join(', ', $load->missing($s, $c->node($to))), '', "$how: every acknowledged row is there");
    $c->node($from)->_update_pid(1);
    ok($c->poll_sql($to, "SELECT count(*) = 2 FROM $TestEnv::senders WHERE state = 'streaming'"), "$how: both others follow $to");
    ok(readable($from), "$how: $from serves reads") or diag(explain(node_row($from)));
    is($c->sql($from, 'SHOW default_transaction_read_only'), 'off', "$how: and is not fenced");
    is(scalar $t->events(qr/^rejoin\./, $mark), 0, "$how: nothing had to be rewound");
    # A walsender releases its slot between two timelines.
    ok($c->poll_sql($to, q(SELECT count(*) FROM pg_replication_slots WHERE active AND slot_name ~ '^tanist_'), '2'), "$how: each slot is used");
}

my ($rc, $out) = $t->cli('switchover', '--dry-run');
like($out, qr/restarted as a replica/, 'a dry run says what becomes of the old primary');
switchover('pg1', 'pg2');
switchover('pg2', 'pg1');

$t->set(failover => synchronous => 'quorum');
is(($t->reload)[0], 0, 'quorum mode');
eventually_ok(sub { my ($row) = $t->console('SHOW CLUSTERS'); $row->{failover_safe} eq 't' }, 'a failover is without loss');
$t->wait_ready;
switchover('pg1', 'pg3');

# A server that cannot be restarted goes on as the primary.
my $obstacle = $c->node('pg3')->data_dir . '/standby.signal';
$t->wait_ready(writer => 'pg3');
mkdir $obstacle or die "$obstacle: $!\n";
eventually_ok(sub { my ($row) = $t->console('SHOW CLUSTERS'); $row->{failover_safe} eq 't' }, 'safe again');
my $load = Load->new(tanist => $t, writers => 2, readers => 1);
ok($load->wait_acks(5), 'obstacle: the load runs');
my $err;
($rc, $out, $err) = $t->cli('switchover', '--to', 'pg1', '--yes');
is($rc, 4, 'obstacle: the switchover is given up');
like($err, qr/could not be stopped/, 'obstacle: with the reason') or diag("$out$err");
ok($load->wait_acks(5), 'obstacle: every client goes on');
is(writer(), 'pg3', 'obstacle: pg3 is the writer');
my $s = $load->stop;
is(Load::describe(map { @$_ } @$s{qw(errors closed died)}), '', 'obstacle: no client saw an error');
rmdir $obstacle or die "$obstacle: $!\n";

$t->stop;
done_testing();
