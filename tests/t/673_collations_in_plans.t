# The plan of `tanist init` warns of a host with another libc or ICU. `host add` and `host replace` share that plan.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Collations;
use TanistCluster;
use Tanist;
use TestEnv qw($top);
use IPC::Run ();
use Test::More;

my $libs = Collations->new;
my $c    = TanistCluster->new(replicas => 2, seed => 0);
my $libc = Collations::libc($c);
$libs->make_shop($c);
$c->sql('pg1', q(ALTER ROLE postgres PASSWORD 'admin-secret'; DROP ROLE tanist));
my $dir = PostgreSQL::Test::Utils::tempdir_short();
my ($primary, @replicas) = map { '127.0.0.1:' . $_->port } $c->nodes;

sub plan_of_init
{
    local @ENV{qw(PGPASSWORD TANIST_TANIST_STATE_DIR)} = ('admin-secret', $dir);
    my ($status, $out, $err) = Tanist::run_cli('init', "postgresql://postgres\@$primary/postgres", @replicas, '--dry-run', '-c', "$dir/tanist.conf");
    is($status, 0, 'init has a plan') or diag $err;
    return $out;
}

unlike(plan_of_init(), qr/collation/, 'equal servers get no warning');
$libs->start($c, 'pg2', 'libc');
$libs->start($c, 'pg3', 'icu');
my $plan = plan_of_init();
like($plan, qr/^Warning: \S+ has libc 2\.99, and the primary libc \Q$libc\E\.\nIt will serve no reads/m, 'another libc does');
like($plan, qr/^Warning: \S+ has ICU 199\.1, and the primary ICU /m, 'and another ICU');

# Where init logs in to the machines, it compares their libraries, because a new host has no server yet.
sub hook
{
    my ($action, $text) = @_;
    local @ENV{ map {"TANIST_$_"} qw(ACTION HOST NODE_HOST PORT MAJOR CONF_FILE OWNER TEXT) }
      = ($action, '127.0.0.1', '127.0.0.1', $c->node('pg1')->port, $c->version, "$dir/tanist.conf", scalar getpwuid $>, $text);
    IPC::Run::run([ "$top/contrib/hooks/setup" ], '<', \undef, '>&', \my $out) or diag "setup $action has failed";
    return $out;
}

my $owner = getpwuid $>;
$c->sql('pg1', qq{CREATE ROLE "$owner" LOGIN SUPERUSER}) if $owner ne 'postgres';
my $needs = join '', hook('needs', '') =~ /^tanist: text=((?:libc|icu) .*\n)/mg;
like($needs, qr/\Aicu ICU \d+\nlibc glibc [\d.]+\n\z/, 'the primary lists its libraries');
unlike(hook('check', $needs), qr/other_/, 'its own host has the same');
like(hook('check', "icu ICU 50\nlibc glibc 2.17\n"), qr/^tanist: other_icu=ICU \d+, and the primary ICU 50\ntanist: other_libc=glibc [\d.]+, and the primary glibc 2\.17$/m,
    'a host reports other ones');

done_testing();
