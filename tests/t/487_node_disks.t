# Rewinds and rebuilds on disks as operators have them: mount points, lost+found, files of other owners, and too little space.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Disks count => 4;
use TanistCluster;
use NodeProgram;
use TestEnv qw(eventually_ok poll_until);
use Cwd qw(abs_path);
use Fcntl qw(LOCK_EX);
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = abs_path(PostgreSQL::Test::Utils::tempdir());
my $c = TanistCluster->new(replicas => 1, slots => 0);
my %data = map { $_ => abs_path($c->node($_)->data_dir) } $c->names;
my $data = $data{pg2};
mkdir "$dir/$_" for qw(bin space1);
# PostgreSQL's programs; the test can put another in the place of one.
symlink $_, "$dir/bin/" . s{.*/}{}r for glob "$TestEnv::server_bindir/*";
append_to_file("$dir/node.conf", "BINDIR='$dir/bin'\n" . join '', map { "DATADIR_$_='$data{$_}'\n" } keys %data);
my $program = NodeProgram->new(config => "$dir/node.conf", monitor => 'user=tanist dbname=postgres password=tanist-secret',
    ports => { map { $_ => $c->node($_)->port } $c->names });

# The program starts and stops servers behind the back of PostgreSQL's test modules.
sub adopt { $_->_update_pid(-1) for $c->nodes; return }
END { my $status = $?; if ($c) { adopt(); $_->teardown_node for $c->nodes } Disks::unmount_all(); $? = $status }

sub streams
{
    my ($node, $from) = @_;
    adopt();
    $c->sql($from, 'INSERT INTO t VALUES (1)');
    my $rows = $c->sql($from, 'SELECT count(*) FROM t');
    return eventually_ok(sub { $c->replays($node, $from) && $c->sql($node, 'SELECT count(*) FROM t') eq $rows }, "$node streams from $from")
        || BAIL_OUT(slurp_file($c->node($node)->logfile));
}

# pg2 has its data, its WAL, a tablespace and its logs on four disks.
$c->stop('pg2');
$c->sql('pg1', $_) for "CREATE TABLESPACE s LOCATION '$dir/space1'", 'CREATE TABLE t (i int) TABLESPACE s';
my $oid = $c->sql('pg1', "SELECT oid FROM pg_tablespace WHERE spcname = 's'");
my @disks = ($data, "$data/pg_wal", "$data/pg_logs", "$dir/space2");
Disks::mount_at($_) for @disks;
symlink "$dir/space2", "$data/pg_tblspc/$oid";
append_to_file("$data/$_", 'mine') for qw(.profile pg_logs/today pg_wal/README);
my @others = ((map { ("$_/lost+found", "$_/certificate") } @disks), map { "$data/$_" } qw(.profile pg_logs/today pg_wal/README postgresql.conf));
sub inventory { return [ Disks::mounts($dir), Disks::mounts($data), map { join ' ', $_, (stat)[ 0, 1, 2, 4 ] } @others ] }
my $inventory = inventory();

sub intact
{
    is_deeply(inventory(), $inventory, 'mount points, lost+found and the files of others are untouched');
    is(readlink "$data/pg_tblspc/$oid", "$dir/space2", 'the tablespace is on its disk');
    return is_deeply([ glob join ' ', map { "$_/.tanist-*" } @disks ], [], 'nothing is left over');
}

sub discard
{
    $c->poll_sql('pg1', "SELECT state = 'streaming' FROM $TestEnv::senders");
    return $program->ends(0, 'discard', 'discard', 'pg2', from => 'pg1');
}

