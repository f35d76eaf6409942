# The menu of faults: each is drawn from a seed and a number alone, so that any of them can be had again.
#
#   my $f = ChaosFaults::draw($seed, $number, nodes => 3, net => 1);      ChaosFaults::describe($f)
#   $f: kind, node (primary, or replica and which), seconds, from/to (places, for cuts), one_way, restart_after, tanist_after
package ChaosFaults;

use strict;
use warnings;

# What, how often (out of the sum), whether it needs namespaces, and seconds that it lasts at most.
our @menu = (
    [ 'kill-primary',       14, 0, 0 ],
    [ 'freeze-primary',     10, 0, 10 ],
    [ 'kill-replica',        6, 0, 0 ],
    [ 'freeze-replica',      4, 0, 6 ],
    [ 'kill-backend',        5, 0, 0 ],    # the postmaster restarts the whole server in place
    [ 'kill-tanist',         8, 0, 0 ],
    [ 'freeze-tanist',       3, 0, 5 ],
    [ 'terminate-sessions',  6, 0, 0 ],
    [ 'switchover',         10, 0, 0 ],
    [ 'cut-proxy-primary',   7, 1, 8 ],
    [ 'cut-proxy-replica',   4, 1, 6 ],
    [ 'cut-primary-replica', 6, 1, 8 ],
    [ 'cut-replicas',        2, 1, 6 ],
    [ 'isolate-primary',     9, 1, 10 ],
    [ 'full-disk',           6, 1, 8 ],
);

sub draw
{
    my ($seed, $number, %o) = @_;
    srand($seed * 1_000_003 + $number);
    rand for 1 .. 5;
    my @menu = grep { $o{net} || !$_->[2] } @menu;
    @menu = grep { $_->[0] eq $o{kind} } @menu if $o{kind};
    my $sum = 0;
    $sum += $_->[1] for @menu;
    my $at = rand $sum;
    my ($entry) = grep { ($at -= $_->[1]) < 0 } @menu;
    my ($kind, undef, undef, $longest) = @$entry;
    # All draws are made whatever the kind is, so that a change of the menu moves as little as possible.
    my ($long, $replica, $way, $late, $die, $when, $down) = map { rand } 1 .. 7;
    return {
        kind          => $kind,
        number        => $number,
        seconds       => $longest ? 0.5 + $long * ($longest - 0.5) : 0,
        replica       => int($replica * ($o{nodes} - 1)),
        way           => (qw(both to from))[ int($way * 3) ],
        restart_after => $late * 4,
        # One fault in four meets a tanist that dies, too.
        tanist_after  => $kind !~ /tanist/ && $die < 0.25 ? $when * 3 : undef,
        tanist_down   => $down,
    };
}

sub describe
{
    my ($f) = @_;
    my $s = $f->{kind};
    $s .= ', one way (' . ($f->{way} eq 'to' ? 'requests' : 'answers') . ' vanish)' if $f->{kind} =~ /^(?:cut|isolate)/ && $f->{way} ne 'both';
    $s .= sprintf ', %.1f s', $f->{seconds} if $f->{seconds};
    $s .= sprintf ', restarted after %.1f s', $f->{restart_after} if defined $f->{restart_after} && $f->{kind} =~ /^(?:kill-primary|kill-replica|full-disk)/;
    $s .= sprintf ', tanist killed after %.1f s, back after %.1f s', $f->{tanist_after}, $f->{tanist_down} if defined $f->{tanist_after};
    return $s;
}

1;
