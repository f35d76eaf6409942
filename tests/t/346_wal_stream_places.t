# WAL streams leave room in max_wal_senders for every node and a base backup.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;
use WalStream qw(cluster_row reaches_state_ok streams);

my $c       = TanistCluster->new(replicas => 1, conf => "max_wal_senders = 4\n");
my $primary = $c->node('pg1');
# Several tanists without etcd must not change the cluster.
my @tanists = map { Tanist->new(cluster => $c, settings => { failover => { mode => 'follow' } }) } 1 .. 4;
$_->start(wait => 0) for @tanists;
$_->wait_for_event('daemon.ready', 0) for @tanists;
$_->wait_ready(at_start => 1) for @tanists;

sub states { return join ' ', sort map { cluster_row($_)->{wal_stream} } @tanists }

eventually_ok(sub { states() eq 'no-place no-place no-place streaming' }, 'one of four tanists that start at once gets the spare place');
is(scalar(map { $_->events('wal_stream.ended', 0, state => 'no-place') } @tanists), 0, 'none had to give a place back');
eventually_ok(sub { join(' ', @{ cluster_row($tanists[0]) }{qw(promise peers)}) eq 'every-commit 3' }, 'the promise is that beside others');

my $t = shift @tanists;
$_->stop for @tanists;
reaches_state_ok($t, 'streaming', 'the last tanist has the place');

$c->add_replica;
$c->wait_streaming;
reaches_state_ok($t, 'no-place', 'the stream yields to a backup and a new replica');
eventually_ok(sub { !streams($c, 'pg1', 'count(*)') }, 'its walsender ends');
eventually_ok(sub { (cluster_row($t)->{wal_stream_advice} // '') =~ /max_wal_senders = 5\z/ }, 'the advice has the value that suffices');
like(($t->cli('check', '--live'))[2], qr/node pg1 offers no WAL stream.*max_wal_senders = 5$/m, 'so has check --live');

$c->stop('pg3');
reaches_state_ok($t, 'streaming', 'the stream returns when that replica has gone');
$t->set('node pg3', host => '127.0.0.1', port => $c->node('pg3')->port)->reload;
reaches_state_ok($t, 'no-place', 'a configured node keeps its place while it is down');
unlike(slurp_file($primary->logfile), qr/FATAL: .*max_wal_senders/, 'nobody was refused');

done_testing();
