# Events as a stream: as they happen, from where a client was, also over a restart; bounded; nothing left behind.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Http;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Cluster;
use Test::More;
use IO::Socket::INET;
use JSON::PP;

my $c = TanistCluster->new(replicas => 1);
my $port = PostgreSQL::Test::Cluster::get_free_port();
my $t = Tanist->new(cluster => $c, settings => { http => { port => $port } });
$t->start;
my $h = Http->new(port => $port, daemon => $t);

# A client that stays. next_event gives the next one as a hash, with the id of the stream as `stream_id`.
sub follow
{
    my ($path, @headers) = @_;
    my $s = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port) or die "connect: $@\n";
    print $s join("\r\n", "GET $path HTTP/1.0", 'Accept: text/event-stream', 'Authorization: Bearer ' . Http::token_of($t), @headers, '', '');
    my $f = { socket => $s, text => '' };
    poll_until(sub { more($f); $f->{text} =~ /\r\n\r\n.*\n\n/s });
    ($f->{head}, $f->{text}) = split /\r\n\r\n/, $f->{text}, 2;
    return $f;
}

sub more
{
    my ($f) = @_;
    my $ready = '';
    vec($ready, fileno $f->{socket}, 1) = 1;
    return unless select $ready, undef, undef, 0.1;
    $f->{closed} = 1 unless sysread $f->{socket}, $f->{text}, 65536, length $f->{text};
}

sub next_event
{
    my ($f) = @_;
    my $e;
    poll_until(
        sub {
            while ($f->{text} =~ s/^(.*?)\n\n//s) {
                my ($id, $data) = $1 =~ /^id: (\d+)\ndata: (.*)$/m or next;
                $e = decode_json($data);
                $e->{stream_id} = $id;
                return 1;
            }
            more($f);
            return $f->{closed};
        });
    return $e;
}

my $f = follow('/api/v1/stream');
like($f->{head}, qr{^HTTP/1\.\d 200 .*^Content-Type: text/event-stream}msi, 'a stream of events');
is(($t->cli('drain', 'pg2'))[0], 0, 'something happens');
my $e = next_event($f);
$e = next_event($f) while $e && $e->{event} ne 'node.drained';
is($e && $e->{node}, 'pg2', 'and is told');
is($e->{stream_id}, $e->{id}, 'with its id');
is_deeply([ sort keys %$e ], [ sort 'stream_id', keys %{ $h->get('/api/v1/events')->{json}[0] } ], 'and all columns of SHOW EVENTS');

# Who comes back goes on.
is(($t->cli('undrain', 'pg2'))[0], 0, 'something happens meanwhile');
my $again = follow('/api/v1/stream', "Last-Event-ID: $e->{id}");
my $missed = next_event($again);
$missed = next_event($again) while $missed && $missed->{event} ne 'node.undrained';
ok($missed, 'who was away hears it');
is(next_event(follow("/api/v1/stream?after=0"))->{id}, $h->get('/api/v1/events')->{json}[0]{id}, 'after=0: all that are kept');
$t->restart;
my $new = follow('/api/v1/stream', "Last-Event-ID: $missed->{id}");
cmp_ok((next_event($new) // { id => 0 })->{id}, '>', $missed->{id}, 'and after a restart, too');
eventually_ok(sub { more($f); $f->{closed} }, 'the old stream has ended');

# Bounded, and given back.
my @many = map { follow('/api/v1/stream') } 1 .. 31;
my $held = Http::held_by($t->pid, map { $_->{socket} } @many);
is($h->get('/api/v1/stream')->{status}, 503, 'one too many');
is($h->get('/api/v1/nodes')->{status}, 200, 'does not harm others');
close $_->{socket} for @many;
# The first write to a closed connection succeeds, the second fails.
for my $command (qw(drain undrain)) {
    is(($t->cli($command, 'pg2'))[0], 0, "with the next events: $command");
    1 until (next_event($new) // die "the stream has ended\n")->{event} eq "node.${command}ed";
}
eventually_ok(sub { $held->() == 0 }, 'who has gone is found out');
like(follow('/api/v1/stream')->{head}, qr/ 200 /, 'and there is room again');
done_testing();
