# A remote shell over TCP, which stands in for ssh and sshd between the hosts of tests/chaos/power. It has no login, so it may listen
# only in their namespaces.
#
#   PowerShell::serve();
#   my $status = PowerShell::call($address, 'a line for bash', input => \*STDIN, 1 => sub { ... }, 2 => sub { ... });
#
# The caller sends the line, and then the command's input. The answer is frames of a letter, a length and bytes: 1 and 2 are the two
# outputs, and x is the exit status. As with node_command's options for ssh, the status is 255 if the host does not accept the
# connection within 5 s, or is silent for 10 s.
package PowerShell;

use strict;
use warnings;
use IO::Select ();
use POSIX ();
use Socket qw(:DEFAULT IPPROTO_TCP TCP_KEEPIDLE TCP_KEEPINTVL TCP_NODELAY TCP_USER_TIMEOUT);

my ($PORT, $UNREACHABLE, $CHUNK) = (2200, 255, 65536);

sub _send
{
    my ($socket, $bytes) = @_;
    while (length $bytes) {
        my $n = send($socket, $bytes, Socket::MSG_NOSIGNAL()) // return 0;
        substr $bytes, 0, $n, '';
    }
    return 1;
}

sub _send_frame { my ($socket, $letter, $bytes) = @_; return _send($socket, pack 'a N/a', $letter, $bytes) }

sub _receive
{
    my ($socket, $n) = @_;
    my $bytes = '';
    while (length $bytes < $n) {
        sysread $socket, $bytes, $n - length $bytes, length $bytes or return;
    }
    return $bytes;
}

# Returns the letter and the bytes, or nothing if the connection has ended.
sub _receive_frame
{
    my ($socket) = @_;
    my ($letter, $length) = unpack 'a N', _receive($socket, 5) // return;
    return ($letter, _receive($socket, $length) // return);
}

sub _serve_one
{
    my ($socket) = @_;
    local $SIG{CHLD} = 'DEFAULT';
    setsockopt $socket, IPPROTO_TCP, TCP_NODELAY, 1;
    my (undef, $line) = _receive_frame($socket) or return;
    pipe my $out, my $to_out or die "pipe: $!\n";
    pipe my $err, my $to_err or die "pipe: $!\n";
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        POSIX::setsid();
        POSIX::dup2(fileno $_->[0], $_->[1]) for [ $socket, 0 ], [ $to_out, 1 ], [ $to_err, 2 ];
        exec 'bash', '--norc', '-c', $line or POSIX::_exit(127);
    }
    close $_ for $to_out, $to_err;
    my $outputs = IO::Select->new($out, $err);
    while ($outputs->count) {
        for my $pipe ($outputs->can_read) {
            my $bytes;
            sysread($pipe, $bytes, $CHUNK) ? _send_frame($socket, $pipe == $out ? 1 : 2, $bytes) : $outputs->remove($pipe);
        }
    }
    waitpid $pid, 0;
    _send_frame($socket, 'x', $? & 127 ? $UNREACHABLE : $? >> 8);
    # Closing with unread input would reset the connection, and the caller could miss the status.
    my $unread;
    1 while sysread $socket, $unread, $CHUNK;
    return;
}

# Calls `$ready` when it listens, and never returns. It also reaps orphans, as the first process of a host must.
sub serve
{
    my ($ready) = @_;
    socket my $listener, PF_INET, SOCK_STREAM, 0 or die "socket: $!\n";
    bind $listener, pack_sockaddr_in($PORT, INADDR_ANY) or die "bind: $!\n";
    listen $listener, SOMAXCONN or die "listen: $!\n";
    local $SIG{CHLD} = 'IGNORE';
    $ready->();
    while (1) {
        accept my $socket, $listener or next;
        next if fork() // die "fork: $!\n";
        close $listener;
        _serve_one($socket);
        POSIX::_exit(0);
    }
}

sub _connect
{
    my ($address) = @_;
    socket my $socket, PF_INET, SOCK_STREAM, 0 or die "socket: $!\n";
    setsockopt $socket, IPPROTO_TCP, TCP_USER_TIMEOUT, 5000;
    connect $socket, pack_sockaddr_in($PORT, inet_aton($address)) or return;
    setsockopt $socket, SOL_SOCKET, SO_KEEPALIVE, 1;
    setsockopt $socket, IPPROTO_TCP, $_->[0], $_->[1] for [ TCP_NODELAY, 1 ], [ TCP_KEEPIDLE, 2 ], [ TCP_KEEPINTVL, 2 ], [ TCP_USER_TIMEOUT, 10_000 ];
    return $socket;
}

# Options: `input` is a handle, and `1` and `2` are called with the bytes of each output.
sub call
{
    my ($address, $line, %o) = @_;
    my $socket = _connect($address) or return $UNREACHABLE;
    _send_frame($socket, 'c', $line);
    shutdown $socket, SHUT_WR unless $o{input};
    my $sources = IO::Select->new($socket, $o{input} // ());
    while (1) {
        for my $source ($sources->can_read) {
            if ($source == $socket) {
                my ($letter, $bytes) = _receive_frame($socket) or return $UNREACHABLE;
                return $bytes if $letter eq 'x';
                $o{$letter}->($bytes);
            } elsif (sysread $source, my $bytes, $CHUNK) {
                _send($socket, $bytes);
            } else {
                shutdown $socket, SHUT_WR;
                $sources->remove($source);
            }
        }
    }
}

1;
