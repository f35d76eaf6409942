# Judges the answers that the sessions get. It hears of each request before it is sent, and of each answer after it has come.
#
# The number of a book's last commit determines all its rows. So a read is right if its answer is that after some commit which the read
# may see: none that had not been sent when the answer came, and none before the last that the session must see.
package Judge;

use strict;
use warnings;
use Transactions qw(@BOOKS $ROWS);
use List::Util qw(max);
use Time::HiRes qw(time);

# The rounding of now() and of the test's clock.
my $CLOCK_SLACK = 0.0001;

# Options: primary_port, direct (no tanist is used). It keeps three numbers for each book: the last commit that was sent, the last
# that was acknowledged, and the last that a tanist acknowledged.
sub new
{
    my ($class, %o) = @_;
    return bless { %o, faults => [], counts => {}, map { $_ => { map { $_ => $ROWS - 1 } @BOOKS } } qw(sent acknowledged by_tanist) }, $class;
}

sub commit_sent { my ($self, $book, $n) = @_; $self->{sent}{$book} = $n; return }

sub commit_acknowledged
{
    my ($self, $book, $n, $by_tanist) = @_;
    $self->{acknowledged}{$book} = $n;
    $self->{by_tanist}{$book}    = $n if $by_tanist;
    return;
}

sub newest { my ($self) = @_; return $self->{acknowledged} }

# Kinds are error, rows, now, lock and wait. The report has the requests and answers of the session's transaction.
sub fault
{
    my ($self, $kind, $summary, $session) = @_;
    my @story = $session ? ("$session->{name}, $session->{job}{name}:", @{ $session->{job}{story} }) : ();
    push @{ $self->{faults} }, { kind => $kind, summary => $summary, story => \@story };
    return;
}

sub fault_count { my ($self) = @_; return scalar @{ $self->{faults} } }
sub take_faults { my ($self) = @_; return splice @{ $self->{faults} } }

# ---- What is promised to a transaction ----

sub _stays_on_replica { my ($self, $job) = @_; return !$self->{direct} && $job->{read_only} && $job->{repeatable} }

# With transaction_reads = replica, the transaction begins on the primary only when a statement needs it.
sub _begins_late { my ($self, $job) = @_; return !$self->{direct} && $job->{replica_reads} && !$job->{read_only} && !$job->{repeatable} }

# Other transactions take their BEGIN to the server with their first statement.
sub _begins_at_once { my ($self, $job) = @_; return $self->{direct} || $job->{read_only} && !$job->{repeatable} }

# An ordinary transaction has the rows and locks of the primary, whoever else writes. Other reads are as fresh as the level `acknowledged`.
sub _is_exact
{
    my ($self, $job, $step) = @_;
    return $self->{direct} || !($job->{read_only} || $step->{outside} || $self->_begins_late($job));
}

# ---- Reads on replicas ----

sub _count_read
{
    my ($self, $session, $step, $port) = @_;
    my ($job, $read) = ($session->{job}, $step->{read});
    return if $step->{outside};
    my $kind = ($job->{read_only} ? 'READ ONLY' : 'ordinary') . ', ' . ($job->{repeatable} ? 'REPEATABLE READ' : 'READ COMMITTED');
    $kind .= ', transaction_reads = replica' if $self->_begins_late($job);
    my @rows = 'all';
    if ($job->{read_only} || $read->{expensive} || $self->_begins_late($job)) {
        # psycopg sends no row limit: it fetches all rows, or declares a cursor.
        my $limited = $read->{limited} && $session->{driver} ne 'py-psycopg3';
        push @rows, $session->{driver}, $read->{has_settings} ? 'local settings' : (), $limited ? 'row limit' : (), $read->{shape} // ();
    }
    for my $row (@rows) {
        $self->{counts}{$kind}{$row}{reads}++;
        $self->{counts}{$kind}{$row}{on_replicas} += $port != $self->{primary_port};
    }
    return;
}

# Returns {kind of transaction}{all, a driver, local settings, row limit}{reads, on_replicas}, and begins anew. Of ordinary transactions at
# the default settings, only `all` counts the cheap reads.
sub take_counts { my ($self) = @_; my $counts = $self->{counts}; $self->{counts} = {}; return $counts }
sub counts { my ($self) = @_; return $self->{counts} }

