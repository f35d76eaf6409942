# Hosts with Debian for a test. Loading this module starts the test again below tests/hosts/run, which describes them.
# The test then runs as root, so it cannot use TestEnv or the modules that need it.
#
#   my ($code, $output) = type('pg1', 'sudo tanist status');    # as the user admin, on a terminal
#   as_root('pg2', 'pg_dropcluster --stop 15 main');
#   power(off => 'pg1');
#   wait_until('pg2 is the primary', sub { sql('pg2', 'SELECT pg_is_in_recovery()') eq 'f' });
package Machines;

use strict;
use warnings;
use Cwd qw(abs_path);
use Exporter 'import';
use File::Basename qw(basename dirname);
use File::Path qw(make_path remove_tree);
use IPC::Run ();
use Pump qw(pump_if_running);
use JSON::PP qw(decode_json);
use Test::More ();
use Time::HiRes qw(sleep);

our @EXPORT_OK = qw(@hosts address as_root commands could_switch interrupt machine machines make_primary network plan_in power read_file sql status
    succeeds type wait_until wait_well append_to_file);
# The hosts with a server of the cluster. A test that adds or removes one changes this list.
our @hosts = qw(pg1 pg2 pg3);

my $top = abs_path(dirname(__FILE__) . '/../..');
if (!$ENV{HOSTS_SYSTEM} && !$^C) {
    exec "$top/tests/hosts/run", $^X, abs_path($0), @ARGV or die "tests/hosts/run: $!\n";
}
delete @ENV{ grep { /^PG(?!_)/ } keys %ENV };

# Seconds that one command or wait may take.
my $timeout = $ENV{PG_TEST_TIMEOUT_DEFAULT} // 300;
my $test_dir = "$top/tmp_check/" . basename($0, '.t');
my $logs = "$test_dir/tmp_check/log";
remove_tree($logs) if $ENV{HOSTS_SYSTEM};

sub address { my ($host) = @_; return $host =~ s/^pg/10.0.0.1/r }

sub read_file
{
    my ($file) = @_;
    open my $in, '<', $file or die "$file: $!\n";
    my $text = do { local $/ = undef; <$in> };
    close $in;
    return $text;
}

sub append_to_file
{
    my ($file, $text) = @_;
    open my $out, '>>', $file or die "$file: $!\n";
    print $out $text;
    close $out or die "$file: $!\n";
    return;
}

sub record { my ($text) = @_; make_path($logs); return append_to_file("$logs/terminal.log", $text) }

# Polls `$code` until it is true, and returns that value. Dies on a timeout.
sub wait_until
{
    my ($what, $code) = @_;
    my ($end, $value) = (time + $timeout);
    until ($value = $code->()) {
        die "# died: a wait timed out: $what\n" if time > $end;
        sleep 0.1;
    }
    return $value;
}

# Returns the output of a line of the shell without the last newline. Dies if the line fails.
sub as_root
{
    my ($host, $line, $input) = @_;
    IPC::Run::run([ 'machine', 'root', $host, $line ], \$input, \my $out, \my $err, IPC::Run::timeout($timeout));
    die "# died: on $host, $line: $out$err\n" if $?;
    return $out =~ s/\n\z//r;
}

