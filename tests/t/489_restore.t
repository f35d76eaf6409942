# With pgBackRest: a backup, two failovers, the runbook's restores of a table and to a point between the failovers, and a switchover.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use NodeRepair;
use Recipe;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use Test::More;

plan skip_all => 'pgbackrest is missing' if system('pgbackrest version >/dev/null 2>&1') != 0;

# Each node has a configuration of pgBackRest beside its data directory, in which archive_command and restore_command run.
my $dir = PostgreSQL::Test::Utils::tempdir_short();
my $c = TanistCluster->new(replicas => 2, slots => 0, conf => "archive_mode = on\narchive_command = ''");
sub config { my ($name) = @_; return $c->node($name)->basedir . '/pgbackrest.conf' }
for my $name ($c->names) {
    my $node = $c->node($name);
    append_to_file(config($name), join "\n", '[global]', "repo1-path=$dir/repo", "lock-path=$dir/lock", "spool-path=$dir/spool", 'log-level-file=off',
        'compress-type=lz4', 'start-fast=y', 'repo1-bundle=y', 'repo1-retention-full=9', '[main]', 'pg1-path=' . $node->data_dir,
        'pg1-port=' . $node->port, 'pg1-socket-path=' . $node->host, 'pg1-user=postgres', '');
    $node->append_conf('postgresql.conf', q{archive_command = 'pgbackrest --config=$PWD/../pgbackrest.conf --stanza=main archive-push %p'});
    $node->reload;
}
sub pgbackrest { my ($name, @words) = @_; return system_or_bail('pgbackrest', '--config=' . config($name), '--stanza=main', @words) }
my ($said, $complaint) = PostgreSQL::Test::Utils::run_command([ 'pgbackrest', '--config=' . config('pg1'), '--stanza=main', 'stanza-create' ]);
plan skip_all => 'this pgBackRest is older than the server' if "$said$complaint" =~ /VersionNotSupportedError/;
die "stanza-create: $said$complaint\n" if $?;

my $r = NodeRepair->new($c);
# Two failovers follow each other within seconds. They lead to pg2 and then to pg3, which so gets the backup of another node.
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic', synchronous => 'quorum', min_interval => 0, node_command => $r->command },
    'node pg2' => { priority => 300 }, 'node pg3' => { priority => 200 } });
$t->start;

sub note_down { my ($text) = @_; return $t->safe_psql('app', "INSERT INTO notes (note) VALUES ('$text')") }
sub notes { my ($name) = @_; return $c->sql($name, q(SELECT string_agg(note, ', ' ORDER BY id) FROM notes), 'app') }
sub kept { return scalar map { glob $_->data_dir . '.tanist/unarchived-*/0*' } $c->nodes }

