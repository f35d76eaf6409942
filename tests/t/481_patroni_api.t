# What the answers of Patroni's REST API do to writes. The API is played by this test; 482_patroni.t has the real one.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use TestEnv qw(eventually_ok poll_until);
use IO::Socket::INET;
use POSIX ();
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 1);
Load->prepare($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { drain_timeout => '100s' } });
my $dir = $t->dir;
my $identifier = $c->sql('pg1', 'SELECT system_identifier FROM pg_control_system()');
my (%pids, %ports);

# Answers GET /leader with the file of the node; with nothing while that is empty.
sub start_api
{
    my ($name) = @_;
    my $listener = IO::Socket::INET->new(LocalAddr => '127.0.0.1', LocalPort => $ports{$name}, Listen => 16, ReuseAddr => 1) or die "listen: $!\n";
    return if $pids{$name} = fork() // die "fork: $!\n";
    local @SIG{qw(ALRM PIPE)} = qw(DEFAULT IGNORE);
    alarm $TestEnv::test_max;
    my @silent;
    while (my $peer = $listener->accept) {
        sysread $peer, my $request, 4096;
        my $answer = $request =~ m{^GET /leader } ? slurp_file("$dir/$name.answer")
            : $request =~ m{^GET /config } ? qq(HTTP/1.0 200 OK\r\n\r\n{"ttl": "4", "loop_wait": 1})
            : "HTTP/1.0 404 Not Found\r\n\r\n";
        $answer ? print {$peer} $answer : push @silent, $peer;
    }
    POSIX::_exit(0);
}

sub stop_api { my ($name) = @_; my $pid = delete $pids{$name}; kill 'KILL', $pid; return waitpid $pid, 0 }
END { local $? = $?; stop_api($_) for keys %pids }

sub answer
{
    my ($name, $status, $body) = @_;
    append_to_file("$dir/$name.new", $status ? "HTTP/1.0 $status X\r\n\r\n$body" : '');
    return rename "$dir/$name.new", "$dir/$name.answer" || die "rename: $!\n";
}

sub body { my ($id) = @_; return sprintf '{"database_system_identifier": "%s", "patroni": {"scope": "test"}}', $id // $identifier }
sub cluster_row { return ($t->console('SHOW CLUSTERS'))[0] }
sub writer { return cluster_row()->{writer} // '' }
sub wait_state { my ($name, $state) = @_; return poll_until(sub { grep { $_->{node} eq $name && $_->{patroni} eq $state } $t->console('SHOW NODES') }) }
sub insert { my ($key) = @_; return "INSERT INTO load.rows VALUES ('$key', 1)" }

for my $url (qw(http://127.0.0.1:1/leader http://localhost 127.0.0.1:1 http://:1)) {
    $t->set('node pg1', patroni => $url)->write_conf;
    like(join('', ($t->cli('check'))[ 1, 2 ]), qr/patroni.*must be a URL with a port/, "check refuses $url");
}

answer($_, 503, body()) for $c->names;
for my $name ($c->names) {
    $ports{$name} = PostgreSQL::Test::Cluster::get_free_port();
    start_api($name);
    $t->set("node $name", patroni => "http://127.0.0.1:$ports{$name}/");
}
$t->start(topology => 0);

subtest 'a primary that is not the leader' => sub {
    $t->wait_for_event('decide.verdict', 0, verdict => 'not-leader');
    is(cluster_row()->{mode}, 'follow', 'the URL of a Patroni makes tanist follow');
    is(scalar $t->events('epoch.published', 0, writer => 'pg1'), 0, 'it has not been the writer for a moment');
    my ($rc, $out) = $t->cli('status');
    isnt($rc, 0, 'status fails');
    like($out, qr/^pg1 .*\n\s+is not the leader, according to its Patroni/m, 'status says why');
    answer('pg1', 200, body());
    is(($t->psql('app', insert('first')))[0], 0, 'it takes writes when it is the leader');
};

subtest 'answers that prove nothing' => sub {
    my $mark = $t->log_offset;
    for ([ 'no answer', 'silent', 0 ], [ 'another cluster', 'foreign', 503, body(1) ], [ 'the error page of a proxy', 'silent', 503, '<html>' ]) {
        my ($name, $state, @answer) = @$_;
        answer('pg1', @answer);
        wait_state('pg1', $state);
        is(($t->psql('app', insert($name)))[0], 0, "$name: writes go on");
    }
    like(($t->cli('status'))[1], qr/Patroni: silent/, 'status shows the silence');
    is(scalar $t->events('epoch.published', $mark, writer => 'none'), 0, 'no write was held');
    answer('pg1', 200, body());
    wait_state('pg1', 'leader');
};

subtest 'the API of the leader refuses, but its lease is renewed' => sub {
    my $mark = $t->log_offset;
    stop_api('pg1');
    like($t->wait_for_event('patroni.verdict', $mark)->{msg}, qr/has no running Patroni/, 'writes are held while the lease could expire');
    is(($t->psql('app', insert('held')))[0], 0, 'they go on when it has not expired');
    start_api('pg1');
    wait_state('pg1', 'leader');
};

subtest 'an API with TLS' => sub {
    my $port = PostgreSQL::Test::Cluster::get_free_port();
    my @files = ("$dir/api.crt", "$dir/api.key");
    system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -out), $files[0], '-keyout', $files[1]);
    append_to_file("$dir/leader", "HTTP/1.0 503 X\r\nContent-Length: " . length(body()) . "\r\n\r\n" . body());
    if (!($pids{tls} = fork() // die "fork: $!\n")) {
        chdir $dir;
        { exec qw(setpriv --pdeathsig KILL openssl s_server -quiet -HTTP -accept), "127.0.0.1:$port", '-cert', $files[0], '-key', $files[1] }
        POSIX::_exit(127);
    }
    poll_until(sub { IO::Socket::INET->new("127.0.0.1:$port") });
    $t->set('node pg2', patroni => "https://localhost:$port")->reload;
    ok(wait_state('pg2', 'silent'), 'a certificate of an unknown authority is not trusted');
    $t->set('cluster prod', patroni_ca_file => $files[0])->reload;
    ok(wait_state('pg2', 'not-leader'), 'it is with patroni_ca_file');
    $t->set('node pg2', patroni => "http://127.0.0.1:$ports{pg2}")->reload;
};

subtest 'another node becomes the leader' => sub {
    my $open = $t->wire;
    $open->query($_) for 'BEGIN', insert('open');
    answer('pg2', 200, body());
    eventually_ok(sub { writer() eq '' }, 'writes are held before the promotion, although the old leader has not noticed');
    $c->promote('pg2');
    eventually_ok(sub { writer() eq 'pg2' }, 'the new leader is the writer without a wait for the open transaction');
    is($open->query('COMMIT')->{error}{C}, '08006', 'the transaction on the old primary does not commit');
};

$t->stop;
done_testing();
