# A former primary still has the synchronous_standby_names of its time in quorum mode. When it is promoted in asynchronous mode, its
# commits must not wait for those names, which no replica has any more.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg2', q{ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (tanist_035e8fc08c3c_22469d8b)'; SELECT pg_reload_conf()});
$c->node('pg2')->poll_query_until('postgres', q{SELECT current_setting('synchronous_standby_names') <> ''}) or die "pg2 has not reloaded\n";
my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => 'off' } });
$t->start;
$t->wait_ready;

my ($rc, $out, $err) = $t->cli('switchover', '--to', 'pg2', '--yes');
is($rc, 0, 'the switchover succeeds') or diag("$out$err");
is($c->sql('pg2', 'SHOW synchronous_standby_names'), '', 'the old list is gone') or die "a commit would wait for ever\n";
is($t->safe_psql('app', 'SELECT pg_logical_emit_message(true, $$test$$, $$$$) IS NOT NULL'), 't', 'a commit is acknowledged');
$t->stop;
done_testing();
