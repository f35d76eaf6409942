# Members behind the HAProxy of `tanist config haproxy`: a planned stop refuses no login, and a cancel request reaches the member that has the session.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Wire;
use Digest::SHA qw(hmac_sha256);
use HTTP::Tiny;
use IPC::Run ();
use MIME::Base64 qw(decode_base64 encode_base64);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Test::More;

my ($haproxy) = grep { -x } map { "$_/haproxy" } split(/:/, $ENV{PATH}), '/usr/sbin';
plan skip_all => 'haproxy is not installed (make deps installs it)' if !$haproxy;
plan skip_all => EtcdCluster::missing()                             if EtcdCluster::missing();

sub free_port { return PostgreSQL::Test::Cluster::get_free_port() }

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 0, clients => ['192.0.2.0/24']);

# HAProxy runs on the hosts of the members, so proxy_protocol_from covers these.
sub member
{
    my ($name) = @_;
    my $t = Tanist->new(cluster => $c, name => $name, settings => { http => { port => free_port() } });
    $t->set('listen main', proxy_protocol_from => '127.0.0.0/8');
    $t->set('coordination', etcd => $etcd->urls, name => $name, address => '127.0.0.1:' . $t->port, patience => '60s');
    $t->start;
    return $t;
}
my ($by_login, $by_http, $stays, $unchecked) = map { member($_) } qw(by_login by_http stays unchecked);

sub http_port { my ($t) = @_; return $t->{sets}{http}{port} }

# Returns a connection to that member, as if through HAProxy.
sub as_proxy
{
    my ($t) = @_;
    my $w = Wire->open($t->host, $t->port);
    $w->send_raw("PROXY TCP4 192.0.2.7 10.0.0.1 56324 6432\r\n");
    return $w;
}

for my $t ($by_login, $by_http, $stays, $unchecked) {
    poll_until(sub { my $out = ($t->cli('status'))[1]; 4 == grep { $out =~ /^\s*$_\b.*\bfollowing\b/m } qw(by_login by_http stays unchecked) });
}

subtest 'a cancel request is passed on' => sub {
    my $w = as_proxy($by_login);
    $w->{user} = 'app';
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30(), user => 'app', database => 'app'));
    ok($w->login('app-secret'), 'a client logs in at one member');
    $w->send_message('Q', Wire::cstr('SELECT pg_sleep(30)'));
    poll_until(sub { $c->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) });
    my $cancel = as_proxy($stays);
    $cancel->send_raw(Wire::request(Wire::CANCEL_REQUEST(), pack('N', $w->{backend_pid}) . $w->{secret}));
    is($w->result->{error}{C}, '57014', 'its cancel request to another member ends its query');
    $w->terminate;
};

sub session_at
{
    my ($t, $user) = @_;
    my $w = as_proxy($t);
    $w->{user} = $user;
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30(), user => $user, database => 'app'));
    $w->login("$user-secret") or die "$user cannot log in\n";
    return $w;
}

