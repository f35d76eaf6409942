# Notifications over a change of the primary: a switchover loses none, and a listener that may have missed some is closed.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 3, conf => "max_prepared_transactions = 1\nwal_writer_delay = 10s");
$c->sql('pg1', 'CREATE DATABASE second');
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c);
my ($waits, $go) = map { $t->dir . "/$_" } qw(waits go);
$t->set(failover => pre_promote_command => "'touch $waits; until test -e $go; do sleep 0.02; done'", hook_timeout => '120s', drain_timeout => '120s');
$t->start;
my $console = $t->wire('tanist', user => 'tanist');

sub listener { my ($db) = @_; my $w = $t->wire($db); $w->value('LISTEN news'); return $w }

# Everything that the listener has got by now: the payloads in order of their names, or "closed".
sub received
{
    my ($w) = @_;
    my $r = $w->query('SELECT 1');
    return $r->{closed} ? 'closed' : "error $r->{error}{C}" if $r->{error};
    return join ' ', sort map { /([^\0]*)\0\z/ } @{ $r->{notifications} };
}

# Returns when writers are held. The promotion waits for promote().
sub start_switchover
{
    my ($to) = @_;
    unlink $waits, $go;
    $t->wait_candidates($to);
    my $mark = $t->log_offset;
    $console->send_message('Q', Wire::cstr("SWITCHOVER TO $to"));
    $t->wait_for_event('failover.held', $mark);
    $t->console('SHOW CLIENTS');    # each worker answers after it has adopted the hold
    return;
}

sub before_promotion { return poll_until(sub { -e $waits }) }
sub promote { PostgreSQL::Test::Utils::append_to_file($go, ''); return }

# Writers on both workers, whose statements run as soon as there is a primary.
sub hold_writers
{
    my (@writers) = @_;
    $writers[$_]->send_message('Q', Wire::cstr("NOTIFY news, 'new$_'")) for 0 .. $#writers;
    poll_until(sub { @writers == grep { $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS') });
    return;
}

my ($app, $second) = map { listener($_) } qw(app second);
my @writers = map { $t->wire($_) } qw(app app app second);

subtest 'an aborted switchover' => sub {
    my $direct = sub { $c->sql('pg1', "BEGIN READ WRITE; $_[0]; COMMIT", 'app') };
    for my $case ([ 'SELECT 1', 'back', 'no commit in between: the listener stays' ], [ 'NOTIFY news', 'closed', 'a direct commit in between closes it' ]) {
        my ($sql, $expected, $name) = @$case;
        start_switchover('pg2');
        before_promotion();
        my $mark = $t->log_offset;
        $c->sql('pg1', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'app' AND usename = 'tanist'));
        $t->wait_for_event('channels.lost', $mark);
        $direct->($sql);
        is(($t->cli('cancel'))[0], 0, 'the switchover is cancelled');
        $console->result;
        promote();
        $writers[0]->value(q(NOTIFY news, 'back'));
        is($expected eq 'closed' ? $app->result->{closed} && 'closed' : received($app), $expected, $name);
    }
    $app = listener('app');
    is(received($second), '', 'a connection that stayed open has no gap');
};

subtest 'a switchover' => sub {
    my @open = map { $t->wire } 1 .. 3;
    $open[0]->value(q(BEGIN; INSERT INTO t VALUES (1); NOTIFY news, 'old0'));
    $open[1]->value(q(BEGIN; INSERT INTO t VALUES (2); NOTIFY news, 'undone'));
    $open[2]->value(q(BEGIN; NOTIFY news, 'old1'));
    start_switchover('pg2');
    hold_writers(@writers);
    $open[0]->value('COMMIT');
    $open[1]->value('ROLLBACK');
    $open[2]->value('COMMIT');
    promote();
    is($console->result->{error}, undef, 'the switchover succeeds');
    is_deeply([ map { $_->result->{error} // () } @writers ], [], 'the held writers go on');
    is(received($app), 'new0 new1 new2 old0 old1', 'the last commits of the old primary and the first of the new one are announced');
    is(received($second), 'new3', 'the same holds in a second database');
};

subtest 'a crash' => sub {
    unlink $waits, $go;
    $t->wait_candidates('pg3', 'pg4');
    # Otherwise the crash may take WAL below the writers' floors.
    $c->sql('pg2', 'INSERT INTO t VALUES (3)', 'app');
    my $lsn = $c->sql('pg2', 'SELECT pg_current_wal_flush_lsn()');
    $c->poll_sql($_, "SELECT pg_last_wal_replay_lsn() >= '$lsn'") for qw(pg3 pg4);
    my $mark = $t->log_offset;
    $c->stop('pg2', 'immediate');
    is($_->result->{error}{C}, '08006', 'a listener is closed before there is a new primary') for $app, $second;
    before_promotion();
    hold_writers(@writers);
    promote();
    is_deeply([ map { $_->result->{error} // () } @writers ], [], 'the held writers go on');
    ($app, $second) = map { listener($_) } qw(app second);
    # A reload is refused until then.
    $t->wait_for_event('failover.done', $mark);
};

my ($primary) = map { $_->{writer} } $t->console('SHOW CLUSTERS');
my $replica = $primary eq 'pg3' ? 'pg4' : 'pg3';

subtest 'a lost LISTEN connection' => sub {
    my @idle = map { listener('app') } 1 .. 4;
    $_->value('LISTEN more') for @idle;
    my ($writing, $empty) = map { listener('app') } 1 .. 2;
    $writing->value('BEGIN; INSERT INTO t VALUES (3)');
    $empty->value('BEGIN');
    $c->sql($primary, q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'app' AND usename = 'tanist'));
    is_deeply([ map { @{ $_->result->{error} }{qw(S C)} } $app, @idle ], [ (qw(FATAL 08006)) x 5 ], 'idle listeners are disconnected');
    for my $w ($writing, $empty) {
        is($w->query('COMMIT')->{types}, 'CZ', 'a transaction ends first');
        is($w->result->{error}{C}, '08006', 'then its session is disconnected');
    }
    is($writers[0]->value('SELECT 1'), 1, 'a session that does not listen stays');
    is(received($second), '', 'a listener in another database stays');
    $app = listener('app');
};

subtest 'a LISTEN connection that hangs' => sub {
    # The prepared transaction keeps new connections out of this database on every node, so it cannot be searched for unlogged tables.
    $t->set(failover => disposable_tables => 'second.*.*')->reload;
    $c->sql($primary, q(BEGIN; LOCK pg_class; PREPARE TRANSACTION 'no logins'), 'second');
    my $mark = $t->log_offset;
    start_switchover($replica);
    hold_writers($writers[0]);
    promote();
    is($writers[0]->result->{error}, undef, 'writers go on');
    ok($t->find_event('channels.late', $mark), 'the log says that tanist stopped waiting');
    is($console->result->{error}, undef, 'the switchover succeeds');
    is(received($app), 'new0', 'a listener in another database stays connected and misses nothing');
};

subtest 'a restart of tanist' => sub {
    $_->terminate for $console, $second, @writers;
    my $old = $t->takeover;
    is($t->ended($old), 0, 'the old process ends');
    $t->wire->value(q(NOTIFY news, 'restarted'));
    is(received($app), 'restarted', 'the listener stays');
};

$t->stop;
done_testing();
