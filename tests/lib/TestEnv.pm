# Where things are, and as whom a test runs. Load this (or Tanist, TanistCluster) before PostgreSQL::Test::*.
#
# PostgreSQL refuses to run as root. A test that root starts therefore starts itself again as user postgres (or nobody)
# before anything else happens; if that user cannot reach the checkout, it runs from a copy of the few files it needs.
# Everything a test writes is below $ENV{TESTDIR}, and is kept if the test fails.
package TestEnv;

use strict;
use warnings;
use Cwd qw(abs_path);
use Exporter 'import';
use File::Basename qw(basename dirname);
use File::Temp ();
use IPC::Run ();
use POSIX ();
use Scalar::Util qw(looks_like_number);
use Test::Builder ();
use Time::HiRes qw(time sleep);

our @EXPORT_OK = qw($top $build $binary $shared deadline eventually_ok poll_until sanitizer_reports true_within);
our ($top, $build, $binary);

# The folder that all tests of this user share, also between checkouts: port locks and template clusters.
our $shared;

# The programs of the server under test.
our $server_bindir;

# Seconds that anything may take before a test gives up; and a whole test file.
our $timeout;
our $test_max;
# How much slower than usual everything is.
our $slow;
# The rows of pg_stat_replication without the WAL streams of tanists, for a FROM clause.
our $senders = q((SELECT * FROM pg_stat_replication WHERE application_name NOT LIKE 'tanist-wal %') senders);

# Several long tests are called `run`. They take the name of their folder, or each would remove the logs of the last.
sub test_name { return basename($0) eq 'run' ? basename(dirname(abs_path($0))) : basename($0, '.t') }

# Returns whether the program exists, and was linked after the last change of the product's objects.
sub is_current
{
    my ($linked, $compiled) = map { scalar((Time::HiRes::stat($_))[9]) } $_[0], "$build/objects";
    return $linked && $linked >= ($compiled // 0);
}

sub reachable
{
    my ($user, @paths) = @_;
    for my $p (grep { -e } @paths) {
        return 0 if system('setpriv', @$user, 'test', -x $p ? '-x' : '-r', $p) != 0;
    }
    return 1;
}

# Copies what tests use to a folder of that user; returns its path.
sub stage
{
    my ($uid, $gid) = @_;
    my $dir = File::Temp::tempdir('tanist-check-XXXXXX', DIR => '/var/tmp');
    system('cp', '-a', (grep { -e } map { "$top/$_" } qw(tests conf doc contrib README.md)), $dir) == 0 or die "cp: $?\n";
    # Some tests read these files of the product.
    system('install', '-D', "$top/$_", "$dir/$_") == 0 or die "install: $?\n"
        for grep { -e "$top/$_" } qw(proxy/context/wait.h proxy/metadata/queries/hba_files.sql proxy/admin/queries/activity.sql);
    if (-e $binary) {
        mkdir "$dir/build" or die "$dir/build: $!\n";
        system('cp', '-a', (grep { -e } map { "$build/$_" } qw(objects quick tanist tanist-test consistency soak chaos store terms wal drivers diff classify_oracle bench_network page)), "$dir/build/") == 0 or die "cp: $?\n";
    }
    system('chown', '-R', "$uid:$gid", $dir) == 0 or die "chown: $?\n";
    return $dir;
}

sub run_as_other
{
    my ($name, undef, $uid, $gid) = getpwnam('postgres');
    ($name, undef, $uid, $gid) = getpwnam('nobody') unless defined $uid;
    my @user = ("--reuid=$uid", "--regid=$gid", '--init-groups');
    my $script = abs_path($0);
    $ENV{TESTDIR} //= "$top/tmp_check/" . test_name();

    my $staged;
    if (!reachable(\@user, $script, "$top/tests/lib/TestEnv.pm", $binary)) {
        $staged = stage($uid, $gid);
        $ENV{TANIST_BUILD} = "$staged/build";
        $ENV{TESTDIR} = "$staged/tmp_check/" . test_name();
        $script =~ s/^\Q$top\E/$staged/ or die "$script is not below $top\n";
    }
    my $home = $staged // $top;
    system('mkdir', '-p', $ENV{TESTDIR}) == 0 or die "mkdir $ENV{TESTDIR}\n";
    system('chown', "$uid:$gid", dirname($ENV{TESTDIR}), $ENV{TESTDIR}) == 0 or die "chown\n";
    # Only paths that the other user can read: perl stops at a folder that it may not look into.
    $ENV{PERL5LIB} = "$home/tests/lib";
    $ENV{HOME} = $ENV{TESTDIR};
    $ENV{USER} = $ENV{LOGNAME} = $name;
    delete $ENV{XDG_RUNTIME_DIR};
    chdir $home or die "$home: $!\n";

    my @command = ('setpriv', @user, $^X, $script, @ARGV);
    exec @command or die "setpriv: $!\n" unless $staged;
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        exec @command or die "setpriv: $!\n";
    }
    local @SIG{qw(INT TERM)} = (sub { kill $_[0], $pid }) x 2;
    1 while waitpid($pid, 0) < 0;
    my $status = $?;
    if ($status == 0) {
        system('rm', '-rf', $staged);
    } else {
        print STDERR "# kept: $staged\n";
    }
    POSIX::_exit($status & 127 ? 128 + ($status & 127) : $status >> 8);
}

