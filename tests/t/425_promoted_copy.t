# A replica that is promoted by hand is the primary only if it has what was acknowledged.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use JSON::PP qw(decode_json);
use NodeRepair;
use PostgreSQL::Test::Utils;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

# The test promotes a replica by hand right after its drain, before a quorum could let it go.
Tanist->always(failover => { synchronous => 'off' });

# The console's login by password needs a node that serves.
sub cluster { my ($t) = @_; return decode_json(($t->cli('status', '--format', 'json'))[1])->{clusters}[0] }
sub writer_is { my ($t, $node, $name) = @_; return eventually_ok(sub { (cluster($t)->{writer} // '') eq $node }, $name) }
sub rows { my ($t) = @_; return $t->safe_psql('app', 'WITH w AS (INSERT INTO other VALUES (0)) SELECT count(*) FROM ledger') }

sub new_cluster
{
    my (%o) = @_;
    # pg_rewind needs full_page_writes, and the test makes its own past.
    my $c = TanistCluster->new(fresh => [qw(full_page_writes timelines)], %o);
    $c->sql('pg1', 'CREATE TABLE ledger (i int); CREATE TABLE other (i int); GRANT ALL ON ledger, other TO app', 'app');
    $c->wait_catchup;
    return $c;
}

# The copy's own writes put its position far ahead of the primary's.
sub rehearse
{
    my ($c, $name) = @_;
    $c->promote($name);
    $c->sql($name, 'CREATE TABLE rehearsal (i int); SELECT pg_switch_wal(); DROP TABLE rehearsal');
    return;
}

# The primary ends a recovery before its target timeline begins, as after a restore to before the last failover. The name of the
# restore point is not UTF-8.
sub restore_to_earlier_timeline
{
    my ($c) = @_;
    my $data = $c->node('pg1')->data_dir;
    $c->stop('pg1');
    append_to_file("$data/pg_wal/00000002.history", qq(1\t1/0\tat restore point "fr\xfch"\n));
    $c->node('pg1')->set_standby_mode;
    $c->start('pg1');
    $c->promote('pg1');
    like(slurp_file("$data/pg_wal/00000003.history"), qr{\A1\t1/0\t.*^2\t0/}ms, 'the positions of the history file go down');
    return;
}

sub replicate
{
    my ($c, $name) = @_;
    return $c->poll_sql($name, q(SELECT pg_last_wal_replay_lsn() >= ') . $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()') . q('));
}

subtest 'a refusal outlasts a restart, although the copy lacks less than failover_max_lag' => sub {
    my $c = new_cluster(replicas => 2);
    my $r = NodeRepair->new($c);
    my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic', node_command => $r->command } });
    $t->start;
    is(($t->cli('drain', 'pg3'))[0], 0, 'drain');
    my $mark = $t->log_offset;
    rehearse($c, 'pg3');
    is($t->wait_for_event('history.marked', $mark, node => 'pg3')->{history}, 'promoted', 'the copy is refused');
    $t->safe_psql('app', 'INSERT INTO ledger VALUES (1)');
    replicate($c, 'pg2');
    $t->stop;
    $c->stop('pg1');
    $t->start(topology => 0);
    writer_is($t, 'pg2', 'the replica that has everything takes over');
    is(rows($t), 1, 'with the acknowledged row');
    # The failover has begun another timeline 2, which pg_rewind cannot tell from the copy's.
    is(($t->cli('rebuild', 'pg3', '--yes'))[0], 0, 'rebuild');
    is(($t->cli('undrain', 'pg3'))[0], 0, 'undrain');
    $r->whole($t, 'the copy and the old primary become replicas');
    $c->wait_catchup;
    is($c->sql($_, 'SELECT count(*) FROM ledger', 'app'), 1, "$_ has the row") for $c->names;
    $t->stop;
    $c->stop($_) for $c->names;
};

subtest 'a copy that tanist never saw beside the primary' => sub {
    my $c = new_cluster(name => 'unseen', replicas => 0);
    restore_to_earlier_timeline($c);
    $c->add_replica for 1 .. 2;
    $c->wait_catchup;
    my $t = Tanist->new(cluster => $c, name => 'unseen', settings => { failover => { mode => 'manual' } });
    $t->start;
    $t->stop;
    rehearse($c, 'pg3');
    $c->stop('pg3', 'immediate');
    $c->start('pg3');
    my $history = $c->node('pg3')->data_dir . '/pg_wal/00000004.history';
    rename $history, "$history.away" or die "$history: $!\n";
    $c->sql('pg1', 'INSERT INTO ledger SELECT generate_series(1, 40000)', 'app');
    replicate($c, 'pg2');
    $c->stop('pg1');
    $t->start(topology => 0);
    ok($t->wait_for_event('history.marked', 0, node => 'pg3', history => 'promoted'), 'is refused, because nothing shows its fork point');
    like($t->wait_for_event('history.unreadable', 0, node => 'pg3')->{msg}, qr/timeline 4 .* the file is missing/, 'the log says why');
    eventually_ok(sub { cluster($t)->{verdict} eq 'down-manual' }, 'nothing is promoted in mode manual');
    like(cluster($t)->{advice}, qr/pg3 is on timeline 4, whose history file cannot be read/, 'status says it too');
    like(($t->cli('adopt', 'pg3', '--dry-run'))[1], qr/given up: any commit of timeline 3/, 'and so does adopt --dry-run');
    rename "$history.away", $history or die "$history: $!\n";
    eventually_ok(sub { cluster($t)->{advice} =~ /pg3 left timeline 3 at \S+ .* pg2 has timeline 3 up to .*tanist failover.*tanist adopt pg3/ },
        'with the file, status shows both histories, and the commands that choose');
    isnt(($t->cli('status'))[0], 0, 'and does not end with 0');
    like(($t->cli('adopt', 'pg3', '--dry-run'))[1], qr/given up: the commits of timeline 3 from/, 'adopt --dry-run says what would be lost');
    is(($t->cli('adopt', 'pg3', '--yes'))[0], 0, 'adopt');
    writer_is($t, 'pg3', 'chooses the copy');
    is(rows($t), 0, 'with its data');
    $t->stop;
    $c->stop($_) for qw(pg2 pg3);
};

subtest 'a detached replica of a managed service' => sub {
    my $c = new_cluster(name => 'managed', replicas => 1, conf => q(rds.extensions = 'none'));
    my $t = Tanist->new(cluster => $c, name => 'managed', settings => { failover => { mode => 'follow' } });
    $t->start;
    rehearse($c, 'pg2');
    ok($t->wait_for_event('history.marked', 0, node => 'pg2', history => 'promoted'), 'is refused');
    $t->safe_psql('app', 'INSERT INTO ledger VALUES (1)');
    is($c->sql('pg1', 'SELECT count(*) FROM ledger', 'app'), 1, 'writes go on to the writer');
    $c->stop('pg1');
    eventually_ok(sub { cluster($t)->{verdict} eq 'down-manual' }, 'and wait while it reboots');
    $c->start('pg1');
    is(rows($t), 1, 'the writer serves again');
    $t->stop;
    $c->stop($_) for $c->names;
};

subtest 'a member that joins later knows the refusal' => sub {
    plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();
    my $etcd = EtcdCluster->new(members => 1);
    my $c    = new_cluster(name => 'members', replicas => 1);
    my ($first, $later) =
        map { Tanist->new(cluster => $c, name => $_, settings => { coordination => { etcd => $etcd->urls, name => $_ } }) } qw(first later);
    $first->start;
    rehearse($c, 'pg2');
    eventually_ok(sub { ($etcd->get('/tanist/prod/state') // '') =~ /^marked pg2$/m }, 'the refusal is in etcd');
    $first->stop;
    $c->stop('pg1');
    $later->start(topology => 0);
    eventually_ok(sub { cluster($later)->{verdict} eq 'down-no-candidate' }, 'the next leader does not accept the copy');
    $c->start('pg1');
    writer_is($later, 'pg1', 'the primary serves when it is back');
    $later->stop;
};

done_testing();
