# Follow mode with a real Patroni: a switchover, and a leader whose Patroni is killed while PostgreSQL goes on. No acknowledged write is
# lost.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use Patroni;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => Patroni::missing() if Patroni::missing();

my $c = TanistCluster->new(replicas => 2);
Load->prepare($c);
my $patroni = Patroni->new(cluster => $c);
$patroni->start_all;
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'follow', client_hold => "${TestEnv::timeout}s" } });
$t->set("node $_", patroni => $patroni->url($_)) for $c->names;
$t->start;

sub writer { return ($t->console('SHOW CLUSTERS'))[0]{writer} // '' }
sub patroni_states { return join ' ', map { $_->{patroni} } $t->console('SHOW NODES') }

# Ends the load, and checks what its clients saw.
sub check_load
{
    my ($load, $primary) = @_;
    ok($load->wait_acks(5), 'clients go on');
    my $seen = $load->stop;
    is(Load::describe(@{ $seen->{closed} }, @{ $seen->{died} }), '', 'no client lost its connection');
    my @lost = $load->missing($seen, $c->node($primary));
    note(sprintf '%d rows acknowledged, %d lost, %d errors, longest wait %.1f s',
        scalar keys %{ $seen->{acked} }, scalar @lost, scalar @{ $seen->{errors} }, $seen->{longest});
    is(scalar @lost, 0, 'no acknowledged row is lost');
    return;
}

eventually_ok(sub { patroni_states() eq 'leader not-leader not-leader' }, 'SHOW NODES has what each Patroni says');

# Patroni gives each node its own files and command line.
sub replicas_serve
{
    my (@replicas) = @_;
    my %served;
    my $read = sub { my $w = $t->wire; $w->value('SELECT count(*) FROM load.rows'); $served{ $w->value('SHOW tanist.node') }++; $w->terminate };
    eventually_ok(sub { $read->(); @replicas == grep { $served{$_} } @replicas }, "@replicas serve reads");
    is_deeply([ grep { $_->{check} eq 'replica_settings' } $t->console('SHOW FAILED_CHECKS') ], [], 'no setting differs');
    return;
}

replicas_serve(qw(pg2 pg3));

subtest 'a switchover by Patroni' => sub {
    my $load = Load->new(tanist => $t, writers => 2, txns => 1, pace => 0.02);
    ok($load->wait_acks(5), 'clients write');
    $patroni->switchover('pg1', 'pg2');
    eventually_ok(sub { writer() eq 'pg2' }, 'the new leader is the writer');
    check_load($load, 'pg2');
    eventually_ok(sub { 3 == grep { $_->{readable} eq 't' } $t->console('SHOW NODES') }, 'both replicas are readable');
    $patroni->wait_members;
    replicas_serve(qw(pg1 pg3));
};

subtest 'the Patroni of the leader is killed' => sub {
    my $load = Load->new(tanist => $t, writers => 2, txns => 1, pace => 0.02);
    ok($load->wait_acks(5), 'clients write');
    $patroni->kill9('pg2');
    ok($load->wait_acks(5), 'clients still write while the lease lasts');
    my $leader = poll_until(sub { $patroni->leader });
    eventually_ok(sub { writer() eq $leader }, 'the new leader is the writer');
    ok(!$c->in_recovery('pg2'), 'the old primary still runs');
    check_load($load, $leader);
    like(($t->cli('status'))[1], qr/^pg2 .*\n\s+is not the leader/m, 'status says why the old primary gets no writes');
};

$t->stop;
done_testing();
