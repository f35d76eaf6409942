# Shared settings are changed on a running cluster as doc/members.md says: member by member, the leader last.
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

# One of the changes turns quorum mode on.
Tanist->always(failover => { synchronous => 'off' });

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my @t = map { Tanist->new(cluster => $c, name => "t$_", settings => { coordination => { etcd => $etcd->urls, name => "t$_" } }) } 1 .. 3;
$_->drop_section('node pg3')->start(topology => 0) for @t;
$_->wait_ready(at_start => 1) for @t;

sub recorded { return $etcd->get('/tanist/prod/settings') // '' }
sub rows { my ($t) = @_; return grep { $_->{state} ne 'left' } $t->console('SHOW MEMBERS') }
sub own { my ($t) = @_; return (rows($t))[0] }

# All members follow, and one of them decides.
sub settled
{
    my @rows = rows($t[0]);
    return @rows == @t && !grep({ $_->{state} ne 'following' } @rows) && 1 == grep { $_->decides } @t;
}

sub change_ok
{
    my ($what, $change, $expected) = @_;
    poll_until(\&settled);
    my ($leader) = grep { $_->decides } @t;
    for my $t (grep { $_ != $leader } @t) {
        $change->($t);
        eventually_ok(sub { own($t)->{state} eq 'differs' }, "$what: $t->{name} differs for the time being", 20) or die "no difference is shown\n";
        $t->safe_psql('app', 'INSERT INTO t VALUES (1)');
    }
    unlike(recorded(), $expected, "$what: the old value holds until the last member has the new one");
    $change->($leader);
    eventually_ok(sub { recorded() =~ $expected }, "$what: the new value is recorded");
    eventually_ok(\&settled, "$what: all members follow, and one decides");
    $_->safe_psql('app', 'INSERT INTO t VALUES (2)') for @t;
    return;
}

change_ok('a new node', sub { $_[0]->set('node pg3', host => '127.0.0.1', port => $c->node('pg3')->port)->reload }, qr/^node\.pg3 /m);
change_ok('quorum mode', sub { $_[0]->set('failover', synchronous => 'quorum')->reload }, qr/synchronous quorum/);
eventually_ok(sub { $c->sql('pg1', 'SHOW synchronous_standby_names') =~ /^ANY 1/ }, 'the primary waits for a quorum');
change_ok('patience, by restarts', sub { $_[0]->set('coordination', patience => '8s')->restart }, qr/patience 8000ms/);
change_ok('asynchronous mode', sub { $_[0]->set('failover', synchronous => 'off')->reload }, qr/synchronous off/);
eventually_ok(sub { $c->sql('pg1', 'SHOW synchronous_standby_names') eq '' }, 'the primary waits for no replica');

subtest 'a member that is gone for good' => sub {
    like(eval { $t[0]->console("FORGET MEMBER $_") } // $@, qr/member $_ cannot be forgotten/, "$_ is not forgotten while it runs") for qw(t1 t3);
    pop(@t)->stop;
    $_->set('failover', mode => 'follow')->reload for @t;
    eventually_ok(sub { (own($t[0])->{reason} // '') =~ /next: t3.*FORGET MEMBER t3/ }, 'holds up a change, and is named');
    like(recorded(), qr/mode automatic/, 'the old value holds');
    eventually_ok(sub { ($t[0]->cli('status'))[1] =~ /no member is the leader/ }, 'status says that there is no leader');
    $t[0]->console("FORGET MEMBER $_") for qw(t3 t3 unknown);
    eventually_ok(sub { recorded() =~ /mode follow/ }, 'once it is forgotten, the change takes effect');
};

subtest 'follow mode on all members' => sub {
    $c->wait_catchup;
    $c->stop('pg1');
    $c->promote('pg2');
    eventually_ok(sub { (own($_)->{writer} // '') eq 'pg2' }, "$_->{name} follows a promotion by another manager") for @t;
    $_->safe_psql('app', 'INSERT INTO t VALUES (3)') for @t;
};
$_->stop for @t;
done_testing();
