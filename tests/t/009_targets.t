# The division of the tests between CI and the slow targets, in a small tree: what lint-schedule refuses, and what which-checks names.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top);
use File::Basename qw(dirname);
use File::Path qw(make_path);
use IPC::Run ();
use PostgreSQL::Test::Utils qw(append_to_file system_or_bail);
use Test::More;

my $tree = "$ENV{TESTDATADIR}/tree";
make_path($tree);
chdir $tree or die "$tree: $!\n";
delete @ENV{ grep { /^GIT_/ } keys %ENV };
local @ENV{qw(GIT_CONFIG_GLOBAL QUEUE_CI QUEUE_SLOW QUEUE_HOSTS QUEUE_TOOLS QUEUE_ALL)} =
    ('/dev/null', 'quick', 'slow', 'release', 'tsan: A=1 tests/t/threads.t', 'all release tsan: A=1 tests/t/threads.t');

sub append
{
    my (%texts) = @_;
    make_path(map { dirname($_) } keys %texts);
    append_to_file($_, $texts{$_}) for keys %texts;
    return;
}

sub git { my (@args) = @_; return system_or_bail(qw(git -c user.name=test -c user.email=test@example.org), @args) }
sub commit { git(qw(add -A)); return git(qw(commit -m change)) }

# Runs a tool and undoes the edits. Returns "passed" or "failed", its output and its errors.
sub outcome
{
    my ($tool, @args) = @_;
    my $passed = IPC::Run::run([ "$top/tests/tools/$tool", @args ], '>', \my $out, '2>', \my $err);
    git(qw(reset --hard));
    git(qw(clean -fd));
    return ($passed ? 'passed' : 'failed', $out, $err);
}

sub lint { my (%texts) = @_; append(%texts); return join ' ', (outcome('lint-schedule'))[ 0, 2 ] }
sub needs { my ($since) = @_; return join ' ', map { split ' ' } (outcome('which-checks', $since))[ 0, 1 ] }
sub new_test { my ($row) = @_; return ('tests/t/new.t' => '', 'tests/schedule' => "new $row\n") }

append(
    (map { $_ => "# $_\n" } qw(proxy/pool/pool.c proxy/pool/limits.c doc/pool.md tests/t/short.t tests/t/threads.t tests/t/long.t tests/lib/Ssh.pm)),
    'tests/t/hosts.t'       => "use Machines;\n",
    'tests/lib/Machines.pm' => "use Ssh qw(run);\n",
    'tests/schedule'        => "hosts 300 release\nlong 60/30.0 slow\nshort 2/1.0 check\nthreads 2/1.0\n",
    'tests/subjects'        => "pools: short\n check-slow proxy/pool\n check-tools proxy/*/limits.*\n none doc tests/t tests/lib\n");
git('init');
commit();

subtest 'the lint' => sub {
    is(lint(), 'passed ', 'the tree is in order');
    like(lint('tests/t/new.t' => ''),     qr{^failed tests/t/new\.t: .*make schedule}, 'a test needs its times');
    like(lint(new_test('9/2400.0')),      qr/^failed .* 2402 s of CPU time/,           'CI has a budget of CPU time');
    like(lint(new_test('1200/1.0 alone')), qr/^failed .* 1201 s of wall time/,         'and one of wall time');
    is(lint(new_test('1200/2400.0 slow')), 'passed ', 'which a slow test does not use');
    like(lint(new_test('1/1.0 check slow')), qr{^failed tests/schedule:5: choose one}, 'a test is not both quick and slow');
    like(lint('tests/subjects' => "sites: long\n"), qr{^failed tests/subjects:5: CI does not run tests/t/long\.t}, 'a subject needs a test in CI');
    like(lint('tests/subjects' => " none proxy/gone\n"), qr{^failed tests/subjects:5: no file matches}, 'a path must exist');
    like(lint('tests/subjects' => " check-slwo doc\n"),  qr{^failed tests/subjects:5: begin with},      'and so must a target');
    like(lint('proxy/pooler/new.c' => ''), qr{^failed proxy/pooler/new\.c: add it to a subject}, 'a new folder needs a subject');
    for ([ QUEUE_HOSTS => 'hosts.t' ], [ QUEUE_TOOLS => 'threads.t (tsan)' ]) {
        local $ENV{ $_->[0] } = 'check';
        like(lint(), qr{^failed tests/t/\Q$_->[1]\E: neither CI nor a slow target runs it}, "$_->[1] is missed");
    }
    local $ENV{QUEUE_SLOW} = 'asan: TANIST_BUILD=build-address slow';
    like(lint(), qr{^failed tests/t/long\.t: neither CI}, 'a run under a sanitizer does not replace the plain one');
};

subtest 'what a change needs' => sub {
    my %targets_of = (
        'doc/pool.md'          => '',
        'proxy/pool/pool.c'    => ' check-slow',
        'proxy/pool/a new one' => ' check-slow',
        'proxy/pool/limits.c'  => ' check-slow check-tools',
        'tests/t/short.t'      => '',
        'tests/t/long.t'       => ' check-slow',
        'tests/t/threads.t'    => ' check-tools',
        'tests/lib/Ssh.pm'     => ' check-hosts',
        'unknown'              => ' check-slow check-hosts check-tools');
    for my $path (sort keys %targets_of) {
        append($path => "# An edit\n");
        is(needs('HEAD'), "passed$targets_of{$path}", $path);
    }
    git(qw(mv proxy/pool/pool.c doc));
    commit();
    is(needs('HEAD~'), 'passed check-slow', 'a file that has moved counts in its old place too');
    append(unknown => '');
    is(needs('HEAD^!'),  'passed check-slow', 'one commit is judged without later edits');
    is(needs('no-such'), 'failed',            'an unknown commit is an error');
};

chdir $top or die "$top: $!\n";
done_testing();
