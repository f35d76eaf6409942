# tanist itself dies at a step of a failover or switchover: the next start finishes or undoes it, nobody loses an acknowledged
# write.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

my @steps = qw(holding revoking choosing catchup promote announcing repointing repoint);
my $c = TanistCluster->new(replicas => 3);
$c->sql('pg1', 'CREATE TABLE acked(i int PRIMARY KEY)', 'app');
$c->sql('pg1', 'ALTER TABLE acked OWNER TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic', synchronous => 'quorum', min_interval => 0 } });

sub cluster { my ($row) = $t->console('SHOW CLUSTERS'); return $row }
sub safe { return cluster()->{failover_safe} eq 't' }

# A quorum that lacks a replica is safe too, but only until the change that adds this replica begins.
sub safe_with_all
{
    my $row = cluster();
    return $row->{failover_safe} eq 't' && 3 == (() = $row->{quorum} =~ /\bpg\d+/g);
}

my ($key, @acked) = (0);

sub write_some
{
    my $w = $t->wire;
    for (1 .. 5) {
        $w->value('INSERT INTO acked VALUES (' . ++$key . ')');
        push @acked, $key;
    }
    $w->terminate;
}

sub start_to_crash
{
    my ($step) = @_;
    $t->{args} = [ '--crash-at', $step ];
    $t->start;
    $t->{args} = [];
}

my $primary = 'pg1';
for my $step (@steps) {
    start_to_crash($step);
    eventually_ok(\&safe_with_all, "$step: a failover is without loss") or diag(explain(cluster()));
    write_some();
    # The primary freezes: it may go on later, and must not acknowledge anything then.
    $c->freeze($primary);
    ok($t->wait_exit, "$step: the daemon dies there");
    $t->start(topology => 0);
    eventually_ok(sub { my $w = cluster()->{writer}; defined $w && $w ne $primary }, "$step: the next start finishes the failover")
        or diag(explain(cluster())), last;
    my $new = cluster()->{writer};
    write_some();
    is($c->sql($new, 'SELECT count(*) FROM acked', 'app'), scalar @acked, "$step: no acknowledged write is lost");
    # The old primary is thrown away and a new replica takes its place.
    $c->thaw($primary);
    $c->stop($primary, 'immediate');
    my $added = $c->add_replica;
    $t->drop_section("node $primary");
    $t->set("node $added", cluster => 'prod', host => '127.0.0.1', port => $c->node($added)->port);
    $t->stop;
    $primary = $new;
}

# ---- Switchovers: with demote = sql no node is ever left behind, wherever it ends ----

$t->set(failover => demote => 'sql');
for my $step (qw(holding hold drain fence catchup stop-receiver step-down promoting promote announcing announce create-slot notify)) {
    my $how = "switchover, $step";
    start_to_crash($step);
    eventually_ok(\&safe_with_all, "$how: all is well") or diag(explain(cluster())), last;
    $t->wait_ready;
    write_some();
    isnt(($t->cli('switchover', '--yes'))[0], 0, "$how: no answer");
    ok($t->wait_exit, "$how: the daemon dies there");
    $t->start(topology => 0);
    eventually_ok(\&safe, "$how: the next start finishes or undoes it") or diag(explain(cluster(), [ $t->console('SHOW NODES') ])), last;
    write_some();
    my $writer = cluster()->{writer};
    is($c->sql($writer, 'SELECT count(*) FROM acked', 'app'), scalar @acked, "$how: no acknowledged write is lost");
    my $replicas = grep { $_->{node} ne $writer } $t->console('SHOW NODES');
    ok($c->poll_sql($writer, "SELECT count(*) = $replicas FROM $TestEnv::senders WHERE state = 'streaming'"), "$how: all others follow $writer");
    note "$how: the writer is $writer";
    $t->stop;
}
done_testing();
