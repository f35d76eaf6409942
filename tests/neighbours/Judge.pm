# Judges the answers that the sessions get. It hears of each request before it is sent, and of each answer after it has come.
#
# The number of a book's last commit determines all its rows. So a read is right if its answer is that after some commit which the read
# may see: none that had not been sent when the answer came, and none before the last that the session must see.
package Judge;

use strict;
use warnings;
use TestEnv ();
use Transactions qw(@BOOKS $ROWS);
use List::Util qw(any max);
use Time::HiRes qw(time);

# The rounding of now() and of the test's clock.
my $CLOCK_SLACK = 0.0001;

# A READ ONLY transaction holds its locks on the primary after a second. The rest is for a busy machine.
our $LOCKS_AFTER = 2.5 * $TestEnv::slow;

# Options: primary_port, direct (no tanist is used). It keeps two numbers for each book: the last commit that was sent, and the last
# that the primary has shown or acknowledged.
sub new
{
    my ($class, %o) = @_;
    return bless { %o, faults => [], counts => {}, met => {}, offsets => {}, map { $_ => { map { $_ => $ROWS - 1 } @BOOKS } } qw(sent acknowledged) }, $class;
}

# The kind of a commit is a phrase such as "a direct commit".
sub commit_sent
{
    my ($self, $book, $n, $kind) = @_;
    $self->{sent}{$book} = $n;
    $self->{kinds}{$book}[$n] = $kind;
    return;
}

sub commit_acknowledged { my ($self, $book, $n) = @_; $self->{acknowledged}{$book} = $n; return }

# Takes the seconds by which the clocks of replicas are ahead, by their ports.
sub set_offsets { my ($self, %seconds) = @_; $self->{offsets} = \%seconds; return }

sub newest { my ($self) = @_; return $self->{acknowledged} }

# Kinds are error, rows, now, lock and wait. The report has the requests and answers of the session's transaction.
sub fault
{
    my ($self, $kind, $summary, $session) = @_;
    my @story = $session ? ("$session->{name}, $session->{job}{name}:", @{ $session->{job}{story} }) : ();
    push @{ $self->{faults} }, { kind => $kind, summary => $summary, story => \@story };
    return;
}

sub faults { my ($self) = @_; return @{ $self->{faults} } }
sub take_faults { my ($self) = @_; return splice @{ $self->{faults} } }

# Returns how often each situation has occurred that a stage may wait for. The caller may empty the hash.
sub met { my ($self) = @_; return $self->{met} }

# ---- What is promised to a transaction ----

sub _stays_on_replica { my ($self, $job) = @_; return !$self->{direct} && $job->{read_only} && $job->{repeatable} }

# With transaction_reads = replica, the transaction begins on the primary only when a statement needs it.
sub _begins_late { my ($self, $job) = @_; return !$self->{direct} && $job->{replica_reads} && !$job->{read_only} && !$job->{repeatable} }

# Other transactions take their BEGIN to the server with their first statement. A session's first one may begin again before its first query.
sub _begins_at_once { my ($self, $job) = @_; return $self->{direct} || $job->{read_only} && !$job->{repeatable} && !$job->{is_first} }

# An ordinary transaction has its locks on the primary from the start.
sub _locks_at_once
{
    my ($self, $job) = @_;
    return $self->{direct} || !($job->{read_only} || $self->_begins_late($job));
}

# ---- Indexes that are built, and tables that are emptied ----

# Such a change is about to be sent, and will be committed. The last few of each table are kept.
sub change_begins
{
    my ($self, $table, $kind, @sessions) = @_;
    my $changes = $self->{changes}{$table} //= [];
    push @$changes, { kind => $kind, from => time };
    shift @$changes if @$changes > 100;
    $self->{met}{"$kind after the first second of a READ ONLY transaction"}++ if any { $self->_has_lasted($_, $table, time) } @sessions;
    return;
}

sub change_ended { my ($self, $table) = @_; $self->{changes}{$table}[-1]{to} = time; return }

