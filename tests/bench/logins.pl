#!/usr/bin/perl
# CPU of tanist for a login with SCRAM: without rules, and with a thousand in auth_hba_file, of which the last one applies. The aim is at
# most a tenth more. OLD names an older binary as the base, which the tests' user must be able to run. The daemons take turns within
# each round, so that other load meets all of them.
#
#   make bench-logins ROUNDS=7 COUNT=1000 OLD=/usr/bin/tanist
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Bench qw(cpu median);
use PostgreSQL::Test::Utils qw(append_to_file);
use Test::More;

my $rounds = $ENV{BENCH_ROUNDS} || 7;
my $count  = $ENV{BENCH_COUNT}  || 1000;
my $c = TanistCluster->new(replicas => 0);

# Options: program; rule, which is called with the number of each rule that must not match.
sub daemon
{
    my ($what, %o) = @_;
    my $t = Tanist->new(cluster => $c, program => $o{program},
        settings => { tanist => { workers => 1, log_level => 'info' }, 'cluster prod' => { check_interval => undef }, failover => { mode => 'manual' } });
    if ($o{rule}) {
        my $file = $t->dir . '/hba.conf';
        append_to_file($file, join '', map { "$_\n" } (map { $o{rule}->($_) } 1 .. 999), 'host all app,tanist 127.0.0.1/32 scram-sha-256');
        $t->set(auth => auth_hba_file => $file);
    }
    $t->start;
    $t->wait_ready(catalog => 'app');
    is($t->wire('app', user => 'other', fail_ok => 1)->{error}{C}, '28000', "$what: the rules apply") if $o{rule};
    return { what => $what, tanist => $t, us => [] };
}

sub measure
{
    my ($d) = @_;
    my $before = cpu($d->{tanist}->pid);
    $d->{tanist}->wire->terminate for 1 .. $count;
    push @{ $d->{us} }, (cpu($d->{tanist}->pid) - $before) * 1e6 / $count;
    return;
}

my @daemons = (
    $ENV{BENCH_OLD} ? daemon('the older binary', program => $ENV{BENCH_OLD}) : (),
    daemon('no rules'),
    daemon('1,000 rules by address', rule => sub { sprintf 'host all all 10.%d.%d.0/24 scram-sha-256', $_[0] / 256, $_[0] % 256 }),
    daemon('1,000 rules by user',    rule => sub { "host app user$_[0] 127.0.0.0/8 scram-sha-256" }));
measure($_) for (@daemons) x $rounds;
my $base = median(@{ $daemons[0]{us} });
for my $d (@daemons) {
    my $us = median(@{ $d->{us} });
    pass(sprintf '%-22s %6.1f us a login, ratio %.2f', $d->{what}, $us, $us / $base);
    $d->{tanist}->stop;
}
done_testing();
