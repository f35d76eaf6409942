# Counts what tanists send to one server, by a relay in front of it.
#
#   my $traffic = Traffic->new($c->node('pg1')->port);    # configure the node with $traffic->port
#   my $sent    = $traffic->take;                         # { statements => [texts], round_trips => N, logins => N }
#
# All that the pools of the role app send counts. Of the control connections, only the statements that ask for WAL positions and read
# no table count: the others are probes and watches, which run by the clock.
package Traffic;

use strict;
use warnings;
use PostgreSQL::Test::Utils qw(slurp_file);
use Relay;
use Wire;

sub new
{
    my ($class, $port) = @_;
    my $file = PostgreSQL::Test::Utils::tempdir() . '/traffic';
    PostgreSQL::Test::Utils::append_to_file($file, '');
    return bless { file => $file, offset => 0, links => {}, relay => Relay->new(port => $port, record => $file) }, $class;
}

sub port { my ($self) = @_; return $self->{relay}->port }

# Returns the statements of a Query. $link->{texts} has the connection's prepared statements.
sub _split_query
{
    my ($link, $sql) = @_;
    my @statements;
    for my $text (grep { /\S/ } $sql =~ /((?:'[^']*'|--.*|[^;])*)/g) {
        my ($prepared) = $text =~ /^PREPARE "(\w+)"/;
        my ($executed) = $text =~ /^EXECUTE "(\w+)"/;
        $link->{texts}{$prepared} = $text =~ s/^PREPARE "\w+" AS //r if $prepared;
        push @statements, $executed ? $link->{texts}{$executed} : $text if !$prepared;
    }
    return @statements ? @statements : '';
}

# Removes the whole messages from $link->{bytes}, and returns the text of each statement that they run.
sub statements_of
{
    my ($link) = @_;
    my @statements;
    while (length $link->{bytes} >= 5) {
        my ($type, $length) = unpack 'aN', $link->{bytes};
        last if length $link->{bytes} <= $length;
        my ($name, $other) = unpack 'x5 Z* Z*', substr $link->{bytes}, 0, $length + 1, '';
        $link->{texts}{$name}   = $other if $type eq 'P';
        $link->{portals}{$name} = $link->{texts}{$other} if $type eq 'B';
        push @statements, $link->{portals}{$name} // "portal $name" if $type eq 'E';
        push @statements, _split_query($link, $name) if $type eq 'Q';
        push @statements, 'FunctionCall' if $type eq 'F';
    }
    return @statements;
}

# A probe reads other catalogs than pg_database.
sub _asks_position
{
    my ($sql) = @_;
    return $sql =~ /pg_(?:current|last)_wal_\w*lsn/ && $sql !~ /\b(?:FROM|JOIN)\s+(?:pg_catalog[.])?pg_(?!database\b)\w+\b(?![.(])/;
}

# Adds one packet from a tanist to %$sent.
sub _add_packet
{
    my ($sent, $link, $bytes) = @_;
    if (!$link->{user}) {
        # A request for encryption, or a cancel request, has no user.
        ($link->{user}) = $bytes =~ /user\0(\w+)\0/ if unpack('x4 n', $bytes) == Wire::PROTOCOL_30 >> 16;
        $sent->{logins}++ if ($link->{user} // '') eq 'app';
        return;
    }
    $link->{bytes} .= $bytes;
    my $is_pooled  = $link->{user} eq 'app';
    my @statements = grep { $is_pooled || _asks_position($_) } statements_of($link);
    push @{ $sent->{statements} }, @statements;
    $sent->{round_trips}++ if ($is_pooled || @statements) && delete $link->{answered};
    return;
}

# Returns what was sent since the last call. A round trip is a packet that follows an answer on its connection.
sub take
{
    my ($self) = @_;
    my %sent = (statements => [], round_trips => 0, logins => 0);
    for my $line (slurp_file($self->{file}, $self->{offset}) =~ /^(.*\n)/mg) {
        $self->{offset} += length $line;
        my ($number, $way, $hex) = split ' ', $line;
        my $link = $self->{links}{$number} //= { bytes => '' };
        $link->{answered} = 1 if $way eq 's2c';
        _add_packet(\%sent, $link, pack 'H*', $hex) if $way eq 'c2s';
    }
    return \%sent;
}

1;
