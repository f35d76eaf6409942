# One login by Wire from a chosen address, with TLS, a client certificate or a PROXY header.
#
#   Login::certificates($dir, alice => '/CN=alice');     # ca, server, stranger, and one for each name
#   my $w = Login::attempt(port => .., from => '127.0.0.9', user => .., database => .., password => .., tls => 1, cert => "$dir/alice");
#   $w->{error}{C}                                        # the SQLSTATE of a refusal, or 'TLS' if the handshake was refused
package Login;

use strict;
use warnings;
use Wire;
use IO::Socket::IP ();
use IO::Socket::SSL ();
use IO::Socket::SSL::Utils qw(CERT_create KEY_create_ec PEM_cert2file PEM_key2file);
use Socket qw(AF_INET AF_INET6 IPPROTO_TCP TCP_NODELAY inet_pton);

# The address that PROXY headers come from.
our $proxy = '127.0.0.200';

# Writes NAME.crt and NAME.key. "ca" signs "server" and those of %subjects; "stranger" has the subject $subjects{stranger} and another CA.
sub certificates
{
    my ($dir, %subjects) = @_;
    my %issuers = map { $_ => [ CERT_create(CA => 1, subject => { CN => $_ }, key => KEY_create_ec()) ] } qw(ca other);
    PEM_cert2file($issuers{ca}[0], "$dir/ca.crt");
    $subjects{server} = '/CN=server';
    for my $name (keys %subjects) {
        my ($cert, $key) = CERT_create(
            subject         => { $subjects{$name} =~ m{/(\w+)=([^/]*)}g },
            subjectAltNames => [ [ IP => '127.0.0.1' ] ],
            purpose         => $name eq 'server' ? 'server' : 'client',
            issuer          => $issuers{ $name eq 'stranger' ? 'other' : 'ca' },
            key             => KEY_create_ec());
        PEM_cert2file($cert, "$dir/$name.crt");
        PEM_key2file($key, "$dir/$name.key");
        chmod 0600, "$dir/$name.key";
    }
    return;
}

sub has_ipv6 { return !!IO::Socket::IP->new(LocalHost => '::1', Listen => 1) }

sub _proxy_header
{
    my ($version, $from) = @_;
    my $v6 = $from =~ /:/;
    return 'PROXY ' . ($v6 ? "TCP6 $from ::1" : "TCP4 $from 127.0.0.1") . " 50000 6432\r\n" if $version == 1;
    my $body = inet_pton($v6 ? AF_INET6 : AF_INET, $from) x 2 . pack('nn', 50000, 6432);
    return "\r\n\r\n\0\r\nQUIT\n" . pack('CCn', 0x21, $v6 ? 0x21 : 0x11, length $body) . $body;
}

sub _open
{
    my (%o) = @_;
    return Wire->open($o{socket_dir}, $o{port}) if $o{from} eq 'local';
    my $from = $o{proxy} ? $proxy : $o{from};
    my $s = IO::Socket::IP->new(PeerHost => $from =~ /:/ ? '::1' : '127.0.0.1', PeerPort => $o{port}, LocalHost => $from, GetAddrInfoFlags => 0)
        or die "connect from $from to port $o{port}: $@\n";
    setsockopt $s, IPPROTO_TCP, TCP_NODELAY, 1;
    $s->blocking(0);
    return bless { socket => $s, in => '', parameters => {}, notices => [] }, 'Wire';
}

# Options: port; from (an address of the loopback, or 'local' with socket_dir); proxy (1 or 2: "from" is named by a PROXY header of that
# version); tls; cert (a path without .crt and .key); user; database; password; replication. Returns a Wire, with {error} if it was refused.
sub attempt
{
    my (%o) = @_;
    my $w = _open(%o);
    $w->{user} = $o{user};
    $w->send_raw(_proxy_header($o{proxy}, $o{from})) if $o{proxy};
    my $refused = { C => 'TLS', M => 'the handshake was refused' };
    if ($o{tls}) {
        $w->negotiate(Wire::SSL_REQUEST) eq 'S' or die "port $o{port} has no TLS\n";
        $w->{socket}->blocking(1);
        IO::Socket::SSL->start_SSL($w->{socket}, SSL_verify_mode => 0, SSL_ca => [], Timeout => $Wire::timeout,
            $o{cert} ? (SSL_cert_file => "$o{cert}.crt", SSL_key_file => "$o{cert}.key") : ())
            or return bless { error => $refused }, 'Wire';
        $w->{socket}->blocking(0);
    }
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, map { defined $o{$_} ? ($_ => $o{$_}) : () } qw(user database replication)));
    $w->login($o{password});
    # In TLS 1.3 the client's handshake ends before the server has seen its certificate.
    $w->{error} = $refused if $o{tls} && $w->{error} && $w->{error}{C} eq '' && !$w->{auth};
    return $w;
}

1;
