#!/usr/bin/perl
# How long SHOW ACTIVITY takes for many clients of three members, and what another client notices of it.
#
#   make bench-activity CLIENTS=10000
#
# Each client waits in a paused database with a statement of 600 bytes. A further client reads in another database, first while nobody
# looks, and then while the list is fetched once a second. The limit of open files must be above the number of clients.
# The logins take two minutes, because Perl computes SCRAM.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Bench qw(median);
use EtcdCluster;
use IPC::Run ();
use List::Util qw(max);
use Members;
use TanistCluster;
use TestEnv qw($binary poll_until);
use Test::More;
use Time::HiRes qw(sleep time);
use Wire;

my $clients = $ENV{BENCH_CLIENTS} || 10_000;
my $ROUNDS  = 10;

my $c = TanistCluster->new(replicas => 2, conf => 'log_statement = none');
my @t = Members::start(cluster => $c, etcd => EtcdCluster->new(members => 1),
    settings => { tanist => { max_client_conn => $clients }, 'pool *' => { query_wait_timeout => 0 } });
my @waiting = map { $t[ $_ % @t ]->wire } 1 .. $clients;
my $reader  = $t[0]->wire('postgres');
$_->console('PAUSE app') for @t;
$_->send_message('Q', Wire::cstr('SELECT ' . join(', ', map { "i.attribute$_ AS i_attribute$_" } 10 .. 28) . ' FROM invoice i WHERE id = 1')) for @waiting;
poll_until(sub { $clients == grep { $_->{statement} } $t[0]->console('SHOW ACTIVITY') });

# Returns the median, the 99th percentile and the longest of the reads' milliseconds.
sub read_for
{
    my ($seconds) = @_;
    my @ms;
    for (my $end = time + $seconds; (my $began = time) < $end; sleep 0.001) {
        $reader->value('SELECT 1');
        push @ms, 1000 * (time - $began);
    }
    @ms = sort { $a <=> $b } @ms;
    return sprintf 'median %.2f ms, 99th percentile %.2f ms, longest %.1f ms', median(@ms), $ms[ 0.99 * $#ms ], $ms[-1];
}

for my $way ([ 'tanist activity', sub { $t[0]->cli('activity') } ], [ '/api/v1/activity', sub { $t[0]{http}{ua}->get("http://127.0.0.1:$t[0]{http}{port}/api/v1/activity", { headers => { Authorization => "Bearer $Members::TOKEN" } }) } ]) {
    my @ms = map { my $began = time; $way->[1]->(); 1000 * (time - $began) } 1 .. $ROUNDS;
    diag(sprintf '%s with %d clients: median %d ms, longest %d ms', $way->[0], $clients, median(@ms), max(@ms));
}
diag('reads while nobody looks: ' . read_for($ROUNDS));
my $viewer = IPC::Run::start([ $binary, 'activity', '--watch=1', '-c', $t[0]->conf_file ], '>', '/dev/null');
diag('reads beside the list:    ' . read_for($ROUNDS));
$viewer->kill_kill;
is(($t[0]->cli('activity'))[2], '', 'no member was missing');
$_->close for @waiting, $reader;
$_->stop for @t;
done_testing();
