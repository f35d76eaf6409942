# A request that no node may serve waits as long as its setting says, however often it is routed again.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Time::HiRes qw(time);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t AS SELECT 1 AS a; GRANT ALL ON t TO app', 'app');
$c->wait_catchup;

# In each part, every limit but the one under test is longer than the test's patience. Nobody promotes.
my %daemons = map {
    $_ => Tanist->new(
        cluster  => $c,
        settings => { failover => { mode => $_, client_hold => '1h' }, 'pool *' => { query_wait_timeout => '1h', query_wait_notify => '200ms' } })
} qw(manual follow);
$_->start for values %daemons;

sub send_query { my ($w, $sql) = @_; return $w->send_message('Q', Wire::cstr($sql)) }

sub limits
{
    my ($t, $hold, $wait) = @_;
    $t->set('failover', client_hold => $hold)->set('pool *', query_wait_timeout => $wait)->reload;
    $t->console('SHOW POOLS');    # each worker answers this after it has taken the settings
    return;
}

subtest 'when_no_replica = wait' => sub {
    my $t = $daemons{manual};
    my $w = $t->wire;
    $t->wait_for_event('catalog.loaded');
    $t->set('routing', when_no_replica => 'wait');
    $t->console('DRAIN pg2');
    limits($t, '1h', '1s');
    is($w->query('TABLE t')->{error}{C}, '57P03', 'query_wait_timeout ends it');

    limits($t, '1ms', '1h');
    send_query($w, 'TABLE t');
    $w->read_until('N');
    $t->console('UNDRAIN pg2');
    is_deeply($w->result->{rows}, [ [1] ], 'client_hold does not');
    $t->set('routing', when_no_replica => undef);
};

subtest 'total_wait_time' => sub {
    my $t = $daemons{manual};
    my $w = $t->wire;
    my $waited = sub { (grep { $_->{database} eq 'app' } $t->console('SHOW STATS'))[0]{total_wait_time} / 1e6 };
    $t->set('routing', when_no_replica => 'wait');
    $t->console('DRAIN pg2');
    limits($t, '1h', '1s');
    my ($began, $before) = (time, $waited->());
    $w->query('TABLE t');
    my $counted = $waited->() - $before;
    cmp_ok($counted, '>', 0, 'a hold counts');
    cmp_ok($counted, '<=', time - $began, 'but only once');
    $t->console('UNDRAIN pg2');
    $t->set('routing', when_no_replica => undef);
};

my %sessions;
for my $mode (sort keys %daemons) {
    limits($daemons{$mode}, '1500ms', '1h');
    for my $level (qw(acknowledged session bounded global primary)) {
        my $w = $sessions{"$mode, $level"} = $daemons{$mode}->wire;
        $w->value("SET tanist.consistency = '$level'");
    }
    $daemons{$mode}->wait_for_event('catalog.loaded');
}
$_->value('UPDATE t SET a = 1') for values %sessions;
$c->kill9('pg1');
for my $t (values %daemons) {
    poll_until(sub { grep { $_->{node} eq 'pg1' && $_->{state} eq 'down' } $t->console('SHOW NODES') });
}
for my $round (1, 2) {
    send_query($_, 'TABLE t') for values %sessions;
    for my $name (sort keys %sessions) {
        my $r = $sessions{$name}->result;
        my $got = $r->{error} ? "$r->{types} $r->{error}{C}" : $r->{rows}[0][0];

        # A sample between the write and the crash lets the replica answer at the lower levels.
        like($got, $name =~ /global|primary/ ? qr/^NEZ 57P03$/ : qr/^(?:NEZ 57P03|1)$/, "$name: read $round ends, after one notice if it waits");
    }
}

$_->terminate for values %sessions;
$_->stop for values %daemons;
done_testing;
