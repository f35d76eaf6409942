# TLS on both sides: modes of a listener, certificates, hostile handshakes, large results, TLS to the nodes.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TlsWire;
use Wire;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

plan skip_all => 'no openssl command' if system('openssl version >/dev/null 2>&1') != 0;

# ---- Certificates: one CA, a server's, a client's, and a stranger's ----

my $dir = PostgreSQL::Test::Utils::tempdir_short();
sub openssl { system("openssl @_ >>$dir/log 2>&1") == 0 or die "openssl @_: see $dir/log\n" }

sub make_ca
{
    my ($name) = @_;
    openssl("req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=$name -keyout $dir/$name.key -out $dir/$name.crt");
}

sub make_cert
{
    my ($name, $ca, $cn, $san) = @_;
    openssl("req -newkey rsa:2048 -nodes -subj /CN=$cn -keyout $dir/$name.key -out $dir/$name.csr");
    open my $f, '>', "$dir/$name.ext" or die;
    print $f "subjectAltName=$san\n" if $san;
    close $f;
    openssl("x509 -req -in $dir/$name.csr -CA $dir/$ca.crt -CAkey $dir/$ca.key -CAcreateserial -days 2 -out $dir/$name.crt -extfile $dir/$name.ext");
    chmod 0600, "$dir/$name.key";
}
make_ca('ca');
make_ca('stranger');
make_cert('server', 'ca', 'localhost', 'DNS:localhost,IP:127.0.0.1');
make_cert('client', 'ca', 'app');
make_cert('odd', 'stranger', 'app');

# ---- Nodes with TLS ----

my $c = TanistCluster->new(replicas => 2);
for my $n ($c->nodes) {
    my $data = $n->data_dir;
    system('cp', "$dir/server.crt", "$dir/server.key", $data) == 0 or die;
    chmod 0600, "$data/server.key";
    $n->append_conf('postgresql.conf', "ssl = on\nssl_cert_file = 'server.crt'\nssl_key_file = 'server.key'\n");
    $n->reload;
}
$c->poll_sql($_, 'SHOW ssl', 'on') for $c->names;

my %port = map { $_ => PostgreSQL::Test::Cluster::get_free_port() } qw(off own allow require verify full);
my %files = (tls_cert_file => "$dir/server.crt", tls_key_file => "$dir/server.key");
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        'listen off'     => { address => '127.0.0.1', port => $port{off}, tls => 'off' },
        'listen own'     => { address => '127.0.0.1', port => $port{own}, tls => 'require' },
        'listen allow'   => { address => '127.0.0.1', port => $port{allow}, tls => 'allow', %files },
        'listen require' => { address => '127.0.0.1', port => $port{require}, tls => 'require', %files },
        'listen verify'  => { address => '127.0.0.1', port => $port{verify}, tls => 'verify-ca', tls_ca_file => "$dir/ca.crt", %files },
        server_tls       => { mode => 'verify-full', ca_file => "$dir/ca.crt" },
        tanist           => { workers => 2, unix_socket_dir => $dir },
    });
$t->start;

sub psql { my ($port, $sql, %o) = @_; return $t->psql('app', $sql, port => $port, %o) }

