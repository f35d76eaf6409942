# Secrets as Kubernetes mounts them: their group may read them, and a link is swapped to replace them. They need group_readable_secrets.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use HTTP::Tiny;
use Mounted;
use Tanist;
use TanistCluster;
use TlsWire;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
TlsWire::self_signed("$dir/$_") for qw(old new);
sub pair { my ($name) = @_; return map { ("tls.$_" => slurp_file("$dir/$name.$_")) } qw(crt key) }

# Over TCP the node demands a certificate and a password of the monitoring role.
my $c = TanistCluster->new(replicas => 0);
my $node = $c->node('pg1');
my $hba = $node->data_dir . '/pg_hba.conf';
my $rules = slurp_file($hba);
unlink $hba;
append_to_file($hba, "hostssl postgres tanist all scram-sha-256 clientcert=verify-ca\nhost postgres tanist all reject\n$rules");

sub node_trusts
{
    my ($name) = @_;
    $node->append_conf('postgresql.conf', "ssl = on\nssl_cert_file = '$dir/old.crt'\nssl_key_file = '$dir/old.key'\nssl_ca_file = '$dir/$name.crt'");
    $node->restart;
    return;
}
node_trusts('old');

my $m = Mounted->new(pair('old'), pgpass => "*:*:*:tanist:tanist-secret\n", token => 'first-token-0123456789', password => 'tanist-secret');
my %path = map { $_ => $m->path($_) } qw(tls.crt tls.key pgpass token password);
my $http = PostgreSQL::Test::Cluster::get_free_port();
my $t = Tanist->new(cluster => $c, settings => {
    'cluster prod' => { monitor => "'user=tanist dbname=postgres passfile=$path{pgpass} sslcert=$path{'tls.crt'} sslkey=$path{'tls.key'}'" },
    'listen main'  => { tls => 'prefer', tls_cert_file => $path{'tls.crt'}, tls_key_file => $path{'tls.key'} },
    http           => { port => $http, token_file => $path{token}, reading => 'token' },
});

sub check { my (@sets) = @_; return ($t->cli('check', map { ('--set', $_) } @sets))[ 0, 2 ] }

sub status_with
{
    my ($token) = @_;
    return HTTP::Tiny->new->get("http://127.0.0.1:$http/metrics", { headers => { Authorization => "Bearer $token" } })->{status};
}

sub copies { return scalar grep { (readlink($_) // '') =~ /memfd:secret/ } glob '/proc/' . $t->pid . '/fd/*' }

subtest 'by default' => sub {
    my ($rc, $said) = check("cluster.prod.password_file=$path{password}");
    isnt($rc, 0, 'check fails');
    like($said, qr/$_.*chmod 600, or set group_readable_secrets = on/, "$_ is refused, with the way out") for qw(token_file password_file passfile);
    $t->set(http => token_file => undef, reading => undef)->write_conf;
    isnt(($t->cli('check', '--live'))[0], 0, 'libpq does not log in');
    $t->set(http => token_file => $path{token}, reading => 'token');
};

$t->set(tanist => group_readable_secrets => 'on')->write_conf;

subtest 'modes that stay refused' => sub {
    for my $mode (qw(444 460)) {
        chmod oct $mode, @path{qw(token password pgpass)};
        my (undef, $said) = check("cluster.prod.password_file=$path{password}");
        like($said, qr/$_.*chmod 640/, "$_ with mode $mode") for qw(token_file password_file passfile);
    }
    chmod 0440, @path{qw(token password)};
    like(($t->cli('check', '--live'))[1], qr/no password supplied/, 'such a passfile is not used');
    chmod 0440, $path{pgpass};
    chmod 0444, $path{'tls.key'};
    like(($t->cli('check', '--live'))[1], qr/has group or world access/, 'neither is such a key');
    chmod 0440, $path{'tls.key'};
};

subtest 'where the operator says so' => sub {
    my ($rc, undef, $said) = $t->cli('check', '--live');
    is($rc, 0, 'check --live logs in') or diag($said);
    $t->start;
    is($t->safe_psql('app', 'SELECT 1', sslmode => 'require'), 1,   'the daemon serves');
    is(status_with('first-token-0123456789'),                  200, 'the token is accepted');
};

subtest 'a swapped link' => sub {
    my $mark = $t->log_offset;
    $c->sql('pg1', q(ALTER ROLE tanist PASSWORD 'another'));
    $m->update(pair('new'), pgpass => "*:*:*:tanist:another\n", token => 'second-token-0123456789');
    node_trusts('new');
    $t->wait_for_event('tls.renewed', $mark);
    $t->wait_ready;
    eventually_ok(sub { ($t->psql('app', 'SELECT txid_current()'))[0] == 0 }, 'new logins use the new passfile and key');
    is(status_with('first-token-0123456789'),  200, 'without auto_reload the token stays');
    is(($t->cli('reload'))[0],                 0,   'a reload');
    is(status_with('second-token-0123456789'), 200, 'takes the new one');
    is(status_with('first-token-0123456789'),  401, 'and ends the old one');
    eventually_ok(sub { copies() == 0 }, 'no copy of a file outlasts its login');
};

$t->stop;
done_testing();
