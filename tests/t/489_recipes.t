# The runbook's recipes for a test copy and for the removal of a node, in quorum mode and with an archive.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use NodeRepair;
use Recipe;
use Tanist;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 2, slots => 0, conf => "archive_mode = on\narchive_command = 'true'");
my $r = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => 'quorum', node_command => $r->command } });
$t->start;
$t->safe_psql('app', 'CREATE TABLE t AS SELECT 1 AS i');
$c->wait_catchup;

# ---- A test copy ----

my $copy = PostgreSQL::Test::Utils::tempdir_short() . '/copy';
END { my $status = $?; system(qw(pg_ctl stop -s -m immediate -D), $copy) if $copy && -e "$copy/postmaster.pid"; $? = $status }
sub in_copy { my ($sql) = @_; return (run_command([ qw(psql -XAtq -p 5432 -d app -h), $copy, '-c', $sql ]))[0] }

my $recipe = Recipe->new('Take a test copy', tanist => $t, cluster => $c, replace => { '/var/lib/postgresql/copy' => $copy });
{
    local $ENV{PGPASSWORD} = 'tanist-secret';
    like($recipe->run_block, qr/^ f$/m, 'the copy is no standby');
}
$recipe->done;
is(in_copy('UPDATE t SET i = i + 1 RETURNING i'), 2, 'it has the data, and commits without a quorum');
is(in_copy(q(SELECT current_setting('archive_mode'), current_setting('primary_slot_name'))), 'off|', 'it has no archive and no slot');
is($t->safe_psql('app', 'UPDATE t SET i = i + 10 RETURNING i'), 11, 'the cluster is as it was');

# ---- The removal of a node ----

my $SLOTS = q(SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'tanist_pg3');
$c->poll_sql($_, $SLOTS, 1) for qw(pg1 pg2);
$r->calls;
$recipe = Recipe->new('Remove a node', tanist => $t, cluster => $c,
    on => { '# delete the section [node pg3] from /etc/tanist/tanist.conf' => sub { $t->drop_section('node pg3')->write_conf; 1 } });
unlike($recipe->run_block, qr/^pg3/m, 'status does not list the node');
$recipe->done;
is($t->safe_psql('app', 'UPDATE t SET i = 0 RETURNING i'), 0, 'commits go on');
eventually_ok(sub { $c->sql($_, $SLOTS) == 0 }, "$_ has no slot for it") for qw(pg1 pg2);
eventually_ok(sub { ($t->console('SHOW CLUSTERS'))[0]{failover_safe} eq 't' }, 'a failover would lose nothing');
is($r->calls, '', 'tanist has not started the node');

$t->stop;
done_testing();
