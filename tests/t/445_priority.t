# priority decides who is promoted: that node first fetches what another one has, or is passed over.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use Test::More;

# Only the cases that name quorum mode have it.
Tanist->always(failover => { synchronous => 'off' });

# pg3 has the priority and lacks 5000 rows, more than failover_max_lag, when the primary dies. Returns the new primary.
sub fail_over
{
    my (%o) = @_;
    my $c = TanistCluster->new(name => $o{name}, replicas => 2);
    $c->sql('pg1', 'CREATE TABLE t (i int, fill text); ALTER TABLE t OWNER TO app', 'app');
    my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'manual', %{ $o{failover} } }, 'node pg3' => { priority => 1 } });
    $t->start;
    poll_until(sub { $c->sql('pg1', q(SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum')) == 2 }) if $o{failover}{synchronous};
    $t->wait_ready;

    $c->stop('pg3');
    $t->safe_psql('app', 'INSERT INTO t SELECT i, repeat(md5(i::text), 20) FROM generate_series(1, 5000) i');
    $c->wait_catchup;
    my $mark = $t->log_offset;
    $c->kill9('pg1');
    $c->gone('pg1');
    $c->start('pg3');
    $o{before}->($c) if $o{before};
    poll_until(sub { ($t->cli('failover', '--dry-run'))[1] =~ /would promote: pg3\nit would first fetch what pg2 has/ });
    $t->set(failover => mode => 'automatic')->reload;

    my $new = $t->wait_for_event('failover.announced', $mark)->{node};
    ok($t->find_event('failover.chosen', $mark, node => 'pg3'), "$o{name}: the node with the priority is chosen");
    is($c->sql($new, 'SELECT count(*) FROM t', 'app'), 5000, "$o{name}: the new primary has every row");
    $t->stop;
    return $new;
}

is(fail_over(name => 'main', failover => { synchronous => 'quorum', catchup_timeout => '60s' }), 'pg3', 'it is promoted');

# pg2 lets nobody stream from it.
my $refuse = sub {
    my ($c) = @_;
    my $file = $c->node('pg2')->data_dir . '/pg_hba.conf';
    my $hba = PostgreSQL::Test::Utils::slurp_file($file);
    unlink $file or die "$file: $!\n";
    PostgreSQL::Test::Utils::append_to_file($file, "host replication all all reject\n$hba");
    $c->node('pg2')->reload;
};
is(fail_over(name => 'refused', failover => { catchup_timeout => '3s' }, before => $refuse), 'pg2', 'a fetch that fails leads to the most advanced node');

done_testing();
