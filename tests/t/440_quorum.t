# Quorum mode: the cohort forms, shrinks and grows by itself; a primary that is killed or frozen loses no acknowledged
# write, and, once it goes on, can acknowledge nothing.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2, conf => 'wal_retrieve_retry_interval = 200ms');
Load->prepare($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic', synchronous => 'quorum', quorum => 1 } });
$t->start;

sub cluster { my ($row) = $t->console('SHOW CLUSTERS'); return $row }
sub safe { return cluster()->{failover_safe} eq 't' }
sub quorum { return cluster()->{quorum} // '' }

# ---- forming ----
# The quorum may settle with one member before the other joins.
eventually_ok(sub { quorum() eq 'any 1 of pg2, pg3' }, 'both replicas are members') or diag(explain(cluster()));
eventually_ok(\&safe, 'a failover is without loss after a moment') or diag(explain(cluster()));
my $names = $c->sql('pg1', 'SHOW synchronous_standby_names');
like($names, qr/^ANY 1 \(tanist_[0-9a-f]{12}_[0-9a-f]{8}, tanist_[0-9a-f]{12}_[0-9a-f]{8}\)$/, 'the primary waits for names that nobody can guess');
is($c->sql('pg1', "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"), '2', 'and both count');
is($c->sql('pg1', q(SELECT string_agg(slot_name || '=' || active, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE active)),
    'pg2=true pg3=true', 'the replicas keep their slots: none is left to fill the disk');

my $before_reloads = $t->log_offset;
for (1 .. 5) {
    $t->reload;
    poll_until(\&safe);
}
ok(!$t->find_event('quorum.unsafe', $before_reloads, because => 'no-writer'), 'a reload logs no warning that the primary is lost');

# ---- failover_max_lag does not apply ----
my $receiver_pid = $c->sql('pg3', 'SELECT pid FROM pg_stat_wal_receiver');
kill 'STOP', $receiver_pid;
$c->sql('pg1', "SELECT pg_logical_emit_message(true, 'filler', repeat('x', 3000000))");
my $plan = poll_until(sub { my $text = join '', ($t->cli('failover', '--dry-run'))[ 1, 2 ]; return $text =~ /pg3  (?:\d{7} bytes|lacks)/ && $text });
like($plan, qr/\d\. pg3  \d{7} bytes behind/, 'a dry run lists a member that lags, as the failover would');
kill 'CONT', $receiver_pid;

# ---- shrinking and growing ----
my $mark = $t->log_offset;
$c->stop('pg3');
eventually_ok(sub { quorum() eq 'any 1 of pg2' && safe() }, 'a replica that is gone leaves the cohort') or diag(explain(cluster()));
ok($t->find_event('quorum.changing', $mark), 'the intent was journaled and logged');
$c->start('pg3');
eventually_ok(sub { quorum() eq 'any 1 of pg2, pg3' && safe() }, 'it is back, has caught up and joins again') or diag(explain(cluster()));

# ---- somebody else changes the names ----
$mark = $t->log_offset;
$c->sql('pg1', 'ALTER SYSTEM SET synchronous_standby_names = \'\'');
$c->sql('pg1', 'SELECT pg_reload_conf()');
ok($t->wait_for_event('quorum.foreign', $mark), 'a foreign change is noticed');
ok($c->poll_sql('pg1', 'SHOW synchronous_standby_names', $names), 'and undone');
eventually_ok(\&safe, 'and the failover is without loss again');

# A receiver that is connecting is in no view of receivers before version 19, and may confirm commits later. One member has such a receiver, which stands
# still: the member does not count as revoked.
sub freeze_with_receiver
{
    my ($old, $mark) = @_;
    my ($name) = quorum() =~ /(\w+)$/;
    my $receiver = q(SELECT pid FROM pg_stat_activity WHERE backend_type = 'walreceiver');
    is(($t->cli('maintenance', 'on'))[0], 0, 'receiver: maintenance');
    $c->freeze($old);
    my $was = $c->sql($name, $receiver);
    kill 'TERM', $was;
    my $pid = poll_until(sub { my $p = $c->sql($name, $receiver); return $p ne '' && $p != $was && $p });
    is($c->sql($name, q(SELECT count(*) FROM pg_stat_wal_receiver WHERE status <> 'connecting')), '0', "receiver: that of $name is connecting");
    kill 'STOP', $pid;
    is(($t->cli('maintenance', 'off'))[0], 0, 'receiver: no maintenance any more');
    ok($t->wait_for_event('failover.waiting', $mark), 'receiver: too few members are revoked');
    is(scalar $t->events('failover.promote.sent', $mark), 0, 'receiver: nothing is promoted');
    kill 'CONT', $pid;
}

sub failover
{
    my ($how, $old) = @_;
    my $mark = $t->log_offset;
    my $load = Load->new(tanist => $t, writers => 4, readers => 1, txns => 2);
    ok($t->wait_for_event('catalog.loaded'), "$how: the catalog is loaded");
    ok($load->wait_acks(10), "$how: the load runs");
    $how eq 'kill' ? $c->kill9($old) : freeze_with_receiver($old, $mark);
    my $announced = $t->wait_for_event('failover.announced', $mark);
    ok($announced, "$how: a new writer is announced") or return;
    my $new = $announced->{node};
    ok($load->wait_acks(10), "$how: the load goes on");
    eventually_ok(sub { quorum() =~ /^any 1 of/ }, "$how: a quorum is in force");
    like($c->sql($new, 'SHOW synchronous_standby_names'), qr/^ANY 1 \(tanist_/, "$how: the new primary waits for its replica");
    my ($secret) = $c->sql($new, 'SHOW synchronous_standby_names') =~ /tanist_([0-9a-f]{12})_/;
    unlike($names, qr/$secret/, "$how: by new names");
    eventually_ok(\&safe, "$how: the next failover is without loss too") or diag(explain(cluster()));

    # The old primary goes on with what it was doing: nobody confirms it, so it says nothing.
    if ($how eq 'freeze') {
        $c->thaw($old);
        ok($c->poll_sql($old, "SELECT count(*) = 0 FROM $TestEnv::senders WHERE state = 'streaming'"), "$how: nobody streams from the old primary");
        my $timed_out = 0;
        my $rc = eval {
            $c->node($old)->psql('postgres', "BEGIN; SET LOCAL transaction_read_only = off; CREATE TABLE split_brain(); COMMIT;",
                timeout => 2, timed_out => \$timed_out);
        };
        ok($timed_out || ($rc // 1) != 0, "$how: a write there is never acknowledged");
    }
    my $s = $load->stop;
    is_deeply($s->{hung}, [], "$how: no client hangs");
    is(Load::describe(@{ $s->{died} }), '', "$how: no client died");
    is(Load::describe(grep { $_->{state} !~ /^0800[67]$/ } @{ $s->{errors} }), '', "$how: no errors but lost writes");
    is(Load::describe($load->missing($s, $c->node($new))), '', "$how: no acknowledged write is lost");
    is($load->halves($c->node($new)), '0', "$how: no half transaction");
    return $new;
}

my $new = failover('kill', 'pg1') or BAIL_OUT('no failover');

# ---- too few members: nothing is promoted ----
my $added = $c->add_replica;
$t->drop_section('node pg1');
$t->set("node $added", cluster => 'prod', host => '127.0.0.1', port => $c->node($added)->port);
my ($rc, $out, $err) = $t->reload;
is($rc, 0, 'a new node is added') or diag($err);
eventually_ok(sub { quorum() =~ /\Q$added\E/ && safe() }, 'it joins the cohort') or diag(explain(cluster()));
$t->wait_ready(writer => $new);
$names = $c->sql($new, 'SHOW synchronous_standby_names');

my $third = failover('freeze', $new);
ok(defined $third, 'a second failover');

$mark = $t->log_offset;
my ($member) = quorum() =~ m{of (\w+)};
$c->freeze($member);
ok($t->wait_for_event('node.down', $mark, node => $member), 'a member is down');
$c->kill9($third);
my $verdict = $t->wait_for_event('decide.verdict', $mark, verdict => 'down-quorum');
ok($verdict, 'without enough members nothing is promoted');
my ($said, undef, $why) = $t->cli('failover', '--yes');
is($said, 4, 'the command is refused too') or diag($why);
like($why, qr/acknowledged writes could be lost/, 'with the reason');
$c->thaw($member);
ok($t->wait_for_event('failover.announced', $mark), 'the member is back: the failover happens');

$t->stop;
done_testing();
