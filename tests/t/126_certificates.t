# A certificate of the configuration that ends within 30 days is named by check, status and the log. All have a metric.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();

sub make
{
    my ($name, $days, $subject) = @_;
    my @command = (qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days), $days, '-subj', '/CN=' . ($subject // $name));
    system_or_bail(@command, '-keyout', "$dir/$name.key", '-out', "$dir/$name.crt");
    return chmod 0600, "$dir/$name.key";
}

sub concatenate
{
    my ($name, @parts) = @_;
    append_to_file("$dir/next", slurp_file("$dir/$_")) for @parts;
    return rename("$dir/next", "$dir/$name") || die "$name: $!\n";
}

make(soon    => 29);
make(late    => 31);
make(renewed => 400, 'soon');
concatenate('chain',   qw(late.crt late.key soon.crt));
concatenate('both',    qw(late.crt soon.crt));
concatenate('rotated', qw(soon.crt renewed.crt));
concatenate('bundle',  'soon.crt', ('late.crt') x 20);
concatenate('root',    'soon.crt');

my $cluster = TanistCluster->new(replicas => 0);
my $t = Readiness::daemon(cluster => $cluster, settings => {
        'listen main' => { tls => 'prefer', tls_cert_file => "$dir/soon.crt", tls_key_file => "$dir/soon.key" },
        server_tls    => { cert_file => "$dir/late.crt", key_file => "$dir/late.key" } });

# Returns what `tanist check` warns of besides the listener's certificate.
sub warned
{
    my (@sets) = @_;
    my ($rc, undef, $err) = $t->cli('check', map { ('--set', $_) } @sets);
    return $err if $rc;
    return join ', ', grep { $_ ne 'tls_cert_file of [listen main]' } $err =~ m{^warning: the certificate /CN=soon in \S+ \((.*)\) ends in 2[89] days}mg;
}

subtest 'tanist check' => sub {
    like(($t->cli('check'))[2], qr{^warning: the certificate /CN=soon in \Q$dir\E/soon\.crt \(tls_cert_file of \[listen main\]\)}m, '29 days are left');
    unlike(($t->cli('check'))[2], qr/CN=late/, '31 days are enough');
    is(warned("server_tls.cert_file=$dir/chain"),      'cert_file of [server_tls]',    'an issuer in a chain');
    is(warned("server_tls.ca_file=$dir/both"),         'ca_file of [server_tls]',      'one of two authorities');
    is(warned("server_tls.ca_file=$dir/rotated"),      '',                             'not one whose successor is in the file');
    is(warned("server_tls.ca_file=$dir/bundle"),       '',                             'nor one of a public bundle');
    is(warned("listen main.tls_ca_file=$dir/root"),    'tls_ca_file of [listen main]', "the clients' authority");
    is(warned("cluster prod.patroni_ca_file=$dir/root"), 'patroni_ca_file of [cluster prod]', "Patroni's");
    is(warned("cluster prod.monitor=user=tanist sslcert=$dir/soon.crt sslrootcert=$dir/root"),
        'sslcert of [cluster prod], sslrootcert of [cluster prod]', "the monitor's");
    is(warned(map { "coordination.$_" } 'etcd=https://127.0.0.1:1', "ca_file=$dir/root", "cert_file=$dir/soon.crt", "key_file=$dir/soon.key"),
        'cert_file of [coordination], ca_file of [coordination]', 'those for etcd');
};

subtest 'the daemon' => sub {
    my $before = time;
    $t->set(server_tls => ca_file => "$dir/root")->start;
    ok($t->wait_for_event('tls.expiring', 0, section => 'listen main'), 'the log');
    Readiness::prints($t, qr/warning: the certificate .* \(tls_cert_file of \[listen main\]\) ends in 2[89] days.*ca_file of/, 'status');
    Readiness::says($t, $Readiness::WELL, 'its exit code stays 0');
    my %ends = $t->{http}->get('/metrics')->{content} =~ /^tanist_certificate_end_timestamp_seconds\{.*setting="(\w+)"\} (\d+)$/mg;
    is(join(' ', map { sprintf '%s %.0f', $_, ($ends{$_} - $before) / 86400 } sort keys %ends), 'ca_file 29 cert_file 31 tls_cert_file 29', 'the metric');
    concatenate('root', 'renewed.crt');
    eventually_ok(sub { Readiness::text($t) !~ /ca_file of/ }, 'a renewal ends the warning');
    is(scalar $t->events('tls.expiring', 0, section => 'listen main'), 1, 'the log has it once a day');
};

subtest "a node's own certificate" => sub {
    my $node = $cluster->node('pg1');
    concatenate('node', qw(soon.crt soon.key));
    chmod 0600, "$dir/node";
    $node->append_conf('postgresql.conf', "ssl = on\nssl_cert_file = '$dir/node'\nssl_key_file = '$dir/node'");
    $node->reload;
    $cluster->poll_sql('pg1', 'SHOW ssl', 'on');
    $t->stop;
    $t->set(server_tls => ca_file => "$dir/both")->set(server_tls => mode => 'verify-ca')->start;
    Readiness::prints($t, qr{warning: the certificate /CN=soon at 127\.0\.0\.1:\d+ \(ssl_cert_file of \[node pg1\]\) ends in 2[89] days}, 'status');
    like($t->{http}->get('/metrics')->{content}, qr/^tanist_certificate_end_timestamp_seconds\{section="node pg1"/m, 'the metric');
    concatenate('node', qw(late.crt late.key));
    chmod 0600, "$dir/node";
    $node->reload;
    eventually_ok(sub { Readiness::text($t) !~ /node pg1\]/ }, 'a renewal ends the warning');
};

$t->stop;
done_testing();
