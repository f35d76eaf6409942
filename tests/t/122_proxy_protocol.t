# The PROXY protocol: behind a real HAProxy the log, SHOW CLIENTS and limits know the client's own address, with TLS, too.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use IO::Socket::SSL ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use POSIX ();
use Test::More;

my $c = TanistCluster->new(replicas => 0, clients => ['all']);
my $t = Tanist->new(cluster => $c);
my ($behind, @front) = map { PostgreSQL::Test::Cluster::get_free_port() } 1 .. 4;
my $dir = PostgreSQL::Test::Utils::tempdir();
system_or_bail('openssl', 'req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', "$dir/key", '-out', "$dir/pem", '-days', '2', '-subj',
    '/CN=here', '-addext', 'subjectAltName=IP:127.0.0.1');
chmod 0600, "$dir/key";
$t->set('listen behind', address => '127.0.0.1', port => $behind, proxy_protocol_from => '127.0.0.2, 127.0.0.0/30', tls => 'allow',
    tls_cert_file => "$dir/pem", tls_key_file => "$dir/key");
$t->start;

# ---- Headers by hand ----

sub through
{
    my ($header) = @_;
    my $w = Wire->open('127.0.0.1', $behind);
    $w->{user} = 'app';
    $w->send_raw($header . Wire::startup_packet(Wire::PROTOCOL_30(), user => 'app', database => 'app'));
    return eval { $w->login('app-secret') } ? $w : undef;
}
sub addresses { return join ' ', sort map { "$_->{addr}:$_->{port}" } grep { $_->{database} eq 'app' } $t->console('SHOW CLIENTS') }

my $w = through("PROXY TCP4 192.0.2.7 10.0.0.1 56324 6432\r\n");
is($w && $w->value('SELECT 5'), '5', 'version 1');
is(addresses(), '192.0.2.7:56324', 'SHOW CLIENTS has the address of the client');
$w->terminate;
poll_until(sub { addresses() eq '' });
$w = through("\r\n\r\n\0\r\nQUIT\n" . pack('CCn', 0x21, 0x21, 36) . pack('H*', '20010db8' . '0' x 23 . '7') . "\0" x 16 . pack('nn', 56324, 6432));
is($w && $w->value('SELECT 5'), '5', 'version 2');
is(addresses(), '[2001:db8::7]:56324', 'of IPv6');
$w->terminate;
my $mark = $t->log_offset;
is(through(''), undef, 'without a header the connection ends');
like($t->wait_for_event('client.proxy.bad', $mark)->{peer}, qr/^127\.0\.0\.1:/, 'and the log says whose it was');
$w = $t->wire;
is($w->value('SELECT 6'), '6', 'a listener without the setting knows nothing of it');
$w->terminate;

$w = Wire->open('127.0.0.1', $behind);
$w->send_raw("PROXY TCP4 192.0.2.7 10.0.0.1 56324 6432\r\n");
$w->{socket}->blocking(1);
ok(IO::Socket::SSL->start_SSL($w->{socket}, SSL_verify_mode => 0, SSL_alpn_protocols => ['postgresql']), 'direct TLS follows a header');
$w->close;

# ---- HAProxy ----

my ($haproxy) = grep { -x } map { "$_/haproxy" } split(/:/, $ENV{PATH}), '/usr/sbin';
SKIP: {
    skip 'haproxy is not installed (make deps installs it)', 5 if !$haproxy;
    my @how = ('send-proxy', 'send-proxy-v2', 'send-proxy-v2-ssl-cn');
    open my $out, '>', "$dir/cfg" or die $!;
    print $out "defaults\n  mode tcp\n  timeout connect 5s\n  timeout client 60s\n  timeout server 60s\n";
    print $out "listen l$_\n  bind 127.0.0.1:$front[$_]\n  server t 127.0.0.1:$behind $how[$_] check inter 500ms\n" for 0 .. 2;
    close $out;
    my $pid = fork // die $!;
    if (!$pid) {
        open STDERR, '>', "$dir/haproxy.log" or POSIX::_exit(126);
        exec 'setpriv', '--pdeathsig', 'TERM', $haproxy, '-db', '-f', "$dir/cfg" or POSIX::_exit(127);
    }
    for my $i (0 .. 2) {
        eventually_ok(sub { ($t->psql('app', 'SELECT 7', port => $front[$i], sslmode => 'require'))[1] eq '7' }, "$how[$i], with TLS behind it");
    }
    poll_until(sub { addresses() eq '' });
    my $far = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $front[1], LocalAddr => '127.0.0.9') or die $!;
    my $port = $far->sockport;
    my $known = Wire->open('127.0.0.1', $front[1]);
    close $known->{socket};
    @$known{qw(socket user)} = ($far, 'app');
    $known->send_raw(Wire::startup_packet(Wire::PROTOCOL_30(), user => 'app', database => 'app'));
    ok($known->login('app-secret'), 'a client of another address');
    is(addresses(), "127.0.0.9:$port", 'is known by that');
    kill TERM => $pid;
    waitpid $pid, 0;
}

$t->set('listen behind', proxy_protocol_from => 'proxy.example');
$t->write_conf;
my ($rc, $stdout, $err) = $t->cli('check');
like($err . $stdout, qr/proxy_protocol_from.*"proxy\.example" is no address or network/, 'a name is refused') or diag($err);
$t->stop;
done_testing();