sub major_of { my ($bindir) = @_; return `$bindir/initdb --version` =~ /\) (\d+)/ ? $1 : 0 }

# Puts the server under test into PATH, and PostgreSQL's Perl modules for tests into @INC.
sub use_postgresql
{
    chomp($server_bindir = `\Q$top\E/contrib/demo/pg-bindir`);
    die "there is no server that this user can run\n" if $?;
    $ENV{PATH} = "$server_bindir:$ENV{PATH}";

    # Modules of 15 and later drive servers of every version. Older ones lack functions, and some
    # builds have none.
    my ($tools, $pgxs);
    for my $bindir (grep { -x "$_/initdb" } glob('/usr/lib/postgresql/*/bin'), $server_bindir) {
        $pgxs = `$bindir/pg_config --pkglibdir` =~ s{\n}{/pgxs}r;
        next unless -d "$pgxs/src/test/perl" && major_of($bindir) >= 15;
        $tools = $bindir;
        last;
    }
    die "PostgreSQL's Perl modules for tests are missing; run 'make deps-check'\n" unless $tools;
    $ENV{PG_REGRESS} = "$pgxs/src/test/regress/pg_regress";
    unshift @INC, "$pgxs/src/test/perl";
    return if $tools eq $server_bindir || major_of($server_bindir) >= 15;

    # Older clients lack pipelines, the count of failed transactions and values of
    # target_session_attrs.
    my $links = "$shared/bin-" . major_of($tools);
    mkdir $links;
    symlink "$tools/$_", "$links/$_" for qw(pgbench psql);
    $ENV{PATH} = "$links:$ENV{PATH}";
    return;
}

