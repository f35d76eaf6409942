# A TCP relay with faults, as a forked process: no root needed.
#
#   my $r = Relay->new(port => $target);          # listens on $r->port
#   $r->set(delay => 0.05);       # seconds, both ways (or c2s => .., s2c => .. in place of both)
#   $r->set(mode => 'stall');     # accept and read nothing more; buffers fill, senders block
#   $r->set(mode => 'drop');      # read and throw away: the other side just never answers
#   $r->set(mode => 'reset');     # reset every connection now, and every new one
#   $r->set(mode => 'refuse');    # close the listener; connections stay
#   $r->set(mode => 'pass', way => 's2c');   # one direction only: c2s, s2c or both (default)
#   $r->set(to => "$a,$b");       # new connections go to these ports, in turn
#   $r->set(cut => "$a,$b");      # reset the connections that the target sees coming from these ports
#   $r->hold('COMMIT');           # the next packet with this text, and all behind it, waits for $r->release
#   $r->stop;
#
# With record => $file, new adds a line to that file before it passes bytes on: the connection's number, c2s or s2c, and the bytes in hex.
#
# set returns when the relay has taken the change.
package Relay;

use strict;
use warnings;
use IO::Select;
use IO::Socket::INET;
use POSIX ();
use Socket qw(AF_UNIX SOCK_STREAM PF_UNSPEC SOL_SOCKET SO_LINGER IPPROTO_TCP TCP_NODELAY);
use Time::HiRes qw(time);

my @all;

