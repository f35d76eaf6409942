# A cluster whose servers tanist starts and stops itself, by contrib/hooks/node.
#
#   my $r = NodeRepair->new($c);     # $r->command is the value of node_command
#   $r->row($t, 'pg2')->{repair};  $r->whole($t, 'all stream again');
#   $r->hold('clone');  $r->release('clone');     # that action waits before it begins
package NodeRepair;

use strict;
use warnings;
use TestEnv qw($top eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

my @all;

sub new
{
    my ($class, $c) = @_;
    my $self = bless { cluster => $c, dir => PostgreSQL::Test::Utils::tempdir_short() }, $class;
    append_to_file("$self->{dir}/node.conf", <<"END");
BINDIR='$TestEnv::server_bindir'
echo "\$TANIST_ACTION \$TANIST_NODE" >>'$self->{dir}/calls'
if [ -e "$self->{dir}/hold-\$TANIST_ACTION" ]; then echo \$\$ >'$self->{dir}/held'; echo 'tanist: progress=40/100'; fi
while [ -e "$self->{dir}/hold-\$TANIST_ACTION" ]; do sleep 0.05; done
END
    $self->add($_, $c->node($_)->data_dir) for $c->names;
    push @all, $self;
    return $self;
}

sub add { my ($self, $name, $data) = @_; $self->{data}{$name} = $data; return append_to_file("$self->{dir}/node.conf", "DATADIR_$name='$data'\n") }
sub command { my ($self) = @_; return "'$top/contrib/hooks/node $self->{dir}/node.conf'" }
sub hold { my ($self, $action) = @_; return append_to_file("$self->{dir}/hold-$action", '') }
sub release { my ($self, $action) = @_; return unlink "$self->{dir}/hold-$action" }

# Returns true while the action that was held last runs.
sub held { my ($self) = @_; return kill 0, slurp_file("$self->{dir}/held") =~ /(\d+)/ }

# Returns the calls since the last time, such as "start pg2".
sub calls
{
    my ($self) = @_;
    my @calls = -e "$self->{dir}/calls" ? split /\n/, slurp_file("$self->{dir}/calls") : ();
    my @new = @calls[ $self->{n_calls} // 0 .. $#calls ];
    $self->{n_calls} = @calls;
    return @new;
}

sub row { my ($self, $t, $name) = @_; return (grep { $_->{node} eq $name } $t->console('SHOW NODES'))[0] // {} }

sub _pid
{
    my ($data) = @_;
    my ($pid) = (eval { slurp_file("$data/postmaster.pid") } // '') =~ /^(\d+)/;
    return $pid && (eval { slurp_file("/proc/$pid/stat") } // '') =~ /\) [^ZX] / ? $pid : undef;
}

# Tells the test's nodes which servers run now.
sub find_servers { my ($self) = @_; $self->{cluster}->node($_)->{_pid} = _pid($self->{data}{$_}) for $self->{cluster}->names; return }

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
        $self->release($_) for qw(start rewind clone discard);
        $self->find_servers;
        my %known = map { $_ => 1 } $self->{cluster}->names;
        kill 'QUIT', map { _pid($self->{data}{$_}) // () } grep { !$known{$_} } keys %{ $self->{data} };
    }
}

1;
