# doc/managed.md, followed to the letter: from a writer and a reader endpoint to split reads, with no superuser.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Hosts;
use Relay;
use TestEnv qw($top eventually_ok);
use File::Copy qw(copy);
use JSON::PP qw(decode_json);
use PostgreSQL::Test::Utils qw(slurp_file append_to_file system_or_bail);
use Test::More;

my $page = slurp_file("$top/doc/managed.md");
my ($sql) = $page =~ /^```sql\n(.*?)^```$/ms;
my ($ini) = $page =~ /^```ini\n(.*?)^```$/ms;

# One self-signed certificate stands for the provider's CA, its servers and tanist.
my $etc = PostgreSQL::Test::Utils::tempdir_short();
system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=test),
    '-addext', 'subjectAltName=DNS:db-rw.example.com,DNS:db-ro.example.com', '-keyout', "$etc/server.key", '-out', "$etc/server.crt");
copy("$etc/server.crt", "$etc/provider.crt") or die "copy: $!\n";
append_to_file("$etc/pgpass", "*:*:*:tanist:secret\n");
chmod 0600, "$etc/server.key", "$etc/pgpass";

my $c = TanistCluster->new(replicas => 1, conf => "ssl = on\nssl_cert_file = '$etc/server.crt'\nssl_key_file = '$etc/server.key'");
$c->sql('pg1', 'DROP ROLE tanist; CREATE ROLE admin LOGIN CREATEROLE CREATEDB; GRANT pg_monitor TO admin WITH ADMIN OPTION');
$c->sql('pg1', "SET ROLE admin; $sql");
$c->wait_catchup;

my $port  = PostgreSQL::Test::Cluster::get_free_port();
my $hosts = Hosts->new;
my @relays;
for ([qw(pg1 db-rw.example.com 127.0.0.2)], [qw(pg2 db-ro.example.com 127.0.0.3)]) {
    my ($node, $name, $address) = @$_;
    push @relays, Relay->new(listen_host => $address, listen_port => $port, port => $c->node($node)->port);
    $hosts->set($name, $address);
}

my $t = Tanist->new(env => $hosts->env, conf => '');
$ini =~ s{/etc/tanist}{$etc}g;
$ini =~ s/^(host = .*)/$1\nport = $port/mg;
$ini =~ s/^(\[listen main\])/$1\naddress = 127.0.0.1\nport = ${\ $t->port}/m;
$t->{conf} = "[tanist]\nstate_dir = ${\ $t->dir}\nlog_format = logfmt\nstop_timeout = 0\n$ini";
$t->write_conf;
{
    local %ENV = (%ENV, %{ $hosts->env });
    my ($rc, $out, $err) = $t->cli('check', '--live');
    is($rc, 0, 'check --live passes') or diag($out, $err);
    unlike($out . $err, qr/lacks|pg_authid|grant/i, 'and asks for no right');
}
$t->start;
sub status { return decode_json(($t->cli('status', '--format', 'json'))[1]) }
eventually_ok(sub { 2 == grep { $_->{readable} } @{ status()->{nodes} } }, 'both endpoints serve');

my %tls = (sslmode => 'require');
is($t->safe_psql('app', "CREATE TABLE t AS SELECT 1 AS n;\nSHOW tanist.node", %tls), 'writer', 'a write goes to the writer');
eventually_ok(sub { ($t->psql('app', "SELECT n FROM t;\nSHOW tanist.node", %tls))[1] eq "1\nreader\@127.0.0.3" }, 'a read goes to the reader');
is($t->safe_psql('app', "UPDATE t SET n = 2;\nSELECT n FROM t", %tls), '2', 'a session reads its own write');
like(($t->psql('app', 'SELECT 1', %tls, password => 'wrong'))[2], qr/password authentication failed for user "app"/, 'a wrong password is refused');

my ($rc, $out) = $t->cli('status');
is($rc, 0, 'status is good') or diag($out);
is_deeply(status()->{failed_checks}, [], 'no check fails');
is(join(' ', map { $_->{event} } grep { $_->{level} =~ /warn|error/ && $_->{event} !~ /^(?:roles\.partly|client\.auth\.failed)$/ } $t->events(undef, 0)),
    '', 'the log has no other warning');
$t->stop;
done_testing();
