# A reload applies another list of etcd URLs and new TLS files, and costs neither the leadership nor a client.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Load;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $dir = PostgreSQL::Test::Utils::tempdir_short();

# Each certificate is its own authority.
for my $name (qw(etcd stranger)) {
    system_or_bail(qw(openssl req -x509 -days 90 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -addext subjectAltName=IP:127.0.0.1),
        '-subj', "/CN=$name", '-keyout', "$dir/$name.key", '-out', "$dir/$name.crt");
}

sub install
{
    my ($file, @parts) = @_;
    append_to_file("$dir/new", join '', map { slurp_file("$dir/$_") } @parts);
    return rename "$dir/new", "$dir/$file";
}

my $etcd = EtcdCluster->new(members => 1, tls => { ca => "$dir/etcd.crt", cert => "$dir/etcd.crt", key => "$dir/etcd.key" });
my $c    = TanistCluster->new(replicas => 0);
Load->prepare($c);
# Failsafe mode would hide a lost etcd.
my $t = Tanist->new(cluster => $c, settings => { coordination => { etcd => $etcd->urls, failsafe => 'off' } });
$t->start;

sub reload { my (%values) = @_; return join ' ', $t->set('coordination', %values)->reload }
sub status { return ($t->cli('status'))[1] }

sub renews_ok
{
    my ($name) = @_;
    my %leases;
    return eventually_ok(sub { $leases{ $etcd->get('/tanist/prod/decider') } = 1; keys %leases > 2 }, $name);
}

my $load = Load->new(tanist => $t, writers => 1);
my $dead = 'http://127.0.0.1:' . PostgreSQL::Test::Cluster::get_free_port();
unlike(reload(etcd => "$dead," . $etcd->urls), qr/restart/, 'another list needs no restart') or die "the list is not reloaded\n";
eventually_ok(sub { status() =~ /nothing\s+answers\s+at\s+\Q$dead\E/ }, 'the survey asks the new URL');

install('ca', qw(stranger.crt etcd.crt));
install($_, "etcd.$_") for qw(crt key);
like(reload(etcd => $etcd->tls_urls, ca_file => "$dir/ca", cert_file => "$dir/crt", key_file => "$dir/key"), qr/^0 /, 'all URLs are replaced');
unlike(status(), qr/\Q$dead\E/, 'the survey drops a removed URL');
$t->console('RELOAD') for 1 .. 20;
renews_ok('the second authority of ca_file is trusted');

install('key', 'stranger.key');
like(reload(), qr/^[1-9].*\[coordination\].*\Q$dir\E\/key/s, 'a key that does not fit the certificate is refused');
install('key', 'etcd.key');
like(reload(map { $_ => undef } qw(etcd ca_file cert_file key_file)), qr/coordination\.etcd/, 'the end of the coordination needs a restart');
renews_ok('and the list and the files stay in use');

$load->wait_acks(3);
my $seen = $load->stop;
is(Load::describe(map { @{ $seen->{$_} } } qw(errors closed died)), '', 'the client has noticed nothing');
ok(!$t->find_event('office.lost', 0), 'the leader has stayed');

$t->set('coordination', etcd => $etcd->tls_urls, ca_file => "$dir/ca", cert_file => "$dir/crt", key_file => "$dir/key");
for my $files ({ ca => 'crt' }, { crt => 'crt', key => 'key' }) {
    my $mark = $t->log_offset;
    for my $step ([ 'stranger', 'etcd.failed' ], [ 'etcd', 'etcd.works' ]) {
        install($_, "$step->[0].$files->{$_}") for keys %$files;
        reload();
        ok($t->wait_for_event($step->[1], $mark), "new contents of @{[ sort keys %$files ]}: $step->[1]");
    }
}

my $other = EtcdCluster->new(members => 1);
reload(etcd => $other->urls);
ok($t->wait_for_event('council.trouble', 0), 'another etcd cluster is not trusted');
is($other->get("/tanist/prod/$_"), undef, "and gets no key $_") for qw(state decider settings);
$t->stop;
done_testing();
