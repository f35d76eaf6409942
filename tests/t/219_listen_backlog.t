# A listener gets every notification, or loses its connection: in a burst, in its own encoding, and over a restart of tanist.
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
$c->sql('pg1', q(CREATE DATABASE unicode ENCODING 'UTF8' LOCALE 'C' TEMPLATE template0));
$c->sql('pg1', q(CREATE DATABASE bytes ENCODING 'SQL_ASCII' LOCALE 'C' TEMPLATE template0));
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 2, stop_timeout => '120s' } });
$t->start;

sub listener
{
    my ($sql, $db, $encoding) = @_;
    my $w = $t->wire($db, $encoding ? (parameters => { client_encoding => $encoding }) : ());
    $w->value($sql);
    return $w;
}

sub payloads { my (@bodies) = @_; return map { substr($_, 4) =~ /\0([^\0]*)\0\z/ } @bodies }

# The payloads of the next notifications of an idle client, up to the end of its connection.
sub next_payloads
{
    my ($w, $count) = @_;
    my @got;
    while (@got < $count && (my $m = $w->read_message)) { push @got, $m->[0] eq 'A' ? payloads($m->[1]) : $m->[0] }
    return @got;
}

sub burst
{
    my ($channel, $count, $width) = @_;
    return "SELECT count(pg_notify($channel, rpad(n::text, $width))) FROM generate_series(1, $count) n";
}