sub fail_over
{
    my ($old) = @_;
    $c->wait_catchup;
    $t->wait_candidates(grep { $_ ne $old } $c->names);
    my $mark = $t->log_offset;
    $c->kill9($old);
    my $new = ($t->wait_for_event('failover.done', $mark) // BAIL_OUT('no failover'))->{node};
    $r->all_follow($t, $new);
    $r->whole($t, "$new replaces $old, which comes back");
    return $new;
}

$t->safe_psql('app', 'CREATE TABLE notes (id serial, note text)');
note_down('before the backup');
$t->safe_psql('app', 'CREATE TABLE orders (id serial PRIMARY KEY); INSERT INTO orders SELECT FROM generate_series(1, 100)');
pgbackrest('pg1', 'backup');

# The first primary dies with WAL that it could not archive.
my $config = config('pg1');
rename $config, "$config.away" or die "$config: $!\n";
note_down('not archived');
$c->sql('pg1', 'SELECT pg_switch_wal()');
note_down('first primary');
my $second = fail_over('pg1');
rename "$config.away", $config or die "$config: $!\n";
eventually_ok(sub { !kept() }, 'its WAL reaches the archive later');

note_down('second primary');
my $point = $c->sql($second, 'SELECT clock_timestamp()');
note_down('too late');
my $primary = fail_over($second);
note_down('third primary');
poll_until(sub { !kept() });

my @replicas = grep { $_ ne $primary } $c->names;

# ---- A table comes back, and the cluster goes on ----

$t->safe_psql('app', 'INSERT INTO orders SELECT FROM generate_series(1, 20)');
my $before_drop = $c->sql($primary, 'SELECT clock_timestamp()');
$t->safe_psql('app', 'DROP TABLE orders');
note_down('after the mistake');
my ($all_notes, $mark, $copy) = (notes($primary), $t->log_offset, "$dir/restored");
END { local $? = $?; system('pg_ctl', 'stop', '-s', '-m', 'immediate', '-D', $copy) if $copy && -e "$copy/postmaster.pid" }

my $recipe = Recipe->new('Get a table back', tanist => $t, cluster => $c, nodes => { pg1 => $primary }, pgbackrest => sub { '--config=' . config($_[0]) },
    replace => { '2026-11-21 14:05:00+00' => $before_drop, '/var/lib/postgresql/restored' => $copy,
        'postgresql://app@10.0.0.11:6432/app' => $t->conninfo('app') =~ s/'//gr,
        '--stanza=main --pg1-path' => '--config=' . config($replicas[0]) . ' --stanza=main --pg1-path' });
$recipe->run_block for 1, 2;
my ($isolation) = run_command([ 'psql', '-XAt', '-h', $copy, '-p', 5432, '-U', 'postgres', '-c', q(SELECT pg_is_in_recovery(), string_agg(setting, '')
    FROM pg_settings WHERE name IN ('archive_mode', 'primary_conninfo', 'synchronous_standby_names', 'listen_addresses')) ]);
is($isolation, 'f|off', 'the restored server neither archives, streams nor listens');
$recipe->run_block for 3, 4;
$recipe->done;
is($t->safe_psql('app', 'INSERT INTO orders DEFAULT VALUES; SELECT count(*), max(id) > 120 FROM orders'), '121|t', 'the table has its rows and its sequence');
is(notes($primary), $all_notes, 'no later commit is lost');
is(join(' ', map { m{([^/]+)$} } glob "$dir/repo/archive/main/*/0000000[34].history $dir/repo/archive/main/*/00000004*"), '00000003.history',
    'the archive has no timeline of the restored server');
ok(!$t->find_event('failover.done', $mark), 'the primary has stayed');
$r->whole($t, 'and the replicas stream');

# ---- The whole cluster goes back ----

$recipe = Recipe->new('Restore to a point in time', tanist => $t, cluster => $c, nodes => { pg1 => $primary, pg2 => $replicas[0], pg3 => $replicas[1] },
    replace => { '2026-11-21 14:05:00+00' => $point }, pgbackrest => sub { '--config=' . config($_[0]) });
$recipe->run_block for 1, 2;
$c->poll_sql($primary, 'SELECT NOT pg_is_in_recovery()');
eventually_ok(sub { $t->find_event('epoch.published', 0, writer => $primary, timeline => 4) },
    'tanist takes the restored node for the primary') or diag(($t->cli('status'))[1]);
my $restored = 'before the backup, not archived, first primary, second primary';
is(notes($primary), $restored, 'which has the commits up to that point');
$recipe->run_block;
$recipe->done;
$r->all_follow($t, $primary);
$r->whole($t, 'the replicas stream');

# The restart that is really due shows that tanist has read the settings after the reload.
$c->sql($primary, 'ALTER SYSTEM SET max_files_per_process = 999');
poll_until(sub { slurp_file($c->node($primary)->data_dir . '/postgresql.auto.conf') !~ /^recovery_target/m });
$c->node($primary)->reload;
my $status = poll_until(sub { ($t->cli('status'))[1] =~ /(waits for a restart.*max_files_per_process.*)/ && $1 });
unlike($status, qr/recovery_target/, 'status waits for no restart because of the removed target');
$c->sql($primary, 'ALTER SYSTEM RESET max_files_per_process');

# ---- With the target that the restore has left, the node would promote itself again as a replica ----

my ($rc, $out, $err) = $t->cli('switchover', '--to', $replicas[0], '--yes');
is($rc, 0, 'a switchover') or diag($out, $err);
note_down('after the switchover');
$r->all_follow($t, $replicas[0]);
eventually_ok(sub { notes($_) eq "$restored, after the switchover" }, "$_ has that commit") for $c->names;
is(join(' ', grep { !$c->in_recovery($_) } $c->names), $replicas[0], 'and there is one primary');

$t->stop;
done_testing();
