# tanist reads the id of a transaction without a trace, and lost_transaction says what the client of a lost write gets.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t (k int UNIQUE DEFERRABLE INITIALLY DEFERRED CHECK (k > 0)); CREATE TABLE locked (); GRANT ALL ON t, locked TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { $c->relayed, failover => { mode => 'manual', lost_transaction => 'disconnect' } });
$t->start;
$t->wait_current;

sub direct { return Wire->connect(port => $c->node('pg1')->port, user => 'app', password => 'app-secret') }
sub send_query { my ($w, $sql) = @_; return $w->send_message('Q', Wire::cstr($sql)) }
sub execution { my ($sql, $rows) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('', $rows) }
sub query { my ($sql) = @_; return Wire::message('Q', Wire::cstr($sql)) }

sub session
{
    my @statements = @_;
    my $w = $t->wire;
    $w->value($_) for @statements;
    return $w;
}

sub configure
{
    my @setting = @_;
    my ($rc, undef, $err) = $t->set(@setting)->reload;
    return $rc == 0 || die "reload: $err\n";
}

subtest 'reading the id changes no answer' => sub {
    my $insert  = 'INSERT INTO t VALUES (1)';
    my $copy    = Wire::message('d', "2\n") . Wire::message('c', '');
    my %scripts = (
        'a write that fails'          => [ query('INSERT INTO t VALUES (0)'), query($insert) ],
        'the same, extended'          => [ execution('INSERT INTO t VALUES (0)') . Wire::sync(), execution($insert) . Wire::sync() ],
        'a write that gets no id'     => [ map { query($_) } 'DELETE FROM t WHERE false', 'SELECT txid_current_if_assigned()' ],
        'a lock takes no snapshot'    => [ map { query($_) } 'LOCK t', 'NOTIFY x', 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE' ],
        'a new transaction has none'  => [ map { query($_) } "$insert; ROLLBACK; BEGIN", 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE' ],
        'a COPY behind a write'       => [ query("$insert; COPY t FROM STDIN"), $copy ],
        'a Query behind a failure'    => [ execution('INSERT INTO t VALUES (0)') . query($insert) . Wire::sync() ],
        'the unnamed portal stays'    => [ execution("$insert, (2) RETURNING k", 1) . Wire::sync(), Wire::execute('') . Wire::sync() ],
        'the unnamed statement stays' => [ execution($insert) . Wire::sync(), Wire::bind('', '') . Wire::execute('') . Wire::sync() ],
    );
    my @sessions = (direct(), $t->wire);
    for my $name (sort keys %scripts) {
        my @answers = ([], []);
        for my $i (0, 1) {
            for my $request (query('BEGIN'), @{ $scripts{$name} }, query('ROLLBACK')) {
                $sessions[$i]->send_raw($request);
                my $r = $sessions[$i]->result;
                push @{ $answers[$i] }, [ @$r{qw(types status tags rows)}, $r->{error} && $r->{error}{C} ];
            }
        }
        is_deeply($answers[1], $answers[0], $name);
    }
};

# Returns the end of the session's answer: an error as severity and SQLSTATE, or the tags.
sub outcome
{
    my ($w) = @_;
    my $r = $w->result;
    return join ' ', ($r->{error} ? @{ $r->{error} }{qw(S C)} : @{ $r->{tags} }), $r->{closed} ? 'closed' : 'open';
}

my $other = direct();

sub lose
{
    my ($condition) = @_;
    return poll_until(sub { $c->lose_connections("usename = 'app' AND pid <> $other->{backend_pid} AND $condition") });
}

# The statement waits for another session, which has a row and a lock, and is lost with its backend.
sub lose_blocked
{
    my ($w, $sql) = @_;
    $other->value('BEGIN; INSERT INTO t VALUES (1); LOCK locked');
    send_query($w, $sql);
    lose(q(wait_event_type = 'Lock'));
    $other->value('ROLLBACK');
    return outcome($w);
}

sub lose_idle
{
    my ($w) = @_;
    lose(q(state = 'idle in transaction'));
    return $w;
}

my @writing = ('BEGIN', 'INSERT INTO t VALUES (1)');

subtest 'lost_transaction = disconnect' => sub {
    my $idle = session('SELECT 1');
    is(outcome(lose_idle(session(@writing))), 'FATAL 08006 closed', 'an open transaction');
    is(outcome(lose_idle(session('BEGIN', 'SELECT * FROM t'))), 'FATAL 08006 closed', 'one that has not written yet');
    is(lose_blocked(session(@writing), 'DELETE FROM locked'), 'FATAL 08006 closed', 'a running statement');
    is(lose_blocked(session(), 'INSERT INTO t VALUES (1) RETURNING k'), 'FATAL 08007 closed', 'a commit in doubt');

    $other->value('BEGIN; INSERT INTO t VALUES (1)');
    my $w = session(@writing);
    send_query($w, 'COMMIT');
    lose(q(wait_event_type = 'Lock'));
    is(outcome($w), 'FATAL 08006 closed', 'a commit that has not happened');
    send_query($w = session(@writing), 'COMMIT');
    my $port = poll_until(sub { $c->sql('pg1', q(SELECT client_port FROM pg_stat_activity WHERE wait_event_type = 'Lock')) });
    $c->{relays}{pg1}->set(cut => $port);
    $other->value('ROLLBACK');
    is(outcome($w), 'COMMIT open', 'a commit that has happened is a success');
    $other->value('DELETE FROM t');

    is(lose_blocked(session(), 'SELECT * FROM locked'), 'SELECT 0 open', 'a read runs again');
    $w = lose_idle(session('BEGIN READ ONLY, ISOLATION LEVEL SERIALIZABLE', 'SELECT * FROM t'));
    send_query($w, 'SELECT 1');
    is(outcome($w), 'ERROR 40001 open', 'a READ ONLY transaction gets an error');
    is($idle->value('SELECT 1'), 1, 'an idle session stays');

    configure(failover => transaction_replay => 'on');
    $w = lose_idle(session(@writing));
    send_query($w, 'ROLLBACK');
    is(outcome($w), 'ROLLBACK open', 'a transaction that is replayed goes on');
    $w = lose_idle(session(@writing, 'SELECT clock_timestamp()'));
    send_query($w, 'COMMIT');
    is(outcome($w), 'FATAL 08006 closed', 'unless a result differs');
    configure(failover => transaction_replay => undef);
};

subtest 'single pools' => sub {
    configure('pool app.app', lost_transaction => 'error');
    is(lose_blocked(session(@writing), 'DELETE FROM locked'), 'ERROR 40001 open', 'a pool keeps its sessions');
    $t->set(failover => lost_transaction => undef, client_hold => 0);
    configure('pool app.app', lost_transaction => 'disconnect');
    is(lose_blocked(session(@writing), 'DELETE FROM locked'), 'FATAL 08006 closed', 'or is the only one that closes them');
};

subtest 'without a primary' => sub {
    my $w = session();
    $c->stop('pg1');
    poll_until(sub { ($t->console('SHOW NODES'))[0]{state} eq 'down' });
    send_query($w, 'INSERT INTO t VALUES (1)');
    is(outcome($w), 'FATAL 57P03 closed', 'a write that has waited in vain ends its session');
};

$t->stop;
done_testing();
