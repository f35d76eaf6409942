# A node that breaks the protocol: every message in every state of tanist's login to it, and lengths that lie in a session. That server
# connection ends, no client gets in through it, and the daemon goes on.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use FakeNode;
use BadInput qw(startup ending);
use TestEnv qw(eventually_ok);
use Digest::SHA qw(hmac_sha256);
use IO::Select;
use MIME::Base64 qw(encode_base64);
use PostgreSQL::Test::Utils;
use Test::More;

# Each case has a role of its own, so that no pool remembers an earlier failure.
my @roles = map { "role$_" } 1 .. 400;
my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', join ';', map { "CREATE ROLE $_ LOGIN" } @roles);
my $node = FakeNode->new($c->node('pg1')->port);
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, 'node pg1' => { port => $node->port }, failover => { mode => 'manual' } });
append_to_file($t->dir . '/users', join '', map { qq("$_" "secret"\n) } @roles);
chmod 0600, $t->dir . '/users';
$t->set(auth           => method  => 'trust', auth_file => $t->dir . '/users');
$t->set('cluster prod' => monitor => $t->{sets}{'cluster prod'}{monitor} =~ s/'\z/ sslmode=disable'/r);
$t->set('pool *'       => server_login_retry => '1h', server_connect_timeout => '10min');
$t->start;

