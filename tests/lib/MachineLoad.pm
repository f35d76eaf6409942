# pgbench beside the hosts of Machines.pm, with a record of its acknowledged commits. It needs the table `written` in the database app.
package MachineLoad;

use strict;
use warnings;
use Exporter 'import';
use File::Temp qw(tempdir);
use IPC::Run ();
use Machines qw(address append_to_file read_file sql wait_until);

our @EXPORT_OK = qw(acknowledged errors_of missing start_load start_pgbench stop_loads wait_commits);

# pgbench does not connect again after an error, so a loop does.
sub start_pgbench
{
    my ($script, @arguments) = @_;
    my $loop = 'while ((SECONDS < 1800)); do pgbench -n -T 1800 --random-seed=rand -f "$@"; sleep 0.2; done';
    return IPC::Run::start([ qw(unshare --pid --kill-child bash -c), $loop, 'load', $script, @arguments ], \undef, '>&', "$script.log");
}

# Starts pgbench through the tanist of a host, or another `port`, with further `options`. A client notes the number of a row in a file once its commit is acknowledged.
sub start_load
{
    my ($host, %o) = @_;
    my $dir = tempdir(DIR => '/run');
    append_to_file("$dir/acknowledged", '');
    append_to_file("$dir/script", <<"END");
\\set id random(1, 9000000000000000000)
INSERT INTO written VALUES (:id);
\\shell echo :id >>$dir/acknowledged
END
    my $uri = 'postgresql://app:app-secret@' . address($host) . ':' . ($o{port} // 6432) . '/app?sslmode=require&connect_timeout=5';
    return { process => start_pgbench("$dir/script", qw(-c 4 -j 4 -R), $o{rate} // 200, @{ $o{options} // [] }, $uri), dir => $dir, host => $host, rate => $o{rate} // 200 };
}

sub acknowledged { my (@loads) = @_; return map { read_file("$_->{dir}/acknowledged") =~ /^(\d+)\n/mg } @loads }

# Returns all that pgbench has printed besides its version and seed.
sub errors_of { my ($load) = @_; return read_file("$load->{dir}/script.log") =~ s/^pgbench(?: \(|: setting random seed).*\n//mgr }

sub wait_commits
{
    my (@loads) = @_;
    my %before = map { $_->{dir} => scalar acknowledged($_) } @loads;
    for my $load (@loads) {
        wait_until("commits through $load->{host}", sub { acknowledged($load) >= $before{ $load->{dir} } + $load->{rate} });
    }
    return 1;
}

# Returns how many of the rows with these numbers the host's server lacks.
sub missing
{
    my ($host, @ids) = @_;
    my $list = join ',', @ids;
    return sql($host, "SELECT count(*) FROM (SELECT unnest('{$list}'::bigint[]) EXCEPT TABLE written) lost", 'app');
}

sub stop_loads
{
    my (@loads) = @_;
    $_->{process}->signal('KILL') for @loads;
    $_->{process}->finish for @loads;
    return;
}

1;
