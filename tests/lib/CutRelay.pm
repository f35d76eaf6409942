# A relay in front of several nodes that knows the protocol's messages, and strikes behind a chosen one. It is a forked process.
#
#   my $r = CutRelay->new(pg1 => $port1, pg2 => $port2);    # listens on $r->port('pg1') and $r->port('pg2')
#   $r->arm('cut1', node => 'pg1', way => 's2c', after => 3, how => 'close');
#   my $seen = $r->disarm('cut1');                          # { struck => 1, 'pg1 c2s' => 7, 'pg1 s2c' => 3 }
#
# Only connections of the roles cut1, cut2, ... are counted, from the end of their login. Each role is armed by itself, so several
# processes can use one relay. The way c2s leads to the server, and s2c back. `how` is one of these:
#
#   close    Both sockets are closed. The server still runs what it has got.
#   fatal    tanist gets FATAL 57P01, but never in place of an answer that reports a commit. PostgreSQL does not do that either.
#   crash    The backend gets SIGKILL, and the server ends all its sessions.
#   cancel   The connection stands still until tanist has taken a cancel request with `key`, at `port`. If tanist passes it on, the
#            next statement that the server has not got yet fails with 57014.
package CutRelay;

use strict;
use warnings;
use IO::Select;
use IO::Socket::INET;
use POSIX ();
use Socket qw(IPPROTO_TCP TCP_NODELAY);
use Wire;

my @all;

sub new
{
    my ($class, %targets) = @_;
    my %listeners = map { $_ => IO::Socket::INET->new(LocalAddr => '127.0.0.1', Listen => 128) // die "listen: $!\n" } 'control', keys %targets;
    my $self = bless { owner => $$, ports => { map { $_ => $listeners{$_}->sockport } keys %listeners } }, $class;
    $self->{pid} = fork() // die "fork: $!\n";
    if ($self->{pid} == 0) {
        $SIG{TERM} = $SIG{INT} = $SIG{ALRM} = 'DEFAULT';
        $SIG{PIPE} = 'IGNORE';
        eval { _run(\%listeners, \%targets, $self->{owner}); 1 } or print STDERR "relay: $@";
        POSIX::_exit(0);
    }
    push @all, $self;
    return $self;
}

sub port { my ($self, $node) = @_; return $self->{ports}{$node} }

sub _order
{
    my ($self, %o) = @_;
    my $w = $self->{control}{$$} //= Wire->open('127.0.0.1', $self->port('control'));
    $w->send_message('o', join "\0", %o);
    my $answer = $w->read_message or die "the relay is gone\n";
    return { split /\0/, $answer->[1] };
}

# Without further options, the messages are only counted.
sub arm { my ($self, $role, %o) = @_; return $self->_order(arm => $role, %o) }

# Returns when the strike is over, and a backend that was cut off has ended.
sub disarm { my ($self, $role) = @_; return $self->_order(disarm => $role) }

END {
    local $? = $?;
    for my $self (grep { $_->{owner} == $$ } @all) {
        kill 'KILL', $self->{pid};
        waitpid $self->{pid}, 0;
    }
}

# ---- The relay's own process ----

my $select = IO::Select->new;
my (%on_readable, %armed, @polled, %unnamed);
my %other = (c2s => 's2c', s2c => 'c2s');

sub _watch
{
    my ($socket, $code) = @_;
    setsockopt $socket, IPPROTO_TCP, TCP_NODELAY, 1;
    $select->add($socket);
    $on_readable{ fileno $socket } = $code;
    return;
}

sub _close
{
    my ($socket) = @_;
    return if !$socket || !defined fileno $socket;
    $select->remove($socket);
    close $socket;
    return;
}

# Runs $code as soon as $condition holds.
sub _when { my ($condition, $code) = @_; push @polled, [ $condition, $code ]; return }

sub _read { my ($socket, $buffer) = @_; return sysread $socket, $$buffer, 65536, length $$buffer }

sub _next_message
{
    my ($buffer) = @_;
    return if length $$buffer < 5;
    my $total = 1 + unpack 'xN', $$buffer;
    return length $$buffer < $total ? () : substr $$buffer, 0, $total, '';
}

sub _error { my ($severity, $code, $text) = @_; return Wire::message('E', "S$severity\0V$severity\0C$code\0M$text\0\0") }

# A connection has a socket to read (from) and two buffers (in, out) for each way. A way is `stopped` while a strike holds it.
sub _flush
{
    my ($c, $way) = @_;
    my $to = $c->{from}{ $other{$way} };
    syswrite $to, $c->{out}{$way} if length $c->{out}{$way} && defined fileno $to;
    $c->{out}{$way} = '';
    return;
}

# Closes the side of tanist. The connection has ended when the server has closed its side too.
sub _hang_up
{
    my ($c) = @_;
    _close($c->{from}{c2s});
    shutdown $c->{from}{s2c}, 1 if defined fileno $c->{from}{s2c};
    $c->{stopped} = { c2s => 1, s2c => 1 };
    return;
}

sub _has_ended { my ($c) = @_; return !defined fileno $c->{from}{s2c} }

sub _proc
{
    my ($c, $file) = @_;
    open my $in, '<', "/proc/$c->{pid}/$file" or return '';
    my $line = <$in>;
    close $in;
    return $line // '';
}

# True if the backend has done all that it was sent, and its answers were read.
sub _is_idle
{
    my ($c) = @_;
    return 1 if _has_ended($c);
    # A backend also sleeps while it waits for a lightweight lock.
    return _proc($c, 'stat') =~ /^$|\) S / && _proc($c, 'wchan') !~ /futex|sem/ && !IO::Select->new($c->{from}{s2c})->can_read(0);
}

