# The cells of the table of hiccups (tests/chaos/README). Hiccups.pm plays them.
package HiccupTable;

use strict;
use warnings;

# A cell is a part, a hiccup, and its seconds. The seconds lie below and above these thresholds:
#
#   0.4 eject_after        1 check_timeout     1.5 the write lease, and a node's second missed probe     2 receiver_timeout, and the tilt
#   5 patience, quorum_yield and reserve_pool_timeout     15 server_connect_timeout     16 to 23 max_host_pause
#   30 client_hold and query_wait_timeout
#
# A part that `stutters` pauses for so long again and again, and one that `loses` packets loses that percentage of them.
my @rows = (
    [ client   => pauses => [ 3, 35 ], stutters => [1.5], loses => [20], 'is cut' => [ 3, 35 ], 'is reset' => [0] ],
    [ tanist   => pauses => [ 1, 4, 8, 35 ], stutters => [ 0.7, 2.5 ], loses => [ 5, 20 ], 'is cut' => [ 1, 4, 10, 28 ], 'is reset' => [0],
        'has its host paused' => [ 1, 4, 10, 28 ], 'has its host paused within max_host_pause' => [28],
        'has its log unread' => [8], 'has its disk full' => [8], 'lacks descriptors' => [8] ],
    [ primary  => pauses => [ 0.3, 1.2, 8 ], 'pauses in maintenance' => [ 8, 20 ], stutters => [ 0.7, 1.2 ], 'takes logins slowly' => [ 6, 20 ], loses => [ 5, 20 ],
        'is cut' => [ 0.3, 1, 8 ], 'is reset' => [0], 'stops smart' => [45], 'stops smart beside sessions' => [20], 'stops fast' => [0],
        'stops immediate' => [0] ],
    [ replica  => pauses => [ 0.3, 1.2, 4, 35 ], stutters => [ 0.7, 2.5 ], 'takes logins slowly' => [20], loses => [20], 'is cut' => [ 1, 4, 28 ],
        'is reset' => [0], 'stops smart' => [0], 'stops fast' => [0], 'stops immediate' => [0] ],
    [ replicas => pauses => [ 0.3, 1.2, 4, 8 ], stutters => [2.5], loses => [20], 'is cut' => [ 1, 4 ], 'is reset' => [0], 'stops fast' => [0] ],
    [ etcd     => pauses => [ 1, 4, 8, 35 ], stutters => [ 0.7, 2.5 ], loses => [20], 'is cut' => [ 1, 8 ], 'is reset' => [0] ],
);

# In these cells the primary may be replaced. TCP's retransmissions make a cut of one second last longer.
my $may_fail_over = qr/^primary (?:pauses 8|is cut [18]|stops|loses 20|stutters 1\.2)/;

# The cells that differ from a direct connection on purpose: the cell, the number of tanists, the programs, their errors, and why.
my $LOST  = qr/^(?:closed|08006|08007|40001|57P01):/;
my $ENDED = qr/^(?:closed|08006|08007|40001|57P01|57P03):/;
my @on_purpose = (
    [ qr/^(?:tanist|primary) is reset/, qr/./, qr/./, $LOST, 'The connections are others than the direct ones, so other programs may meet the reset.' ],
    [ qr/^replicas is reset/, qr/./, qr/report|reader|clerk/, qr/^40001:/, 'A read that has lost two servers may be what crashes them.' ],
    [ qr/^tanist (?:is cut|has its host paused) 28/, qr/./, qr/./, $ENDED, 'Beyond max_host_pause, the nodes take the host for lost and free its locks.' ],
    [ qr/^tanist is cut (?:4|10)$/, qr/3/, qr/./, $ENDED, 'A member that reaches neither etcd nor the others steps aside.' ],
    [ qr/^tanist lacks descriptors/, qr/./, qr/newcomer/, qr/^53300:/, 'New clients are refused, so that connected ones go on.' ],
);

# Returns the cells, each with title, part, how, amount, may_fail_over and is_median. Each hiccup of a part has one median cell.
sub cells
{
    my @cells;
    for my $row (@rows) {
        my ($part, @hiccups) = @$row;
        while (my ($how, $amounts) = splice @hiccups, 0, 2) {
            my $median = $amounts->[ $#$amounts / 2 ];
            push @cells, map { { title => join(' ', $part, $how, $_ || ()), part => $part, how => $how, amount => $_, is_median => $_ == $median } } @$amounts;
        }
    }
    $_->{may_fail_over} = $_->{title} =~ $may_fail_over for @cells;
    return @cells;
}

# Returns why the program may get this error in that cell, or nothing.
sub reason_for
{
    my (@facts) = @_;
    for my $row (@on_purpose) {
        return $row->[-1] if !grep { $facts[$_] !~ $row->[$_] } 0 .. $#facts;
    }
    return;
}

1;
