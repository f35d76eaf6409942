# stop_delay: health checks fail while clients are still served. A lone tanist has no delay unless its file says so.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use HTTP::Tiny;
use PostgreSQL::Test::Cluster;
use Test::More;

my $c    = TanistCluster->new(replicas => 0);
my $http = PostgreSQL::Test::Cluster::get_free_port();
my $t    = Tanist->new(cluster => $c, settings => { http => { port => $http } });

sub readyz { return HTTP::Tiny->new->get("http://127.0.0.1:$http/readyz")->{status} }

# Sends what HAProxy's pgsql-check sends. Returns 'ok', or the SQLSTATE.
sub login_check
{
    my $w = Wire->open($t->host, $t->port);
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30(), user => 'haproxy'));
    my ($type, $body) = @{ $w->read_message };
    $w->close;
    return $type eq 'R' ? 'ok' : Wire::fields($body)->{C};
}

subtest 'auto' => sub {
    $t->start;
    is(readyz(),      200,  '/readyz passes');
    is(login_check(), 'ok', 'pgsql-check passes');
    $t->stop;
    is(scalar $t->events('daemon.stop.announced'), 0, 'a lone tanist stops without a delay');
};

subtest 'auto, beside a peer without etcd' => sub {
    my $peer = Tanist->new(cluster => $c, settings => { failover => { mode => 'follow' } });
    my $mark = $t->log_offset;
    $peer->start;
    $t->start;
    $t->wait_for_event('peers.found', $mark);
    is(HTTP::Tiny->new->get("http://127.0.0.1:$http/readyz?for=logins")->{status}, 200, "Kubernetes' probe passes");
    $peer->wait_for_event('peers.found');
    kill TERM => $t->pid;
    like($t->wait_for_event('daemon.stop.announced', $mark)->{line}, qr/another 7000 ms/, 'the stop is delayed');
    $peer->stop;
    is(scalar $peer->events('daemon.stop.announced'), 0, 'but not that of a tanist which nothing checks');
    $t->stop(signal => 'INT');
};

subtest 'a time' => sub {
    $t->set(tanist => stop_delay => '600s');
    $t->start;
    my ($idle, $mark) = ($t->wire, $t->log_offset);
    kill TERM => $t->pid;
    $t->wait_for_event('daemon.stop.announced', $mark);
    is(readyz(),                                                    503,     '/readyz fails');
    is(login_check(),                                               '57P03', 'pgsql-check fails');
    is($t->safe_psql('app', 'CREATE TEMP TABLE t (); SELECT 1'), 1,       'a new client logs in and writes');
    is($idle->value('SELECT 2'),                                    2,       'an idle session goes on');
    $t->stop(signal => 'INT');
};
done_testing();
