# tanist's ssh key on a stub host: its line in authorized_keys, and what the gate lets it run.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv;
use StubHost;
use IPC::Run ();
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $host  = StubHost->new;
my @PLACE = (ADDRESS => '10.0.0.11', ADDRESSES => '10.0.0.11 10.0.0.12', NODE_HOST => 'pg1', SSH_FROM => '10.0.0.12 10.0.0.11 10.0.0.12');
my $OTHER = "ssh-ed25519 OTHER operator\n";

sub setup
{
    my ($action, @more) = @_;
    my $r = $host->run('setup', ACTION => $action, @PLACE, @more);
    die "$action: $r->{text}\n" if $r->{status};
    return $r;
}
sub lines { return slurp_file($host->path('home/postgres/.ssh/authorized_keys')) }
sub gates { return glob $host->path('home/postgres/.tanist/gate-*') }

# Returns the exit code of a command that a client of ssh asks the gate for.
sub ask
{
    my ($command, $input) = @_;
    local $ENV{SSH_ORIGINAL_COMMAND} = $command;
    local $ENV{HOME}                 = $host->path('home/postgres');
    IPC::Run::run([ (gates())[0] . '/gate' ], \($input // ''), '>&', \my $said);
    return $? >> 8;
}

$host->add_cluster('primary');
setup('key', HOST => '');
$host->add('home/postgres/.ssh/authorized_keys' => "restrict ssh-ed25519 AAAA tanist\n$OTHER");
ok(setup('inspect')->{key_outdated}, 'the line of 0.6.0 is outdated');
setup('restrict');
like(lines(), qr/\A\Q$OTHER\Erestrict,from="10\.0\.0\.11,10\.0\.0\.12",command="[^"]*gate" ssh-ed25519 AAAA tanist\n\z/, 'it gets the hosts and the gate');
ok(!setup('inspect')->{key_outdated}, 'and is current');
ok(setup('inspect', SSH_FROM => '10.0.0.11')->{key_outdated}, 'until a host leaves');

# This stands in for ssh and sshd.
$host->add('forced' => "#!/bin/sh\nSSH_ORIGINAL_COMMAND=\$1 exec " . (gates())[0] . "/gate\n", 'etc/tanist/node.conf' => 'SSH=' . $host->path('forced') . "\n");
chmod 0755, $host->path('forced');
my $marker = $host->path('tmp/ran');
my $r      = $host->run('node', ACTION => 'check', SYSTEM_ID => '', SOURCES => "pg2:5432\npg3:5432", MONITOR => qq(user=tanist password='"\$(touch $marker)`\\'\\\\'));
is("$r->{status} $r->{role}", '0 primary', "node's actions pass, with any text in their input") or diag $r->{text};
unlike($r->{text}, qr/another version/, 'the scripts are the same');
$host->add('home/postgres/.tanist/' . (gates())[0] =~ s{.*/}{}r . '/node.d/fresh.sh' => "# a change\n");
like($host->run('node', ACTION => 'check', SYSTEM_ID => '')->{text}, qr/another version/, 'check names other scripts');
$host->add('etc/tanist/node.conf' => "START='touch $marker'\n");
$r = $host->run('node', ACTION => 'restart');
like("$r->{status} $r->{error}", qr/^77 .*may not set START/, "the operator's own commands are refused");

is(ask('true'), 0, 'the login test passes');
my $rsync = 'exec 9>.tanist-upgrade-1/lock && flock 9 && cd -P .tanist-upgrade-1/old/. && durably() { rsync "$@" && sync -f .; } && durably --server -r . .';
is(ask($_), 77, "refused: $_") for '', "touch $marker", "true; touch $marker", $rsync;
for my $input ("[ACTION]=\"\$(touch $marker)\" ", "[ACTION]=\"status\" ); touch $marker; ( ", "[ACTION]=\"status\" [NODE]=\"a\" [HOST]=\"a\" [PORT]=\"1\" [TIMELINE]=\"x\" ") {
    my $program = "touch $marker\ndeclare -A given=($input)\nend_with_caller; main";
    is(ask(q(exec bash -c 'REPLY=$(head -c ) . length($program) . q() && eval "$REPLY"'), $program), 77, "refused: the input $input");
}
ok(!-e $marker, 'none of this has run');

setup('restrict', SSH_SHELL => 'yes');
is(lines(), qq(${OTHER}restrict,from="10.0.0.11,10.0.0.12" ssh-ed25519 AAAA tanist\n), 'with hooks of the operator, only the hosts are limited');
setup('access');
setup('revoke', ADDRESSES => '');
is(lines() . join('', gates()), $OTHER, 'the line and the gate are taken back');
done_testing();