subtest 'pg_cancel_backend() and pg_terminate_backend() reach another member' => sub {
    $c->sql('pg1', q(CREATE ROLE stranger LOGIN PASSWORD 'stranger-secret'));
    my ($target, $caller, $stranger) = (session_at($by_login, 'app'), session_at($stays, 'app'), session_at($stays, 'stranger'));
    my $pid = $target->{backend_pid};
    eventually_ok(sub { ($stranger->query("SELECT pg_terminate_backend($pid)")->{error}{C} // '') eq '42501' }, 'another role may not');

    my $cluster = 2_166_136_261;
    $cluster = ($cluster ^ $_) * 16_777_619 % 2**32 for unpack 'C*', 'prod';
    my $role     = $c->sql('pg1', q(SELECT 'app'::regrole::oid));
    my $unsigned = as_proxy($by_login);
    $unsigned->send_raw(Wire::request(Wire::CANCEL_REQUEST(), pack('NCNNx48', $pid + 2**31, 3, $cluster, $role)));
    $unsigned->result;
    is($target->value('SELECT 1'), 1, 'a signal with a wrong signature does nothing');

    my $keys   = $etcd->ask('m1', '/v3/kv/range', { key => encode_base64('/tanist/', ''), range_end => encode_base64('/tanist0', '') });
    my %secret = map { decode_base64($_->{value} // '') =~ /^member\ (\w+)\n .* ^note\.secret\ (\w+)/msx ? ($1 => $2) : () } @{ $keys->{kvs} };
    my $search = sub {
        my ($signed_for, $serial) = @_;
        my $key = pack 'CNNQ>Q>', 1, $cluster, 0, 7, $serial;
        my $w   = as_proxy($by_login);
        $w->send_raw(Wire::request(Wire::CANCEL_REQUEST(), pack('N', $pid + 2**31) . $key . hmac_sha256(pack('N', $pid) . $key, $secret{$signed_for})));
        $w->closed_in($TestEnv::timeout);
        return unpack('N', $w->{in}) // 'nothing';
    };
    is($search->('stays',    1), 'nothing', 'nor does one that was signed for another member');
    is($search->('by_login', 1), $role,     'a signed request is answered');
    is($search->('by_login', 1), 'nothing', 'only once');
    is($search->('by_login', 2), $role,     'and the next one again');

    $target->send_message('Q', Wire::cstr('SELECT pg_sleep(30)'));
    poll_until(sub { $c->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) });
    is($caller->value("SELECT pg_cancel_backend($pid)"),    't',     'the same role may cancel');
    is($target->result->{error}{C},                         '57014', 'which ends the query');
    is($caller->value("SELECT pg_terminate_backend($pid)"), 't',     'and terminate');
    is($target->result->{error}{C},                         '57P01', 'which ends the session');
    is($caller->value("SELECT pg_terminate_backend($pid)"), 'f',     'so that no session has the id');
    $_->terminate for $caller, $stranger;
};

subtest 'a member that no balancer checks' => sub {
    $unchecked->stop;
    is(scalar $unchecked->events('daemon.stop.announced'), 0, 'stops without a delay');
};

# ---- HAProxy: one port for each kind of check ----

my ($recipe) = ($stays->cli('config', 'haproxy'))[1] =~ /^listen tanist\n((?: .*\n)+)/m or die "tanist prints no file for HAProxy\n";
$recipe =~ s/^ +(?:bind|server) .*\n//mg;
my $http_recipe = $recipe =~ s/option pgsql-check .*/option httpchk GET \/readyz/r =~ s/ check-send-proxy//r;
my %front = ('pgsql-check' => free_port(), readyz => free_port());
my $stats = free_port();
my $cfg   = $stays->dir . '/haproxy.cfg';
append_to_file($cfg, "defaults\n" . join('', map { "    timeout $_ 60s\n" } qw(connect client server check)));
append_to_file($cfg, "listen stats\n    bind 127.0.0.1:$stats\n    mode http\n    stats uri /\n");
append_to_file($cfg, "listen login\n    bind 127.0.0.1:$front{'pgsql-check'}\n$recipe");
append_to_file($cfg, "    server $_->{name} 127.0.0.1:$_->{port}\n") for $by_login, $stays;
append_to_file($cfg, "listen http\n    bind 127.0.0.1:$front{readyz}\n$http_recipe");
append_to_file($cfg, "    server $_->{name} 127.0.0.1:$_->{port} port " . http_port($_) . "\n") for $by_http, $stays;
my $balancer = IPC::Run::start([ 'setpriv', '--pdeathsig', 'KILL', $haproxy, '-db', '-f', $cfg ], '<', \undef, '>&', "$cfg.log");

# Returns the number of servers whose last check has succeeded.
sub checked { return scalar(() = HTTP::Tiny->new->get("http://127.0.0.1:$stats/;csv")->{content} =~ /,UP,.*L7OK/g) }
eventually_ok(sub { checked() == 4 }, 'HAProxy has checked every member') or BAIL_OUT(slurp_file("$cfg.log"));

subtest 'a planned stop' => sub {
    my (%refused, $logins);
    kill TERM => $_->pid for $by_login, $by_http;
    # Until HAProxy has taken both out; a session that is open at the very end of the stop gets 57P01.
    poll_until(
        sub {
            for my $kind ((keys %front) x 2) {
                my $w = Wire->connect(port => $front{$kind}, user => 'app', password => 'app-secret', fail_ok => 1);
                $w->{error} ? push @{ $refused{$kind} }, $w->{error}{M} : $w->terminate;
                $logins++;
            }
            return 2 == grep { /^\w+,by_(?:login|http),.*,DOWN,/ } split /\n/, HTTP::Tiny->new->get("http://127.0.0.1:$stats/;csv")->{content};
        });
    note("$logins logins");
    is_deeply($refused{$_}, undef, "$_: no login is refused") or diag(explain($refused{$_})) for sort keys %front;
    for my $t ($by_login, $by_http) {
        ok($t->find_event('daemon.stop.announced'), "$t->{name} has failed its check first");
        is($t->wait_exit, 0, "$t->{name} ends");
    }
};

subtest 'the last member' => sub {
    poll_until(sub { ($stays->cli('status'))[1] !~ /^\s*(?:by_login|by_http|unchecked)\b.*\b(?:following|draining|behind|silent)\b/m });
    $stays->stop;
    is(scalar $stays->events('daemon.stop.announced'), 0, 'stops without a delay, although HAProxy checks it');
};
$balancer->kill_kill;
done_testing();
