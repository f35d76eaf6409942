# A primary and its replicas, each in a network namespace of its own. Nothing here ever repairs a node. By default each has a small
# filesystem for its WAL, and an init system starts again what ended. With `bare` there is neither: only tanist starts a server.
# The servers are lived in (LivedIn.pm).
#
#   ChaosNodes::own_world();                      # before anything else: namespaces for this program
#   my $c = ChaosNodes->new(nodes => 3);
#   $c->names;  $c->sql('pg1', '...');            # over the Unix socket; undef if it does not answer
#   $c->kill9('pg1');  $c->freeze('pg1');  $c->thaw('pg1');  $c->cut('pg1', 'proxy');  $c->heal;
#   $c->fill('pg1');  $c->unfill('pg1');  $c->tick;  $c->power_off('pg1');  $c->power_on('pg1');
#   my $at = $c->place('m1');                     # of some other program: { host => ..., run => [ what its command begins with ] }
#
# It has what Tanist.pm asks of a cluster. `proxy` is this program's own network, where the clients are.
# A cut drops packets of one direction without a word, by a neighbour entry with a hardware address that nobody has.
package ChaosNodes;

use strict;
use warnings;
use TestEnv qw(poll_until true_within);
use IPC::Run ();
use LivedIn;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Time::HiRes qw(time sleep);

our $has_net = 0;    # namespaces are there: cuts and small filesystems work
my $wal_mb = 200;    # of the small filesystem

# Runs the program again as the second process of new namespaces (user, network, mounts, processes), whose first one reaps orphans
# and takes everything along when it ends. No privilege is needed where user namespaces are allowed.
sub own_world
{
    if ($ENV{CHAOS_WORLD}) {
        $has_net = $ENV{CHAOS_WORLD} eq 'own';
        return;
    }
    my @unshare = qw(unshare -U --map-current-user --keep-caps -n -m -p -f --mount-proc --kill-child);
    my $can = system("@unshare ip link add br0 type bridge >/dev/null 2>&1") == 0;
    $ENV{CHAOS_WORLD} = $can ? 'own' : 'shared';
    my $init = 'my $p = fork; if (!$p) { exec @ARGV; exit 127 } $SIG{TERM} = $SIG{INT} = sub { kill $_[0], $p };'
        . ' while (1) { my $w = wait; exit($? & 127 ? 1 : $? >> 8) if $w == $p }';
    exec @unshare, $^X, '-e', $init, '--', $^X, $0, @ARGV if $can;
    $has_net = 0;
}

