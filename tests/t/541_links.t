# The manual's links lead to files and headings that exist, the README leads to every page, and the make targets that it names exist.
use strict;
use warnings;
use Cwd qw(abs_path);
use File::Basename qw(dirname);
use FindBin;
use Test::More;

chdir "$FindBin::RealBin/../.." or die "chdir: $!\n";
my @pages = ('README.md', glob 'doc/*.md');

sub slurp
{
    my ($file) = @_;
    open my $in, '<', $file or die "$file: $!\n";
    my $text = do { local $/ = undef; <$in> };
    close $in;
    return $text;
}

sub prose { my ($page) = @_; return slurp($page) =~ s/^ *```.*?^ *```$//gmsr }

# As GitHub makes them: lower case, no punctuation, a hyphen for each space.
sub anchors { my ($page) = @_; return map { lc(s/[^\w -]//gr =~ tr/ /-/r) } prose($page) =~ /^#+ (.*)$/mg }

my %in_readme;
for my $page (@pages) {
    my @broken;
    for my $link (grep { !/^\w+:/ } prose($page) =~ /\]\(([^)\s]+)\)/g) {
        my ($file, $anchor) = split /#/, $link;
        my $target = length $file ? dirname($page) . "/$file" : $page;
        push @broken, $link if !-e $target || (defined $anchor && !grep { $_ eq $anchor } anchors($target));
        $in_readme{ abs_path($target) // '' } = 1 if $page eq 'README.md';
    }
    is("@broken", '', "$page: every link has its target");
}
is(join(' ', grep { !$in_readme{ abs_path($_) } } glob 'doc/*.md'), '', 'the README links every page');

# Messages, alerts and comments name pages without their folder.
my @dangling;
for my $file (grep { -f && -T } map { glob "$_/{*,*/*,*/*/*}" } qw(proxy replication conf contrib)) {
    for my $link (slurp($file) =~ /\b([a-z][a-z-]*\.md\b(?:#[\w-]+)?)/g) {
        my ($name, $anchor) = split /#/, $link;
        push @dangling, "$file: $link" if !-e "doc/$name" || (defined $anchor && !grep { $_ eq $anchor } anchors("doc/$name"));
    }
}
is(join("\n", @dangling), '', 'the product names only pages and headings that exist');

my %targets = map { $_ => 1 } map { slurp($_) =~ /^([a-z][\w-]*):/mg } 'Makefile', glob 'tests/*.mk';
is(join(' ', grep { !$targets{$_} } map { slurp($_) =~ /(?:`|^ *|&& (?:sudo )?)make ([a-z][\w-]*)(?=[ `]|$)/mg } @pages), '', 'every make target exists');
done_testing();