# Returns the changes of these tables that had not ended when the transaction began.
sub _changes_within
{
    my ($self, $job, @tables) = @_;
    return grep { ($_->{to} // time) > $job->{began_after} } map { @{ $self->{changes}{$_} // [] } } @tables;
}

# True if a READ ONLY transaction at READ COMMITTED had read the table so long before that moment that DDL from anywhere must wait for it.
sub _has_lasted
{
    my ($self, $session, $table, $moment) = @_;
    my ($job, $since) = ($session->{job}, $session->{locked_at}{$table});
    return $since && $job->{read_only} && !$job->{repeatable} && $since + $LOCKS_AFTER < $moment;
}

# A report on a replica may get 40001 if it reads a table that was changed in that way. Another READ ONLY transaction may get it only when it
# reads a table again that was emptied in its first second.
sub _may_abort
{
    my ($self, $session, $step) = @_;
    my $job = $session->{job};
    return 0 if $self->{direct} || !$job->{read_only} || $step->{outside};
    return scalar $self->_changes_within($job, keys %{ $job->{has_read} }) if $job->{repeatable};
    for my $table (grep { $session->{locked_at}{$_} } @{ $step->{tables} }) {
        return 1 if any { $_->{kind} eq 'TRUNCATE' && !$self->_has_lasted($session, $table, $_->{from}) } $self->_changes_within($job, $table);
    }
    return 0;
}

sub _count_changes_met
{
    my ($self, $job, $step) = @_;
    return if !$job->{on_replica_since} || $step->{outside} || !($step->{export} || $self->_stays_on_replica($job));
    $self->{met}{"a transaction on a replica across $_->{kind}"}++
        for grep { $_->{from} > $job->{on_replica_since} } $self->_changes_within($job, @{ $step->{tables} });
    return;
}

sub _check_export
{
    my ($self, $session, $row) = @_;
    my ($job, $content, $port) = ($session->{job}, $row =~ /^(.*),(\d+)$/);
    $job->{on_replica_since} //= time if $port != $self->{primary_port};
    return if $content eq ($job->{stock} //= $content) && $content =~ /^100,/;
    return $self->fault(rows => 'TRUNCATE has changed the rows of a transaction that had read them', $session);
}

# ---- Reads on replicas ----

sub _count_read
{
    my ($self, $session, $step, $port) = @_;
    my ($job, $read) = ($session->{job}, $step->{read});
    if ($port != $self->{primary_port}) {
        my $needed = $self->{kinds}{ $read->{book} }[ $read->{from} ];
        $self->{met}{"a read on a replica after $needed"}++ if $needed;
        $self->{met}{'a read of the time on a replica'}++   if $read->{clock};
        $self->{met}{ 'a read on a replica whose clock is ' . ($_ > 0 ? 'ahead' : 'behind') }++ for $self->{offsets}{$port} // ();
        $job->{on_replica_since} //= time if !$step->{outside};
    }
    $self->{met}{'a lone read of the time'}++ if $read->{clock} && $step->{outside};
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

# A read that has no backend on the primary may show its replica's clock, as long as that hides no commit.
sub _check_now
{
    my ($self, $session, $step, $microseconds, $port) = @_;
    my ($job, $now) = ($session->{job}, $microseconds / 1e6);
    $now -= $self->{offsets}{$port} // 0 if $step->{outside} || $self->_stays_on_replica($job);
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

# Names what is wrong with an answer that has the rows after commit $seen, or after none if that is undefined.
sub _diagnose
{
    my ($self, $session, $step, $seen, $to) = @_;
    my ($job, $read) = ($session->{job}, $step->{read});
    my $repeats = $job->{repeatable} && !$step->{outside};
    if (!defined $seen) {
        return "a clock that is $read->{clock} hides a commit from a read of the time" if $read->{clock} && %{ $self->{offsets} };
        return 'a report misses rows beside an index build' if $repeats && any { $_->{kind} eq 'an index build' } $self->_changes_within($job, @{ $step->{tables} });
        return 'a read has wrong rows, settings or own writes';
    }
    return 'a read of REPEATABLE READ does not fit its snapshot' if $repeats && ($seen > $to || $job->{fitted}{ $read->{book} });
    return 'a read sees a commit that was sent after it'         if $seen > $to;
    return 'a session goes back in time'                         if $seen < ($session->{seen}{ $read->{book} } // 0);
    return 'a read misses ' . ($self->{kinds}{ $read->{book} }[ $seen + 1 ] // 'the first rows');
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
        $self->_check_now($session, $step, $now, $port) if $now;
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
        return $self->fault(rows => $self->_diagnose($session, $step, $seen, $to), $session);
    }
    ($job->{from}{$book}, $job->{to}{$book}, $job->{fitted}{$book}) = (@fitting[ 0, -1 ], 1) if $repeats;
    $session->{seen}{$book} = max($fitting[0], $session->{seen}{$book} // 0);
    return;
}

# Returns the oldest commit of each book that the session may see now, whoever has made it.
sub _floors
{
    my ($self, $session) = @_;
    return { map { $_ => max($self->{acknowledged}{$_}, $session->{seen}{$_} // 0) } @BOOKS };
}

sub sending
{
    my ($self, $session, $step) = @_;
    my ($job, $request) = ($session->{job}, $step->{request}[0]);
    $step->{sent_at} = time;
    push @{ $job->{story} }, "> @{ $step->{request} }";
    @$session{qw(seen locked_at begins)} = ({}, {}, 0) if $request eq 'connect';
    @$job{qw(began_after from is_first)} = (time, $self->_floors($session), !$session->{begins}++) if $request eq 'begin';
    $step->{read}{from} //= $self->_floors($session)->{ $step->{read}{book} } if $step->{read};
    $job->{has_read}{$_} = 1 for $step->{outside} ? () : @{ $step->{tables} // [] };
    $self->_count_changes_met($job, $step);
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
    if ($self->_stays_on_replica($session->{job}) && $message =~ /conflict with recovery/) {
        $self->{conflicts}++;
    } elsif ($code eq '40001' && $self->_may_abort($session, $step)) {
        $self->{aborts}++;
    } else {
        $self->fault(error => "$code: $message", $session);
    }
    $session->{locked_at} = {};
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
    } elsif ($step->{export}) {
        $self->_check_export($session, @rows);
    } elsif ($step->{rows} && "@rows" ne "@{ $step->{rows} }") {
        push @{ $job->{story} }, "expected: @{ $step->{rows} }";
        $self->fault(rows => 'a statement has a wrong answer', $session);
    }
    return 1;
}

# ---- Locks ----

# A migration has got its exclusive lock. No transaction that had read the table before that request can still be open, unless it reads on
# replicas, its tanist has not seen the migration, and it is young or stays on its replica.
sub table_locked
{
    my ($self, $migration, $step, $table, @sessions) = @_;
    for my $session (grep { ($_->{locked_at}{$table} // time) < $step->{sent_at} } @sessions) {
        my $job = $session->{job};
        next unless $self->_locks_at_once($job) || ($job->{read_only} && $session->{port} == $migration->{port}) || $self->_has_lasted($session, $table, $step->{sent_at});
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

# Returns how many READ ONLY transactions have got a 40001 that an index build or TRUNCATE excuses.
sub aborts { my ($self) = @_; return $self->{aborts} // 0 }

1;
