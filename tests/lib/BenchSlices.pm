# Measures several targets of a benchmark in short, alternating slices of time.
#
#   my @slices = BenchSlices::alternate(\@targets, clients => 33, options => ['-S']);    # a list of slices for each target
#   my ($ratio, $low, $high) = BenchSlices::ratio($slices[1], $slices[0], 'rate');
#
# A shared machine changes its speed from second to second. So the pgbench of every target keeps running, and SIGSTOP holds all but one of
# them. A round gives each target one slice. The rounds go on until the 95 % interval of each ratio to the first target is within
# BENCH_PERCENT (3), or for BENCH_SECONDS (120).
package BenchSlices;

use strict;
use warnings;
use Bench qw(cpu server_cpu student_t);
use File::Temp ();
use List::Util qw(all max min sum0);
use Time::HiRes qw(sleep time);

my $PERCENT = $ENV{BENCH_PERCENT} || 3;
my $SECONDS = $ENV{BENCH_SECONDS} || 120;
my $ROUNDS_MIN = 16;
# A slice begins with a burst, so rates and times leave out this part of it. The requests under way get as long to end after it.
my $LEAD = 1 / 6;

# Each figure is the quotient of two sums over the slices.
my %QUOTIENT = (
    rate    => [qw(steady seconds)],
    time    => [qw(time steady)],
    proxy   => [qw(proxy requests)],
    primary => [qw(primary requests)],
    cpu     => [qw(cpu requests)],
    beside  => [qw(beside length)]);

sub total { my ($slices, $key) = @_; return sum0(map { $_->{$key} } @$slices) }

# Returns requests a second (rate), the seconds of a request (time), its CPU seconds in the proxies (proxy), on the primary (primary) or in
# proxies and all servers (cpu), or the cores that the waiting targets kept busy meanwhile (beside).
sub figure
{
    my ($slices, $name) = @_;
    my ($above, $below) = map { total($slices, $_) } @{ $QUOTIENT{$name} };
    return $above / $below;
}

# Returns by which part of the figure each slice differs from it.
sub _deviations
{
    my ($slices, $name) = @_;
    my ($above, $below) = @{ $QUOTIENT{$name} };
    my %mean = map { $_ => total($slices, $_) / @$slices } $above, $below;
    return map { $_->{$above} / $mean{$above} - $_->{$below} / $mean{$below} } @$slices;
}

