# The namespaces in which tests/chaos/power runs, their network, and the small helpers that its modules share.
#
#   PowerWorld::enter();    # starts the program again as root and as the first process of new namespaces, or prints a skip
#
# Every process, mount and link ends with the program, and two runs share nothing. TestEnv would drop root, so it is not loaded.
package PowerWorld;

use strict;
use warnings;
use Cwd qw(abs_path);
use Exporter 'import';
use File::Basename qw(dirname);
use POSIX ();
use Time::HiRes qw(time sleep);

our @EXPORT_OK = qw($top $world $user address_of append_to mac_of read_file run spawn within);
our $top = abs_path(dirname(__FILE__) . '/../..');
# A folder in memory that every host sees.
our $world = '/run/power';
# The user of all programs on the hosts.
our $user = getpwnam('postgres') ? 'postgres' : 'nobody';
# The hosts have the numbers 1 to 3, and this program with its clients has the next.
our @NUMBERS = 1 .. 4;
our $OUTSIDE = $NUMBERS[-1];

sub address_of { my ($number) = @_; return "10.78.0.$number" }
sub mac_of { my ($number) = @_; return "02:00:00:78:00:0$number" }

sub run { my (@command) = @_; system(@command) == 0 or die "@command: status $?\n"; return }

# Calls `$code` in a child process, and returns its pid.
sub spawn
{
    my ($code) = @_;
    my $pid = fork() // die "fork: $!\n";
    return $pid if $pid;
    local @SIG{qw(INT TERM)} = ('DEFAULT') x 2;
    eval { $code->(); 1 } or print STDERR $@;
    POSIX::_exit(127);
}

# Returns the empty string for a file that does not exist.
sub read_file
{
    my ($file) = @_;
    open my $in, '<', $file or return $!{ENOENT} ? '' : die "$file: $!\n";
    my $text = do { local $/ = undef; <$in> };
    close $in;
    return $text;
}

sub append_to
{
    my ($file, $text) = @_;
    open my $out, '>>', $file or die "$file: $!\n";
    print $out $text;
    close $out or die "$file: $!\n";
    return;
}

# Polls `$code` until it is true, and returns that value. Returns undef after `$seconds`.
sub within
{
    my ($seconds, $code) = @_;
    my ($end, $pause, $value) = (time + $seconds, 0.02);
    until (($value = $code->()) || time > $end) {
        sleep $pause;
        $pause *= 2 if $pause < 0.2;
    }
    return $value || undef;
}

# Gives a device the address of that number. It knows all neighbours for good, so no failed ARP request reveals that a host is off.
sub configure_network
{
    my ($device, $number) = @_;
    open my $ip, '|-', qw(ip -batch -) or die "ip: $!\n";
    print $ip "link set lo up\naddress add ${\ address_of($number)}/24 dev $device\nlink set $device up\n";
    printf $ip "neighbour replace %s lladdr %s nud permanent dev $device\n", address_of($_), mac_of($_) for grep { $_ != $number } @NUMBERS;
    close $ip or die "the network of $device cannot be configured\n";
    return;
}

sub _skip { my ($reason) = @_; print "1..0 # SKIP $reason\n"; exit 0 }

sub _start_again
{
    my @again = ($^X, abs_path($0), @ARGV);
    if ($> != 0) {
        system('sudo -n true 2>/dev/null') == 0 or _skip('a loop device needs root, or sudo without a password');
        exec qw(sudo -n env), (map { "$_=$ENV{$_}" } grep { $ENV{$_} } qw(TANIST_BUILD TESTDIR PG_CONFIG)), @again or die "sudo: $!\n";
    }
    for my $tool (qw(ip mkfs.ext4 etcd)) {
        _skip("$tool is missing: 'make deps' installs it") unless grep { -x "$_/$tool" } split /:/, $ENV{PATH};
    }
    my @unshare = qw(unshare --net --mount --pid --ipc --mount-proc --kill-child);
    _skip('this machine allows no namespaces') if system("@unshare true 2>/dev/null") != 0;
    _skip('this machine has no loop devices') unless -w '/dev/loop-control';
    local $ENV{POWER_WORLD} = 1;
    exec qw(setpriv --pdeathsig KILL), @unshare, @again or die "setpriv: $!\n";
}

sub enter
{
    $ENV{PATH} .= ':/usr/sbin:/sbin';
    _start_again() unless $$ == 1 && $ENV{POWER_WORLD};
    # The first process of a namespace gets only the signals that it handles.
    $SIG{$_} = sub { POSIX::_exit(1) } for qw(INT TERM);    ## no critic (RequireLocalizedPunctuationVars)
    umask 022;
    run(qw(mount -t tmpfs -o mode=755 power /run));
    mkdir $world or die "$world: $!\n";
    run(qw(ip link add lan address), mac_of($OUTSIDE), qw(type bridge));
    return configure_network('lan', $OUTSIDE);
}

1;
