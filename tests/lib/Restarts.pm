# contrib/hooks/node as the node_command of a TanistCluster, with faults that a test can put before an action.
#
#   my $r = Restarts->new($c);                       # $r->command is the value of node_command
#   $r->before('stop', 'pg1', 'exit 1');             # shell text that runs once, before the next such action
#   $r->block('restart', 'pg2');  $r->reached;  $r->release;
#   $r->whole($t, 'pg2');                            # true when pg2 is the primary and all others stream from it
package Restarts;

use strict;
use warnings;
use TestEnv qw($top poll_until);
use PostgreSQL::Test::Utils;

sub new
{
    my ($class, $c) = @_;
    my $dir = PostgreSQL::Test::Utils::tempdir_short();
    append_to_file("$dir/node.conf", join '', "SSH=\n", map { "DATADIR_$_='" . $c->node($_)->data_dir . "'\n" } $c->names);
    append_to_file("$dir/command", <<"END");
dir='$dir' program='$top/contrib/hooks/node'
echo "\$TANIST_ACTION \$TANIST_NODE" >>"\$dir/calls"
act() { "\$program" "\$dir/node.conf"; }
block() { : >"\$dir/reached"; while [ -e "\$dir/reached" ]; do sleep 0.02; done; }
if mv "\$dir/\$TANIST_ACTION.\$TANIST_NODE" "\$dir/fault" 2>/dev/null; then . "\$dir/fault"; fi
act
END
    return bless { dir => $dir, cluster => $c }, $class;
}

sub command { my ($self) = @_; return "'sh $self->{dir}/command'" }
sub before { my ($self, $action, $node, $text) = @_; return append_to_file("$self->{dir}/$action.$node", "$text\n") }
sub block { my ($self, $action, $node) = @_; return $self->before($action, $node, 'block') }
sub reached { my ($self) = @_; return poll_until(sub { -e "$self->{dir}/reached" }) }
sub release { my ($self) = @_; return unlink "$self->{dir}/reached" }

# The actions that changed a node since the last call, as "restart pg2, stop pg1".
sub calls
{
    my ($self) = @_;
    my $file = "$self->{dir}/calls";
    my @calls = -e $file ? split /\n/, slurp_file($file) : ();
    unlink $file;
    return join ', ', grep { !/^(?:status|check) / } @calls;
}

sub whole
{
    my ($self, $t, $primary) = @_;
    my $c = $self->{cluster};
    $c->poll_sql($primary, q(SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND pid NOT IN
        (SELECT active_pid FROM pg_replication_slots WHERE active AND slot_type = 'logical')), $c->names - 1);
    $_->_update_pid(1) for $c->nodes;
    return $t->wait_ready(writer => $primary);
}

1;
