# The mixed load of the table of hiccups. Each program is a process that repeats a round, and connects again after an error.
#
#   my $load = HiccupLoad->new(name => 'direct', host => ..., port => ...);    # returns when every program is under way
#   $load->stop;
#   my $errors = $load->errors;                                                # { report => ['40001: ...'], ... }
#
# Further options: http (a URL, whose health checks the newcomer asks), without (a program that is left out).
package HiccupLoad;

use strict;
use warnings;
use TestEnv qw(poll_until);
use HTTP::Tiny;
use POSIX ();
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Socket qw(IPPROTO_TCP SOL_SOCKET SO_KEEPALIVE TCP_KEEPCNT TCP_KEEPIDLE TCP_KEEPINTVL);
use Time::HiRes qw(sleep time);
use Wire;

our $ddl = <<'SQL';
CREATE TABLE sales AS SELECT id FROM generate_series(1, 1000) id;
CREATE TABLE orders (id bigserial PRIMARY KEY);
CREATE TABLE accounts (name text PRIMARY KEY);
CREATE FUNCTION slowly(float8) RETURNS void STABLE LANGUAGE internal AS 'pg_sleep';
GRANT ALL ON sales, orders, orders_id_seq, accounts TO PUBLIC;
SQL

# Seconds: between two rounds, of the report, of the job's first transaction, of a write that counts as prompt, and for
# tanist's probes to notice that writes work again.
my ($PAUSE, $REPORT, $FIRST_JOB, $PROMPT, $NOTICE) = (0.4, 6, 10, 0.5, 2);
my $ORDER = 'INSERT INTO orders DEFAULT VALUES RETURNING id';

sub _connect
{
    my ($self) = @_;
    my $w = eval { Wire->connect(%$self{qw(host port)}, database => 'app', user => 'app', password => 'app-secret', fail_ok => 1) };
    die "closed: $@" if !$w;
    die "$w->{error}{C}: login: $w->{error}{M}\n" if $w->{error};
    # Without probes, a program that waits would never learn that only the other end was reset.
    setsockopt $w->{socket}, $_->[0], $_->[1], $_->[2] or die "setsockopt: $!\n"
        for [ SOL_SOCKET, SO_KEEPALIVE, 1 ], [ IPPROTO_TCP, TCP_KEEPIDLE, 3 ], [ IPPROTO_TCP, TCP_KEEPINTVL, 3 ], [ IPPROTO_TCP, TCP_KEEPCNT, 100 ];
    return $w;
}

