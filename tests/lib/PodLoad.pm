# A light load through a service, by clients that verify its certificate and connect again when they must.
#
#   my $load = PodLoad->start($service, $ca_file);    # the table written (client text, n int) exists
#   $load->wait_rounds(5);                            # every client has 5 more rounds without an error
#   my @seen = $load->news;                           # { client, what, n, detail } since the last call
#
# A writer commits a row, and looks for it in a second session. It reports `wrote`, then `found` or `missed` with the node. The canceller
# starts a statement that does not end, sends one cancel request to the service, and reports `cancelled`. An `error` has its SQLSTATE,
# and the class `login` or `closed` where there is none.
package PodLoad;

use strict;
use warnings;
use Pods qw($logs in_background read_file wait_until);
use IO::Socket::SSL;
use Time::HiRes qw(sleep);
use Wire;

# A session ends after this many rounds, so that logins go on and the two sessions of a writer meet all pairs of pods.
# The client `transactions` keeps its sessions, as the pool of an application does.
my %rounds_of_session = (writing => 23, reading => 17, cancelled => 5);

# A client of the load uses no source port twice. The kernel may still track the earlier connection, and lead the new one to a removed pod.
sub dial
{
    my ($self, $host, $port) = @_;
    return Wire->open($host // $self->{service}, $port // 5432, $self->{source_port} && '0.0.0.0:' . $self->{source_port}++);
}

# Returns a session of the role app, or dies with "SQLSTATE message". The certificate must name the service, whatever the host.
sub session
{
    my ($self, $host, $port) = @_;
    my $w = eval { $self->dial($host, $port) } or die "login $@";
    ($w->negotiate(Wire::SSL_REQUEST) // '') eq 'S' or die "login no TLS\n";
    $w->{socket}->blocking(1);
    IO::Socket::SSL->start_SSL($w->{socket}, SSL_ca_file => $self->{ca_file}, SSL_verifycn_name => $self->{service}, SSL_verifycn_scheme => 'http')
        or die "login $IO::Socket::SSL::SSL_ERROR\n";
    $w->{socket}->blocking(0);
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, user => 'app', database => 'app'));
    $w->login('app-secret') or die "login $w->{error}{C} $w->{error}{M}\n";
    return $w;
}

# Returns the first value of a result, or dies as above. The session is then ready for the next round, or forgotten.
sub value_of
{
    my ($self, $use, $result) = @_;
    my $error = $result->{error} or return $result->{rows}[0][0];
    delete $self->{sessions}{$use} if $result->{closed} || ($result->{status} ne 'I' && $self->{sessions}{$use}->query('ROLLBACK')->{closed});
    die "$error->{C} $error->{M}\n";
}

sub session_for { my ($self, $use) = @_; return $self->{sessions}{$use} //= $self->session }
sub ask { my ($self, $use, $sql) = @_; return $self->value_of($use, $self->session_for($use)->query($sql)) }

sub write_and_read
{
    my ($self, $client, $n) = @_;
    my $insert = "INSERT INTO written VALUES ('$client', $n)";
    $self->ask(writing => $_) for $client eq 'transactions' ? ('BEGIN', $insert, 'COMMIT') : $insert;
    print "$client wrote $n\n";
    my $count = $self->ask(reading => "SELECT count(*) FROM written WHERE client = '$client' AND n = $n");
    my $node = eval { $self->ask(reading => 'SHOW tanist.node') };
    print "$client ", $count ? 'found' : 'missed', " $n ", $node // 'unknown', "\n";
    return $node // die $@;
}

sub cancel
{
    my ($self, $client, $n) = @_;
    my $w = $self->session_for('cancelled');
    $w->send_message('Q', Wire::cstr(q(DO $$BEGIN RAISE NOTICE 'begun'; PERFORM pg_sleep(3600); END$$)));
    my @messages = $w->read_until('NE');
    if (@messages && $messages[-1][0] eq 'N') {
        my $request = $self->dial;
        $request->send_raw(Wire::request(Wire::CANCEL_REQUEST, pack('N', $w->{backend_pid}) . $w->{secret}));
        $request->closed_in($Wire::timeout);
    }
    unshift @{ $w->{queue} }, @messages;
    my $result = $w->result;
    return print "$client cancelled $n\n" if $result->{error} && $result->{error}{C} eq '57014';
    $self->value_of(cancelled => $result);
    die "none the statement ended without an error\n";
}

sub run_client
{
    my ($self, $client, $round, $pause) = @_;
    for my $n (1 .. 100_000) {
        if (!eval { $self->$round($client, $n); 1 }) {
            print "$client error $n ", $@ =~ s/\s+/ /gr, "\n";
            %{ $self->{sessions} } = () if $@ =~ /^read: timed out/;
        }
        my @old = grep { $client ne 'transactions' && $n % $rounds_of_session{$_} == 0 } keys %{ $self->{sessions} };
        $_->terminate for delete @{ $self->{sessions} }{@old};
        sleep $pause;
    }
    return;
}

sub start
{
    my ($class, $service, $ca_file) = @_;
    my $self = bless { service => $service, ca_file => $ca_file, sessions => {}, reported => 0 }, $class;
    my %clients = (statements => [ \&write_and_read, 0.05 ], transactions => [ \&write_and_read, 0.05 ], canceller => [ \&cancel, 0.2 ]);
    my $started = 0;
    for my $client (sort keys %clients) {
        local $self->{source_port} = 11_000 + 7000 * $started++;
        $self->{pids}{$client} = in_background('load', sub { $self->run_client($client, @{ $clients{$client} }) });
    }
    return $self;
}

sub diary { return -e "$logs/load.log" ? read_file("$logs/load.log") =~ /^(.*)\n/mg : () }

sub wait_rounds
{
    my ($self, $rounds) = @_;
    my $count = sub { my ($client) = @_; return scalar grep { /^$client (?:found|cancelled) / } diary() };
    my %before = map { $_ => $count->($_) } keys %{ $self->{pids} };
    wait_until("the client `$_` goes on", sub { $count->($_) >= $before{$_} + $rounds }) for sort keys %before;
    return;
}

sub news
{
    my ($self) = @_;
    my @lines = diary();
    my @new = @lines[ $self->{reported} .. $#lines ];
    $self->{reported} = @lines;
    return map { +{ /^(?<client>\S+) (?<what>\S+) (?<n>\S+) ?(?<detail>.*)/ ? %+ : die "load.log: $_\n" } } @new;
}

sub stop
{
    my ($self) = @_;
    kill 'KILL', values %{ $self->{pids} };
    waitpid $_, 0 for values %{ $self->{pids} };
    return;
}

1;
