# The protocol chapter as a table: what a client sends, message by message and state by state. Each row goes to PostgreSQL's own
# port and to tanist's; both must answer alike: message types, SQLSTATE and severity, and whether the session goes on.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t (a int PRIMARY KEY, b text); GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(cluster => $c);
$t->start;

# ---- What came back, as one line ----

sub told
{
    my ($type, $body) = @{ $_[0] };
    my $f = $type eq 'E' || $type eq 'N' ? Wire::fields($body) : undef;
    return "$type($f->{V} $f->{C})" if $f;
    return 'R' . unpack 'N', $body if $type eq 'R';
    return "C($1)" if $type eq 'C' && $body =~ /^(.*)\0$/s;
    return 'D(' . join(',', map { $_ // 'NULL' } @{ Wire::row($body) }) . ')' if $type eq 'D';
    return "$type$body" if $type eq 'Z';
    return $type;
}

# What a row's steps get: bytes are sent; { until => types } reads up to one of these messages; { end => 1 } shuts down our side.
# Where tanist differs on purpose, the row ends with { tanist => its answer, why => .. }.
sub answers
{
    my ($w, @steps) = @_;
    my @got;
    my $read = sub {
        my ($until) = @_;
        while (1) {
            my $m = eval { $w->read_message($Wire::timeout) };
            if ($@) {
                push @got, 'silence';
                return 0;
            }
            push(@got, 'end'), return 0 unless $m;
            push @got, told($m) unless $m->[0] eq 'S';
            return 1 if $until->($m);
        }
    };
    for my $s (@steps) {
        if (!ref $s) {
            $w->send_raw($s);
        } elsif ($s->{end}) {
            shutdown $w->{socket}, 1;
        } elsif (!$read->(sub { index($s->{until}, $_[0][0]) >= 0 })) {
            return "@got";
        }
    }
    # A row without an answer, and one that ends the session, are told apart by a query behind it.
    $w->send_raw(Wire::message('Q', "SELECT 'goes on'\0"));
    my $mark = 0;
    $read->(sub { $mark ||= $_[0][0] eq 'D' && $_[0][1] =~ /goes on$/; return $mark && $_[0][0] eq 'Z' });
    return "@got";
}

sub simple { return Wire::message('Q', "$_[0]\0") }
sub message { return Wire::message(@_) }
my ($sync, $flush) = (Wire::sync(), Wire::flush());
sub run { my ($sql, @values) = @_; return Wire::parse('', $sql) . Wire::bind('', '', @values) . Wire::execute('') }
my $copy = simple('COPY t FROM STDIN');
my $copy_extended = run('COPY t FROM STDIN');
my ($data, $done) = (message('d', "1\tx\n"), message('c', ''));
my $long = 'n' x 70;
my $at_copy = { until => 'GE' };
my $select1 = simple('SELECT 1');
sub call { my ($oid, @args) = @_; return message('F', pack('N', $oid) . pack('nn', 1, 1) . pack('n', scalar @args) . join('', map { pack('NN', 4, $_) } @args) . pack('n', 1)) }

my @rows = (
    # Query
    [ 'an empty Query', simple('') ],
    [ 'only semicolons', simple(';;') ],
    [ 'a Query without a NUL', message('Q', 'SELECT 1') ],
    [ 'a Query with bytes behind its NUL', message('Q', "SELECT 1\0; SELECT 2\0") ],
    [ 'a Query with two NULs', message('Q', "SELECT 1\0\0") ],
    [ 'a Query of nothing', message('Q', ''), { tanist => 'E(FATAL 08P01) end', why => 'no program sends it, and what follows may be anything' } ],
    [ 'a malformed Query in a transaction', simple('BEGIN'), message('Q', 'SELECT 1'), simple('SELECT 1'), simple('ROLLBACK') ],
    [ 'a malformed Query behind extended requests', run('INSERT INTO t VALUES (77)'), message('Q', 'SELECT 1'), simple('SELECT count(*) FROM t') ],
    [ 'a Query of many statements, the last fails', simple('SELECT 1; SELECT 2; SELECT 1/0') ],
    [ 'BEGIN, error, more, COMMIT', map { simple($_) } 'BEGIN', 'SELECT 1/0', 'SELECT 1', 'COMMIT' ],
    # Sync, Flush, Terminate
    [ 'Sync', $sync ],
    [ 'three Syncs', $sync x 3 ],
    [ 'Flush, and nothing to flush', $flush ],
    [ 'Flush and Sync', $flush . $sync ],
    [ 'Sync with a body', message('S', 'xx'), { tanist => q(ZI T D(goes on) C(SELECT 1) ZI), why => 'nobody reads that body' } ],
    [ 'Flush with a body', message('H', 'xx') . $sync, { tanist => q(ZI T D(goes on) C(SELECT 1) ZI), why => 'nobody reads that body' } ],
    [ 'Terminate', message('X', '') ],
    [ 'Terminate in the middle of a batch', run('INSERT INTO t VALUES (78)') . message('X', '') ],
    [ 'Terminate with a body', message('X', 'xx') ],
    # Parse
    [ 'Parse of a wrong text', Wire::parse('', 'SELEC') . $sync ],
    [ 'Parse of two statements', Wire::parse('', 'SELECT 1; SELECT 2') . $sync ],
    [ 'Parse of nothing, run', run('') . $sync ],
    [ 'Parse without an end', message('P', 'name') . $sync ],
    [ 'Parse with a lying number of types', message('P', "\0SELECT 1\0" . pack('n', 100)) . $sync ],
    [ 'Parse with bytes behind its end', message('P', "\0SELECT 1\0" . pack('n', 0) . 'x') . $sync ],
    [ 'Parse of a type that is not there', Wire::parse('', 'SELECT $1', 999999) . $sync ],
    [ 'Parse of a name twice', Wire::parse('tw', 'SELECT 1') . Wire::parse('tw', 'SELECT 2') . $sync ],
    [ 'Parse of a name twice, each with a Sync', Wire::parse('ts', 'SELECT 1') . $sync . Wire::parse('ts', 'SELECT 1') . $sync ],
    [ 'Parse, Bind, Describe and Close of a long name', Wire::parse($long, 'SELECT $1::int') . $sync . Wire::bind('', $long, 5) . Wire::execute('')
            . Wire::describe('S', $long) . Wire::close_message('S', $long) . $sync . Wire::bind('', $long, 5) . $sync ],
    [ 'long names that end differently', Wire::parse("${long}a", 'SELECT 1') . $sync . Wire::parse("${long}b", 'SELECT 2') . $sync ],
    [ 'Parse of a name, and Bind of its first 63 bytes', Wire::parse("${long}c", 'SELECT 1') . $sync . Wire::bind('', substr($long, 0, 63)) . Wire::execute('') . $sync ],
    # Bind
    [ 'Bind with too many values', Wire::parse('', 'SELECT $1::int') . Wire::bind('', '', 1, 2) . $sync ],
    [ 'Bind with too few values', Wire::parse('', 'SELECT $1::int') . Wire::bind('', '') . $sync ],
    [ 'Bind with a wrong value', run('SELECT $1::int', 'x') . $sync ],
    [ 'Bind with a NUL in a text', run('SELECT $1::text', "a\0b") . $sync ],
    [ 'Bind with a wrong number of formats', Wire::parse('', 'SELECT $1::int') . message('B', "\0\0" . pack('nnnnnNNn', 3, 0, 0, 0, 1, 1, 0x31000000, 0)) . $sync ],
    [ 'Bind with a wrong number of result formats', Wire::parse('', 'SELECT 1') . message('B', "\0\0" . pack('nnnnnn', 0, 0, 3, 0, 0, 0)) . Wire::execute('') . $sync ],
    [ 'Bind with a format that is not there', Wire::parse('', 'SELECT 1') . message('B', "\0\0" . pack('nnnn', 0, 0, 1, 7)) . Wire::execute('') . $sync ],
    [ 'Bind that is only its names', message('B', "a\0b\0") . $sync, { tanist => 'E(FATAL 08P01) end', why => 'no program sends it, and what follows may be anything' } ],
    [ 'Bind with a lying length', Wire::parse('', 'SELECT $1::int') . message('B', "\0\0" . pack('nnN', 0, 1, 1000) . 'x' . pack('n', 0)) . $sync ],
    [ 'Bind with bytes behind its end', Wire::parse('', 'SELECT 1') . message('B', "\0\0" . pack('nnn', 0, 0, 0) . 'xx') . $sync ],
    [ 'Bind of an unknown statement', Wire::bind('', 'nobody') . $sync ],
    [ 'Bind of no unnamed statement', simple('SELECT 1'), Wire::bind('', '') . $sync ],
    [ 'Bind of a portal twice', Wire::parse('', 'SELECT 1') . Wire::bind('p', '') . Wire::bind('p', '') . $sync ],
    [ 'Bind of the unnamed portal twice', Wire::parse('', 'SELECT 1') . Wire::bind('', '') . Wire::bind('', '') . Wire::execute('') . $sync ],
    # Describe, Close
    [ 'Describe of an unknown statement', Wire::describe('S', 'nobody') . $sync ],
    [ 'Describe of an unknown portal', Wire::describe('P', 'nobody') . $sync ],
    [ 'Describe of the unnamed portal, and there is none', Wire::describe('P', '') . $sync ],
    [ 'Describe of neither', message('D', "X\0") . $sync ],
    [ 'Describe without an end', message('D', 'Sx') . $sync ],
    [ 'Describe of a statement without rows', Wire::parse('', 'INSERT INTO t VALUES ($1)') . Wire::describe('S', '') . $sync ],
    [ 'Close of an unknown statement', Wire::close_message('S', 'nobody') . $sync ],
    [ 'Close of an unknown portal', Wire::close_message('P', 'nobody') . $sync ],
    [ 'Close of neither', message('C', "X\0") . $sync ],
    [ 'Close without an end', message('C', 'S') . $sync, { tanist => 'E(FATAL 08P01) end', why => 'no program sends it, and what follows may be anything' } ],
    [ 'Close, then Bind', Wire::parse('cb', 'SELECT 1') . Wire::close_message('S', 'cb') . Wire::bind('', 'cb') . $sync ],
    # Execute
    [ 'Execute of an unknown portal', Wire::execute('nobody') . $sync ],
    [ 'Execute without its count', message('E', "\0") . $sync, { tanist => 'E(FATAL 08P01) end', why => 'no program sends it, and what follows may be anything' } ],
    [ 'Execute of a finished portal', run('SELECT 1') . Wire::execute('') . $sync ],
    [ 'Execute of a finished INSERT', run('INSERT INTO t VALUES (79)') . Wire::execute('') . $sync ],
    [ 'Execute row by row', Wire::parse('', 'SELECT generate_series(1, 3)') . Wire::bind('', '') . Wire::execute('', 2) . Wire::execute('', 2) . Wire::execute('', 2) . $sync ],
    [ 'Execute with a negative count', Wire::parse('', 'SELECT generate_series(1, 3)') . Wire::bind('', '') . Wire::execute('', 0xffffffff) . $sync ],
    [ 'Execute of a portal behind Sync', Wire::parse('', 'SELECT generate_series(1, 3)') . Wire::bind('pp', '') . Wire::execute('pp', 1) . $sync . Wire::execute('pp', 1) . $sync ],
    # Errors and what is skipped behind them
    [ 'an error is told before Sync', run('SELECT 1/0'), { until => 'E' }, $sync ],
    [ 'an error of Parse is told before Sync', Wire::parse('', 'SELEC'), { until => 'E' }, $sync ],
    [ 'an error of Bind is told before Sync', Wire::bind('', 'nobody'), { until => 'E' }, $sync ],
    [ 'an error of the second row is told before Sync', Wire::parse('es', 'INSERT INTO t VALUES ($1)') . (Wire::bind('', 'es', 80) . Wire::execute('')) x 2, { until => 'E' },
        (Wire::bind('', 'es', 81) . Wire::execute('')) x 3, $sync ],
    [ 'what follows an error is skipped up to Sync', run('SELECT 1/0') . simple('SELECT 1') . call(177, 1, 2) . $flush . run('SELECT 2') . $sync ],
    [ 'an error, then Terminate', run('SELECT 1/0') . message('X', ''), { tanist => 'end', why => 'what Terminate would undo is not run' } ],
    [ 'a Query between extended requests', run('INSERT INTO t VALUES (82)') . simple('SELECT 1') . run('SELECT 2') . $sync ],
    [ 'an unknown type', "~\0\0\0\4" ],
    [ 'an unknown type behind an error', run('SELECT 1/0') . "~\0\0\0\4" . $sync, { tanist => 'E(FATAL 08P01) end', why => 'the same' } ],
    [ 'a password nobody asked for', message('p', "secret\0") ],
    [ 'a length below four', "Q\0\0\0\3", { tanist => 'E(FATAL 08P01) end', why => 'PostgreSQL tells only its log' } ],
    [ 'a negative length', "Q\xff\xff\xff\xff", { tanist => 'E(FATAL 08P01) end', why => 'PostgreSQL tells only its log' } ],
    # FunctionCall
    [ 'FunctionCall', call(177, 20, 22) ],
    [ 'FunctionCall of no function', call(1, 20, 22) ],
    [ 'FunctionCall with too few arguments', call(177, 20) ],
    [ 'FunctionCall with a lying length', message('F', pack('N', 177) . pack('nn', 1, 1) . pack('n', 2) . pack('N', 400) . 'x' . pack('n', 1)) ],
    [ 'FunctionCall in a failed transaction', simple('BEGIN') . simple('SELECT 1/0') . call(177, 1, 2) . simple('ROLLBACK') ],
    [ 'FunctionCall that is cut', message('F', pack 'N', 177), { tanist => 'E(FATAL 08P01) end', why => 'no program sends it, and what follows may be anything' } ],
    # COPY
    [ 'CopyData, CopyDone and CopyFail of no COPY', $data . $done . message('f', "x\0") ],
    [ 'the same within a batch', run('SELECT 1') . $data . $done . $sync ],
    [ 'COPY', $copy, $at_copy, $data . $done ],
    [ 'COPY of nothing', $copy, $at_copy, $done ],
    [ 'COPY, all at once', $copy . $data . $done ],
    [ 'COPY that the client fails', $copy, $at_copy, $data . message('f', "why not\0") ],
    [ 'CopyFail without a NUL', $copy, $at_copy, message('f', 'why not') ],
    [ 'COPY of a wrong row', $copy, $at_copy, message('d', "x\ty\n") . $data . $done ],
    [ 'a Sync within COPY', $copy, $at_copy, $data . $sync . $done ],
    [ 'a Flush within COPY', $copy, $at_copy, $data . $flush . message('d', "2\ty\n") . $done ],
    [ 'Syncs and Flushes within COPY', $copy, $at_copy, ($sync . $flush) x 3 . $data . ($flush . $sync) x 3 . $done ],
    [ 'a Query within COPY', $copy, $at_copy, $data . $select1 . $data . $done ],
    [ 'a Query within COPY, and nothing behind', $copy, $at_copy, $data . $select1 ],
    [ 'a Parse within COPY', $copy, $at_copy, $data . Wire::parse('', 'SELECT 1') . $data . $done ],
    [ 'a batch within COPY', $copy, $at_copy, $data . run('SELECT 1') . $sync ],
    [ 'a FunctionCall within COPY', $copy, $at_copy, $data . call(177, 1, 2) ],
    [ 'an unknown type within COPY', $copy, $at_copy, $data . "~\0\0\0\4", { tanist => 'G E(FATAL 08P01) end', why => 'one message says it' } ],
    [ 'a password within COPY', $copy, $at_copy, $data . message('p', "x\0") ],
    [ 'Terminate within COPY', $copy, $at_copy, $data . message('X', ''), { tanist => 'G end', why => 'who says goodbye hears no error' } ],
    [ 'a transaction with a COPY that a Query ends', simple('BEGIN'), { until => 'Z' }, $copy, $at_copy, $data . $select1, simple('ROLLBACK') ],
    [ 'COPY by extended requests', $copy_extended . $sync, $at_copy, $data . $done . $sync ],
    [ 'the same, its Sync only behind the data', $copy_extended . $flush, $at_copy, $data . $done . $sync ],
    [ 'a Sync within that', $copy_extended . $flush, $at_copy, $data . $sync . message('d', "2\ty\n") . $done . $sync ],
    [ 'a Query within that', $copy_extended . $sync, $at_copy, $data . $select1 . $sync ],
    [ 'a Parse within that', $copy_extended . $sync, $at_copy, $data . run('SELECT 1') . $sync ],
    [ 'the same, and data behind', $copy_extended . $flush, $at_copy, $data . run('SELECT 1') . $data . $done . $sync ],
    [ 'CopyFail of that', $copy_extended . $sync, $at_copy, $data . message('f', "x\0") . $sync ],
    [ 'a wrong row of that', $copy_extended . $sync, $at_copy, message('d', "x\ty\n") . $data . $done . $sync ],
    [ 'two COPYs in one Query', simple('COPY t FROM STDIN; COPY t FROM STDIN'), $at_copy, $data . $done, $at_copy, message('d', "2\ty\n") . $done ],
    [ 'COPY TO, and data from the client', simple('COPY (SELECT 1) TO STDOUT') . $data . $done ],
    [ 'COPY TO by extended requests', run('COPY (SELECT 1) TO STDOUT') . $sync ],
    # The client's side is shut down
    [ 'end of the client\'s side, idle', { end => 1 } ],
    [ 'the same behind a slow query', simple('SELECT 1 FROM pg_sleep(0.3)'), { end => 1 } ],
    [ 'behind a transaction', (map { simple($_) } 'BEGIN', 'INSERT INTO t VALUES (83)', 'COMMIT', 'SELECT count(*) FROM t'), { end => 1 } ],
    [ 'behind a batch and Terminate', run('INSERT INTO t VALUES (84)') . $sync . message('X', ''), { end => 1 } ],
    [ 'behind a COPY', $copy . $data . $done, { end => 1 } ],
    [ 'within a message', substr($select1, 0, 8), { end => 1 } ],
);

my @args = (user => 'app', database => 'app', password => 'app-secret');
my %port = (PostgreSQL => $c->node('pg1')->port, tanist => $t->port);

# $ask: gives the answer of one side. The last of a row's steps may say how and why tanist's differs.
sub compare
{
    my ($name, $ask, @steps) = @_;
    my $differs = ref $steps[-1] && $steps[-1]{why} ? pop @steps : undef;
    my %got = map { $_ => $ask->($_, @steps) } sort keys %port;
    is($got{tanist}, $differs ? $differs->{tanist} : $got{PostgreSQL}, $differs ? "$name: $differs->{why}" : $name);
    isnt($got{tanist}, $got{PostgreSQL}, "$name: and that is not what PostgreSQL does") if $differs;
}

# Until PostgreSQL 13 the session goes on behind a wrong message within COPY.
if ($c->sql('pg1', 'SHOW server_version_num') < 140000) {
    my $wrong = qr/^(?:a (?:Query|Parse|batch|FunctionCall|password) within|a transaction with a COPY|the same, and data behind)/;
    @rows = grep { $_->[0] !~ $wrong } @rows;
}
for my $r (@rows) {
    compare($r->[0], sub {
            my ($side, @steps) = @_;
            $c->sql('pg1', 'TRUNCATE t', 'app') if grep { !ref && /INTO t|COPY t/ } @steps;
            my $w = Wire->connect(@args, port => $port{$side});
            my $got = answers($w, @steps);
            $w->close;
            return $got;
        }, @$r[ 1 .. $#$r ]);
}

# ---- Before and during the login ----

sub startup { my ($version, @more) = @_; return Wire::startup_packet($version, user => 'app', database => 'app', @more) }
sub version { return ($_[0] << 16) | $_[1] }
my $v3 = version(3, 0);
my %many = map { ("my.p$_" => 'v' x 20) } 1 .. 250;
# A packet of so many bytes, most of which are one value.
sub filled { my ($n, @more) = @_; return startup($v3, 'my.long' => 'x' x ($n - length startup($v3, 'my.long' => '', @more)), @more) }

# What is sent, and what is asked when the client is in.
my @logins = (
    [ 'protocol 3.0', startup($v3) ],
    [ 'protocol 4.0', startup(version(4, 0)) ],
    [ 'protocol 2.0', startup(version(2, 0)), { tanist => 'E(FATAL 0A000)', why => 'PostgreSQL speaks that one for its refusal' } ],
    [ 'protocol 1.0', startup(version(1, 0)), { tanist => 'E(FATAL 0A000)', why => 'PostgreSQL speaks that one for its refusal' } ],
    [ 'protocol 0.0', startup(0), $c->version < 14 ? { tanist => 'E(FATAL 0A000)', why => 'PostgreSQL 13 refuses it in protocol 2' } : () ],
    [ 'no user', Wire::startup_packet($v3, database => 'app') ],
    [ 'an empty user', Wire::startup_packet($v3, user => '', database => 'app') ],
    [ 'no database: that of the user', Wire::startup_packet($v3, user => 'app'), 'SELECT current_database()' ],
    [ 'user and database of more than 63 bytes', Wire::startup_packet($v3, user => "app${long}", database => "app${long}") ],
    [ '100 parameters', startup($v3, map { ("my.p$_" => 'v' x 20) } 1 .. 100), 'SHOW my.p100' ],
    [ '250 parameters', startup($v3, %many), 'SHOW my.p250' ],
    [ '5 kB of options', startup($v3, options => join ' ', map { "-c my.o$_=" . 'w' x 30 } 1 .. 110), 'SHOW my.o110' ],
    [ 'one option of 5 kB', startup($v3, options => '-c my.o=' . 'w' x 5000), 'SHOW my.o' ],
    [ 'a value of 9000 bytes', startup($v3, 'my.long' => 'x' x 9000), 'SHOW my.long' ],
    [ 'a value with 4000 quotes', startup($v3, 'my.long' => q(') x 4000), 'SHOW my.long' ],
    [ 'the longest packet', filled(10_004), q(SELECT length(current_setting('my.long'))) ],
    [ 'one byte more', filled(10_005), { tanist => 'E(FATAL 08P01)', why => 'PostgreSQL tells only its log' } ],
    [ 'options with spaces and backslashes', startup($v3, options => '-c my.o=a\\ b\\\\c  --my-o2=x'), q(SELECT current_setting('my.o') || current_setting('my_o2', true)) ],
    [ 'options and a parameter of that name', startup($v3, application_name => 'a', options => '-c application_name=o'), 'SHOW application_name' ],
    [ 'a parameter twice', startup($v3, application_name => "x\0application_name\0y"), 'SHOW application_name' ],
    [ 'an option without a value', startup($v3, options => '-c') ],
    [ 'an option of nothing', startup($v3, options => '-c my.o'), 'SHOW my.o' ],
    [ 'a parameter that is not there', startup($v3, nothing => '1') ],
    [ 'a parameter with a wrong value', startup($v3, datestyle => 'x') ],
    [ 'a parameter that only the server may set', startup($v3, shared_buffers => '1') ],
    [ 'a wrong value of replication', startup($v3, replication => 'x') ],
    [ 'SSLRequest', Wire::request(Wire::SSL_REQUEST), startup($v3) ],
    [ 'Terminate in place of the packet', message('X', '') ],
    [ 'Terminate after SSLRequest', Wire::request(Wire::SSL_REQUEST), message('X', '') ],
    [ 'an unknown request code', pack('NN', 8, 80877110) ],
    [ 'HTTP', "GET / HTTP/1.1\r\nHost: x\r\n\r\n", { tanist => 'E(FATAL 08P01)', why => 'PostgreSQL tells only its log' } ],
    [ 'no end of the pairs', pack('NN', 16, $v3) . "user\0app" ],
    [ 'bytes behind the end', pack('NN', 22, $v3) . "user\0app\0\0junk\0" ],
    [ 'a Query in place of the password', startup($v3) . simple('SELECT 1') ],
    [ 'a cancel request', Wire::request(Wire::CANCEL_REQUEST, pack 'NN', 1, 2) ],
    [ 'a cancel request without a key', Wire::request(Wire::CANCEL_REQUEST, pack 'N', 1), { tanist => 'E(FATAL 08P01)', why => 'PostgreSQL tells only its log' } ],
    [ 'a cancel request that is too long', Wire::request(Wire::CANCEL_REQUEST, 'x' x 500), { tanist => 'E(FATAL 08P01)', why => 'PostgreSQL tells only its log' } ],
);

for my $r (@logins) {
    my ($name, @steps) = @$r;
    my @differs = ref $steps[-1] ? pop @steps : ();
    my $sql = $steps[-1] =~ /^(?:SELECT|SHOW) / ? pop @steps : q(SELECT 'in');
    compare($name, sub {
            my ($side, @packets) = @_;
            my $w = Wire->open('127.0.0.1', $port{$side});
            my $got = '';
            $w->{user} = 'app';
            while (@packets > 1) {
                $w->send_raw(shift @packets);
                $got .= ($w->fill(1) ? $w->take(1) : 'end') . ' ';
            }
            $w->send_raw($packets[0]);
            if (eval { $w->login('app-secret') }) {
                $got .= $w->value($sql);
            } else {
                $got .= $w->{error}{C} ? "E($w->{error}{V} $w->{error}{C})" : $@ ? 'garbled' : 'end';
            }
            $w->close;
            return $got;
        }, @steps, @differs);
}

# Settings of that size come along when the session goes on another server connection.
my @many = map { $t->wire('app', parameters => { %many, 'my.long' => $_ x 1500 }) } 'a', 'b';
for my $round (1 .. 3) {
    $_->query('BEGIN') for @many;    # both at once, so each has a server connection of its own; the next time perhaps the other's
    is(join(' ', map { $_->value(q(SELECT left(current_setting('my.long'), 1) || length(current_setting('my.long')) || current_setting('my.p250'))) } @many),
        join(' ', map { $_ . 1500 . 'v' x 20 } 'a', 'b'), "250 settings are the session's own, round $round");
    $_->query('COMMIT') for $round % 2 ? reverse @many : @many;
}
$many[0]->query(q(DO $$BEGIN PERFORM set_config('my.late', '1', false); END$$));
is($many[0]->value('SHOW tanist.pin'), '', 'nor do they bind it to its server when all of them are looked at');
$_->terminate for @many;
my $one = $t->wire('app', parameters => { 'my.long' => 'x' x 9000 });
$one->query(q(DO $$BEGIN PERFORM set_config('my.late', '1', false); END$$));
is($one->value('SHOW tanist.pin'), '', 'nor does one of 9000 bytes');
$one->terminate;

# Clients tell connections apart by their process ids.
my %pids;
for (1 .. 20) {
    my $w = $t->wire;
    $pids{ $w->{backend_pid} }++;
    $w->terminate;
}
is(scalar keys %pids, 20, 'twenty logins, one after another, are told twenty process ids');

$t->stop;
done_testing();
