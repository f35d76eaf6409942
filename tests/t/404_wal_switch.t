# The primary fails right after a WAL switch (archive_timeout, a backup). The replica has replayed the switch, so its replay position is
# at the end of a segment whose padding it never received. Such a replica is promoted.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Test::More;

my $c = TanistCluster->new(replicas => 1);
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic' } });
$t->start;
$t->safe_psql('app', 'CREATE TABLE t AS SELECT 1 AS i');
$c->wait_catchup;
$t->wait_candidates('pg2');

# The base backup began a segment, so nearly all of it is padding: more than the sockets hold.
my $receiver = $c->sql('pg2', 'SELECT pid FROM pg_stat_wal_receiver');
my $sender = $c->sql('pg1', "SELECT pid FROM $TestEnv::senders");
TestEnv::suspend($receiver);
my $switch = $c->sql('pg1', 'SELECT pg_switch_wal()');
# sent_lsn is ahead of the socket by one message of 128 kB at most.
$c->poll_sql('pg1', "SELECT sent_lsn - '$switch'::pg_lsn > 131072 FROM $TestEnv::senders");
TestEnv::suspend($sender);
kill 'CONT', $receiver;
$c->poll_sql('pg2', 'SELECT pg_last_wal_replay_lsn() > pg_last_wal_receive_lsn()');

my $mark = $t->log_offset;
$c->kill9('pg1');
kill 'KILL', $sender;
ok($t->wait_for_event('failover.done', $mark, node => 'pg2'), 'the replica takes over');
is($t->safe_psql('app', 'UPDATE t SET i = i + 1 RETURNING i'), '2', 'it has the data and takes writes');

$t->stop;
done_testing();
