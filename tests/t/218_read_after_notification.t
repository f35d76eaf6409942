# A read that follows a notification sees the commit that sent it, however and whenever the notification reached the client.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => 'wal_writer_delay = 10s');
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;
# The WAL stream and the position query would tell every session of the commits, without the notification.
# The reserve would end a read's wait for the only connection after half a second.
my $t = Tanist->new(cluster => $c,
    settings => { tanist => { workers => 1 }, 'pool *' => { pool_size => 1, reserve_pool_size => 0 },
        routing => { max_lag => 'off', wal_stream => 'off', consistency_scope => 'local' } });
$t->start;
$t->wait_ready(catalog => 'app');

my $sender = Wire->connect(port => $c->node('pg1')->port, user => 'app', database => 'app', password => 'app-secret');
my $row = 0;

# Commits a row and its notification past tanist, so that only the notification can tell of it.
sub announce
{
    $row++;
    $sender->value("INSERT INTO t VALUES ($row); NOTIFY news, '$row'");
    return;
}

sub found { my ($w) = @_; return $w->value("SELECT count(*) FROM t WHERE a = $row") }

# Ends with a session that listens and reads on the replica, which replays no more.
sub listener
{
    my (%o) = @_;
    $c->resume_replay('pg2');
    my $w = $t->wire;
    $w->value('LISTEN news');
    $w->value('INSERT INTO t VALUES (0)');
    $c->wait_catchup;
    poll_until(sub { $w->value('SELECT count(*) FROM t') && $w->value('SHOW tanist.node') eq 'pg2' });
    $c->pause_replay('pg2') unless $o{replays};
    return $w;
}

subtest 'an idle listener' => sub {
    my $w = listener();
    announce();
    $w->read_until('A');
    is(found($w), 1, 'the listener finds the row');
    is(found($t->wire), 0, 'a session that was not notified reads on the replica');
};

subtest 'an idle listener at level acknowledged' => sub {
    my $w = listener();
    $w->value(q(SET tanist.consistency = 'acknowledged'));
    announce();
    $w->read_until('A');
    is(found($w), 1, 'the listener finds the row');
};

subtest 'a commit without a flush' => sub {
    my $w = listener(replays => 1);
    $sender->value('SET synchronous_commit = off');
    for (1 .. 3) {
        announce();
        $w->read_until('A');
        is(found($w), 1, 'the listener finds the row');
    }
    $sender->value('RESET synchronous_commit');
};

subtest 'a transaction on the replica' => sub {
    my $w = listener();
    $w->value('BEGIN READ ONLY');
    $w->value('SELECT count(*) FROM t');
    announce();
    is(found($w), 0, 'the transaction runs on the replica');
    is(@{ $w->query('COMMIT')->{notifications} }, 1, 'the notification comes at its end');
    is(found($w), 1, 'the listener finds the row');
};

subtest 'a read that waits for a connection to the replica' => sub {
    my $w = listener();
    my $witness = $t->wire;
    $witness->value('LISTEN news');
    my $holder = $t->wire;
    $holder->value('BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY');
    $holder->value('SELECT count(*) FROM t');
    $w->send_message('Q', Wire::cstr('SELECT count(*) FROM t WHERE a = ' . ($row + 1)));
    poll_until(sub { grep { $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS') });
    announce();
    $witness->read_until('A');
    $holder->value('COMMIT');
    is($w->result->{types}, 'TDCAZ', 'the notification follows the answer of the older read');
    is(found($w), 1, 'the next read finds the row');
};

subtest 'a RESET within a transaction' => sub {
    my $w = $t->wire('app', parameters => { work_mem => '5MB' });
    my $witness = $t->wire;
    $_->value('LISTEN news') for $w, $witness;
    $w->value('BEGIN');
    announce();
    $witness->read_until('A');
    is($w->query('RESET work_mem')->{types}, 'CZ', 'no notification comes within the transaction');
    is($w->query('COMMIT')->{types}, 'CAZ', 'it comes at the end');
};

$t->stop;
done_testing();