sub new
{
    my ($class, %o) = @_;
    my $listener = _listen($o{listen_host} // '127.0.0.1', $o{listen_port} // 0);
    socketpair(my $mine, my $theirs, AF_UNIX, SOCK_STREAM, PF_UNSPEC) or die "socketpair: $!\n";
    my $pid = fork() // die "fork: $!\n";
    my $self = bless { pid => $pid, owner => $$, control => $mine, port => $listener->sockport }, $class;
    if ($pid == 0) {
        CORE::close $mine;
        $SIG{TERM} = $SIG{INT} = $SIG{ALRM} = 'DEFAULT';
        $SIG{PIPE} = 'IGNORE';
        eval { _run($listener, $theirs, $o{host} // '127.0.0.1', $o{port}, $o{record}); 1 } or print STDERR "relay: $@";
        POSIX::_exit(0);
    }
    CORE::close $theirs;
    CORE::close $listener;
    push @all, $self;
    return $self;
}

sub port { $_[0]{port} }

sub set
{
    my ($self, %o) = @_;
    my $line = join(' ', map { "$_=$o{$_}" } sort keys %o) . "\n";
    syswrite $self->{control}, $line;
    IO::Select->new($self->{control})->can_read(10) or die "relay: no answer\n";
    sysread $self->{control}, my $ack, 100 or die "relay: gone\n";
    return $ack =~ /^(\d+)/ ? $1 : 0;    # connections open now
}

sub hold { my ($self, $text) = @_; return $self->set(hold => unpack 'H*', $text) }
sub release { my ($self) = @_; return $self->set(release => 1) }
sub connections { return $_[0]->set }

sub stop
{
    my ($self) = @_;
    return unless $self->{pid} && $self->{owner} == $$;
    kill 'KILL', $self->{pid};
    waitpid $self->{pid}, 0;
    delete $self->{pid};
}

END { my $status = $?; $_->stop for @all; $? = $status }

# ---- The relay's own process ----

sub _listen
{
    my ($host, $port) = @_;
    my $s = IO::Socket::INET->new(LocalAddr => $host, LocalPort => $port, Listen => 128, ReuseAddr => 1)
        or die "relay: listen: $!\n";
    $s->blocking(0);
    return $s;
}

sub _record
{
    my ($file, $pipe, $bytes) = @_;
    return if !$file;
    open my $out, '>>', $file or die "$file: $!\n";
    syswrite $out, "$pipe->{number} $pipe->{way} " . unpack('H*', $bytes) . "\n";
    CORE::close $out;
    return;
}

sub _run
{
    my ($listener, $control, $host, $port, $record) = @_;
    my $accepted = 0;
    my $hold;
    my %rule = map { $_ => { mode => 'pass', delay => 0 } } qw(c2s s2c);
    my @own = ($listener->sockhost, $listener->sockport);
    my @ports = ($port);
    my %pipes;     # fileno of the source -> { from, to, way, queue => [[due, bytes]], queued, eof, peer }
    my $n_open = sub { return (keys %pipes) / 2 };

    my $drop = sub {
        my ($p, $reset) = @_;
        my @both = ($p, $p->{peer});
        for my $q (@both) {
            my $fd = fileno $q->{from};
            setsockopt $q->{from}, SOL_SOCKET, SO_LINGER, pack('ii', 1, 0) if $reset;
            delete $pipes{$fd} if defined $fd;
        }
        CORE::close $p->{from};
        CORE::close $p->{to};
        delete $p->{peer}{peer};
        delete $p->{peer};
    };
    my $refused = sub { return grep { $rule{$_}{mode} eq 'reset' } keys %rule };

    while (1) {
        my $now = time;
        my ($rs, $ws) = (IO::Select->new($control), IO::Select->new);
        $rs->add($listener) if $listener;
        my $wait = 1;
        for my $p (values %pipes) {
            $rs->add($p->{from}) unless $p->{eof} || $rule{ $p->{way} }{mode} eq 'stall' || $p->{queued} > 262144;
            if (@{ $p->{queue} } && !$p->{held}) {
                my $left = $p->{queue}[0][0] - $now;
                if ($left <= 0) { $ws->add($p->{to}) } elsif ($left < $wait) { $wait = $left }
            }
        }
        my ($can_read, $can_write) = IO::Select->select($rs, $ws, undef, $wait);

        for my $s (@{ $can_read // [] }) {
            if ($s == $control) {
                sysread $control, my $line, 4096 or return;
                my %o = $line =~ /(\w+)=(\S+)/g;
                @ports = split /,/, delete $o{to} if $o{to};
                $hold = pack 'H*', delete $o{hold} if $o{hold};
                if (delete $o{release}) { $_->{held} = 0 for values %pipes }
                my %cut = map { $_ => 1 } split /,/, delete $o{cut} // '';
                $drop->($_, 1) for grep { $_->{way} eq 'c2s' && $cut{ $_->{to}->sockport } } values %pipes;
                my $way = delete $o{way} // 'both';
                for my $w ($way eq 'both' ? qw(c2s s2c) : $way) {
                    $rule{$w}{$_} = $o{$_} for keys %o;
                }
                if ($refused->()) {
                    my @now = values %pipes;
                    for my $p (@now) {
                        $drop->($p, 1) if $p->{peer};
                    }
                }
                my $refuse = grep { $rule{$_}{mode} eq 'refuse' } keys %rule;
                if ($refuse && $listener) {
                    CORE::close $listener;
                    undef $listener;
                } elsif (!$refuse && !$listener) {
                    $listener = _listen(@own);
                }
                syswrite $control, $n_open->() . "\n";
            } elsif ($listener && $s == $listener) {
                my $c = $listener->accept or next;
                push @ports, $port = shift @ports;
                my $t = $refused->() ? undef : IO::Socket::INET->new(PeerAddr => $host, PeerPort => $port, Timeout => 5);
                if (!$t) {
                    setsockopt $c, SOL_SOCKET, SO_LINGER, pack('ii', 1, 0);
                    CORE::close $c;
                    next;
                }
                for ($c, $t) { $_->blocking(0); setsockopt $_, IPPROTO_TCP, TCP_NODELAY, 1 }
                my $a = { from => $c, to => $t, way => 'c2s', queue => [], queued => 0 };
                my $b = { from => $t, to => $c, way => 's2c', queue => [], queued => 0 };
                ($a->{peer}, $b->{peer}) = ($b, $a);
                $a->{number} = $b->{number} = ++$accepted;
                $pipes{ fileno $c } = $a;
                $pipes{ fileno $t } = $b;
            } else {
                my $fd = fileno $s;
                my $p = defined $fd ? $pipes{$fd} : undef or next;
                my $n = sysread $s, my $bytes, 65536;
                if (!defined $n) {
                    $drop->($p, 1) unless $!{EAGAIN} || $!{EINTR};
                } elsif ($n == 0) {
                    $p->{eof} = 1;
                    push @{ $p->{queue} }, [ time + $rule{ $p->{way} }{delay}, undef ]
                        unless $rule{ $p->{way} }{mode} eq 'drop';
                } elsif ($rule{ $p->{way} }{mode} ne 'drop') {
                    push @{ $p->{queue} }, [ time + $rule{ $p->{way} }{delay}, $bytes ];
                    $p->{queued} += $n;
                    ($p->{held}, $hold) = (1, undef) if defined $hold && index($bytes, $hold) >= 0;
                    _record($record, $p, $bytes);
                }
            }
        }
        for my $s (@{ $can_write // [] }) {
            my ($p) = grep { $_->{to} == $s && $_->{peer} } values %pipes or next;
            my $item = $p->{queue}[0] or next;
            if (!defined $item->[1]) {
                shift @{ $p->{queue} };
                shutdown $p->{to}, 1;
                $drop->($p, 0) if $p->{peer}{eof} && !@{ $p->{peer}{queue} };
                next;
            }
            my $n = syswrite $s, $item->[1];
            if (!defined $n) {
                $drop->($p, 1) unless $!{EAGAIN} || $!{EINTR};
                next;
            }
            $p->{queued} -= $n;
            substr $item->[1], 0, $n, '';
            shift @{ $p->{queue} } unless length $item->[1];
        }
    }
}

1;
