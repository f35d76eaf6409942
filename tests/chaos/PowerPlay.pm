# Plays one story of PowerStories.pm on a redundant cluster, and judges it.
#
#   my $result = PowerPlay::play($cluster, $number, $line);
#
# The result has `kind`, `cast` (the hosts of the letters), `commits`, a summary of the `locks`, the commands `typed` for an operator, and `faults` with a sentence
# for each. If the cluster has recovered, it also has three times in seconds:
#
#   pause         the longest time without a commit
#   reaction      the same, but each pause counts only from the last event in it: a power loss, a boot, or the end of a command
#   redundancy    from the story's last step until full redundancy
package PowerPlay;

use strict;
use warnings;
use List::Util qw(max);
use POSIX qw(strftime);
use PowerLoad;
use PowerStories;
use PowerWorld qw(within);
use Time::HiRes qw(time sleep);

# A cluster that has not recovered after so many seconds needs an operator.
my $PATIENCE = 90;
# tanist needs some seconds to notice that commits have stopped, and clients need some to leave a host that is off.
my ($NOTICE_SECONDS, $RECONNECT_SECONDS) = (6, 4);
# node_command keeps this file from before pg_rewind until after it.
my $REWINDING = 'data.tanist/rewinding';

sub _hosts { my ($self, @letters) = @_; return @{ $self->{cast} }{@letters} }

sub _await
{
    my ($self, $what, $code) = @_;
    return within($PATIENCE, $code) // die "no $what within $PATIENCE s\n";
}

# Only a new copy helps a node that lost power during pg_rewind, and by default that needs a command. doc/failover.md lists this case.
sub _rebuild_half_rewound
{
    my ($self) = @_;
    for my $host (grep { $_->is_on && $self->{half_rewound}{ $_->name } } $self->{cluster}->hosts) {
        next unless $self->{cluster}->repair_error($host) =~ /^pg_rewind was interrupted/;
        delete $self->{half_rewound}{ $host->name };
        push @{ $self->{typed} }, 'rebuild ' . $host->name;
        $self->_command('rebuild --yes ' . $host->name);
    }
    return;
}

sub _power_on
{
    my ($self, $host) = @_;
    return if $host->is_on;
    $host->boot;
    $self->{half_rewound}{ $host->name } = 1 if $host->must("test ! -e $REWINDING || echo yes");
    return $self->{cluster}->start_services($host);
}

sub _power_off
{
    my ($self, @hosts) = @_;
    my @all = $self->{cluster}->hosts;
    $self->{cluster}->power_off(@hosts);
    my $locks = $self->{load}->locks or return;
    $locks->member_lost($_) for grep { my $host = $all[$_]; grep { $_ == $host } @hosts } 0 .. $#all;
    return;
}

sub _await_free_locks
{
    my ($self) = @_;
    my $locks = $self->{load}->locks or return;
    $self->_end_idleness;
    return $self->_await("release of a lost member's locks", sub { !$locks->any_left_behind || $locks->faults });
}

sub _await_redundancy
{
    my ($self) = @_;
    my $cluster = $self->{cluster};
    within($PATIENCE, sub { $self->_rebuild_half_rewound; $cluster->is_redundant }) or die "no full redundancy within $PATIENCE s: " . $cluster->because . "\n";
    return;
}

sub _end_idleness
{
    my ($self) = @_;
    $self->{load}->resume;
    $self->{writing_since} //= time;
    return;
}

sub _await_writes
{
    my ($self) = @_;
    my $now = time;
    $self->_end_idleness;
    return $self->_await('commit', sub { $self->{load}->writers_since($now) });
}

sub _await_failover
{
    my ($self) = @_;
    my $cast = $self->{cast};
    $self->_await_writes;
    my $primary = $self->_await('failover', sub { my $host = $self->{cluster}->primary; $host && $host != $cast->{A} && $host });
    @$cast{qw(B C)} = @$cast{qw(C B)} if $primary == $cast->{C};
    return;
}

sub _command
{
    my ($self, $words) = @_;
    my ($status, $output) = $self->{cluster}->tanist(($self->{cluster}->running)[0], $words);
    die "tanist $words ends with $status: $output\n" if $status;
    return;
}

# A switchover and a hold would wait for the open transactions of the holders, and then end their sessions.
sub _planned_change
{
    my ($self, $words) = @_;
    $self->{load}->release_locks;
    $self->_command($words);
    $self->{load}->take_locks if $words ne 'hold on';
    return;
}

# The senders are stopped, because a stopped receiver would find the WAL in its socket later. Returns the primary.
sub _stop_senders
{
    my ($self, $condition) = @_;
    my $cluster = $self->{cluster};
    my $primary = $cluster->primary // die "there is no primary whose stream could stall\n";
    $primary->must('kill -STOP ' . $cluster->must_sql($primary, "SELECT string_agg(pid::text, ' ') FROM pg_stat_replication WHERE sync_state = 'quorum' AND $condition"));
    return $primary;
}

sub _stall
{
    my ($self, $replica) = @_;
    $self->_stop_senders("client_addr = '${\ $replica->address}'");
    return $self->_await_writes;
}

sub _diverge
{
    my ($self) = @_;
    my $primary = $self->_stop_senders('true');
    my $unsent = "SELECT max(sent_lsn) < pg_current_wal_flush_lsn() FROM pg_stat_replication WHERE sync_state = 'quorum'";
    return $self->_await('unsent WAL', sub { $self->{cluster}->must_sql($primary, $unsent) ne 'f' });
}

