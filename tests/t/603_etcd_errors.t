# What stops tanist from using etcd is named with its remedy: by `check --live`, in the status and in the log.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Readiness;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use JSON::PP ();
use PostgreSQL::Test::Utils;
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $c   = TanistCluster->new(replicas => 0);
my $dir = PostgreSQL::Test::Utils::tempdir_short();

sub tanist { my (%o) = @_; return Tanist->new(cluster => $c, settings => { coordination => { name => 't', patience => '2s', %o } }) }
sub own { my ($t) = @_; return JSON::PP::decode_json(($t->cli('status', '--format', 'json'))[1])->{members}[0] }

sub password_file
{
    my ($password) = @_;
    unlink "$dir/password";
    append_to_file("$dir/password", "$password\n");
    return "$dir/password";
}

# On a busy machine, the last request of a short check may time out instead.
sub check_fails_ok
{
    my ($t, $advice) = @_;
    eventually_ok(sub { my ($rc, undef, $err) = $t->cli('check', '--live', '--timeout', 1); $rc != 0 && $err =~ /^error: etcd .*$advice/m },
        'check --live fails, and says what to do');
    return;
}

sub explained_ok
{
    my ($t, $advice) = @_;
    check_fails_ok($t, $advice);
    $t->start(topology => 0) unless $t->alive;
    eventually_ok(sub { (own($t)->{reason} // '') =~ $advice }, 'the status says it');
    ok($t->wait_for_event('etcd.failed', 0), 'the failure is logged');
    return;
}

sub openssl { my (@args) = @_; return system_or_bail('openssl', @args) }

sub certificate
{
    my ($name, $subject, @signer) = @_;
    openssl('req', '-x509', '-days', 2, '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', $subject,
        '-keyout', "$dir/$name.key", '-out', "$dir/$name.crt", @signer);
    return (cert_file => "$dir/$name.crt", key_file => "$dir/$name.key");
}

certificate('ca', '/CN=ca');
my @signer = ('-CA', "$dir/ca.crt", '-CAkey', "$dir/ca.key", '-addext', 'subjectAltName=IP:127.0.0.1', '-addext', 'basicConstraints=CA:FALSE');
certificate('etcd', '/O=etcd', @signer);
my $etcd = EtcdCluster->new(members => 1, tls => { ca => "$dir/ca.crt", cert => "$dir/etcd.crt", key => "$dir/etcd.key" });

subtest 'check --live' => sub {
    my $t        = tanist(etcd => $etcd->urls);
    my $revision = sub { $etcd->ask('m1', '/v3/kv/range', { key => 'eA==' })->{header}{revision} };
    my $before   = $revision->();
    my ($rc, undef, $err) = $t->cli('check', '--live');
    is($rc, 0, 'passes');
    like($err, qr/^etcd \Q${\ $etcd->urls}\E: ok$/m, 'names the endpoint');
    is($revision->(), $before, 'changes nothing');
    $t->start;
    $t->set('failover', mode => 'manual')->write_conf;
    like(($t->cli('check', '--live'))[2], qr/^warning: .*\[failover\] mode is manual, the cluster has automatic/m, 'warns of a setting that differs');
    $t->stop;
    check_fails_ok(tanist(etcd => $etcd->urls . ',http://127.0.0.1:' . PostgreSQL::Test::Cluster::get_free_port()), qr/connect/i);
};

$etcd->auth('tanist', "s\xe9cret", '/tanist/');
my %login = (user => 'tanist', password_file => password_file("s\xc3\xa9cret"));

subtest 'no user' => sub { check_fails_ok(tanist(etcd => $etcd->urls), qr/set user and password_file/) };
subtest 'no permission' => sub { check_fails_ok(tanist(etcd => $etcd->urls, %login, prefix => '/other'), qr/readwrite on all keys below/) };

subtest 'a client certificate with a common name' => sub {
    my %tls = (etcd => $etcd->tls_urls, ca_file => "$dir/ca.crt", %login);
    my $t   = tanist(%tls, certificate('named', '/CN=tanist', @signer));
    explained_ok($t, qr/without a common name/);
    $t->stop;
    is((tanist(%tls, certificate('nameless', '/O=tanist', @signer))->cli('check', '--live'))[0], 0, 'one without it passes');
};

subtest 'the password file' => sub {
    my $t = tanist(etcd => $etcd->urls, %login, password_file => password_file("s\xe9cret"));
    ok(!$t->start(fail_ok => 1), 'in Latin-1: the daemon does not start');
    is($t->{status} & 127, 0, 'it does not abort');
    like($t->log_text(0), qr/password_file is not in UTF-8/, 'it says why');

    password_file('outdated');
    explained_ok($t, qr/a reload reads the file again/);
    password_file("s\xe9cret");
    like(join('', $t->reload), qr/not in UTF-8/, 'a reload refuses Latin-1');
    password_file("s\xc3\xa9cret");
    is(($t->reload)[0], 0, 'a reload takes the new password');
    eventually_ok(sub { own($t)->{state} eq 'following' }, 'the member follows then');
    ok($t->find_event('etcd.works', 0), 'the end of the failure is logged');
    $t->stop;
};

subtest 'the gateway is off' => sub {
    $etcd->stop('m1');
    $etcd->{args} = ['--enable-grpc-gateway=false'];
    $etcd->start('m1');
    my $t = tanist(etcd => $etcd->urls);
    explained_ok($t, qr/start etcd with --enable-grpc-gateway.*404 page not found/);
    $t->stop;
    $etcd->stop('m1');
};

subtest 'the quota is half full' => sub {
    my $small = EtcdCluster->new(members => 1, args => [ '--quota-backend-bytes', 8 << 20 ]);
    my $t     = Readiness::daemon(cluster => $c, settings => { coordination => { name => 't', etcd => $small->urls } });
    my $says  = qr/etcd has used \d of its 8 MB.*--auto-compaction-retention/;
    unlike(($t->cli('check', '--live'))[2], $says, 'an empty etcd gets no warning');
    poll_until(sub { $small->put('/x', 'x' x 200_000) && $small->ask('m1', '/v3/maintenance/status', {})->{dbSize} >= 4 << 20 });
    my ($rc, undef, $err) = $t->cli('check', '--live');
    is($rc, 0, 'check --live passes');
    like($err, qr/^warning: .*$says/m, 'and warns');
    $t->start;
    like($t->wait_for_event('etcd.quota', 0)->{msg}, $says, 'so does the log');
    eventually_ok(sub { (own($t)->{reason} // '') =~ $says }, 'and the status');
    like(Readiness::cluster($t)->{advice}, qr/half of its quota/, 'and its advice');
    is(Readiness::metric($t, 'tanist_etcd_quota_bytes'), 8 << 20, 'a metric has the quota');
    cmp_ok(Readiness::metric($t, 'tanist_etcd_size_bytes'), '>=', 4 << 20, 'and one the size');
    $t->stop;
};

subtest 'the quota is full' => sub {
    my $small = EtcdCluster->new(members => 1, args => [ '--quota-backend-bytes', 1 << 20 ]);
    my $t     = tanist(etcd => $small->urls);
    $t->start;
    poll_until(sub { own($t)->{failsafe} eq 'ready' });
    poll_until(sub { !$small->ask('m1', '/v3/kv/put', { key => 'eA==', value => 'AAAA' x 100_000 }) && $small->{error} =~ /space exceeded/ });
    explained_ok($t, qr/quota is full: run etcdctl compact/);
    ok($t->wait_for_event('failsafe.active', 0), 'failsafe mode begins');
    is($t->safe_psql('app', 'SELECT txid_current() > 0'), 't', 'and writes go on');
    $t->stop;
};

my $pair = TanistCluster->new(name => 'pair', replicas => 1);
for my $failsafe (qw(on off)) {
    subtest "a member starts in quorum mode while the quota is full, with failsafe = $failsafe" => sub {
        my $small = EtcdCluster->new(members => 1, args => [ '--quota-backend-bytes', 1 << 20 ]);
        my $t     = Tanist->new(cluster => $pair, name => "pair_$failsafe",
            settings => { failover => { mode => 'automatic' }, coordination => { name => 't', etcd => $small->urls, failsafe => $failsafe } });
        my $writes = sub { ($t->psql('app', 'SELECT txid_current()'))[0] == 0 };
        $t->start;
        $t->wait_for_event('quorum.safe', 0);
        poll_until(sub { own($t)->{failsafe} eq 'ready' }) if $failsafe eq 'on';
        poll_until(sub { !$small->ask('m1', '/v3/kv/put', { key => 'eA==', value => 'AAAA' x 100_000 }) && $small->{error} =~ /space exceeded/ });
        $t->stop;
        $t->start(topology => 0);
        eventually_ok(sub { (own($t)->{reason} // '') =~ /quota is full/ }, 'the status names the quota');
        if ($failsafe eq 'on') {
            eventually_ok($writes, 'the roster confirms the member, which takes writes');
        }
        else {
            ok(!$writes->(), 'the member takes no writes');
            my $revision = $small->ask('m1', '/v3/kv/deleterange', { key => 'eA==' })->{header}{revision};
            $small->ask('m1', '/v3/kv/compaction', { revision => $revision, physical => JSON::PP::true });
            $small->ask('m1', '/v3/maintenance/defragment', {});
            $small->ask('m1', '/v3/maintenance/alarm', { action => 'DEACTIVATE', %$_ })
                for @{ $small->ask('m1', '/v3/maintenance/alarm', { action => 'GET' })->{alarms} };
            eventually_ok($writes, 'until etcd has room for its key');
        }
        $t->stop;
    };
}
done_testing();
