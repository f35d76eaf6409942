# Sockets that systemd holds: a client that comes during a stop waits for the next process. This test holds them, as systemd would.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Fcntl qw(F_SETFD);
use IO::Socket::INET;
use IO::Socket::UNIX;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $c   = TanistCluster->new(replicas => 0);
my $dir = PostgreSQL::Test::Utils::tempdir_short();
my $own = PostgreSQL::Test::Cluster::get_free_port();
my $t   = Tanist->new(cluster => $c, settings => { tanist => { unix_socket_dir => $dir }, 'listen own' => { port => $own } });

my $path = "$dir/.s.PGSQL." . $t->port;
my $tcp  = IO::Socket::INET->new(LocalAddr => $t->host, LocalPort => $t->port, Listen => 16, ReuseAddr => 1) or die "listen: $!\n";
my $unix = IO::Socket::UNIX->new(Local => $path, Listen => 16) or die "$path: $!\n";

sub start_with_sockets
{
    my @fds = map { fileno $_ } $tcp, $unix;
    fcntl $_, F_SETFD, 0 or die "fcntl: $!\n" for $tcp, $unix;
    local $t->{run} = [ 'bash', '-c', qq(exec 103<&$fds[0] 104<&$fds[1] $fds[0]<&- $fds[1]<&-; LISTEN_FDS=2 LISTEN_PID=\$\$ exec "\$@" 3<&103 4<&104), '-' ];
    $t->start;
    fcntl $_, F_SETFD, 1 or die "fcntl: $!\n" for $tcp, $unix;
    return;
}

sub stop_and_start
{
    my $busy = $t->wire;
    $busy->query('BEGIN');
    my $idle = $t->wire;
    kill TERM => $t->pid;
    is(Wire::fields($idle->read_message->[1])->{C}, '57P01', 'the stop has begun');
    # The manager tells one worker after the other, and answers this command when it has told all.
    $t->cli('status');
    my $new = Wire->open($t->host, $t->port);
    $new->{user} = 'app';
    $new->send_raw(Wire::startup_packet(Wire::PROTOCOL_30(), user => 'app', database => 'app'));
    is($t->wire('app', port => $own, fail_ok => 1)->{error}{C}, '57P03', 'a port of tanist itself refuses logins');
    is($busy->query('COMMIT')->{tags}[0], 'COMMIT', 'the open transaction ends well');
    is($t->wait_exit, 0, 'the process ends');
    ok(-S $path, 'the file of the Unix socket stays');
    start_with_sockets();
    ok($new->login('app-secret'), 'the next process logs in the client that came during the stop') or diag($new->{error}{M});
    is($t->safe_psql('app', 'SELECT 1', host => $dir), 1, 'the Unix socket serves');
    return;
}

start_with_sockets();
subtest 'the process that systemd started' => \&stop_and_start;
is($t->ended($t->takeover), 0, 'a new process takes over');
subtest 'a process that took over' => \&stop_and_start;
$t->stop;
done_testing();
