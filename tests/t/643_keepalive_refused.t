# A node, or a pooler in front of it, refuses the keepalive settings of a login: tanist logs in without them.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use FakeNode;
use Test::More;

my $c = TanistCluster->new(replicas => 0);
my $node = FakeNode->new($c->node('pg1')->port);
# The test plays the node, which knows neither TLS nor passwords.
my $t = Tanist->new(cluster => $c,
    settings => { tanist => { workers => 1 }, auth => { method => 'trust' }, server_tls => { mode => 'off' }, 'node pg1' => { port => $node->port } });
$t->set('cluster prod' => monitor => $t->{sets}{'cluster prod'}{monitor} =~ s/'\z/ sslmode=disable'/r);
$t->start;

my $client = Wire->open($t->host, $t->port);
$client->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, user => 'app', database => 'app'));

# Refuses the next login. Returns the names of its settings.
sub refuse
{
    my ($sqlstate, $message) = @_;
    my $n = $node->next_connection;
    $n->fill(4) && $n->fill(unpack 'N', $n->{in}) or die "no start-up packet\n";
    $n->send_message('E', "SFATAL\0VFATAL\0C$sqlstate\0M$message\0\0");
    $n->closed_in;
    return join ' ', $n->{in} =~ /\0(tcp_\w+|client_connection\w+)(?=\0)/g;
}

my $of_socket = 'tcp_keepalives_idle tcp_keepalives_interval tcp_keepalives_count';
is(refuse('22023', 'invalid value for parameter "client_connection_check_interval": 2000'), "$of_socket client_connection_check_interval",
    'the first login has all settings') if $c->version >= 14;
is(refuse('08P01', 'unsupported startup parameter: tcp_keepalives_idle'), $of_socket, 'a node without the check gets the others');
is(refuse('3D000', 'no database has tcp_keepalives_idle'), '', 'a pooler that refuses those gets none');
is($client->result->{error}{C}, '3D000', 'the client hears only the error of that login');
is(scalar $t->events('server.keepalive.refused', 0), 1, 'the log warns once');

done_testing;
