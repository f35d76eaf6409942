# A reload that changes `monitor` replaces all connections of a member. No notification is lost.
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

# Returns the condition for the connections that the reload has outdated.
sub reload_monitor
{
    my ($keywords) = @_;
    my $old = sprintf q(backend_start < '%s'), $c->sql('pg1', 'SELECT now()');
    $t->set('cluster prod', monitor => sprintf q('user=tanist dbname=postgres passfile=%s/monitor.pgpass %s'), $t->dir, $keywords);
    my ($rc, undef, $err) = $t->reload;
    is($rc, 0, 'tanist reload') or diag($err);
    return $old;
}

my $old = reload_monitor('keepalives_count=7');

eventually_ok(sub { count_connections("$old AND datname = 'postgres'") == 0 }, 'the old connections to the monitoring database end');
eventually_ok(sub { count_connections("NOT $old AND $census") == 1 }, 'the member claims its share on a new connection');
eventually_ok(sub { count_connections($old) == 0 }, 'the old connection that listens ends too');

$t->wire->value(q(NOTIFY news, 'after'));
my $r = $listener->query('SELECT 1');
is_deeply([ map { /([^\0]*)\0\z/ } @{ $r->{notifications} } ], ['after'], 'the listener gets a notification');

subtest 'reloads amid notifications on many channels' => sub {
    $listener->value("LISTEN c$_") for 0 .. 119;
    $c->sql('pg1', 'CREATE TABLE stop (); CREATE SEQUENCE sent; GRANT ALL ON stop, sent TO app', 'app');
    my $sender = $t->wire;
    $sender->send_message('Q', Wire::cstr(<<'SQL'));
DO $$ BEGIN
    WHILE NOT EXISTS (TABLE stop) LOOP
        PERFORM pg_notify('c' || n % 120, n::text), pg_sleep(0.0005) FROM nextval('sent') n;
        COMMIT;
    END LOOP;
END $$
SQL
    my @results;
    for my $count (1 .. 5) {
        my $outdated = reload_monitor("keepalives_count=$count");
        eventually_ok(sub { push @results, $listener->query('SELECT 1'); count_connections($outdated) == 0 }, 'the old connections end');
    }
    $c->sql('pg1', 'INSERT INTO stop DEFAULT VALUES', 'app');
    is($sender->result->{error}, undef, 'the sender ends');
    push @results, $listener->query('SELECT 1');
    is_deeply(
        [ map { /([^\0]*)\0\z/ } map { @{ $_->{notifications} // [] } } @results ],
        [ 1 .. $c->sql('pg1', 'SELECT last_value FROM sent', 'app') ],
        'each notification arrives once and in order');
};

subtest 'the old connection listens until a new one can be opened' => sub {
    $c->sql('pg1', 'ALTER DATABASE app ALLOW_CONNECTIONS false', 'postgres');
    my $mark     = $t->log_offset;
    my $outdated = reload_monitor('keepalives_count=8');
    like($t->wait_for_event('listen.failed', $mark)->{msg}, qr/keeps its old settings/, 'the failure is logged');
    $c->sql('pg1', 'ALTER DATABASE app ALLOW_CONNECTIONS true', 'postgres');
    $c->sql('pg1', 'NOTIFY news', 'app');
    eventually_ok(sub { count_connections($outdated) == 0 }, 'a later attempt replaces it');
    is($listener->query('SELECT 1')->{types} =~ tr/AN//cdr, 'A', 'and the notification in between has arrived');
};

$t->stop;
done_testing();
