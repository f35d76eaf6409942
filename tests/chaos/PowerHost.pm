# A host that can lose power: namespaces for its network, processes and mounts, and a disk of its own.
#
#   my $host = PowerHost->new(1);       # pg1, which is off
#   $host->boot;
#   my ($status, $output) = $host->shell('ls');     # as the hosts' user, in $PowerHost::home
#   PowerHost::lose_power($host, $other);           # in the same moment
package PowerHost;

use strict;
use warnings;
use IPC::Open2 qw(open2);
use PowerDisk;
use PowerShell;
use PowerWorld qw($top $world address_of mac_of read_file run);

# Each host has its own disk here.
our $home = "$world/disk";

my $boots = 0;

sub new
{
    my ($class, $number) = @_;
    mkdir $home;
    return bless { number => $number, link => "port$number", disk => PowerDisk->new("$world/pg$number.image") }, $class;
}

sub name { my ($self) = @_; return "pg$self->{number}" }
sub address { my ($self) = @_; return address_of($self->{number}) }
sub disk { my ($self) = @_; return $self->{disk} }
sub is_on { my ($self) = @_; return defined $self->{init} }

sub boot
{
    my ($self) = @_;
    # All programs have one user here, so a stale postmaster.pid would name one of them more often than on a real host.
    my $first_pid = 300 + $boots++ * 2500 % 30_000;
    $self->{unshare} = open2(my $from_init, my $to_init, qw(unshare --net --mount --pid --ipc --mount-proc --kill-child),
        $^X, "$top/tests/chaos/power-boot", $self->{number}, $self->{disk}->image, $home, $first_pid);
    readline $from_init or die $self->name . " does not start\n";
    ($self->{init}) = split ' ', read_file("/proc/$self->{unshare}/task/$self->{unshare}/children");
    run(qw(ip link add), $self->{link}, qw(master lan up type veth peer name eth0 address), mac_of($self->{number}), 'netns', $self->{init});
    print $to_init "connected\n";
    readline $from_init or die $self->name . " does not boot\n";
    return;
}

# The links go first, so nobody learns of the failing disk or of the sockets that the kernel closes for the killed processes.
sub lose_power
{
    my (@hosts) = @_;
    open my $ip, '|-', qw(ip -batch -) or die "ip: $!\n";
    print $ip map { "link set $_->{link} nomaster\n" } @hosts;
    close $ip or die "the hosts cannot be disconnected\n";
    for my $host (@hosts) {
        $host->{disk}->lose_power("/proc/$host->{init}/root$home");
        # This keeps the network namespace, and with it the link, until the link is deleted here.
        open $host->{network}, '<', "/proc/$host->{init}/ns/net" or die "the network of $host->{init}: $!\n";
        # Otherwise unshare would report the signal of its child. The child and all its processes are killed with it.
        kill 'KILL', $host->{unshare}, $host->{init};
    }
    for my $host (@hosts) {
        waitpid delete $host->{$_}, 0 for qw(unshare init);
        run(qw(ip link delete), $host->{link});
        close delete $host->{network};
        $host->{disk}->await_release;
    }
    return;
}

sub remove
{
    my ($self) = @_;
    lose_power($self) if $self->is_on;
    unlink $self->{disk}->image or die $self->{disk}->image . ": $!\n";
    return;
}

# Returns the exit status and both outputs of a line for bash.
sub shell
{
    my ($self, $line) = @_;
    my $output = '';
    my $collect = sub { $output .= $_[0] };
    my $status = PowerShell::call($self->address, $line, 1 => $collect, 2 => $collect);
    return ($status, $output);
}

# Returns the output, and dies if a command of the line fails.
sub must
{
    my ($self, $line) = @_;
    my ($status, $output) = $self->shell("set -e; $line");
    die 'on ' . $self->name . ", $line: status $status: $output\n" if $status;
    return $output;
}

1;