# ---- Waits ----

# Sets the shortest of tanist's limits on a wait that is a second or more.
sub set_wait_limit { my ($self, $seconds) = @_; $self->{wait_limit} = $seconds; return }

# A tanist has just said that it holds this request. A busy node may take seconds to open a server connection, and the limit of that wait
# ends in an error.
sub seen_waiting
{
    my ($self, $step, $reason) = @_;
    return if $reason eq 'login' || $reason eq 'busy_node';
    $step->{held}{first} //= time;
    @{ $step->{held} }{qw(last reason)} = (time, $reason);
    return;
}

# A slow answer alone is no fault, because the statement may have waited for a lock or for the CPU. The request must have lasted as long
# as the limit, and its tanist must have said for half of that time that it holds the request.
sub _check_wait
{
    my ($self, $session, $step) = @_;
    my ($held, $limit) = ($step->{held}, $self->{wait_limit});
    return if !$held || time - $step->{sent_at} < $limit || $held->{last} - $held->{first} < $limit / 2;
    return $self->fault(wait => "tanist has held a request for $limit s or more (waits_for $held->{reason})", $session);
}

# ---- Answers ----

sub _check_now
{
    my ($self, $session, $step, $microseconds) = @_;
    my ($job, $now) = ($session->{job}, $microseconds / 1e6);
    my ($from, $to) = $step->{outside} ? ($step->{sent_at}, time) : ($job->{began_after}, $job->{began_before} // time);
    if (!$step->{outside} && ($job->{now} //= $microseconds) != $microseconds) {
        $self->fault(now => 'now() has changed within the transaction', $session);
    } elsif ($now < $from - $CLOCK_SLACK || $now > $to + $CLOCK_SLACK) {
        push @{ $job->{story} }, sprintf 'expected a now() from %.6f to %.6f', $from, $to;
        $self->fault(now => 'now() is not the time at which the transaction began', $session);
    } elsif (!$step->{outside} && $self->_begins_at_once($job) && $now > ($job->{begin_answered} // $now) + $CLOCK_SLACK) {
        $self->fault(now => 'now() is later than the answer to BEGIN', $session);
    }
    return;
}

sub _check_read
{
    my ($self, $session, $step, @rows) = @_;
    my ($job, $read) = ($session->{job}, $step->{read});
    my $book = $read->{book};
    my %last_columns = map { /,(\d+,\d+)$/ ? ($1 => 1) : () } @rows;
    s/,\d+,\d+$// for @rows;
    for my $columns (sort keys %last_columns) {
        my ($now, $port) = split /,/, $columns;
        $self->_check_now($session, $step, $now) if $now;
        $self->_count_read($session, $step, $port);
    }

    my $repeats = $job->{repeatable} && !$step->{outside};
    my ($from, $to) = $repeats ? ($job->{from}{$book}, $job->{to}{$book}) : @$read{qw(from to)};
    my $expected = sub { my @all = $read->{rows_after}->(@_); join ' ', $read->{first_only} ? splice @all, 0, 1 : @all };
    my @fitting = grep { $expected->($_) eq "@rows" } $from .. $to;
    if (!@fitting) {
        my ($seen) = grep { $expected->($_) eq "@rows" } reverse max(0, $from - 1000) .. $self->{sent}{$book};
        push @{ $job->{story} }, "expected the rows after a commit from $from to $to, such as: " . $expected->($from);
        push @{ $job->{story} }, "got those after commit $seen" if defined $seen;
        my $summary = !defined $seen ? 'a read has wrong rows, settings or own writes'
            : $repeats ? 'a read of REPEATABLE READ does not fit its snapshot'
            : $seen > $to ? 'a read sees a commit that was sent after it'
            : $seen < ($session->{seen}{$book} // 0) ? 'a session goes back in time' : 'a read misses an acknowledged commit';
        return $self->fault(rows => $summary, $session);
    }
    ($job->{from}{$book}, $job->{to}{$book}) = @fitting[ 0, -1 ] if $repeats;
    $session->{seen}{$book} = max($fitting[0], $session->{seen}{$book} // 0);
    return;
}

# Returns the oldest commit of each book that the step may see.
sub _floors
{
    my ($self, $session, $step) = @_;
    my $acknowledged = $self->{ $self->_is_exact($session->{job}, $step) ? 'acknowledged' : 'by_tanist' };
    return { map { $_ => max($acknowledged->{$_}, $session->{seen}{$_} // 0) } @BOOKS };
}

sub sending
{
    my ($self, $session, $step) = @_;
    my ($job, $request) = ($session->{job}, $step->{request}[0]);
    $step->{sent_at} = time;
    push @{ $job->{story} }, "> @{ $step->{request} }";
    @$session{qw(seen locked_at)} = ({}, {}) if $request eq 'connect';
    @$job{qw(began_after from)} = (time, $self->_floors($session, $step)) if $request eq 'begin';
    $step->{read}{from} //= $self->_floors($session, $step)->{ $step->{read}{book} } if $step->{read};
    delete @{ $session->{locked_at} }{ grep { !$step->{locks}{$_} } keys %{ $session->{locked_at} } };
    return;
}

# Records the latest times that now() may have: the answer to the first statement, and that to BEGIN. pgJDBC sends the two together.
sub _note_beginning
{
    my ($self, $session, $step) = @_;
    my $job = $session->{job};
    return if $self->_begins_late($job);
    if ($self->_stays_on_replica($job)) {
        $job->{began_before} //= time if $step->{snapshot};
    } elsif ($step->{request}[0] eq 'begin') {
        $job->{begin_answered} = time if $session->{driver} ne 'jdbc';
    } elsif ($step->{snapshot}) {
        $job->{began_before} //= time;
    }
    return;
}

sub _check_error
{
    my ($self, $session, $step, $code, $message) = @_;
    return 1 if $code eq ($step->{error} // '');
    $session->{locked_at} = {};
    if ($self->_stays_on_replica($session->{job}) && $message =~ /conflict with recovery/) {
        $self->{conflicts}++;
    } else {
        $self->fault(error => "$code: $message", $session);
    }
    return 0;
}

# Takes the fields of the answer. Returns false if the session cannot go on with its job.
sub answered
{
    my ($self, $session, $step, $status, @rows) = @_;
    my ($job, $read) = ($session->{job}, $step->{read});
    push @{ $job->{story} }, sprintf '< %s (%.0f ms)', substr("$status @rows", 0, 300), 1000 * (time - $step->{sent_at});
    $self->_note_beginning($session, $step);
    $self->_check_wait($session, $step);
    return $self->_check_error($session, $step, @rows) if $status eq 'error';

    $job->{to} //= { %{ $self->{sent} } } if $step->{snapshot};
    $session->{locked_at}{$_} //= time for keys %{ $step->{locks} // {} };
    if ($step->{error}) {
        $self->fault(error => "the error $step->{error} is missing", $session);
    } elsif ($read) {
        $read->{to} //= $self->{sent}{ $read->{book} };
        push @{ $read->{got} }, @rows;
        $self->_check_read($session, $step, @{ $read->{got} }) if $step->{request}[0] ne 'open';
    } elsif ($step->{rows} && "@rows" ne "@{ $step->{rows} }") {
        push @{ $job->{story} }, "expected: @{ $step->{rows} }";
        $self->fault(rows => 'a statement has a wrong answer', $session);
    }
    return 1;
}

# ---- Locks ----

# A migration has got its exclusive lock. No transaction that had read the table before that request can still be open, unless it reads on
# replicas and its tanist has not seen the migration.
sub table_locked
{
    my ($self, $migration, $step, $table, @sessions) = @_;
    for my $session (grep { ($_->{locked_at}{$table} // time) < $step->{sent_at} } @sessions) {
        my $job = $session->{job};
        next unless $self->_is_exact($job, {}) || ($job->{read_only} && $session->{port} == $migration->{port});
        push @{ $job->{story} }, "meanwhile $migration->{name} has locked $table";
        $job->{overtaken} = 1;
    }
    return;
}

# A transaction that fails loses its locks before its session hears of that, so only one that has reached its end is judged.
sub job_done
{
    my ($self, $session) = @_;
    $self->fault(lock => 'DDL has not waited for a transaction that had read its table', $session) if $session->{job}{overtaken};
    return;
}

# Returns how many READ ONLY transactions at REPEATABLE READ have met a recovery conflict.
sub conflicts { my ($self) = @_; return $self->{conflicts} // 0 }

1;
