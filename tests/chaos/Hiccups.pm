# Plays cells of the table of hiccups (HiccupTable.pm) on a cluster with the settings of `tanist init`. Load this before every other
# module of the tests.
#
#   Hiccups::play(tanists => 3, cells => qr/^primary/);
#
# In each cell the same load (HiccupLoad.pm) runs through tanist and directly on the primary. A program without an error there must have
# none here. The test plays each hiccup at its median length, or else the cells that match its argument, a pattern.
package Hiccups;

use strict;
use warnings;
# All cells of one file last over ten minutes.
BEGIN { $ENV{TANIST_TEST_MAX} //= 1800 }
use TestEnv qw(poll_until);
use ChaosNodes;
BEGIN { ChaosNodes::own_world() }
use ChaosRun;
use EtcdCluster;
use Fcntl qw(O_NONBLOCK O_WRONLY);
use HiccupLoad;
use HiccupTable;
use List::Util qw(first uniq);
use POSIX qw(mkfifo);
use Test::More;
use Time::HiRes qw(sleep time);
use Wire;

my ($c, $r, $etcd, @t);
my ($HTTP_PORT, $DESCRIPTORS) = (8432, 400);
# Seconds: of a stutter or a loss of packets; in which every connection sends a packet; and of the load after the hiccup.
my ($SPELL, $KEEPALIVE, $AFTERWARDS) = (8, 6, 2);
# What a failover may do to a program.
my $FAILED_OVER = qr/^(?:closed|08006|08007|40001|57P01):/;

# ---- The cluster ----

sub _must { my (@command) = @_; return system(@command) == 0 || die "@command: $?\n" }

# Each shortage of the host can be caused: the log goes through a pipe, state_dir is small, and descriptors are few.
sub _add_tanist
{
    my ($name) = @_;
    my $t = $r->add_tanist(name => $name, %{ $c->place($name) });
    my ($pipe, $state) = map { $t->dir . "/$_" } qw(pipe state);
    mkfifo($pipe, 0600) or die "$pipe: $!\n";
    mkdir $state or die "$state: $!\n";
    _must(qw(mount -t tmpfs -o), 'size=1m,mode=700', 'small', $state);
    $t->{shipper} = fork() // die "fork: $!\n";
    exec 'sh', '-c', 'exec cat <"$0" >>"$1"', $pipe, $t->log_file or POSIX::_exit(127) if !$t->{shipper};
    push @{ $t->{run} }, 'prlimit', "--nofile=$DESCRIPTORS", 'sh', '-c', 'exec "$@" 2>"$0"', $pipe;
    $t->set(tanist => state_dir => $state, stop_delay => 0)->set(http => address => $t->host, port => $HTTP_PORT);
    $t->set(failover => synchronous => 'quorum', lost_transaction => 'disconnect', commit_resolution => undef, rebuild => undef);
    $t->set(coordination => etcd => $etcd->urls, name => $name, address => $t->host . ':' . $t->port) if $etcd;
    return $t;
}

sub _guest_of { my ($cell) = @_; return "guest_$cell->{part}_$cell->{amount}" }

sub _set_up
{
    my ($tanists) = @_;
    # A lived-in server may have timeouts that end an idle transaction.
    local $ENV{LIVED_IN} = 0;
    # Idle direct connections then send packets too, so that a reset finds them.
    $c = ChaosNodes->new(bare => 1, conf => "tcp_keepalives_idle = 4\n");
    $r = ChaosRun->new(options => { mode => 'quorum' }, cluster => $c);
    $etcd = EtcdCluster->new(members => 3, places => { map { $_ => $c->place($_) } qw(m1 m2 m3) }) if $tanists > 1;
    @t = map { _add_tanist("t$_") } 1 .. $tanists;
    $c->must('pg1', $HiccupLoad::ddl, 'app');
    $c->must('pg1', "CREATE ROLE $_ LOGIN PASSWORD '$_-secret'") for map { _guest_of($_) } grep { $_->{how} =~ /logins/ } HiccupTable::cells();
    $r->start_tanists;
    return;
}

sub _is_whole
{
    my ($leader) = $etcd ? $r->leaders : @t;
    return $r->because('no leader') if !$leader;
    return 0 if !($etcd ? $r->members_are_whole($leader) : $r->has_writer($leader));
    for my $t (@t) {
        my @unused = grep { $_->{role} ne 'primary' && $_->{readable} ne 't' } $r->console($t, 'SHOW NODES');
        return $r->because("$t->{name} does not read from $unused[0]{node}") if @unused;
    }
    return $leader;
}

# Returns the leader when every part serves again.
sub _await_whole { return $r->until_true(120, \&_is_whole) }

# ---- The parts ----

# A part has its places, and its processes. Each function returns the parts that have the hiccup in turn.
sub _node { my ($name) = @_; return { node => $name, places => [$name], pids => sub { $c->pids($name) } } }

# The replica that runs a report comes first.
sub _replicas
{
    my @names = grep { $_ ne $r->{writer} } $c->names;
    my %reports = map { $_ => $c->must($_, q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) } @names;
    return map { _node($_) } sort { $reports{$b} <=> $reports{$a} } @names;
}

my %parts_of = (
    client   => sub { my ($cell) = @_; return { places => ['proxy'], pids => sub { map { $_->pids } @{ $cell->{loads} } } } },
    tanist   => sub { my $t = $_[0]{leader}; return { tanist => $t, places => [ $t->{name} ], pids => sub { $t->pid } } },
    primary  => sub { _node($r->{writer}) },
    replica  => sub { (_replicas())[0] },
    replicas => \&_replicas,
    etcd     => sub { return { places => [ $etcd->names ], pids => sub { map { $etcd->member($_)->{pid} } $etcd->names } } },
);

# ---- The hiccups ----

sub _while_paused
{
    my ($part, $meanwhile) = @_;
    # A postmaster may fork while it is being stopped.
    my @pids = uniq map { grep { kill 'STOP', $_ } $part->{pids}->() } 1, 2;
    $meanwhile->();
    kill 'CONT', reverse @pids;
    return;
}

# The rules get the place, and return the matches and the verdict of nftables for packets that arrive, and for those that leave.
sub _filter
{
    my ($part, $seconds, $rules) = @_;
    for my $place (@{ $part->{places} }) {
        my ($in, $out) = $rules->($place);
        $c->run_at($place, 'nft', "table ip hiccup { chain i { type filter hook input priority 0; $in; }; chain o { type filter hook output priority 0; $out; }; }");
    }
    sleep $seconds;
    $c->run_at($_, qw(nft delete table ip hiccup)) for @{ $part->{places} };
    return;
}

sub _cut { my ($part, $seconds) = @_; return _filter($part, $seconds, sub { ('iif != lo drop', 'accept') }) }

sub _reset_rules
{
    my ($place) = @_;
    my $peers = join ', ', uniq map { /:(\d+) +([\d.]+):(\d+)/ ? "$2 . $3 . $1" : () } split /\n/, $c->run_at($place, qw(ss -4Htn state established));
    return map { "ip $_->[0] . tcp $_->[1] . tcp $_->[2] { $peers } tcp flags & rst == 0 reject with tcp reset" } [qw(saddr sport dport)], [qw(daddr dport sport)];
}

sub _stop
{
    my ($part, $mode, $seconds) = @_;
    my $postmaster = $c->pid_of($part->{node});
    kill { smart => 'TERM', fast => 'INT', immediate => 'QUIT' }->{$mode}, $postmaster;
    return sleep $seconds if $seconds;
    poll_until(sub { $c->pid_of($part->{node}) != $postmaster });
    # As a service manager would. tanist may be first.
    $c->start_node($c->node($part->{node}));
    return poll_until(sub { $c->sql($part->{node}, 'SELECT 1') });
}

# The load's pool has connections to spare. A role that has none yet makes tanist log in meanwhile.
sub _slow_logins
{
    my ($part, $seconds, $cell) = @_;
    my ($node, $role) = ($c->node($part->{node}), _guest_of($cell));
    my @warm = map { $cell->{leader}->wire } 1 .. 10;
    $_->value('BEGIN; SELECT txid_current()') for @warm;
    $_->value('COMMIT') for @warm;
    my $admin = Wire->connect(host => $node->{sock}, port => $node->port, user => 'postgres');
    $admin->value($_) for "ALTER SYSTEM SET pre_auth_delay = $seconds", 'SELECT pg_reload_conf()';
    my $end = time + $seconds + $SPELL;
    my $guest = fork() // die "fork: $!\n";
    exec 'psql', '-XAtq', '-o', '/dev/null', '-c', 'SELECT txid_current()', $cell->{leader}->conninfo('app', user => $role) or POSIX::_exit(127) if !$guest;
    sleep $end - time;
    $admin->value($_) for 'ALTER SYSTEM RESET pre_auth_delay', 'SELECT pg_reload_conf()';
    $admin->terminate;
    return waitpid $guest, 0;
}

sub _pause_host { my ($part, $seconds) = @_; return _while_paused($part, sub { _cut($part, $seconds) }) }

my %hiccup_of = (
    pauses   => sub { my ($part, $seconds) = @_; _while_paused($part, sub { sleep $seconds }) },
    'pauses in maintenance' => sub {
        my ($part, $seconds, $cell) = @_;
        $cell->{leader}->console('MAINTENANCE ON');
        _while_paused($part, sub { sleep $seconds });
        poll_until(sub { ($cell->{leader}->console('SHOW CLUSTERS'))[0]{write_reason} eq 'ok' });
        $cell->{leader}->console('MAINTENANCE OFF');
    },
    stutters => sub {
        my ($part, $seconds) = @_;
        for (my $end = time + $SPELL; time < $end; sleep $seconds / 5) {
            _while_paused($part, sub { sleep $seconds });
        }
    },
    loses      => sub { my ($part, $percent) = @_; _filter($part, $SPELL, sub { ("numgen random mod 100 < $percent drop", 'accept') }) },
    'is cut'   => \&_cut,
    'is reset' => sub { _filter($_[0], $KEEPALIVE, \&_reset_rules) },
    'takes logins slowly'         => \&_slow_logins,
    'stops smart beside sessions' => sub { _stop($_[0], 'smart', $_[1]) },
    (map { my $mode = $_; ("stops $mode" => sub { _stop($_[0], $mode, $_[1]) }) } qw(smart fast immediate)),
    'has its host paused'                       => \&_pause_host,
    'has its host paused within max_host_pause' => \&_pause_host,
    'has its log unread' => sub {
        my ($part, $seconds) = @_;
        my $t = $part->{tanist};
        sysopen my $pipe, $t->dir . '/pipe', O_WRONLY | O_NONBLOCK or die "pipe: $!\n";
        _while_paused({ pids => sub { $t->{shipper} } }, sub { 1 while syswrite $pipe, "\n"; sleep $seconds });
    },
    'has its disk full' => sub {
        my ($part, $seconds) = @_;
        my $filler = $part->{tanist}->dir . '/state/filler';
        system("dd if=/dev/zero of=$filler bs=1k count=2048 2>/dev/null") != 0 or die "the disk is not full\n";
        sleep $seconds;
        unlink $filler;
    },
    'lacks descriptors' => sub {
        my ($part, $seconds) = @_;
        my @crowd;
        push @crowd, $part->{tanist}->wire('app', fail_ok => 1) until @crowd && $crowd[-1]{error} || @crowd > $DESCRIPTORS;
        sleep $seconds;
        $_->terminate for @crowd;
    },
);

# ---- One cell ----

sub _set_host_pause
{
    my ($value) = @_;
    for my $t (@t) {
        $t->set(tanist => max_host_pause => $value)->reload;
        $t->console('RECONNECT');
    }
    return;
}

# Direct sessions would keep a server from ending its smart shutdown, and so would the holder.
sub _start_loads
{
    my ($cell) = @_;
    my $is_alone = $cell->{title} =~ /^primary stops smart \d/;
    # TCP doubles its pauses, so the answer that a cut has dropped may come twice as late as the cut has lasted.
    local $Wire::timeout = $Wire::timeout + ($cell->{how} =~ /^(?:is cut|has its host paused)/ ? $cell->{amount} : 0);
    my @through = ($cell->{leader}, (first { $_ != $cell->{leader} } @t) // ());
    my $primary = $c->node($r->{writer});
    my @loads = map { HiccupLoad->new(name => $_->{name}, host => $_->host, port => $_->port, http => 'http://' . $_->host . ":$HTTP_PORT", $is_alone ? (without => 'holder') : ()) } @through;
    return @loads, $is_alone ? () : HiccupLoad->new(name => 'direct', host => $primary->{host}, port => $primary->port);
}

sub _is_excused
{
    my ($cell, $program, $error) = @_;
    return 0 if $error =~ /^(?:wrong|health|XX000):/;
    return 1 if $cell->{errors}{direct}{$program} || $cell->{failed_over} && $error =~ $FAILED_OVER;
    my $reason = HiccupTable::reason_for($cell->{title}, scalar @t, $program, $error);
    $cell->{reasons}{$reason} = 1 if $reason;
    return !!$reason;
}

sub _play_cell
{
    my ($cell, $leader) = @_;
    my ($title, $primary) = ($cell->{title}, $r->{writer});
    note(ChaosRun::clock(time) . " $title");
    $cell->{leader} = $leader;
    _set_host_pause('1min') if $title =~ /within max_host_pause/;
    my @loads = @{ $cell->{loads} = [ _start_loads($cell) ] };
    $hiccup_of{ $cell->{how} }->($_, $cell->{amount}, $cell) for $parts_of{ $cell->{part} }->($cell);
    sleep $AFTERWARDS;
    $_->stop for @loads;
    $cell->{errors} = { map { $_->name => $_->errors } @loads };
    _set_host_pause(undef) if $title =~ /within max_host_pause/;
    poll_until(sub { ($c->sql($primary, 'SELECT 1') // !$c->pid_of($primary)) }) if $title =~ /^primary stops smart/;

    $leader = _await_whole();
    ok($leader, "$title: all returns to normal") or die "the cluster is not whole: $r->{because}\n";
    $cell->{failed_over} = $r->{writer} ne $primary;
    ok(!$cell->{failed_over}, "$title: the primary stays") if !$cell->{may_fail_over};
    my @faults;
    for my $name (map { $_->{name} } @t) {
        while (my ($program, $errors) = each %{ $cell->{errors}{$name} // {} }) {
            push @faults, map { "$name $program: $_" } grep { !_is_excused($cell, $program, $_) } uniq @$errors;
        }
    }
    is(join("\n", sort @faults), '', "$title: programs notice no more than on a direct connection");
    note("$title: tanist has failed over") if $cell->{failed_over};
    note("$title: differs on purpose. $_") for sort keys %{ $cell->{reasons} };
    return $leader;
}

# Options: tanists (1, or 3 with etcd), cells (a pattern of their titles).
sub play
{
    my (%o) = @_;
    plan skip_all => 'this machine allows no user namespaces' if !$ChaosNodes::has_net;
    plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();
    local $ENV{PATH} = "$ENV{PATH}:/usr/sbin";
    _set_up($o{tanists});
    my $leader = _await_whole() or die "the cluster is not whole: $r->{because}\n";
    my @chosen = grep { @ARGV ? $_->{title} =~ /$ARGV[0]/ : $_->{is_median} } HiccupTable::cells();
    $leader = _play_cell($_, $leader) for grep { $_->{title} =~ $o{cells} && ($etcd || $_->{part} ne 'etcd') } @chosen;
    $_->stop(signal => 'INT') for @t;
    _must('umount', $_->dir . '/state') for @t;
    return done_testing();
}

1;
