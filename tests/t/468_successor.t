# `tanist restart`: which file the new process runs, and what the old one does when the new one dies or stops.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($binary eventually_ok poll_until);
use Wire;
use Cwd qw(abs_path);
use File::Copy qw(cp);
use IO::Socket::UNIX;
use PostgreSQL::Test::Utils qw(slurp_file);
use Socket qw(SOCK_DGRAM SOL_SOCKET SO_PEERCRED);
use Test::More;

my $c      = TanistCluster->new(replicas => 0);
# An old process must never end merely because stop_timeout has passed.
my $t      = Tanist->new(cluster => $c, settings => { tanist => { stop_timeout => '600s' } });
my $dir    = abs_path($t->dir);
my $notify = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Local => "$dir/notify") or die "$dir/notify: $!\n";
$notify->blocking(0);
$t->{env} = { NOTIFY_SOCKET => "$dir/notify" };

# Waits until systemd is told of another main process, and returns its pid.
sub main_pid
{
    return poll_until(sub { defined $notify->recv(my $message, 4096) or return; return $message =~ /^MAINPID=(\d+)/ && $1 });
}

sub has_ended { my ($pid) = @_; return (eval { slurp_file("/proc/$pid/stat") } // ') Z') =~ /\) Z/ }

my $new;
END { kill KILL => $new if $new && !has_ended($new) }

sub restart
{
    is(($t->cli('restart'))[0], 0, 'tanist restart');
    return $new = main_pid();
}

sub client_that_stays
{
    my $w = $t->wire;
    $w->query('CREATE TEMP TABLE mine AS SELECT 8 AS a');
    return $w;
}

subtest 'the new process dies' => sub {
    $t->start;
    my ($old, $stays) = ($t->pid, client_that_stays());
    kill KILL => restart();
    is($t->wait_exit, 1 << 8, 'the old process ends with a failure');
    is(main_pid(), $old, 'after it has named itself to systemd');
    is(Wire::fields($stays->read_message->[1])->{C}, '57P01', 'its client is told');
    ok($t->find_event('takeover.lost'), 'the log says why');
};

subtest 'the new process is stopped' => sub {
    my $mark = $t->log_offset;
    $t->start;
    my $stays = client_that_stays();
    $stays->query('BEGIN');
    kill TERM => restart();
    $t->wait_for_event('daemon.leaving', $mark);
    is($stays->query('COMMIT')->{tags}[0], 'COMMIT', 'a transaction in the old process ends well');
    $stays->terminate;
    is($t->wait_exit, 0, 'the old process ends without a failure');
    eventually_ok(sub { has_ended($new) }, 'the new process ends');
};

subtest 'the new process is stopped at once' => sub {
    $t->start;
    my $stays = client_that_stays();
    kill INT => restart();
    is($t->wait_exit, 0, 'the old process ends with it, without a failure');
    eventually_ok(sub { has_ended($new) }, 'the new process ends');
};

for my $version (1, 2) {
    mkdir "$dir/v$version"                  or die "mkdir: $!\n";
    cp($binary, "$dir/v$version/tanist") or die "cp: $!\n";
}
sub link_to { my ($version) = @_; unlink "$dir/current"; symlink $version, "$dir/current" or die "symlink: $!\n"; return }

# The daemon starts in $dir.
for my $program ("$dir/current/tanist", 'current/tanist', 'tanist') {
    subtest 'a symbolic link is turned: ' . ($program =~ s/\Q$dir\E/\/.../r) => sub {
        plan skip_all => 'a wrapper hides the binary' if $ENV{TANIST_WRAPPER};
        local $t->{program} = $program;
        local $ENV{PATH} = "$dir/current:$ENV{PATH}";
        link_to('v1');
        $t->start;
        link_to('v2');
        is(readlink('/proc/' . restart() . '/exe'), "$dir/v2/tanist", 'the new process runs the file that the link leads to now');
        is($t->wait_exit, 0, 'the old process ends');
        my $control = IO::Socket::UNIX->new(Peer => $t->dir . '/.s.PGSQL.' . $t->port) or die "the control socket: $!\n";
        is(unpack('i', getsockopt($control, SOL_SOCKET, SO_PEERCRED)), $new, 'the control socket names the new process');
        close $control;
        is(($t->cli('stop', '--yes'))[0], 0, 'tanist stop');
        ok(has_ended($new), 'returns when the new process has ended');
    };
}
done_testing();