# Options: nodes (3), conf, bare.
sub new
{
    my ($class, %o) = @_;
    my $self = bless { dir => PostgreSQL::Test::Utils::tempdir_short(), nodes => {}, order => [], n => $o{nodes} // 3, bare => $o{bare} }, $class;
    $ENV{PGUSER} = 'postgres';
    $self->{lived} = LivedIn->new(seed => LivedIn::seed_of_run());
    system('rm', '-rf', glob "$ENV{TESTDIR}/pg*");
    $self->_bridge if $has_net;
    $self->_node($_) for 1 .. $self->{n};
    $self->_first($o{conf} // '');
    $self->_replica("pg$_") for 2 .. $self->{n};
    return $self;
}

sub names { return @{ $_[0]{order} } }
sub node { my ($self, $name) = @_; return $self->{nodes}{$name} // die "no node $name\n" }
sub dir { return $_[0]{dir} }

# ---- The network ----

sub _run { my ($out, $err) = ('', ''); IPC::Run::run([@_], '<', \'', '>', \$out, '2>', \$err) or die "@_: $err\n"; return $out }
sub _ip { return "10.77.0.$_[0]" }
sub _mac { return sprintf '02:00:00:77:00:%02x', $_[0] }
sub _in { my ($n, @command) = @_; return $n->{holder} ? ('nsenter', "--net=/proc/$n->{holder}/ns/net", @command) : @command }

sub _bridge
{
    my ($self) = @_;
    _run(qw(ip link set lo up));
    _run(qw(ip link add br0 address), _mac(1), qw(type bridge));
    _run(qw(ip link set br0 up));
    _run(qw(ip addr add), _ip(1) . '/24', qw(dev br0));
    $self->{places} = { proxy => { id => 1, dev => 'br0' } };
}

# A network namespace of its own, with one address. Every neighbour is known from the start, so that a cut is the only thing that ever changes.
sub _connect
{
    my ($self, $name, $n) = @_;
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        exec qw(setpriv --pdeathsig KILL unshare -n sleep infinity) or POSIX::_exit(127);
    }
    my $own = readlink '/proc/self/ns/net';
    poll_until(sub { (readlink("/proc/$pid/ns/net") // $own) ne $own }) or die "no network namespace\n";
    @$n{qw(holder dev)} = ($pid, 'eth0');
    _run(qw(ip link add), "v$n->{id}", qw(type veth peer name eth0 address), _mac($n->{id}), 'netns', $pid);
    _run(qw(ip link set), "v$n->{id}", qw(master br0 up));
    _run(_in($n, @$_)) for [qw(ip link set lo up)], [ qw(ip addr add), _ip($n->{id}) . '/24', qw(dev eth0) ], [qw(ip link set eth0 up)];
    for my $other (values %{ $self->{places} }) {
        $self->_neighbour($n, $other, _mac($other->{id}));
        $self->_neighbour($other, $n, _mac($n->{id}));
    }
    $self->{places}{$name} = $n;
    return;
}

# Where a program may run that is no node: somewhere of its own, if the machine allows it.
sub place
{
    my ($self, $name) = @_;
    return { host => '127.0.0.1', run => [] } unless $has_net;
    my $n = { id => 20 + ++$self->{n_others} };
    $self->_connect($name, $n);
    return { host => _ip($n->{id}), run => [ _in($n) ] };
}

sub _node
{
    my ($self, $i) = @_;
    my $n = ChaosNodes::Node->new(name => "pg$i", id => 10 + $i, data => "$ENV{TESTDIR}/pg$i");
    if ($has_net) {
        $self->_connect("pg$i", $n);
    } else {
        $n->{port} = PostgreSQL::Test::Cluster::get_free_port();
    }
    if ($has_net && !$self->{bare}) {
        mkdir "$self->{dir}/wal$i";
        _run('mount', '-t', 'tmpfs', '-o', "size=${wal_mb}m,mode=0777", 'none', "$self->{dir}/wal$i");
        $n->{small} = "$self->{dir}/wal$i";
    }
    $n->{host} = $has_net ? _ip($n->{id}) : '127.0.0.1';
    $n->{sock} = "$self->{dir}/s$i";
    mkdir $n->{sock};
    $self->{nodes}{"pg$i"} = $n;
    push @{ $self->{order} }, "pg$i";
}

sub _neighbour { my ($self, $from, $to, $mac) = @_; _run(_in($from, qw(ip neigh replace), _ip($to->{id}), 'lladdr', $mac, 'dev', $from->{dev}, qw(nud permanent))) }
sub _place { my ($self, $name) = @_; return $self->{places}{$name} // die "no place $name\n" }

# Runs a command in the network of that place, and returns its output.
sub run_at { my ($self, $place, @command) = @_; return _run(_in($self->_place($place), @command)) }

# Packets from one to the other vanish, one way only.
sub cut_one_way
{
    my ($self, $from, $to) = @_;
    $self->_neighbour($self->_place($from), $self->_place($to), '02:00:00:77:de:ad');
    $self->{cuts}{"$from $to"} = 1;
}

sub cut { my ($self, $a, $b) = @_; $self->cut_one_way($a, $b); $self->cut_one_way($b, $a) }

sub heal
{
    my ($self) = @_;
    for (keys %{ $self->{cuts} // {} }) {
        my ($from, $to) = map { $self->_place($_) } split / /;
        $self->_neighbour($from, $to, _mac($to->{id}));
    }
    $self->{cuts} = {};
}

# ---- Making the cluster ----

sub _first
{
    my ($self, $conf) = @_;
    my $n = $self->node('pg1');
    my @wal = $n->{small} ? ('-X', "$n->{small}/wal") : ();
    my $lived = $self->{lived};
    _run(qw(initdb -U postgres -A trust -N --wal-segsize=1), $lived->initdb_options, '-D', $n->data_dir, @wal);
    $lived->make_past($n->data_dir);
    $conf .= "wal_keep_size = 32MB\nmax_slot_wal_keep_size = 96MB\n" unless $self->{bare};
    $self->{conf} = $lived->conf . <<"END" . $conf;
max_connections = 100
shared_buffers = 32MB
max_wal_senders = 10
max_replication_slots = 10
wal_log_hints = on
max_wal_size = 16MB
min_wal_size = 4MB
checkpoint_timeout = 30s
wal_retrieve_retry_interval = 500ms
wal_receiver_status_interval = 1s
autovacuum_naptime = 5s
fsync = off
hot_standby = on
log_line_prefix = '%m [%p] %q%a '
END
    $self->_own_conf($n);
    open my $hba, '>', $n->data_dir . '/pg_hba.conf' or die;
    print $hba $lived->hba('127.0.0.1/32', '10.77.0.0/24');
    close $hba;
    $self->start_node($n);
    poll_until(sub { defined $self->sql('pg1', 'SELECT 1') }) or die "pg1 does not start\n";
    $self->must('pg1', "CREATE ROLE $_->[0] LOGIN $_->[1] PASSWORD '$_->[0]-secret'")
        for [ 'tanist', 'SUPERUSER' ], [ 'app', '' ], [ 'replicator', 'REPLICATION' ];
    $self->must('pg1', $_) for 'CREATE DATABASE app OWNER app', $lived->sql;
}

sub _own_conf
{
    my ($self, $n) = @_;
    open my $out, '>', $n->data_dir . '/postgresql.conf' or die;
    printf $out "%spassword_encryption = scram-sha-256\nlisten_addresses = '%s'\nport = %d\nunix_socket_directories = '%s'\ncluster_name = '%s'\n", $self->{conf}, $n->{host}, $n->port,
        $n->{sock}, $n->{name};
    close $out;
}

sub _replica
{
    my ($self, $name) = @_;
    my ($n, $p) = ($self->node($name), $self->node('pg1'));
    my @wal = $n->{small} ? ('--waldir', "$n->{small}/wal") : ();
    _run('pg_basebackup', '-D', $n->data_dir, '-h', $p->{sock}, '-p', $p->port, '-U', 'postgres', qw(-c fast -X stream -C -S), $name, @wal);
    $self->_own_conf($n);
    open my $auto, '>>', $n->data_dir . '/postgresql.auto.conf' or die;
    print $auto "primary_conninfo = 'host=$p->{host} port=" . $p->port . " user=replicator password=replicator-secret dbname=postgres application_name=$name'\n",
        "primary_slot_name = '$name'\n";
    close $auto;
    open my $signal, '>', $n->data_dir . '/standby.signal' or die;
    close $signal;
    $self->start_node($n);
    poll_until(sub { ($self->sql($name, 'SELECT pg_is_in_recovery()') // '') eq 't' }) or die "$name does not start\n";
}

# What tanist's rejoin_command runs: contrib/hooks/rejoin, with the node's service locked meanwhile.
sub write_hook
{
    my ($self, $hook) = @_;
    my ($conf, $script) = ("$self->{dir}/rejoin.conf", "$self->{dir}/rejoin");
    my $bin = $TestEnv::server_bindir;
    open my $c, '>', $conf or die;
    print $c "BINDIR='$bin'\nSOURCE='user=tanist password=tanist-secret dbname=postgres'\nREBUILD=yes\n",
        "REPLICATION='user=replicator password=replicator-secret'\n";
    for my $n (values %{ $self->{nodes} }) {
        print $c "DATADIR_$n->{name}='" . $n->data_dir . "'\n";
        print $c "SSH_$n->{name}='nsenter --net=/proc/$n->{holder}/ns/net bash -c'\n" if $n->{holder};
    }
    close $c;
    open my $s, '>', $script or die;
    print $s "#!/bin/sh\n";
    # The hook leaves the old data of a copy to the operator, and it would fill the small disks.
    print $s "[ \$TANIST_NODE != $_->{name} ] || rm -rf $_->{small}/wal.tanist-old.*\n" for grep { $_->{small} } values %{ $self->{nodes} };
    print $s "exec flock -o $self->{dir}/\$TANIST_NODE.lock $hook $conf\n";
    close $s;
    chmod 0755, $script;
    return $script;
}

# Returns tanist's node_command: contrib/hooks/node, which reaches a node only while the network does.
sub node_command
{
    my ($self) = @_;
    my $conf = "$self->{dir}/node.conf";
    append_to_file($conf, "BINDIR='$TestEnv::server_bindir'\n");
    for my $n (values %{ $self->{nodes} }) {
        append_to_file($conf, "DATADIR_$n->{name}='" . $n->data_dir . "'\n");
        append_to_file($conf, "SSH_$n->{name}='$TestEnv::top/tests/chaos/remote $n->{host} $n->{holder}'\n") if $n->{holder};
    }
    return "$TestEnv::top/contrib/hooks/node $conf";
}

# ---- The init system ----

# The postmaster that its pid file names, if it lives.
sub pid_of
{
    my ($self, $name) = @_;
    open my $in, '<', $self->node($name)->data_dir . '/postmaster.pid' or return 0;
    my ($pid) = (<$in> // '') =~ /^(\d+)/;
    return $pid && _state($pid) !~ /[ZX-]/ ? $pid : 0;
}

sub _state
{
    my ($pid) = @_;
    open my $in, '<', "/proc/$pid/stat" or return '-';
    my ($state) = (<$in> // '') =~ /^\d+ \(.*\) (\S)/s;
    return $state // '-';
}

sub running { my ($self, $name) = @_; return $self->pid_of($name) }

# Not while rejoin_command has the node.
sub start_node
{
    my ($self, $n) = @_;
    my @start = ('pg_ctl', 'start', '-W', '-s', '-D', $n->data_dir, '-l', "$PostgreSQL::Test::Utils::log_path/$n->{name}.log");
    return system('flock', '-n', '-o', "$self->{dir}/$n->{name}.lock", _in($n, @start)) == 0;
}

# Starts what ended: `restart_after` seconds later, as a service manager does.
sub tick
{
    my ($self) = @_;
    return if $self->{bare};
    for my $n (values %{ $self->{nodes} }) {
        if ($self->pid_of($n->{name})) {
            delete $n->{ended};
            next;
        }
        $n->{ended} //= time;
        next if time < $n->{ended} + ($n->{restart_after} // 0.5);
        $n->{starts}++;
        $self->start_node($n);
        $n->{ended} = time;
    }
}

# ---- SQL ----

# Over the Unix socket of a node, as postgres; undef if that fails or takes longer (20 s by default).
sub sql
{
    my ($self, $name, $sql, $db, $seconds) = @_;
    my $n = $self->node($name);
    my ($out, $err) = ('', '');
    my $ok = IPC::Run::run([ 'timeout', '-s', 'KILL', $seconds // 20, 'psql', '-XAtq', '-F', ' ', '-v', 'ON_ERROR_STOP=1', '-h', $n->{sock}, '-p', $n->port, '-d', $db // 'postgres', '-f', '-' ],
        '<', \$sql, '>', \$out, '2>', \$err);
    $self->{error} = $err;
    chomp $out;
    return $ok ? $out : undef;
}

sub must
{
    my ($self, $name, @sql) = @_;
    my $out = $self->sql($name, @sql);
    die "$name: $sql[0]: " . ($self->{error} || 'it takes too long') . "\n" unless defined $out;
    return $out;
}

# ---- What faults do ----

sub kill9 { my ($self, $name) = @_; my $pid = $self->pid_of($name) or return; kill 'KILL', $pid }

# The machines of these places lose their power: no packet comes or goes, and all their processes die. Needs namespaces.
sub power_off
{
    my ($self, @names) = @_;
    my @places = map { $self->_place($_) } @names;
    _run(qw(ip link set), "v$_->{id}", 'nomaster') for @places;
    my %holder = map { readlink("/proc/$_->{holder}/ns/net") => $_->{holder} } @places;
    poll_until(sub {
        my @alive = grep { my $holder = $holder{ readlink("/proc/$_/ns/net") // '' }; $holder && $holder != $_ } map { m{(\d+)} } glob '/proc/[0-9]*';
        kill 'KILL', @alive;
        return !@alive;
    });
    return;
}

# The machines are back. Their servers stay stopped.
sub power_on
{
    my ($self, @names) = @_;
    _run(qw(ip link set), 'v' . $self->_place($_)->{id}, qw(master br0)) for @names;
    return;
}

sub pids
{
    my ($self, $name) = @_;
    my $root = $self->pid_of($name) or return;
    my %children;
    for my $stat (glob '/proc/[0-9]*/stat') {
        open my $in, '<', $stat or next;
        my ($pid, $ppid) = (<$in> // next) =~ /^(\d+) \(.*\) \S (\d+)/s or next;
        push @{ $children{$ppid} }, $pid;
    }
    my @all = ($root);
    for (my $i = 0; $i < @all; $i++) { push @all, @{ $children{ $all[$i] } // [] } }
    return @all;
}

# The postmaster first, so that it forks no more; then again until no new child shows.
sub freeze
{
    my ($self, $name) = @_;
    my $n = $self->node($name);
    my %stopped;
    for (1 .. 10) {
        my @new = grep { !$stopped{$_} } $self->pids($name) or last;
        kill 'STOP', $_ for @new;
        @stopped{@new} = (1) x @new;
    }
    push @{ $n->{frozen} }, keys %stopped;
}

sub thaw { my ($self, $name) = @_; kill 'CONT', reverse @{ delete $self->node($name)->{frozen} // [] } }

# The whole of the small filesystem; then the server's spare segments are used up, as long as it can write.
sub fill
{
    my ($self, $name) = @_;
    my $n = $self->node($name);
    system("dd if=/dev/zero of=$n->{small}/filler bs=64k 2>/dev/null");
    my $end = time + 20;
    1 while time < $end && defined $self->sql($name, q(SELECT pg_logical_emit_message(false, 'fill', repeat('x', 200000)) FROM generate_series(1, 20)));
}

sub unfill { my ($self, $name) = @_; unlink $self->node($name)->{small} . '/filler' }

END {
    my $status = $?;
    for my $n (@ChaosNodes::Node::all) {
        open my $in, '<', $n->data_dir . '/postmaster.pid' or next;
        my ($pid) = (<$in> // '') =~ /^(\d+)/ or next;
        kill 'CONT', @{ $n->{frozen} // [] };
        kill 'QUIT', $pid;
        true_within(sub { _state($pid) =~ /[ZX-]/ }, 10);
    }
    system('umount', '-l', $_->{small}) for grep { $_->{small} } @ChaosNodes::Node::all;
    $? = $status;
}

package ChaosNodes::Node;

our @all;
sub new { my ($class, %o) = @_; my $self = bless {%o}, $class; push @all, $self; return $self }
sub port { return $_[0]{port} // 5432 }
sub data_dir { return $_[0]{data} }

1;
