# HTTP goes on answering while, and after, all its connections are in use.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use IO::Socket::INET;
use PostgreSQL::Test::Utils;
use Test::More;

my $LIMIT = 200;
my $t     = Readiness::daemon(cluster => TanistCluster->new(replicas => 0));
$t->start;
my $port = $t->{http}{port};

sub connection { return IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port) // die "connect: $!\n" }

# On a new connection. Silent connections are closed after 30 s, which must not be what helps.
sub livez { return Http->new(port => $port, ua => HTTP::Tiny->new(timeout => 20, keep_alive => 0))->get('/livez')->{status} }

# Opens $n idle connections. Returns once the daemon has them all, but for one that made room.
sub fill
{
    my ($n)    = @_;
    my $before = $t->fds;
    my @idle   = map { connection() } 1 .. $n;
    poll_until(sub { $t->fds >= $before + $n - 2 });
    $t->console('SHOW VERSION');
    return @idle;
}

my $fds  = $t->fds;
my @idle = fill($LIMIT);
# The daemon sees all of them end in one turn of its loop.
TestEnv::suspend($t->pid);
poll_until(sub { slurp_file('/proc/' . $t->pid . '/stat') =~ /\) T / });
close $_ for @idle;
kill 'CONT', $t->pid;
is(livez(), 200, 'after all connections have ended at once');
eventually_ok(sub { $t->fds < $fds + 10 }, 'their descriptors are closed');

my $stream = connection();
print $stream "GET /api/v1/stream HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${\ Http::token_of($t) }\r\n\r\n";
like(scalar <$stream>, qr/ 200 /, 'a stream is open');
@idle = fill($LIMIT - 1);
is(livez(), 200, 'while idle clients hold all connections') for 1 .. 3;
is(($t->cli('maintenance', 'on'))[0], 0, 'an event');
my $line;
1 while defined($line = <$stream>) && $line !~ /maintenance/;
ok($line, 'reaches the stream, which was not closed to make room');

$t->stop;
done_testing();
