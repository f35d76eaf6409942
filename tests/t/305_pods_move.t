# Follow mode on a headless service's name, without etcd. Servers return under new addresses, or under those that others had, and any of
# them can be the primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Hosts;
use Relay;
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use Test::More;
use Wire;

my $c = TanistCluster->new(replicas => 2, slots => 0, conf => "wal_keep_size = 1GB\n");
$c->sql('pg1', 'CREATE TABLE t (i int); GRANT ALL ON t TO app', 'app');
my $port = PostgreSQL::Test::Cluster::get_free_port();
my $hosts = Hosts->new;
my (%relay_at, %address_of);

sub publish { return $hosts->set('db.test', %address_of ? map { "127.0.1.$_" } sort values %address_of : 'fail') }

sub appears
{
    my ($name, $at) = @_;
    $relay_at{$at}->stop if $relay_at{$at};
    $relay_at{$at} = Relay->new(listen_host => "127.0.1.$at", listen_port => $port, port => $c->node($name)->port);
    $address_of{$name} = $at;
    $c->start($name) unless $c->running($name);
    return publish();
}

# The address of a deleted pod does not refuse connections: it is silent.
sub vanishes
{
    my ($name) = @_;
    $c->stop($name);
    $relay_at{ delete $address_of{$name} }->set(mode => 'drop');
    return publish();
}

sub promote
{
    my ($name) = @_;
    $c->promote($name);
    for my $other (grep { $_ ne $name } $c->names) {
        $c->follow($other, $name);
        $c->node($other)->reload if $c->running($other);
    }
    return;
}

appears("pg$_", $_) for 1 .. 3;
# Reads take turns on the replicas and wait for them, so that each gets one soon.
my $t = Tanist->new(cluster => $c, env => $hosts->env, settings => {
    failover  => { mode => 'follow', client_hold => "${TestEnv::timeout}s" },
    routing   => { slow_start => 0, balance => 'round_robin', freshness_wait => '1s' },
    'node db' => { host => 'db.test', port => $port, discover => 'on' },
});
$t->drop_section("node $_") for $c->names;
$t->start(topology => 0);

my %name_of = map { $c->node($_)->port => $_ } $c->names;
my $written = 0;

sub uses
{
    my ($primary) = @_;
    local $Test::Builder::Level = $Test::Builder::Level + 1;
    my $w = $t->wire;
    my (%read_on, @wrong);
    eventually_ok(sub {
        my $r = $w->query('INSERT INTO t VALUES (' . ++$written . ') RETURNING inet_server_port()');
        push @wrong, $r->{error} ? "write: $r->{error}{M}" : grep { $_ ne $primary } $name_of{ $r->{rows}[0][0] };
        $r = $w->query('SELECT max(i) FROM t');
        push @wrong, $r->{error} ? "read: $r->{error}{M}" : map { "stale: $_" } grep { $_ != $written } $r->{rows}[0][0];
        $read_on{ $w->value('SHOW tanist.node') } = 1;
        return @wrong || !grep { !$read_on{"db\@127.0.1.$address_of{$_}"} && $_ ne $primary } keys %address_of;
    }, 'every replica serves reads');
    is("@wrong", '', "$primary takes the writes, and reads are fresh");
    my $want = join ' ', map { "db\@127.0.1.$_" } sort values %address_of;
    eventually_ok(sub { join(' ', sort map { $_->{node} } $t->console('SHOW NODES')) eq $want }, "the nodes are $want");
    $w->terminate;
    $c->wait_catchup;
    return;
}

subtest 'the start' => sub { uses('pg1') };

subtest 'a replica and the primary restart' => sub {
    vanishes('pg2');
    appears('pg2', 4);
    vanishes('pg1');
    appears('pg1', 5);
    uses('pg1');
};

subtest 'a switchover, whose old primary returns elsewhere' => sub {
    vanishes('pg1');
    promote('pg2');
    appears('pg1', 6);
    uses('pg2');
};

subtest 'the primary and a replica exchange their addresses' => sub {
    vanishes($_) for qw(pg3 pg2);
    appears('pg3', 4);
    appears('pg2', 3);
    uses('pg2');
};

subtest "a new primary returns at the old one's address" => sub {
    vanishes($_) for qw(pg2 pg1);
    $c->start('pg1');
    promote('pg1');
    appears('pg1', 3);
    appears('pg2', 7);
    uses('pg1');
};

subtest 'all return elsewhere, with another primary' => sub {
    vanishes($_) for qw(pg1 pg2 pg3);
    $c->start('pg3');
    promote('pg3');
    appears("pg$_", 10 + $_) for 1 .. 3;
    uses('pg3');
};

subtest 'the same while tanist is stopped' => sub {
    $t->stop;
    vanishes('pg3');
    promote('pg2');
    vanishes($_) for qw(pg1 pg2);
    appears("pg$_", 20 + $_) for 1 .. 3;
    $t->start(topology => 0);
    uses('pg2');
};

subtest "another cluster's primary gets the primary's address" => sub {
    my $other = TanistCluster->new(name => 'other', replicas => 0);
    my ($w, $mark) = ($t->wire, $t->log_offset);
    vanishes('pg2');
    $relay_at{22}->stop;
    $relay_at{22} = Relay->new(listen_host => '127.0.1.22', listen_port => $port, port => $other->node('pg1')->port);
    $t->wait_for_event('node.leaving', $mark, node => 'db@127.0.1.22');
    $w->send_message('Q', Wire::cstr('SELECT inet_server_port() FROM txid_current()'));
    appears('pg2', 30);
    is($w->result->{rows}[0][0], $c->node('pg2')->port, 'a write waits for our own primary');
    uses('pg2');
};

$t->stop;
done_testing();
