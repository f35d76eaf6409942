# What reads and writes cost at a standby site. The tanist and the replica there are 30 ms from the primary, and a second tanist
# runs beside the primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Relay;
use TanistCluster;
use Tanist;
use Test::More;
use Time::HiRes qw(time);

my $COUNT = 101;
my $c     = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t AS SELECT 0 AS a; GRANT ALL ON t TO app', 'app');
my $link = Relay->new(port => $c->node('pg1')->port);
$link->set(delay => 0.015);
my $across = $c->replication_conninfo('pg2', 'pg1') =~ s/port=\d+/'port=' . $link->port/er;
$c->sql('pg2', $_) for "ALTER SYSTEM SET primary_conninfo = '$across'", 'SELECT pg_reload_conf()';
$c->wait_catchup;

# Follow mode leaves the replica pointed at the link.
my %common = (failover => { mode => 'follow', standby_zones => 'west' }, 'node pg2' => { zone => 'west' });
my $east   = Tanist->new(cluster => $c, settings => \%common);
my $west   = Tanist->new(cluster => $c, settings => { %common, 'node pg1' => { port => $link->port },
    coordination => { zone => 'west' }, routing => { zones => 'west' } });
$_->start for $east, $west;
$west->wait_current;

sub measure
{
    my ($name, $level, $sql, $before) = @_;
    my $w = $west->wire;
    my ($local, @times) = (0);
    $w->value("SET tanist.consistency = $level");
    for (1 .. $COUNT) {
        $w->value($before) if $before;
        my $start = time;
        $w->value($sql);
        push @times, time - $start;
        $local += $w->value('SHOW tanist.node') eq 'pg2';
    }
    return pass(sprintf '%s, level %s: median %.1f ms, %d of %d at the site', $name, $level, 1000 * (sort { $a <=> $b } @times)[ $COUNT / 2 ], $local, $COUNT);
}

my $write = 'UPDATE t SET a = a + 1';
measure('read', $_, 'TABLE t') for qw(acknowledged global bounded session);
measure('write', 'acknowledged', $write);
measure('read after a write', $_, 'TABLE t', $write) for qw(acknowledged session);
$west->set(routing => freshness_wait => '100ms')->reload;
measure('read after a write with freshness_wait = 100ms', $_, 'TABLE t', $write) for qw(acknowledged session);
$west->set(routing => consistency_scope => 'local')->reload;
measure('read with consistency_scope = local', 'acknowledged', 'TABLE t');

done_testing();
