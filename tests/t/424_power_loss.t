# All hosts lose power, and boot in each possible order. Commits and redundancy return without an operator.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use JSON::PP qw(decode_json);
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1, slots => 0);
my $r = NodeRepair->new($c);
$c->sql('pg1', 'CREATE TABLE ledger (i int); GRANT ALL ON ledger TO app', 'app');
# One failover follows the other here.
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic', min_interval => 0, node_command => $r->command } });
my $rows = 0;

# A login to the console would need a node.
sub cluster { return decode_json(($t->cli(qw(status --format json)))[1])->{clusters}[0] }

# In the order, 0 is the primary.
sub lose_power
{
    my ($mode, $order) = @_;
    $t->wait_ready;
    poll_until(sub { cluster()->{failover_safe} }) if $mode eq 'quorum';
    my $primary = cluster()->{writer};
    my @nodes = ($primary, grep { $_ ne $primary } $c->names);
    $t->safe_psql('app', 'INSERT INTO ledger SELECT generate_series(1, 1000)');
    $c->wait_catchup if $mode eq 'off';
    $t->kill9;
    $r->power_off($_) for @nodes;
    my $mark = $t->log_offset;
    $t->start(topology => 0);
    for my $name (@nodes[ split //, $order ]) {
        $r->power_on($name);
        $t->wait_for_event('node.up', $mark, node => $name);
        poll_until(sub { cluster()->{verdict} ne 'failover' });
    }
    $r->whole($t, "synchronous = $mode, order $order: all nodes serve");
    $t->safe_psql('app', 'INSERT INTO ledger VALUES (0)');
    is($t->safe_psql('app', 'SELECT count(*) FROM ledger'), $rows += 1001, '... with every commit');
    return;
}

sub lose_power_in_both_modes
{
    my @orders = @_;
    for my $mode (qw(off quorum)) {
        $t->set(failover => synchronous => $mode)->start;
        lose_power($mode, $_) for @orders;
        $t->stop;
    }
    return;
}

lose_power_in_both_modes(qw(01 10));
$c->add_replica;
$r->add('pg3', $c->node('pg3')->data_dir);
$t->set('node pg3', cluster => 'prod', host => '127.0.0.1', port => $c->node('pg3')->port);
# The two replicas are alike, so the other three orders are the same.
lose_power_in_both_modes(qw(012 102 120));
done_testing();
