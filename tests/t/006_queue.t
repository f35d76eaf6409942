# The queue of tests/tools/run-e2e: which files run at once, its parts, and the times that it records.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top);
use File::Path qw(make_path);
use IPC::Run ();
use PostgreSQL::Test::Utils;
use SlotScheduler;
use Test::More;

my %takes = (a1 => 1, a2 => 0.5, b => 0.5, c => 0.5, d => 3, e => 0.5);
my $queue = SlotScheduler->new(tests => [ map { [ s/\d//r, $_ ] } sort keys %takes ], rules => { slots => 2, takes => \%takes });
my @rounds;
while (my @jobs = map { $queue->get_job } keys %takes) {
    push @rounds, join ' ', map { $_->description } @jobs;
    $_->finish for @jobs;
}
is_deeply(\@rounds, [ 'a1 b c', 'a2', 'd', 'e' ], 'files start while they fit, never beside themselves, and none overtakes a large one');

my $tree = "$ENV{TESTDATADIR}/tree";
make_path("$tree/tests/t", "$tree/tmp_check");
chdir $tree or die "$tree: $!\n";
append_to_file('tests/skips', '');
append_to_file('tests/schedule', "# Head\n\ncrashes 7 check versions\n");
append_to_file('tests/t/crashes.t', '$| = 1; print "1..1\nok\n"; kill "KILL", $$');
append_to_file('tests/t/obeys.t', 'print "1..1\n", $ENV{PLANTED} ? "not ok\n" : "ok\n"');
append_to_file('tests/t/detaches.t', <<'END');
pipe my $ended, my $runs;
if (!fork) { exit if fork; 1 while (times)[0] + (times)[1] < 0.5; exit }
close $runs;
<$ended>;
print "1..1\nok\n";
END

ok(!IPC::Run::run([ "$top/tests/tools/run-e2e", qw(all other: PLANTED=1 tests/t/obeys.t) ], '>&', \my $out), 'a failure fails the run');
is_deeply([ $out =~ m{^FAILED: .* in tmp_check/(\S+)/tmp_check/log$}mg ], [qw(crashes other/obeys)],
    'a signal counts as a failure, and variables reach only their part') or diag($out);
system_or_bail("$top/tests/tools/run-e2e", '--record');
my $schedule = slurp_file('tests/schedule');
like($schedule, qr{\A# Head\n\ncrashes +7 +check versions\n}, 'comments, groups and the time of a failed file stay');
cmp_ok(($schedule =~ m{^detaches +\d+/(\S+)$}m)[0], '>=', 0.5, 'the CPU time includes detached processes');
ok(IPC::Run::run([ "$top/tests/tools/run-e2e", qw(--list all) ], '>&', \$out), 'the new schedule can be read');

chdir $top or die "$top: $!\n";
done_testing();
