# Connections that go silent without a reset, as after a power loss or behind a firewall. The test runs in a network
# namespace of its own, because only its administrator may filter a TCP socket. Load this before every other module of the tests.
#
#   Silence::begin($w->{socket});                  # the socket drops every packet that arrives
#   Silence::end($w->{socket});
#   my %socket_at = Silence::sockets_of($t);       # copies of a daemon's TCP sockets, by "own port>peer's port"
#   my @kept = Silence::lose_host($t, $port);      # kills a daemon, whose connections stay silent while @kept exists
#
# A copy keeps its connection open after the daemon's end. Only a daemon with core_dumps = on allows copies.
package Silence;

use strict;
use warnings;
use Socket qw(AF_INET SOL_SOCKET SO_KEEPALIVE sockaddr_family unpack_sockaddr_in);

use constant { ATTACH_FILTER => 26, DETACH_FILTER => 27, PIDFD_OPEN => 434, PIDFD_GETFD => 438 };

# The program has one instruction, which returns 0 bytes of the packet.
my $drop_all = pack 'SCCL', 6, 0, 0, 0;

sub import
{
    # As root, this starts the test again as another user.
    require TestEnv if $> == 0;
    if ($ENV{SILENCE_ENTERED}++) {
        system(qw(ip link set lo up)) == 0 or die "ip link: $?\n";
        return;
    }
    if (system('unshare -Urn true 2>/dev/null') != 0) {
        print "1..0 # SKIP this user may not make namespaces\n";
        exit 0;
    }
    exec qw(unshare -U --map-current-user --keep-caps -n setpriv), (map { "--$_-caps=-all,+net_admin" } qw(inh ambient)), $^X, $0, @ARGV;
    die "unshare: $!\n";
}

sub begin
{
    setsockopt $_, SOL_SOCKET, ATTACH_FILTER, pack('S x![P] P', 1, $drop_all) or die "attach a filter: $!\n" for @_;
}

sub end
{
    setsockopt $_, SOL_SOCKET, DETACH_FILTER, 0 or die "detach a filter: $!\n" for @_;
}

sub _handle
{
    my ($fd) = @_;
    return if $fd < 0;
    open my $handle, '+<&=', $fd or die "open descriptor $fd: $!\n";
    return $handle;
}

sub sockets_of
{
    my ($t) = @_;
    my $process = _handle(syscall PIDFD_OPEN, 0 + $t->pid, 0) or die "pidfd_open: $!\n";
    my %socket_at;
    for my $link (grep { (readlink // '') =~ /^socket:/ } glob '/proc/' . $t->pid . '/fd/*') {
        my ($n) = $link =~ /(\d+)$/;
        my $copy = _handle(syscall PIDFD_GETFD, fileno $process, 0 + $n, 0);
        die "pidfd_getfd: $!\n" if !$copy && !$!{EBADF};
        my $peer = $copy && getpeername $copy;
        next unless $peer && sockaddr_family($peer) == AF_INET;
        $socket_at{ join '>', map { (unpack_sockaddr_in($_))[0] } getsockname $copy, $peer } = $copy;
    }
    return %socket_at;
}

# Returns true if no socket of a server with this port waits for an acknowledgement from one of those ports.
sub all_acknowledged
{
    my ($port, @peers) = @_;
    open my $table, '<', '/proc/net/tcp' or die "/proc/net/tcp: $!\n";
    my %wanted = map { sprintf('%04X %04X', $port, $_) => 1 } @peers;
    return !grep { /^\s*\d+: \w+:(\w+) \w+:(\w+) \w+ (\w+):/ && $wanted{"$1 $2"} && hex $3 } <$table>;
}

# Waits until the server with this port has nothing in flight. The sockets send no probes, because the kernel follows the last one with
# a reset, which a lost host cannot send.
sub lose_host
{
    my ($t, $port) = @_;
    TestEnv::suspend($t->pid);
    my %sockets = sockets_of($t);
    TestEnv::poll_until(sub { all_acknowledged($port, map { /^(\d+)>$port$/ } keys %sockets) });
    setsockopt $_, SOL_SOCKET, SO_KEEPALIVE, 0 or die "SO_KEEPALIVE: $!\n" for values %sockets;
    begin(values %sockets);
    $t->kill9;
    return values %sockets;
}

1;
