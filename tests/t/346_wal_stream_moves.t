# The WAL stream delays no shutdown, switchover or takeover, and reads only the primary of the snapshot.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use Test::More;
use WalStream qw(cut_streams follows_ok streams);

my $c = TanistCluster->new(replicas => 2, conf => "wal_sender_timeout = 0\nlog_disconnections = on\n");
# The primary is stopped and started on purpose.
my $t = Tanist->new(cluster => $c, settings => { $c->relayed, failover => { mode => 'manual' } });
$t->start;

follows_ok($t, 'pg1', 'the stream runs');
ok($c->node('pg1')->stop('fast', fail_ok => 1), 'the stream does not prevent a clean shutdown');
$c->start('pg1');
follows_ok($t, 'pg1', 'the stream follows the restarted primary');

kill 'STOP', $t->pid;
ok($c->node('pg1')->stop('fast', fail_ok => 1), 'a frozen tanist does not prevent a shutdown, although the server sets no timeout');
$c->start('pg1');
kill 'CONT', $t->pid;
follows_ok($t, 'pg1', 'the stream returns');
$t->wait_ready(writer => 'pg1');

is($t->ended($t->takeover), 0, 'the old process ends after a takeover');
follows_ok($t, 'pg1', 'the new one has the only stream');

$t->wait_ready;
my ($rc, $out, $err) = $t->cli('switchover', '--to', 'pg2', '--yes');
is($rc, 0, 'a switchover') or diag($out, $err);
$t->wait_ready(writer => 'pg2', replicas => ['pg3']);
follows_ok($t, 'pg2', 'the stream follows on the new timeline');
eventually_ok(sub { !streams($c, 'pg1', 'count(*)') }, 'and has left the old primary');

# A replica would serve the stream too, but its position says nothing about the primary's commits.
my $log  = $c->node('pg3')->logfile;
my $mark = -s $log;
# An attempt opens two connections. With three turns its walsender reaches pg3, even after another connection has taken a turn.
$c->{relays}{pg2}->set(to => join ',', map { $c->node($_)->port } qw(pg2 pg3 pg2));
poll_until(sub { cut_streams($c, 'pg2'); slurp_file($log, $mark) =~ /tanist-wal \w+ LOG: +(?:disconnection: .* database= |received replication)/ });
unlike(slurp_file($log, $mark), qr/tanist-wal .*START_REPLICATION/, 'a walsender that a balancer has put on another server is not used');

done_testing();
