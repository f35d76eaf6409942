# contrib/hooks/node by itself: WAL that waits for the archive reaches it, and what a restore or a copy leaves in the settings does no harm.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use NodeProgram;
use TestEnv qw(eventually_ok poll_until);
use Cwd qw(abs_path);
use PostgreSQL::Test::Utils;
use Test::More;

# As the command of PostgreSQL's manual does, this one refuses a file that the archive has.
my $dir = abs_path(PostgreSQL::Test::Utils::tempdir());
mkdir "$dir/archive";
# pg_rewind needs full_page_writes.
my $c = TanistCluster->new(replicas => 1, fresh => ['full_page_writes'], slots => 0,
    conf => "archive_mode = on\narchive_command = 'test ! -e $dir/away && test ! -e $dir/archive/%f && cp %p $dir/archive/%f'");
my %data = map { $_ => abs_path($c->node($_)->data_dir) } $c->names;
append_to_file("$dir/node.conf", "BINDIR='$TestEnv::server_bindir'\n" . join '', map { "DATADIR_$_='$data{$_}'\n" } keys %data);
my $program = NodeProgram->new(config => "$dir/node.conf", monitor => 'user=tanist dbname=postgres password=tanist-secret',
    ports => { map { $_ => $c->node($_)->port } $c->names });
$c->sql('pg1', 'CREATE TABLE t (i int)');

# The program starts and stops servers behind the back of PostgreSQL's test modules.
sub adopt { $_->_update_pid(-1) for $c->nodes; return }
END { my $status = $?; adopt() if $c; $? = $status }

sub streams
{
    my ($node, $from) = @_;
    adopt();
    $c->sql($from, 'INSERT INTO t VALUES (1)');
    my $rows = $c->sql($from, 'SELECT count(*) FROM t');
    return eventually_ok(sub { $c->replays($node, $from) && $c->sql($node, 'SELECT count(*) FROM t') eq $rows }, "$node streams from $from")
        || BAIL_OUT(slurp_file($c->node($node)->logfile));
}

# Fills a segment, and returns its name.
sub segment
{
    my ($node) = @_;
    $c->sql($node, 'INSERT INTO t VALUES (1)');
    my $name = $c->sql($node, 'SELECT pg_walfile_name(pg_switch_wal())');
    poll_until(sub { my @status = glob "$data{$node}/pg_wal/archive_status/$name.*"; @status });
    return $name;
}

# The archive goes away. Returns two segments that wait for it, and that the replica has.
sub backlog
{
    my ($node) = @_;
    append_to_file("$dir/away", '');
    my @names = map { segment($node) } 1, 2;
    $c->sql($node, 'INSERT INTO t VALUES (1)');
    $c->wait_catchup;
    return @names;
}

sub kept { my ($node, $name) = @_; return grep { -e } glob "$data{$node}.tanist/unarchived-*/$name" }

sub reach_the_archive
{
    my ($node, @names) = @_;
    is(scalar(grep { kept($node, $_) } @names), scalar @names, 'what waited for the archive is kept');
    unlink "$dir/away";
    return eventually_ok(sub { !grep { !-e "$dir/archive/$_" || kept($node, $_) } @names }, 'and moves to the archive when that is back');
}

sub switch_to
{
    my ($new, $old) = @_;
    my $checkpoint = $program->run('stop', $old)->{checkpoint};
    $c->poll_sql($new, "SELECT pg_last_wal_replay_lsn() > '$checkpoint'");
    return $c->promote($new);
}

# ---- A switchover ----

my @waiting = backlog('pg1');
switch_to('pg2', 'pg1');
my $r = $program->ends(0, 'the old primary of a switchover starts as a replica', 'start', 'pg1', ROLE => 'replica', from => 'pg2');
like($r->{warning}, qr/WAL that waited for the archive/, 'with a warning');
streams('pg1', 'pg2');
like($program->run('check', 'pg1')->{text}, qr/warning=WAL waits for the archive in \Q$data{pg1}\E/, 'which check repeats');
ok(!-e "$data{pg1}/pg_wal/archive_status/$waiting[0].ready", 'the server will not archive them a second time');
reach_the_archive('pg1', @waiting);

# ---- A failover, with a rewind or a new copy ----

