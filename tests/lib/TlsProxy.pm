# A proxy for PostgreSQL's protocol that ends TLS, begins it, or both, as a forked process.
#
#   my $p = TlsProxy->new(port => $target, cert => $file, key => $file, encrypt => 1);    # listens on $p->port
#
# With cert, an SSLRequest is accepted; without, it is declined. With encrypt, the connection to the target has TLS.
package TlsProxy;

use strict;
use warnings;
use IO::Select;
use IO::Socket::INET;
use IO::Socket::SSL;
use POSIX ();
use Wire;

my @all;

sub new
{
    my ($class, %o) = @_;
    my $listener = IO::Socket::INET->new(LocalAddr => '127.0.0.1', Listen => 64) or die "listen: $!\n";
    my $owner = $$;
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        local @SIG{qw(TERM INT ALRM PIPE CHLD)} = qw(DEFAULT DEFAULT DEFAULT IGNORE IGNORE);
        while (getppid() == $owner) {
            next unless IO::Select->new($listener)->can_read(1);
            my $client = $listener->accept or next;
            next if fork() // 1;
            close $listener;
            eval { _serve($client, %o); 1 } or print STDERR "TLS proxy: $@";
            POSIX::_exit(0);
        }
        POSIX::_exit(0);
    }
    push @all, bless { pid => $pid, owner => $owner, port => $listener->sockport }, $class;
    return $all[-1];
}

sub port { my ($self) = @_; return $self->{port} }

sub _serve
{
    my ($client, %o) = @_;
    my $request = Wire::request(Wire::SSL_REQUEST);
    sysread $client, my $first, length $request or return;
    if ($first eq $request) {
        $first = '';
        syswrite $client, $o{cert} ? 'S' : 'N';
        return if $o{cert} && !IO::Socket::SSL->start_SSL($client, SSL_server => 1, SSL_cert_file => $o{cert}, SSL_key_file => $o{key});
    }
    my $server = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $o{port}) or die "connect: $!\n";
    if ($o{encrypt}) {
        syswrite $server, $request;
        sysread $server, my $answer, 1;
        IO::Socket::SSL->start_SSL($server, SSL_verify_mode => SSL_VERIFY_NONE) or die "handshake: $SSL_ERROR\n";
    }
    print {$server} $first if length $first;
    while (my @ready = IO::Select->new($client, $server)->can_read) {
        for my $from (@ready) {
            # A read of this size takes a whole record, so nothing waits unseen by select.
            sysread $from, my $bytes, 65536 or return;
            print { $from == $client ? $server : $client } $bytes or return;
        }
    }
    return;
}

END {
    local $? = $?;
    for my $p (grep { $_->{owner} == $$ } @all) {
        kill 'TERM', $p->{pid};
        waitpid $p->{pid}, 0;
    }
}

1;
