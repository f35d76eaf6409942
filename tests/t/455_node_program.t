# contrib/hooks/node by itself, on this machine and with pg_ctl: each action, late calls, and calls that are killed half way.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use NodeProgram;
use TestEnv qw(eventually_ok poll_until);
use Cwd qw(abs_path);
use Fcntl qw(LOCK_EX);
use PostgreSQL::Test::Utils;
use Test::More;

# pg_rewind needs full_page_writes.
my $c = TanistCluster->new(replicas => 1, fresh => ['full_page_writes'], slots => 0, conf => 'wal_keep_size = 0');
my $dir = abs_path(PostgreSQL::Test::Utils::tempdir());
my %data = map { $_ => abs_path($c->node($_)->data_dir) } $c->names;
my $password = q{it's a \\ : & secret};
$c->sql('pg1', "ALTER ROLE tanist PASSWORD \$\$$password\$\$");
$c->sql('pg1', 'CREATE TABLE t (note text)');
append_to_file("$dir/pgpass", "*:*:*:other:wrong\n*:*:*:tanist:" . $password =~ s/([\\:])/\\$1/gr . "\n");

# PostgreSQL's programs; the test can put a script in the place of one.
mkdir "$dir/bin";
symlink $_, "$dir/bin/" . s{.*/}{}r for glob "$TestEnv::server_bindir/*";
append_to_file("$dir/node.conf", "BINDIR=$dir/bin\n" . join '', map { "DATADIR_$_='$data{$_}'\n" } keys %data);
my $program = NodeProgram->new(config => "$dir/node.conf", monitor => "user=tanist dbname=postgres passfile='$dir/pgpass'",
    ports => { map { $_ => $c->node($_)->port } $c->names });

# The program starts and stops servers behind the back of PostgreSQL's test modules.
sub adopt { $_->_update_pid(-1) for $c->nodes; return }
END { my $status = $?; adopt() if $c; $? = $status }

sub streams
{
    my ($node, $from) = @_;
    adopt();
    $c->sql($from, "INSERT INTO t VALUES ('$from')");
    my $rows = $c->sql($from, 'SELECT count(*) FROM t');
    return eventually_ok(sub { $c->replays($node, $from) && $c->sql($node, 'SELECT count(*) FROM t') eq $rows }, "$node streams from $from")
        || BAIL_OUT(slurp_file($c->node($node)->logfile));
}

# The replica is promoted; the primary then writes on, into further segments, and crashes.
sub diverge
{
    my ($old, $new, $checkpoint) = @_;
    adopt();
    $c->wait_catchup;
    $c->promote($new);
    $c->sql($new, "SELECT pg_create_physical_replication_slot('tanist_$old', true) WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'tanist_$old')");
    $c->sql($old, $_) for "INSERT INTO t VALUES ('only the old primary has this')", 'SELECT pg_switch_wal()', "INSERT INTO t VALUES ('lost')", $checkpoint // ();
    $c->kill9($old);
    return;
}

# Runs the call until `$tool` has run `$script`, and kills the call with the signal.
sub interrupt
{
    my ($tool, $script, $signal, @call) = @_;
    unlink "$dir/bin/$tool", "$dir/reached", "$dir/go";
    append_to_file("$dir/bin/$tool", "#!/bin/bash\nreal=$TestEnv::server_bindir/$tool\n$script\n");
    chmod 0755, "$dir/bin/$tool";
    my $call = $program->start(@call);
    poll_until(sub { -e "$dir/reached" });
    $program->signal($call, $signal);
    unlink "$dir/bin/$tool";
    symlink "$TestEnv::server_bindir/$tool", "$dir/bin/$tool";
    append_to_file("$dir/go", '');
    $program->finish($call);
    open my $lock, '<', "$data{$call[1]}.tanist/lock" or die "lock: $!\n";
    flock $lock, LOCK_EX;
    return close $lock;
}
my $wait = "touch $dir/reached; for i in {1..6000}; do [ -e $dir/go ] && break; sleep 0.01; done";
sub cannot_start { my ($node) = @_; return ok(!$c->node($node)->start(fail_ok => 1), 'nobody can start it meanwhile') }

# ---- check, status, stop, start, restart ----

my $r = $program->ends(0, 'check', 'check', 'pg2', from => 'pg1');
is_deeply([ @$r{qw(state role timeline manager warning)} ], [ 'running', 'replica', $c->first_timeline, 'pg_ctl', undef ], 'tells the facts');
$r = $program->ends(75, 'check with a wrong password', 'check', 'pg2', from => 'pg1', MONITOR => 'postgresql://tanist:wr%6Fng@x/postgres');
like($r->{error}, qr/cannot log in.*password authentication failed/, 'says so');
$program->ends(77, 'an unknown action is refused', 'explode', 'pg1');
$program->ends(77, 'so is a node of another cluster', 'stop', 'pg1', SYSTEM_ID => 1);
$program->ends(77, 'a running primary does not start as a replica', 'start', 'pg1', ROLE => 'replica');
{
    open my $lock, '>', "$data{pg1}.tanist/lock" or die "lock: $!\n";
    flock $lock, LOCK_EX;
    $program->ends(75, 'one action runs at a time', 'stop', 'pg1');
    close $lock;
}
$r = $program->ends(0, 'stop', 'stop', 'pg1', TIMELINE => $c->first_timeline);
eventually_ok(sub { $c->sql('pg2', "SELECT pg_last_wal_replay_lsn() > '$r->{checkpoint}'") eq 't' }, 'the replica gets the checkpoint that it names');
is($program->run('status', 'pg1')->{role}, 'replica', 'the next start would make a standby');
$program->ends(0, 'start as a primary undoes that', 'start', 'pg1', ROLE => 'primary', TIMELINE => $c->first_timeline);
$program->ends(0, 'restart', 'restart', 'pg2');
is($c->sql('pg2', 'SHOW cluster_name'), 'pg2', 'keeps the options of the command line');
streams('pg2', 'pg1');

# ---- A replica lacks the folder of a new tablespace ----

$c->sql('pg2', 'SELECT pg_wal_replay_pause()');
mkdir "$dir/new-space";
$c->sql('pg1', $_) for 'CREATE TABLE to_replay AS SELECT generate_series(1, 50000)', 'DROP TABLE to_replay',
    "CREATE TABLESPACE new_space LOCATION '$dir/new-space'", 'DROP TABLESPACE new_space';
rmdir "$dir/new-space" or die "rmdir: $!\n";
$c->sql('pg2', 'SELECT pg_wal_replay_resume()');
eventually_ok(sub { !-e "$data{pg2}/postmaster.pid" }, 'the replica stops at the record');
$r = $program->ends(1, 'its start fails', 'start', 'pg2', ROLE => 'replica');
like($r->{error}, qr/does not start: directory ".*new-space" does not exist/, 'and names the folder');
mkdir "$dir/new-space";
$program->ends(0, 'with the folder it starts', 'start', 'pg2', ROLE => 'replica');
streams('pg2', 'pg1');

# ---- An upgrade of the package ----

SKIP: {
    skip 'dpkg is not installed', 1 if !-x '/usr/bin/dpkg-query';
    local $ENV{DPKG_ADMINDIR} = "$dir/dpkg";
    mkdir $_ for "$dir/dpkg", "$dir/dpkg/updates";
    my $package = 'postgresql-' . slurp_file("$data{pg2}/PG_VERSION");
    my $reach = sub {
        unlink "$dir/dpkg/status";
        append_to_file("$dir/dpkg/status", "Package: ${package}Status: install ok $_[0]\nVersion: 1\nArchitecture: all\n");
    };
    append_to_file("$dir/dpkg/updates/tmp.i", '');
    $reach->('half-configured');
    $program->ends(75, 'no restart while dpkg works on the package', 'restart', 'pg2');
    $program->ends(0, 'but a stop', 'stop', 'pg2');
    $reach->('half-installed');
    like($program->ends(75, 'no start while it unpacks', 'start', 'pg2', ROLE => 'replica')->{error}, qr/dpkg is replacing/, 'and the error says why');
    utime 0, 0, "$dir/dpkg/updates/tmp.i";
    $program->ends(0, 'a dpkg that was killed long ago prevents nothing', 'start', 'pg2', ROLE => 'replica');
    utime undef, undef, "$dir/dpkg/updates/tmp.i";
    $reach->('unpacked');
    $program->ends(0, 'nor does one that has put the new files in place', 'start', 'pg2', ROLE => 'replica');
}

# ---- A switchover needs no rewind ----

$r = $program->run('stop', 'pg1');
$c->poll_sql('pg2', "SELECT pg_last_wal_replay_lsn() > '$r->{checkpoint}'");
$program->ends(75, 'no rewind from a node that is not promoted yet', 'rewind', 'pg1', from => 'pg2');
$c->promote('pg2');
$r = $program->ends(0, 'rewind after a clean stop', 'rewind', 'pg1', from => 'pg2', SLOT => 'tanist_pg1');
is($r->{rewound}, 'no', 'only starts it');
streams('pg1', 'pg2');
is($c->sql('pg2', "SELECT usename, application_name FROM $TestEnv::senders"), 'replicator|pg1', 'with the login that the new primary had');
$program->ends(77, 'a standby does not start as a primary', 'start', 'pg1', ROLE => 'primary');

# ---- A running standby has no login for streaming ----

# A first primary that was started as a replica has no primary_conninfo, and tanist's SQL adds only the address.
my $auto_conf = slurp_file("$data{pg1}/postgresql.auto.conf");
$program->ends(0, 'rewind of a standby whose login works', 'rewind', 'pg1', from => 'pg2', SLOT => 'another');
is(slurp_file("$data{pg1}/postgresql.auto.conf"), $auto_conf, 'changes no setting');
$c->sql('pg1', $_) for "ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port=${\ $c->node('pg2')->port} user=unknown'", 'SELECT pg_reload_conf()';
$c->poll_sql('pg2', "SELECT count(*) = 0 FROM $TestEnv::senders");
$program->ends(0, 'rewind of a standby whose login fails', 'rewind', 'pg1', from => 'pg2', SLOT => 'tanist_pg1');
streams('pg1', 'pg2');

# ---- A crash, at the default wal_keep_size and without an archive ----

$c->sql('pg2', $_) for 'CHECKPOINT', 'SELECT pg_switch_wal()', "INSERT INTO t VALUES ('both')", 'DROP ROLE replicator';
append_to_file("$data{pg2}/server.key", 'of pg2');
append_to_file("$data{pg1}/server.key", 'of pg1');
chmod 0400, "$data{pg2}/server.key";
$c->sql('pg1', "SELECT pg_create_physical_replication_slot('tanist_pg2', true)");
diverge('pg2', 'pg1');
interrupt('postgres', "if [ \$1 = --single ]; then $wait; fi; exec \$real \"\$@\"", 'KILL', 'rewind', 'pg2', from => 'pg1');
is($program->run('status', 'pg2')->{state}, 'unfinished', 'a rewind is killed before crash recovery');
cannot_start('pg2');
$program->ends(77, 'nor does the program start it as a primary', 'start', 'pg2', ROLE => 'primary', TIMELINE => 2);
interrupt('pg_rewind', "$wait; exec \$real \"\$@\"", 'TERM', 'rewind', 'pg2', from => 'pg1');
ok(-e "$data{pg2}/backup_label", 'pg_rewind finishes although its caller is ended');
cannot_start('pg2');
$program->ends(0, 'the next call goes on', 'rewind', 'pg2', from => 'pg1', SLOT => 'tanist_pg2');
streams('pg2', 'pg1');
is($c->sql('pg2', "SELECT count(*) FROM t WHERE note = 'lost'"), 0, 'without what only it had');
ok((grep { slurp_file($_) =~ /only the old primary has this/ } glob "$data{pg2}.tanist/diverged-*/*"), 'which is kept aside');
is(slurp_file("$data{pg2}/server.key"), 'of pg2', 'its own files stay');
unlike($c->sql('pg2', 'SHOW primary_conninfo'), qr/secret/, "it streams as the monitor, whose password is not in primary_conninfo");
my $started = $c->sql('pg2', 'SELECT pg_postmaster_start_time()');
$program->ends(0, 'a repeated call', 'rewind', 'pg2', from => 'pg1', SLOT => 'tanist_pg2');
is($c->sql('pg2', 'SELECT pg_postmaster_start_time()'), $started, 'leaves it running');

# ---- Late calls of a leader that still takes the old primary for the present one ----

$c->sql('pg2', "SELECT pg_create_physical_replication_slot('tanist_pg1', true)");
$c->promote('pg2');
$program->ends(77, "the present primary refuses $_", $_, 'pg2', from => 'pg1', TIMELINE => 3, ROLE => 'replica') for qw(rewind clone stop restart start);
ok(!-e "$data{pg2}/standby.signal" && !$c->in_recovery('pg2'), 'and is unchanged');

# ---- The old primary runs; its checkpoint has recycled WAL before the fork, which the new primary has ----

$r = $program->ends(0, 'rewind of a running primary', 'rewind', 'pg1', from => 'pg2', SLOT => 'tanist_pg1');
streams('pg1', 'pg2');
$c->sql('pg2', $_) for 'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active', 'CHECKPOINT';
$c->sql('pg1', 'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots');
$c->sql('pg1', "SELECT pg_create_physical_replication_slot('tanist_pg2', true)");
$c->sql('pg2', $_) for 'SELECT pg_switch_wal()', "INSERT INTO t VALUES ('both')";
$c->wait_catchup;
$c->promote('pg1');
my $segment = $c->sql('pg2', 'SELECT redo_wal_file FROM pg_control_checkpoint()');
$c->sql('pg2', $_) for 'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active', 'CHECKPOINT';
unlink "$data{pg2}/pg_wal/$segment";
$r = $program->ends(0, 'rewind of a node that lacks the last common checkpoint', 'rewind', 'pg2', from => 'pg1', SLOT => 'tanist_pg2');
ok($r->{rewound} eq 'yes' && -d $r->{wal_kept}, 'says where the WAL is kept');
streams('pg2', 'pg1');

# ---- pg_rewind dies half way ----

diverge('pg1', 'pg2');
interrupt('pg_rewind', "echo 'pg_rewind: need to copy 1 MB'; rm $data{pg1}/recovery.conf; touch $dir/reached", 'KILL', 'rewind', 'pg1', from => 'pg2');
cannot_start('pg1');
$program->ends(65, "then $_ asks for a new copy", $_, 'pg1', from => 'pg2', ROLE => 'replica') for qw(rewind start);
cannot_start('pg1');

# ---- clone, with a separate pg_wal and a tablespace ----

rename "$data{pg1}/pg_wal", "$dir/wal" and symlink "$dir/wal", "$data{pg1}/pg_wal" or die "pg_wal: $!\n";
mkdir "$dir/$_" for qw(space1 space2);
$c->sql('pg2', $_) for "CREATE TABLESPACE s LOCATION '$dir/space2'", 'ALTER TABLE t SET TABLESPACE s';
$r = $program->ends(77, "clone does not take the primary's own tablespace", 'clone', 'pg1', from => 'pg2');
symlink "$dir/space1", "$data{pg1}/pg_tblspc/" . $c->sql('pg2', "SELECT oid FROM pg_tablespace WHERE spcname = 's'");
interrupt('initdb', $wait, 'KILL', 'clone', 'pg1', from => 'pg2');
ok(-e "$data{pg1}/recovery.conf", 'a clone that is killed leaves the old data in place');
{
    # The swap ends with the move of the new data directory.
    local $ENV{PATH} = "$dir/bin:$ENV{PATH}";
    interrupt('mv', "if [ \"\$3\" = $data{pg1} ]; then $wait; fi; exec /bin/mv \"\$@\"", 'KILL', 'clone', 'pg1', from => 'pg2', SLOT => 'tanist_pg1');
    unlink "$dir/bin/mv";
}
ok(!-e $data{pg1}, 'one that is killed in the swap leaves nothing that could start');
$program->ends(75, 'the old data is not discarded then', 'discard', 'pg1', from => 'pg2');
$r = $program->ends(0, 'the next clone', 'clone', 'pg1', from => 'pg2', SLOT => 'tanist_pg1');
ok(!$r->{progress} && -e "$r->{old_data}/PG_VERSION", 'only finishes the swap, and keeps the old data');
streams('pg1', 'pg2');
is(readlink "$data{pg1}/pg_wal", "$dir/wal", 'pg_wal is where it was');
is($c->sql('pg1', "SELECT pg_tablespace_location(oid) FROM pg_tablespace WHERE spcname = 's'"), "$dir/space1", 'so is the tablespace');
$c->poll_sql('pg2', "SELECT state = 'streaming' FROM $TestEnv::senders");
$program->ends(0, 'discard', 'discard', 'pg1', from => 'pg2') for 1, 2;
is_deeply([ glob "$data{pg1}.tanist-* $dir/*.tanist-*" ], [], 'removes all old data');

# ---- A replica whose WAL is gone ----

$program->run('stop', 'pg1');
$c->poll_sql('pg2', 'SELECT count(*) = 0 FROM pg_replication_slots WHERE active');
$c->sql('pg2', $_) for 'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots',
    ("INSERT INTO t VALUES ('more')", 'SELECT pg_switch_wal()') x 2, 'CHECKPOINT';
$program->ends(65, 'a replica whose WAL the primary has removed needs a new copy', 'rewind', 'pg1', from => 'pg2');

# ---- A node of a lost site is on a later timeline than the primary ----

$program->ends(0, 'start', 'start', 'pg1', ROLE => 'replica');
adopt();
$c->promote('pg1');
my @rejoin = ('pg1', from => 'pg2', COPY => 'beside', SLOT => 'tanist_pg1', TIMELINE => $program->run('status', 'pg2')->{timeline});
$program->ends(77, "$_ refuses a primary that was given up and has no fence", $_, @rejoin, ABANDONED => 'yes') for qw(stop clone);
$c->sql('pg1', 'ALTER SYSTEM SET default_transaction_read_only = on');
$program->ends(77, 'the fence alone is not enough', 'stop', @rejoin);
$program->ends(0, "with both, $_ works", $_, @rejoin, ABANDONED => 'yes') for qw(stop clone);
streams('pg1', 'pg2');

# ---- A start during a takeover accepts a later timeline, but only of a standby ----

my %earlier = (ROLE => 'replica', TIMELINE => $program->run('status', 'pg2')->{timeline} - 1);
adopt();
$c->node($_)->stop for qw(pg1 pg2);
$program->ends(77, 'start refuses a standby on a later timeline', 'start', 'pg1', %earlier);
$program->ends(0, 'but not during a takeover', 'start', 'pg1', %earlier, ABANDONED => 'yes');
$program->ends(77, 'a node that was promoted meanwhile stays refused', 'start', 'pg2', %earlier, ABANDONED => 'yes');
$program->ends(77, 'also if the lost site had a timeline of its number', 'start', 'pg2', %earlier, TIMELINE => $earlier{TIMELINE} + 1);

# ---- Both nodes begin a timeline with the same number ----

$program->ends(0, 'start', 'start', 'pg2', ROLE => 'primary');
adopt();
streams('pg1', 'pg2');
# An archive would tell each node which number the other has taken.
$c->sql($_, "ALTER SYSTEM SET restore_command = ''") for qw(pg1 pg2);
$c->node('pg2')->stop;
append_to_file("$data{pg2}/standby.signal", '');
$program->ends(0, 'start', 'start', 'pg2', ROLE => 'replica');
adopt();
for my $name (qw(pg1 pg2)) {
    $c->sql($name, $_) for "ALTER SYSTEM SET primary_conninfo = ''", 'SELECT pg_reload_conf()';
    $c->poll_sql($name, 'SELECT count(*) = 0 FROM pg_stat_wal_receiver');
}
$c->promote($_) for qw(pg1 pg2);
$c->sql($_, 'CHECKPOINT') for qw(pg1 pg2);
$c->node('pg1')->stop('immediate');
$r = $program->ends(65, 'a twin needs a new copy', 'rewind', 'pg1', from => 'pg2');
is($r->{timeline}, $program->run('status', 'pg2')->{timeline}, 'the answer names its timeline');
is($program->run('status', 'pg1')->{role}, 'primary', 'and the twin cannot pass for a replica');
adopt();
done_testing();
