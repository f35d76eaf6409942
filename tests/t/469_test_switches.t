# The binary that is installed ignores the switches that tests put into the environment.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($binary $build);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my ($product, $variant) = map { slurp_file($_) } $binary, "$build/tanist-test";
ok(index($product, $_) < 0,  "tanist does not contain $_") for qw(TANIST_CRASH_AT TANIST_NO_WRITE_LEASE TANIST_CHECK_LABELS TANIST_SHARE_AT_ONCE);
ok(index($variant, $_) >= 0, "tanist-test contains $_")    for qw(TANIST_NO_WRITE_LEASE TANIST_CHECK_LABELS TANIST_SHARE_AT_ONCE);

my $c = TanistCluster->new(replicas => 1);
my $t = Tanist->new(cluster => $c, program => $binary, settings => { failover => { demote => 'sql' } });
$t->{env} = { TANIST_CRASH_AT => 'promoting', TANIST_NO_WRITE_LEASE => $t->conf_file };
$t->start;
$t->wait_candidates('pg2');
is(($t->cli('switchover', '--yes'))[0], 0, 'a switchover goes through the step that TANIST_CRASH_AT names');
is($t->safe_psql('app', 'CREATE TEMP TABLE t (); SELECT 1'), 1, 'a client writes');
$t->stop;
done_testing();
