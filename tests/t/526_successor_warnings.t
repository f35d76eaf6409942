# Status and the dry runs name a candidate whose configuration differs from the primary's, and WAL that waits for the archive.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

my $away = PostgreSQL::Test::Utils::tempdir_short() . '/away';
my $c    = TanistCluster->new(replicas => 2, conf => "archive_mode = on\narchive_command = 'test ! -e $away'");
$c->sql('pg1', q{CREATE ROLE watcher LOGIN PASSWORD 'watcher-secret' IN ROLE pg_monitor});
$c->wait_catchup;
my $t = Readiness::daemon(cluster => $c);
$t->start;

sub differs { return join '; ', map { "$_->{node}: $_->{differs}" } grep { $_->{differs} } @{ $t->{http}->get('/api/v1/nodes')->{json} } }
sub dry_run { my ($command) = @_; return join '', ($t->cli($command, '--dry-run'))[ 1, 2 ] }
sub hba { my ($name, $text) = @_; return append_to_file($c->node($name)->data_dir . '/pg_hba.conf', $text) }
sub switch_wal { return $c->sql('pg1', 'SELECT txid_current(); SELECT pg_switch_wal()') }

subtest 'a setting of which the probe has its own value' => sub {
    my $level = 'default_transaction_isolation';
    $c->sql('pg2', "ALTER SYSTEM SET $level = 'repeatable read'; SELECT pg_reload_conf()");
    eventually_ok(sub { differs() eq "pg2: $level (repeatable read, primary: read committed)" }, "the server's values are compared") or diag(differs());
    $c->sql('pg2', "ALTER SYSTEM RESET $level; SELECT pg_reload_conf()");
};

subtest 'pg_hba.conf and settings' => sub {
    # Neither comments nor the addresses of other nodes are a difference.
    hba('pg3', "# a comment\nhost replication all 127.0.0.9/32 scram-sha-256\n");
    hba('pg2', "host app all 127.0.0.2/32 scram-sha-256\n");
    $c->sql('pg3', $_) for q{ALTER SYSTEM SET work_mem = '7MB'}, q{ALTER SYSTEM SET archive_command = ''}, 'ALTER SYSTEM SET full_page_writes = off';
    $c->node($_)->reload for qw(pg2 pg3);
    my $settings = 'full_page_writes (off, primary: on), archive_command (empty, primary: set), work_mem (7MB, primary: default)';
    eventually_ok(sub { differs() eq "pg2: pg_hba.conf; pg3: $settings" }, 'SHOW NODES') or diag(differs());
    Readiness::prints($t, qr/pg2 .* differs from the primary in: pg_hba\.conf pg3 .* full_page_writes/, 'status');
    like(dry_run($_), qr/pg2 differs from the primary in pg_hba\.conf\n.*pg3 differs from the primary in \Q$settings\E/, "$_ --dry-run")
        for qw(switchover failover);
    Readiness::says($t, $Readiness::WELL, 'clients are not affected');
    hba($_, "host app all 127.0.0.2/32 scram-sha-256\n") for qw(pg1 pg3);
    eventually_ok(sub { differs() eq "pg3: $settings" }, 'the same rules everywhere') or diag(differs());
};

subtest 'the archive is away' => sub {
    eventually_ok(sub { Readiness::metric($t, 'tanist_cluster_archive_waiting_segments') eq '0' }, 'nothing waits at first');
    unlike(dry_run('switchover'), qr/for the archive/, 'and the dry run names no backlog');
    append_to_file($away, '');
    switch_wal() for 1 .. 2;
    my $backlog = qr/2 WAL segments wait on pg1 for the archive, the oldest for \d+ s; archiving fails/;
    Readiness::prints($t, $backlog, 'status names the backlog');
    like(dry_run($_), $backlog, "$_ --dry-run") for qw(switchover failover);
    is(Readiness::metric($t, 'tanist_cluster_archive_waiting_segments'), 2, 'the metric');
    eventually_ok(sub { Readiness::metric($t, 'tanist_cluster_archive_wait_seconds') > 0 }, 'and that of the alert');
};

subtest 'a role that has only pg_monitor' => sub {
    my $mark = -s $c->node('pg1')->logfile;
    $t->stop;
    $t->set('cluster prod', monitor => "'user=watcher password=watcher-secret dbname=postgres'")->set(failover => mode => 'manual');
    $t->start(topology => 0);
    Readiness::prints($t, qr/2 WAL segments wait .* differs from the primary in: full_page_writes/, 'sees the backlog and the settings');
    like(dry_run('switchover'), qr/pg_hba\.conf is not compared/, 'the dry run says what it cannot compare');
    unlike(slurp_file($c->node('pg1')->logfile, $mark), qr/permission denied for function pg_(?:hba|ls)/, 'and nothing is tried in vain');
};

subtest 'the archive is back' => sub {
    unlink $away;
    # A new segment wakes the archiver.
    switch_wal();
    eventually_ok(sub { Readiness::metric($t, 'tanist_cluster_archive_waiting_segments') eq '0' }, 'nothing waits');
    unlike(Readiness::text($t), qr/for the archive/, 'status names no backlog');
};

$t->stop;
done_testing();
