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

subtest 'a time' => sub {
    $t->set(tanist => stop_delay => '600s');
    $t->start;
    my $idle = $t->wire;
    kill TERM => $t->pid;
    $t->wait_for_event('daemon.stop.announced');
    is(readyz(),                                                    503,     '/readyz fails');
    is(login_check(),                                               '57P03', 'pgsql-check fails');
    is($t->safe_psql('app', 'CREATE TEMP TABLE t (); SELECT 1'), 1,       'a new client logs in and writes');
    is($idle->value('SELECT 2'),                                    2,       'an idle session goes on');
    $t->stop(signal => 'INT');
};
done_testing();
