# The proof from the WAL that no program has changed a table while pg_upgrade ran, and the way back without it.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw(poll_until);
use PostgreSQL::Test::Utils;
use Test::More;
use UpgradeSteps;
use Writer qw(build_writer);

my $libraries = PostgreSQL::Test::Utils::tempdir_short();
build_writer('/usr/include/postgresql/' . UpgradeSteps::major() . '/server', "$libraries/writer.so");

sub begun
{
    my (@settings) = @_;
    my $u = UpgradeSteps->new("dynamic_library_path = '\$libdir:$libraries'", 'shared_preload_libraries = writer', 'wal_log_hints = on', @settings);
    $u->sql("CREATE TABLE beat (n bigint); CREATE INDEX ON beat (n); INSERT INTO beat VALUES (0); SELECT lo_from_bytea(0, 'x')");
    ($u->step('begin'))[0] or BAIL_OUT('the upgrade does not begin');
    return $u;
}

# With an archive, each stop of the server begins a new segment.
my $u = begun('writer.database = postgres', 'archive_mode = on', "archive_command = 'true'");
poll_until(sub { $u->sql('SELECT count(*) FROM beat') > 1 });
ok(($u->step('convert'))[0], 'a background worker runs in neither server, and hint bits and checkpoints do not count');
unlink glob "$u->{dir}/new/pg_wal/0*";
like(($u->step('back', 'held yes'))[1], qr/warning=.*a replica must take over/, "the way back does not trust the old files if the new server's WAL is unreadable");

$u = begun("writer.hook = '/old'");
my ($ok, $output) = $u->step('convert');
ok(!$ok, 'a write in the old server fails the step');
like($output, qr/error=the old server .* wrote to public\.beat in the database postgres .*\(Heap INSERT\).* preloads writer$/m, 'which names the writer');
is(slurp_file("$u->{state}/stage"), "stopped\n", 'the new server cannot start');
ok(($u->step('back', 'held yes'))[0], 'the upgrade goes back');
is($u->sql('SELECT count(*) > 1 FROM beat'), 't', 'and the old server has those rows');

$u = begun("writer.hook = '/new'");
($ok, $output) = $u->step('convert');
ok(!$ok, 'a write in the new server fails the step');
like($output, qr/error=the new server .* wrote to public\.beat /, 'which names the table');
like(($u->step('back', 'held yes'))[1], qr/warning=.*a replica must take over/, 'the way back leads to a replica');
ok(($u->step('forget', 'held yes'))[0], 'and ends');
ok(!-e "$u->{dir}/old/$_", "the changed cluster has no $_") for qw(global/pg_control postmaster.pid);

$u = begun("writer.hook = '/old'");
ok(($u->step('convert', 'alone yes'))[0], 'a server without replicas needs no proof');

if (UpgradeSteps::major() < 17) {
    $u = begun();
    $u->sql(q(CREATE SUBSCRIPTION prices CONNECTION '' PUBLICATION prices WITH (connect = false);
        INSERT INTO pg_subscription_rel SELECT oid, 'beat'::regclass, 'd' FROM pg_subscription));
    like(($u->step('convert'))[1], qr/error=the subscription prices .* is still copying public\.beat/, 'an unfinished copy of a subscription fails the step');
    $u->step('back', 'held yes');
    is($u->sql('SHOW max_worker_processes'), 8, 'and the old server runs as usual again');
}

# The proof is the first to call find, whose stub removes the WAL.
$u = begun();
append_to_file("$libraries/find", "#!/bin/sh\nrm -f $u->{dir}/old/pg_wal/0*\nexec /usr/bin/find \"\$@\"\n");
chmod 0755, "$libraries/find";
local $ENV{PATH} = "$libraries:$ENV{PATH}";
like(($u->step('convert'))[1], qr/error=pg_waldump cannot read all WAL that the old server/, 'WAL that is missing proves nothing');
done_testing();
