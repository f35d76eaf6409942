# What the benches of tests/bench share: pgbench through a daemon, and CPU of processes.
package Bench;

use strict;
use warnings;
use Exporter 'import';
use List::Util qw(sum0);
use TestEnv qw($top poll_until);
use POSIX ();
use PostgreSQL::Test::Utils;

our @EXPORT_OK = qw(pgbench cpu server_cpu server_pids script median student_t mean_interval ratio_text pgbouncer_command start_pgbouncer);

# Its output.
sub pgbench
{
    my ($t, @args) = @_;
    local @ENV{qw(PGHOST PGPORT PGUSER PGPASSWORD PGSSLMODE)} = ($t->host, $t->port, 'app', 'app-secret', 'disable');
    my ($out, $err) = ('', '');
    IPC::Run::run([ 'pgbench', @args, 'app' ], '<', \'', '>', \$out, '2>', \$err) or die $err;
    return $out;
}

# Seconds on a CPU of some processes with all their threads.
sub cpu
{
    return sum0(map { my $f = PostgreSQL::Test::Utils::slurp_file($_); (split / /, $f)[0] } map { glob "/proc/$_/task/*/schedstat" } @_) / 1e9;
}

# The processes of PostgreSQL nodes, as they are now.
sub server_pids
{
    return map {
        my ($pid) = PostgreSQL::Test::Utils::slurp_file($_->data_dir . '/postmaster.pid') =~ /^(\d+)/;
        ($pid, split ' ', PostgreSQL::Test::Utils::slurp_file("/proc/$pid/task/$pid/children"));
    } @_;
}

# Seconds of CPU of some nodes. A backend that has ended counts among the children of its postmaster.
sub server_cpu
{
    my @nodes = @_;
    my $ticks = sum0(map { (split ' ', slurp_file('/proc/' . (server_pids($_))[0] . '/stat') =~ s/.*\) //sr)[ 13, 14 ] } @nodes);
    return $ticks / POSIX::sysconf(POSIX::_SC_CLK_TCK()) + sum0(map { eval { (split ' ', slurp_file("/proc/$_/schedstat"))[0] / 1e9 } // 0 } server_pids(@nodes));
}

# Arguments for pgbench.
sub script
{
    my ($t, $name, $sql) = @_;
    my $file = $t->dir . "/$name.sql";
    PostgreSQL::Test::Utils::append_to_file($file, $sql);
    chmod 0644, $file;
    return ('-f', $file);
}

# Approximates the factor of a 95 % interval for these degrees of freedom.
sub student_t { my ($df) = @_; return 1.96 + 2.4 / $df + 3 / $df**2 + 5.3 / $df**4 }

# Returns the geometric mean of two or more ratios, and the bounds of its 95 % interval.
sub mean_interval
{
    my @ratios = @_;
    my @logs = map { log } @ratios;
    my ($mean, $df) = (sum0(@logs) / @logs, @logs - 1);
    my $error = student_t($df) * sqrt(sum0(map { ($_ - $mean)**2 } @logs) / $df / @logs);
    return map { exp } $mean, $mean - $error, $mean + $error;
}

# Compares two lists of runs, round by round. The code returns the figure of a run.
sub ratio_text
{
    my ($runs, $base, $figure) = @_;
    my @ratios = map { $figure->($runs->[$_]) / $figure->($base->[$_]) } 0 .. $#$runs;
    return @ratios > 1 ? sprintf('%.2f (%.2f-%.2f)', mean_interval(@ratios)) : sprintf '%.2f', @ratios;
}

sub _find_pgbouncer
{
    my $cache = ($ENV{XDG_CACHE_HOME} // '/var/tmp') . '/tanist-servers-' . getpwuid $<;
    IPC::Run::run([ "$top/tests/tools/real-pgbouncer", $cache, 'testing' ], '>', \my $command) or die "pgbouncer cannot be had; name one with PGBOUNCER\n";
    return $command;
}

sub pgbouncer_command { return split ' ', $ENV{BENCH_PGBOUNCER} ||= _find_pgbouncer() }

# Starts pgbouncer in front of a port of the primary, and returns its harness. $t, a Tanist that does not run, lends its address and
# its folder, where the file `pid` appears. With auth_query, pgbouncer reads the role `other` at each login, as tanist does.
sub start_pgbouncer
{
    my ($c, $t, $server_port, %o) = @_;
    my $dir = $t->dir;
    unlink map { "$dir/$_" } qw(pid users ini);
    # With a plain password here, pgbouncer would derive the SCRAM keys at every login.
    append_to_file("$dir/users", sprintf qq{"%s" "%s"\n}, $_, $c->sql('pg1', "SELECT rolpassword FROM pg_authid WHERE rolname = '$_'"))
        for 'app', $o{auth_query} ? () : 'other';
    append_to_file("$dir/users", qq{"tanist" "tanist-secret"\n});
    append_to_file("$dir/ini", sprintf <<"INI", $server_port, $t->port);
[databases]
* = host=127.0.0.1 port=%d
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
pidfile = $dir/pid
auth_type = scram-sha-256
auth_file = $dir/users
pool_mode = transaction
default_pool_size = 20
max_prepared_statements = 200
max_client_conn = 4000
log_connections = 0
log_disconnections = 0
log_stats = 0
INI
    append_to_file("$dir/ini", "auth_user = tanist\n") if $o{auth_query};
    # Like tanist, it has a session of its own (TestEnv::own_session).
    my $run = IPC::Run::start([ qw(setsid setpriv --pdeathsig KILL), pgbouncer_command(), "$dir/ini" ], '<', \undef, '>&', $t->log_file);
    poll_until(sub { ($t->psql('app', 'SELECT 1'))[0] == 0 });
    return $run;
}

sub median { my @s = sort { $a <=> $b } @_; return $s[ $#s / 2 ] }

1;
