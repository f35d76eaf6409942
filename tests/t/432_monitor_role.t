# The rights that doc/servers.md tells to give are enough for everything: quorum mode, a failover, a returned old primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use Wire;
use TestEnv qw($top eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

my ($grants, $grants_17) = slurp_file("$top/doc/servers.md") =~ /^```sql\n(.*?)^```/msg or die "servers.md: no grants\n";

# After two failovers a replica is left that commits can wait for.
my $c = TanistCluster->new(replicas => 3);
my $version = $c->sql('pg1', 'SHOW server_version_num');
plan skip_all => 'rights to set a parameter exist since PostgreSQL 15' if $version < 150000;
$grants .= $grants_17 if $version >= 170000;
$grants =~ s/\btanist\b/guard/g;
$grants =~ s/'\.\.\.'/'guard-secret'/;
$c->sql('pg1', $grants);
Load->prepare($c);

my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic', synchronous => 'quorum', min_interval => 0 } });
my $pass = $t->dir . '/guard.pgpass';
append_to_file($pass, "*:*:*:guard:guard-secret\n");
chmod 0600, $pass;
$t->set('cluster prod', monitor => "'user=guard dbname=postgres passfile=$pass'");
$t->start;

my ($rc, $out, $err) = $t->cli('check', '--live');
is($rc, 0, 'check --live lacks nothing') or diag($out, $err);
sub cluster { my ($row) = $t->console('SHOW CLUSTERS'); return $row }
eventually_ok(sub { cluster()->{failover_safe} eq 't' }, 'quorum mode is in force') or diag(explain(cluster()));
is(cluster()->{writer}, 'pg1', 'pg1 is the writer');
ok($c->poll_sql($_, 'SHOW wal_receiver_timeout', '2s'), "$_ tells of a silent primary soon") for qw(pg2 pg3 pg4);

# Returns a session that holds the lock of tanist's actions on a node.
sub hold_lock
{
    my ($name, $user) = @_;
    my $w = Wire->connect(host => $c->node($name)->host, port => $c->node($name)->port, user => $user, database => 'postgres');
    is($w->query('SELECT pg_advisory_lock(7308604759847526)')->{error}, undef, "$user holds the lock on $name");
    return $w;
}

# Twice, as only the second primary has a history.
for my $round (1, 2) {
    my $old = cluster()->{writer};
    eventually_ok(sub { cluster()->{failover_safe} eq 't' }, "round $round: the quorum has settled");
    my $load = Load->new(tanist => $t, writers => 2, readers => 1);
    ok($load->wait_acks(5), "round $round: clients are at work");
    # Before that, each statement is followed by a question, and who loses its server then is disconnected.
    ok($t->wait_for_event('catalog.loaded', 0), "round $round: the catalog is loaded");
    my $mark = $t->log_offset;
    # A session of another role is ended. One of tanist's role is awaited, which makes the first try of the failover too short.
    my @holders = map { hold_lock($_, $round == 1 ? 'app' : 'guard') } grep { $_ ne $old && $c->running($_) } $c->names;
    $c->kill9($old);
    if ($round == 2) {
        eventually_ok(sub { my %tries; grep { $tries{ $_->{node} }++ && $_->{took_ms} > 1500 } $t->events('failover.action.failed', $mark, action => 'stop-receiver') },
            'a later try to stop a receiver has more time');
        is($_->value('SELECT 1'), 1, "a session of tanist's role is not ended") for @holders;
        $_->close for @holders;
    }
    my $new = $t->wait_for_event('failover.done', $mark);
    ok($new && $new->{node} ne $old, "round $round: a replica took over");
    ok($load->wait_acks(5), "round $round: clients go on");
    $load->stop;
    ok($c->poll_sql($new->{node}, 'SHOW wal_receiver_timeout', '1min'), "round $round: it has lost a replica's timeout");
    $c->start($old);
    my $back = $t->wait_for_event('rejoin.needed', $mark, node => $old);
    ok($back, "round $round: the old primary is back, and must be made a replica");
    isnt($back->{rewind}, 'unknown', "round $round: whether by a rewind is known");
    ok($c->poll_sql($old, 'SHOW default_transaction_read_only', 'on'), "round $round: it is fenced");
    my @refused = grep { ($_->{sqlstate} // '') eq '42501' } $t->events(undef, 0);
    is(join("\n", map { $_->{line} } @refused), '', "round $round: nothing was refused");
    $c->stop($old);
}

$t->stop;
done_testing();
