# When a failover must not happen by itself, and what happens instead.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Routes qw(role_of);
use Tanist;
use Load;
use Relay;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# These modes are about asynchronous replication and its limit on lag, and the sessions go on after an error.
Tanist->always(failover => { synchronous => 'off', lost_transaction => 'error' });

my $c = TanistCluster->new(replicas => 2);
Load->prepare($c);
# tanist reaches the first primary through a relay; the replicas reach it directly.
my $relay = Relay->new(port => $c->node('pg1')->port);
my $t = Tanist->new(cluster => $c, settings => { failover => { min_interval => 0 } });
$t->set('node pg1', port => $relay->port);
$t->start;

sub cluster_row { my ($row) = $t->console('SHOW CLUSTERS'); return $row }
sub writer { return cluster_row()->{writer} // '' }
sub reload_ok { my ($what) = @_; my ($rc, $out, $err) = $t->reload; is($rc, 0, $what) or diag($err) }
sub promoted { my ($mark) = @_; return scalar $t->events('failover.promote.sent', $mark) }

# A replica that does not stream is readable only until the primary writes.
sub readable
{
    my ($name) = @_;
    return poll_until(sub { grep { $_->{node} eq $name && $_->{eligible} eq 't' && $_->{streaming} eq 't' } $t->console('SHOW LAG') });
}

# Only changes are logged, so the next failure has its events only if the end of this one was seen.
sub wait_steady { return poll_until(sub { cluster_row()->{verdict} eq 'steady' }) }

sub verdict
{
    my ($verdict, $mark) = @_;
    return $t->wait_for_event('decide.verdict', $mark, verdict => $verdict);
}

my $n = 1000;
sub insert { return 'INSERT INTO load.rows VALUES (\'main\', ' . $n++ . ')' }

# A client whose write waits.
sub waiting_write
{
    my ($what) = @_;
    my $w = $t->wire;
    $w->send_message('Q', Wire::cstr(insert()));
    eventually_ok(sub { grep { ($_->{waits_for} // '') ne '' } $t->console('SHOW CLIENTS') }, "$what: a write waits");
    return $w;
}

sub no_errors
{
    my ($load, $what) = @_;
    my $s = $load->stop;
    is_deeply($s->{hung}, [], "$what: no client hangs");
    is(Load::describe(map { @$_ } @$s{qw(errors closed died)}), '', "$what: no client saw an error");
    return $s;
}

# ---- Replicas die ----

readable($_) or BAIL_OUT("$_ is not readable") for qw(pg2 pg3);
my $load = Load->new(tanist => $t, readers => 4, writers => 1);
ok($t->wait_for_event('catalog.loaded'), 'the catalog is loaded');
ok($load->wait_acks(10), 'readers run');
my $mark = $t->log_offset;
$c->kill9('pg3');
ok($t->wait_for_event('node.down', $mark, node => 'pg3'), 'a replica dies');
ok($load->wait_acks(10), 'all go on');
$mark = $t->log_offset;
$c->kill9('pg2');
ok($t->wait_for_event('node.down', $mark, node => 'pg2'), 'the last replica dies');
ok($load->wait_acks(10), 'all go on: the primary reads');
is(writer(), 'pg1', 'the writer is as before');
is(cluster_row()->{failover_possible}, 'f', 'and a failover is not possible');
no_errors($load, 'replicas die');
$c->start($_) for qw(pg2 pg3);
ok(readable($_), "$_ is back") for qw(pg2 pg3);
$c->wait_streaming;

# ---- Only tanist does not reach the primary: the replicas still hear it ----

# Somebody else writes all the time, for an idle primary says nothing to its replicas.
$c->sql('pg1', 'CREATE TABLE beat (t timestamptz)');
my $beat = $c->background_sql('pg1',
    'DO $$BEGIN LOOP INSERT INTO beat VALUES (clock_timestamp()); COMMIT; PERFORM pg_sleep(0.05); END LOOP; END$$');
ok($c->poll_sql('pg1', 'SELECT count(*) > 1 FROM beat'), 'somebody else writes');
# The path answers with resets: what the replicas said before is not enough, what they say now counts.
$mark = $t->log_offset;
$relay->set(mode => 'reset');
ok(verdict('down-vetoed', $mark), 'refused: the veto is an event');
my $w0 = waiting_write('refused');
$relay->set(mode => 'pass');
is($w0->result->{error}, undef, 'refused: healed, the write is done');
is(promoted($mark), 0, 'refused: nothing was promoted');
wait_steady();
# Without the primary, a table can be read only if the position of its last write is known.
my $reader = $t->wire;
poll_until(sub { role_of($reader, 'SELECT count(*) FROM load.rows') eq 'replica' });
$mark = $t->log_offset;
$relay->set(mode => 'drop');
my $e = verdict('down-vetoed', $mark);
ok($e, 'the veto is an event');
like($e->{vetoed_by} // '', qr/^pg[23]$/, 'and says who hears the primary');
my $w = waiting_write('veto');
my $LAST_WRITE = q(SELECT count(*) FROM load.rows WHERE client = 'main');
my $confined = $t->wire;
$confined->value('SET tanist.route = replica');
is($confined->value($LAST_WRITE), '1', 'veto: reads with route = replica go on, and see the last write');
$reader->send_message('Q', Wire::cstr($LAST_WRITE));
eventually_ok(sub { 2 == grep { ($_->{waits_for} // '') ne '' } $t->console('SHOW CLIENTS') }, 'others wait, because the primary takes commits');
# What was swallowed meanwhile never comes, so those connections have to end.
$relay->set(mode => $_) for qw(reset pass);
is($w->result->{error}, undef, 'healed: the write is done');
is($reader->result->{rows}[0][0], '1', 'and so is the read');
is(promoted($mark), 0, 'nothing was promoted');
is(writer(), 'pg1', 'the writer is as before');
$c->sql('pg1', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE 'DO %LOOP%' AND pid <> pg_backend_pid()));
waitpid $beat, 0;
wait_steady();

# ---- Maintenance ----

my ($rc, $out, $err) = $t->cli('maintenance', 'on');
is($rc, 0, 'maintenance on') or diag($err);
$mark = $t->log_offset;
$c->kill9('pg1');
ok($t->wait_for_event('node.down', $mark, node => 'pg1'), 'maintenance: the primary is down');
$w = waiting_write('maintenance');
is(promoted($mark), 0, 'maintenance: nothing is promoted');
$c->start('pg1');
is($w->result->{error}, undef, 'maintenance: the primary is back, the write is done');
is(promoted($mark), 0, 'maintenance: nothing was promoted');
($rc, $out, $err) = $t->cli('maintenance', 'off');
is($rc, 0, 'maintenance off') or diag($err);
# Who has read from the primary waits with it, so the readers to come shall find replicas.
$c->wait_streaming;
ok(readable($_), "maintenance: $_ is readable") for qw(pg2 pg3);

# ---- Manual ----

$t->set(failover => mode => 'manual');
reload_ok('failover.mode = manual');
$load = Load->new(tanist => $t, readers => 2);
# A session whose last read was on the primary waits for it.
sub primary_reads { my ($row) = grep { $_->{node} eq 'pg1' } $t->console('SHOW NODES'); return $row->{reads} }
eventually_ok(sub { my $before = primary_reads(); $load->wait_acks(5) && primary_reads() == $before }, 'manual: readers run on the replicas');
$mark = $t->log_offset;
$c->kill9('pg1');
ok(verdict('down-manual', $mark), 'manual: down, an event says that it waits');
# A write that is still sent to the dead primary may have committed, so reads of its table would wait. The verdict is logged before
# the workers know it, and each of them answers SHOW CLIENTS after it has taken the new topology.
$t->wait_for_event('epoch.published', $mark, writer => 'none');
$t->console('SHOW CLIENTS');
$w = waiting_write('manual');
eventually_ok(sub { 3 == grep { ($_->{waits_for} // '') eq 'no-writer' } $t->console('SHOW CLIENTS') }, 'manual: without a quorum, reads wait too');
is(promoted($mark), 0, 'manual: nothing is promoted');
$c->start('pg1');
is($w->result->{error}, undef, 'manual: the primary is back, the write is done');
ok($load->wait_acks(10), 'manual: reads go on');
is(writer(), 'pg1', 'manual: the writer is as before');
$c->wait_streaming;
ok(readable($_), "manual: $_ is readable") for qw(pg2 pg3);

$mark = $t->log_offset;
$c->kill9('pg1');
ok(verdict('down-manual', $mark), 'manual: down again');
$w = waiting_write('manual, by command');
($rc, $out, $err) = $t->cli('failover', '--dry-run');
is($rc, 0, 'failover --dry-run') or diag($err);
like($out, qr/would promote: pg[23]/, 'says what it would do');
is(promoted($mark), 0, 'and does nothing');
($rc, $out, $err) = $t->cli('failover', '--yes');
is($rc, 0, 'failover --yes') or diag("$out$err");
my ($new) = $out =~ /^(pg[23]) is the primary/ or diag($out);
is($w->result->{error}, undef, 'by command: the write is done');
is(writer(), $new, "the writer is $new");
no_errors($load, 'manual');
my ($other) = grep { $_ ne $new } qw(pg2 pg3);

# Another replica in place of the dead node.
sub replace_node
{
    my ($dead) = @_;
    my $added = $c->add_replica;
    $t->drop_section("node $dead");
    $t->set("node $added", cluster => 'prod', host => '127.0.0.1', port => $c->node($added)->port);
    reload_ok("$added replaces $dead");
    ok(readable($added), "$added is readable");
    return $added;
}
my $third = replace_node('pg1');
ok(readable($other), "$other is readable");
$t->wait_ready(replicas => [ $other, $third ]);

# ---- tanist dies in the middle of a failover ----

$t->set(failover => mode => 'automatic');
reload_ok('failover.mode = automatic');
my $epoch = cluster_row()->{epoch};
$mark = $t->log_offset;
$c->kill9($new);
ok($t->wait_for_event('failover.held', $mark), 'a failover begins');
$t->kill9;
my ($last) = reverse $t->events('epoch.published', $mark);
ok($t->start(topology => 0), 'tanist was killed and starts again');
$w = $t->wire;
is($w->query(insert())->{error}, undef, 'a write gets through');
my $writer = writer();
isnt($writer, $new, 'there is a new writer');
ok(!$c->in_recovery($writer), 'which is a primary');
cmp_ok(cluster_row()->{epoch}, '>=', $last->{epoch}, 'the epoch did not go back');
cmp_ok(cluster_row()->{epoch}, '>', $epoch, 'it rose');
is((grep { $c->running($_) && !$c->in_recovery($_) } $c->names), 1, 'one node was promoted');
($other) = grep { $_ ne $writer && $_ ne $new } 'pg2', 'pg3', $third;
ok($c->poll_sql($writer, "SELECT count(*) = 1 FROM pg_stat_replication WHERE application_name = '$other' AND state = 'streaming'"),
    "$other follows $writer");
# A reload is refused until the failover has ended.
wait_steady();
my $dead = $new;
$third = replace_node($dead);
ok(readable($other), "$other is readable");
$t->wait_ready(replicas => [ $other, $third ]);

# ---- Every replica lacks more than failover_max_lag ----

$t->set(failover => failover_max_lag => '64kB');
reload_ok('failover_max_lag = 64kB');
for my $name ($other, $third) {
    $c->sql($name, $_) for "ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port=1 user=replicator application_name=$name'",
        'SELECT pg_reload_conf()';
    ok($c->poll_sql($name, 'SELECT count(*) = 0 FROM pg_stat_wal_receiver'), "$name receives nothing any more");
}
# Two sessions write what nobody else will have: the position of one is known, of the other only its transaction. A third only reads.
my ($known, $late, $idle) = map { $t->wire } 1 .. 3;
is($idle->query('SELECT count(*) FROM load.rows')->{error}, undef, 'a session reads');
is($_->query(insert())->{error}, undef, 'a session writes') for $known, $late;
like($known->value('SHOW tanist.floor'), qr{^\d+/\w+/\w+$}, 'its floor is known');
$c->sql($writer, q(CREATE TABLE bulk AS SELECT repeat('x', 1000) FROM generate_series(1, 1000)));
eventually_ok(sub { 2 == grep { ($_->{lag_bytes} // 0) > 500_000 } $t->console('SHOW LAG') }, 'the lag is seen');
$mark = $t->log_offset;
$c->kill9($writer);
ok(verdict('down-no-candidate', $mark), 'too far behind: no candidate');
$w = waiting_write('too far behind');
is(promoted($mark), 0, 'nothing is promoted');
is(cluster_row()->{failover_possible}, 'f', 'a failover is not possible');
note cluster_row()->{because};
($rc, $out, $err) = $t->cli('failover', '--yes');
is($rc, 4, 'failover --yes: refused');
like($err, qr/behind|lag|lack|miss/, 'with the reason') or diag("$out$err");
($rc, $out, $err) = $t->cli('failover', '--accept-data-loss', '--yes');
like("$rc $err", qr/^4 .*--force/s, '--accept-data-loss alone does not lift failover_max_lag');
($rc, $out, $err) = $t->cli('failover', '--force', '--yes');
like("$rc $err", qr/^[1-9] .*--accept-data-loss/s, 'nor does --force alone');
is(promoted($mark), 0, 'nothing is promoted');
($rc, $out, $err) = $t->cli('failover', '--accept-data-loss', '--force', '--yes');
is($rc, 0, 'both do') or diag("$out$err");
is($w->result->{error}, undef, 'the write is done');
my $loss = $t->find_event('failover.loss', $mark);
cmp_ok($loss->{bytes} // 0, '>', 500_000, 'the loss is reported in bytes');
is($loss->{level}, 'warning', 'as a warning');
is($idle->query('SELECT count(*) FROM load.rows')->{error}, undef, 'a session that has lost nothing goes on');
my $error = $known->query(insert())->{error};
like("$error->{C} $error->{M}", qr/^40001 what this session wrote .* had seen \S+ on timeline/, 'the next statement of one that has lost its write fails');
is($known->query('SELECT count(*) FROM load.rows')->{error}, undef, 'once');
$t->set(failover => lost_transaction => 'disconnect')->reload;
$error = $late->query('SELECT count(*) FROM load.rows')->{error};
like("$error->{S} $error->{C} $error->{M}", qr/^FATAL 08006 .* does not have transaction \d+/, 'by default, such a session is closed');
is(scalar $t->events('floor.lost', $mark), 2, 'the log has both');
$t->stop;

# ---- No replica at all ----

my $one = TanistCluster->new(name => 'one', replicas => 0);
$t = Tanist->new(cluster => $one, settings => { failover => { client_hold => '500ms' } });
$t->start;
$one->sql('pg1', 'CREATE TABLE one (a int); GRANT ALL ON one TO app', 'app');
my $client = $t->wire;
is($client->query('INSERT INTO one VALUES (1)')->{error}, undef, 'one node: a write');
is($client->value('SELECT count(*) FROM one'), '1', 'one node: a read');
ok(!(grep { $_->{cl_waiting} } $t->console('SHOW POOLS')), 'one node: nobody waits');
$mark = $t->log_offset;
$one->kill9('pg1');
ok($t->wait_for_event('node.down', $mark, node => 'pg1'), 'one node: it is down');
my $r = $client->query('INSERT INTO one VALUES (2)');
is($r->{error}{C}, '57P03', 'one node: after client_hold an error') or diag(explain($r));
like($r->{error}{M}, qr/primary/, 'that says why');
note "$r->{error}{M} / ", $r->{error}{H} // '';
is($r->{status}, 'I', 'and the session lives');
$t->set(failover => client_hold => '10min');
is(($t->reload)[0], 0, 'one node: a longer client_hold');
$client->send_message('Q', Wire::cstr('INSERT INTO one VALUES (3)'));
eventually_ok(sub { my ($p) = grep { $_->{database} eq 'app' && $_->{cl_waiting} } $t->console('SHOW POOLS'); $p && $p->{cl_waiting} == 1 && $p->{maxwait_us} + $p->{maxwait} > 0 }, 'one node: SHOW POOLS tells that somebody waits');
$one->start('pg1');
ok(!$client->result->{error}, 'one node: it is back, the same session goes on');
is($one->sql('pg1', 'SELECT count(*) FROM one WHERE a = 2', 'app'), '0', 'what was refused was not done');

$t->stop;
done_testing();
