# The operator names a replica that lacks what another one has: it gets that first, and nothing is lost.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

# Without a quorum, a failover by command needs no flag only with this setting.
Tanist->always(failover => { synchronous => 'off' });

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t(i int PRIMARY KEY, fill text); ALTER TABLE t OWNER TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'manual' } });
$t->start;

sub node_row { my ($name) = @_; my ($row) = grep { $_->{node} eq $name } $t->console('SHOW NODES'); return $row // {} }

$c->stop('pg3');
# More than failover_max_lag: pg3 alone would be refused.
$t->safe_psql('app', "INSERT INTO t SELECT i, repeat(md5(i::text), 20) FROM generate_series(1, 5000) i");
$c->wait_catchup;
my $mark = $t->log_offset;
$c->kill9('pg1');
ok($t->wait_for_event('decide.verdict', $mark, verdict => 'down-manual'), 'the primary is down');
$c->start('pg3');
eventually_ok(sub { (node_row('pg3')->{state} // '') eq 'ok' }, 'pg3 is back, and behind') or diag(explain(node_row('pg3')));
my ($rc, $out, $err) = $t->cli('failover', '--to', 'pg3', '--yes');
is($rc, 0, 'it is promoted') or diag("$out$err");
like($out, qr/^pg3 is the primary/, 'it is the writer');
like($out, qr/lacks what another one has/, 'with a detour');
is($c->sql('pg3', 'SELECT count(*) FROM t', 'app'), '5000', 'it has every row');
$t->safe_psql('app', 'INSERT INTO t VALUES (0)');
ok($c->poll_sql('pg3', "SELECT count(*) = 1 FROM $TestEnv::senders WHERE state = 'streaming'"), 'pg2 follows it');
$t->stop;
done_testing();
