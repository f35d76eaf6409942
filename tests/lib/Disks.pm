# Disks for a test, in a mount namespace of its own. Load this before every other module of the tests.
#
#   use Disks count => 4;
#   Disks::mount_at($directory);                # what the directory had is on a disk now, beside lost+found and a file `certificate`
#   Disks::small_at($directory, '64m');         # the same with a file system of that size, and nothing else on it
#
# If root starts the test, lost+found and the certificate are root's. Another user can make no such files, and owns them.
# In both cases the test may not read lost+found.
package Disks;

use strict;
use warnings;
use File::Temp ();

my ($n_used, $owner, @mounted) = (0, 0);

sub run { my (@command) = @_; system(@command) == 0 or die "@command: $?\n"; return }

# Copies of data directories on a real disk would stall the tests that run beside this one.
sub _prepare
{
    my ($count) = @_;
    my ($room) = `df -Pk /dev/shm 2>/dev/null` =~ /(\d+)\s+\d+%/;
    my $dir = File::Temp::tempdir('tanist-disks-XXXXXX', DIR => -w '/dev/shm' && ($room // 0) > 4 << 20 ? '/dev/shm' : '/var/tmp');
    my @disks = map { "$dir/$_" } 1 .. $count;
    for my $disk (@disks) {
        mkdir $disk and mkdir "$disk/lost+found", $> == 0 ? oct(700) : 0 or die "$disk: $!\n";
        run('install', '-m', '644', '/dev/null', "$disk/certificate");
    }
    my @owner = $> == 0 ? (getpwnam('postgres') // scalar getpwnam('nobody'), -1) : ($>, -1);
    chown @owner, $dir, @disks;
    chmod 0700, @disks;
    return $dir;
}

sub import
{
    my (undef, %o) = @_;
    $ENV{DISKS_DIR} //= _prepare($o{count});    ## no critic (RequireLocalizedPunctuationVars)
    # As root, this starts the test again as another user.
    require TestEnv if $> == 0;
    return $owner = $$ if $ENV{DISKS_ENTERED}++;
    if (system('unshare -Urm true 2>/dev/null') != 0) {
        $owner = $$;
        print "1..0 # SKIP this user may not make namespaces\n";
        exit 0;
    }
    # Only the right to mount stays, or the user could read every file of its own.
    exec qw(unshare -U --map-current-user --keep-caps -m setpriv), (map { "--$_-caps=-all,+sys_admin" } qw(inh ambient)), $^X, $0, @ARGV;
    die "unshare: $!\n";
}

sub _mount
{
    my ($directory, @how) = @_;
    my $aside = "$directory.aside";
    rename $directory, $aside if -e $directory;
    mkdir $directory or die "$directory: $!\n";
    run('mount', @how, $directory);
    push @mounted, $directory;
    return unless -e $aside;
    run('cp', '-a', "$aside/.", $directory);
    return run('rm', '-rf', $aside);
}

sub mount_at { my ($directory) = @_; return _mount($directory, '--bind', "$ENV{DISKS_DIR}/" . ++$n_used) }
sub small_at { my ($directory, $size) = @_; return _mount($directory, qw(-t tmpfs -o), "size=$size,mode=700", 'small') }

# Call this when the servers have stopped: the folders of a test cannot be removed before.
sub unmount_all { run('umount', '-l', pop @mounted) while @mounted; return }

# Other END blocks have stopped the servers by now. The folder of the disks belongs to the user, so root's empty lost+found goes too.
END {
    my $status = $?;
    system('rm', '-rf', $ENV{DISKS_DIR}) if $owner == $$;
    $? = $status;
}

# The mount points below that directory.
sub mounts { my ($below) = @_; return grep { /^\Q$below\E/ } map { (split)[4] } `cat /proc/self/mountinfo` }

1;
