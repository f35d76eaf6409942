# The stories of tests/chaos/power. Each is drawn from a seed and a number alone, and is one line:
#
#   two: busy; off A; wait 3; off C; wait 4; on C; on A
#
# Its kind stands before the colon. A is the primary at the start, B and C are the replicas, and L is the host of the leader.
#
#   idle, busy        The clients pause until the story awaits writes or ends, or they go on beside a bulk writer.
#   off X..., on X    The hosts lose power in the same moment, or the host boots.
#   stall X           The primary's WAL stream to X stands still, and more commits are acknowledged.
#   diverge           Both streams stand still, until the primary has flushed WAL that no replica has.
#   freeze X          The replay of X stands still. It goes on receiving and confirming WAL.
#   backlog           The primary writes so many small rows that a server needs about a second to replay them after a restart.
#   wait SECONDS
#   switchover X, hold on, hold off     The command of tanist must succeed.
#   await writes      A client must commit.
#   await failover    The same, on another primary than A. That host is B from now on.
#   await safety      The leader must report that a failover would lose nothing.
#   await rewind      pg_rewind must begin on A.
#   await locks       The locks that clients held through the lost hosts must be free.
#   await leader, await redundancy
package PowerStories;

use strict;
use warnings;

# Only C and the new primary B have the last commits, and the control file of C still names the timeline from before the switchover.
# The freeze keeps those commits out of the minimum LSN. The backlog lets a probe find C in the middle of its replay, so that tanist
# cannot rely on the timeline that it saw before.
our $AIMED = 'aimed: busy; switchover B; backlog; await redundancy; freeze C; stall A; off B C; on C; await writes; on B';

# With two nodes, a replica that falls behind lets the quorum yield, and the primary is then not replaced.
my $has_spare;

sub _one_of { my (@choices) = @_; return $choices[ rand @choices ] }

sub _shuffled
{
    my (@rest) = @_;
    return map { splice @rest, rand @rest, 1 } 1 .. @rest;
}

sub _wait { my (@seconds) = @_; return map { $_ ? "wait $_" : () } _one_of(@seconds) }

# The longest time between two steps outlasts quorum_yield, and the longest absence outlasts the timeouts of probes and of ssh.
sub _gap { return _wait(0, 0, 0.3, 1, 3, 7) }
sub _absence { return _wait(0, 1, 4, 12) }

sub _in_turn
{
    my ($verb, $first, @others) = @_;
    return ("$verb $first", map { (_gap(), "$verb $_") } @others);
}

sub _boot { my (@hosts) = @_; return _in_turn('on', _shuffled(@hosts)) }

# The hosts lose power together or in turn, and boot in any order.
sub _outage
{
    my (@hosts) = @_;
    return (_one_of(0, 1) ? 'off ' . join(' ', sort @hosts) : _in_turn('off', _shuffled(@hosts)), _absence(), _boot(@hosts));
}

# A redundant cluster loses the hosts together, perhaps while a replica is behind. Writes must return as soon as two hosts run.
sub _outage_with_one_late
{
    my ($primary, @hosts) = @_;
    my ($late, @early) = _shuffled(@hosts);
    my ($behind, $ahead) = _shuffled(grep { $_ ne $primary } qw(A B C));
    # Only a power loss ends these steps.
    my %is_lost = map { $_ => 1 } @hosts;
    my @stall = ($is_lost{$ahead} && _one_of(0, 1) ? "freeze $ahead" : (), "stall $behind");
    my @lag = $is_lost{$primary} && $has_spare ? @{ _one_of([], ['diverge'], \@stall, \@stall) } : ();
    return (@lag, "off @hosts", @early ? (_absence(), _boot(@early)) : (), 'await writes', _absence(), "on $late");
}

sub _any_outage
{
    my ($primary, @hosts) = @_;
    return _one_of(0, 1) ? _outage(@hosts) : _outage_with_one_late($primary, @hosts);
}

sub _some_hosts { return split ' ', _one_of('A', 'B', 'C', 'A B', 'A C', 'B C', 'A B C', 'A B C') }

sub _after_switchover
{
    my @hosts = _some_hosts();
    return ('switchover B', _gap(), _outage(@hosts)) if _one_of(0, 1);
    return ('switchover B', _one_of(0, 1) ? 'backlog' : (), 'await redundancy', _outage_with_one_late('B', @hosts));
}

# The old primary is still off, or has only begun to rejoin.
sub _after_failover
{
    my @failover = (_one_of(0, 1) ? 'diverge' : (), 'off A', 'await failover', _gap());
    return (@failover, 'on A', _gap(), _outage(_some_hosts())) if _one_of(0, 0, 1);
    my @hosts = split ' ', _one_of('B', 'C', 'B C', 'B C');
    return (@failover, "off @hosts", _absence(), _boot('A', @hosts)) if _one_of(0, 1) || !$has_spare;
    my ($late, @early) = _shuffled('A', @hosts);
    return (@failover, 'await safety', "off @hosts", _absence(), _boot(@early), 'await writes', _absence(), "on $late");
}

# An operator reboots each host, and does not wait until the last one has recovered.
sub _reboots { return map { ("off $_", _wait(1, 3, 3), "on $_", _gap()) } _shuffled(qw(A B C)) }

my @menu = (
    [ primary    => sub { _any_outage('A', 'A') } ],
    [ replica    => sub { _any_outage('A', _one_of(qw(B C))) } ],
    [ leader     => sub { _any_outage('A', 'L') } ],
    [ two        => sub { _any_outage('A', split ' ', _one_of('A B', 'A C', 'B C')) } ],
    [ all        => sub { _any_outage('A', qw(A B C)) } ],
    [ switchover => \&_after_switchover ],
    [ failover   => \&_after_failover ],
    [ hold       => sub { ('hold on', _outage(_some_hosts()), 'await leader', _gap(), 'hold off') } ],
    [ reboots    => \&_reboots ],
);
our @KINDS = map { $_->[0] } @menu;
my %steps_of = map { @$_ } @menu;

# Returns the line of a story of that kind.
sub draw
{
    my ($seed, $number, $kind, $nodes) = @_;
    $has_spare = $nodes > 2;
    srand($seed * 1_000_003 + $number);
    rand for 1 .. 5;
    my @steps = ($steps_of{$kind} // die "the kinds are: @KINDS\n")->();
    my $load = $kind eq 'reboots' || grep({ /^(?:stall|diverge)/ } @steps) ? 'busy' : _one_of(qw(idle busy busy));
    # A host that boots resets its old connections, which frees their locks. So the last host sometimes stays off until they are free.
    splice @steps, -1, 0, 'await locks' if grep({ $_ eq 'await writes' } @steps) && _one_of(0, 0, 1);
    return "$kind: " . join '; ', $load, @steps;
}

my $STEP = qr/idle | busy | backlog | diverge | off(?:\ [ABCL])+ | (?:on|stall|freeze|switchover)\ [ABCL] | wait\ \d+(?:\.\d+)? | hold\ (?:on|off)
    | await\ (?:writes|failover|safety|rewind|locks|leader|redundancy)/x;

# Returns the kind of a line, and its steps as lists of words. Dies at a step that it does not know.
sub parse
{
    my ($line) = @_;
    my ($kind, $steps) = $line =~ /^(\w+): *(.+)/ or die "a story begins with its kind and a colon: $line\n";
    return ($kind, map { /^(?:$STEP)\z/ ? [split] : die "'$_' is no step of a story\n" } split / *; */, $steps);
}

1;
