# Failovers beside a standby site, in asynchronous mode: its nodes are promoted only by command, and come back if they were ahead.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# The successor must lack a commit that the standby site has.
Tanist->always(failover => { synchronous => 'off' });

my $c = TanistCluster->new(replicas => 3);
my $r = NodeRepair->new($c);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
# The failovers of this test follow each other closely.
my $t = Tanist->new(cluster => $c, settings => {
    failover => { standby_zones => 'west', node_command => $r->command, min_interval => 0 }, map { ("node $_" => { zone => 'west' }) } qw(pg3 pg4) });
$t->start;

sub cluster { return ($t->console('SHOW CLUSTERS'))[0] }
sub west { return (grep { $_->{site} eq 'west' } $t->console('SHOW SITES'))[0] }
sub rows { my ($name) = @_; return eval { $c->sql($name, q(SELECT string_agg(a::text, ' ' ORDER BY a) FROM t), 'app') } // '' }
sub streams { my ($name) = @_; return $c->sql($name, "SELECT count(*) FROM $TestEnv::senders WHERE state = 'streaming'") }
sub cascades { my ($primary) = @_; my $relay = west()->{relay}; return $relay && streams($primary) == 2 && streams($relay) == 1 }

eventually_ok(sub { cascades('pg1') }, 'the west streams through one node');
$t->wait_ready;

# ---- The west has a commit that the successor lacks ----
my $sender = $c->sql('pg1', "SELECT pid FROM $TestEnv::senders WHERE application_name = 'pg2'");
TestEnv::suspend($sender);
$t->safe_psql('app', 'INSERT INTO t VALUES (1)');
poll_until(sub { rows('pg3') && rows('pg4') });
my $mark = $t->log_offset;
$c->kill9('pg1');
kill 'KILL', $sender;
is($t->wait_for_event('failover.announced', $mark)->{node}, 'pg2', 'a failover stays at the site, although the west has more');
$t->safe_psql('app', 'INSERT INTO t VALUES (2)');
eventually_ok(sub { rows('pg3') eq '2' && rows('pg4') eq '2' && cascades('pg2') }, 'the west is rewound, and streams through one node again', 60);
$r->whole($t, 'all nodes serve');

# ---- The active site is lost ----
$sender = $c->sql('pg2', q(SELECT active_pid FROM pg_replication_slots WHERE slot_name = 'tanist_) . west()->{relay} . q('));
TestEnv::suspend($sender);
$t->safe_psql('app', 'INSERT INTO t VALUES (9)');
poll_until(sub { rows('pg1') eq '2 9' });
$r->lose('pg1');
$r->add('pg2', '/nonexistent');
$c->kill9('pg2');
kill 'KILL', $sender;
eventually_ok(sub { cluster()->{verdict} =~ /no-candidate/ }, 'no node of the west is promoted by itself') or diag(explain(cluster()));
my ($rc, $out, $err) = $t->cli(qw(failover --yes));
like("$rc $out$err", qr/^[1-9].*pg3 +is at a standby site/s, 'nor by a command without a name');
is(west()->{loss_bytes} // '', '', 'status does not claim to know the end of the WAL');
is(($t->cli('failover', '--to', my $named = west()->{candidate}, '--yes'))[0], 0, 'a command with a name promotes it');
$t->safe_psql('app', 'INSERT INTO t VALUES (3)');
is(west()->{role}, 'active', 'the west is the active site');

my ($other) = grep { $_ ne $named } qw(pg3 pg4);
poll_until(sub { rows($other) eq '2 3' });

# ---- The old site returns ----
$r->find_servers;
$r->add($_, $c->node($_)->data_dir) for qw(pg1 pg2);
$c->start($_) for qw(pg1 pg2);
eventually_ok(sub { 2 == grep { $_->{state} ne 'down' && ($_->{repair} // '') eq 'protected' && $_->{readable} eq 'f' } $t->console('SHOW NODES') },
    'the nodes with a commit of their own are protected, and serve nothing');
is(rows('pg1') . ', ' . rows('pg2'), '2 9, 2 9', 'they keep that commit');
is(($t->cli(qw(site rejoin main --yes)))[0], 0, 'a command rebuilds them');
eventually_ok(sub { rows('pg1') eq '2 3' && rows('pg2') eq '2 3' && streams($named) == 2 }, 'the old site is a standby site');

$t->wait_candidates($other);
$mark = $t->log_offset;
$r->lose($named);
is($t->wait_for_event('failover.announced', $mark)->{node}, $other, 'the west fails over by itself');

# ---- A takeover without etcd ----
$t->safe_psql('app', 'INSERT INTO t VALUES (4)');
poll_until(sub { rows('pg1') eq '2 3 4' && rows('pg2') eq '2 3 4' });
$r->lose($other);
poll_until(sub { ($t->cli(qw(site takeover main --dry-run)))[0] == 0 });
is(($t->cli(qw(site takeover main --yes)))[0], 0, 'a single tanist lets a site take over');
$t->safe_psql('app', 'INSERT INTO t VALUES (5)');
$t->stop;
$t->start(topology => 0);
eventually_ok(sub { (west()->{protected} // '') eq 'pg3, pg4' && rows('pg1') . rows('pg2') eq '2 3 4 5' x 2 }, 'its journal protects the lost site');
$r->find_servers;

done_testing();
