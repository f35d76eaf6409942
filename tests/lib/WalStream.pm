# Questions about the WAL stream of a tanist.
package WalStream;

use strict;
use warnings;
use Current ();
use Exporter qw(import);
use TestEnv qw(eventually_ok);
use Test::More;

our @EXPORT_OK = qw(cluster_row cut_streams follows_ok reaches_state_ok streams);

sub cluster_row { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0] }

# Returns these expressions for the walsenders of tanists on a node.
sub streams
{
    my ($c, $node, $columns) = @_;
    return $c->sql($node, "SELECT $columns FROM pg_stat_replication WHERE application_name LIKE 'tanist-wal %'");
}

sub cut_streams { my ($c, $node) = @_; return streams($c, $node, 'count(pg_terminate_backend(pid))') }

# Asserts that the stream reaches a state, and returns the row that showed it.
sub reaches_state_ok
{
    my ($t, $state, $name) = @_;
    my $row;
    eventually_ok(sub { $row = cluster_row($t); $row->{wal_stream} eq $state }, $name) or diag(explain($row));
    return $row;
}

# Asserts that one stream runs on the node, and has parsed WAL that was written after it began.
sub follows_ok
{
    my ($t, $node, $name) = @_;
    my $c = $t->{cluster};
    my ($pid, $lsn) = ('', '0/0');
    my $follows = sub {
        my $seen = cluster_row($t)->{wal_stream_lsn} or return 0;
        my ($now) = streams($c, $node, 'pid') =~ /\A(\d+)\z/ or return 0;
        return Current::reaches($seen, $lsn) if $now eq $pid;
        $pid = $now;
        $lsn = $c->sql($node, q(SELECT pg_logical_emit_message(true, 'test', repeat('x', 300000))));
        return 0;
    };
    return eventually_ok($follows, $name);
}

1;
