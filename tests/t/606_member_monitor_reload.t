# A reload that changes `monitor` replaces the connections of a member, except the one that listens: no notification is lost.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 0);
my $t    = Tanist->new(cluster => $c, settings => { coordination => { etcd => $etcd->urls, name => 't1' } });
$t->start;

sub count_connections
{
    my ($condition) = @_;
    return $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE usename = 'tanist' AND $condition");
}

my $census   = q(query LIKE '/* tanist share %');
my $listener = $t->wire;
$listener->value('LISTEN news');
poll_until(sub { count_connections($census) == 1 });

my $old = sprintf q(backend_start < '%s'), $c->sql('pg1', 'SELECT now()');
$t->set('cluster prod', monitor => sprintf q('user=tanist dbname=postgres passfile=%s/monitor.pgpass keepalives_count=7'), $t->dir);
my ($rc, undef, $err) = $t->reload;
is($rc, 0, 'tanist reload') or diag($err);

eventually_ok(sub { count_connections("$old AND datname = 'postgres'") == 0 }, 'the old connections to the monitoring database end');
eventually_ok(sub { count_connections("NOT $old AND $census") == 1 }, 'the member claims its share on a new connection');
eventually_ok(sub { count_connections($old) == 1 }, 'only the connection that listens stays');

$t->wire->value(q(NOTIFY news, 'after'));
my $r = $listener->query('SELECT 1');
is_deeply([ map { /([^\0]*)\0\z/ } @{ $r->{notifications} } ], ['after'], 'the listener gets a notification');
unlike($r->{types}, qr/N/, 'and no warning of a gap');
$t->stop;
done_testing();
