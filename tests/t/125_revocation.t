# Revoked certificates of clients and of nodes, and what else the primary checks of a certificate.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();

sub write_file
{
    my ($file, @lines) = @_;
    append_to_file("$file.new", join '', map { "$_\n" } @lines);
    rename "$file.new", $file or die "$file: $!\n";
    return $file;
}

sub make_cert
{
    my ($name, $subject, @signer) = @_;
    system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2),
        '-subj', $subject, '-keyout', "$dir/$name.key", '-out', "$dir/$name.crt", @signer);
    return chmod 0600, "$dir/$name.key";
}

sub revoke
{
    my ($name) = @_;
    system_or_bail(qw(openssl ca -config), "$dir/ca.cnf", @$_) for [ '-revoke', "$dir/$name.crt" ], [ '-gencrl', '-out', "$dir/lists/ca.crl" ];
    return write_file("$dir/both.pem", map { slurp_file("$dir/$_") } 'ca.crt', 'lists/ca.crl');
}

make_cert('ca', '/CN=ca');
make_cert($_, '/CN=app', '-CA', "$dir/ca.crt", '-CAkey', "$dir/ca.key") for qw(node proxy good stolen later);
mkdir "$dir/lists";
write_file("$dir/index");
write_file("$dir/ca.cnf", qw([ca] default_ca=own [own] default_md=sha256 default_crl_days=2 unique_subject=no),
    "database=$dir/index", "certificate=$dir/ca.crt", "private_key=$dir/ca.key");
revoke('stolen');
system_or_bail(qw(openssl rehash), "$dir/lists");
my $list = "$dir/lists/ca.crl";

my $c = TanistCluster->new(replicas => 0);
my $node = $c->node('pg1');
my $has_dn = $c->version >= 14;
$node->append_conf('postgresql.conf', join "\n", 'ssl = on', "ssl_cert_file = '$dir/node.crt'", "ssl_key_file = '$dir/node.key'",
    "ssl_ca_file = '$dir/ca.crt'", "ssl_crl_file = '$list'", "ssl_min_protocol_version = 'TLSv1.3'");
write_file($node->data_dir . '/pg_hba.conf', 'hostssl app app all cert # clientname=DN',
    $has_dn ? "hostssl postgres app all cert \\\n clientname=DN" : (), 'local all all trust', 'host all all all scram-sha-256');
$node->restart;

my %lists = (file => [ tls_crl_file => $list ], dir => [ tls_crl_dir => "$dir/lists" ], inside => [ tls_ca_file => "$dir/both.pem" ], none => []);
my %port = map { $_ => PostgreSQL::Test::Cluster::get_free_port() } keys %lists;
my $t = Tanist->new(cluster => $c, settings => {
        auth       => { auth_hba => 'server' },
        server_tls => { mode => 'verify-ca', ca_file => "$dir/ca.crt", crl_file => $list, cert_file => "$dir/proxy.crt", key_file => "$dir/proxy.key" } });
$t->set("listen $_", address => '127.0.0.1', port => $port{$_}, tls => 'require', tls_cert_file => "$dir/proxy.crt",
    tls_key_file => "$dir/proxy.key", tls_ca_file => "$dir/ca.crt", @{ $lists{$_} }) for keys %lists;
$t->start;

sub login
{
    my ($listener, $cert, $database) = @_;
    my %tls = (sslmode => 'require', sslcert => "$dir/$cert.crt", sslkey => "$dir/$cert.key");
    return join '', ($t->psql($database // 'app', 'SELECT current_user', port => $port{$listener}, %tls))[ 1, 2 ];
}

sub check { my (@args) = @_; return join " \n", $t->cli('check', @args) }

# The client may notice the closed connection before it reads the alert.
my $refused = qr/certificate revoked|closed the connection|SSL SYSCALL/;
for my $listener (qw(file dir inside)) {
    is(login($listener, 'later'), 'app', "$listener: a valid certificate");
    like(login($listener, 'stolen'), $refused, "$listener: a revoked one");
}
like(login('none', $_), qr/only be checked if a revocation list/, "a listener without the primary's list refuses $_") for qw(good stolen);
if ($has_dn) {
    like(login('file', 'good', 'postgres'), qr/certificate authentication failed/, 'with clientname=DN the CN does not count');
    ok($t->find_event('client.auth.failed', 0, database => 'postgres'), 'tanist itself has refused it');
}

my $said = check('--live');
like($said, qr/\A1 .*^error: node pg1 has a revocation list, but \[listen none\]/ms, 'check --live names that listener');
unlike($said, qr/revocation list, but \[listen (?!none)/, 'and no other');
like($said, qr/demands TLSv1\.3/, 'it names the TLS version');
like($said, qr/add sslcrl/, 'and the monitor without a list');
like(check('--live', '--set', 'auth.auth_hba=off'), qr/demands client certificates/, 'and certificates that nobody asks for');
like(check('--set', "listen file.tls_crl_file=$dir/ca.crt"), qr/\A[1-9].*cannot load revocation list/s, 'a file without a list is an error');
write_file("$dir/cut.crl", slurp_file($list), substr slurp_file($list), 0, 100);
like(check('--set', "listen file.tls_crl_file=$dir/cut.crl"), qr/\A[1-9].*cannot load revocation list/s, 'so is a damaged second list');
like(check('--set', "server_tls.crl_dir=$dir"), qr/\A[1-9].*openssl rehash/s, 'a directory without lists');
like(check('--set', 'server_tls.ca_file='), qr/\A[1-9].*ca_file.*is needed with mode verify-ca/s, 'verify-ca with the authorities of the system');
like(check('--set', 'server_tls.mode=require'), qr/\A[1-9].*needs mode verify-ca/s, 'and a list that would not be used');

revoke('later');
for my $listener (qw(file dir inside)) {
    eventually_ok(sub { login($listener, 'later') =~ $refused }, "$listener: a new list applies without a reload");
    is(login($listener, 'good'), 'app', "$listener: others still get in");
}

revoke('node');
eventually_ok(sub { $t->console('RECONNECT'); login('file', 'good') =~ /certificate revoked/ }, 'a pool refuses a revoked node');
$t->stop;
my $monitor = "cluster prod.monitor=user=tanist sslmode=verify-ca sslrootcert=$dir/ca.crt";
like(check('--live', '--set', "$monitor $_"), qr/certificate verify failed/, 'so does the monitor') for "sslcrl=$list", "sslcrldir=$dir/lists";

write_file("$dir/proxy.pem", map { slurp_file("$dir/proxy.$_") } qw(crt key));
my $files = 'ca-file ca.crt crl-file lists/ca.crl verify required';
my (undef, $made) = Tanist::run_cli('import', 'haproxy',
    write_file("$dir/haproxy.cfg", 'global', "  ca-base $dir", 'listen pg', "  bind :5000 ssl crt $dir/proxy.pem $files", "  server a 127.0.0.1:5432 ssl $files"));
like($made, qr/\b$_\W+\Q@{[ substr $list, 1 ]}\E/, "import from HAProxy: $_") for qw(tls_crl_file crl_file sslcrl);
(undef, $made) = Tanist::run_cli('import', 'pgpool',
    write_file("$dir/pgpool.conf", "backend_hostname0 = '127.0.0.1'", 'ssl = on', "ssl_cert = 'proxy.crt'", "ssl_key = 'proxy.key'",
        "ssl_ca_cert = 'ca.crt'", "ssl_crl_file = '$list'"));
like($made, qr/^tls_crl_file = '?\Q$list\E/m, 'import from Pgpool-II');
done_testing();
