# Health checks: of tanist, of nodes and of clusters; HAProxy with the checks that are written for Patroni, in front of real nodes.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Http;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;
use JSON::PP;

sub free_port { return PostgreSQL::Test::Cluster::get_free_port() }

my $c = TanistCluster->new(replicas => 2);
my $port = free_port();
my $t = Tanist->new(cluster => $c, settings => { http => { port => $port } });
$t->start;
my $h = Http->new(port => $port);

sub status { my ($path, %o) = @_; return $h->get($path, %o)->{status} }

sub statuses
{
    my ($check) = @_;
    return join ' ', map { status("/nodes/$_/$check") } $c->names;
}

# ---- tanist itself ----

eventually_ok(sub { status('/readyz') == 200 }, '/readyz');
is(status('/livez'), 200, '/livez');
is($h->request('HEAD', '/livez')->{status}, 200, 'HEAD');

# A thread that stands still. The kernel can stop a single one for a debugger; the numbers are those of Linux on this machine.
SKIP: {
    skip 'only written for x86-64', 4 if (POSIX::uname())[4] ne 'x86_64';
    my ($PTRACE, $ATTACH, $DETACH, $WALL) = (101, 16, 17, 0x40000000);
    my $impatient = Http->new(port => $port, ua => HTTP::Tiny->new(timeout => 1));
    my ($worker) = grep { slurp_file("/proc/$t->{pid}/task/$_/comm") =~ /^worker/ } map { /(\d+)$/ } glob "/proc/$t->{pid}/task/*";
    ok($worker, 'a worker thread');
    $worker += 0;    # a string would be passed by its address
    skip 'no debugger may stop it here', 3 if syscall($PTRACE, $ATTACH, $worker, 0, 0) != 0;
    waitpid $worker, $WALL;
    eventually_ok(sub { $impatient->get('/livez')->{status} == 503 }, '/livez finds out that a worker hangs');
    is($h->get('/readyz')->{status}, 200, 'while the rest goes on');
    syscall($PTRACE, $DETACH, $worker, 0, 0);
    eventually_ok(sub { $impatient->get('/livez')->{status} == 200 }, 'and that it goes on');
}

# ---- Nodes ----

eventually_ok(sub { statuses('replica') eq '503 200 200' }, 'two replicas') or diag(statuses('replica'));
is(statuses($_), '200 503 503', "/nodes/NAME/$_") for qw(primary leader master read-write);
is(statuses($_), '200 200 200', "/nodes/NAME/$_") for qw(read-only health patroni);
is(status('/nodes/pg9/primary'), 404, 'an unknown node');
is(status('/nodes/pg1/nothing'), 404, 'an unknown check');
is(status('/nodes/pg1'), 404, 'no check');
for my $method (qw(HEAD OPTIONS)) {
    is($h->request($method, '/nodes/pg1/primary')->{status}, 200, "$method");
    my $r = $h->request($method, '/nodes/pg2/primary');
    is("$r->{status} $r->{content}", '503 ', "$method: the status alone");
}
my $pg2 = $h->get('/nodes/pg2/replica')->{json};
is("$pg2->{state} $pg2->{role} $pg2->{replication_state}", 'running replica streaming', 'the fields of Patroni');
like($pg2->{server_version}, qr/^\d{6}$/, 'the version as a number');
cmp_ok($pg2->{xlog}{replayed_location}, '>', 0, 'the position, too');
is("$pg2->{patroni}{scope} $pg2->{patroni}{name}", 'prod pg2', 'and who it is');

# ---- The cluster as clients of tanist have it ----

is(status("/$_"), 200, "/$_") for '', qw(primary leader master read-write replica read-only health patroni replica?lag=16MB);
is(status('/primary?cluster=prod'), 200, 'a cluster by name');
is(status('/primary?cluster=other'), 404, 'and none of that name');
is($h->get('/primary')->{json}{patroni}{name}, 'pg1', 'it says which node');
my $cluster = $h->get('/cluster', token => Http::token_of($t))->{json};
is($cluster->{scope}, 'prod', '/cluster');
is_deeply([ map { "$_->{name} $_->{role} $_->{state}" } @{ $cluster->{members} } ],
    [ 'pg1 leader running', 'pg2 replica streaming', 'pg3 replica streaming' ], 'has the members');