# Follows the server's answers, and returns true for one that ends a transaction in which more than a SELECT has run.
sub _commits
{
    my ($c, $message) = @_;
    $c->{wrote} ||= $message =~ /^C....(?!SELECT|BEGIN|SHOW)/s;
    return $c->{wrote} if $message =~ /^C....COMMIT/s;
    return $message =~ /^Z....I/s && delete $c->{wrote};
}

sub _send_fatal
{
    my ($c) = @_;
    my $held = '';
    while (my $message = _next_message(\$c->{in}{s2c})) {
        $held .= $message;
        $c->{out}{s2c} .= substr $held, 0, length $held, '' if _commits($c, $message);
    }
    $c->{out}{s2c} .= _error('FATAL', '57P01', 'terminating connection due to administrator command');
    _flush($c, 's2c');
    _hang_up($c);
    return;
}

sub _cancel
{
    my ($c, $plan) = @_;
    my $canceller = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $plan->{port}) or die "cancel: $!\n";
    syswrite $canceller, Wire::request(Wire::CANCEL_REQUEST, pack 'H*', $plan->{key});
    _watch($canceller, sub { _close($canceller) });
    $plan->{cancels} = $c;
    # tanist connects for its own cancel request before it closes ours.
    _when(
        sub { !defined fileno $canceller && !%unnamed && !IO::Select->new($c->{listener})->can_read(0) },
        sub {
            delete $plan->{cancels};
            $c->{stopped} = {};
            _pump($c, $_) for qw(c2s s2c);
            delete $c->{cancelled};
            $plan->{over} = 1;
        });
    return;
}

sub _strike
{
    my ($c, $way, $plan) = @_;
    my $how = $plan->{how};
    $plan->{seen}{struck} = 1;
    $c->{stopped} = { c2s => 1, $way => 1 };
    _flush($c, $way) if $how ne 'fatal' || $way eq 'c2s';
    if ($how eq 'cancel') {
        $c->{stopped}{s2c} = 1;
        return _cancel($c, $plan);
    }
    _when(sub { _has_ended($c) }, sub { $plan->{over} = 1 });
    return _hang_up($c) if $how eq 'close';
    _when(sub { _is_idle($c) }, $how eq 'fatal' && $way eq 's2c' ? sub { _send_fatal($c) } : sub { kill $how eq 'crash' ? 'KILL' : 'TERM', $c->{pid} });
    return;
}

# A cancelled statement is replaced by a message that fails, and its error by the right one.
sub _edit
{
    my ($c, $way, $message) = @_;
    if ($way eq 'c2s' && $c->{cancelled} && $message =~ /^([QPBE])/) {
        delete $c->{cancelled};
        $c->{fails} = 1;
        return $1 eq 'Q' ? Wire::message('Q', "relay_cancels\0") : Wire::describe('S', 'relay_cancels');
    }
    if ($way eq 's2c' && $c->{fails} && $message =~ /^E.*relay_cancels/s) {
        delete $c->{fails};
        return _error('ERROR', '57014', 'canceling statement due to user request');
    }
    return $message;
}