# Kills the call when it is about to move that file.
sub interrupt
{
    my ($file, @call) = @_;
    unlink "$dir/reached";
    append_to_file("$dir/bin/mv", qq{#!/bin/bash\nif [ "\$1" = "$file" ]; then touch $dir/reached; exec sleep 600; fi\nexec /bin/mv "\$@"\n});
    chmod 0755, "$dir/bin/mv";
    local $ENV{PATH} = "$dir/bin:$ENV{PATH}";
    my $call = $program->start(@call);
    poll_until(sub { -e "$dir/reached" });
    $program->signal($call, 'KILL');
    $program->finish($call);
    unlink "$dir/bin/mv";
    open my $lock, '<', "$data.tanist/lock" or die "lock: $!\n";
    flock $lock, LOCK_EX;
    close $lock;
    is($program->run('status', 'pg2')->{state}, 'unfinished', "$call[0] is killed");
    return ok(!$c->node('pg2')->start(fail_ok => 1), 'nobody can start the node meanwhile');
}

# ---- A rebuild ----

interrupt("$data/.tanist-new/PG_VERSION", 'clone', 'pg2', from => 'pg1');
my $r = $program->ends(0, 'the next call', 'clone', 'pg2', from => 'pg1');
ok(!$r->{progress} && -e "$r->{old_data}/PG_VERSION" && -d "$r->{old_data}/pg_wal/archive_status", 'finishes it, and keeps the old data');
streams('pg2', 'pg1');
discard();
intact();

# ---- While pg2 is the primary, the other node cannot read all of its files ----

like($program->run('check', 'pg2', from => 'pg1')->{text}, qr/warning=\S+ may not read \S+lost\+found, so other nodes cannot/, 'check names lost+found');
my $segment = $c->sql('pg1', 'CHECKPOINT; INSERT INTO t VALUES (1); SELECT pg_walfile_name(pg_switch_wal())');
$c->sql('pg1', 'INSERT INTO t VALUES (1)');
$c->wait_catchup;
$c->promote('pg2');
$c->sql('pg2', 'CHECKPOINT');
$c->sql('pg2', 'INSERT INTO t VALUES (2)');
for my $call ([ 'rewind' ], [ 'stop', COPY => 'beside' ]) {
    $r = $program->ends(77, "$call->[0] is refused", $call->[0], 'pg1', from => 'pg2', @$call[ 1 .. $#$call ]);
    like($r->{error}, qr/may not read \S*lost\+found/, 'and names it too');
}
ok(!-e "$data{pg1}/standby.signal" && !$c->in_recovery('pg1'), 'before the node is stopped');

# ---- A rewind. A history file makes pg1 begin timeline 3, as pg2 has taken 2 ----

$c->stop('pg1');
$c->node('pg1')->set_standby_mode;
append_to_file("$data{pg1}/pg_wal/00000002.history", "1\tFFFF/0\tnot this one\n");
$c->node('pg1')->append_conf('postgresql.conf', "recovery_target_timeline = 'current'");
$c->start('pg1');
$c->promote('pg1');
$c->kill9('pg2');
# pg_rewind needs this segment. As pgBackRest does, the restore_command looks for the control file.
unlink "$data/pg_wal/$segment";
$c->node('pg2')->append_conf('postgresql.auto.conf',
    "restore_command = 'test %f = $segment -a -f global/pg_control && cp $data{pg1}/pg_wal/%f %p && echo %f >>$dir/restored'");
interrupt("$data/.tanist-stage/PG_VERSION", 'rewind', 'pg2', from => 'pg1');
like(slurp_file("$dir/restored"), qr/^$segment$/m, 'restore_command has worked for pg_rewind');
$program->ends(0, 'the next call', 'rewind', 'pg2', from => 'pg1');
streams('pg2', 'pg1');
is($c->sql('pg2', 'SELECT count(*) FROM t WHERE i = 2'), 0, 'without what only it had');
intact();

# ---- A copy in place ----

rename "$dir/bin/pg_basebackup", "$dir/pg_basebackup" and symlink '/bin/false', "$dir/bin/pg_basebackup" or die "pg_basebackup: $!\n";
$r = $program->ends(1, 'a copy in place fails', 'clone', 'pg2', from => 'pg1', COPY => 'in-place');
ok($r->{error} =~ /The node has no data/ && !-e "$data/base", 'after it has removed the old data');
rename "$dir/pg_basebackup", "$dir/bin/pg_basebackup" or die "pg_basebackup: $!\n";
$program->ends(65, 'the node then asks for a copy', 'rewind', 'pg2', from => 'pg1');
$program->ends(0, 'which works', 'clone', 'pg2', from => 'pg1');
streams('pg2', 'pg1');
discard();
intact();

# ---- What cannot work ----

Disks::small_at("$data/base/pgsql_tmp", '1m');
my $why = qr{pgsql_tmp is a mount point};
like($program->run('check', 'pg2', from => 'pg1')->{text}, qr/a rewind will not work: .*$why.*rebuild will not work: .*$why/s,
    'check names a mount point within the data');
like($program->ends(77, 'the stop of a rebuild is refused', 'stop', 'pg2', from => 'pg1', COPY => 'beside')->{error}, $why, 'for that reason');
streams('pg2', 'pg1');
done_testing();
