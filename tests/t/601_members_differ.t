# A member whose file differs from the cluster's does not decide, and says which setting differs.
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
my $c    = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');

sub member
{
    my ($name, %failover) = @_;
    return Tanist->new(cluster => $c, name => $name,
        settings => { failover => { synchronous => 'quorum', %failover }, coordination => { etcd => $etcd->urls, name => $name, patience => '2s' } });
}

# The row of member $name in SHOW MEMBERS of $t.
sub row { my ($t, $name) = @_; return (grep { $_->{member} eq ($name // $t->{name}) } $t->console('SHOW MEMBERS'))[0] // {} }

sub differs_ok
{
    my ($t, $reason, $what) = @_;
    poll_until(sub { ($t->psql('tanist', 'SHOW MEMBERS', user => 'tanist'))[0] == 0 });    # the login needs a node
    eventually_ok(sub { row($t)->{state} eq 'differs' }, "$what: the state is differs", 20) or die "$what: no difference is shown\n";
    like(row($t)->{reason}, $reason, "$what: SHOW MEMBERS names it");
    like(($t->cli('status'))[1] =~ s/\s+/ /gr, $reason, "$what: status names it");
    is(($t->console('SHOW CLUSTERS'))[0]{healthy}, 'f', "$what: it is not healthy");
    like($t->wait_for_event('member.differs', 0)->{msg}, $reason, "$what: the log names it");
    return;
}

sub takes_no_writes_ok
{
    my ($t) = @_;
    is(row($t)->{may_write}, 'f', 'its clients may not write');
    is(($t->cli('status'))[0], 6, 'status says that writes wait');
    is($t->wire('app', fail_ok => 1)->{error}{C}, '57P03', 'logins are sent on to another member');
    return;
}

# A member takes a free lead before it renews its key, so two renewals without it show that it refrains.
sub refrains_ok
{
    my ($t, $what) = @_;
    my ($renewals, $age) = (0, 0);
    poll_until(sub { my $now = row($t)->{permit_ms} // 0; $renewals++ if $now < $age; $age = $now; $renewals >= 2 });
    is(scalar $t->events('office.taken', 0), 0, "$what: it does not decide");
    return;
}

sub rename_section
{
    my ($t, $from, $to) = @_;
    $t->set($to, %{ $t->{sets}{$from} })->drop_section($from);
    return;
}

my $leader = member('leader');
$leader->start;
my $names = poll_until(sub { $c->sql('pg1', 'SHOW synchronous_standby_names') =~ /ANY 1 .*,/ && $c->sql('pg1', 'SHOW synchronous_standby_names') });

subtest 'other node names' => sub {
    my $t = member('renamed');
    rename_section($t, "node pg$_", "node db$_") for 1 .. 3;
    $t->start(topology => 0);
    differs_ok($t, qr/\[node db1\] is not in the cluster.*\[node pg1\] is missing/, 'renamed');
    takes_no_writes_ok($t);
    is(($t->console('SHOW CLUSTERS'))[0]{write_reason}, 'unknown-primary', 'its file lacks the primary');
    eventually_ok(sub { (row($leader, 'renamed')->{may_write} // '') eq 'f' }, 'the leader shows that');
    $t->stop;
};

subtest 'two node names swapped' => sub {
    my $t = member('swapped');
    $t->set('node pg1', port => $c->node('pg2')->port)->set('node pg2', port => $c->node('pg1')->port);
    $t->start(topology => 0);
    differs_ok($t, qr/\[node pg1\] has the address of another node/, 'swapped');
    takes_no_writes_ok($t);
    $t->stop;
};

subtest 'another address for the same node' => sub {
    my $t = member('aliased');
    $t->set('node pg2', host => 'localhost');
    $t->start;
    eventually_ok(sub { row($t)->{state} eq 'following' }, 'is no difference');
    $t->stop;
};

subtest 'another cluster name' => sub {
    my $t = member('misnamed');
    rename_section($t, 'cluster prod', 'cluster production');
    $t->set($_, cluster => 'production') for 'database *', map { "node $_" } $c->names;
    $t->start(topology => 0);
    differs_ok($t, qr/these servers are cluster prod in etcd/, 'misnamed');
    refrains_ok($t, 'misnamed');
    takes_no_writes_ok($t);
    is($etcd->get('/tanist/production/state'), undef, 'there is no second state in etcd');
    $t->stop;
};

subtest 'quorum mode on one member only' => sub {
    my $t = member('async', synchronous => 'off');
    $t->start;
    differs_ok($t, qr/\[failover\] synchronous is off, the cluster has quorum/, 'async');
    eventually_ok(sub { (row($leader, 'async')->{reason} // '') =~ /synchronous is off/ }, 'the leader shows the difference');
    like(row($leader)->{if_lost}, qr/no failover can start/, 'the leader does not count on it');
    $t->safe_psql('app', 'INSERT INTO t VALUES (1)');

    $leader->stop;
    refrains_ok($t, 'after a planned stop of the leader');
    is($c->sql('pg1', 'SHOW synchronous_standby_names'), $names, 'quorum mode stays on');

    my $mark = $t->log_offset;
    $t->set('failover', synchronous => 'quorum')->reload;
    ok($t->wait_for_event('member.agrees', $mark), 'a reload of the corrected file ends the difference');
    ok($t->wait_for_event('office.taken', $mark), 'it decides then');
    $t->stop;
};
done_testing();
