# Plays a script of CutScripts.pm on a connection, and judges a run against runs on PostgreSQL itself.
#
# A run is right if it equals the direct one. Otherwise its first other answer must have one documented error, and a direct run in
# which a statement of that request fails must give the same status, reported settings, later answers and final rows.
package CutJudge;

use strict;
use warnings;
use List::Util qw(any first);
use Wire;

my $fails = 'SELECT 1 / 0';
my @reported = qw(TimeZone application_name session_authorization);

# ---- Playing ----

sub _sql { my ($step) = @_; return ref $step ? $step->{sql} // '' : $step }

# Returns how many steps have got their last message.
sub _finished
{
    my ($steps, $messages) = @_;
    my $n = 0;
    for my $type (map { substr $_, 0, 1 } @$messages) {
        my $step = $steps->[$n] // last;
        $n++ if index(ref $step && $step->{last} || 'CsI', $type) >= 0;
    }
    return $n;
}

# Reads until ReadyForQuery, the end of the connection, or until $enough says so.
sub _read
{
    my ($w, $answer, $enough) = @_;
    while (!$enough || !$enough->()) {
        my ($type, $body) = @{ $w->read_message // [ 'Z', 'closed' ] };
        if ($type eq 'Z') {
            $answer->{status} = $body;
            last;
        }
        $w->send_raw(Wire::message('d', "71\n") . Wire::message('d', "72\n") . Wire::message('c', '')) if $type eq 'G';
        next if $type =~ /[SNA]/;
        my $text = $type eq 'E' ? Wire::fields($body)->{C} : $type eq 'D' ? join '|', map { $_ // 'NULL' } @{ Wire::row($body) } : $type =~ /[Cd]/ ? $body : '';
        push @{ $answer->{messages} }, $type . $text =~ s/[\0\n]//gr;
    }
    return;
}

sub _errors { my ($answer) = @_; return map { /^E(.*)/ } @{ $answer->{messages} } }

# Sends a request. At a step with `flush` the client waits for the answers so far.
sub send_request
{
    my ($w, $request) = @_;
    my $answer = { messages => [] };
    my ($steps, $bytes) = ($request->{steps}, '');
    if ($request->{simple}) {
        $w->send_message('Q', Wire::cstr(join '; ', @$steps));
        return $answer;
    }
    for my $i (0 .. $#$steps) {
        my $step = $steps->[$i];
        $bytes .= ref $step && $step->{bytes} || Wire::parse('', _sql($step)) . Wire::bind('', '') . Wire::describe('P', '') . Wire::execute('');
        next if !ref $step || !$step->{flush};
        $w->send_raw(substr($bytes, 0, length $bytes, '') . Wire::flush());
        _read($w, $answer, sub { $answer->{status} || _errors($answer) || _finished($steps, $answer->{messages}) > $i });
    }
    $w->send_raw($bytes . Wire::sync());
    return $answer;
}

sub read_answer
{
    my ($w, $answer) = @_;
    _read($w, $answer) if !$answer->{status};
    $answer->{settings} = join ',', @{ $w->{parameters} }{@reported};
    return $answer;
}

sub ask { my ($w, $request) = @_; return read_answer($w, send_request($w, $request)) }

sub text { my (@answers) = @_; return join "\n", map {"@{ $_->{messages} } -> $_->{status} ($_->{settings})"} @answers }

# ---- Judging ----

# $direct takes a list of requests, plays them on PostgreSQL, and returns { answers => [..], rows => .. }.
sub new
{
    my ($class, $script, $direct) = @_;
    my $saves = any { _sql($_) =~ /^SAVEPOINT/ } map { @{ $_->{steps} } } @{ $script->{requests} };
    return bless { %$script, direct => $direct, saves => $saves, clean => $direct->($script->{requests}) }, $class;
}

# Returns the direct run in which request $i has these steps in place of its step $j and the later ones.
sub _run_with
{
    my ($self, $i, $j, @instead) = @_;
    return $self->{runs}{"$i $j @instead"} //= do {
        my @requests = @{ $self->{requests} };
        $requests[$i] = { %{ $requests[$i] }, steps => [ @{ $requests[$i]{steps} }[ 0 .. $j - 1 ], @instead ] };
        $self->{direct}->(\@requests);
    };
}

# Returns the direct runs that fail in request $i, as an error with this code may after $seen finished steps.
sub _failed_runs
{
    my ($self, $i, $seen, $code) = @_;
    my $steps = $self->{requests}[$i]{steps};
    my @sql = map { _sql($_) } @$steps;
    my $ends = qr/^(?:COMMIT|ROLLBACK(?! TO)|PREPARE TRANSACTION)/;
    my @runs;
    # An error in front of ReadyForQuery withdraws the last statement, but no Parse.
    my $from = $seen == @sql && $sql[-1] ? $seen - 1 : $seen;
    for my $j ($from .. @sql) {
        push @runs, $self->_run_with($i, $j, 'ROLLBACK', $fails) if $code eq '08007';
        last if $code ne '08007' && $j > $from && $sql[ $j - 1 ] =~ /^COMMIT/;
        push @runs, $self->_run_with($i, $j, $fails) if $code eq '57014';
        my $next = (first {$_} @sql[ $j .. $#sql ]) // '';
        if ($next =~ $ends) {
            # A COMMIT that fails ends its transaction, and a ROLLBACK does not fail.
            push @runs, $self->_run_with($i, $j, 'ROLLBACK', $fails) if $next !~ /^ROLLBACK/;
        } elsif ($j < @sql || $sql[-1] !~ $ends) {
            # A lost transaction fails as a whole, with its savepoints.
            push @runs, $self->_run_with($i, $j, $self->{saves} ? 'ROLLBACK AND CHAIN' : (), $fails);
        }
    }
    return @runs;
}

# True if the request ends a transaction that has not failed, or has a statement outside of a block.
sub _may_commit
{
    my ($self, $i) = @_;
    my $clean = $self->{clean}{answers}[$i];
    my @tags = grep {/^C/} @{ $clean->{messages} };
    return !$self->{reads} && ((any { $_ eq 'CCOMMIT' } @tags) || ($clean->{status} eq 'I' && ($tags[-1] // '') ne 'CROLLBACK'));
}

sub _judge_end
{
    my ($self, $i, $run, $how) = @_;
    my $code = (_errors($run->{answers}[$i]))[-1] // 'no error';
    return "the session ends with $code" if !($code eq '57P01' && $how eq 'fatal') && !($code =~ /^0800[67]$/ && $self->{may_end} && $how ne 'cancel');
    my $request = $self->{requests}[$i];
    my $stopped = $self->{stopped}{$i} //= [
        map { $self->{direct}->([ @{ $self->{requests} }[ 0 .. $i - 1 ], $_ ])->{rows} }
            $request, map { +{ %$request, steps => [ @{ $request->{steps} }[ 0 .. $_ - 1 ], $fails ] } } 0 .. $#{ $request->{steps} } ];
    return (any { $_ eq $run->{rows} } @$stopped) ? () : 'the rows are not those of a session that has ended there';
}

# Returns what is wrong with a run that has met this kind of strike (CutRelay.pm) or none. Returns nothing for a right run.
sub judge
{
    my ($self, $run, $how) = @_;
    my ($got, $clean) = ($run->{answers}, $self->{clean}{answers});
    my $i = first { text($got->[$_]) ne text($clean->[$_]) } 0 .. $#$got;
    return $run->{rows} eq $self->{clean}{rows} ? () : 'the rows differ, without an error' if !defined $i;
    my @codes = _errors($got->[$i]);
    return "request $i: the answer differs" . (@codes ? '' : ', without an error') if !@codes || !$how;
    my @before = @{ $got->[$i]{messages} };
    pop @before;
    return "request $i: the messages before the error differ" if "@before" ne join ' ', map { $_ // '' } @{ $clean->[$i]{messages} }[ 0 .. $#before ];
    return map {"request $i: $_"} $self->_judge_end($i, $run, $how) if $got->[$i]{status} eq 'closed';
    return "request $i: there are two errors" if @codes > 1;
    my $code = $codes[0];
    return "request $i: $code is not to be expected" if $how eq 'cancel' ? $code ne '57014' : $code ne '40001' && !($code eq '08007' && $self->_may_commit($i));

    my @runs = $self->_failed_runs($i, _finished($self->{requests}[$i]{steps}, \@before), $code);
    # There is no savepoint to return to, which tanist reports as the loss that it is.
    my $later = sub { my @a = @{ $_[0]{answers} }; return text({ %{ $a[$i] }, messages => [] }, @a[ $i + 1 .. $#a ]) =~ s/E3B001/E40001/gr };
    my @alike = grep { $later->($_) eq $later->($run) } @runs;
    if (!@alike && $got->[-1]{status} eq 'closed' && $how eq 'fatal') {
        return $self->_judge_end($#$got, $run, $how);
    }
    return "request $i: no direct run that fails there goes on like this" if !@alike;
    return (any { $_->{rows} eq $run->{rows} } $code eq '08007' ? (@runs, $self->{clean}) : @alike) ? () : "request $i: the rows contradict its $code";
}

1;
