# Quorum mode: a tanist keeps the old primary and loses the replicas only during the failover. It serves no stale read.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Relay;
use Tanist;
use TanistCluster;
use TestEnv qw(poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);

for my $kind (qw(member follower)) {
    my $c = TanistCluster->new(replicas => 2, name => $kind);
    $c->sql('pg1', 'SET ROLE app; CREATE TABLE t AS SELECT 1 AS i', 'app');
    my %relay = (etcd => Relay->new(port => $etcd->member('m1')->{client}), map { $_ => Relay->new(port => $c->node($_)->port) } $c->names);
    for my $replica (qw(pg2 pg3)) {
        my $conninfo = $c->sql($replica, 'SHOW primary_conninfo') =~ s/port=\d+/port=@{[ $relay{pg1}->port ]}/r;
        $c->sql($replica, "ALTER SYSTEM SET primary_conninfo = \$\$$conninfo\$\$");
        $c->node($replica)->reload;
    }

    # A read that must not be served then fails soon.
    my $leader = Tanist->new(cluster => $c, name => "$kind-leader");
    my $apart  = Tanist->new(cluster => $c, name => "$kind-apart", settings => { failover => { client_hold => '2s' } });
    if ($kind eq 'member') {
        $leader->set('coordination', name => 'leader', etcd => $etcd->urls);
        $apart->set('coordination', name => 'apart', etcd => 'http://127.0.0.1:' . $relay{etcd}->port, decide => 'off');
    }
    my %orders = map { $_ => Relay->new(port => $c->node($_)->port) } qw(pg2 pg3);
    $leader->set("node $_", port => ($orders{$_} // $relay{$_})->port) for $c->names;
    $apart->set("node $_", port => $relay{$_}->port) for qw(pg2 pg3);
    $leader->start;
    poll_until(sub { my ($row) = $leader->console('SHOW CLUSTERS'); $row->{failover_safe} eq 't' && $row->{quorum} =~ /pg2.*pg3/ });
    $apart->start;
    $leader->wait_for_event('peers.found', 0);
    $leader->wait_candidates(qw(pg2 pg3));

    my ($reader, $writer) = ($apart->wire, $leader->wire);
    $reader->value('SET tanist.route = primary');
    is($reader->value('TABLE t'), 1, "the $kind reads on the primary");

    # The leader detaches the replicas just after the other tanist has last seen them stream.
    $_->hold('ALTER SYSTEM SET primary_conninfo') for values %orders;
    $relay{$_}->set(mode => 'drop') for qw(etcd pg1);
    $leader->wait_for_event('failover.drained', 0);
    $relay{$_}->set(mode => 'drop') for qw(pg2 pg3);
    $_->release for values %orders;
    is($writer->query('UPDATE t SET i = 2')->{error}, undef, 'the new primary acknowledges a commit');
    is_deeply($reader->query('TABLE t')->{rows}, [], "the $kind no longer reads on the old one");
    ok($leader->find_event('failover.lease_wait', 0), 'the log says why the promotion has waited');

    $relay{$_}->set(mode => 'reset') for keys %relay;
    $_->stop(signal => 'INT') for $apart, $leader;
    $c->stop($_) for $c->names;
}
done_testing;
