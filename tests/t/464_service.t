# What systemd hears from tanist and gives to it: readiness, reloads, the process that is the daemon after a restart; a socket that listens already.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use IO::Socket::UNIX;
use Socket qw(SOCK_DGRAM);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
my $t = Tanist->new(cluster => $c);
my $path = $t->dir . '/notify';
my $socket = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Local => $path) or die "$path: $!\n";
$socket->blocking(0);
$t->{env} = { NOTIFY_SOCKET => $path };

# What has come, one line after another, once the last of it matches.
my $said = '';
sub said
{
    my ($re) = @_;
    $said = '';
    poll_until(sub { while (defined $socket->recv(my $m, 4096)) { $said .= "$m\n" } return $said =~ $re });
    return $said;
}

$t->start;
is(said(qr/READY/), "READY=1\n", 'it is ready');
is(($t->cli('reload'))[0], 0, 'tanist reload');
like(said(qr/READY/), qr/^RELOADING=1\nMONOTONIC_USEC=\d+\nREADY=1\n$/, 'begins and ends');

# A restart: the process starts its successor, and clients go on.
my $w = $t->wire;
$w->value('SELECT 1');
my $old = $t->pid;
is(($t->cli('restart'))[0], 0, 'tanist restart');
our $new;
($new) = said(qr/MAINPID/) =~ /MAINPID=(\d+)/;
isnt($new, $old, 'another process is the daemon');
is($t->wait_exit, 0, 'the old one ends');
unlike(said(qr/^/), qr/STOPPING/, 'without a word of it');
is($w->value('SELECT 2'), 2, 'its client goes on');
like(readlink "/proc/$new/exe", qr/tanist$/, 'with the new one');
is(($t->cli('stop', '--yes'))[0], 0, 'which stops');
like(said(qr/STOPPING/), qr/STOPPING=1/, 'and says so');
eventually_ok(sub { !kill 0, $new }, 'and is gone');
$new = 0;

# Perl would fill up a shorter abstract name with zeros.
my $abstract = substr "tanist-$$-" . 'x' x 107, 0, 107;
$socket = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Local => "\0$abstract") or die "$abstract: $!\n";
$socket->blocking(0);
$t->{env} = { NOTIFY_SOCKET => "\@$abstract" };
$t->start;
is(said(qr/READY/), "READY=1\n", 'the socket may have an abstract name');

# One that cannot start leaves everything as it is.
$t->set('listen main' => tls => 'require', tls_cert_file => '/nowhere', tls_key_file => '/nowhere');
$t->write_conf;
my ($rc, undef, $err) = $t->cli('restart');
isnt($rc, 0, 'a restart that fails');
like($err, qr/this one goes on: see the log/, 'is told');
is($t->safe_psql('app', 'SELECT 3'), 3, 'and harms nobody');
$t->set('listen main' => tls => undef, tls_cert_file => undef, tls_key_file => undef);
$t->stop;

# Socket activation: somebody listens for us, so nobody is refused even while no process runs.
SKIP: {
    skip 'systemd-socket-activate is missing', 3 unless grep { -x "$_/systemd-socket-activate" } split /:/, $ENV{PATH};
    my $mark = $t->log_offset;
    local $ENV{TANIST_WRAPPER} = 'systemd-socket-activate -l 127.0.0.1:' . $t->port;
    $t->start(wait => 0);
    eventually_ok(sub { $t->log_text($mark) =~ /Listening on/ }, 'somebody listens');
    is($t->safe_psql('app', 'SELECT 4'), 4, 'the first client starts the daemon, and is served');
    is(scalar $t->events('listener.unused', $mark), 0, 'by that socket');
    $t->stop;
}
END { kill KILL => $new if $new && kill 0, $new }
done_testing();
