# What a person sees in a terminal: tables that fit, --wide, --watch, events --follow, and top. Screens are read by a terminal emulator's
# simplest rules: the last page is what follows the last "home".
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($binary eventually_ok poll_until);
use IO::Pty;
use IPC::Run;
use Test::More;

my $c = TanistCluster->new(replicas => 1);
my $t = Tanist->new(cluster => $c);
$t->start;
eventually_ok(sub { (grep { $_->{readable} eq 't' } $t->console('SHOW NODES')) == 2 }, 'both nodes are readable');

# A command in a terminal of so many columns. {out} grows; {pty} takes keys.
sub in_terminal
{
    my ($columns, @args) = @_;
    my %r = (out => '', pty => IO::Pty->new);
    my $slave = $r{pty}->slave;
    # rows, columns, and the pixels that nobody knows
    ioctl $slave, 0x5414, pack('S4', 24, $columns, 0, 0) or die "TIOCSWINSZ: $!";
    $r{pid} = fork // die $!;
    if (!$r{pid}) {
        local $ENV{TERM} = 'xterm';
        delete $ENV{NO_COLOR};
        $r{pty}->make_slave_controlling_terminal;
        open STDIN, '<&', $slave or die $!;
        open STDOUT, '>&', $slave or die $!;
        open STDERR, '>&', $slave or die $!;
        exec $binary, @args, '-c', $t->conf_file or die $!;
    }
    close $slave;
    $r{pty}->blocking(0);
    return \%r;
}

sub more { my ($r) = @_; 1 while sysread $r->{pty}, $r->{out}, 65536, length $r->{out}; return $r->{out} }

sub text { my ($s) = @_; $s =~ s/\e\[[0-9;?]*[A-Za-z]//g; $s =~ s/\r//g; return $s }

sub ended
{
    my ($r, $name) = @_;
    my $rc;
    eventually_ok(sub { more($r); waitpid($r->{pid}, 1) == $r->{pid} and defined($rc = $?) }, $name);
    more($r);
    return $rc;
}

sub page { my ($r) = @_; more($r); return text((split /\e\[H/, $r->{out})[-1] // '') }

# ---- Tables ----

for my $what (qw(topology pools events status)) {
    my $r = in_terminal(80, $what);
    is(ended($r, "$what ends"), 0, 'well');
    my @long = grep { length > 80 } split /\n/, text($r->{out});
    is("@long", '', "$what fits 80 columns");
    like($r->{out}, qr/\e\[1m/, 'and has colours');
    unlike(($t->cli($what))[1], qr/\e/, 'but not in a pipe');
}
my $narrow = in_terminal(80, 'topology');
ended($narrow, 'topology');
like(text($narrow->{out}), qr/^with --wide: .*zone/m, 'what is left out is named');
my $wide = in_terminal(80, 'topology', '--wide');
ended($wide, 'topology --wide');
like(text($wide->{out}), qr/zone\s+weight/, 'and is there with --wide');
like(($t->cli('topology'))[1], qr/^cluster\s+node\s+host\s+port\s+role\s+state\s+timeline\s+replay_lsn\s+lag_bytes\s+zone\s+weight\s+readable\s+reason\s+server_version$/m,
    'a pipe gets them all');

# ---- Again and again ----

is(($t->cli('status', '--watch=none'))[0], 1, '--watch wants seconds');
my $watch = in_terminal(80, 'status', '--watch=1');
eventually_ok(sub { page($watch) =~ /^pg2 .*\bok\b/m }, 'status --watch shows the nodes');
is(($t->cli('drain', 'pg2'))[0], 0, 'drain');
eventually_ok(sub { page($watch) =~ /drained/ }, 'and shows what changed');
is(($t->cli('undrain', 'pg2'))[0], 0, 'undrain');

my $follow = in_terminal(200, 'events', '--follow');
eventually_ok(sub { text(more($follow)) =~ /daemon\.ready/ }, 'events --follow begins with what there is');
my $json = '';
my $lines = IPC::Run::start([ $binary, 'events', '--follow', '-f', 'json', '-c', $t->conf_file ], '>', \$json, IPC::Run::timeout($TestEnv::timeout));
eventually_ok(sub { $lines->pump_nb; $json =~ /daemon\.ready/ }, 'also as JSON');
$t->restart;
eventually_ok(sub { (() = text(more($follow)) =~ /daemon\.ready/g) == 2 }, 'and goes on with the next daemon');
eventually_ok(sub { $lines->pump_nb; (() = $json =~ /"event": "daemon\.ready"/g) == 2 }, 'as JSON, too');
poll_until(sub { $lines->pump_nb; $json =~ /\n\z/ });
is(scalar(grep { !/^\{.*\}$/ } split /\n/, $json), 0, 'an object on each line');
my @seen = $json =~ /"id": "?(\d+)/g;
is(scalar(grep { $seen[$_] <= $seen[ $_ - 1 ] } 1 .. $#seen), 0, 'none twice');
$lines->kill_kill;
eventually_ok(sub { page($watch) =~ /^pg2 .*\bok\b/m }, 'status --watch has found the new daemon');
for my $r ($watch, $follow) {
    syswrite $r->{pty}, "\cC";
    ended($r, 'Ctrl-C ends it');
}

# ---- The whole screen ----

is(($t->cli('top'))[0], 1, 'top without a terminal says what to do instead');
my $top = in_terminal(80, 'top', '--watch=1');
eventually_ok(sub { page($top) =~ /^pg1\s+primary\s+ok/m }, 'top shows the nodes');
my $client = $t->wire('app', parameters => { application_name => 'somebody' });
eventually_ok(sub { $client->value('SELECT 1') for 1 .. 50; page($top) =~ /^[1-9]\d* statements\/s/m }, 'and what goes on');
syswrite $top->{pty}, 'c';
eventually_ok(sub { page($top) =~ /somebody|^\s*\d+\s+app\s+app/m }, 'c: the clients');
syswrite $top->{pty}, 'e';
eventually_ok(sub { page($top) =~ /quorum\.safe/ }, 'e: the events');
is(join("\n", grep { length > 80 } split /\n/, page($top)), '', 'in 80 columns');
$client->query(qq{SELECT 1 AS "a\e]2;title\ab"});
syswrite $top->{pty}, 's';
eventually_ok(sub { page($top) =~ /\Qa\x1b]2;title\x07b\E/ }, 's: the statements, with their control characters escaped');
unlike($top->{out}, qr/\e\]|\a/, 'the escape sequence of a statement does not reach the terminal');
syswrite $top->{pty}, 'q';
is(ended($top, 'q ends it'), 0, 'well');
like($top->{out}, qr/\e\[\?1049l$/, 'and what was on the screen before is back');

done_testing();