is($h->get(($cluster->{members}[1]{api_url} =~ m{^http://[^/]+(/.*)})[0])->{json}{patroni}{name}, 'pg2', 'with an address for each');
ok(!exists $cluster->{pause}, 'no pause');
is(($t->cli('maintenance', 'on'))[0], 0, 'maintenance');
is($h->get('/cluster', token => Http::token_of($t))->{json}{pause}, JSON::PP::true, 'is a pause');
is(($t->cli('maintenance', 'off'))[0], 0, 'which ends');

# ---- Lag ----

$c->pause_replay('pg2');
$c->node('pg1')->safe_psql('postgres', 'CREATE TABLE behind AS SELECT generate_series(1, 100000)');
eventually_ok(sub { statuses('replica?lag=1MB') eq '503 503 200' }, 'a replica that lags by more than the limit') or diag(statuses('replica?lag=1MB'));
is(status('/nodes/pg2/replica?lag=1048576'), 503, 'in bytes');
is(status('/nodes/pg2/replica?lag=1GB'), 200, 'by less');
is(status('/nodes/pg2/replica'), 200, 'without a limit');
is(status('/nodes/pg2/replica?lag=much'), 400, 'a limit that is none');
$c->resume_replay('pg2');
eventually_ok(sub { statuses('replica?lag=1MB') eq '503 200 200' }, 'it caught up');
is(($t->cli('drain', 'pg2'))[0], 0, 'a drained one');
is(statuses('replica'), '503 503 200', 'gets nothing');
is(($t->cli('undrain', 'pg2'))[0], 0, 'and back');

# ---- Browsers ----

my $page = $h->get('/', headers => { Accept => 'text/html,*/*' });
like($page->{content}, qr/<title>tanist/, 'a browser gets a page');
like($page->{headers}{'content-security-policy'}, qr/default-src 'none'.*script-src 'self'/, 'that loads nothing from elsewhere');
is(status('/', headers => { Accept => 'text/html', 'If-None-Match' => $page->{headers}{etag} }), 304, 'once');
$t->set('http', reading => 'token', token_file => $t->dir . '/token');
system_or_bail('sh', '-c', 'umask 077; echo 0123456789abcdef >' . $t->dir . '/token');
is(($t->reload)[0], 0, 'reading needs the token');
my $r = $h->get('/primary');
is("$r->{status} $r->{content}", '200 ', 'health checks do not, but they only get the status');
is(status('/cluster'), 401, 'a list of nodes is more than that');

# ---- HAProxy in front of the nodes ----

my ($haproxy) = grep { -x } map { "$_/haproxy" } split(/:/, $ENV{PATH}), '/usr/sbin';
if (!$haproxy) {
    diag('haproxy is not installed (make deps installs it)');
    done_testing();
    exit;
}

# One tanist beside each node, as Patroni would be: the plain paths are about that node.
my %beside = (pg1 => $port);
$t->set('http', node => 'pg1', reading => 'open');
is(($t->reload)[0], 0, 'tanist beside pg1');
for my $n (qw(pg2 pg3)) {
    $beside{$n} = free_port();
    Tanist->new(cluster => $c, name => "beside-$n", settings => { http => { port => $beside{$n}, node => $n }, failover => { mode => 'follow' } })->start;
}
is($h->get('/replica')->{status}, 503, 'a primary is no replica');
is(Http->new(port => $beside{pg3})->get('/replica')->{status}, 200, 'but pg3 is');

my %at = map { $_ => free_port() } qw(default primary replica one_primary one_replica);
my $check = 'default-server inter 100ms fall 2 rise 1 on-marked-down shutdown-sessions';
my $servers = join '', map { "    server $_ 127.0.0.1:" . $c->node($_)->port . " check port $beside{$_}\n" } $c->names;
my $one = join '', map { "    server $_ 127.0.0.1:" . $c->node($_)->port . " check port $port\n" } $c->names;
my $conf = $t->dir . '/haproxy.cfg';
open my $out, '>', $conf or die "$conf: $!\n";
print $out <<"EOF";
global
    maxconn 100
defaults
    mode tcp
    retries 2
    timeout client 30m
    timeout connect 4s
    timeout server 30m
    timeout check 5s
listen default
    bind 127.0.0.1:$at{default}
    option httpchk
    http-check expect status 200
    $check
$servers
listen primary
    bind 127.0.0.1:$at{primary}
    option httpchk OPTIONS /primary
    http-check expect status 200
    $check
$servers
listen replica
    bind 127.0.0.1:$at{replica}
    option httpchk GET /replica?lag=16MB
    http-check expect status 200
    $check
$servers
# One tanist for all nodes.
listen one_primary
    bind 127.0.0.1:$at{one_primary}
    option httpchk
    http-check send meth OPTIONS uri-lf /nodes/%[srv_name]/primary
    http-check expect status 200
    $check
$one
listen one_replica
    bind 127.0.0.1:$at{one_replica}
    option httpchk
    http-check send meth OPTIONS uri-lf /nodes/%[srv_name]/replica?lag=16MB
    http-check expect status 200
    $check
$one
EOF
close $out;
my $log = $t->dir . '/haproxy.log';
my $pid = fork() // die "fork: $!\n";
if ($pid == 0) {
    open STDOUT, '>', $log;
    open STDERR, '>&', \*STDOUT;
    exec 'setpriv', '--pdeathsig', 'TERM', $haproxy, '-db', '-f', $conf or POSIX::_exit(127);
}

# The ports of the nodes that a listener of HAProxy leads to, in some connections.
sub reached
{
    my ($listener) = @_;
    my %ports;
    for (1 .. 4) {
        my ($rc, $port) = $t->psql('postgres', 'SELECT inet_server_port()', port => $at{$listener});
        $ports{ $rc ? 'none' : $port }++;
    }
    return join ' ', sort keys %ports;
}

sub ports { return join ' ', sort map { $c->node($_)->port } @_ }

sub reaches
{
    my ($primary, @replicas) = @_;
    for my $listener (qw(default primary one_primary)) {
        eventually_ok(sub { reached($listener) eq ports($primary) }, "$listener leads to $primary") or diag(reached($listener), slurp_file($log));
    }
    for my $listener (qw(replica one_replica)) {
        eventually_ok(sub { reached($listener) eq ports(@replicas) }, "$listener leads to @replicas") or diag(reached($listener));
    }
}

reaches('pg1', 'pg2', 'pg3');
$t->wait_ready;
is(($t->cli('switchover', '--to', 'pg3', '--yes'))[0], 0, 'a switchover');
reaches('pg3', 'pg2');
is($h->get('/replica')->{status}, 503, 'the old primary is fenced, so nobody reads there') or diag($h->get('/replica')->{content});
kill 'TERM', $pid;
waitpid $pid, 0;
done_testing();
