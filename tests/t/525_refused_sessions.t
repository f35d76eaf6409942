# A primary that has lost database files answers its old connections and refuses new ones. Errors that a failover would not cure start none.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use JSON::PP ();
use Readiness;
use TanistCluster;
use TestEnv qw(eventually_ok);
use Test::More;

# A quorum could not begin on a primary that refuses sessions.
Tanist->always(failover => { synchronous => 'off' });

# No checkpoint may meet the missing files: it would end the server.
my $c = TanistCluster->new(replicas => 2, conf => "checkpoint_timeout = 1h\nbgwriter_lru_maxpages = 0");
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app; INSERT INTO t VALUES (1)', 'app');
$c->sql('pg1', $_) for 'CREATE DATABASE other OWNER app', 'CREATE DATABASE dropped OWNER app', 'CHECKPOINT';
my $data  = $c->node('pg1')->data_dir;
my $other = $c->sql('pg1', q{SELECT oid FROM pg_database WHERE datname = 'other'});
$c->wait_catchup;
my $t = Readiness::daemon(cluster => $c);
$t->start;

sub move { my ($from, $to) = @_; return rename("$data/$from", "$data/$to") || die "$from: $!\n" }
sub status { return JSON::PP::decode_json(($t->cli('status', '--format', 'json'))[1])->{clusters}[0] }
sub writes { my ($database) = @_; return ($t->psql($database, 'SELECT txid_current()'))[0] == 0 }

subtest 'a dropped database' => sub {
    $c->sql('pg1', 'DROP DATABASE dropped');
    ok(!writes('dropped'), 'its clients are refused');
    Readiness::says($t, $Readiness::WELL, 'that is no fault of the primary');
};

subtest 'the files of one database are gone' => sub {
    move("base/$other", 'away');
    ok(!writes('other'), 'its clients are refused');
    Readiness::says($t, 'ok: status 6, readyz 200, login ok, metric 1', 'status does not end with 0');
    Readiness::prints($t, qr/pg1 refuses new sessions of database other: .*base\/$other/, 'and names the database');
    ok(writes('app'), 'the others work');
    move('away', "base/$other");
    Readiness::says($t, $Readiness::WELL, 'the files are back');
};
is($t->find_event('failover.detected', 0), undef, 'no failover has begun');

subtest 'mode manual: all files are gone, and no client comes' => sub {
    is(($t->set(failover => mode => 'manual')->reload)[0], 0, 'reload');
    my $mark = $t->log_offset;
    move('base', 'away');
    ok($t->wait_for_event('node.down', $mark, node => 'pg1', reason => 'damaged'), 'the primary is down');
    eventually_ok(sub { status()->{verdict} eq 'down-manual' }, 'a failover waits for the operator');
    is(($t->cli('status'))[0], 6, 'status ends with 6');
    is($t->{http}->get('/readyz')->{status}, 503, '/readyz');
    is(status()->{write_reason}, 'refuses-sessions', 'the reason');
    Readiness::prints($t, qr/pg1 refuses every new session: .*base\/\d+.* pg1 runs but has lost database files/, 'status says why');
    move('away', 'base');
    Readiness::says($t, $Readiness::WELL, 'the files are back');
};

subtest 'mode automatic: a replica takes over, although tanist never got a session on the primary since its start' => sub {
    $t->wait_ready;
    $t->stop;
    move('base', 'away');
    my $mark = $t->log_offset;
    $t->set(failover => mode => 'automatic')->start(topology => 0);
    my $done = $t->wait_for_event('failover.done', $mark);
    ok($done, 'a failover happens while the replicas still stream');
    is($t->safe_psql('app', 'INSERT INTO t VALUES (2); SELECT count(*) FROM t'), 2, 'clients write again');
    move('away', 'base');
    ok($t->wait_for_event('fence.soft', $mark, node => 'pg1'), 'the old primary is fenced when its files are back');
};

$t->stop;
done_testing();
