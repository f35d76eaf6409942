# Certificates, keys and CA files are read again when they change, without a reload. `check --live` names listeners without TLS.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use File::Copy qw(copy);
use TanistCluster;
use Tanist;
use TlsWire;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
TlsWire::self_signed("$dir/$_") for qw(old new);

# Writes in place, as cp does.
sub install
{
    my ($name, $to, @suffixes) = @_;
    mkdir "$dir/$to";
    copy("$dir/$name.$_", "$dir/$to/tls.$_") or die "$to: $!\n" for @suffixes;
    return;
}

sub point
{
    my ($link, $target) = @_;
    symlink $target, "$dir/link" and rename "$dir/link", "$dir/$link" or die "$link: $!\n";
    return;
}

install('old', $_, qw(crt key)) for qw(copied cut trust own);
mkdir "$dir/$_" for qw(certbot kubernetes);
install($_, "kubernetes/..$_", qw(crt key)) for qw(old new);
point('kubernetes/..data', '..old');
for (qw(crt key)) {
    point("certbot/tls.$_",    "../old.$_");
    point("kubernetes/tls.$_", "..data/tls.$_");
}

# The node has the new certificate, and accepts only that one from its clients.
my $c = TanistCluster->new(replicas => 0);
my $node = $c->node('pg1');
my %port = map { $_ => PostgreSQL::Test::Cluster::get_free_port() } qw(certbot kubernetes copied cut clients);
my %listeners = map { ("listen $_" => { port => $port{$_}, tls => 'require', tls_cert_file => "$dir/$_/tls.crt", tls_key_file => "$dir/$_/tls.key" }) } keys %port;
$listeners{'listen clients'} =
    { port => $port{clients}, tls => 'verify-ca', tls_cert_file => "$dir/old.crt", tls_key_file => "$dir/old.key", tls_ca_file => "$dir/trust/tls.crt" };
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        %listeners,
        server_tls => { mode => 'verify-ca', ca_file => "$dir/trust/tls.crt", cert_file => "$dir/own/tls.crt", key_file => "$dir/own/tls.key" }
    });

sub check_says { my (@sets) = @_; return join "\n", grep { /offer TLS/ } split /\n/, ($t->cli('check', '--live', map { ('--set', $_) } @sets))[2] }
is(check_says('listen main.address=*'), '', 'check --live says nothing while the nodes have no TLS');
$node->append_conf('postgresql.conf', "ssl = on\nssl_cert_file = '$dir/new.crt'\nssl_key_file = '$dir/new.key'\nssl_ca_file = '$dir/new.crt'");
$node->reload;
$c->poll_sql('pg1', 'SHOW ssl', 'on');

subtest 'check --live' => sub {
    my $warning = qr/\Awarning: the nodes offer TLS, but \[listen main\] does not.*\z/;
    like(check_says('listen main.tls=off', 'listen main.address=*'), $warning, 'a listener for other hosts gets a warning');
    like(check_says('listen main.tls=off', 'listen main.proxy_protocol_from=127.0.0.1'), $warning, 'so does one behind a proxy');
    is(check_says('listen certbot.address=*'), '', 'one on loopback beside those with TLS gets none');
    my ($rc, undef, $err) = Tanist->new(cluster => $c, settings => { 'listen main' => { tls => 'off' } })->cli('check', '--live');
    like($err, qr/^note: the nodes offer TLS/m, 'only loopback, and no TLS at all: a note');
    is($rc, 0, 'which is no error');
};

$t->start;
sub served { my ($name) = @_; return TlsWire->handshake($port{$name})->common_name }
sub psql_as { my ($name) = @_; return ($t->psql('app', 'SELECT 1', port => $port{clients}, sslmode => 'require', sslcert => "$dir/$name.crt", sslkey => "$dir/$name.key"))[2] }
like($t->wire('app', fail_ok => 1)->{error}{M}, qr/certificate refused/, 'the old CA file does not trust the node');
like(psql_as('new'), qr/unknown ca|SSL/, 'nor the new client');
my $early = TlsWire->handshake($port{certbot});
is($early->common_name, 'old', 'a client has shaken hands with the old certificate');
sub listed { my ($name) = @_; return join ' ', map { $_->{subject} } grep { $_->{section} eq "listen $name" } $t->console('SHOW CERTIFICATES') }
eventually_ok(sub { listed('copied') eq '/CN=old' }, 'SHOW CERTIFICATES lists it');

append_to_file($t->conf_file, "[half edited\n");
point("certbot/tls.$_", "../new.$_") for qw(crt key);
point('kubernetes/..data', '..new');
# One step, so that the daemon cannot see an empty file first and log that too.
copy("$dir/new.crt", "$dir/next") and rename "$dir/next", "$dir/copied/tls.crt" or die "rename: $!\n";
truncate "$dir/cut/tls.crt", 300 or die "truncate: $!\n";
for (qw(copied cut)) {
    ok($t->wait_for_event('tls.failed', 0, section => "listen $_"), "$_: the unusable files are logged");
    is(served($_), 'old', "$_: the old certificate stays");
}
eventually_ok(sub { served($_) eq 'new' }, "$_: the swapped links are followed") for qw(certbot kubernetes);

# This renewal takes two more looks at all files.
install('new', 'trust', 'crt');
install('new', 'own', qw(crt key));
eventually_ok(sub { my $w = $t->wire('app', fail_ok => 1); !$w->{error} }, 'the new CA file trusts the node');
is($t->safe_psql('app', 'SELECT client_dn FROM pg_stat_ssl WHERE pid = pg_backend_pid()'), '/CN=new', 'which sees the new client certificate');
eventually_ok(sub { psql_as('new') eq '' }, "a listener's new CA file admits the new client");
isnt(psql_as('old'), '', 'and no longer the old one');
is(scalar $t->events('tls.failed', 0, section => "listen $_"), 1, "$_: logged once") for qw(copied cut);

is(listed('copied') . listed('cut'), '/CN=old/CN=old', 'the list has the certificates in service, not those on disk');

is($early->log_in, 'ok', 'the early client binds its login to the old certificate');
is($t->safe_psql('app', 'SELECT 1', port => $port{certbot}, sslmode => 'require', channel_binding => 'require'), '1', 'psql to the new one');

install('new', 'copied', 'key');
install('new', 'cut', qw(key crt));
eventually_ok(sub { served($_) eq 'new' }, "$_: the completed files are used") for qw(copied cut);
ok($t->wait_for_event('tls.renewed', 0, section => $_), "$_: the renewal is logged") for 'listen copied', 'server_tls';
eventually_ok(sub { listed('copied') eq '/CN=new' }, 'the list follows');
is(scalar $t->events(qr/^config\./, 0), 0, 'the configuration file was not read');
$t->stop;
done_testing();
