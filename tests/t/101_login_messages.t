# Every message, and lengths that lie, in every state of a client's login. Each ends in an error or a close, and none in a session.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TlsWire;
use Wire;
use BadInput qw(startup sasl_initial ending tls_files);
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils qw(append_to_file);
use Test::More;

my $c = TanistCluster->new(replicas => 0, clients => ['all']);
my $pg = $c->node('pg1');
$c->sql('pg1', q(SET password_encryption = md5; CREATE ROLE old LOGIN PASSWORD 'old-secret'));
unlink $pg->data_dir . '/pg_hba.conf';
$pg->append_conf('pg_hba.conf', "local all all trust\nhost all old 127.0.0.1/32 md5\nhost all all 127.0.0.1/32 scram-sha-256");
$pg->reload;

# Reading the system's CA certificates for each handshake would take most of the test's time.
my %tls = tls_files();
IO::Socket::SSL::default_ca($tls{tls_cert_file});

my $proxied = PostgreSQL::Test::Cluster::get_free_port();
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        tanist           => { max_client_conn => 400 },
        'listen main'    => \%tls,
        'listen proxied' => { address => '127.0.0.1', port => $proxied, proxy_protocol_from => '127.0.0.1' },
        auth             => {
            auth_failure_delay => 'off',
            # The test holds this lock to keep logins waiting for their verifier.
            auth_query => '"SELECT rolname, rolpassword FROM pg_advisory_xact_lock_shared(28) l LEFT JOIN pg_authid ON rolname = $1"'
        }
    });
$t->start;
my $witness = $t->wire;

my %typed = (
    Bind         => Wire::bind('', ''),
    Close        => Wire::close_message('S', ''),
    CopyData     => Wire::message('d', 'x'),
    CopyDone     => Wire::message('c', ''),
    CopyFail     => Wire::message('f', "x\0"),
    Describe     => Wire::describe('S', ''),
    Execute      => Wire::execute(''),
    Flush        => Wire::flush(),
    FunctionCall => Wire::message('F', pack('Nnnn', 2026, 0, 0, 0)),
    Parse        => Wire::parse('', 'SELECT 1'),
    Query        => Wire::message('Q', "SELECT 1\0"),
    Sync         => Wire::sync(),
    # Those of a server, and of nobody.
    AuthenticationOk => Wire::message('R', pack('N', 0)),
    ReadyForQuery    => Wire::message('Z', 'I'),
    'type 255'       => Wire::message("\xff", ''));
my %packets = (
    StartupMessage => startup('postgres'),
    SSLRequest     => Wire::request(Wire::SSL_REQUEST),
    GSSENCRequest  => Wire::request(Wire::GSS_REQUEST),
    CancelRequest  => Wire::request(Wire::CANCEL_REQUEST, 'pid-key-'));
my %lengths = (
    (map { ("length $_" => 'p' . pack('N', $_) . 'x' x 8) } 0, 3, 16_384, 30_005, 0x7fffffff, 0x80000000, 0xffffffff),
    'a length that cuts the password' => 'p' . pack('N', 7) . "old-secret\0");
my %passwords = (
    PasswordMessage     => Wire::message('p', "wrong\0"),
    SASLInitialResponse => sasl_initial('n,,n=,r=abcdef'),
    SASLResponse        => Wire::message('p', 'c=biws,r=abcdef,p=' . 'A' x 43 . '='),
    'an empty response' => Wire::message('p', ''));
my %proxy = ('a PROXY header' => "PROXY TCP4 192.0.2.7 10.0.0.1 56324 6432\r\n");
my %all = (%typed, %packets, %lengths, %passwords, %proxy, Terminate => Wire::message('X', ''));

sub without { my %rest = %all; delete @rest{@_}; return \%rest }

# Returns a connection that has got the authentication request $kind for its start-up packet.
sub asked
{
    my ($port, $user, $kind, $tls) = @_;
    my $w = $tls ? TlsWire->handshake($port) : Wire->open('127.0.0.1', $port);
    $w->send_raw(startup($user));
    my $m = $w->read_message;
    die "no authentication request $kind\n" unless $m->[0] eq 'R' && unpack('N', $m->[1]) == $kind;
    return $w;
}

