# The table tests/subjects: the tests that CI has for each subject, and the slow targets that a path calls for.
package Subjects;

use strict;
use warnings;
use Exporter 'import';
use Schedule qw(@SLOW_TARGETS lines_of);

our @EXPORT_OK = qw(read_subjects);

# A pattern matches a file, or a folder with all below it. Its * does not match a slash.
sub _regexp_of
{
    my ($pattern) = @_;
    my $text = join '[^/]*', map { quotemeta } split /\*/, $pattern, -1;
    return qr{^$text(?:/|\z)};
}

# Returns two lists: the subjects as { place, name, tests }, and the rules as { place, target, pattern, regexp }. Dies at a malformed line.
sub read_subjects
{
    my (@subjects, @rules, $n);
    for my $line (lines_of('tests/subjects')) {
        my $place = 'tests/subjects:' . ++$n;
        next if $line =~ /^\s*(?:#|$)/;
        if ($line =~ /^\S/) {
            my ($name, $tests) = $line =~ /^([^:]+): +(\S.*)/ or die "$place: write the subject, a colon, and its tests\n";
            push @subjects, { place => $place, name => $name, tests => [ map { "tests/t/$_.t" } split ' ', $tests ] };
            next;
        }
        my ($target, @patterns) = split ' ', $line;
        die "$place: begin with one of: none @SLOW_TARGETS\n" unless grep { $_ eq $target } 'none', @SLOW_TARGETS;
        push @rules, map { +{ place => $place, target => $target, pattern => $_, regexp => _regexp_of($_) } } @patterns;
    }
    return (\@subjects, \@rules);
}

1;