BEGIN {
    $| = 1;
    $top    = abs_path(dirname(__FILE__) . '/../..');
    $build  = $ENV{TANIST_BUILD} // "$top/build";
    # A target that builds the released binary tests it. After an edit, `make e2e` links only the quick one.
    $binary = (grep { is_current($_) } "$build/tanist", "$build/quick/tanist")[0] // "$build/tanist";
    run_as_other() if $> == 0;

    $ENV{TESTDIR} //= "$top/tmp_check/" . test_name();
    system('rm', '-rf', "$ENV{TESTDIR}/tmp_check") == 0 or die "rm\n";
    system('mkdir', '-p', $ENV{TESTDIR}) == 0 or die "mkdir $ENV{TESTDIR}\n";
    $ENV{TESTDATADIR} = "$ENV{TESTDIR}/tmp_check";    # where PostgreSQL 17 and later look
    $ENV{TESTLOGDIR}  = "$ENV{TESTDATADIR}/log";

    $shared = '/var/tmp/tanist-tests-' . (getpwuid($>) // $>);
    mkdir $shared, 0700;
    die "$shared must be a folder of this user\n" if -l $shared || !-d _ || !-o _;
    $ENV{PG_TEST_PORT_DIR} ||= "$shared/ports";

    use_postgresql();

    # Sanitized builds and valgrind are several times slower.
    $slow = $build =~ /-(?:address|thread)$/ || $ENV{TANIST_WRAPPER} ? 3 : 1;
    $timeout  = $ENV{PG_TEST_TIMEOUT_DEFAULT} //= 60 * $slow;
    $test_max = $ENV{TANIST_TEST_MAX} // 900 * $slow;

    # A test that hangs must still stop its servers, so the alarm dies instead of killing.
    $SIG{ALRM} = sub { die "the test took longer than $test_max s (TANIST_TEST_MAX)\n" };
    $SIG{TERM} = $SIG{INT} = sub { die "stopped by SIG$_[0]\n" };
    alarm $test_max;
    delete @ENV{ grep { /^TANIST_/ && !/^TANIST_(?:BUILD|TEST_MAX|WRAPPER|KEEP|CONSISTENCY_READS)$/ } keys %ENV };
}

# The tests of tests/t work in memory where there is room. On a disk, their copies of data directories stall the fsync of a journal or of
# etcd for a second and more, longer than tanist waits for etcd. Benchmarks and the long chaos runs stay on the disk.
my ($memory, $memory_owner);

sub memory_has_room
{
    my $wanted_kb = 8 * 1024 * 1024;
    my ($room) = `df -Pk /dev/shm 2>/dev/null` =~ /(\d+)\s+\d+%/;
    my ($free) = `cat /proc/meminfo` =~ /^MemAvailable:\s+(\d+)/m;
    return -w '/dev/shm' && ($room // 0) > $wanted_kb && ($free // 0) > $wanted_kb && `cat /proc/mounts` !~ m{ /dev/shm .*\bnoexec\b};
}

INIT {
    # A file that cannot go on must not end the files that run beside it.
    no warnings 'redefine';    ## no critic (ProhibitNoWarnings)
    *Test::Builder::BAIL_OUT = sub { die "$_[1]\n" };
    # A program may end without reading its input, as psql does when it is refused. IPC::Run would die if that comes before its write.
    my $write = \&IPC::Run::_write;    ## no critic (ProtectPrivateVars)
    *IPC::Run::_write = sub {
        local $@ = q();
        return eval { $write->(@_) } // ($!{EPIPE} ? length $_[1] : die $@);
    };
    # PostgreSQL's modules send stderr to a log file; the reason of a fatal error belongs in prove's output as well.
    $SIG{__DIE__} = sub { Test::Builder->new->diag("died in $0: $_[0]") if defined $^S && !$^S };
    if ($0 =~ /\.t$/ && memory_has_room()) {
        ($memory, $memory_owner) = (File::Temp::tempdir('tanist-XXXXXX', DIR => '/dev/shm'), $$);
        chmod 0755, $memory;
        mkdir "$memory/tmp_check" and symlink "$memory/tmp_check", $ENV{TESTDATADIR} or die "$ENV{TESTDATADIR}: $!\n";
        $ENV{TMPDIR} = $memory;
    }
}

# After the END of all that was loaded later, so the servers have stopped: logs, and what a failed test keeps, go to the disk.
END {
    my $status = $?;
    if ($memory && $memory_owner == $$) {
        File::Temp::cleanup();
        unlink $ENV{TESTDATADIR};
        system('mv', "$memory/tmp_check", $ENV{TESTDATADIR});
        system('mv', $memory, "$ENV{TESTDATADIR}/tmp");
    }
    $? = $status;
}

# Polls `$code` until it is true; returns that value, or nothing after `$seconds`. Only for callers that go on after a timeout.
sub true_within
{
    my ($code, $seconds) = @_;
    die "a wait takes seconds, not '$seconds', at " . _callers() . "\n" if defined $seconds && !looks_like_number($seconds);
    my $end = time + ($seconds // $timeout);
    my $pause = 0.005;
    while (1) {
        my $r = $code->();
        return $r if $r;
        return if time > $end;
        sleep $pause;
        $pause = $pause * 1.5 if $pause < 0.1;
    }
}

# Where the running code was called from, innermost first.
sub _callers
{
    my @at;
    for (my $i = 1; my (undef, $file, $line) = caller $i; $i++) {
        push @at, basename($file) . ":$line";
    }
    return join ', from ', @at;
}

# Polls `$code` until it is true, and returns that value. Dies after `$seconds`.
sub poll_until
{
    my ($code, $seconds) = @_;
    return true_within($code, $seconds) || die 'a wait timed out after ' . ($seconds // $timeout) . ' s at ' . _callers() . "\n";
}

# One assertion: `$code` becomes true within `$seconds`. Returns whether it did.
sub eventually_ok
{
    my ($code, $name, $seconds) = @_;
    my $value = true_within($code, $seconds);
    return Test::Builder->new->ok(!!$value, $name);
}

# Stops a process with SIGSTOP. Returns when all of its threads have stopped: they run on until one of them has taken the signal.
sub suspend
{
    my ($pid) = @_;
    my $runs = sub { open my $in, '<', $_[0] or return 0; my $stat = <$in> // ''; close $in; return $stat =~ /\) [RSD] / };
    kill 'STOP', $pid or die "cannot stop process $pid: $!\n";
    return poll_until(sub { !grep { $runs->($_) } glob "/proc/$pid/task/*/stat" });
}

# For a forked child that becomes a daemon. Linux may share the CPU between sessions (autogroup), and each process of PostgreSQL has its
# own. In the session of the tests, a daemon beside busy servers stands still for seconds, and its lease expires.
sub own_session
{
    POSIX::setsid() > 0 or POSIX::_exit(126);
    return;
}

# A function that says how many seconds are left of `$seconds`.
sub deadline
{
    my $end = time + ($_[0] // $timeout);
    return sub { my $left = $end - time; $left > 0 ? $left : 0 };
}

# Lines of a daemon's log that a sanitizer, valgrind or BUG_ON wrote, with the top of a sanitizer's stacks.
sub sanitizer_reports
{
    my ($text) = @_;
    return grep {
        /ERROR: (?:Address|Leak|UndefinedBehavior)Sanitizer|WARNING: ThreadSanitizer|runtime error:|^BUG\b|event=(?:bug|client\.inconsistent)\b|== ERROR SUMMARY: [1-9]/
            || /^ {4}#[0-3] /
    } split /\n/, $text;
}

1;
