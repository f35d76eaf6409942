#!/usr/bin/perl
# CPU of tanist and of pgbouncer for 1000 transactions of pgbench. They take turns within each round, so that other load meets both.
#
#   make bench-cpu ROUNDS=5 SECONDS=3
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Bench qw(pgbench cpu median);
use TestEnv qw($top poll_until);
use IPC::Run ();
use PostgreSQL::Test::Utils qw(append_to_file);
use Test::More;

my $rounds  = $ENV{BENCH_ROUNDS}  || 5;
my $seconds = $ENV{BENCH_SECONDS} || 3;
my @loads = ([ 'select', qw(-S) ], [ 'select, extended', qw(-S -M extended) ], [ 'select, prepared', qw(-S -M prepared) ],
    ['TPC-B'], [ 'TPC-B, prepared', qw(-M prepared) ]);

my $c = TanistCluster->new(replicas => 2);
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1, log_level => 'info' }, 'cluster prod' => { check_interval => undef } });
$t->start;
pgbench($t, qw(-i -q -s 20));
$c->wait_catchup;

# Bench.pm asks a pooler for nothing but its address.
my $bouncer = Tanist->new(name => 'pgbouncer');
my $dir = $bouncer->dir;
# With a plain password here, pgbouncer would derive the SCRAM keys at every login, and that would outweigh the transactions.
append_to_file("$dir/users", '"app" "' . $c->sql('pg1', q{SELECT rolpassword FROM pg_authid WHERE rolname = 'app'}) . qq{"\n});
append_to_file("$dir/ini", join "\n", '[databases]', 'app = host=127.0.0.1 port=' . $c->node('pg1')->port, '[pgbouncer]', 'listen_addr = 127.0.0.1',
    'listen_port = ' . $bouncer->port, 'unix_socket_dir =', 'auth_type = scram-sha-256', "auth_file = $dir/users", "pidfile = $dir/pid",
    'pool_mode = transaction', "max_prepared_statements = 200\n");
my $cache = ($ENV{XDG_CACHE_HOME} // '/var/tmp') . '/tanist-servers-' . getpwuid $<;
IPC::Run::run([ "$top/tests/tools/real-pgbouncer", $cache ], '>', \my $command) or die "pgbouncer cannot be had\n";
my $run = IPC::Run::start([ qw(setpriv --pdeathsig KILL), split(' ', $command), "$dir/ini" ], '<', \undef, '>&', "$dir/log");
poll_until(sub { ($bouncer->psql('app', 'SELECT 1'))[0] == 0 });
my $bouncer_pid = 0 + PostgreSQL::Test::Utils::slurp_file("$dir/pid");
diag((PostgreSQL::Test::Utils::run_command([ split(' ', $command), '--version' ]))[0] =~ s/\n.*//sr);

sub ms_for_1000
{
    my ($pooler, $pid, @options) = @_;
    my $before = cpu($pid);
    my ($transactions) = pgbench($pooler, qw(-n -c 16 -j 2 -T), $seconds, @options) =~ /actually processed: (\d+)/;
    return (cpu($pid) - $before) * 1e6 / $transactions;
}

for my $load (@loads) {
    my ($name, @options) = @$load;
    my (@ours, @theirs);
    for (1 .. $rounds) {
        push @ours,   ms_for_1000($t,       $t->pid,      @options);
        push @theirs, ms_for_1000($bouncer, $bouncer_pid, @options);
    }
    pass(sprintf '%-17s tanist %6.1f ms, pgbouncer %6.1f ms, ratio %.2f', $name, median(@ours), median(@theirs), median(@ours) / median(@theirs));
}
$run->kill_kill;
done_testing();