for my $case ([qw(rewind pg2 pg1)], [qw(clone pg1 pg2)]) {
    my ($action, $old, $new) = @$case;
    @waiting = backlog($old);
    $c->promote($new);
    my $diverged = segment($old);
    $c->kill9($old);
    $program->ends(0, "$action after a failover", $action, $old, from => $new);
    streams($old, $new);
    $c->poll_sql($new, "SELECT state = 'streaming' FROM $TestEnv::senders");
    $program->ends(0, 'discard', 'discard', $old, from => $new);
    reach_the_archive($old, @waiting);
    is(join(' ', glob "$data{$old}/pg_wal/archive_status/*.ready"), '', 'after a promotion the node would not archive the files of another');
    ok(!-e "$dir/archive/$diverged" && (grep { -e } glob "$data{$old}.tanist/diverged-*/$diverged"), 'diverged WAL is kept, but not archived');
}

# ---- No room beside the data ----

@waiting = backlog('pg2');
switch_to('pg1', 'pg2');
{
    mkdir "$dir/bin";
    append_to_file("$dir/bin/df", "#!/bin/sh\nprintf 'head\\ndisk 100 100 0 100%% /\\n'\n");
    chmod 0755, "$dir/bin/df";
    local $ENV{PATH} = "$dir/bin:$ENV{PATH}";
    $r = $program->ends(75, 'WAL that can be neither kept nor archived keeps the node stopped', 'start', 'pg2', ROLE => 'replica', from => 'pg1');
    like($r->{error}, qr/Repair the archive, or free space/, 'the error says what to do');
    unlink "$dir/away";
    $program->ends(0, 'until the archive is back', 'start', 'pg2', ROLE => 'replica', from => 'pg1');
    is(scalar(grep { -e "$dir/archive/$_" } @waiting), 2, 'and has taken it');
}
streams('pg2', 'pg1');

# ---- What a restore leaves ----

my $TARGETS = q(SELECT string_agg(setting, '' ORDER BY name) FROM pg_settings WHERE name ~ '^recovery_target(|_name|_time|_xid|_lsn|_timeline)$');
$c->stop('pg2');
system_or_bail('pg_ctl', 'start', '-s', '-D', $data{pg2}, '-l', $c->node('pg2')->logfile, '-o', '-c recovery_target_name=x');
$program->ends(0, 'a restart', 'restart', 'pg2');
streams('pg2', 'pg1');
is($c->sql('pg2', $TARGETS), 'latest', 'drops a target of the command line');

for my $file (qw(postgresql.auto.conf postgresql.conf)) {
    my ($old, $new) = $c->in_recovery('pg1') ? qw(pg2 pg1) : qw(pg1 pg2);
    $c->node($old)->append_conf($file, "recovery_target_time = '2020-01-01'\nRECOVERY_TARGET_ACTION = promote\nrecovery_target_timeline = 'current'");
    append_to_file("$data{$old}/recovery.signal", '');
    switch_to($new, $old);
    unlike(slurp_file("$data{$old}/postgresql.auto.conf"), qr/2020/, "a stop clears a recovery target in $file");
    $program->ends(0, 'the node starts', 'start', $old, ROLE => 'replica', from => $new);
    streams($old, $new);
    is($c->sql($old, $TARGETS), 'latest', 'without a target');
    ok(!-e "$data{$old}/recovery.signal", 'and without recovery.signal');
}

# ---- What a copy of another node has ----

adopt();
$c->stop('pg2');
my $conninfo = $c->replication_conninfo('tanist_0123456789ab_01234567', 'pg1');
$c->node('pg2')->append_conf('postgresql.auto.conf', "primary_slot_name = 'tanist_pg3'\nprimary_conninfo = '$conninfo'");
$c->node('pg2')->append_conf('postgresql.conf', "promote_trigger_file = '$dir/node.conf'") if $c->version < 16;
$c->sql('pg1', "SELECT pg_create_physical_replication_slot('tanist_$_', true)") for qw(pg2 pg3);
$program->ends(0, 'a copy of pg3 starts as pg2', 'start', 'pg2', ROLE => 'replica', SLOT => 'tanist_pg2');
streams('pg2', 'pg1');
is($c->sql('pg1', 'SELECT slot_name, application_name FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid'),
    'tanist_pg2|pg2', 'with its own slot and name');

$c->stop('pg1');
append_to_file("$data{pg1}/recovery.signal", '');
$program->ends(77, 'a node that is prepared for a restore does not start as the primary', 'start', 'pg1', ROLE => 'primary');
done_testing();
