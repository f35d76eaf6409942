# What status, a dry run and `check --live` promise is tried on the nodes: new logins, node_command, the archive, and password files.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeRepair;
use Readiness;
use TanistCluster;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

my $dir   = PostgreSQL::Test::Utils::tempdir_short();
my $c     = TanistCluster->new(replicas => 2, conf => "archive_mode = on\narchive_command = 'test ! -f $dir/%f && cp %p $dir/%f'");
my $nodes = NodeRepair->new($c);
my $t     = Readiness::daemon(cluster => $c, settings => { failover => { synchronous => 'off', node_command => $nodes->command }, 'node pg2' => { priority => 200 } });
$t->start;
$t->wait_candidates('pg2');

sub dry_run { my ($rc, $out, $err) = $t->cli('switchover', '--to', 'pg2', '--dry-run'); return "$rc: $out$err" }

sub alter
{
    my ($node, $setting, $value) = @_;
    $c->sql($node, $_) for "ALTER SYSTEM SET $setting = '$value'", 'SELECT pg_reload_conf()';
    return $c->poll_sql($node, "SHOW $setting", $value);
}

subtest 'what a switchover loses' => sub {
    eventually_ok(sub { dry_run() =~ /\A0: (?!.*warning).*pg2 would archive WAL from then on/s }, 'nothing at first') or diag(dry_run());
    $c->sql('pg1', 'CREATE DATABASE other');
    $c->sql('pg1', 'CREATE UNLOGGED TABLE cache (id serial); CREATE UNLOGGED TABLE "a b" (); CREATE TABLE kept ()', 'other');
    my $client = $t->wire('app');
    $client->query($_) for 'CREATE TEMP TABLE work ()', 'SELECT pg_advisory_lock(1)';
    my $plan = dry_run();
    like($plan, qr/^warning: unlogged .* of database other that would be emptied: 2, such as public\."a b", public\.cache$/m, 'unlogged tables');
    like($plan, qr/^warning: sessions of database app that would lose their temporary tables: 1$/m, 'temporary tables');
    like($plan, qr/^warning: sessions that would lose their advisory locks: 1$/m,                   'advisory locks');
    like($plan, qr/\A0: /,                                                                          'none of that refuses it');
    like(($t->cli('roll', '--dry-run'))[1], qr/switch over to .*database other that would be emptied/s, 'a roll loses them too');
    $client->terminate;
};

subtest 'what it needs' => sub {
    alter(pg2 => archive_command => "cp %p $dir/unmounted/%f");
    like(dry_run(), qr{^warning: pg2: .* cannot write to \Q$dir\E/unmounted}m, 'a folder of the archive');
    alter(pg2 => archive_command => "$dir/no-program %p");
    like(dry_run(), qr{^warning: pg2: .* program \Q$dir\E/no-program of archive_command is missing}m, 'its program');
    alter(pg2 => archive_command => 'true');
    $nodes->before('status', $_, 'echo tanist: error=no key; exit 75') for qw(pg1 pg2);
    like(dry_run(), qr/\A4: .*node_command cannot stop pg1.*no key/s,        'ssh to the primary');
    like(dry_run(), qr/\A0: .*warning: node_command fails on pg2.*no key/s, 'and to the candidate');
    is($nodes->calls, '', 'no node was changed');
};

subtest 'a password file that names only the present primary' => sub {
    my %port = map { $_ => $c->node($_)->port } $c->names;
    append_to_file("$dir/pgpass", "# *:*:*:*:old\n127.0.0.1:$port{pg1}:replication:replicator:replicator-secret\n*:*:*:other:x\n");
    chmod 0600, "$dir/pgpass";
    alter(pg3 => primary_conninfo => "host=127.0.0.1 port=$port{pg1} user=replicator passfile=$dir/pgpass application_name=pg3");
    $c->poll_sql('pg3', "SELECT status = 'streaming' AND conninfo LIKE '%$dir/pgpass%' FROM pg_stat_wal_receiver");
    my ($rc, undef, $err) = $t->cli('check', '--live');
    isnt($rc, 0, 'check --live fails');
    like($err, qr{^error: node pg3 could not stream from pg2 .* \Q$dir\E/pgpass has no line for 127\.0\.0\.1:$port{pg2}}m, 'SQL finds it');
    like($err, qr/^error: node_command on pg3: .* could not stream from 127\.0\.0\.1:$port{pg2}/m,                        'and so does node_command');
    unlike($err, qr/replicator-secret/, 'the password is not shown');
    append_to_file("$dir/pgpass", "*:$port{pg2}:*:replicator:replicator-secret\n");
    ($rc, undef, $err) = $t->cli('check', '--live');
    is($rc, 0, 'a line for the other node mends it') or diag($err);
};

subtest 'synchronous standbys that tanist has not set' => sub {
    Readiness::prints($t, qr/failover_safe: replication is asynchronous/, 'none at first');
    alter(pg1 => synchronous_standby_names => 'pg2');
    Readiness::prints($t, qr/failover_safe: the primary has synchronous standbys, but only in quorum mode/, "an operator's");
    $t->set(failover => mode => 'follow')->reload;
    Readiness::prints($t, qr/failover_safe: the primary has synchronous standbys, but it is up to the cluster's manager/, "another manager's");
    is(Readiness::metric($t, 'tanist_cluster_survives_host_loss'), 'none', 'of whose failovers tanist promises nothing');
    alter(pg1 => synchronous_standby_names => '');
    $t->set(failover => mode => 'automatic')->reload;
};

subtest 'new logins are refused, while the probes keep their sessions' => sub {
    my $rules = slurp_file($c->node('pg2')->data_dir . '/pg_hba.conf');
    my $hba   = sub {
        my ($name, $first) = @_;
        my $file = $c->node($name)->data_dir . '/pg_hba.conf';
        unlink $file;
        append_to_file($file, $first . $rules);
        return $c->node($name)->reload;
    };
    $hba->($_, "host postgres tanist all reject\n") for qw(pg2 pg3);
    Readiness::prints($t, qr/failover_possible: pg2 refuses what .*; pg3 refuses what .* a new session on pg2: .*pg_hba\.conf rejects/, 'status says why');
    is(Readiness::metric($t, 'tanist_cluster_failover_possible'), 0, 'no failover is promised');
    like(dry_run(), qr/\A4: .*tanist cannot log in to pg2 anew/s, 'nor a switchover');
    Readiness::says($t, $Readiness::WELL, 'clients are not affected');
    $hba->('pg3', '');
    Readiness::prints($t, qr/failover_possible: pg3 can take over \(1 candidate\); a new session on pg2/, 'one replica is enough');
    my $mark = $t->log_offset;
    $nodes->hold($_) for qw(start rewind);
    $c->wait_catchup;
    $c->kill9('pg1');
    ok($t->wait_for_event('failover.done', $mark, node => 'pg3'), 'and it does take over');
};

$t->stop;
done_testing();
