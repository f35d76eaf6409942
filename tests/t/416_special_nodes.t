# Two clusters in one daemon, one of them with a delayed replica, one that shall stay a replica, a cascade, and slots of others:
# each is handled, or refused with a sentence that says why.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 4, conf => "wal_level = logical\nwal_receiver_timeout = 2s");
my $other = TanistCluster->new(name => 'other', replicas => 1);
$_->sql('pg1', 'CREATE TABLE t(i int PRIMARY KEY); ALTER TABLE t OWNER TO app', 'app') for $c, $other;

my $t = Tanist->new(cluster => $c);
$t->set('cluster second', %{ $t->{sets}{'cluster prod'} });
$t->set("node two$_", cluster => 'second', host => '127.0.0.1', port => $other->node("pg$_")->port) for 1, 2;
$t->set('database second', cluster => 'second', dbname => 'app');
$t->set('node pg2', priority => 10);
$t->set('node pg4', promotable => 'off');

# pg3 is an hour late, pg5 streams from pg2. While pg3 waits for the time of a commit PostgreSQL starts no WAL receiver there, so it gets
# no commit to wait for until it follows the next primary.
$c->wait_catchup;
$c->sql('pg3', 'ALTER SYSTEM SET recovery_min_apply_delay = \'1h\'');
$c->sql('pg3', 'SELECT pg_reload_conf()');
$c->sql('pg2', "SELECT pg_create_physical_replication_slot('pg5')");
$c->sql('pg5', "ALTER SYSTEM SET primary_conninfo = '" . $c->replication_conninfo('pg5', 'pg2') . "'");
$c->sql('pg5', 'SELECT pg_reload_conf()');
ok($c->poll_sql('pg5', q(SELECT sender_port FROM pg_stat_wal_receiver WHERE status = 'streaming'), $c->node('pg2')->port), 'pg5 follows pg2');
$c->sql('pg1', "SELECT pg_create_physical_replication_slot('backup', true), pg_create_logical_replication_slot('feed', 'test_decoding')");
$t->start;

sub cluster_row { my ($name) = @_; my ($row) = grep { $_->{cluster} eq $name } $t->console('SHOW CLUSTERS'); return $row // {} }
sub node_row { my ($name) = @_; my ($row) = grep { $_->{node} eq $name } $t->console('SHOW NODES'); return $row // {} }
sub follows { my ($name, $of, $c) = @_; return $c->wait_follows($name, $of) }

eventually_ok(sub { (cluster_row($_)->{writer} // '') ne '' }, "$_ has a writer") for qw(prod second);
eventually_ok(sub { (node_row('pg5')->{readable} // '') eq 't' }, 'the cascade serves reads') or diag(explain(node_row('pg5')));

# ---- What a plan says ----

# Every node counts as soon as it has answered, so the first plans may name another one.
my ($rc, $out, $err);
eventually_ok(sub { ($rc, $out, $err) = $t->cli('switchover', '--cluster', 'prod', '--dry-run', '--accept-data-loss'); return $out =~ /would promote: pg2/ && $out !~ /slot backup/ },
    'pg2 would be promoted, and has a copy of the physical slot') or diag("$out$err");
is($rc, 0, 'a dry run ends with 0');
like($out, qr/pg3 .*recovery_min_apply_delay/, 'not the delayed one, and why');
like($out, qr/pg4 .*promotable = off/, 'nor the one that shall stay a replica');
like($out, qr/slot feed would stay behind.*subscriber/, 'a logical slot would stay behind');
unlike($out, qr/slot pg\d/, 'those of the replicas are none of these');
for my $name (qw(pg3 pg4)) {
    ($rc, $out, $err) = $t->cli('switchover', '--cluster', 'prod', '--to', $name, '--yes', '--accept-data-loss');
    is($rc, 4, "$name is refused by name, too");
}

# ---- A failover of one cluster ----

# The epoch rises when a replica becomes readable.
poll_until(sub { node_row('two2')->{readable} eq 't' });
my $epoch = cluster_row('second')->{epoch};
my $mark = $t->log_offset;
# A replica that has more than pg2 could not follow it. Only a clean stop gives each of them the last heartbeat.
$c->stop('pg1');
ok($t->wait_for_event('failover.done', $mark, cluster => 'prod', node => 'pg2'), 'pg2 takes over');
for my $name (qw(pg3 pg4 pg5)) {
    ok(follows($name, 'pg2', $c), "$name follows it");
}
$t->safe_psql('app', 'INSERT INTO t VALUES (1)');
is($c->sql('pg3', 'SHOW recovery_min_apply_delay'), '1h', 'pg3 is as late as before');
ok($t->wait_for_event('slot.lost', $mark, slot => 'feed', kind => 'logical'), 'the slot of a subscriber is missed');
is(scalar $t->events('slot.lost', $mark), 1, 'no other');

# ---- The other one has not noticed, and has its own ----

is(cluster_row('second')->{epoch}, $epoch, 'nothing happened to the second cluster');
is(scalar $t->events(qr/^failover\./, $mark, cluster => 'second'), 0, 'nor was anything done');
$t->safe_psql('second', 'INSERT INTO t VALUES (1)');
($rc, $out, $err) = $t->cli('switchover', '--cluster', 'second', '--yes');
is($rc, 0, 'a switchover there') or diag("$out$err");
is(cluster_row('second')->{writer}, 'two2', 'two2 is its writer');
is(cluster_row('prod')->{writer}, 'pg2', 'and pg2 that of the first');
$t->safe_psql('second', 'INSERT INTO t VALUES (2)');
is($other->sql('pg2', 'SELECT count(*) FROM t', 'app'), '2', 'each has its own rows');
is($c->sql('pg2', 'SELECT count(*) FROM t', 'app'), '1', 'and only these');

$t->stop;
done_testing();
