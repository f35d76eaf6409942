# Quorum mode: a member is cut off together with the primary, and returns just after the failover. Its open transactions end at once.
# They must not go on reading from the old primary, where they believe to hold locks that others have taken on the new one.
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

# The sessions go on after a lost transaction.
Tanist->always(failover => { lost_transaction => 'error' });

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

# The cut must end before the member steps aside, also on a busy machine.
sub member
{
    my ($name, %coordination) = @_;
    return Readiness::daemon(cluster => $c, name => $name, settings => {
            failover     => { synchronous => 'quorum', client_hold => '10min' },
            coordination => { name => $name, patience => '1min', %coordination } });
}
my $leader = member('leader', etcd => $etcd->urls);
my $apart  = member('apart', etcd => 'http://127.0.0.1:' . $relay{etcd}->port, decide => 'off');
$leader->set('node pg1', port => $relay{pg1}->port);
$apart->set("node $_", port => $relay{$_}->port) for qw(pg2 pg3);
$_->start for $leader, $apart;
poll_until(sub { my $row = Readiness::cluster($apart); $row->{failover_safe} && $row->{quorum} =~ /pg2.*pg3/ });
$leader->wait_candidates(qw(pg2 pg3));

my $holder = $apart->wire;
$holder->value('BEGIN; UPDATE t SET i = 10');

$relay{$_}->set(mode => 'drop') for qw(etcd pg2 pg3 pg1);
poll_until(sub { $leader->find_event('failover.promoted', 0) });
is($leader->wire->value('UPDATE t SET i = i + 1 RETURNING i'), 2, 'another client changes the locked row on the new primary');

poll_until(sub { !Readiness::cluster($apart)->{can_write} });
$holder->send_message('Q', Wire::cstr('TABLE t'));
$relay{$_}->set(mode => 'reset') for qw(etcd pg2 pg3);
$relay{$_}->set(mode => 'pass')  for qw(etcd pg2 pg3);
my $answer = $holder->result;
is_deeply($answer->{rows}, [], 'the old primary answers no statement of the open transaction');
is($answer->{error}{C}, '40001', 'the client learns that its transaction is lost');
$holder->query('ROLLBACK');
is($holder->value('UPDATE t SET i = i + 1 RETURNING i'), 3, 'its session goes on with the new primary');

$_->stop for $leader, $apart;
done_testing();