sub is_tls
{
    my ($port, $what, %o) = @_;
    my ($rc, $out, $err) = psql($port, "SELECT 41 + 1;\n\\conninfo\n", %o);
    is($rc, 0, "$what: connects") or diag($err);
    like($out, qr/^42$/m, "$what: works");
    like($out, qr/^SSL connection \(|^SSL Connection\|true$/m, "$what: over TLS");
}

sub is_refused
{
    my ($port, $like, $what, %o) = @_;
    my ($rc, undef, $err) = psql($port, 'SELECT 1', %o);
    is($rc, 2, "$what: is refused");
    like($err, $like, "$what: and told why");
}

sub primary_offers_tls
{
    my ($value) = @_;
    $c->sql('pg1', $_) for "ALTER SYSTEM SET ssl = $value", 'SELECT pg_reload_conf()';
    return;
}

is_tls($t->port, 'by default', sslmode => 'prefer', channel_binding => 'require');
is((psql($t->port, 'SELECT 1', sslmode => 'disable'))[1], '1', 'by default: plain');
primary_offers_tls('off');
eventually_ok(sub { (psql($t->port, 'SELECT 1', sslmode => 'require'))[2] =~ /server does not support SSL/ }, 'by default: no TLS if the primary has none');
ok(TlsWire->handshake($port{allow}), 'but a named certificate is offered');
is(TlsWire->handshake($port{own})->common_name, 'tanist', 'and the own one with tls = require');
primary_offers_tls('on');
eventually_ok(sub { (psql($t->port, 'SELECT 1', sslmode => 'require'))[1] eq '1' }, 'by default: TLS again with the primary');
is((psql($port{off}, 'SELECT 1', sslmode => 'prefer'))[1], '1', 'tls = off: prefer falls back to plain');
is_refused($port{off}, qr/server does not support SSL/, 'tls = off, sslmode = require', sslmode => 'require');
is((psql($port{allow}, 'SELECT 1', sslmode => 'disable'))[1], '1', 'tls = allow: plain');
is_tls($port{allow}, 'tls = allow, sslmode = prefer', sslmode => 'prefer');
is_tls($port{require}, 'tls = require', sslmode => 'require');
is_tls($port{require}, 'verify-ca', sslmode => 'verify-ca', sslrootcert => "$dir/ca.crt");
is_tls($port{require}, 'verify-full', sslmode => 'verify-full', sslrootcert => "$dir/ca.crt", host => 'localhost', hostaddr => '127.0.0.1');
is_tls($port{require}, 'TLS 1.2', sslmode => 'require', ssl_max_protocol_version => 'TLSv1.2');
is_refused($port{require}, qr/certificate verify failed/, 'a CA that did not sign the port', sslmode => 'verify-ca', sslrootcert => "$dir/stranger.crt");
is_refused($port{require}, qr/this port requires TLS/, 'tls = require: plain', sslmode => 'disable');
is((psql($port{require}, 'SELECT 1', host => $dir))[1], '1', 'tls = require: a Unix socket needs none');
is_refused($port{require}, qr/password authentication failed/, 'a wrong password over TLS', sslmode => 'require', password => 'wrong');
is_tls($port{verify}, 'tls = verify-ca with a certificate', sslmode => 'require', sslcert => "$dir/client.crt", sslkey => "$dir/client.key");
my ($rc, $out, $err) = psql($port{verify}, 'SELECT 1', sslmode => 'require', sslcert => "$dir/none", sslkey => "$dir/none");
is($rc, 2, 'tls = verify-ca without a certificate: refused');
($rc) = psql($port{verify}, 'SELECT 1', sslmode => 'require', sslcert => "$dir/odd.crt", sslkey => "$dir/odd.key");
is($rc, 2, 'tls = verify-ca with a stranger\'s certificate: refused');
is_refused($port{verify}, qr/requires TLS/, 'tls = verify-ca: plain', sslmode => 'disable');

# ---- A reload with a key of another certificate ----

$t->set('listen require', tls_key_file => "$dir/client.key");
$t->set(failover => mode => 'manual');
(my $reloaded, $out, $err) = $t->cli('reload');
is($reloaded, 0, 'nothing has changed yet');
($reloaded, $out, $err) = $t->reload;
isnt($reloaded, 0, 'certificate and key do not belong together');
like("$out$err", qr/listen require/, 'it says where') or diag("$out$err");
is(($t->console('SHOW CLUSTERS'))[0]{mode}, 'automatic', 'and nothing else of the file is in force');
is_tls($port{require}, 'the old certificate goes on', sslmode => 'require');
$t->set('listen require', tls_key_file => "$dir/server.key");
is(($t->reload)[0], 0, 'all is well again');
is(($t->console('SHOW CLUSTERS'))[0]{mode}, 'manual', 'and in force');

# ---- To the nodes ----

for my $n ($c->names) {
    is($c->sql($n, q(SELECT count(*) FROM pg_stat_ssl s JOIN pg_stat_activity a USING (pid) WHERE usename = 'app' AND NOT ssl)), '0', "$n: no plain connection of a client");
}
cmp_ok($c->sql('pg1', q(SELECT count(*) FROM pg_stat_ssl s JOIN pg_stat_activity a USING (pid) WHERE usename = 'app' AND ssl)), '>', 0, 'servers are over TLS');
my ($server) = grep { $_->{user} eq 'app' } $t->console('SHOW SERVERS');
isnt($server->{tls}, '', 'SHOW SERVERS tells it');

# ---- Large results and parameters, both ways, over TLS on both sides ----

my %tls = (port => $port{require}, sslmode => 'require');
is(length $t->safe_psql('app', q(SELECT repeat('x', 20000000)), %tls), 20_000_000, 'a value of 20 MB');
is($t->safe_psql('app', q(SELECT count(*) FROM (SELECT repeat('r', 1000) FROM generate_series(1, 20000)) x), %tls), '20000', 'an aggregate');
my $many = $t->safe_psql('app', q(SELECT i || repeat('r', 500) FROM generate_series(1, 20000) i), %tls);
is(scalar(split /\n/, $many), 20_000, '20000 rows');
like($many, qr/\n20000r{500}\z/, 'in order to the last');
$c->sql('pg1', 'CREATE TABLE big (a text); GRANT ALL ON big TO app', 'app');
is($t->safe_psql('app', "SELECT length('" . 'q' x 5_000_000 . "')", %tls), 5_000_000, 'a statement of 5 MB');
($rc, $out, $err) = psql($port{require}, "\\copy big from program 'yes copy | head -n 500000'\nSELECT count(*) FROM big;\n", sslmode => 'require');
is($out, '500000', 'COPY in over TLS') or diag($err);
$c->wait_catchup;    # another session
is(length $t->safe_psql('app', 'COPY big TO STDOUT', %tls), 500_000 * 5 - 1, 'COPY out over TLS');

# pgbench over TLS, for many small messages and reconnections.
{
    local @ENV{qw(PGHOST PGPORT PGUSER PGPASSWORD PGSSLMODE)} = ($t->host, $port{require}, 'app', 'app-secret', 'require');
    open my $f, '>', "$dir/script.sql" or die;
    print $f "\\set i random(1, 1000)\nSELECT :i, repeat('x', :i * 20);\nBEGIN;\nINSERT INTO big VALUES (:i);\nEND;\n";
    close $f;
    my ($o, $e) = ('', '');
    IPC::Run::run([ 'pgbench', '-n', '-M', 'prepared', '-f', "$dir/script.sql", '-c', '8', '-t', '50', 'app' ], '<', \'', '>', \$o, '2>', \$e);
    like($o, qr/number of failed transactions: 0 /, 'pgbench over TLS') or diag($e);
    IPC::Run::run([ 'pgbench', '-n', '-C', '-f', "$dir/script.sql", '-c', '4', '-t', '10', 'app' ], '<', \'', '>', \$o, '2>', \$e);
    like($o, qr/number of failed transactions: 0 /, 'pgbench -C over TLS') or diag($e);
}

# ---- sslnegotiation=direct: no SSLRequest before the handshake ----

# What the port answers to a start-up packet behind such a handshake.
sub direct
{
    my ($port, @alpn) = @_;
    my ($in, $out, $err) = (Wire::startup_packet(196608, user => 'app', database => 'app'), '', '');
    my $h = IPC::Run::start([ 'openssl', 's_client', '-quiet', @alpn, '-connect', "127.0.0.1:$port" ], '<', \$in, '>', \$out, '2>', \$err,
        IPC::Run::timeout($TestEnv::timeout));
    eval { $h->pump while $h->pumpable && $out !~ /SCRAM/; 1 } or diag($@);
    $h->kill_kill(grace => 0);
    return $out;
}
like(direct($port{allow}, -alpn => 'postgresql'), qr/^R.*SCRAM-SHA-256/s, 'direct: a client of PostgreSQL 17 gets as far as its password');
is(direct($port{allow}), '', 'direct: without ALPN nothing is answered');
is(direct($port{off}, -alpn => 'postgresql'), '', 'direct: nor on a port without TLS');
ok($t->wait_for_event('client.startup.tls', 0), 'direct: the log tells why');

# ---- Hostile handshakes ----

sub start_tls { my ($port) = @_; my $w = Wire->open('127.0.0.1', $port); return ($w, $w->negotiate(Wire::SSL_REQUEST)) }
my $fds = $t->fds;
my ($w, $answer) = start_tls($port{require});
is($answer, 'S', 'SSLRequest is answered S');
$w->send_raw("GET / HTTP/1.1\r\n\r\n" x 10);
ok($w->closed_in(30), 'something that is not TLS: closed');
($w) = start_tls($port{require});
$w->send_raw(Wire::startup_packet(196608, user => 'app', database => 'app'));
ok($w->closed_in(30), 'a start-up packet in clear after S: closed');
($w) = start_tls($port{require});
$w->send_raw("\x16\x03\x01\x40\x00" . "\x01" . "\0" x 200);
$w->close;
($w) = start_tls($port{require});
$w->reset;
my @half = map { (start_tls($port{require}))[0] } 1 .. 20;
$_->send_raw("\x16\x03\x01") for @half;
is($t->safe_psql('app', 'SELECT 1', %tls), '1', 'twenty half-open handshakes hold nobody up');
$_->close for @half;
$w = Wire->open('127.0.0.1', $port{require});
$w->send_raw(Wire::request(Wire::SSL_REQUEST) . Wire::startup_packet(196608, user => 'app', database => 'app'));
ok($w->closed_in(30), 'bytes behind SSLRequest in one packet: closed');
unlike($w->{in}, qr/R\0\0\0/, 'and not taken for a login');
$w = Wire->open('127.0.0.1', $port{require});
is($w->negotiate(Wire::GSS_REQUEST) . $w->negotiate(Wire::SSL_REQUEST), 'NS', 'GSSENCRequest first');
$w->close;
eventually_ok(sub { $t->fds <= $fds + 5 }, 'no descriptor of theirs is left');

# ---- More clients than max_client_conn: each is told in the way that it can read ----

my $full = Tanist->new(
    cluster  => $c,
    name     => 'full',
    settings => {
        tanist       => { max_client_conn => 2 },
        server_tls   => { mode            => 'require' },
        'listen tls' => { address         => '127.0.0.1', port => $port{full}, tls => 'allow', %files },
    });
$full->start;
my @in = map { $full->wire } 1 .. 2;
for ([ 'plain', $full->port, 'disable' ], [ 'no TLS there', $full->port, 'prefer' ], [ 'prefer', $port{full}, 'prefer' ], [ 'require', $port{full}, 'require' ])
{
    my ($what, $port, $mode) = @$_;
    my ($rc, undef, $err) = $full->psql('app', 'SELECT 1', port => $port, sslmode => $mode);
    is($rc, 2, "full, $what: refused");
    like($err, qr/FATAL:  no more connections allowed \(max_client_conn\)/, "full, $what: with the reason");
}
(pop @in)->terminate;
eventually_ok(sub { ($full->psql('app', 'SELECT 1', port => $port{full}, sslmode => 'require'))[0] == 0 }, 'full: one leaves, the next one gets in');
$_->terminate for @in;
$full->stop;

# ---- Nodes that do not offer what is asked for ----

my $strict = Tanist->new(
    cluster  => $c,
    name     => 'strict',
    settings => { server_tls => { mode => 'verify-ca', ca_file => "$dir/stranger.crt" }, 'pool *' => { query_wait_timeout => '1s' } });
$strict->start;
my $s = $strict->wire('app', fail_ok => 1);
ok($s->{error}, 'nodes whose certificate the CA did not sign are not used');
like($s->{error}{M}, qr/certificate|TLS/, 'and the client is told') or diag(explain($s->{error}));
is((grep { $_->{database} eq 'app' && $_->{state} eq 'idle' } $strict->console('SHOW SERVERS')), 0, 'no server');
$strict->stop;

# ---- Nodes that take one kind of connection only: allow and prefer try the other one, as libpq does ----

for (
    [ 'allow',  'hostssl',   'hostnossl', 't' ],
    [ 'prefer', 'hostnossl', 'hostssl',   'f' ])
{
    my ($mode, $good, $bad, $ssl) = @$_;
    for my $n ($c->nodes) {
        my $hba = $n->data_dir . '/pg_hba.conf';
        my $text = PostgreSQL::Test::Utils::slurp_file($hba) =~ s/^host(?:no)?ssl all app .*\n//gmr;
        open my $f, '>', $hba or die "$hba: $!\n";
        print $f "$good all app 127.0.0.1/32 scram-sha-256\n$bad all app 127.0.0.1/32 reject\n$text";
        close $f;
        $n->reload;
    }
    my $other = Tanist->new(cluster => $c, name => $mode, settings => { server_tls => { mode => $mode } });
    $other->start;
    my ($rc, $out, $err) = $other->psql('app', 'SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()');
    is($out, $ssl, "server_tls = $mode, the node takes $good only") or diag($err);
    $other->stop;
}

$t->stop;
done_testing();
