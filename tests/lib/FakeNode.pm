# A node whose part the test plays byte by byte. Only the connections of the monitor's role reach the real server, so that the daemon
# sees a healthy node. The monitor must use sslmode=disable.
#
#   my $node = FakeNode->new($real_port);     # listens on $node->port
#   my $w = $node->next_connection;           # a Wire: the node's end of the daemon's next server connection
package FakeNode;

use strict;
use warnings;
use IO::Select;
use IO::Socket::INET;
use POSIX ();
use Socket qw(IPPROTO_TCP TCP_NODELAY);
use Wire;

sub _listen { return IO::Socket::INET->new(LocalAddr => '127.0.0.1', Listen => 128) // die "listen: $!\n" }

sub new
{
    my ($class, $real_port) = @_;
    my ($front, $own) = (_listen(), _listen());
    # The other processes end when this pipe is closed.
    pipe my $ended, my $alive or die "pipe: $!\n";
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        close $alive;
        local @SIG{qw(CHLD TERM INT ALRM PIPE)} = ('IGNORE', ('DEFAULT') x 4);
        my $own_port = $own->sockport;
        close $own;
        while (!grep { $_ == $ended } IO::Select->new($front, $ended)->can_read) {
            my $from = $front->accept or next;
            next if fork() // 1;
            _pass($from, $ended, $real_port, $own_port);
            last;
        }
        POSIX::_exit(0);
    }
    return bless { port => $front->sockport, own => $own, alive => $alive }, $class;
}

sub port { my ($self) = @_; return $self->{port} }

sub next_connection
{
    my ($self) = @_;
    IO::Select->new($self->{own})->can_read($Wire::timeout) or die "the daemon does not connect\n";
    my $s = $self->{own}->accept or die "accept: $!\n";
    $s->blocking(0);
    setsockopt $s, IPPROTO_TCP, TCP_NODELAY, 1;
    return bless { socket => $s, in => '' }, 'Wire';
}

sub _pass
{
    my ($from, $ended, $real_port, $own_port) = @_;
    sysread $from, my $bytes, 65_536 or return;
    my $to = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $bytes =~ /user\0tanist\0/ ? $real_port : $own_port) or return;
    setsockopt $_, IPPROTO_TCP, TCP_NODELAY, 1 for $from, $to;
    my $target = $to;
    while (print {$target} $bytes) {
        my ($source) = IO::Select->new($from, $to, $ended)->can_read;
        return if !$source || !sysread $source, $bytes, 65_536;
        $target = $source == $from ? $to : $from;
    }
    return;
}

1;
