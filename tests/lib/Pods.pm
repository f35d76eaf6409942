# What Kubernetes gives to pods: addresses, names, services and mounted secrets. Loading this module builds tanist's image, and starts
# the test again as root in network, mount and process namespaces of its own. So the test cannot use TestEnv.
#
#   my $address = add_network('a');                # `ip netns exec a` then runs in that pod
#   publish('db', $address, 5432);                 # the pod is an endpoint of the service db
#   withdraw('db', $address);
#   remove_network('a');                           # packets to its address vanish
#
# The test itself runs on the machine of all pods, at 10.244.0.1. No address is used twice. A service is a rule of nftables that sends
# new connections to its endpoints in turn, and keeps the client's address, as kube-proxy does.
package Pods;

use strict;
use warnings;
use Cwd qw(abs_path);
use Exporter 'import';
use Fcntl qw(LOCK_EX);
use File::Basename qw(basename dirname);
use File::Path qw(make_path remove_tree);
use IPC::Run ();
use POSIX ();
use Time::HiRes qw(sleep);

our @EXPORT_OK = qw($logs $scratch $timeout $top add_network add_service attempt endpoints in_background mount_files publish read_file
    remove_network run spawn wait_until withdraw write_file);
our $top = abs_path(dirname(__FILE__) . '/../..');
our $logs = "$top/tmp_check/" . basename($0, '.t') . '/tmp_check/log';
our $scratch = '/run/pods';
# Seconds that one command or wait may take.
our $timeout = $ENV{PG_TEST_TIMEOUT_DEFAULT} // 120;

my $machine = '10.244.0.1';
my $name_server = '10.96.0.10';
my $domain = 'default.svc.cluster.local';
my ($dnsmasq, %services);
my ($networks, $swaps) = (0, 0);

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
    make_path(dirname($file));
    open my $out, '>', $file or die "$file: $!\n";
    print $out $text;
    close $out or die "$file: $!\n";
    return;
}

# Returns the command's exit code, and its stdout and stderr as one text.
sub attempt
{
    my @command = @_;
    IPC::Run::run(\@command, '<', \undef, '>&', \my $output, IPC::Run::timeout($timeout, exception => "@command: timed out\n"));
    chomp $output;
    return ($? & 127 ? 128 + ($? & 127) : $? >> 8, $output);
}

# Returns the output of a command that must succeed.
sub run
{
    my @command = @_;
    my ($code, $output) = attempt(@command);
    die "@command: exit code $code: $output\n" if $code;
    return $output;
}

# Polls `$code` until it is true, and returns that value. Dies on a timeout.
sub wait_until
{
    my ($what, $code) = @_;
    my ($end, $value) = (time + $timeout);
    until ($value = $code->()) {
        die "# died: a wait timed out: $what\n" if time > $end;
        sleep 0.1;
    }
    return $value;
}

# Runs `$code` in a new process, whose output is added to the log of that name. Returns its pid.
sub in_background
{
    my ($log, $code) = @_;
    my $pid = fork() // die "fork: $!\n";
    return $pid if $pid;
    open STDOUT, '>>', "$logs/$log.log" or POSIX::_exit(1);
    open STDERR, '>&', \*STDOUT or POSIX::_exit(1);
    $_->autoflush(1) for \*STDOUT, \*STDERR;
    my $ended_well = eval { $code->(); 1 };
    print "died: $@" unless $ended_well;
    return POSIX::_exit($ended_well ? 0 : 1);
}

sub spawn
{
    my ($log, @command) = @_;
    return in_background($log, sub { exec @command or die "$command[0]: $!\n" });
}

# ---- Addresses ----

# Makes the network of a pod, and returns its address. That is a new one of 10.244.0.0/24, unless the caller names another.
sub add_network
{
    my ($pod, $address) = @_;
    my $link = 'pod' . ++$networks;
    $address //= '10.244.0.' . (1 + $networks);
    run('sh', '-ec', <<"SH");
ip netns add $pod
ip link add $link type veth peer name eth0 netns $pod
ip link set $link up
ip route add $address dev $link src $machine
ip -n $pod address add $address dev eth0
ip -n $pod link set lo up
ip -n $pod link set eth0 up
ip -n $pod route add default via $machine dev eth0 onlink
SH
    return $address;
}

sub remove_network
{
    my ($pod) = @_;
    run(qw(ip -n), $pod, qw(link delete eth0));
    run(qw(ip netns delete), $pod);
    return;
}

# ---- Services ----

# Endpoints are files, because the processes of probes change them too.
sub endpoints { my ($service) = @_; return map { basename($_) } glob "$scratch/endpoints/$service/*" }

# Returns a service's lines for the name server, and its rule for nftables.
sub describe_service
{
    my ($name) = @_;
    my ($address, $port) = @{ $services{$name} }{qw(address port)};
    my @pods = endpoints($name);
    return (join('', map { "$_ $name.$domain\n" } @pods), '') unless $address;
    my $turns = join ', ', map { "$_ : $pods[$_] . " . read_file("$scratch/endpoints/$name/$pods[$_]") } 0 .. $#pods;
    return ("$address $name.$domain\n", @pods ? "ip daddr $address tcp dport $port dnat ip to numgen inc mod ${\ scalar @pods} map { $turns }\n" : '');
}

