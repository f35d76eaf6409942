# contrib/hooks/node on servers with a past: what hides a fork from pg_rewind, and what keeps pg_rewind from working.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use NodeProgram;
use PostgreSQL::Test::Utils;
use Test::More;

# No page and no restartpoint is written meanwhile, so a replica's control file keeps its first timeline.
# The test makes its own past, and turns full_page_writes off itself.
my $c = TanistCluster->new(replicas => 2, slots => 0, fresh => [qw(full_page_writes timelines)],
    conf => "wal_keep_size = 200MB\nbgwriter_lru_maxpages = 0\ncheckpoint_timeout = 1h");
my $dir = PostgreSQL::Test::Utils::tempdir();
my %data = map { $_ => $c->node($_)->data_dir } $c->names;
append_to_file("$dir/node.conf", "BINDIR='$TestEnv::server_bindir'\n" . join '', map { "DATADIR_$_='$data{$_}'\n" } keys %data);
my $program = NodeProgram->new(config => "$dir/node.conf", monitor => 'user=tanist password=tanist-secret dbname=postgres',
    ports => { map { $_ => $c->node($_)->port } $c->names });

# The program starts and stops servers behind the back of PostgreSQL's test modules.
sub adopt { $_->_update_pid(-1) for $c->nodes; return }
END { local $? = $?; adopt() if $c }

sub begin_timeline
{
    my ($name) = @_;
    $c->node($name)->set_standby_mode;
    $c->start($name);
    return $c->promote($name);
}

sub set_full_page_writes
{
    my ($value) = @_;
    $c->sql('pg2', $_) for "ALTER SYSTEM SET full_page_writes = $value", 'SELECT pg_reload_conf()';
    return $c->poll_sql('pg2', "SELECT current_setting('full_page_writes') = '$value'");
}

sub has_rows { my ($name, $rows) = @_; return $c->poll_sql($name, "SELECT string_agg(note, ',' ORDER BY note) = '$rows' FROM t") }

# ---- A replica diverges after two quick changes of the primary ----

$c->sql('pg1', 'CREATE TABLE t (note text)');
$c->wait_catchup;
$c->stop('pg1');
begin_timeline('pg1');
$c->sql('pg1', "INSERT INTO t VALUES ('all')");
has_rows($_, 'all') for qw(pg2 pg3);
$c->promote('pg2');
$c->sql('pg1', "INSERT INTO t VALUES ('lost')");
has_rows('pg3', 'all,lost');
$c->stop('pg1', 'immediate');
is($c->sql('pg3', 'SELECT greatest(timeline_id, min_recovery_end_timeline) FROM pg_control_checkpoint(), pg_control_recovery()'),
    1, 'the control file of the diverged replica does not name its timeline');

my $started = $c->sql('pg3', 'SELECT pg_postmaster_start_time()');
set_full_page_writes('off');
like($program->run('check', 'pg3', from => 'pg2')->{text}, qr/warning=pg_rewind needs full_page_writes = on/, 'check names a setting that pg_rewind needs');
my $r = $program->ends(1, 'and the rewind fails', 'rewind', 'pg3', from => 'pg2');
like($r->{error}, qr/full_page_writes.*tanist rebuild/, 'with both remedies');
is($c->sql('pg3', 'SELECT pg_postmaster_start_time()'), $started, 'before the node is stopped');
set_full_page_writes('on');

$c->sql('pg2', q(ALTER ROLE tanist NOSUPERUSER REPLICATION; GRANT pg_monitor TO tanist;
    GRANT EXECUTE ON FUNCTION pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) TO tanist));
like($program->run('check', 'pg3', from => 'pg2')->{text}, qr/Grant EXECUTE on pg_ls_dir\(text, boolean, boolean\), pg_stat_file\(text, boolean\), or/,
    'check names each privilege that is missing');
$c->sql('pg2', 'ALTER ROLE tanist SUPERUSER');

$r = $program->ends(0, 'without obstacles the rewind works', 'rewind', 'pg3', from => 'pg2');
adopt();
is($r->{rewound}, 'yes', 'and has found the fork');
$c->sql('pg2', "INSERT INTO t VALUES ('new')");
ok(has_rows('pg3', 'all,new'), 'the replica streams, without what only it had');

# ---- pg3 ends a recovery before its target timeline begins, so its history file says that timeline 3 went on ----

$c->stop('pg3');
append_to_file("$data{pg3}/pg_wal/00000004.history", slurp_file("$data{pg2}/pg_wal/00000003.history") . "3\t1/0\tgiven up\n");
begin_timeline('pg3');
$c->sql('pg2', "INSERT INTO t VALUES ('after the restore point')");
$r = $program->ends(65, 'a node needs a new copy if pg_rewind would begin too late', 'rewind', 'pg2', from => 'pg3');
like($r->{error}, qr/a restore went back/, 'and says why');
done_testing();
