# With STRICT_SKIPS=1, as in CI, a skip that tests/skips does not list is a failure. The real targets
# of tests/tests.mk run on planted tests in a small tree.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top);
use File::Path qw(make_path);
use IPC::Run ();
use Test::More;

my $tree = "$ENV{TESTDATADIR}/tree";
make_path("$tree/tests/t", "$tree/tests/page");
chdir $tree or die "$tree: $!\n";
symlink "$top/tests/$_", "tests/$_" or die "tests/$_: $!\n" for qw(lib tools tests.mk);
delete @ENV{ grep { /^(?:MAKE|MFLAGS|HARNESS_|PERL_TEST_HARNESS|PERL5LIB)/ } keys %ENV };

sub put
{
    my ($file, $text) = @_;
    open my $out, '>', $file or die "$file: $!\n";
    print $out $text;
    close $out or die "$file: $!\n";
    return chmod 0755, $file;
}

# Returns "passed" or "failed", and behind it the output.
sub outcome
{
    my ($strict, @command) = @_;
    local $ENV{STRICT_SKIPS} = $strict;
    my $passed = IPC::Run::run(\@command, '<', \undef, '>&', \my $out);
    return ($passed ? 'passed' : 'failed') . "\n$out";
}

sub check_skip
{
    my ($what, @command) = @_;
    put('tests/skips', "another no_tool\nplanted another reason\n");
    like(outcome(1, @command), qr{\Afailed.*planted\.t: skipped, and not listed in tests/skips: no_tool$}ms, "$what: an unlisted skip fails");
    like(outcome(0, @command), qr/\Apassed.*not listed/s, "$what: outside CI it is only named");
    put('tests/skips', "# A comment\nplanted  no_tool\n");
    return like(outcome(1, @command), qr/\Apassed(?!.*not listed)/s, "$what: a listed skip passes");
}

sub plant { my ($code) = @_; return put('tests/t/planted.t', "use Test::More; $code; done_testing();\n") }

my @make = qw(make -f tests/tests.mk B=build);
my @e2e = qw(tests/tools/run-e2e all);
put('tests/schedule', '');
for (
    [ 'a file',                    q(plan skip_all => 'no_tool') ],
    [ 'an assertion',              q(pass; SKIP: { skip 'no_tool', 2 }) ],
    [ 'a subtest',                 q(subtest a => sub { plan skip_all => 'no_tool' }) ],
    [ 'an assertion of a subtest', q(subtest a => sub { pass; SKIP: { skip 'no_tool', 1 } }) ],
) {
    plant($_->[1]);
    check_skip($_->[0], @e2e);
}
plant(q(pass 'a name with # skip in it'; note 'ok 2 # skip'));
like(outcome(1, @e2e), qr/\Apassed/, 'a name or a note is no skip');
put('tests/skips', "planted\n");
like(outcome(1, @e2e), qr{\Afailed.*tests/skips:1: }s, 'an entry needs a reason');

sub plant_unit
{
    my ($body) = @_;
    put('planted.c', join('', map { "#include <$_.h>\n" } qw(setjmp stdarg stddef stdint cmocka)) . <<"END");
static void no_tool(void **state) { $body; }
int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_tool)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
END
    return system(qw(cc -o planted.t planted.c -lcmocka)) == 0 || die "cc failed\n";
}

my @unit = (@make, 'unit', 'UNIT_BIN=./planted.t');
plant_unit('skip()');
check_skip('a unit test', @unit);
plant_unit('fail()');
like(outcome(0, @unit), qr/\Afailed.*Failed test: +1/s, 'a unit test that fails is no skip');

put('tests/page/install', "#!/bin/sh\nexit 3\n");
local $ENV{GIT_DIR} = "$tree/none";
for my $lint (qw(lint-page lint-new)) {
    like(outcome(1, @make, $lint), qr/\Afailed.*$lint: skipped/s, "$lint fails if it cannot run");
    like(outcome(0, @make, $lint), qr/\Apassed.*$lint: skipped/s, "$lint: outside CI it only says so");
}

chdir $top or die "$top: $!\n";
done_testing();
