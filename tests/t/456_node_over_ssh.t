# contrib/hooks/node over a real sshd, with Debian's pg_createcluster and pg_ctlcluster in private folders. Nothing tells it where the
# clusters are.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw(eventually_ok poll_until);
use NodeProgram;
use Sshd;
use Fcntl qw(LOCK_EX LOCK_NB);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my ($bin, $major) = `PG_CONFIG= $TestEnv::top/contrib/demo/pg-bindir` =~ m{^(/usr/lib/postgresql/(\d+)/bin)$};
plan skip_all => "needs Debian's PostgreSQL" unless $bin;
my $dir = PostgreSQL::Test::Utils::tempdir_short();
my $sshd = Sshd->new("$dir/key") or plan skip_all => $Sshd::missing;
local %ENV = (%ENV, PATH => $sshd->bin . ":$ENV{PATH}", PG_CLUSTER_CONF_ROOT => "$dir/etc", RUNTIME_DIRECTORY => $dir);
my %port = map { $_ => PostgreSQL::Test::Cluster::get_free_port() } qw(one two);
append_to_file("$dir/node.conf", qq{SSH="ssh postgres\@\$TANIST_HOST"\n});
my $program = NodeProgram->new(config => "$dir/node.conf", monitor => 'user=tanist password=tanist-secret dbname=postgres', ports => \%port);

mkdir "$dir/etc";
for my $name (keys %port) {
    my @settings = (wal_log_hints => 'on', fsync => 'off', shared_buffers => '16MB', external_pid_file => "$dir/$name.pid");
    system_or_bail('pg_createcluster', $major, $name, '-d', "$dir/$name", '-p', $port{$name}, '-s', $dir, '-l', "$dir/$name.log", '--locale=C',
        '--createclusterconf=/dev/null', (map { ('-o', "$settings[2 * $_]=$settings[2 * $_ + 1]") } 0 .. $#settings / 2), qw(-- -N));
    append_to_file("$dir/etc/$major/$name/postgresql.conf", "listen_addresses = '127.0.0.1'\n");
}

END {
    my $status = $?;
    system("$bin/pg_ctl", qw(stop -s -m immediate -D), "$dir/$_") for grep { -e "$dir/$_/postmaster.pid" } keys %port;
    $sshd->hang_up($dir) if $sshd;
    $? = $status;
}

sub sql
{
    my ($name, $sql) = @_;
    return (run_command([ "$bin/psql", '-XAtq', '-h', $dir, '-p', $port{$name}, '-U', scalar getpwuid($<), '-d', 'postgres', '-c', $sql ]))[0];
}

sub streams
{
    my ($name, $from) = @_;
    return eventually_ok(sub { sql($from, "SELECT application_name, state FROM $TestEnv::senders") eq "$name|streaming" }, "$name streams from $from")
        || BAIL_OUT(slurp_file("$dir/$name.log"));
}

my $r = $program->ends(75, 'without a key', 'status', 'one');
like($r->{error}, qr/ssh to 127.0.0.1 failed/, 'it says that ssh fails');
$sshd->trust;
$program->ends(0, 'start', 'start', 'one', ROLE => 'primary');
sql('one', "CREATE ROLE tanist LOGIN SUPERUSER PASSWORD 'tanist-secret'; CREATE TABLE t (i int)");
$r = $program->ends(0, 'check', 'check', 'one', from => 'one');
is("$r->{manager} $r->{data_directory}", "pg_ctlcluster $dir/one", 'finds the cluster by its port');
like($r->{warning}, qr{Write manual into $dir/etc/$major/one/start.conf}, 'and warns of a start at boot');
system_or_bail("echo manual >$dir/etc/$major/one/start.conf");
is($program->run('check', 'one')->{warning}, undef, 'until that is off');
$program->ends(77, 'a port without a cluster is refused', 'status', 'one', PORT => 1);

# ---- A machine on which the package was just installed ----

$program->run('start', 'two', ROLE => 'primary');
$program->ends(77, 'a running server of another cluster is not replaced', 'clone', 'two', from => 'one');
$program->ends(0, 'stop', 'stop', 'two');
$program->ends(0, 'tanist rebuild begins with another stop', 'stop', 'two', SYSTEM_ID => $r->{system_id});
$r = $program->ends(0, 'a server that has stopped and was never used is replaced', 'clone', 'two', from => 'one');
like($r->{progress}, qr{^(\d+)/\1$}, 'with progress');
streams('two', 'one');
$program->ends(0, 'discard', 'discard', 'two', from => 'one');

# ---- The way back ----

sql('two', 'SELECT pg_promote()');
sql('one', 'INSERT INTO t VALUES (1)');
$r = $program->ends(0, 'rewind', 'rewind', 'one', from => 'two');
is($r->{rewound}, 'yes', 'runs pg_rewind');
streams('one', 'two');
is(sql('one', 'SELECT count(*) FROM t'), 0, 'what only the old primary had is gone');
ok(!-e "$dir/one/postgresql.conf", 'the configuration stays in its folder');
is($sshd->logins, 1, 'all calls have shared one connection');

# ---- The caller gives up ----

my ($checkpointer) = sql('two', "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'");
TestEnv::suspend($checkpointer);
my $call = $program->start('clone', 'one', from => 'two');
poll_until(sub { sql('two', 'SELECT count(*) FROM pg_stat_progress_basebackup') });
unlike(join('', map { eval { slurp_file($_) } // '' } glob '/proc/[0-9]*/cmdline'), qr/pg_basebackup[^\n]{0,300}tanist-secret/, 'no password is in its command line');
$program->signal($call, 'TERM');
$program->finish($call);
open my $lock, '<', "$dir/one.tanist/lock" or die "lock: $!\n";
eventually_ok(sub { flock $lock, LOCK_EX | LOCK_NB }, 'the end of the call ends the work on the node');
close $lock;
kill 'CONT', $checkpointer;
is(sql('one', 'SELECT pg_is_in_recovery()'), 't', 'whose server runs on');
done_testing();
