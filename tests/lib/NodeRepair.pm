# contrib/hooks/node as the node_command of a TanistCluster. A test can read its calls, hold them, and put faults before them.
#
#   my $r = NodeRepair->new($c);                     # $r->command is the value of node_command
#   $r->hold('clone');  $r->release('clone');        # every such action waits before it begins
#   $r->before('stop', 'pg1', 'exit 1');             # shell text that runs once, before the next such action
#   $r->before('stop', 'pg1', 'act; block');         # `act` runs the action; `block` waits
#   $r->reached;  $r->release;                       # ... and these wait for `block`, and end it
#   $r->row($t, 'pg2')->{repair};  $r->whole($t, 'all stream again');
package NodeRepair;

use strict;
use warnings;
use TestEnv qw($top eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use Test::More;

my @all;

sub new
{
    my ($class, $c) = @_;
    my $self = bless { cluster => $c, dir => PostgreSQL::Test::Utils::tempdir_short() }, $class;
    append_to_file("$self->{dir}/node.conf", "SSH=\nBINDIR='$TestEnv::server_bindir'\n");
    append_to_file("$self->{dir}/command", "dir='$self->{dir}' program='$top/contrib/hooks/node'\n" . <<'END');
echo "$TANIST_ACTION $TANIST_NODE" >>"$dir/calls"
[ ! -e "$dir/off-$TANIST_NODE" ] || exit 75
wait_while() { while [ -e "$dir/hold-$1" ]; do sleep 0.02; done; }
act() { "$program" "$dir/node.conf"; }
block() { : >"$dir/hold-block"; wait_while block; }
if [ -e "$dir/hold-$TANIST_ACTION" ]; then echo $$ >"$dir/held"; echo 'tanist: progress=40/100'; wait_while "$TANIST_ACTION"; fi
if mv "$dir/$TANIST_ACTION.$TANIST_NODE" "$dir/fault" 2>/dev/null; then . "$dir/fault"; fi
exec "$program" "$dir/node.conf"
END
    $self->add($_, $c->node($_)->data_dir) for $c->names;
    push @all, $self;
    return $self;
}

sub add { my ($self, $name, $data) = @_; $self->{data}{$name} = $data; return append_to_file("$self->{dir}/node.conf", "DATADIR_$name='$data'\n") }
sub command { my ($self) = @_; return "'sh $self->{dir}/command'" }
sub hold { my ($self, $action) = @_; return append_to_file("$self->{dir}/hold-$action", '') }
sub before { my ($self, $action, $node, $text) = @_; return append_to_file("$self->{dir}/$action.$node", "$text\n") }
sub reached { my ($self) = @_; return poll_until(sub { -e "$self->{dir}/hold-block" }) }
sub release { my ($self, $action) = @_; return unlink "$self->{dir}/hold-" . ($action // 'block') }

# Returns true while the action that was held last runs.
sub held { my ($self) = @_; return kill 0, slurp_file("$self->{dir}/held") =~ /(\d+)/ }

# Returns the calls since the last time, as "restart pg2, stop pg1". Those of the actions status and password are left out.
sub calls
{
    my ($self) = @_;
    my @calls = -e "$self->{dir}/calls" ? split /\n/, slurp_file("$self->{dir}/calls") : ();
    my @new = @calls[ $self->{n_calls} // 0 .. $#calls ];
    $self->{n_calls} = @calls;
    return join ', ', grep { !/^(?:status|password) / } @new;
}

sub row { my ($self, $t, $name) = @_; return (grep { $_->{node} eq $name } $t->console('SHOW NODES'))[0] // {} }

sub _pid
{
    my ($data) = @_;
    my ($pid) = (eval { slurp_file("$data/postmaster.pid") } // '') =~ /^(\d+)/;
    return $pid && (eval { slurp_file("/proc/$pid/stat") } // '') =~ /\) [^ZX] / ? $pid : undef;
}

# Tells the test's nodes which servers run now.
sub find_servers { my ($self) = @_; $_->{_pid} = _pid($_->data_dir) for $self->{cluster}->nodes; return }

# Ends a node's server as a crash does. No later action finds its data.
sub lose
{
    my ($self, $name) = @_;
    my $data = $self->{data}{$name};
    $self->add($name, "/nonexistent/$name");
    kill 'QUIT', _pid($data);
    return poll_until(sub { !_pid($data) });
}

# Ends a node's server as a crash does. Its host is out of reach until power_on, which starts no server. The processes of the server
# that the test has stopped by SIGSTOP follow its name.
sub power_off
{
    my ($self, $name, @stopped) = @_;
    append_to_file("$self->{dir}/off-$name", '');
    kill 'QUIT', _pid($self->{data}{$name});
    kill 'KILL', @stopped;
    poll_until(sub { !_pid($self->{data}{$name}) });
    return $self->find_servers;
}

sub power_on { my ($self, $name) = @_; return unlink "$self->{dir}/off-$name" }

# One assertion: every node serves, and none is being repaired.
sub whole
{
    my ($self, $t, $name) = @_;
    local $Test::Builder::Level = $Test::Builder::Level + 1;    ## no critic (ProhibitPackageVars)
    my $ok = eventually_ok(sub { !grep { $_->{state} ne 'ok' || $_->{readable} ne 't' || $_->{repair} } $t->console('SHOW NODES') }, $name)
        or diag(explain($t->console('SHOW NODES')));
    $self->find_servers;
    return $ok;
}

# Returns true when this node is the primary, and all others stream from it.
sub all_follow
{
    my ($self, $t, $primary) = @_;
    my $c = $self->{cluster};
    $c->poll_sql($primary, qq(SELECT count(*) FROM $TestEnv::senders WHERE state = 'streaming' AND pid NOT IN
        (SELECT active_pid FROM pg_replication_slots WHERE active AND slot_type = 'logical')), $c->names - 1);
    $self->find_servers;
    return $t->wait_ready(writer => $primary);
}

# Writes some WAL segments on the primary. Its checkpoints remove those that nothing keeps.
sub write_wal
{
    my ($self, $primary) = @_;
    return $self->{cluster}->sql($primary,
        'CREATE TABLE IF NOT EXISTS filler (i int);' . 'INSERT INTO filler SELECT generate_series(1, 1000); SELECT pg_switch_wal(); CHECKPOINT;' x 3);
}

# PostgreSQL::Test::Cluster ends only the servers that it knows.
END {
    local $? = $?;
    for my $self (@all) {
        $self->release($_) for qw(start rewind clone discard block);
        $self->find_servers;
        my %known = map { $_->data_dir => 1 } $self->{cluster}->nodes;
        kill 'QUIT', map { _pid($_) // () } grep { !$known{$_} } values %{ $self->{data} };
    }
}

1;
