# Wire over TLS, with SCRAM's channel binding in the test's hands, and certificates for it.
#
#   TlsWire::self_signed("$dir/a", 'ec', '-sha384');       # writes a.crt and a.key
#   my $w = TlsWire->handshake($port);                     # nothing if it fails; further arguments are IO::Socket::SSL's
#   $w->log_in(user => 'app', mechanism => 'SCRAM-SHA-256', gs2 => 'y,,');    # 'ok' or the SQLSTATE
package TlsWire;

use strict;
use warnings;
use parent 'Wire';
use Digest::SHA qw(sha256 hmac_sha256);
use IO::Socket::SSL;
use MIME::Base64 qw(encode_base64 decode_base64);

my %new_key = (ec => 'ec -pkeyopt ec_paramgen_curve:P-256', rsa => 'rsa:2048', ed25519 => 'ed25519');

# The common name is the last part of the path.
sub self_signed
{
    my ($path, $kind, @more) = @_;
    my ($name) = $path =~ m{([^/]+)$};
    system("openssl req -x509 -newkey $new_key{$kind // 'ec'} @more -nodes -days 2 -subj /CN=$name -keyout $path.key -out $path.crt 2>$path.log") == 0
        or die "see $path.log\n";
    chmod 0600, "$path.key";
    return;
}

sub handshake
{
    my ($class, $port, %ssl) = @_;
    my $self = $class->open('127.0.0.1', $port);
    $self->negotiate(Wire::SSL_REQUEST) eq 'S' or die "port $port has no TLS\n";
    $self->{socket}->blocking(1);
    IO::Socket::SSL->start_SSL($self->{socket}, SSL_verify_mode => SSL_VERIFY_NONE, Timeout => $Wire::timeout, %ssl) or return;
    $self->{socket}->blocking(0);
    return $self;
}

sub common_name { my ($self) = @_; return $self->{socket}->peer_certificate('cn') }

# Options: user (app), password, mechanism, gs2 (the header), binding. The defaults bind to a certificate that is signed with SHA-256.
sub log_in
{
    my ($self, %o) = @_;
    my $user = $o{user} // 'app';
    $self->{scram} = { mechanism => 'SCRAM-SHA-256-PLUS', gs2 => 'p=tls-server-end-point,,', %o };
    $self->{scram}{binding} //= $self->{scram}{gs2} =~ /^p/ ? $self->{socket}->get_fingerprint_bin('sha256') : '';
    $self->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, user => $user, database => 'app'));
    return $self->login($o{password} // "$user-secret") ? 'ok' : $self->{error}{C};
}

sub authenticate
{
    my ($self, $body, $password) = @_;
    my ($kind, $data) = unpack 'Na*', $body;
    my $scram = $self->{scram};
    my $bare = 'n=,r=nonce';
    if ($kind == 10) {
        $self->{offered} = join ' ', split /\0/, $data;
        return $self->send_message('p', pack 'Z* N/a*', $scram->{mechanism}, $scram->{gs2} . $bare);
    }
    return $self->SUPER::authenticate($body, $password) if $kind != 11;
    my ($nonce, $salt, $iterations) = $data =~ /^r=(.*?),s=(.*?),i=(\d+)/ or die "bad server-first: $data\n";
    my $salted = Wire::pbkdf2($password, decode_base64($salt), $iterations);
    my $key = hmac_sha256('Client Key', $salted);
    my $final = 'c=' . encode_base64($scram->{gs2} . $scram->{binding}, '') . ",r=$nonce";
    my $signed = "$bare,$data,$final";
    $self->{server_signature} = encode_base64(hmac_sha256($signed, hmac_sha256('Server Key', $salted)), '');
    return $self->send_message('p', "$final,p=" . encode_base64($key ^ hmac_sha256($signed, sha256($key)), ''));
}

1;
