# The primary restarts, and one tanist reaches it before the other. The replicas' positions then no longer stand in for the primary's.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Relay;
use Tanist;
use TanistCluster;
use TestEnv qw(poll_until);
use Test::More;
use Wire;

my $c = TanistCluster->new(replicas => 1, conf => 'autovacuum = off');
$c->sql('pg1', 'SET ROLE app; CREATE TABLE t AS SELECT 1 AS i', 'app');
my %settings = (routing => { max_lag => 'off', max_lag_bytes => 0 }, failover => { mode => 'follow', client_hold => '10min' });
my ($late, $early) = map { Tanist->new(cluster => $c, settings => \%settings) } 1, 2;
my $relay = Relay->new(port => $c->node('pg1')->port);
$late->set('node pg1', host => '127.0.0.1', port => $relay->port);
$_->start for $late, $early;
my ($reading, $writing) = map { $_->wire } $late, $early;

sub reconnect_after
{
    my ($time) = @_;
    $c->sql('pg2', $_) for "ALTER SYSTEM SET wal_retrieve_retry_interval = '$time'", 'SELECT pg_reload_conf()';
    return;
}

sub restart_for_one
{
    my $peers = q(SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'tanist-peer % shared');
    poll_until(sub { $c->sql('pg1', $peers) == 2 });
    $c->wait_catchup;
    poll_until(sub { $reading->value('TABLE t'); $reading->value('SHOW tanist.node') eq 'pg2' });
    $c->node('pg1')->stop('fast');
    $relay->set(mode => 'refuse');
    poll_until(sub { !($_->console('SHOW CLUSTERS'))[0]{writer} }) for $late, $early;
    ok($reading->value('TABLE t'), 'reads go on without the primary');
    $c->node('pg1')->start;
    return;
}

subtest 'the replica has not connected again' => sub {
    reconnect_after('1h');
    restart_for_one();
    $writing->send_message('Q', Wire::cstr('UPDATE t SET i = 2'));
    poll_until(sub { $c->sql('pg1', 'TABLE t', 'app') == 2 });
    ok($writing->silent_for(0.3), 'a commit is not acknowledged while the other tanist would miss it');
    $relay->set(mode => 'pass');
    is($writing->result->{tags}[0], 'UPDATE 1', 'but once that is back');
    is($reading->value('TABLE t'), 2, 'which then sees it');
};

subtest 'one tanist stays without the primary' => sub {
    reconnect_after('100ms');
    restart_for_one();
    is($writing->query('UPDATE t SET i = 3')->{tags}[0], 'UPDATE 1', 'commits do not wait for it for ever');
    $relay->set(mode => 'pass');
    poll_until(sub { ($late->console('SHOW CLUSTERS'))[0]{can_write} eq 't' });
    is($reading->value('TABLE t'), 3, 'and it sees them when it is back');
};

subtest 'a quorum does not cover weak commits' => sub {
    $early->stop;
    $early->set('failover', mode => 'manual', synchronous => 'quorum', quorum => 1);
    $early->start;
    poll_until(sub { ($early->console('SHOW CLUSTERS'))[0]{failover_safe} eq 't' });
    $writing = $early->wire;
    $writing->query($_) for 'SET synchronous_commit = local', 'UPDATE t SET i = 4';
    restart_for_one();
    $writing->send_message('Q', Wire::cstr('UPDATE t SET i = 5'));
    poll_until(sub { $c->sql('pg1', 'TABLE t', 'app') == 5 });
    ok($writing->silent_for(0.3), 'so a tanist that has had one waits for the other tanist');
    $relay->set(mode => 'pass');
    is($writing->result->{tags}[0], 'UPDATE 1', 'until that is back');
    is($reading->value('TABLE t'), 5, 'which then sees the commit');
};

$_->stop for $late, $early;
done_testing();
