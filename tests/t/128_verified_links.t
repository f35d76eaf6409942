# The sslmode of monitor is the floor of the pools and of cancel requests.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use TlsWire;
use Wire;
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Test::More;

my $c   = TanistCluster->new(replicas => 0);
my $dir = PostgreSQL::Test::Utils::tempdir();
TlsWire::self_signed("$dir/$_", 'ec', '-addext subjectAltName=IP:127.0.0.1') for qw(node stranger);
TlsWire::self_signed("$dir/misnamed");
append_to_file("$dir/$_->[0].pem", join '', map { slurp_file("$dir/$_.crt") } @{ $_->[1] })
    for [ trusted => [qw(node misnamed)] ], [ wide => [qw(node stranger misnamed)] ];

sub present
{
    my ($certificate) = @_;
    my $before = $c->sql('pg1', 'SELECT pg_conf_load_time()');
    $c->node('pg1')->append_conf('postgresql.conf',
        $certificate ? "ssl = on\nssl_cert_file = '$dir/$certificate.crt'\nssl_key_file = '$dir/$certificate.key'" : 'ssl = off');
    $c->node('pg1')->reload;
    $c->poll_sql('pg1', "SELECT pg_conf_load_time() <> '$before'");
    return;
}

my $login    = 'user=tanist password=tanist-secret dbname=postgres';
my $verified = "sslmode=verify-full sslrootcert=$dir/trusted.pem";

# Starts a tanist and logs in, then changes the node's certificate. The monitor's connections stay, so only the pool judges the new one.
# Returns why the pool's next login fails.
sub refusal
{
    my ($monitor, $server_tls, $certificate) = @_;
    present('node');
    my $t = Tanist->new(cluster => $c, settings => { server_tls => $server_tls });
    $t->set('cluster prod', monitor => "'$login $monitor'")->start;
    my $w = $t->wire;
    is($w->value('SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()'), 't', 'the pool is encrypted');
    present($certificate);
    $t->console('RECONNECT');
    $w->send_message('Q', Wire::cstr('SELECT 1'));
    my $said = $t->wait_for_event('server.login.failed', 0)->{msg};
    $w->close;
    $t->stop;
    return $said;
}

my $wide = { mode => 'verify-ca', ca_file => "$dir/wide.pem" };
like(refusal($verified, {}, 'stranger'), qr/self.signed/, 'the pool trusts only the authority of monitor');
like(refusal($verified, $wide, 'stranger'), qr/self.signed/, 'also if [server_tls] trusts more');
like(refusal($verified, $wide, 'misnamed'), qr/mismatch/, 'and it compares the name');
like(refusal("sslmode=verify-ca sslrootcert=$dir/wide.pem", { mode => 'verify-ca', ca_file => "$dir/trusted.pem" }, 'stranger'),
    qr/self.signed/, 'a stricter [server_tls] still counts');
like(refusal('sslmode=require', { mode => 'off' }, undef), qr/does not offer TLS/, 'require overrides off');
{
    append_to_file("$dir/services", "[nodes]\nsslmode=require\nsslrootcert=$dir/trusted.pem\n");
    local $ENV{PGSERVICEFILE} = "$dir/services";
    like(refusal('service=nodes', {}, 'stranger'), qr/self.signed/, 'a service counts, and require verifies if it has an authority');
}

present('node');
my $t = Tanist->new(cluster => $c);
$t->set('cluster prod', monitor => "'$login $verified'")->start;
my $w = $t->wire;
$w->send_message('Q', Wire::cstr('SELECT pg_sleep(600)'));
$c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'));
present('stranger');
$w->cancel;
like($t->wait_for_event('cancel.failed', 0)->{msg}, qr/self.signed/, 'a cancel request does not go to a stranger');
present('node');
$w->cancel;
is($w->result->{error}{C}, '57014', 'but to the node');

my ($rc, undef, $err) = $t->cli('check', '--set', "cluster prod.monitor=$login sslmode=verify-ca sslrootcert=$dir/none");
like("$rc $err", qr/\A[1-9].*monitor of \[cluster prod\]: cannot load CA file/s, 'check names an authority that is missing');

my $links = ($t->cli('check', '--live', map { ('--set', $_) } 'listen main.address=*', 'listen main.tls=off', 'http.port=9'))[2];
like($links, qr/^\W*$_ pg1\W+127\.0\.0\.1\W+TLS, authority and name \(verify-full\)\W+yes/m, "check --live lists the $_ pg1") for 'pools to', 'probes of';
like($links, qr/^\W*HTTP\W.*no TLS\W+local/m, 'a link within the host needs no proof');
like($links, qr/^note: these links are not verified: clients of main\./m, 'the others are named');
$t->stop;
done_testing();
