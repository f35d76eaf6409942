# Containers on one network, made by tests/tools/image. Loading this module builds the images of contrib/container, and starts the test
# again as root, in namespaces of its own. So the test cannot use TestEnv, and nothing that it starts outlives it.
#
#   my $pg1 = Containers->start('pg1', image_of('contrib/container/compose/Dockerfile'), '--read-only');
#   my ($code, $output) = $pg1->run('pg_isready');
#   $pg1->stop(30);
#
# As under an engine, a container's name is known only while it runs, and each start gives it a new address.
package Containers;

use strict;
use warnings;
use Cwd qw(abs_path);
use Exporter 'import';
use File::Basename qw(basename dirname);
use File::Path qw(make_path remove_tree);
use IPC::Run ();
use POSIX qw(WNOHANG);
use Time::HiRes qw(sleep time);

our @EXPORT_OK = qw($top capture expect_only image_of read_file wait_until write_file);
our $top = abs_path(dirname(__FILE__) . '/../..');

my $tool = "$top/tests/tools/image";
my @DOCKERFILES = qw(contrib/container/Dockerfile contrib/container/compose/Dockerfile);
my $HOSTS = '/run/containers/hosts';
my $HOSTS_LINE_BYTES = 64;

# Seconds that one command or wait may take.
my $timeout = $ENV{PG_TEST_TIMEOUT_DEFAULT} // 300;
my $test_dir = "$top/tmp_check/" . basename($0, '.t');
my $logs = "$test_dir/tmp_check/log";
my (%images, %line_of, $starts);

sub skip_test
{
    my ($reason) = @_;
    print "1..0 # SKIP $reason\n";
    exit 0;
}

sub must { my (@command) = @_; return system(@command) == 0 || die "# died: @command has failed\n" }

