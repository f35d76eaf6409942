# Three effects that the manual warns of do happen: counters omit the reads on replicas, an idle cluster archives segments, and two
# readers can see two commits in different orders.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($top eventually_ok poll_until);
use Wire;
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 2, conf => "archive_mode = on\narchive_command = 'true'\nenable_seqscan = off\nautovacuum = off\n");
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE orders (id int PRIMARY KEY);
CREATE TABLE a (n int);
CREATE TABLE b (n int);
GRANT ALL ON orders, a, b TO app;
SQL
$c->wait_catchup;
# A commit is to wait for a frozen replica, however long the test takes.
my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => 'quorum', quorum => 2, quorum_yield => 'off' } });
$t->start;

# Repeats a read until a replica answers it. Returns that answer, and the number of reads that the primary has answered before.
sub read_on_replica
{
    my ($session, $sql) = @_;
    my ($answer, $tries);
    poll_until(sub { $answer = $session->value($sql); $tries++; $session->value('SHOW tanist.node') ne 'pg1' });
    return ($answer, $tries - 1);
}

# ---- servers.md: statistics are kept on each node ----

my $reader = $t->wire;
my $on_primary = 0;
$on_primary += (read_on_replica($reader, 'SELECT count(*) FROM orders WHERE id = 1'))[1] for 1 .. 10;
# A backend reports its counters at the latest when it ends.
$t->console('RECONNECT');

my ($script) = slurp_file("$top/doc/servers.md") =~ /^## Statistics are kept on each node\n.*?^```sh\n(.*?)^```$/ms;
$script =~ s/10\.0\.0\.1(\d)/$c->node("pg$1")->port/ge;
$script =~ s/psql -h \$host -U postgres/PGPASSWORD=tanist-secret psql -h 127.0.0.1 -p \$host -U tanist/;
my $total = 10 + $on_primary;
eventually_ok(sub { `$script` eq "orders_pkey $total scans on 3 nodes\n" }, q(the page's commands add up the scans of all nodes)) or diag(`$script`);
is($reader->value('SELECT idx_scan FROM pg_stat_user_indexes'), $on_primary, 'through tanist, idx_scan lacks those of the replicas');

# ---- guarantees.md: the order of commits ----

poll_until(sub { $c->sql('pg1', q(SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum')) == 2 });
# Backends wait for standbys only once the checkpointer has read the setting.
$c->sql('pg1', 'CHECKPOINT');
$t->console('DRAIN pg3');
$c->freeze('pg3');
my $COUNTS = q(SELECT (SELECT count(*) FROM a) || ' ' || (SELECT count(*) FROM b));
my ($writer_a, $writer_b, $other) = map { $t->wire } 1 .. 3;
is($_->value('SHOW tanist.consistency'), 'acknowledged', 'a reader has the default level') for $reader, $other;

$writer_a->send_message('Q', Wire::cstr('INSERT INTO a VALUES (1)'));
eventually_ok(sub { (read_on_replica($reader, $COUNTS))[0] eq '1 0' }, 'while commit A waits for a standby, a reader on a replica sees A without B');
$writer_b->value($_) for 'SET synchronous_commit = local', 'INSERT INTO b VALUES (1)';
$other->value('BEGIN');
is($other->value($COUNTS), '0 1', 'and one in a transaction on the primary sees B without A');
$other->value('COMMIT');
$c->thaw('pg3');
ok(!$writer_a->result->{error}, 'A is acknowledged later');
is($_->value($COUNTS), '1 1', 'and then both are seen') for $reader, $other;

# ---- servers.md: an idle cluster writes WAL ----

$c->sql('pg1', $_) for q(ALTER SYSTEM SET archive_timeout = '1s'), 'SELECT pg_reload_conf()';
my $ARCHIVED = 'SELECT archived_count FROM pg_stat_archiver';
my $before = $c->sql('pg1', $ARCHIVED);
eventually_ok(sub { $c->sql('pg1', $ARCHIVED) >= $before + 5 }, 'without a client that writes, the archive gets one segment after the other');
$t->stop;
done_testing();