sub challenged
{
    my ($port, $tls) = @_;
    my $w = asked($port, 'app', 10, $tls);
    $w->send_raw($passwords{SASLInitialResponse});
    die "no SCRAM challenge\n" unless unpack('N', $w->read_message->[1]) == 11;
    return $w;
}

# Sends each message on a connection of its own from $open, in one write with its {ahead}. Returns the endings by the messages' names.
sub endings
{
    my ($open, $messages) = @_;
    my %ending;
    for my $name (sort keys %$messages) {
        my $w = $open->();
        $w->send_raw(($w->{ahead} // '') . $messages->{$name});
        $ending{$name} = ending($w);
    }
    return \%ending;
}

# All messages end in $usual, but for the exceptions.
sub state_ok
{
    my ($state, $open, $messages, $usual, %exceptions) = @_;
    is_deeply(endings($open, $messages), { (map { $_ => $usual } keys %$messages), Terminate => 'closed', %exceptions }, $state);
    is($witness->value('SELECT 1'), '1', "$state: a session goes on");
    return;
}

# ---- Before the start-up packet ----

state_ok('PROXY header', sub { Wire->open('127.0.0.1', $proxied) }, without('a PROXY header'), 'closed');
my $announced = sub { my $w = Wire->open('127.0.0.1', $proxied); $w->send_raw($proxy{'a PROXY header'}); return $w };
state_ok('behind a PROXY header', $announced, without(keys %packets), '08P01');
state_ok('start-up', sub { Wire->open('127.0.0.1', $t->port) }, without(keys %packets), '08P01');
my $declined = sub { my $w = Wire->open('127.0.0.1', $t->port); $w->negotiate(Wire::GSS_REQUEST) eq 'N' or die "GSSAPI\n"; return $w };
state_ok('after a declined GSSENCRequest', $declined, without(keys %packets), '08P01');

# A record that is not TLS gets an alert at most. OpenSSL reads 11 bytes before it judges the first one.
my @open = grep {
    my $w = Wire->open('127.0.0.1', $t->port);
    $w->negotiate(Wire::SSL_REQUEST) eq 'S' or die "no TLS\n";
    $w->send_raw($all{$_} x 3);
    !$w->closed_in || $w->{in} !~ /\A(?:\x15.{6})?\z/s;
} sort keys %all;
is("@open", '', 'TLS handshake');
state_ok('start-up in TLS', sub { TlsWire->handshake($t->port) }, without(keys %packets), '08P01');

# ---- Authentication ----

my $pg_port = $pg->port;
state_ok('SCRAM, first step', sub { asked($t->port, 'app', 10) }, without('SASLInitialResponse'), '08P01');
state_ok('SCRAM, second step', sub { challenged($t->port) }, \%all, '08P01');
state_ok('SCRAM in TLS, first step', sub { asked($t->port, 'app', 10, 'tls') }, without('SASLInitialResponse'), '08P01');
state_ok('SCRAM in TLS, second step', sub { challenged($t->port, 'tls') }, \%all, '08P01');
state_ok('md5', sub { asked($t->port, 'old', 5) }, \%all, '08P01', PasswordMessage => '28P01');

my %compared = (%typed, StartupMessage => $packets{StartupMessage});
for my $state ([ 'SCRAM, first step', sub { asked($_[0], 'app', 10) } ], [ 'SCRAM, second step', \&challenged ], [ 'md5', sub { asked($_[0], 'old', 5) } ]) {
    my ($name, $open) = @$state;
    is_deeply(endings(sub { $open->($t->port) }, \%compared), endings(sub { $open->($pg_port) }, \%compared), "$name: as PostgreSQL");
}

my $w = asked($t->port, 'app', 10);
$w->send_raw('p' . pack('N', 1000) . 'x' x 10);
shutdown $w->{socket}, 1;
is(ending($w), 'closed', 'a message that is shorter than its length');

# ---- Waiting for the verifier ----

my $holder = Wire->connect(host => $pg->host, port => $pg_port, user => 'postgres');
$holder->value('SELECT pg_advisory_lock(28)');
my $strangers = 0;
# A login to the console does not wait for its role's OID first.
my $waiting = sub {
    my $w = Wire->open('127.0.0.1', $t->port);
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, user => 'stranger' . $strangers++, database => 'tanist'));
    return $w;
};
state_ok('waiting for the verifier', $waiting, \%all, '08P01');
$holder->value('SELECT pg_advisory_unlock(28)');

