# A host's disk: an ext4 file system in an image. At a power loss it drops every write that has not reached the image.
#
#   my $disk = PowerDisk->new($image);      # the host mounts the image by a loop device
#   $disk->lose_power($mount_point);
#   $disk->await_release;                   # after the host's processes have ended
package PowerDisk;

use strict;
use warnings;
use Fcntl qw(O_DIRECTORY O_RDONLY);
use PowerWorld qw(run within);

# From linux/loop.h and linux/ext4.h. NOLOGFLUSH writes neither data nor the journal.
use constant { LOOP_GET_STATUS64 => 0x4C05, LOOP_INFO64_BYTES => 232, EXT4_IOC_SHUTDOWN => 0x8004587D, NOLOGFLUSH => 2 };

my $SIZE = '2G';

sub new
{
    my ($class, $image) = @_;
    die "$image exists\n" if -e $image;
    run('truncate', '-s', $SIZE, $image);
    run(qw(mkfs.ext4 -q -m 0), $image);
    return bless { image => $image }, $class;
}

sub image { my ($self) = @_; return $self->{image} }

# Returns whether the kernel names this disk's image, by device and inode, as the file behind a loop device.
sub _is_behind
{
    my ($self, $device) = @_;
    my $info = "\0" x LOOP_INFO64_BYTES;
    sysopen my $loop, $device, O_RDONLY or return 0;
    ioctl $loop, LOOP_GET_STATUS64, $info or return 0;
    return join(' ', unpack 'QQ', $info) eq join(' ', (stat $self->{image})[ 0, 1 ]);
}

# Returns the loop device of the file system with that open folder, if that is this disk.
sub device_of
{
    my ($self, $folder) = @_;
    my $number = (stat $folder)[0];
    my ($device) = grep { -b && (stat _)[6] == $number } glob '/dev/loop[0-9]*';
    return $device && $self->_is_behind($device) ? $device : undef;
}

# The shutdown would stop any ext4 or XFS, so the check and the call use one descriptor, which also keeps the loop device attached.
sub lose_power
{
    my ($self, $mount_point) = @_;
    sysopen my $folder, $mount_point, O_RDONLY | O_DIRECTORY or die "$mount_point: $!\n";
    $self->{device} = $self->device_of($folder) // die "$mount_point is not on the image $self->{image}\n";
    my $flags = pack 'L', NOLOGFLUSH;
    ioctl $folder, EXT4_IOC_SHUTDOWN, $flags or die "$self->{device} cannot be shut down: $!\n";
    close $folder;
    return;
}

# A mount before this would find the old file system with its cache.
sub await_release
{
    my ($self) = @_;
    within(30, sub { !$self->_is_behind($self->{device}) }) or die "$self->{device} stays in use\n";
    return;
}

1;
