# Clients that hold locks across a fault. Each member has one for a row lock in an open transaction, and one for an advisory lock.
# Such a holder stays idle, while a rival tries to take its lock through any member. When the rival succeeds, the holder takes a new lock.
#
#   my $locks = ChaosLocks->new(members => [ \%options_of_Wire_connect, ... ]);    # needs the table of $ChaosLocks::ddl
#   $locks->all_held;  $locks->pause;  $locks->resume;      # in a pause the holders keep their locks, and nobody sends anything
#   $locks->member_lost($index);
#   $locks->stop;       # when the cluster serves again; then $locks->is_over, until it is true
#   my @faults = $locks->faults;    $locks->summary;
#
# These are faults:
#   - A rival has taken a lock, and its holder then gets an answer without an error.
#   - A rival cannot take a lock $FREE_SECONDS after the holder's member was lost.
#   - A rival cannot take a lock $FREE_SECONDS after its holder has released it or got an error, at the end.
package ChaosLocks;

use strict;
use warnings;
use File::Temp ();
use List::Util qw(any first max);
use POSIX ();
use Time::HiRes qw(time sleep);
use Wire;

# doc/members.md promises this time for an idle session. A session whose last answer is younger than $IDLE_SECONDS may not count as idle.
my ($FREE_SECONDS, $IDLE_SECONDS) = (30, 1);
my ($TRY_PAUSE, $ANSWER_SECONDS, $KEYS_OF_HOLDER) = (0.5, 3, 100);

our $ddl = 'CREATE TABLE locked AS SELECT generate_series(0, 1999) AS id, 0 AS n; ALTER TABLE locked ADD PRIMARY KEY (id); GRANT ALL ON locked TO app;';

my %SQL = (
    row      => { take => 'BEGIN; UPDATE locked SET n = n + 1 WHERE id = KEY', try => 'SELECT true FROM locked WHERE id = KEY FOR UPDATE SKIP LOCKED',
        release => 'COMMIT' },
    advisory => { take => 'SELECT pg_advisory_lock(KEY)', try => 'SELECT pg_try_advisory_xact_lock(KEY)', release => 'SELECT pg_advisory_unlock(KEY)' },
);

# ---- A process with one holder and its rival ----

my ($stopping, $paused);

sub _must_stop { my ($pair) = @_; return $stopping || getppid != $pair->{parent} }
sub _sql { my ($pair, $what) = @_; return $SQL{ $pair->{kind} }{$what} =~ s/KEY/$pair->{key}/r }

# Writes a line of the time, the event and the key.
sub _record
{
    my ($pair, $event, $key, $when) = @_;
    syswrite $pair->{log}, sprintf "%.3f %s %d\n", $when // time, $event, $key;
    return;
}

# Each attempt has a new key, because an unanswered one may have left its lock behind.
sub _take
{
    my ($pair) = @_;
    return eval {
        my $holder = Wire->connect(%{ $pair->{members}[ $pair->{member} ] });
        $pair->{key} = $pair->{first_key} + $pair->{attempts}++ % $KEYS_OF_HOLDER;
        $holder->value(_sql($pair, 'take'));
        _record($pair, held => $pair->{key});
        $holder;
    };
}

# Returns whether the rival could take the lock. It keeps none, and goes to the next member after an error.
sub _rival_succeeds
{
    my ($pair) = @_;
    my ($members, $asked) = ($pair->{members}, time);
    my $answer = eval {
        $pair->{rival} //= Wire->connect(%{ $members->[ ++$pair->{rival_member} % @$members ] });
        $pair->{rival}->value(_sql($pair, 'try')) // 'f';
    };
    undef $pair->{rival} unless $answer;
    _record($pair, refused => $pair->{key}, $asked) if $answer && $answer eq 'f';
    _record($pair, taken => $pair->{key}) if $answer && $answer eq 't';
    return $answer && $answer eq 't';
}

# A holder on a frozen or cut member answers late, so its session is kept until it does.
sub _judge_former_holders
{
    my ($pair, $seconds) = @_;
    for my $key (grep { !$pair->{former}{$_}->silent_for($seconds) } keys %{ $pair->{former} }) {
        my $holder = delete $pair->{former}{$key};
        _record($pair, both => $key) if eval { !$holder->result->{error} };
    }
    return;
}

sub _hold_until_taken
{
    my ($pair, $holder) = @_;
    until (_must_stop($pair)) {
        sleep $TRY_PAUSE;
        _judge_former_holders($pair, 0);
        next if $paused || !_rival_succeeds($pair);
        $holder->send_message('Q', Wire::cstr('SELECT 1'));
        $pair->{former}{ $pair->{key} } = $holder;
        return;
    }
    _record($pair, eval { $holder->value(_sql($pair, 'release')); 1 } ? 'released' : 'failed', $pair->{key});
    $holder->close;
    my $end = time + $FREE_SECONDS;
    sleep $TRY_PAUSE until _rival_succeeds($pair) || time > $end;
    return;
}