# Returns the ratio of a figure to that of the base, and the bounds of its 95 % interval. Slices of one round are compared, so a slow second
# that meets both targets does not widen the interval.
sub ratio
{
    my ($slices, $base, $name) = @_;
    my @own      = _deviations($slices, $name);
    my @other    = _deviations($base,   $name);
    my $variance = sum0(map { ($own[$_] - $other[$_])**2 } 0 .. $#own) / $#own;
    my $error    = student_t($#own) * sqrt($variance / @own);
    my $ratio    = figure($slices, $name) / figure($base, $name);
    return map { $ratio * exp } 0, -$error, $error;
}

# Returns the seconds within which 99 % of the requests of the first script ended.
sub p99
{
    my ($slices) = @_;
    my @times = sort { $a <=> $b } map { @{ $_->{times} } } @$slices;
    return $times[ 0.99 * @times ];
}

# ---- One target's load ----

sub _signal { my ($load, $signal) = @_; $_->{harness}->signal($signal) for @{ $load->{runs} }; return }

# With a rate, pgbench skips the requests that were due while it was held.
sub _new_load
{
    my ($target, %o) = @_;
    my $dir     = File::Temp->newdir;
    my @options = (@{ $o{options} }, qw(-T 86400 --log), "--log-prefix=$dir/times", $o{rate} ? '--latency-limit=20' : ());
    return { %o{qw(p99 restarts)}, target => $target, pgbench => { %o, options => \@options }, dir => $dir, runs => [], slices => [], logs => {} };
}

sub _resume
{
    my ($load) = @_;
    _signal($load, 'CONT');
    $load->{runs} = [ $load->{target}->start_pgbench(%{ $load->{pgbench} }) ] unless @{ $load->{runs} };
    return;
}

# The alarm makes pgbench end as if its time were over.
sub _end
{
    my ($load) = @_;
    _signal($load, $_) for qw(ALRM CONT);
    $_->{harness}->finish or die "pgbench has failed:\n$_->{out}\n" for splice @{ $load->{runs} };
    return;
}

sub _hold { my ($load) = @_; return $load->{restarts} ? _end($load) : _signal($load, 'STOP') }

sub _sample_cpu
{
    my ($load) = @_;
    my $c   = $load->{target}->cluster;
    my %cpu = (proxy => cpu($load->{target}->pids), primary => server_cpu($c->node('pg1')));
    return { %cpu, cpu => $cpu{proxy} + $cpu{primary} + server_cpu(map { $c->node($_) } qw(pg2 pg3)) };
}

# Takes the samples of all loads from before the slice, and returns those from after it.
sub _run_slice
{
    my ($loads, $i, $length, @before) = @_;
    my ($load, $from) = ($loads->[$i], time);
    _resume($load);
    sleep $length;
    my $to = time;
    _hold($load);
    sleep $LEAD * $length unless $load->{restarts};
    my @after = map { _sample_cpu($_) } @$loads;
    my %used  = map { $_ => $after[$i]{$_} - $before[$i]{$_} } keys %{ $after[$i] };
    my $all   = total(\@after, 'cpu') - total(\@before, 'cpu');
    push @{ $load->{slices} }, { %used, from => $from, to => $to, length => (1 + $LEAD) * ($to - $from), seconds => (1 - $LEAD) * ($to - $from),
        beside => $all - $used{cpu}, requests => 0, steady => 0, time => 0, times => [] };
    return @after;
}

# Counts a request in the slice in which it ended. Its time leaves out the holds.
sub _count
{
    my ($load, $i, $began, $ended, $script) = @_;
    my ($slices, $took) = ($load->{slices}, $ended - $began);
    my $slice = $slices->[$i];
    $took -= $slices->[$i]{from} - max($began, $slices->[ --$i ]{to}) while $i > 0 && $began < $slices->[$i]{from};
    $slice->{requests}++;
    return if $ended <= $slice->{to} - $slice->{seconds} || $ended > $slice->{to};
    $slice->{steady}++;
    $slice->{time} += $took;
    push @{ $slice->{times} }, $took if $load->{p99} && $script == 0;
    return;
}

# Reads what is new in the logs, which pgbench buffers. Returns the number of slices that all of them have passed.
sub _read_logs
{
    my ($load) = @_;
    my $slices = $load->{slices};
    for my $file (glob "$load->{dir}/times.*") {
        my $log = $load->{logs}{$file} //= { text => '', slice => 0, offset => 0 };
        $log->{text} .= PostgreSQL::Test::Utils::slurp_file($file, $log->{offset} + length $log->{text});
        my $lines = substr $log->{text}, 0, rindex($log->{text}, "\n") + 1, '';
        $log->{offset} += length $lines;
        while ($lines =~ /^\d+ \d+ (\d+) (\d+) (\d+) (\d+)(?: (\d+))?$/mg) {
            my ($took, $script, $ended) = (($1 - ($5 // 0)) / 1e6, $2, $3 + $4 / 1e6);
            $log->{slice}++ while $log->{slice} < $#$slices && $ended >= $slices->[ $log->{slice} + 1 ]{from};
            _count($load, $log->{slice}, $ended - $took, $ended, $script) if $ended >= $slices->[0]{from};
        }
    }
    return @{ $load->{runs} } ? min(map { $_->{slice} } values %{ $load->{logs} }) // 0 : scalar @$slices;
}

# ---- The rounds ----

sub _is_narrow
{
    my ($name, $base, @others) = @_;
    return @$base >= $ROUNDS_MIN && all { my ($ratio, undef, $high) = ratio($_, $base, $name); $high / $ratio <= 1 + $PERCENT / 100 } @others;
}

# Returns a list of slices for each target, a BenchTarget.
#
# Options: those of start_pgbench; slice (0.3 seconds); warm_up (the seconds of each target's first slices, which do not count: 1);
# on_warm (code that is called after those); p99 (keeps the times for p99()); restarts (each slice has a new pgbench, so that no
# transaction is held). With a rate the rounds narrow the time, otherwise the rate.
sub alternate
{
    my ($targets, %o) = @_;
    my $length = $o{slice} // 0.3;
    my $first  = int(($o{warm_up} // 1) / $length) + 1;
    my @loads  = map { _new_load($_, %o) } @$targets;
    my @order  = 0 .. $#loads;
    my $up_to  = sub { my ($end) = @_; map { [ @{ $_->{slices} }[ $first .. $end - 1 ] ] } @loads };
    # The first second is for the logins.
    for my $load (@loads) {
        _resume($load);
        sleep 1;
        _hold($load);
    }
    my ($round, $deadline) = (0, time + $SECONDS);
    while ($round++ < $first + 2 || time < $deadline) {
        $o{on_warm}->() if $o{on_warm} && $round == $first + 1;
        my @samples = map { _sample_cpu($_) } @loads;
        @samples = _run_slice(\@loads, $_, $length, @samples) for @order;
        push @order, shift @order;
        last if _is_narrow($o{rate} ? 'time' : 'rate', $up_to->(min(map { _read_logs($_) } @loads)));
    }
    # What ends from now on falls into a slice that does not count.
    push @{ $_->{slices} }, { from => time, to => time, seconds => 0 } for @loads;
    _end($_)       for @loads;
    _read_logs($_) for @loads;
    return $up_to->($#{ $loads[0]{slices} });
}

1;
