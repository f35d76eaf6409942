# A file that only names three nodes: no commit is acknowledged that a failover could lose, whatever happens to the replicas, to
# synchronous_standby_names, or to the rights of the monitoring role.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2, conf => 'wal_retrieve_retry_interval = 200ms');
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { 'node pg1' => { host => "'" . $c->node('pg1')->host . "'" } });
$t->start;

sub cluster { return ($t->console('SHOW CLUSTERS'))[0] }
sub names { return $c->sql('pg1', 'SHOW synchronous_standby_names') }
sub protected_by { my ($replicas) = @_; my $row = cluster(); return $row->{failover_safe} eq 't' && $row->{quorum} eq "any 1 of $replicas" }
sub advises { my ($text, $name) = @_; return eventually_ok(sub { (cluster()->{advice} // '') =~ $text }, $name) || diag(explain(cluster())) }

sub set_names
{
    my ($names) = @_;
    $c->sql('pg1', $_) for "ALTER SYSTEM SET synchronous_standby_names = '$names'", 'SELECT pg_reload_conf()';
    return;
}

advises(qr/pg2 streams from 127\.0\.0\.1 port \d+, which is no node's address/, 'status names a replica whose source it does not know');
$t->stop;
$t->set('node pg1', host => '127.0.0.1')->start;
ok(protected_by('pg2, pg3'), 'quorum mode is the default');

subtest 'with a spare replica, commits wait until a drain' => sub {
    $c->stop($_) for qw(pg2 pg3);
    my $w = $t->wire;
    $w->send_message('Q', Wire::cstr('INSERT INTO t VALUES (1)'));
    advises(qr/tanist drain NODE\) releases the commits/, 'status names the drain');
    $c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND now() - query_start > '7 s'));
    is(cluster()->{quorum_yielded}, 'f', 'the quorum has not yielded');
    is(($t->cli(qw(maintenance on)))[0], 0, 'maintenance');
    is(($t->cli(qw(drain pg3)))[0],      0, 'a dead replica is drained');
    is($w->result->{error}, undef, 'the commit is released');
    $c->start($_) for qw(pg2 pg3);
    eventually_ok(sub { protected_by('pg2') }, 'the quorum returns, also in maintenance');
    $t->cli(@$_) for [qw(maintenance off)], [qw(undrain pg3)];
    $t->wait_ready;
};

subtest 'a stricter list of the operator stays' => sub {
    set_names('ANY 2 (*)');
    advises(qr/write synchronous = quorum, quorum = 2 and quorum_yield = off/, 'status says which lines to write');
    my $mark = $t->log_offset;
    $c->stop('pg1');
    ok($t->wait_for_event('decide.verdict', $mark, verdict => 'down-manual'), 'nothing is promoted by itself');
    my ($rc, undef, $err) = $t->cli(qw(failover --yes));
    like("$rc $err", qr/^4 .*--accept-data-loss/s, 'a failover by command needs the flag');
    $c->start('pg1');
    $t->wait_ready(writer => 'pg1');
    is(names(), 'ANY 2 (*)', 'the list is unchanged');
    $t->set(failover => synchronous => 'quorum', quorum => 2, quorum_yield => 'off')->reload;
    eventually_ok(sub { cluster()->{failover_safe} eq 't' && names() =~ /^ANY 2 \(tanist_/ }, 'with those lines, tanist takes it over');
    $t->drop_section('failover')->reload;
    poll_until(sub { protected_by('pg2, pg3') });
};

subtest 'a missing grant is named' => sub {
    $t->set(failover => synchronous => 'off')->reload;
    poll_until(sub { names() eq '' });
    $t->stop;
    $c->sql('pg1', <<'SQL');
ALTER ROLE tanist NOSUPERUSER REPLICATION;
GRANT pg_monitor, pg_signal_backend, pg_checkpoint TO tanist;
GRANT EXECUTE ON FUNCTION pg_promote, pg_reload_conf TO tanist;
GRANT ALTER SYSTEM ON PARAMETER primary_conninfo, primary_slot_name, default_transaction_read_only, wal_receiver_timeout TO tanist;
GRANT SELECT ON pg_authid TO tanist;
SQL
    $c->wait_catchup;
    $t->drop_section('failover')->start;
    advises(qr/run GRANT ALTER SYSTEM ON PARAMETER synchronous_standby_names/, 'status has the statement');
    is(cluster()->{healthy}, 'f', 'the cluster is not healthy');
    is($t->wire->query('INSERT INTO t VALUES (1)')->{error}, undef, 'writes go on');
    $c->sql('pg1', cluster()->{advice} =~ s/.*: run //r);
    eventually_ok(sub { protected_by('pg2, pg3') }, 'that statement suffices');
} if $c->version >= 15;

subtest 'a copy of a replica stops counting' => sub {
    my $conninfo = $c->sql('pg2', 'SHOW primary_conninfo');
    my ($name) = $conninfo =~ /(tanist_\w{12}_\w{8})/;
    my $mark = $t->log_offset;
    my $copy = $c->add_replica;
    $c->sql($copy, $_) for "ALTER SYSTEM SET primary_conninfo = \$\$$conninfo\$\$", 'SELECT pg_reload_conf()';
    ok($t->wait_for_event('quorum.namesake', $mark), 'the namesake is found');
    eventually_ok(sub { protected_by('pg2, pg3') }, 'the quorum is formed again');
    is($c->sql('pg1', "SELECT sync_state FROM pg_stat_replication WHERE application_name = '$name'"), 'async', 'without the copy');
    $c->stop($copy);
};

subtest 'a silent replica blocks no failover' => sub {
    $c->freeze('pg3');
    eventually_ok(sub { protected_by('pg2') }, 'it leaves the quorum');
    is($c->sql('pg1', q(SELECT bool_or(active) FROM pg_replication_slots WHERE slot_name LIKE '%pg3')), 't', 'although its walsender stays');
    my $w = $t->wire;
    is($w->query('INSERT INTO t VALUES (2)')->{error}, undef, 'a commit');
    $c->kill9('pg1');
    eventually_ok(sub { (cluster()->{writer} // '') eq 'pg2' }, 'the other replica takes over');
    is($c->sql('pg2', 'SELECT count(*) FROM t WHERE a = 2', 'app'), 1, 'with that commit');
    $c->thaw('pg3');
};

$t->stop;

subtest 'a new tanist does not yield for a replica that another one may have promoted' => sub {
    $c = TanistCluster->new(name => 'two', replicas => 1);
    $t = Tanist->new(cluster => $c);
    $t->start;
    $t->stop;
    $c->stop('pg2');
    $t = Tanist->new(cluster => $c);
    $t->start(topology => 0);
    my $w = $t->wire;
    $w->send_message('Q', Wire::cstr(q(SELECT pg_logical_emit_message(true, 'test', ''))));
    $c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND now() - query_start > '8 s'));
    advises(qr/tanist drain NODE\) releases the commits/, 'status names the drain');
    is(($t->cli(qw(drain pg2)))[0], 0, 'the replica is drained');
    is($w->result->{error}, undef, 'the commit is released');
    $t->stop;
};

done_testing();