sub _ask
{
    my ($w, $sql, $expected) = @_;
    my $r = $w->query($sql);
    die "$r->{error}{C}: $r->{error}{M} ($sql)\n" if $r->{error};
    my $got = $r->{rows}[0] && $r->{rows}[0][0];
    die "wrong: $sql gave " . ($got // 'nothing') . "\n" if defined $expected && ($got // '') ne $expected;
    return $got;
}

sub _is_stopped { my ($self) = @_; return -e "$self->{dir}/stop" }
sub _under_way { my ($self) = @_; return append_to_file("$self->{dir}/$self->{program}", '') }

sub _idle
{
    my ($self, $seconds) = @_;
    $self->_under_way;
    my $end = time + ($seconds // $TestEnv::test_max);
    sleep $PAUSE while time < $end && !$self->_is_stopped;
    return;
}

sub _writes_promptly
{
    my ($self) = @_;
    my $began = time;
    my $w = $self->_connect;
    _ask($w, $ORDER);
    $w->terminate;
    return time - $began < $PROMPT;
}

# One round of each program. Its second argument holds the program's connections.
my %round_of = (
    reader => sub {
        my ($self, $own) = @_;
        my $id = 1 + int rand 1000;
        _ask($own->{w} //= $self->_connect, "SELECT id FROM sales WHERE id = $id", $id);
    },
    report => sub {
        my ($self, $own) = @_;
        $own->{w} //= $self->_connect;
        $self->_under_way;
        _ask($own->{w}, "SELECT count(*), slowly($REPORT), '$self->{name}' FROM sales", 1000);
    },
    clerk => sub {
        my ($self, $own) = @_;
        _ask($own->{w} //= $self->_connect, 'BEGIN');
        my $id = _ask($own->{w}, $ORDER);
        _ask($own->{w}, 'COMMIT');
        _ask($own->{w}, "SELECT count(*) FROM orders WHERE id = $id", 1);
    },
    job => sub {
        my ($self, $own) = @_;
        for my $seconds ($FIRST_JOB, undef) {
            _ask($own->{w} //= $self->_connect, $_) for 'BEGIN', $ORDER;
            $self->_idle($seconds);
            _ask($own->{w}, $_) for $ORDER, 'COMMIT';
        }
    },
    holder => sub {
        my ($self, $own) = @_;
        my $key = 1 + int rand 2**30;
        _ask($own->{w} //= $self->_connect, $_) for "SELECT pg_advisory_lock($key)", 'BEGIN', "INSERT INTO accounts VALUES ('$key')";
        $self->_idle;
        _ask($own->{w}, 'COMMIT');
        _ask($own->{w}, "SELECT pg_advisory_unlock($key)", 't');
    },
    listener => sub {
        my ($self, $own) = @_;
        _ask($own->{w} = $self->_connect, "LISTEN $self->{name}") if !$own->{w};
        my $word = int rand 2**30;
        _ask($own->{sender} //= $self->_connect, "NOTIFY $self->{name}, '$word'");
        while (my $m = $own->{w}->read_message) {
            die join(': ', @{ Wire::fields($m->[1]) }{qw(C M)}) . "\n" if $m->[0] eq 'E';
            return if $m->[0] eq 'A' && $m->[1] =~ /\x00$word\x00/;
        }
        die "closed: the listener's connection has ended\n";
    },
    newcomer => sub {
        my ($self) = @_;
        my $since = delete $self->{failing_since};
        return if !$self->_writes_promptly || !$self->{http};
        my @failed = grep { HTTP::Tiny->new(timeout => 2)->get("$self->{http}$_")->{status} == 503 } qw(/readyz /primary) or return;
        die "health: @failed said 503 while new clients wrote\n" if $since && time - $since > $NOTICE;
        $self->{failing_since} = $since // time;
    },
);

sub _run
{
    my ($self) = @_;
    my $own = {};
    until ($self->_is_stopped) {
        if (!eval { $round_of{ $self->{program} }->($self, $own); 1 }) {
            append_to_file("$self->{dir}/$self->{program}", $@ =~ s/\n+/ /gr . "\n");
            $own = {};
        }
        $self->_idle($PAUSE);
    }
    $_->terminate for values %$own;
    return;
}

sub new
{
    my ($class, %o) = @_;
    my $self = bless { %o, dir => PostgreSQL::Test::Utils::tempdir() }, $class;
    for my $program (grep { $_ ne ($o{without} // '') } sort keys %round_of) {
        my $pid = $self->{pid_of}{$program} = fork() // die "fork: $!\n";
        next if $pid;
        local @SIG{qw(TERM INT ALRM)} = ('DEFAULT') x 3;
        srand;
        $self->{program} = $program;
        POSIX::_exit(eval { $self->_run; 1 } ? 0 : 1);
    }
    poll_until(sub { !grep { !-e "$self->{dir}/$_" } keys %{ $self->{pid_of} } });
    return $self;
}

sub name { my ($self) = @_; return $self->{name} }
sub pids { my ($self) = @_; return values %{ $self->{pid_of} } }

# Each program ends with its present round.
sub stop { my ($self) = @_; return append_to_file("$self->{dir}/stop", '') }

# Waits for that end, and returns the errors of the programs that have had any.
sub errors
{
    my ($self) = @_;
    my %errors;
    for my $program (keys %{ $self->{pid_of} }) {
        waitpid $self->{pid_of}{$program}, 0;
        die "the $program has ended with status $?\n" if $?;
        my @lines = split /\n/, slurp_file("$self->{dir}/$program");
        $errors{$program} = \@lines if @lines;
    }
    return \%errors;
}

1;
