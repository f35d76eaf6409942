# An old primary that keeps running after a switchover acknowledges no commit, although replication is asynchronous. The list of
# standbys that does this goes away when the node serves again.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use IPC::Run ();
use TanistCluster;
use Tanist;
use Test::More;

my $c = TanistCluster->new(replicas => 1, fresh => [qw(monitor pg_hba)]);
$c->sql('pg1', 'CREATE TABLE t (i int); GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => 'off', pre_promote_command => 'false' } });
$t->start;
$t->wait_ready;

sub switchover { return join ' ', $t->cli(qw(switchover --yes)) }
sub in_file { return $c->sql('pg1', q(SELECT count(*) FROM pg_file_settings WHERE name = 'synchronous_standby_names' AND sourcefile ~ 'auto')) }
sub writes { my ($name) = @_; return is($t->wire('app')->query('INSERT INTO t VALUES (1)')->{error}, undef, $name) }

like(switchover(), qr/aborted: pre_promote_command/, 'a switchover is aborted behind the fence');
writes('the primary acknowledges commits again');
is(in_file(), 0, 'and has no list in its file');

$c->sql('pg1', q(ALTER SYSTEM SET synchronous_standby_names = ''));
$c->node('pg1')->append_conf('postgresql.conf', "synchronous_standby_names = 'gone'");
$c->node('pg1')->reload;
$t->wait_ready;
like(switchover(), qr/aborted: pre_promote_command/, 'again, with an empty value that hides a list');
writes('that list stays hidden');

$t->set(failover => pre_promote_command => undef)->reload;
$t->wait_ready;
SKIP: {
    skip 'rights to set a parameter exist since PostgreSQL 15', 2 if $c->version < 15;
    $c->sql('pg1', 'CREATE ROLE limited LOGIN REPLICATION PASSWORD $$secret$$ IN ROLE pg_monitor, pg_signal_backend;'
            . 'GRANT EXECUTE ON FUNCTION pg_promote, pg_reload_conf TO limited;'
            . 'GRANT ALTER SYSTEM ON PARAMETER primary_conninfo, primary_slot_name, default_transaction_read_only TO limited');
    $c->wait_catchup;
    my $monitor = $t->{sets}{'cluster prod'}{monitor};
    $t->set('cluster prod', monitor => q('user=limited password=secret dbname=postgres'))->reload;
    my $mark = $t->log_offset;
    like(switchover(), qr/\A4 .*grant the monitoring role ALTER SYSTEM ON PARAMETER synchronous_standby_names/s, 'a missing grant is named');
    is(scalar $t->events('failover.held', $mark), 0, 'before any client is held');
    $t->set('cluster prod', monitor => $monitor)->reload;
    $t->wait_ready;
}

like(switchover(), qr/\A0 pg2 is the primary/, 'a switchover');
my $direct = IPC::Run::start([ 'psql', '-Xc', 'BEGIN READ WRITE; INSERT INTO t VALUES (2); COMMIT', $c->node('pg1')->connstr('app') ], '>&', \my $said);
ok($c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep')), 'a commit that passes read-only mode is not acknowledged');
$direct->kill_kill;
writes('the new primary acknowledges commits');
$t->stop;
done_testing();
