# A copy of a node's disk, to which the node can be set back.
#
#   my $s = Snapshot->new($c, 'pg1');    # stops the node, copies its data, and starts it
#   $s->restore;                         # stops the node, and starts it on the copy: the same timeline, an older position
#   $s->restore(promote => 1);           # as after a restore to a point in time: a new timeline that begins there
package Snapshot;

use strict;
use warnings;
use File::Path qw(remove_tree);
use PostgreSQL::Test::Utils;

sub new
{
    my ($class, $c, $name) = @_;
    my $self = bless { cluster => $c, name => $name, dir => PostgreSQL::Test::Utils::tempdir() . '/data' }, $class;
    $c->stop($name);
    system_or_bail('cp', '-a', $c->node($name)->data_dir, $self->{dir});
    $c->start($name);
    return $self;
}

sub restore
{
    my ($self, %o) = @_;
    my ($c, $name) = @$self{qw(cluster name)};
    my $data = $c->node($name)->data_dir;
    $c->stop($name) if $c->running($name);
    remove_tree($data);
    system_or_bail('cp', '-a', $self->{dir}, $data);
    if ($o{promote}) {
        append_to_file("$data/standby.signal", '');
        append_to_file("$data/postgresql.auto.conf", "primary_conninfo = ''\n");
    }
    $c->start($name);
    $c->promote($name) if $o{promote};
    return;
}

1;