sub _run_pair
{
    my ($pair) = @_;
    local $Wire::timeout = $ANSWER_SECONDS;
    until (_must_stop($pair)) {
        my $holder = !$paused && _take($pair);
        $holder ? _hold_until_taken($pair, $holder) : sleep $TRY_PAUSE;
        _judge_former_holders($pair, 0);
    }
    return _judge_former_holders($pair, 1);
}

sub _start_pair
{
    my (%pair) = @_;
    @pair{qw(log parent)} = (File::Temp->new, $$);
    # The child inherits these handlers, so that no signal finds it without them.
    local @SIG{qw(TERM USR1 USR2)} = (sub { $stopping = 1 }, sub { $paused = 1 }, sub { $paused = 0 });
    $pair{pid} = fork() // die "fork: $!\n";
    return \%pair if $pair{pid};
    local @SIG{qw(INT __DIE__)} = ('DEFAULT') x 2;
    my $ended_well = eval { _run_pair(\%pair); 1 } or print STDERR $@;
    POSIX::_exit($ended_well ? 0 : 1);
}

# ---- The run's side ----

sub new
{
    my ($class, %o) = @_;
    my $self = bless { pairs => [], losses => [] }, $class;
    for my $member (0 .. $#{ $o{members} }) {
        push @{ $self->{pairs} }, _start_pair(members => $o{members}, member => $member, rival_member => $member, kind => $_,
            first_key => @{ $self->{pairs} } * $KEYS_OF_HOLDER) for sort keys %SQL;
    }
    return $self;
}

sub _signal { my ($self, $name) = @_; kill $name, grep { defined } map { $_->{pid} } @{ $self->{pairs} }; return }
sub pause { my ($self) = @_; return $self->_signal('USR1') }
sub resume { my ($self) = @_; return $self->_signal('USR2') }
sub stop { my ($self) = @_; return $self->_signal('TERM') }
sub member_lost { my ($self, $member) = @_; push @{ $self->{losses} }, { member => $member, at => time }; return }

sub is_over
{
    my ($self) = @_;
    for my $pair (grep { $_->{pid} } @{ $self->{pairs} }) {
        waitpid $pair->{pid}, POSIX::WNOHANG() or next;
        $pair->{status} = $?;
        delete $pair->{pid};
    }
    return !any { $_->{pid} } @{ $self->{pairs} };
}

# Returns a hash for each lock that a holder has had. It has the time of the last event of each kind, and `lost` if its member was lost.
sub _locks
{
    my ($self) = @_;
    my @locks;
    for my $pair (@{ $self->{pairs} }) {
        open my $in, '<', $pair->{log}->filename or die "$pair->{log}: $!\n";
        my @lines = grep { /\n\z/ } <$in>;
        close $in;
        my %by_key;
        for (@lines) {
            my ($when, $event, $key) = split;
            push @locks, $by_key{$key} = { %$pair{qw(member kind)}, key => $key } if $event eq 'held';
            $by_key{$key}{$event} = $when;
        }
    }
    for my $lock (@locks) {
        my $until = $lock->{released} // $lock->{taken} // time;
        my $loss = first { $_->{member} == $lock->{member} && $_->{at} > $lock->{held} + $IDLE_SECONDS && $_->{at} < $until } @{ $self->{losses} };
        $lock->{lost} = $loss->{at} if $loss;
    }
    return @locks;
}

# Returns whether every holder has a lock and is idle.
sub all_held
{
    my ($self) = @_;
    return @{ $self->{pairs} } == grep { !$_->{taken} && time > $_->{held} + $IDLE_SECONDS } $self->_locks;
}

# Returns whether a lost member still has a lock.
sub any_left_behind { my ($self) = @_; return any { $_->{lost} && !$_->{taken} } $self->_locks }

sub _fault
{
    my ($lock) = @_;
    return 'was held by two clients at once' if $lock->{both};
    my $outlived = $lock->{lost} && $lock->{refused} ? $lock->{refused} - $lock->{lost} : 0;
    return sprintf 'was still held %.1f s after the loss of that member', $outlived if $outlived > $FREE_SECONDS;
    return "was not free $FREE_SECONDS s after the end of its session" if !$lock->{taken} && ($lock->{released} || $lock->{failed});
    return;
}

# Returns a sentence for each fault.
sub faults
{
    my ($self) = @_;
    my @faults = map { "the process of a holder has ended with $_->{status}" } grep { $_->{status} } @{ $self->{pairs} };
    for my $lock ($self->_locks) {
        push @faults, map { sprintf 'the %s lock %d of a client of member %d %s', @$lock{qw(kind key)}, $lock->{member} + 1, $_ } _fault($lock);
    }
    return @faults;
}

sub summary
{
    my ($self) = @_;
    my @locks = $self->_locks;
    my @waits = map { $_->{taken} - $_->{lost} } grep { $_->{lost} && $_->{taken} } @locks;
    return sprintf('%d locks, %d kept to the end', scalar @locks, scalar grep { $_->{released} } @locks)
        . (@waits ? sprintf ', those of a lost member free after %.1f s', max @waits : '');
}

1;
