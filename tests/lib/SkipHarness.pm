# A TAP::Harness that names each skip that tests/skips does not list: of a file, a subtest or an
# assertion. With STRICT_SKIPS=1, as in CI, such a skip fails its file.
#
#   PERL5LIB=tests/lib prove --harness SkipHarness FILE...      # in the top folder
package SkipHarness;

use strict;
use warnings;
use parent 'TAP::Harness';
use File::Basename qw(basename);

my $list = 'tests/skips';

# Returns the list as { file => { reason => 1 } }.
sub _read_list
{
    my %listed;
    open my $in, '<', $list or die "$list: $! (run this in the top folder)\n";
    while (my $line = <$in>) {
        next if $line =~ /^\s*(?:#|$)/;
        my ($name, $reason) = $line =~ /^(\S+)\s+(\S.*?)\s*$/
            or die "$list:$.: write the name of a test file, then the reason of its skip\n";
        $listed{$name}{$reason} = 1;
    }
    close $in;
    return \%listed;
}

# Returns the reason if this line of TAP is a skip, else undef. The text is matched, because
# TAP::Parser does not look into subtests. A '#' in the name of an assertion has a backslash.
sub _skip_reason
{
    my ($line) = @_;
    return '' if $line =~ /^\s*1\.\.0\s*$/;
    return $line =~ /^\s*(?:1\.\.0|(?:not )?ok)\b.*?(?<!\\)#\s*(?:TODO & )?SKIP\S*\s*(.*?)\s*$/i ? $1 : undef;
}

# Returns the parser of one file and its session, as TAP::Harness does, and watches its lines.
sub make_parser
{
    my ($self, $job) = @_;
    my $listed = ($self->{listed_skips} //= _read_list())->{ basename($job->filename, '.t') };
    my ($parser, $session) = $self->SUPER::make_parser($job);
    my %unlisted;
    $parser->callback(ALL => sub {
        my $reason = _skip_reason($_[0]->raw) // return;
        $unlisted{$reason} = 1 unless $listed->{$reason};
    });
    $parser->callback(EOF => sub {
        for my $reason (sort keys %unlisted) {
            my $text = "skipped, and not listed in $list: $reason";
            warn '# ' . $job->filename . ": $text\n";
            $_[0]->_add_error($text) if $ENV{STRICT_SKIPS};
        }
    });
    return ($parser, $session);
}

1;
