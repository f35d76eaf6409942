# A daemon that runs without TLS gets the settings of doc/tls.md by a reload, and all three kinds of connection are encrypted.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($top eventually_ok);
use PostgreSQL::Test::Utils qw(slurp_file system_or_bail);
use Test::More;

my ($settings) = slurp_file("$top/doc/tls.md") =~ /^```ini\n(.*?)^```$/ms or die "tls.md: no settings\n";

my $c    = TanistCluster->new(replicas => 0);
my $t    = Tanist->new(cluster => $c);
my $etc  = $t->dir;

for my $name (qw(server ca)) {
    system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -addext subjectAltName=IP:127.0.0.1),
        '-subj', "/CN=$name", '-keyout', "$etc/$name.key", '-out', "$etc/$name.crt");
}
$c->node('pg1')->append_conf('postgresql.conf', "ssl = on\nssl_cert_file = '$etc/ca.crt'\nssl_key_file = '$etc/ca.key'");
$c->node('pg1')->restart;
$t->set('server_tls',   mode    => 'off');
$t->set('cluster prod', monitor => "'user=tanist dbname=postgres passfile=$etc/monitor.pgpass sslmode=disable'");
$t->start;
# The password lookup of a login opens a further connection of the monitor. A login to the console leaves none in a pool.
$t->wire('tanist')->terminate;

my $at;
for (split /\n/, $settings =~ s{/etc/tanist/pgpass}{$etc/monitor.pgpass}r =~ s{/etc/tanist}{$etc}gr) {
    $at = $1 if /^\[(.*)\]/;
    $t->set($at, $1, $2) if /^(\w+) = (.*)/;
}
my ($rc, undef, $err) = $t->reload;
is($rc, 0, 'tanist reload') or diag($err);

like(($t->psql('app', 'SELECT 1'))[2], qr/requires TLS/, 'a client without TLS is refused');
is($t->safe_psql('app', 'SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()', sslmode => 'verify-full', sslrootcert => "$etc/server.crt"),
    't', 'a client verifies tanist, and its server connection is encrypted');
eventually_ok(sub { $c->sql('pg1', q(SELECT bool_and(ssl) FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE usename = 'tanist')) eq 't' },
    'the connections of the monitor are encrypted');
$t->stop;
done_testing();
