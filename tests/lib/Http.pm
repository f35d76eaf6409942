# Asks a daemon by HTTP:  my $h = Http->new(port => 8432, token => '...');
#   my $r = $h->get('/api/v1/nodes');     # status, headers, content, and json if it is some
#   $h->post('/api/v1/drain', { node => 'pg2' });
# With `daemon => $t` in place of a token, it sends the one that is in that daemon's file at the time.
# Options of each request: headers, token (undef: none), method.
package Http;

use strict;
use warnings;
use TestEnv qw(poll_until);
use HTTP::Tiny;
use JSON::PP ();

sub new
{
    my ($class, %o) = @_;
    return bless { host => '127.0.0.1', ua => HTTP::Tiny->new(timeout => 60, keep_alive => 1, max_redirect => 0), %o }, $class;
}

# The token that a daemon has made.
sub token_of
{
    my ($t) = @_;
    open my $in, '<', $t->dir . '/http.token' or return;
    my $token = <$in>;
    close $in;
    return $token =~ s/\n//r;
}

sub request
{
    my ($self, $method, $path, %o) = @_;
    my %headers = %{ $o{headers} // {} };
    my $token = exists $o{token} ? $o{token} : $self->{token} // ($self->{daemon} && token_of($self->{daemon}));
    $headers{Authorization} = "Bearer $token" if defined $token;
    my %content = defined $o{content} ? (content => $o{content}) : ();
    my $r = $self->{ua}->request($method, "http://$self->{host}:$self->{port}$path", { headers => \%headers, %content });
    my $type = $r->{headers}{'content-type'} // '';
    $r->{json} = eval { JSON::PP->new->utf8->decode($r->{content}) } if $type =~ /^application\/json/ && length $r->{content};
    return $r;
}

sub get { my ($self, $path, %o) = @_; return $self->request('GET', $path, %o) }

sub post
{
    my ($self, $path, $arguments, %o) = @_;
    return $self->request('POST', $path, content => JSON::PP::encode_json($arguments // {}), %o);
}

# Waits until the process has accepted these connections. Returns a function that counts how many of them it still holds.
# The number of all its descriptors would change with its connections to the nodes.
sub held_by
{
    my ($pid, @sockets) = @_;
    my %wanted = map { sprintf('%04X %04X', $_->peerport, $_->sockport) => 1 } @sockets;
    my %accepted;
    poll_until(
        sub {
            open my $in, '<', "/proc/$pid/net/tcp" or die "/proc/$pid/net/tcp: $!\n";
            my @rows = map { [split] } <$in>;
            close $in;
            for my $row (@rows) {
                my $ports = join ' ', map { s/.*://r } @$row[ 1, 2 ];
                $accepted{"socket:[$row->[9]]"} = 1 if $wanted{$ports} && $row->[9];
            }
            return keys %accepted == @sockets;
        });
    return sub { return scalar grep { $accepted{ readlink($_) // '' } } glob "/proc/$pid/fd/*" };
}

1;
