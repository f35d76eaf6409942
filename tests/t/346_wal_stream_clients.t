# Beside other tanists, one without clients has no WAL stream, and its next client misses nothing.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok);
use Test::More;
use WalStream qw(cluster_row reaches_state_ok streams);

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE busy (a int); CREATE TABLE quiet (a int); GRANT ALL ON busy, quiet TO app', 'app');
$c->wait_catchup;
# Several tanists without etcd must not change the cluster. The replica's replay will stand still.
my %settings = (failover => { mode => 'follow' }, routing => { max_lag => '1h' });
my $serving  = Tanist->new(cluster => $c, settings => \%settings);
my $spare    = Tanist->new(cluster => $c, settings => \%settings, env => { TANIST_BRIEF_CATALOGS => 1, TANIST_CURRENT_CATALOG => 1 });
$_->start for $serving, $spare;
my $writer = $serving->wire;

reaches_state_ok($spare, 'no-clients', 'a tanist without clients wants no stream');
reaches_state_ok($serving, 'streaming', 'the other has one');
eventually_ok(sub { streams($c, 'pg1', 'count(*)') == 1 }, 'the primary sends its WAL to one tanist');
is(cluster_row($spare)->{promise}, 'every-commit', 'the promise stays');

$c->pause_replay('pg2');
$writer->value('INSERT INTO busy VALUES (1) RETURNING a');
my $reader = $spare->wire;
is($reader->value('SELECT count(*) FROM busy'), 1, 'the first read sees a commit that was not streamed');
reaches_state_ok($spare, 'streaming', 'the client has started the stream');

$c->resume_replay('pg2');
$spare->wait_current;
$c->pause_replay('pg2');
$writer->value('INSERT INTO busy VALUES (2) RETURNING a');
eventually_ok(sub { $reader->value('SELECT count(*) FROM quiet'); $reader->value('SHOW tanist.node') eq 'pg2' },
    'the lagging replica serves another table');

$reader->terminate;
reaches_state_ok($spare, 'no-clients', 'the stream ends some time after the last client');
$writer->terminate;
$serving->stop;
reaches_state_ok($spare, 'streaming', 'a tanist that is alone keeps its stream');

done_testing();