sub auth { my ($kind, $data) = @_; return Wire::message('R', pack('N', $kind) . ($data // '')) }
my $ready = Wire::message('Z', 'I');
my %messages = (
    AuthenticationOk    => auth(0),
    CleartextPassword   => auth(3),
    MD5Password         => auth(5, 'salt'),
    GSS                 => auth(7),
    SASL                => auth(10, "SCRAM-SHA-256\0\0"),
    SASLContinue        => auth(11, 'r=abc,s=c2FsdA==,i=1'),
    SASLFinal           => auth(12, 'v=' . 'A' x 43 . '='),
    BackendKeyData      => Wire::message('K', 'pid-key-'),
    ParameterStatus     => Wire::message('S', "a\0b\0"),
    ReadyForQuery       => $ready,
    'ReadyForQuery ?'   => Wire::message('Z', '?'),
    RowDescription      => Wire::message('T', "\0\0"),
    DataRow             => Wire::message('D', "\0\0"),
    CommandComplete     => Wire::message('C', "SELECT 0\0"),
    'a malformed error' => Wire::message('E', 'SFATAL'),
    (map { ("type $_" => Wire::message($_, "\0" x 8)) } qw(1 2 3 A c d G H I n s t V W Q)),
    (map { ("length $_" => 'N' . pack('N', $_)) } 3, 40_000, 0x80000000));

# The real server's answer to the query that ends a login.
sub identity
{
    my ($sql, $role) = @_;
    my $real = Wire->connect(host => $c->node('pg1')->host, port => $c->node('pg1')->port, user => $role, database => 'app');
    $real->send_message('Q', $sql);
    return join '', map { Wire::message(@$_) } $real->read_until('Z');
}

# What a correct node does to reach each state from the one before it.
my %before = (
    started => 'asked_tls', password => 'started', md5 => 'started', sasl => 'started', continued => 'sasl', signed => 'continued',
    authenticated => 'signed', ready => 'authenticated', session => 'ready');
my %step = (
    started => sub {
        my ($n) = @_;
        $n->send_raw('N');
        $n->fill(4) && $n->fill(unpack 'N', $n->{in}) or die "no start-up packet\n";
        # A pooler before a node may know no later protocol.
        unpack('x4 N', $n->{in}) == Wire::PROTOCOL_30() or die "another protocol than 3.0\n";
        $n->take(unpack 'N', $n->{in}) =~ /user\0$n->{role}\0/ or die "a connection of another role\n";
    },
    password => sub { $_[0]->send_raw($messages{CleartextPassword}); $_[0]->read_message },
    md5      => sub { $_[0]->send_raw($messages{MD5Password});       $_[0]->read_message },
    sasl     => sub { $_[0]->send_raw($messages{SASL}); @{ $_[0] }{qw(first nonce)} = $_[0]->read_message->[1] =~ /n,,(n=,r=(.*))/s },
    continued => sub {
        my ($n) = @_;
        my $challenge = "r=$n->{nonce}more,s=c2FsdA==,i=1";
        $n->send_raw(auth(11, $challenge));
        $n->{signed} = "$n->{first},$challenge," . $n->read_message->[1] =~ s/,p=.*//sr;
    },
    signed => sub {
        my $key = hmac_sha256('Server Key', Wire::pbkdf2('secret', 'salt', 1));
        $_[0]->send_raw(auth(12, 'v=' . encode_base64(hmac_sha256($_[0]{signed}, $key), '')));
    },
    authenticated => sub { $_[0]->send_raw(auth(0) . $messages{BackendKeyData} . Wire::message('S', "client_encoding\0UTF8\0")) },
    ready         => sub { $_[0]->send_raw($ready); $_[0]{query} = $_[0]->read_message->[1] },
    session       => sub { $_[0]->send_raw(identity(@{ $_[0] }{qw(query role)})); $_[0]{client}->login or die "no session\n" });

# Returns the next connection that begins with an SSLRequest. The others are cancel requests for clients of earlier cases.
sub tls_request
{
    my $n;
    $n = $node->next_connection until $n && $n->fill(8) && $n->take(8) eq Wire::request(Wire::SSL_REQUEST);
    return $n;
}

# Returns the node's end of a server connection in that state. {client} is the client that waits for it.
sub in_state
{
    my ($state) = @_;
    if ($state ne 'asked_tls') {
        my $n = in_state($before{$state});
        $step{$state}->($n);
        return $n;
    }
    my $role = shift @roles // die "no role is left\n";
    my $client = Wire->open($t->host, $t->port);
    $client->send_raw(startup($role));
    my $n = tls_request();
    @$n{qw(client role)} = ($client, $role);
    return $n;
}

# Sends the bytes. Returns what the client gets, provided that tanist closes the server connection without an answer.
sub outcome
{
    my ($n, $bytes) = @_;
    $n->send_raw($bytes);
    return 'answered' if $n->fill(1);
    return ending($n->{client});
}

# ---- Every message in every state ----

# For each state: the messages that are in order there, and those that end otherwise than in 08P01.
my %states = (
    started       => [ [qw(AuthenticationOk CleartextPassword MD5Password SASL)], GSS => '28000' ],
    password      => [ [qw(AuthenticationOk CleartextPassword)] ],
    md5           => [ [qw(AuthenticationOk)] ],
    sasl          => [ [], SASLContinue => '28P01' ],
    continued     => [ [], SASLFinal    => '28P01' ],
    signed        => [ [qw(AuthenticationOk)] ],
    authenticated => [ [qw(BackendKeyData ParameterStatus ReadyForQuery)] ],
    ready         => [ [qw(ParameterStatus ReadyForQuery RowDescription DataRow CommandComplete)] ]);
for my $state (sort keys %states) {
    my ($in_order, %exceptions) = @{ $states{$state} };
    my %expected = ((map { $_ => '08P01' } keys %messages), %exceptions);
    delete @expected{@$in_order};
    my %got = map { $_ => outcome(in_state($state), $messages{$_}) } sort keys %expected;
    is_deeply(\%got, \%expected, "state $state: every message that is out of order");
}

# ---- Single cases ----

my $n = in_state('sasl');
is(outcome($n, auth(11, "r=$n->{nonce}more,s=c2FsdA==,i=2000000000")), '28P01', 'a huge iteration count is not computed');
is(outcome(in_state('continued'), auth(0) . $ready), '08P01', 'a node cannot skip its signature');
is(outcome(in_state('started'), auth(10, "SCRAM-SHA-1\0\0")), '28P01', 'an unknown mechanism');
is(outcome(in_state('started'), Wire::message('E', "SFATAL\0C3D000\0Mno\0\0")), '3D000', "the node's own refusal reaches the client");

$n = in_state('asked_tls');
$n->send_raw(Wire::message('E', "SFATAL\0C28000\0Mforged\0\0"));
ok(!$n->{client}->login, 'an error before TLS refuses the client');
is("$n->{client}{error}{C} $n->{client}{error}{M}",
    '08001 cannot log in to the server: node answered the request for TLS with an error; see its log', 'without its text');

# Writes $bytes again and again. Returns true if the other side has closed, or with $stalls takes no more, before 200 MB.
sub stops_taking
{
    my ($w, $bytes, $stalls) = @_;
    local $SIG{PIPE} = 'IGNORE';
    $bytes x= 1 + int(60_000 / length $bytes);
    my $sent = 0;
    while ($sent < 200_000_000) {
        return $stalls if !IO::Select->new($w->{socket})->can_write($stalls ? 0.3 : $Wire::timeout);
        my $at = $sent % length $bytes;
        $sent += syswrite($w->{socket}, $bytes, length($bytes) - $at, $at) // ($!{EAGAIN} ? 0 : return !$stalls);
    }
    return 0;
}

# ---- Sessions ----

# The client has seen the beginning of the answer, so the statement is not sent again.
sub answering
{
    my $n = in_state('session');
    $n->{client}->send_message('Q', "SELECT 1\0");
    $n->read_message->[1] eq "SELECT 1\0" or die "another query\n";
    $n->send_raw($messages{RowDescription});
    $n->{client}->read_message;
    return $n;
}

my $rest = $messages{CommandComplete} . $ready;
my $witness = in_state('session');
my %lies = (
    'a row of length 3'              => 'D' . pack('N', 3),
    'a row of negative length'       => 'D' . pack('N', 0xffffffff),
    'a row that is longer than said' => 'D' . pack('Nn', 6, 1) . pack('N', 1) . 'x' . $rest,
    'a huge CommandComplete'         => 'C' . pack('N', 1_000_000),
    'a huge ParameterStatus'         => 'S' . pack('N', 1_000_000),
    'an empty ReadyForQuery'         => $messages{CommandComplete} . Wire::message('Z', ''),
    'a long ReadyForQuery'           => $messages{CommandComplete} . Wire::message('Z', 'II'),
    'a request for the password'     => $messages{CleartextPassword});
for my $name (sort keys %lies) {
    $n = answering();
    $n->send_raw($lies{$name});
    is(join('', map { $_->[0] } $n->read_until('')) =~ tr/X//dr, '', "$name: the server connection is closed");
    like($n->{client}->result->{error}{C}, qr/^(?:40001|closed)\z/, "$name: the client gets an error");
    $n->{client}->close;
}

$n = answering();
$n->send_raw('D' . pack('N', 1_000_000_000) . 'x' x 100);
$n->close;
ok($n->{client}->closed_in, 'a row that never ends closes the client with the server connection');
unlike($n->{client}{in}, qr/40001/, 'and no error becomes a part of the row');

$n = answering();
$n->send_raw('D' . pack('NnN', 1010, 1, 1000) . 'x' x 100);
$n->{client}->fill(111);
$n->send_raw('x' x 900 . 'D' . pack('N', 3));
is($n->{client}->result->{types}, 'DEZ', 'a row is completed before the error for the message behind it');
$n->{client}->close;

my $notice = Wire::message('N', "SNOTICE\0C00000\0M" . 'x' x 1000 . "\0\0");
$n = answering();
ok(stops_taking($n, $notice, 1), 'endless notices are not read while the client reads nothing');
$_->close for $n->{client}, $n;

$n = in_state('session');
$n->{client}->send_message('Q', "COPY t FROM STDIN\0");
$n->read_message;
$n->send_message('G', pack('Cn', 0, 0));
is($n->{client}->result->{types}, 'G', 'a node begins COPY');
ok(stops_taking($n->{client}, Wire::message('d', 'x' x 1000), 1), 'and reads nothing: neither does tanist');
$_->close for $n->{client}, $n;

$witness->{client}->send_message('Q', "SELECT 1\0");
$witness->read_message;
$witness->send_raw($messages{RowDescription} . $rest);
is($witness->{client}->result->{types}, 'TCZ', 'another session goes on');

# ---- Logins that never end ----

$t->set('pool *' => server_connect_timeout => '500ms');
is(($t->reload)[0], 0, 'a short server_connect_timeout');
$n = in_state('asked_tls');
$n->send_raw('N');
eventually_ok(sub { !$n->send_raw($notice x 100) }, 'endless notices do not prolong a login');

$t->stop;
done_testing();
