# SCRAM-SHA-256-PLUS towards clients and towards nodes, and the minimum TLS version on both sides.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TlsProxy;
use TlsWire;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
my %certificates = (
    sha256  => ['ec'],
    sha384  => [ 'ec',  '-sha384' ],
    sha1    => [ 'ec',  '-sha1' ],
    pss     => [ 'rsa', '-sha512 -sigopt rsa_padding_mode:pss' ],
    ed25519 => ['ed25519'],
    tls13   => ['ec']);
TlsWire::self_signed("$dir/$_", @{ $certificates{$_} }) for keys %certificates;
# Reading the system's CA certificates for each handshake would take most of the test's time.
IO::Socket::SSL::default_ca("$dir/sha256.crt");

my $c = TanistCluster->new(replicas => 0);
my $node = $c->node('pg1');
$c->sql('pg1', join ';', map { "CREATE ROLE $_ LOGIN PASSWORD '$_-secret'" } qw(clear trusted));
$c->sql('pg1', q(SET password_encryption = md5; CREATE ROLE hashed LOGIN PASSWORD 'hashed-secret'));
my $hba = $node->data_dir . '/pg_hba.conf';
my $rules = slurp_file($hba);
unlink $hba;
append_to_file($hba, <<"END" . $rules);
host all tanist,trusted 127.0.0.1/32 trust
host all clear 127.0.0.1/32 password
host all hashed 127.0.0.1/32 md5
END

sub node_certificate
{
    my ($name) = @_;
    $node->append_conf('postgresql.conf', "ssl = on\nssl_cert_file = '$dir/$name.crt'\nssl_key_file = '$dir/$name.key'\nssl_max_protocol_version = TLSv1.2");
    $node->reload;
    $c->poll_sql('pg1', 'SHOW ssl_key_file', "$dir/$name.key");
    return;
}
node_certificate('sha256');

my %port = map { $_ => PostgreSQL::Test::Cluster::get_free_port() } keys %certificates;
my %listeners = map { ("listen $_" => { port => $port{$_}, tls => 'allow', tls_cert_file => "$dir/$_.crt", tls_key_file => "$dir/$_.key" }) } keys %port;
$listeners{'listen tls13'}{tls_min_version} = 'TLSv1.3';
my $t = Tanist->new(cluster => $c, settings => { %listeners, server_tls => { channel_binding => 'require' } });
$t->start;

# Returns "1", or psql's error.
sub psql
{
    my ($port, %o) = @_;
    my (undef, $out, $err) = $t->psql('app', 'SELECT 1', port => $port, sslmode => 'require', %o);
    return $out . $err;
}

subtest 'psql binds its login' => sub {
    is(psql($port{$_}, channel_binding => 'require'), '1', "a certificate signed with $_") for qw(sha256 sha384 sha1 pss);
    is(psql($port{sha256}, channel_binding => 'require', ssl_max_protocol_version => 'TLSv1.2'), '1', 'TLS 1.2');
    is(psql($port{sha256}, channel_binding => 'disable'), '1', 'it need not');
    like(psql($port{sha256}, channel_binding => 'require', password => 'wrong'), qr/password authentication failed/, 'a wrong password');
    is(psql($port{ed25519}), '1', 'a certificate without a binding works at the defaults');
    like(psql($port{ed25519}, channel_binding => 'require'), qr/channel binding is required/, 'but not with require');
};

subtest 'a proxy between psql and tanist' => sub {
    my %proxy = (port => $port{sha256}, cert => "$dir/sha384.crt", key => "$dir/sha384.key");
    is(psql(TlsProxy->new(%proxy)->port), '1', 'one that ends TLS goes unnoticed at the defaults');
    my $again = TlsProxy->new(%proxy, encrypt => 1);
    like(psql($again->port), qr/SCRAM channel binding check failed/, 'one that encrypts again is noticed');
    is(psql($again->port, channel_binding => 'disable'), '1', 'unless the client does not bind');
    $t->set('listen sha256', channel_binding => 'disable')->reload;
    is(psql($again->port), '1', 'or the listener does not offer it');
    like(psql($port{sha256}, channel_binding => 'require'), qr/channel binding is required/, 'which a client with require notices');
    $t->set('listen sha256', channel_binding => undef)->reload;
};

subtest "PostgreSQL's verdicts" => sub {
    my @plain = (mechanism => 'SCRAM-SHA-256');
    for (
        [ 'bound',                                    'ok' ],
        [ 'a driver without binding',                 'ok',    @plain, gs2 => 'n,,' ],
        [ 'the offer was removed',                    '28000', @plain, gs2 => 'y,,' ],
        [ 'flag p without PLUS',                      '08P01', @plain ],
        [ 'PLUS with flag n',                         '08P01', gs2 => 'n,,' ],
        [ 'PLUS with flag y',                         '08P01', gs2 => 'y,,' ],
        [ 'another type of binding',                  '08P01', gs2 => 'p=tls-unique,,' ],
        [ 'a wrong binding',                          '28000', binding  => 'x' x 32 ],
        [ 'an empty binding',                         '28000', binding  => '' ],
        [ 'a wrong password',                         '28P01', password => 'wrong' ],
        [ 'an unknown user',                          '28P01', user     => 'nobody' ],
        [ 'an unknown user and a wrong binding',      '28000', user     => 'nobody', binding => 'x' x 32 ],
        [ 'a binding behind a header that denies it', '08P01', @plain, gs2 => 'n,,', binding => 'x' x 32 ])
    {
        my ($what, $verdict, %o) = @$_;
        my @wires = map { TlsWire->handshake($_) } $node->port, $port{sha256};
        is_deeply([ map { $_->log_in(%o) . " $_->{offered}" } @wires ], [ ("$verdict SCRAM-SHA-256-PLUS SCRAM-SHA-256") x 2 ], $what);
    }
    is(TlsWire->open('127.0.0.1', $_)->log_in(binding => ''), '08P01', 'PLUS without TLS') for $node->port, $port{sha256};
    is(TlsWire->handshake($port{ed25519})->log_in, '08P01', 'PLUS where it was not offered');
};