# ---- Waiting for the welcome ----

# The client has authenticated. What it sends now is the beginning of its session, as it is for PostgreSQL.
sub answers
{
    my ($w, $bytes) = @_;
    $w->send_raw($bytes . Wire::sync() . $all{Terminate}) if defined $bytes;
    return join ' ', map { $_->[0] eq 'E' ? Wire::fields($_->[1])->{C} : $_->[0] } grep { $_->[0] !~ /[RSK]/ } $w->read_until('');
}

sub authenticated
{
    my $w = Wire->open('127.0.0.1', $t->port);
    $w->send_raw(startup('other'));
    $w->authenticate($w->read_message->[1], 'other-secret') for 1 .. 2;
    return $w;
}

# A message that is longer than what follows would wait for its rest.
my $whole = without('length 16384');
$t->console('PAUSE app');
my %early = map { $_ => authenticated() } keys %$whole;
$_->fill(1) for values %early;
$early{$_}->send_raw($whole->{$_} . Wire::sync() . $all{Terminate}) for keys %early;
my @logins = grep { $_->{user} eq 'other' && $_->{state} eq 'login' } $t->console('SHOW CLIENTS');
is(scalar @logins, scalar keys %early, 'logins wait for the welcome of a paused database');
$t->console('RESUME app');
my %late = map { $_ => answers($t->wire('app', user => 'other'), $whole->{$_}) } keys %early;
is_deeply({ map { $_ => answers($early{$_}) =~ s/\AZ ?//r } keys %early }, \%late, 'waiting for the welcome: the same answers as after it');

# ---- A password in clear ----

$t->set(auth => method => 'password');
is(($t->reload)[0], 0, 'method = password');
poll_until(sub { $t->wire->{auth}{3} });
state_ok('password', sub { asked($t->port, 'app', 3) }, \%all, '08P01', PasswordMessage => '28P01');

# ---- Waiting for the rules, a node's verdict, and the failure delay ----

# A message that comes in one write with the cause of a wait finds the login waiting.
sub ahead { my ($wire, $bytes) = @_; $wire->{ahead} = $bytes; return $wire }
sub reload { my (%auth) = @_; $t->set(auth => %auth); my ($rc, undef, $err) = $t->reload; die $err if $rc; return }

append_to_file($t->dir . '/hba', "host all +other 127.0.0.1/32 reject\nhost all all 127.0.0.1/32 scram-sha-256\n");
reload(method => undef, auth_hba_file => $t->dir . '/hba');
state_ok('waiting for the rules', sub { ahead(Wire->open('127.0.0.1', $t->port), startup('stranger' . $strangers++)) }, \%all, '08P01');

reload(method => 'server', cleartext_passwords => 'allow', auth_hba_file => undef);
my $judged = sub { ahead(asked($t->port, 'old', 3), $passwords{PasswordMessage}) };
state_ok('waiting for a verdict', $judged, \%all, '08P01');

reload(auth_failure_delay => '1h');
my $mark = $t->log_offset;
endings($judged, { map { $_ => '' } 1 .. 10 });
my %held = map { $_ => $judged->() } keys %all;
$held{$_}->send_raw($held{$_}{ahead} . $all{$_}) for keys %held;
eventually_ok(sub { scalar $t->events('client.auth.delayed', $mark) }, 'logins are delayed');
reload(auth_failure_delay => 'off');
is_deeply({ map { $_ => ending($held{$_}) } keys %held }, { (map { $_ => '08P01' } keys %all), Terminate => 'closed' }, 'waiting for the failure delay');

is($t->wire->value('SELECT 1'), '1', 'a good client logs in afterwards');
eventually_ok(sub { !grep { $_->{state} eq 'login' } $t->console('SHOW CLIENTS') }, 'no login is left');
$t->stop;
done_testing();
