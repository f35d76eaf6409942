# Without etcd, a cancel request that reaches another tanist is passed on to the peers that the primary shows.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use IO::Socket::INET;
use Tanist;
use TanistCluster;
use TlsWire;
use Wire;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $PASSED_ON = 1 << 31;
my $dir = PostgreSQL::Test::Utils::tempdir_short();
TlsWire::self_signed("$dir/tls");
my $c = TanistCluster->new(replicas => 1);
$c->node('pg1')->append_conf('pg_hba.conf', 'host all all 127.0.0.7/32 scram-sha-256');
$c->node('pg1')->reload;

sub tanist
{
    my (%more) = @_;
    my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'follow' }, %more });
    $t->start;
    return $t;
}

# Returns when each of n tanists has taken the answer of a peer query that began after the call.
sub wait_peer_queries
{
    my ($n) = @_;
    for (1, 2) {
        my $now = $c->sql('pg1', 'SELECT clock_timestamp()');
        $c->poll_sql('pg1', "SELECT count(*) = $n FROM pg_stat_activity WHERE application_name ~ '^tanist-peer [0-9a-f]{16} ' AND query_start > '$now' AND state = 'idle'");
    }
    return;
}

my $marks = 0;

sub sleeps_on
{
    my ($node, $w) = @_;
    my $mark = 'sleeper' . ++$marks;
    $w->send_message('Q', Wire::cstr('/* tanist: ' . ($node eq 'pg1' ? 'primary' : 'replica') . " */ SELECT pg_sleep(600) AS $mark"));
    $c->poll_sql($node, "SELECT count(*) = 1 FROM pg_stat_activity WHERE query ~ '$mark\$' AND wait_event = 'PgSleep'");
    return $w;
}

# Returns when that tanist has closed the connection.
sub cancel_at
{
    my ($t, $w, %o) = @_;
    local $w->{port} = $t->port;
    return $w->cancel(%o);
}

sub cancels
{
    my ($t, $w, $name) = @_;
    cancel_at($t, $w);
    return is($w->result->{error}{C}, '57014', $name);
}

# A session of that role from 127.0.0.7 claims to be a peer. Its listeners, there and at 127.0.0.1, never answer.
sub claimant
{
    my ($user) = @_;
    my $port = PostgreSQL::Test::Cluster::get_free_port();
    my %listeners = map { $_ => IO::Socket::INET->new(LocalAddr => "127.0.0.$_", LocalPort => $port, Listen => 8, Blocking => 0) // die "listen: $!\n" } 1, 7;
    my $w = Wire->connect(from => '127.0.0.7', port => $c->node('pg1')->port, database => 'app', user => $user, password => "$user-secret",
        parameters => { application_name => "tanist-peer $user $port shared" });
    return { session => $w, %listeners };
}

sub received
{
    my ($listener) = @_;
    my @requests;
    while (my $s = $listener->accept) {
        local $/ = undef;
        push @requests, unpack 'H*', scalar <$s>;
    }
    return \@requests;
}

my $one = tanist();

subtest 'no peer' => sub {
    my $w = sleeps_on('pg1', $one->wire);
    ok(cancel_at($one, $w, secret => 'none'), 'a request with an unknown key ends');
    cancels($one, $w, 'its own key works');
};

subtest 'who gets a request' => sub {
    my ($plain, $monitor) = map { claimant($_) } qw(app tanist);
    wait_peer_queries(1);
    my $w = $one->wire;
    ok(cancel_at($one, $w, pid => 4711 | $PASSED_ON), 'a request that was passed on ends');
    ok(cancel_at($one, $w),                           'so does one for its own session');
    is_deeply(received($monitor->{7}), [], 'neither is passed on');
    ok(cancel_at($one, $w, pid => 4711, secret => 'abcd'), 'a request ends although a peer is silent');
    is_deeply(received($monitor->{7}), [ unpack 'H*', Wire::request(Wire::CANCEL_REQUEST(), pack('N', 4711 | $PASSED_ON) . 'abcd') ],
        "the address of the monitoring role's session gets it once");
    is_deeply(received($monitor->{1}), [], 'another address does not');
    is_deeply(received($plain->{$_}),  [], "the claim of another role gets nothing at 127.0.0.$_") for 1, 7;
    $_->{session}->terminate for $plain, $monitor;
};

# Its first listener expects a PROXY header, and its second one demands TLS.
my $two = tanist(
    tanist        => { stop_delay => '600s' },
    'listen a'    => { port => PostgreSQL::Test::Cluster::get_free_port(), proxy_protocol_from => '127.0.0.1' },
    'listen main' => { tls => 'require', tls_cert_file => "$dir/tls.crt", tls_key_file => "$dir/tls.key" });

sub tls_session
{
    my $w = TlsWire->handshake($two->port);
    $w->log_in(user => 'app', mechanism => 'SCRAM-SHA-256', gs2 => 'n,,') eq 'ok' or die "no login\n";
    return $w;
}

subtest 'one peer' => sub {
    wait_peer_queries(2);
    cancels($one, sleeps_on('pg1', tls_session()), 'to a tanist that requires TLS');
    cancels($two, sleeps_on('pg2', $one->wire),    'from it, for a read on a replica');
};

my $three = tanist(tanist => { workers => 3, stop_timeout => '600s' }, 'pool *' => { pool_mode => 'session', backend_pid => 'server' });

subtest 'several peers' => sub {
    wait_peer_queries(3);
    my @all = map { sleeps_on('pg1', $_) } $one->wire, tls_session(), $three->wire;
    cancel_at($_, $all[0], secret => 'none') for $one, $two, $three;
    cancels($three, $all[0], 'a session of the first');
    is($c->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')), 2, 'the others go on');
    cancels($three, $all[1], 'one of the second');
    cancels($one,   $all[2], "one of the third, whose key has its backend's process id");
};

subtest 'the owner is stopping' => sub {
    my ($delayed, $draining) = map { sleeps_on('pg1', $_) } tls_session(), $three->wire;
    kill TERM => $_->pid for $two, $three;
    $two->wait_for_event('daemon.stop.announced');
    $three->wait_for_event('daemon.leaving');
    cancels($one, $delayed,  'during stop_delay');
    cancels($one, $draining, 'during stop_timeout');
    $three->stop;
};

subtest 'there is no primary' => sub {
    my $w = sleeps_on('pg2', tls_session());
    $c->stop('pg1', 'immediate');
    $one->wait_for_event('node.down', 0, node => 'pg1');
    cancels($one, $w, 'the peers that it showed last get the request');
};

$_->stop(signal => 'INT') for $one, $two;
done_testing();