# Runs statements as postgres on the host's own server.
sub sql
{
    my ($host, $text, $database) = @_;
    return as_root($host, 'runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 ' . ($database // 'postgres'), $text);
}

# Runs tests/hosts/machine.
sub machine
{
    my (@words) = @_;
    record(gmtime() . " machine @words\n");
    system('machine', @words) == 0 or die "# died: machine @words has failed\n";
    return;
}

# Does the same for several hosts at once. A boot ends only when the host's etcd has a majority.
sub machines
{
    my ($verb, @names) = @_;
    record(gmtime() . " machine $verb @names\n");
    my @runs = map { IPC::Run::start([ 'machine', $verb, $_ ]) } @names;
    $_->finish or die "# died: machine $verb has failed for one of @names\n" for @runs;
    return;
}

sub power   { my ($on_or_off,   $host) = @_; return machine($on_or_off,   $host) }
sub network { my ($cut_or_join, $host) = @_; return machine($cut_or_join, $host) }

# Types a command on the host's terminal, and returns its exit code and what the terminal showed. Questions get the `answer` (y) or the
# `password` (that of app). The function `watch` is called again and again with the output so far, and returns further keys.
sub type
{
    my ($host, $line, %o) = @_;
    my ($keys, $screen, $answered) = ('', '', 0);
    record(gmtime() . " $host\$ $line\n");
    my $session = IPC::Run::start([ 'machine', 'terminal', $host, $line ], '<', \$keys, '>&', \$screen);
    my $has_ended = sub {
        my $runs = pump_if_running($session);
        if (substr($screen, $answered) =~ m{(\[y/N\])|^Password[^\n]*: }m) {
            $keys .= ($1 ? $o{answer} // 'y' : $o{password} // 'app-secret') . "\n";
            $answered = length $screen;
        }
        $keys .= $o{watch}->($screen) if $o{watch};
        return !$runs;
    };
    eval { wait_until($line, $has_ended) } or die "$@$screen\n";
    $session->finish;
    my $code = $? >> 8;
    $screen =~ s/\r\n/\n/g;
    record($screen);
    return ($code, $screen);
}

# Types a command on which the rest of the test depends, and returns its output.
sub succeeds
{
    my ($host, $line) = @_;
    my ($code, $screen) = type($host, $line);
    Test::More::is($code, 0, "$host\$ $line") or die "$screen\n";
    return $screen;
}

# Types a command, and presses Ctrl-C when it has begun the step with that title. Returns the output.
sub interrupt
{
    my ($host, $line, $title) = @_;
    my $pressed = 0;
    my ($code, $screen) = type($host, $line, watch => sub { my ($shown) = @_; $shown =~ /^\[\d.*\Q$title/m && !$pressed++ ? "\cC" : '' });
    Test::More::ok($code != 0 && $pressed, "$line is interrupted at: $title") or die "$screen\n";
    return $screen;
}

# These two take a part of the manual, or a command's output.
sub commands { my ($text) = @_; return map { split /\n/ } $text =~ /^```sh\n(.*?)^```$/gms }

sub plan_in { my ($text) = @_; return $text =~ /^(Plan:\n.*?)\n\n/ms ? $1 =~ s/\d+ ?[MG]B/SIZE/gr : die "there is no plan in: $text\n" }

# Returns the tables of `tanist status` on that host, or nothing if clients cannot write there.
sub status
{
    my ($host) = @_;
    my $json = as_root($host, 'said=$(tanist status --format json) && echo "$said" || true');
    return $json ? decode_json($json) : undef;
}

# Waits until the tanists of these hosts see all replicas in the quorum, and each other. Returns the primary.
sub wait_well
{
    my (@tanists) = @_;
    my $is_well = sub {
        my $primary;
        for my $host (@tanists) {
            my $status = status($host) or return;
            my ($cluster) = @{ $status->{clusters} };
            return if !$cluster->{failover_possible} || !$cluster->{failover_safe} || $cluster->{writer} ne ($primary //= $cluster->{writer});
            return if @hosts - 1 != grep { $_->{role} eq 'replica' && $_->{state} eq 'ok' && $_->{readable} } @{ $status->{nodes} };
            return if @tanists > 1 && @tanists != grep { $_->{state} eq 'following' } @{ $status->{members} };
        }
        return sql($primary, q(SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum' AND state = 'streaming')) == @hosts - 1 && $primary;
    };
    return wait_until("the cluster is well for the tanists of @tanists", $is_well);
}

sub could_switch
{
    my ($to) = @_;
    return wait_until("$to can take over", sub { as_root($hosts[0], "tanist switchover --to $to --dry-run >&2 && echo yes || true") });
}

# Switches over to that host, unless it has the primary. The further arguments are the hosts with a tanist, by default all.
sub make_primary
{
    my ($host, @tanists) = @_;
    return if wait_well(@tanists ? @tanists : @hosts) eq $host;
    could_switch($host);
    return as_root($hosts[0], "tanist switchover --to $host --yes");
}

# The hosts end with the test, so their logs are copied. They get the owner of the tree, who may have come here by sudo.
sub keep_logs
{
    make_path($logs);
    for my $host (map { basename($_) } glob '/run/hosts/pg?') {
        my $of_host = "/run/hosts/$host/root/var/log";
        IPC::Run::run([ qw(journalctl --output=short-precise), "--directory=$of_host/journal" ], '>&', "$logs/$host-journal.log");
        IPC::Run::run([ 'machine', 'root', $host, 'timeout 10 tanist status' ], \undef, '>&', "$logs/$host-status.log");
        system('cp', $_, "$logs/$host-" . basename($_)) for glob "$of_host/postgresql/*.log";
    }
    return system('chown', '-R', "--reference=$top", $test_dir);
}

END {
    my $status = $?;
    keep_logs() if $ENV{HOSTS_SYSTEM};
    $? = $status;    ## no critic (RequireLocalizedPunctuationVars)
}

1;