sub is_sequence
{
    my ($got, $count, $name) = @_;
    return ok(join(' ', map { s/ +\z//r } @$got) eq join(' ', 1 .. $count), $name) || diag(@$got . " of $count");
}

subtest 'a burst' => sub {
    my ($idle, $open, $sender) = map { listener('LISTEN even; LISTEN odd') } 1 .. 3;
    my $quiet = listener('LISTEN quiet');
    $open->value('BEGIN; SELECT txid_current()');
    my @own = @{ $sender->query(burst(q(CASE n % 2 WHEN 0 THEN 'even' ELSE 'odd' END), 20_000, 500))->{notifications} };
    is_sequence([ payloads(@own) ], 20_000, 'the sender gets all before ReadyForQuery');
    is(scalar(grep { unpack('N', $_) != $sender->{backend_pid} } @own), 0, 'and knows them as its own');
    is(scalar @{ $quiet->query('SELECT 1')->{notifications} }, 0, 'a listener on another channel is served meanwhile, and gets none');
    is_sequence([ next_payloads($idle, 20_000) ], 20_000, 'a listener that reads late gets all');
    is(scalar @{ $open->query('SELECT 1')->{notifications} }, 0, 'a transaction gets none');
    is_sequence([ payloads(@{ $open->query('COMMIT')->{notifications} }) ], 20_000, 'and all at its end');
    $_->terminate for $idle, $open, $sender, $quiet;
};

subtest 'listeners that pass the bound' => sub {
    my ($deaf, $open) = map { listener('LISTEN flood') } 1 .. 2;
    my ($reader, $quiet) = (listener('LISTEN flood'), listener('LISTEN quiet'));
    $_->value('BEGIN; SELECT txid_current()') for $open, $quiet;
    $c->sql('pg1', q(NOTIFY quiet, 'early'), 'app');
    my $mark = $t->log_offset;
    my $got  = 0;
    for (1 .. 5) {
        $c->sql('pg1', burst(q('flood'), 4000, 7900), 'app');
        $got += grep { length == 7900 } next_payloads($reader, 4000);
    }
    is($got, 20_000, 'a listener that keeps up gets 158 MB');
    ok($t->wait_for_event('listen.dropped', $mark), 'the log names the overflow');
    is($open->query('COMMIT')->{tags}[0], 'COMMIT', 'a transaction commits');
    is($open->result->{error}{C}, '08006', 'then its session is closed');
    ok($deaf->result->{closed}, 'a listener that does not read is closed');
    is_deeply([ payloads(@{ $quiet->query('COMMIT')->{notifications} }) ], ['early'], 'the flood of another channel costs a transaction nothing');
    $_->terminate for $reader, $quiet;
};

subtest 'encodings' => sub {
    my $utf8  = listener(qq(LISTEN "caf\xc3\xa9"; LISTEN news), 'unicode', 'UTF8');
    my $latin = listener(qq(LISTEN "caf\xe9"), 'unicode', 'LATIN1');
    my $sjis  = listener(q(SET client_encoding = SJIS; LISTEN news), 'unicode');
    $utf8->value(qq(NOTIFY "caf\xc3\xa9", '\xc3\xbc'; NOTIFY news, '\xe8\xa1\xa8'));
    is(substr($latin->read_message->[1], 4), "caf\xe9\0\xfc\0", 'channel and payload arrive in LATIN1');
    is_deeply([ next_payloads($sjis, 1) ], ["\x95\x5c"], 'and in an encoding that the request of the LISTEN has set');

    $sjis->value('SET client_encoding = EUC_JP');
    $utf8->value(qq(NOTIFY news, 'plain'; NOTIFY news, '\xe8\xa1\xa8'));
    is_deeply([ next_payloads($sjis, 2) ], [ 'plain', "\xc9\xbd" ], 'and in one that it sets later');

    $sjis->value('BEGIN; SELECT txid_current()');
    $utf8->value(qq(NOTIFY news, '\xe8\xa1\xa8'));
    my $late = $sjis->query('SET client_encoding = SJIS; COMMIT');
    like(join('', payloads(@{ $late->{notifications} })) || $sjis->result->{error}{C}, qr/^(\x95\x5c|08006)\z/, 'but never in one that it has left');
    $sjis->close;

    my ($hit, $spared, $other) = map { listener("LISTEN $_", 'unicode', 'LATIN1') } qw(menu orders orders);
    $utf8->value(qq(NOTIFY menu, '\xc3\xa4'; NOTIFY menu, '\xe8\xa1\xa8'; NOTIFY orders, '\xc3\xb6'; NOTIFY menu, 'later'));
    is_deeply([ next_payloads($hit, 3) ], [ "\xe4", 'E' ], 'a character that its encoding lacks closes a listener');
    is_deeply([ next_payloads($_, 1) ], ["\xf6"], 'but none of another channel') for $spared, $other;
    my $own = $spared->query(qq(SELECT count(pg_notify('orders', '\xfc' || n)) FROM generate_series(1, 5000) n))->{notifications};
    is_sequence([ map { s/^\xfc//r } @$_ ], 5000, 'a burst is converted in order') for [ payloads(@$own) ], [ next_payloads($other, 5000) ];
    is($spared->value('SHOW tanist.pin'), '', 'such listeners share the connection');

    is(scalar @{ $utf8->query(qq(NOTIFY "caf\xc3\xa9", '\xe8\xa1\xa8'))->{notifications} }, 1, 'a character that LATIN1 lacks reaches UTF8');
    is($latin->result->{error}{C}, '22P05', 'a channel in another encoding is on a backend of its own, which reports that');

    my ($raw, $strict) = map { listener('LISTEN news', 'bytes', $_) } qw(SQL_ASCII UTF8);
    is_deeply([ payloads(@{ $raw->query("NOTIFY news, '\xff'")->{notifications} }) ], ["\xff"], 'SQL_ASCII passes any byte');
    is($strict->result->{error}{C}, '08006', 'which closes a listener for which it is invalid');
    $_->terminate for $utf8, $raw, $spared, $other;
    $latin->close;
};

subtest 'a LISTEN whose session goes on at once' => sub {
    my $sender = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', database => 'app', password => 'tanist-secret');
    my $w      = $t->wire;
    $sender->value('SELECT pg_advisory_lock(1)');
    $w->send_message('Q', Wire::cstr('LISTEN jobs; COMMIT; SELECT pg_advisory_xact_lock(1)'));
    poll_until(sub { $sender->value('SELECT count(*) FROM pg_locks WHERE NOT granted') });
    $sender->value($_) for q(NOTIFY jobs, 'early'), 'SELECT pg_advisory_unlock(1)';
    is_deeply([ payloads(@{ $w->result->{notifications} }) ], ['early'], 'gets what is sent during its next statement');
    is($w->value('SHOW tanist.pin') . $w->value('SELECT array(SELECT pg_listening_channels())'), '{jobs}', 'and then shares the connection');
    $w->terminate;

    $sender->value('SET synchronous_commit = off; CREATE SEQUENCE ticks');
    $sender->send_message('Q', Wire::cstr(q(DO $$ BEGIN LOOP PERFORM pg_notify('tick', nextval('ticks')::text); COMMIT; END LOOP; END $$)));
    for my $statements ([ 'BEGIN', 'LISTEN tick', 'COMMIT' ], [ 'BEGIN', 'LISTEN tick', 'COMMIT AND CHAIN', 'SELECT 1', 'COMMIT' ]) {
        my $faults = 0;
        for (1 .. 20) {
            $w = $t->wire;
            my @got = map { payloads(@{ $w->query($_)->{notifications} }) } @$statements;
            push @got, next_payloads($w, 50);
            $faults += grep { $got[$_] != $got[0] + $_ } 0 .. $#got;
            $w->terminate;
        }
        is($faults, 0, join(', ', @$statements) . ': nothing of a stream is lost or repeated');
    }
    $sender->cancel;
    $sender->result;
};

subtest 'restarts amid notifications' => sub {
    $c->sql('pg1', 'CREATE TABLE stop (); CREATE SEQUENCE sent', 'app');
    my @listeners = map { listener('LISTEN c0; LISTEN c1; LISTEN c2') } 1 .. 3;
    my $sender = Wire->connect(port => $c->node('pg1')->port, user => 'app', database => 'app', password => 'app-secret');
    $c->sql('pg1', 'GRANT ALL ON stop, sent TO app', 'app');
    $sender->value('SET synchronous_commit = off');
    $sender->send_message('Q', Wire::cstr(<<'SQL'));
DO $$ BEGIN
    WHILE NOT EXISTS (TABLE stop) LOOP
        PERFORM pg_notify('c' || n % 3, n::text), pg_sleep(0.001) FROM nextval('sent') n;
        COMMIT;
    END LOOP;
END $$
SQL
    my @got = map { [] } @listeners;
    my $ask = sub { my ($i, $sql) = @_; push @{ $got[$i] }, payloads(@{ $listeners[$i]->query($sql)->{notifications} }) };
    for my $round (1, 2) {
        $ask->(0, 'BEGIN; SELECT txid_current()');
        my $old = $t->takeover;
        $ask->(1, 'SELECT 1');
        # The new process has not been offered this channel yet.
        $ask->(0, "LISTEN late$round; COMMIT");
        is($t->ended($old), 0, 'the old process ends');
    }
    $c->sql('pg1', 'INSERT INTO stop DEFAULT VALUES', 'app');
    is($sender->result->{error}, undef, 'the sender ends');
    my $sent = $c->sql('pg1', 'SELECT last_value FROM sent', 'app');
    for my $i (0 .. $#listeners) {
        $ask->($i, 'SELECT 1');
        is_sequence($got[$i], $sent, "listener $i gets each notification once and in order");
    }
    is(scalar @{ $listeners[0]->query('NOTIFY late1; NOTIFY late2')->{notifications} }, 2, 'also on its latest channels');
};

$t->stop;
done_testing();
