# A failover in quorum mode drops WAL that no client was told of. A session whose minimum LSN lies in that WAL has lost nothing.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
Load->prepare($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => 'quorum', receiver_timeout => 0 } });
$t->start;
$t->wait_ready;
$t->wait_current;

my $w = $t->wire;
ok(!$w->query(q(INSERT INTO load.rows VALUES ('kept', 1)))->{error}, 'a session commits');

my @senders = split /\n/, $c->sql('pg1', "SELECT pid FROM $TestEnv::senders");
kill 'STOP', @senders;
$c->sql('pg1', 'SET synchronous_commit = local; CREATE TABLE unconfirmed ()');
my $unconfirmed = Load::lsn($c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()'));
$w->query($_) for q(SET tanist.route = 'primary'), 'SELECT count(*) FROM load.rows', 'RESET tanist.route';
poll_until(sub { !$w->query('SHOW tanist.floor')->{error} });
cmp_ok(Load::lsn($w->value('SHOW tanist.floor') =~ s{^\d+/}{}r), '>=', $unconfirmed, 'a read on the primary raises its minimum LSN into unconfirmed WAL');

my $mark = $t->log_offset;
$c->kill9('pg1');
kill 'KILL', @senders;
poll_until(sub { grep { $_->{writer} =~ /^pg[23]$/ } $t->events('epoch.published', $mark) });
is($c->primary->safe_psql('postgres', q(SELECT to_regclass('unconfirmed'))), '', 'the failover drops the unconfirmed WAL');
$w->{notices} = [];
is($w->value('SELECT count(*) FROM load.rows'), 1, 'the session has its row');
is_deeply($w->{notices}, [], 'and gets no warning');
ok(!$t->find_event('floor.lost', $mark), 'nor does the log');

$t->stop;
done_testing();
