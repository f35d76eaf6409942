# Assertions that a power loss of PowerHost.pm is a real one. Without them, every story could pass for the wrong reason.
package PowerProof;

use strict;
use warnings;
use IO::Select ();
use IO::Socket::INET ();
use PowerHost;
use PowerWorld qw(within);
use Test::More;

my $PORT = 7000;

sub _open_connection
{
    my ($host) = @_;
    $host->must(qq{perl -MIO::Socket::INET -e '\$peer = IO::Socket::INET->new(LocalPort => $PORT, Listen => 1)->accept; print \$peer "accepted\\n"; sleep'}
            . ' >/dev/null 2>&1 &');
    my $socket = within(30, sub { IO::Socket::INET->new($host->address . ":$PORT") }) or die "nothing listens on the host\n";
    readline $socket;
    return $socket;
}

sub check_power_loss
{
    my ($host, $other) = map { PowerHost->new($_) } 1, 2;
    $host->boot;
    ok(!eval { $other->disk->lose_power("/proc/$host->{init}/root$PowerHost::home"); 1 } && $@ =~ /is not on the image/,
        "a disk refuses to shut down another disk's file system");
    my $socket = _open_connection($host);

    $host->must('echo old >synced; echo old >overwritten; sync synced overwritten .; echo new 1<>overwritten; echo new >unsynced');
    PowerHost::lose_power($host);
    $host->boot;
    is($host->must('cat synced'), "old\n", 'a synced write survives a power loss');
    is($host->must('cat overwritten; test ! -e unsynced || cat unsynced'), "old\n", 'writes that were not synced are lost');

    ok(!IO::Select->new($socket)->can_read(0), 'the host has vanished without closing its connection');
    syswrite $socket, "anybody?\n";
    ok(IO::Select->new($socket)->can_read(30) && !sysread($socket, my $byte, 1) && $!{ECONNRESET}, 'after its boot, the host resets that connection');
    $_->remove for $host, $other;
    return;
}

1;
