# A server can fail a COPY FROM STDIN at any moment, also while the client is in the middle of a message. The client then goes on
# sending data until it reads the error.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Test::More;

# The sessions go on after a lost transaction.
Tanist->always(failover => { lost_transaction => 'error' });

# The data is in UTF-8.
my $c = TanistCluster->new(replicas => 0, fresh => ['encoding']);
$c->sql('pg1', 'CREATE TABLE t (a int, b text); GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { $c->relayed });
$t->start;
$t->wait_current;

sub data { my ($bytes) = @_; return Wire::message('d', $bytes) }
my $done = Wire::message('c', '');
my $bad_row = data("not a number\tx\n");

sub begin_copy
{
    my ($w, $ahead) = @_;
    $w->send_message('Q', Wire::cstr(($ahead // '') . 'COPY t FROM STDIN'));
    $w->read_until('G');
    return;
}

# Returns the SQLSTATE or else the last tag, and the status of the transaction.
sub outcome
{
    my ($w) = @_;
    my $r = $w->result;
    return ($r->{error} ? $r->{error}{C} : $r->{tags}[-1]) . " $r->{status}";
}

# Sends $whole and the first $cut bytes of $message in one packet, so that tanist has both before the server can answer. The rest
# follows the answer, which is returned.
sub answer_amid
{
    my ($w, $whole, $message, $cut) = @_;
    $w->send_raw($whole . substr $message, 0, $cut);
    my $outcome = outcome($w);
    $w->send_raw(substr $message, $cut);
    return $outcome;
}

# Each has the messages that end the COPY, the message that is cut, the place of the cut, and the outcome.
my @cuts = (
    ['amid short data', $bad_row, data("1\tx\n"), 7, '22P02 I'],
    ['amid long data', $bad_row, data('1' x 3_000_000), 100, '22P02 I'],
    ['behind a header', $bad_row, data('1' x 70_000), 5, '22P02 I'],
    ['amid a CopyFail', $bad_row, Wire::message('f', Wire::cstr('x' x 5000)), 9, '22P02 I'],
    ['amid data behind CopyDone', $done, data('1' x 70_000), 100, 'COPY 0 I'],
    ['amid a CopyFail behind CopyDone', $done, Wire::message('f', Wire::cstr('x' x 5000)), 9, 'COPY 0 I'],
);

# The SET makes tanist query the session's state before ReadyForQuery. An outdated catalog does so for any COPY.
for my $ahead (q(SET work_mem = '5MB';), '') {
    for my $case (@cuts) {
        my ($where, $whole, $message, $cut, $want) = @$case;
        my $w = $t->wire;
        begin_copy($w, $ahead);
        my $pid = $c->sql('pg1', q(SELECT pid FROM pg_stat_activity WHERE usename = 'app' AND state = 'active' AND query ~ 'STDIN$'));
        is(answer_amid($w, $whole, $message, $cut), $want, "${ahead}COPY ends $where");
        is($w->value('SHOW work_mem'), $ahead && $want =~ /^COPY/ ? '5MB' : '4MB', 'the session goes on with its settings');
        is($c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE pid = $pid"), 1, 'the server connection stays open');
        $w->terminate;
    }
}

# Late data begins no request on a server connection that the session keeps: tanist still answers for its own settings.
{
    my $w = $t->wire;
    my $route = $w->value('SHOW tanist.route');
    $w->query('CREATE TEMP TABLE kept AS SELECT 7 AS a');
    begin_copy($w);
    is(answer_amid($w, $bad_row, data('1' x 70_000) . data("1\tx\n") . $done, 100), '22P02 I', 'the COPY of a pinned session fails');
    is_deeply($w->query('SHOW tanist.route')->{rows}, [[$route]], 'the next statement is a request of its own');
    is($w->value('SELECT a FROM kept'), 7, 'the session has its temporary table');

    begin_copy($w, 'BEGIN; UPDATE kept SET a = 8; SAVEPOINT s;');
    is(answer_amid($w, $bad_row, data('1' x 70_000) . $done, 100), '22P02 E', 'a COPY in a transaction fails');
    is($w->value('ROLLBACK TO s; COMMIT; SELECT a FROM kept'), 8, 'the transaction goes on from its savepoint');
    $w->terminate;
}

{
    my $w = $t->wire;
    $w->query('BEGIN');
    begin_copy($w);
    is($c->lose_connections(q(usename = 'app' AND state = 'active' AND query ~ 'STDIN$')), 1, 'a COPY loses its connection');
    like(outcome($w), qr/^\w{5} E$/, 'the transaction fails');
    $w->send_raw(data('1' x 3_000_000) . $done . Wire::message('Q', Wire::cstr('ROLLBACK')));
    is(outcome($w), 'ROLLBACK I', 'long data behind the error is dropped without an answer');
    $w->terminate;
}

# A message that is longer than any read arrives in pieces, which cut rows and characters.
{
    my $w = $t->wire('app', parameters => { client_encoding => 'UTF8' });
    my $text = "\xe2\x82\xac" x 33;
    begin_copy($w);
    $w->send_raw(data(join '', map { "$_\t$text\n" } 1 .. 30_000) . $done);
    is(outcome($w), 'COPY 30000 I', 'one message has 3 MB of rows');
    is($w->value("SELECT sum(a) FROM t WHERE b = '$text'"), 30_000 * 30_001 / 2, 'each row is stored as it was sent');
}

$t->stop;
done_testing;
