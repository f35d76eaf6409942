# Quorum mode: a member is cut off together with the primary, and clients still reach it. It serves no stale read, steps aside, and returns.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Readiness;
use Relay;
use TanistCluster;
use TestEnv qw(poll_until);
use Test::More;
use Wire;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'SET ROLE app; CREATE TABLE t AS SELECT 1 AS i; CREATE TABLE other (i int)', 'app');

# Every connection between the two sides goes through a relay.
my %relay = (etcd => Relay->new(port => $etcd->member('m1')->{client}), map { $_ => Relay->new(port => $c->node($_)->port) } qw(pg1 pg2 pg3));
for my $replica (qw(pg2 pg3)) {
    my $conninfo = $c->sql($replica, 'SHOW primary_conninfo') =~ s/port=\d+/port=@{[ $relay{pg1}->port ]}/r;
    $c->sql($replica, "ALTER SYSTEM SET primary_conninfo = \$\$$conninfo\$\$");
    $c->node($replica)->reload;
}

sub member
{
    my ($name, %coordination) = @_;
    return Readiness::daemon(cluster => $c, name => $name, settings => {
            failover     => { synchronous => 'quorum', client_hold => '10min' },
            coordination => { name => $name, %coordination } });
}
my $leader = member('leader', etcd => $etcd->urls);
my $apart  = member('apart', etcd => 'http://127.0.0.1:' . $relay{etcd}->port, decide => 'off');
$leader->set('node pg1', port => $relay{pg1}->port);
$apart->set("node $_", port => $relay{$_}->port) for qw(pg2 pg3);
$_->start for $leader, $apart;
poll_until(sub { my $row = Readiness::cluster($apart); $row->{failover_safe} && $row->{quorum} =~ /pg2.*pg3/ });
$leader->wait_candidates(qw(pg2 pg3));
Readiness::says($apart, $Readiness::WELL, 'all is well');

my ($idle, $reader, $writer, $stays) = ($apart->wire, $apart->wire, $apart->wire, $leader->wire);
my $of_replicas = $apart->wire('app', port => $apart->{reads});
$reader->value('SET tanist.route = primary');
$writer->send_message('Q', Wire::cstr('INSERT INTO other SELECT 1 FROM pg_sleep(600)'));
poll_until(sub { $c->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) });

$relay{$_}->set(mode => 'drop') for qw(etcd pg2 pg3 pg1);
poll_until(sub { $leader->find_event('failover.promoted', 0) });
is($stays->query('UPDATE t SET i = 2')->{error}, undef, 'the other member keeps its session, and writes on a new primary');

is_deeply([ @{ $reader->query('TABLE t') }{qw(rows closed)} ], [ [], 1 ], 'the old primary answers no read');
is($writer->result->{error}{C}, '08007', 'a running write ends as in doubt');
is($_->result->{error}{C}, '57P01', 'an idle session is closed') for $idle, $of_replicas;
Readiness::says($apart, 'cut-off: status 6, readyz 503, login 57P03, metric 0', 'the member steps aside');
is(Readiness::login($apart, port => $apart->{reads}), '57P03', 'on its port for reads, too');
is($apart->{http}->get($_)->{status}, 503, "$_ fails") for qw(/readyz?for=logins /health /read-only /nodes/pg1/primary);
is($apart->{http}->get('/liveness')->{status}, 200, 'but the process needs no restart');
unlike(Readiness::text($apart), qr/reads see/, 'status promises nothing to reads');
ok($apart->find_event('member.cut_off', 0), 'the log says why');

$relay{$_}->set(mode => 'reset') for keys %relay;
$relay{$_}->set(mode => 'pass')  for keys %relay;
ok($apart->wait_for_event('member.reconnected', 0), 'the cut ends');
poll_until(sub { my $row = Readiness::cluster($apart); $row->{can_write} && $row->{writer} ne 'pg1' });
is($apart->wire->value('UPDATE t SET i = i + 1 RETURNING i'), 3, 'the member serves again, with the new primary');
ok(!$leader->find_event('member.cut_off', 0), 'the other one never stepped aside');

$_->stop for $leader, $apart;
done_testing();
