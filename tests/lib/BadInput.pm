# Connections to the test's own daemon that do not finish their login, and limits on that daemon's memory.
package BadInput;

use strict;
use warnings;
use Exporter 'import';
use Fcntl qw(F_DUPFD);
use TestEnv ();
use PostgreSQL::Test::Utils qw(slurp_file);
use Wire;

our @EXPORT_OK = qw(@kinds unfinished startup sasl_initial ending tls_files raise_open_files memory_limit);

sub startup { my ($user) = @_; return Wire::startup_packet(Wire::PROTOCOL_30, user => $user, database => 'app') }

sub sasl_initial { my ($text) = @_; return Wire::message('p', "SCRAM-SHA-256\0" . pack('N', length $text) . $text) }

my $strangers = 0;

# What is sent on a new connection. `tls` needs a listener with a certificate.
my %begin = (
    silent       => sub { 1 },
    half_startup => sub { $_[0]->send_raw(pack('NN', 10_000, Wire::PROTOCOL_30) . 'x' x 9000) },
    stranger     => sub { $_[0]->send_raw(startup('stranger' . $strangers++)) },
    half_message => sub { $_[0]->send_raw(startup('app')); $_[0]->read_message; $_[0]->send_raw('p' . pack('N', 16_000) . 'x' x 15_000) },
    scram        => sub { $_[0]->send_raw(startup('app')); $_[0]->read_message; $_[0]->send_raw(sasl_initial('n,,n=,r=abcdef')) },
    # OpenSSL allocates the 120 kB that this ClientHello announces.
    tls => sub { $_[0]->negotiate(Wire::SSL_REQUEST); $_[0]->send_raw(pack('CnnCCn', 22, 0x301, 1004, 1, 1, 54_464) . "\0" x 1000) });
our @kinds = sort keys %begin;

# Returns a connection that has begun a login in that way and stopped.
sub unfinished
{
    my ($t, $kind) = @_;
    my $w = Wire->open($t->host, $t->port);
    $begin{$kind}->($w);
    # IO::Select takes time for every descriptor below its own, so the low ones stay free for connections that are in use.
    my $fd = fcntl $w->{socket}, F_DUPFD, 64 or die "fcntl: $!\n";
    open my $moved, '+<&=', $fd or die "open: $!\n";
    $w->{socket} = $moved;
    return $w;
}

# Reads to the end of the connection. Returns "session" for AuthenticationOk, else the SQLSTATE of the error, else "closed".
sub ending
{
    my ($w) = @_;
    my $ending = 'closed';
    while (my $m = $w->read_message) {
        return 'session' if $m->[0] eq 'R' && $m->[1] eq pack('N', 0);
        $ending = Wire::fields($m->[1])->{C} if $m->[0] eq 'E';
    }
    return $ending;
}

# Returns the settings of a listener that accepts TLS.
sub tls_files
{
    my $dir = PostgreSQL::Test::Utils::tempdir();
    PostgreSQL::Test::Utils::system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=here),
        '-keyout', "$dir/key", '-out', "$dir/pem");
    chmod 0600, "$dir/key";
    return (tls => 'allow', tls_cert_file => "$dir/pem", tls_key_file => "$dir/key");
}

# Raises this process's limit of open files to the hard limit, and returns that.
sub raise_open_files
{
    my ($hard) = slurp_file('/proc/self/limits') =~ /^Max open files\s+\S+\s+(\d+)/m;
    PostgreSQL::Test::Utils::system_or_bail('prlimit', "--pid=$$", "--nofile=$hard:");
    return $hard;
}

# Sets the running daemon's limit `as` or `data` to what it uses now and $more_mb. The daemon must have been started with a limit
# (`prlimit --as=...`), as it is in real use. It notices the new one within a second.
sub memory_limit
{
    my ($t, $limit, $more_mb) = @_;
    my $field = $limit eq 'as' ? 'VmSize' : 'VmData';
    my ($kb) = slurp_file('/proc/' . $t->pid . '/status') =~ /^$field:\s+(\d+)/m;
    PostgreSQL::Test::Utils::system_or_bail('prlimit', '--pid=' . $t->pid, "--$limit=" . 1024 * ($kb + 1024 * $more_mb) . ':');
    return;
}

1;
