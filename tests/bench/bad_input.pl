#!/usr/bin/perl
# The p99 of a good client's queries and logins, alone and beside bad input, with a limit on the daemon's memory. The aim is a ratio of
# at most 2. The bad input is RATE new connections a second: logins of every kind that never finish, and bytes that are no protocol.
#
#   make bench-bad-input ROUNDS=3 SECONDS=3 RATE=1000
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use BadInput qw(@kinds unfinished startup tls_files raise_open_files memory_limit);
use Bench qw(pgbench script median);
use IO::Select;
use List::Util qw(min);
use POSIX ();
use PostgreSQL::Test::Utils qw(slurp_file);
use Socket qw(AF_UNIX SOCK_STREAM);
use Test::More;
use Time::HiRes qw(time sleep);

my $rounds   = $ENV{BENCH_ROUNDS}  || 3;
my $seconds  = $ENV{BENCH_SECONDS} || 3;
my $rate     = $ENV{BENCH_RATE}    || 1000;
my $spare_mb = 64;
my $kept     = min(5000, raise_open_files() - 200);

my $c = TanistCluster->new(replicas => 0);
my $t = Tanist->new(cluster => $c, run => [ 'prlimit', '--as=' . 2**32, '--' ],
    settings => { tanist => { workers => 1, log_level => 'info' }, 'cluster prod' => { check_interval => undef }, 'listen main' => { tls_files() } });
$t->start;
$t->wait_ready(catalog => 'app');
memory_limit($t, 'as', $spare_mb);
my @read = script($t, 'read', 'SELECT 1');

sub p99 { my @s = sort { $a <=> $b } @_; return $s[ int(0.99 * $#s) ] }

# Microseconds of 1,000 queries a second. pgbench logs the time since each was due, and how late it was sent.
sub queries
{
    my $prefix = $t->dir . '/latency';
    pgbench($t, qw(-n -R 1000 -l), "--log-prefix=$prefix", '-T', $seconds, @read);
    my ($file) = glob "$prefix.*";
    my @us = map { my @f = split; $f[2] - $f[6] } split /\n/, slurp_file($file);
    unlink $file;
    return @us;
}

# Microseconds of about 200 logins a second. Wire computes the salted password only once, so the time is not the client's hashing.
sub logins
{
    my ($end, @us) = time + $seconds;
    while ((my $began = time) < $end) {
        my $w = $t->wire;
        push @us, 1e6 * (time - $began);
        $w->terminate;
        sleep rand 0.008;
    }
    return @us;
}

my @garbage = ("GET / HTTP/1.1\r\n\r\n", startup('app') . startup('app'), startup('app') . 'p' . pack('N', 0x7fffffff));

# Sends bad input until $stop is readable, and for a bounded time. Returns the connections a second.
sub send_bad_input
{
    my ($stop) = @_;
    my ($began, $n, @open) = (time, 0);
    # A real sender would not use this machine's CPU.
    POSIX::nice(19);
    while (time - $began < 2 * $seconds + 30) {
        my $early = $began + $n / $rate - time;
        last if IO::Select->new($stop)->can_read($early > 0 ? $early : 0);
        my $kind = $n++ % (@kinds + @garbage);
        push @open, unfinished($t, $kinds[$kind] // 'silent');
        $open[-1]->send_raw($garbage[ $kind - @kinds ]) if $kind >= @kinds;
        shift @open if @open > $kept;
    }
    return $n / (time - $began);
}

my %p99;
my @rates;
for (1 .. $rounds) {
    push @{ $p99{queries}{alone} }, p99(queries());
    push @{ $p99{logins}{alone} },  p99(logins());

    socketpair my $ours, my $theirs, AF_UNIX, SOCK_STREAM, 0 or die "socketpair: $!\n";
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        close $ours;
        syswrite $theirs, eval { send_bad_input($theirs) } // 0;
        POSIX::_exit(0);
    }
    close $theirs;
    push @{ $p99{queries}{beside} }, p99(queries());
    push @{ $p99{logins}{beside} },  p99(logins());
    shutdown $ours, 1;
    push @rates, scalar <$ours>;
    waitpid $pid, 0;
}

ok(min(@rates) > 0, sprintf 'bad input: %d connections a second of %d wanted, %d MB below the limit', median(@rates), $rate, $spare_mb);
ok($t->find_event('client.login.dropped'), 'it has met the limit');
for my $what (qw(queries logins)) {
    my ($alone, $beside) = map { median(@{ $p99{$what}{$_} }) } qw(alone beside);
    pass(sprintf 'p99 of %-7s alone %5d us, beside bad input %5d us, ratio %.2f', $what, $alone, $beside, $beside / $alone);
}
$t->stop;
done_testing();
