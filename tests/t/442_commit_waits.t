# A commit that waits for replicas is invisible on the primary. tanist ends no such wait, whatever it does to the commit's client.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (k text PRIMARY KEY); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;
# Without receiver_timeout = 0, a replica would leave the walsender that this test stops. query_timeout is one of the cases.
my $t = Tanist->new(cluster => $c,
    settings => { failover => { synchronous => 'quorum', receiver_timeout => 0 }, 'pool *' => { query_timeout => '1s' } });
$t->start;
$t->wait_ready;
$t->wait_current;

sub backends { return $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND wait_event = '$_[0]'") }
sub rows { return $c->sql('pg1', 'SELECT string_agg(k, $$ $$ ORDER BY k) FROM t', 'app') }

sub start
{
    my ($sql, $event) = @_;
    my ($w, $before) = ($t->wire, backends($event));
    $w->send_message('Q', Wire::cstr($sql));
    poll_until(sub { backends($event) > $before });
    return $w;
}

# With RETURNING, tanist does not learn when the commit begins.
sub commit { return start("INSERT INTO t VALUES ('$_[0]') RETURNING k", 'SyncRep') }
sub slow_write { return start(q(INSERT INTO t SELECT 'slow' FROM pg_sleep(600) RETURNING k), 'PgSleep') }

my @senders = split /\n/, $c->sql('pg1', "SELECT pid FROM $TestEnv::senders");
kill 'STOP', @senders;

start(q(INSERT INTO t VALUES ('left')), 'SyncRep')->close;
my $timed_out = commit('timeout');
my $cancelled = commit('cancel');
ok($cancelled->cancel, 'a client cancels its waiting commit');

# These writes come later, so their end shows that tanist has had its turn with the commits.
slow_write()->close;
is(slow_write()->result->{error}{C}, '57014', 'query_timeout cancels a write that does not commit yet');
my $w = slow_write();
$w->cancel;
like($w->result->{error}{M}, qr/user request/, 'so does its client');
eventually_ok(sub { backends('PgSleep') == 0 }, 'query_timeout also ends the write of a client that has left');
is(backends('SyncRep'), 3, 'the commits still wait');
is(rows(), '', 'and are invisible');

kill 'CONT', @senders;
is_deeply($_->result->{tags}, ['INSERT 0 1'], 'a client gets success when the replicas confirm') for $timed_out, $cancelled;
is($cancelled->value('SELECT 1 FROM pg_sleep(0.3)'), 1, 'the cancel request hits no later statement');
eventually_ok(sub { rows() eq 'cancel left timeout' }, 'all three have committed');

kill 'STOP', @senders;
my $killed = commit('killed');
my $running = slow_write();
$t->console('KILL app');
eventually_ok(sub { backends('PgSleep') == 0 }, 'KILL ends a running write');
is(backends('SyncRep'), 1, 'but not the wait of a commit');
kill 'CONT', @senders;

$t->stop;
done_testing();