sub restart_in_namespaces
{
    my @test = ($^X, abs_path($0), @ARGV);
    if ($> != 0) {
        system('sudo -n true 2>/dev/null') == 0 or skip_test('a container needs root, or sudo without a password');
        exec 'sudo', '-n', 'env', 'TANIST_IMAGE_BINARY=' . ($ENV{TANIST_IMAGE_BINARY} // ''), @test or die "sudo: $!\n";
    }
    for my $file (@DOCKERFILES) {
        IPC::Run::run([ $tool, 'build', "$top/$file" ], \undef, \my $image, \my $log);
        skip_test('this machine cannot make an image: ' . (split /\n/, $log)[-1]) if $? >> 8 == 2;
        die "# died: $file cannot be built:\n$log\n" if $?;
        $images{$file} = $image =~ s/\n//r;
    }
    local $ENV{CONTAINER_IMAGES} = join "\n", %images;
    # The shell stays as process 1, and reaps orphans.
    exec qw(setpriv --pdeathsig KILL unshare --net --mount --pid --mount-proc --kill-child bash -c), '"$@"; exit', 'bash', @test
        or die "setpriv: $!\n";
}

sub make_network
{
    must(qw(mount -t tmpfs -o mode=755 tmpfs /run));
    make_path('/run/containers');
    write_file($HOSTS, '');
    publish_name('localhost', '127.0.0.1');
    must(qw(ip link set lo up));
    # A bridge without an address of its own would change it when a container ends.
    must(qw(ip link add lan address 02:00:00:00:00:01 up type bridge));
    must(qw(ip address add 10.0.0.1/24 dev lan));
    return;
}

sub read_file
{
    my ($file) = @_;
    open my $in, '<', $file or die "$file: $!\n";
    my $text = do { local $/ = undef; <$in> };
    close $in;
    return $text;
}

sub write_file
{
    my ($file, $text) = @_;
    open my $out, '>', $file or die "$file: $!\n";
    print $out $text;
    close $out or die "$file: $!\n";
    return;
}

# Polls `$code` until it is true, and returns that value. Dies on a timeout.
sub wait_until
{
    my ($what, $code, $seconds) = @_;
    my ($end, $value) = (time + ($seconds // $timeout));
    until ($value = $code->()) {
        die "# died: a wait timed out: $what\n" if time > $end;
        sleep 0.2;
    }
    return $value;
}

# Runs a program. Returns its exit code, and its output and errors without the last newline.
sub capture
{
    my (@command) = @_;
    IPC::Run::run(\@command, \undef, '>&', \my $output, IPC::Run::timeout($timeout));
    return ($? & 127 ? 128 + ($? & 127) : $? >> 8, $output =~ s/\n\z//r);
}

# Dies if a part of an example has another key than these: the test would ignore what an engine does with it.
sub expect_only
{
    my ($what, $hash, @keys) = @_;
    my %unknown = %$hash;
    delete @unknown{@keys};
    die "# died: the test does not know these keys of $what: @{[ sort keys %unknown ]}\n" if %unknown;
    return $hash;
}

sub image_of { my ($dockerfile) = @_; return $images{$dockerfile} // die "# died: $dockerfile was not built\n" }

# Each name keeps its place in the hosts file, so a container that reads it during a change finds the other names.
sub publish_name
{
    my ($name, $address) = @_;
    $line_of{$name} = keys %line_of if !exists $line_of{$name};
    open my $file, '+<', $HOSTS or die "$HOSTS: $!\n";
    sysseek $file, $line_of{$name} * $HOSTS_LINE_BYTES, 0 or die "$HOSTS: $!\n";
    syswrite $file, sprintf("%-*s\n", $HOSTS_LINE_BYTES - 1, $address ? "$address $name" : '') or die "$HOSTS: $!\n";
    close $file;
    return;
}

sub attach
{
    my ($self) = @_;
    my $netns = $self->{netns};
    must(qw(ip netns add), $netns);
    must(qw(ip link add), $netns, qw(master lan up type veth peer eth0 netns), $netns);
    must('ip', '-n', $netns, qw(address add), "$self->{address}/24", qw(dev eth0));
    must('ip', '-n', $netns, qw(link set), $_, 'up') for qw(lo eth0);
    return publish_name($self->{name}, $self->{address});
}

# start(NAME, IMAGE, OPTION...): takes the options of `image run`, and returns when the program runs or has ended.
sub start
{
    my ($class, $name, $image, @options) = @_;
    my $number = 1 + ++$starts;
    my $self = bless { name => $name, image => $image, netns => "c$number", address => "10.0.0.$number", log => "$logs/$number-$name.log" }, $class;
    my $pidfile = "/run/containers/$number.pid";
    $self->attach;
    write_file($self->{log}, '');
    $self->{child} = fork() // die "fork: $!\n";
    if ($self->{child} == 0) {
        open STDIN, '<', '/dev/null' or POSIX::_exit(125);
        open STDOUT, '>>', $self->{log} or POSIX::_exit(125);
        open STDERR, '>&', \*STDOUT or POSIX::_exit(125);
        exec $tool, 'run', $image, '--netns', $self->{netns}, '--hostname', $name, '--pidfile', $pidfile, '--mount', "$HOSTS:/etc/hosts:ro", @options
            or POSIX::_exit(125);
    }
    my $has_begun = sub {
        return 0 if !-e $pidfile;
        $self->{pid} = read_file($pidfile) + 0;
        my $command = eval { read_file("/proc/$self->{pid}/cmdline") } or return 0;
        return $command !~ m{\Q$tool\E|^/usr/bin/(setpriv|env)\0};
    };
    wait_until("$name has begun", sub { !$self->runs || $has_begun->() });
    return $self;
}

sub address { my ($self) = @_; return $self->{address} }
sub output  { my ($self) = @_; return read_file($self->{log}) }

# Returns whether process 1 runs. Once it has ended, the container loses its name and its network.
sub runs
{
    my ($self) = @_;
    return 0 if defined $self->{code};
    return 1 if waitpid($self->{child}, WNOHANG) == 0;
    $self->{code} = $? & 127 ? 128 + ($? & 127) : $? >> 8;
    publish_name($self->{name}, undef);
    must(qw(ip link delete), $self->{netns});
    must(qw(ip netns delete), $self->{netns});
    return 0;
}

# Waits for the end of process 1, and returns its exit code.
sub await_end
{
    my ($self, $seconds) = @_;
    wait_until("$self->{name} has ended", sub { !$self->runs }, $seconds);
    return $self->{code};
}

sub signal { my ($self, $signal) = @_; return $self->runs && kill $signal, $self->{pid} }

# Sends the image's stop signal, and returns the exit code. Dies after `$grace` seconds, when an engine would kill the container.
sub stop
{
    my ($self, $grace) = @_;
    $self->signal(read_file("$self->{image}/config") =~ /^STOPSIGNAL SIG(\w+)/m ? $1 : 'TERM');
    return $self->await_end($grace);
}

# Runs a command in the container, and returns what `capture` does.
sub run
{
    my ($self, @command) = @_;
    $self->runs or die "# died: $self->{name} has ended with $self->{code}:\n" . $self->output . "\n";
    return capture($tool, 'exec', $self->{pid}, @command);
}

if (!$^C) {
    restart_in_namespaces() if !$ENV{CONTAINER_IMAGES};
    %images = split /\n/, $ENV{CONTAINER_IMAGES};
    delete @ENV{ grep { /^PG(?!_)/ } keys %ENV };
    remove_tree($logs);
    make_path($logs);
    make_network();
}

# The logs get the owner of the tree, who may have come here by sudo.
END {
    local $? = $?;
    system('chown', '-R', "--reference=$top", $test_dir) if -d $logs && $> == 0;
}

1;