subtest 'tls_min_version' => sub {
    like(psql($port{tls13}, ssl_max_protocol_version => 'TLSv1.2'), qr/protocol version/, 'TLS 1.2 is refused');
    is(psql($port{tls13}), '1', 'TLS 1.3 is accepted');
};
$t->stop;

# Starts a tanist that reaches the node at this port. `given` is a database whose password is in the configuration.
sub towards
{
    my ($port, %server_tls) = @_;
    $t = Tanist->new(
        cluster  => $c,
        settings => {
            tanist           => { workers => 1 },
            'node pg1'       => { port    => $port },
            'database given' => { cluster => 'prod', dbname => 'app', user => 'other', password => 'other-secret' },
            'database clear' => { cluster => 'prod', dbname => 'app', user => 'clear', password => 'clear-secret' },
            'pool *'         => { query_wait_timeout => '1s' },
            server_tls       => \%server_tls
        });
    $t->start;
    return;
}

# Returns whether the server connection has TLS at the node, or the error.
sub at_node
{
    my ($database, %o) = @_;
    my $w = $t->wire($database, fail_ok => 1, %o);
    my $r = $w->{error} ? $w : $w->query('SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()');
    return $r->{error} ? "$r->{error}{C} $r->{error}{M}" : $r->{rows}[0][0];
}

subtest 'require' => sub {
    towards($node->port, channel_binding => 'require', mode => 'allow');
    is(at_node('app'),   't', "with the client's key");
    is(at_node('given'), 't', 'with a password');
    my $refused = qr/^08001 .*channel_binding is require, but the node does not authenticate by SCRAM/;
    like(at_node('app', user => 'trusted'), $refused, 'trust is refused');
    like(at_node('app', user => 'hashed'),  $refused, 'md5 is refused');
    like(at_node('clear'), $refused, 'a clear password is not sent');
    $t->set(server_tls => mode => 'off');
    my ($rc, $out, $err) = $t->reload;
    like("$out$err", qr/require needs TLS, but mode is off/, 'it contradicts mode = off');
    $t->stop;
};

my %front = (cert => "$dir/sha384.crt", key => "$dir/sha384.key");
for (
    [ 'ends TLS',       'f', 0, qr/does not offer SCRAM-SHA-256-PLUS/, %front ],
    [ 'begins TLS',     't', 0, qr/does not offer TLS/,                encrypt => 1 ],
    [ 'encrypts again', 't', 1, qr/channel binding check failed/,      %front, encrypt => 1 ])
{
    my ($what, $ssl, $warnings, $refused, %proxy) = @$_;
    subtest "a node behind a proxy that $what" => sub {
        towards(TlsProxy->new(port => $node->port, %proxy)->port);
        $t->set('pool *', query_wait_timeout => undef)->reload;
        my $first = $t->wire;
        $first->query('BEGIN');
        $first->query('SELECT txid_current()');
        is(at_node('app'), $ssl, 'prefer logs in, twice');
        is(scalar $t->events('server.binding.refused', 0), $warnings, "with $warnings warnings");
        is(scalar $t->events(qr/^server\.(?:other_way|login\.failed)$/, 0), 0, 'and without giving up TLS');
        $t->set('pool *', query_wait_timeout => '1s')->set(server_tls => channel_binding => 'require')->reload;
        like(at_node('given'), $refused, 'require does not');
        my $from = $t->log_offset;
        $t->set('pool *', query_wait_timeout => undef)->set(server_tls => channel_binding => 'disable')->reload;
        is(at_node('app', user => 'other'), $ssl, 'disable does');
        is(scalar $t->events('server.binding.refused', $from), 0, 'without a warning');
        $first->terminate;
        $t->stop;
    };
}

subtest 'a node whose certificate has no binding, and min_version' => sub {
    node_certificate('ed25519');
    towards($node->port);
    is(at_node('app'), 't', 'prefer logs in');
    $t->set(server_tls => channel_binding => 'require')->reload;
    like(at_node('given'), qr/no binding is defined for the node's certificate/, 'require does not');
    $t->set(server_tls => channel_binding => 'prefer', min_version => 'TLSv1.3')->reload;
    like(at_node('app', user => 'other'), qr/protocol version/, 'a node below min_version is not used without TLS instead');
    $t->stop;
};
done_testing();
