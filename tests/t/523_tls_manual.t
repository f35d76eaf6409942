# The section TLS of doc/operations.md: a daemon that runs without TLS gets its settings by a reload, and all three kinds of connection are
# encrypted. 540_manual.t leaves these blocks out, because they need certificates.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($top eventually_ok);
use PostgreSQL::Test::Utils qw(slurp_file system_or_bail);
use Test::More;

my ($section) = slurp_file("$top/doc/operations.md") =~ /^## TLS\n(.*?)^## /ms;
my %block = $section =~ /^```(\w+)\n(.*?)^```$/gms;

my $c    = TanistCluster->new(replicas => 0);
my $t    = Tanist->new(cluster => $c);
my $etc  = $t->dir;
my $home = PostgreSQL::Test::Utils::tempdir();

for my $name (qw(server nodes-ca)) {
    system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -addext subjectAltName=IP:127.0.0.1),
        '-subj', "/CN=$name", '-keyout', "$home/$name.key", '-out', "$home/$name.crt");
}
$c->node('pg1')->append_conf('postgresql.conf', "ssl = on\nssl_cert_file = '$home/nodes-ca.crt'\nssl_key_file = '$home/nodes-ca.key'");
$c->node('pg1')->restart;
$t->set('server_tls',   mode    => 'off');
$t->set('cluster prod', monitor => "'user=tanist dbname=postgres passfile=$etc/monitor.pgpass sslmode=disable'");
$t->start;

my $commands = $block{bash} =~ s/^sudo //mgr =~ s/ -o tanist//gr =~ s{/etc/tanist}{$etc}gr;
is(system('bash', '-ec', "cd $home\n$commands"), 0, 'the files are installed');

my $at;
for (split /\n/, $block{conf} =~ s{/etc/tanist/pgpass}{$etc/monitor.pgpass}r =~ s{/etc/tanist}{$etc}gr =~ s/\[cluster main\]/[cluster prod]/r) {
    $at = $1 if /^\[(.*)\]/;
    $t->set($at, $1, $2) if /^(\w+) = (.*)/;
}
my ($rc, undef, $err) = $t->reload;
is($rc, 0, 'tanist reload') or diag($err);

like(($t->psql('app', 'SELECT 1'))[2], qr/requires TLS/, 'a client without TLS is refused');
is($t->safe_psql('app', 'SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()', sslmode => 'verify-full', sslrootcert => "$home/server.crt"),
    't', 'a client verifies tanist, and its server connection is encrypted');
eventually_ok(sub { $c->sql('pg1', q(SELECT bool_and(ssl) FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE usename = 'tanist')) eq 't' },
    'the connections of the monitor are encrypted');
$t->stop;
done_testing();