sub _freeze
{
    my ($self, $replica) = @_;
    $replica->must('kill -STOP ' . $self->{cluster}->must_sql($replica, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"));
    return;
}

my %AWAIT = (
    writes     => \&_await_writes,
    failover   => \&_await_failover,
    redundancy => \&_await_redundancy,
    locks      => \&_await_free_locks,
    safety     => sub { my ($self) = @_; $self->_await('safe failover', sub { $self->{cluster}->is_safe }) },
    rewind     => sub { my ($self) = @_; $self->{cast}{A}->must("timeout $PATIENCE sh -c 'until test -e $REWINDING; do sleep 0.02; done'") },
    leader     => sub { my ($self) = @_; $self->_await('leader', sub { $self->{cluster}->leader }) },
);
my %STEP = (
    idle       => sub { my ($self) = @_; $self->{load}->pause; undef $self->{writing_since}; sleep 1 },
    busy       => sub { my ($self) = @_; $self->{load}->start_bulk; sleep 1 },
    off        => sub { my ($self, @letters) = @_; $self->_power_off(grep { $_->is_on } $self->_hosts(@letters)) },
    on         => sub { my ($self, $letter) = @_; $self->_power_on($self->_hosts($letter)) },
    stall      => sub { my ($self, $letter) = @_; $self->_stall($self->_hosts($letter)) },
    diverge    => \&_diverge,
    freeze     => sub { my ($self, $letter) = @_; $self->_freeze($self->_hosts($letter)) },
    backlog    => sub { my ($self) = @_; $self->{load}->write_backlog },
    wait       => sub { my (undef, $seconds) = @_; sleep $seconds },
    switchover => sub { my ($self, $letter) = @_; $self->_planned_change('switchover --yes --to ' . $self->{cast}{$letter}->name) },
    hold       => sub { my ($self, $word) = @_; $self->_planned_change("hold $word") },
    await      => sub { my ($self, $what) = @_; $AWAIT{$what}->($self) },
);

sub _cast
{
    my ($self) = @_;
    my $cluster = $self->{cluster};
    my $primary = $self->_await('primary', sub { $cluster->primary });
    @{ $self->{cast} }{qw(A B C L)} = ($primary, (grep { $_ != $primary } $cluster->hosts), $AWAIT{leader}->($self));
    return join ' ', map { "$_=" . $self->{cast}{$_}->name } qw(A B C L);
}

# Returns the time of the last step, and the time at which the cluster was redundant again.
sub _play_steps
{
    my ($self, @steps) = @_;
    my ($cluster, $load) = @$self{qw(cluster load)};
    $self->_await('commit of every client', sub { $load->all_write_since(0) });
    $self->_await('lock of every holder', sub { $load->locks->all_held });
    $self->{writing_since} = time;
    for my $step (@steps) {
        my ($verb, @words) = @$step;
        $cluster->record("@$step");
        $STEP{$verb}->($self, @words);
        push @{ $self->{events} }, time if $verb =~ /^(?:off|on|switchover|hold)$/;
    }
    $self->_power_on($_) for $cluster->hosts;
    my $over = time;
    $self->_end_idleness;
    $self->_await_redundancy;
    my $redundant = time;
    $cluster->record('redundant');
    $self->_await('commit of every client', sub { $load->all_write_since($redundant) });
    return ($over, $redundant);
}

# Returns the spans between commits as [from, to].
sub _pauses
{
    my ($from, $to, @commits) = @_;
    my @times = ($from, (grep { $_ > $from && $_ < $to } @commits), $to);
    return map { [ @times[ $_ - 1, $_ ] ] } 1 .. $#times;
}

sub _false_statuses
{
    my ($cluster, @pauses) = @_;
    my @long = grep { $_->[1] - $_->[0] > $NOTICE_SECONDS + $RECONNECT_SECONDS } @pauses;
    my @false = grep {
        my $run = $_;
        $run->{status} == 0 && grep { $run->{begun} > $_->[0] + $NOTICE_SECONDS && $run->{ended} < $_->[1] - $RECONNECT_SECONDS } @long
    } $cluster->statuses;
    return map { "tanist status on $_->{host} ended with 0 at " . strftime('%T', gmtime $_->{begun}) . ', while nobody could write' } @false;
}

sub play
{
    my ($cluster, $number, $line) = @_;
    my ($kind, @steps) = PowerStories::parse($line);
    my $self = bless { cluster => $cluster, events => [], typed => [], load => PowerLoad->new($cluster, $number) }, __PACKAGE__;
    my %result = (kind => $kind, cast => $self->_cast);
    $cluster->record("==== story $number, $line ($result{cast})");

    my ($over, $redundant) = eval { $self->_play_steps(@steps) };
    my @faults = $redundant ? () : $@ =~ s/\n+\z//r;
    push @faults, map { 'tanist status on ' . $_->name . ":\n" . ($cluster->tanist($_, 'status'))[1] } $redundant ? () : $cluster->leader // ();
    my $end = time;
    $self->{load}->stop;

    my @commits = $self->{load}->commit_times;
    my @pauses = _pauses($self->{writing_since} // $end, $end, @commits);
    if ($redundant) {
        $result{pause} = max map { $_->[1] - $_->[0] } @pauses;
        $result{reaction} = max map { my ($from, $to) = @$_; $to - max($from, grep { $_ < $to } @{ $self->{events} }) } @pauses;
        $result{redundancy} = $redundant - $over;
        eval { push @faults, $self->{load}->faults; 1 } or push @faults, $@;
    }
    push @faults, $self->{load}->lock_faults, $cluster->ended_programs, _false_statuses($cluster, @pauses);
    return { %result, commits => scalar @commits, locks => $self->{load}->lock_summary, typed => $self->{typed}, faults => \@faults };
}

1;