sub _pump
{
    my ($c, $way) = @_;
    $c->{out}{$way} = substr $c->{in}{$way}, 0, length $c->{in}{$way}, '' if !$c->{role};
    while (!$c->{stopped}{$way}) {
        my $message = _next_message(\$c->{in}{$way}) or return _flush($c, $way);
        $c->{out}{$way} .= _edit($c, $way, $message);
        _commits($c, $message) if $way eq 's2c';
        if (!$c->{logged_in}) {
            $c->{pid} = unpack 'x5N', $message if $message =~ /^K/;
            $c->{logged_in} = $message =~ /^Z/;
            next;
        }
        my $plan = $armed{ $c->{role} } or next;
        my $n = ++$plan->{seen}{"$c->{node} $way"};
        _strike($c, $way, $plan) if $plan->{how} && "$c->{node} $way $n" eq "@$plan{qw(node way after)}";
    }
    return;
}

sub _relay
{
    my ($c, $way) = @_;
    _watch(
        $c->{from}{$way},
        sub {
            return _pump($c, $way) if _read($c->{from}{$way}, \$c->{in}{$way});
            _flush($c, $way);
            _hang_up($c);
            _close($c->{from}{$way});
        });
    return;
}

# Takes the first packet of a connection, which has no type.
sub _on_start
{
    my ($c, $target) = @_;
    my $socket = $c->{from}{c2s};
    my $open = _read($socket, \$c->{in}{c2s});
    return if $open && (length $c->{in}{c2s} < 8 || length $c->{in}{c2s} < unpack 'N', $c->{in}{c2s});
    my $packet = substr $c->{in}{c2s}, 0, length $c->{in}{c2s}, '';
    my (undef, $code, $pid) = unpack 'NNN', $packet;
    return syswrite $socket, 'N' if $open && ($code == Wire::SSL_REQUEST || $code == Wire::GSS_REQUEST);
    delete $unnamed{$c};
    my ($cancelled) = grep { $_ && $open && $code == Wire::CANCEL_REQUEST && $_->{pid} == $pid } map { $_->{cancels} } values %armed;
    $cancelled->{cancelled} = 1 if $cancelled;
    $c->{from}{s2c} = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $target) if $open && !$cancelled;
    return _close($socket) if !$c->{from}{s2c};
    ($c->{role}) = $packet =~ /user\0(cut\d+)\0/;
    syswrite $c->{from}{s2c}, $packet;
    _relay($c, $_) for qw(c2s s2c);
    return;
}

sub _on_order
{
    my ($socket, $buffer) = @_;
    return _close($socket) if !_read($socket, $buffer);
    my $message = _next_message($buffer) or return;
    my %o = split /\0/, substr $message, 5;
    if ($o{arm}) {
        $armed{ $o{arm} } = { %o, seen => {} };
        return syswrite $socket, Wire::message('o', '');
    }
    my $plan = $armed{ $o{disarm} };
    _when(
        sub { $plan->{over} || !$plan->{seen}{struck} },
        sub {
            delete $armed{ $o{disarm} };
            syswrite $socket, Wire::message('o', join "\0", %{ $plan->{seen} });
        });
    return;
}

sub _accept
{
    my ($listener, $node, $target) = @_;
    my $socket = $listener->accept or return;
    my $buffer = '';
    return _watch($socket, sub { _on_order($socket, \$buffer) }) if !$target;
    my $c = { node => $node, listener => $listener, from => { c2s => $socket }, map { $_ => { c2s => '', s2c => '' } } qw(in out) };
    $unnamed{$c} = 1;
    _watch($socket, sub { _on_start($c, $target) });
    return;
}

sub _run
{
    my ($listeners, $targets, $owner) = @_;
    for my $node (keys %$listeners) {
        _watch($listeners->{$node}, sub { _accept($listeners->{$node}, $node, $targets->{$node}) });
    }
    while (getppid() == $owner) {
        for my $socket ($select->can_read(@polled ? 0.002 : 1)) {
            $on_readable{ fileno $socket }->() if defined fileno $socket;
        }
        for my $entry (splice @polled) {
            $entry->[0]->() ? $entry->[1]->() : push @polled, $entry;
        }
    }
    return;
}

1;
