# The table tests/schedule, and the runs that the words of a queue select from it. tests/tools/run-e2e describes these words.
# All paths are relative to the top folder, which must be the current one.
package Schedule;

use strict;
use warnings;
use Exporter 'import';
use File::Basename qw(basename);
use List::Util qw(max uniq);

our @EXPORT_OK = qw(@SLOW_TARGETS files_of lacks_times lines_of queue_of record_times row runs_of slots_of);
our @SLOW_TARGETS = qw(check-slow check-hosts check-tools);

my $GROUP = qr/^(?:check|slow|release|versions|alone)$/;
# The wall time of a file that has no row yet.
my $DEFAULT_SECONDS = 20;

# Returns the lines of a file, or dies.
sub lines_of
{
    my ($file) = @_;
    open my $in, '<', $file or die "$file: $! (run this in the top folder)\n";
    my @lines = <$in>;
    close $in;
    return @lines;
}

sub _read_rows
{
    my (%rows, $n);
    for my $line (lines_of('tests/schedule')) {
        my $place = 'tests/schedule:' . ++$n;
        next if $line =~ /^\s*(?:#|$)/;
        my ($name, $times, @groups) = split ' ', $line;
        die "$place: there is no tests/t/$name.t\n" unless -e "tests/t/$name.t";
        my ($seconds, $cpu) = ($times // '') =~ m{^(\d+)(?:/(\d+\.\d))?$} or die "$place: the second column must be seconds, as 12 or 12/3.4\n";
        /$GROUP/ or die "$place: unknown group $_\n" for @groups;
        die "$place: choose one of check, slow and release\n" if 1 < grep { /^(?:check|slow|release)$/ } @groups;
        $rows{$name} = { seconds => $seconds, cpu => $cpu, words => \@groups, groups => { map { $_ => 1 } @groups } };
    }
    return \%rows;
}

my $rows;
sub _rows { return $rows //= _read_rows() }

# Returns the row of a file as { seconds, cpu, groups => { name => 1 } }.
sub row { my ($file) = @_; return _rows()->{ basename($file, '.t') } // { seconds => $DEFAULT_SECONDS, groups => {} } }

# A file of the group release has a fixed share of the jobs, so its CPU time is not needed.
sub lacks_times { my ($file) = @_; return !defined row($file)->{cpu} && !row($file)->{groups}{release} }

# Returns the files of a group, or the one file of that name. Dies if it is neither.
sub files_of
{
    my ($what) = @_;
    my @all = glob 'tests/t/*.t';
    return grep { !row($_)->{groups}{release} } @all if $what eq 'all';
    return grep { !row($_)->{groups}{slow} } files_of('all') if $what eq 'quick';
    return grep { lacks_times($_) } @all if $what eq 'untimed';
    return grep { row($_)->{groups}{$what} } @all if $what =~ $GROUP;
    return -f $what ? $what : die "$what is neither a file nor a group\n";
}

sub _runs_of_part
{
    my ($part, @words) = @_;
    my @variables = grep { /^\w+=/ } @words;
    my %env       = (%ENV, map { split /=/, $_, 2 } @variables);
    my $sanitized = ($env{TANIST_BUILD} // '') =~ /-(?:address|thread)$/ || $env{TANIST_WRAPPER};
    my %left_out  = map { $_ => 1 } map { /^\^(.+)/ ? files_of($1) : () } @words;
    my @files     = grep { !$left_out{$_} } uniq map { files_of($_) } grep { !/^(?:\^|\w+=)/ } @words;
    return map {
        +{ file => $_, variables => \@variables, sanitized => $sanitized, title => @variables ? "$_ ($part)" : $_,
            dir => 'tmp_check/' . (@variables ? "$part/" : '') . basename($_, '.t') }
    } sort { row($b)->{seconds} <=> row($a)->{seconds} || $a cmp $b } @files;
}

# Returns the runs of a queue as { file, variables, sanitized, title, dir }: part by part, and in each the slowest first.
sub runs_of
{
    my (@words) = @_;
    my @parts = (['first']);
    /^(\w+):$/ ? push @parts, [$1] : push @{ $parts[-1] }, $_ for @words;
    return map { _runs_of_part(@$_) } @parts;
}

# Returns the runs of 'ci', of a slow target, or of 'all'. tests/tests.mk puts their words into the environment.
sub queue_of
{
    my ($target) = @_;
    my $variable = 'QUEUE_' . uc($target =~ s/^check-//r);
    return runs_of(split ' ', $ENV{$variable} // die "$variable is not set: run this by 'make " . basename($0) . "'\n");
}

# Returns how many of the jobs a run counts as. A file that mostly waits counts as half a job, and one that computes much as more than one.
sub slots_of
{
    my ($run, $jobs) = @_;
    my $row = row($run->{file});
    return $jobs if $row->{groups}{alone};
    return max(1, $jobs / 2) if $row->{groups}{release};
    return 1.5 if $run->{sanitized};
    return defined $row->{cpu} && $row->{cpu} < $row->{seconds} / 4 ? 0.5 : 1;
}

# Rewrites tests/schedule with the times that were measured last for these files. Its comments stay at the top.
sub record_times
{
    my (@files) = @_;
    my @measured = grep { -s "tmp_check/$_.time" } map { basename($_, '.t') } @files;
    for my $name (@measured) {
        my ($wall, $cpu) = split ' ', (lines_of("tmp_check/$name.time"))[0];
        @{ _rows()->{$name} }{qw(seconds cpu)} = (max(1, int($wall + 0.5)), $cpu);
    }
    my @lines = (grep({ /^#/ } lines_of('tests/schedule')), "\n");
    for my $name (sort keys %{ _rows() }) {
        my $r = row($name);
        my $cpu = defined $r->{cpu} ? "/$r->{cpu}" : '';
        push @lines, sprintf('%-30s %3d%-7s %s', $name, $r->{seconds}, $cpu, "@{ $r->{words} // [] }") =~ s/ *$/\n/r;
    }
    open my $out, '>', 'tests/schedule' or die "tests/schedule: $!\n";
    print $out @lines;
    close $out or die "tests/schedule: $!\n";
    return print 'tests/schedule has new times for ' . @measured . " files\n";
}

1;