sub load_services
{
    my @described = map { [ describe_service($_) ] } sort keys %services;
    my $rules = join '', map { $_->[1] } @described;
    my $chains = join '', map { "chain $_ {\ntype nat hook $_ priority -100\n$rules}\n" } qw(prerouting output);
    write_file("$scratch/rules", "table ip services\nflush table ip services\ntable ip services {\n$chains}\n");
    run('nft', '-f', "$scratch/rules");
    write_file("$scratch/names.new", join '', map { $_->[0] } @described);
    rename "$scratch/names.new", "$scratch/names" or die "rename: $!\n";
    kill 'HUP', $dnsmasq;
    return;
}

sub change_services
{
    my ($change) = @_;
    open my $lock, '>', "$scratch/services.lock" or die "services.lock: $!\n";
    flock $lock, LOCK_EX or die "flock: $!\n";
    $change->();
    load_services();
    close $lock;
    return;
}

# A service without a port is headless. Add all services before the first process that publishes an endpoint.
sub add_service
{
    my ($name, $port) = @_;
    my $address = '10.96.1.' . (1 + keys %services);
    return change_services(sub { $services{$name} = $port ? { address => $address, port => $port } : {} });
}

sub publish
{
    my ($service, $address, $port) = @_;
    return change_services(sub { write_file("$scratch/endpoints/$service/$address", $port) });
}

sub withdraw
{
    my ($service, $address) = @_;
    return change_services(sub { unlink "$scratch/endpoints/$service/$address" });
}

# ---- Volumes ----

# Fills or updates a volume as the kubelet does. The files (path => text) belong to root and the pod's group. They lie in a new
# folder, the link ..data is swapped to that, and the old folder is removed.
sub mount_files
{
    my ($volume, $group, $mode, %files) = @_;
    my ($old, $new) = (readlink "$volume/..data", '..version_' . ++$swaps);
    write_file("$volume/$new/$_", $files{$_}) for keys %files;
    run('chgrp', '-R', $group, "$volume/$new");
    chmod $mode | oct 440, map { "$volume/$new/$_" } keys %files;
    symlink $new, "$volume/..data_tmp" or die "symlink: $!\n";
    rename "$volume/..data_tmp", "$volume/..data" or die "rename: $!\n";
    symlink "..data/$_", "$volume/$_" for grep { !-l "$volume/$_" } map { m{^([^/]+)} } keys %files;
    remove_tree("$volume/$old") if $old;
    return;
}

# ---- The start ----

sub skip_all { my ($reason) = @_; print "1..0 # SKIP $reason\n"; exit 0 }

sub enter_namespaces
{
    if ($> != 0) {
        skip_all('this test needs root or sudo') if system('sudo -n true 2>/dev/null') != 0;
        exec qw(sudo -n -E), $^X, abs_path($0) or die "sudo: $!\n";
    }
    my @unshare = qw(unshare --net --mount --pid --fork --kill-child --mount-proc);
    skip_all('this machine has no namespaces') if (attempt(@unshare, 'true'))[0];
    system("command -v $_ >/dev/null") == 0 or skip_all("$_ is not installed: run make deps") for qw(nft dnsmasq);
    skip_all('this kernel has no nftables') if (attempt(@unshare, qw(nft add table ip services)))[0];
    IPC::Run::run([ "$top/tests/tools/image", 'build' ], '>', \my $image);
    skip_all('this machine cannot build the image') if $? >> 8 == 2;
    die "the image was not built\n" if $?;
    local $ENV{PODS_IMAGE} = $image =~ s/\n//r;
    # Process 1 is a shell, which reaps the processes of a killed server.
    exec @unshare, 'sh', '-c', '"$@"; exit $?', 'sh', $^X, abs_path($0) or die "unshare: $!\n";
}

sub start_machine
{
    umask oct 22;
    remove_tree($logs);
    write_file("$logs/resolv.conf", "nameserver $name_server\nsearch $domain svc.cluster.local cluster.local\noptions ndots:5\n");
    run('sh', '-ec', <<"SH", 'sh', "$logs/resolv.conf");
mount --bind "\$1" /etc/resolv.conf
mount -t tmpfs -o mode=755 tmpfs /run
ip link set lo up
ip address add $machine dev lo
ip address add $name_server dev lo
ip route add local 10.96.1.0/24 dev lo src $machine
ip route add blackhole 10.244.0.0/24
echo 1 >/proc/sys/net/ipv4/ip_forward
SH
    write_file("$scratch/names", "$machine machine.$domain\n");
    $dnsmasq = spawn('dnsmasq', qw(dnsmasq --keep-in-foreground --conf-file=/dev/null --log-facility=- --no-resolv --no-hosts),
        '--local=/cluster.local/', "--listen-address=$name_server", '--bind-interfaces', "--addn-hosts=$scratch/names");
    wait_until('the name server answers', sub { gethostbyname 'machine' });
    return;
}

if (!$^C) {
    enter_namespaces() unless $ENV{PODS_IMAGE};
    delete @ENV{ grep { /^PG(?!_)/ } keys %ENV };
    start_machine();
}

1;
