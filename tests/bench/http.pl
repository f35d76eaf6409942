#!/usr/bin/perl
# What HTTP costs: CPU and wake-ups of the manager's thread while nobody asks, with and without it, and CPU of a request.
#
#   make bench-http SECONDS=60
#
# Four daemons look at the same cluster at the same time, two with HTTP and two without: other load on the machine meets all of them.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Http;
use TestEnv qw(poll_until);
use PostgreSQL::Test::Cluster;
use Test::More;

alarm 0;
my $seconds = $ENV{BENCH_SECONDS} || 60;
my $requests = 500;
my $c = TanistCluster->new(replicas => 2);

sub daemon
{
    my ($name, $port) = @_;
    my $t = Tanist->new(cluster => $c, name => $name, settings => { failover => { mode => 'follow' }, $port ? (http => { port => $port }) : () });
    # The tests' own settings are not the defaults.
    $t->set('cluster prod', check_interval => undef, check_timeout => undef);
    $t->set(tanist => log_level => 'info');
    $t->start;
    return $t;
}

sub slurp { my ($file) = @_; open my $in, '<', $file or return ''; local $/; return <$in> }

# Milliseconds of CPU: of the manager's thread, or of all.
sub cpu
{
    my ($t, @tasks) = @_;
    my $ns = 0;
    $ns += (split ' ', slurp("$_/schedstat") || 0)[0] for @tasks ? @tasks : glob "/proc/$t->{pid}/task/*";
    return $ns / 1e6;
}

sub manager { my ($t) = @_; return "/proc/$t->{pid}/task/$t->{pid}" }

sub wakes { my ($t) = @_; return slurp(manager($t) . '/status') =~ /^voluntary_ctxt_switches:\s+(\d+)/m ? $1 : 0 }

my $port = PostgreSQL::Test::Cluster::get_free_port();
my @daemons = map { daemon("without$_"), daemon("with$_", $_ == 1 ? $port : PostgreSQL::Test::Cluster::get_free_port()) } 1, 2;
my %before = map { $_->{name} => [ cpu($_, manager($_)), wakes($_) ] } @daemons;
sleep $seconds;
for my $t (@daemons) {
    my ($ms, $n) = (cpu($t, manager($t)) - $before{ $t->{name} }[0], wakes($t) - $before{ $t->{name} }[1]);
    diag(sprintf '%-9s %.2f ms of CPU and %.1f wake-ups a second', $t->{name}, $ms / $seconds, $n / $seconds);
}

my ($with) = grep { $_->{name} eq 'with1' } @daemons;
my $h = Http->new(port => $port, daemon => $with);
$with->safe_psql('app', 'SELECT 1');
for my $path (qw(/metrics /api/v1/nodes /nodes/pg1/primary /livez)) {
    is($h->get($path)->{status}, 200, $path);
    my $from = cpu($with);
    $h->get($path) for 1 .. $requests;
    diag(sprintf '%-20s %.2f ms of CPU a request', $path, (cpu($with) - $from) / $requests);
}
done_testing();
