# A user without the right to the control socket is told so, and never that the daemon is not running.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use PostgreSQL::Test::Utils;
use Test::More;

my $t = Tanist->new(cluster => TanistCluster->new(replicas => 0));
$t->start;
my $home = PostgreSQL::Test::Utils::tempdir_short();
local @ENV{qw(HOME XDG_STATE_HOME)} = ($home, $home);
append_to_file("$home/named.conf",   $t->conf_text);
append_to_file("$home/default.conf", $t->conf_text =~ s/^state_dir .*\n//mr);
append_to_file("$home/secret.conf",  $t->conf_text);
chmod 0, "$home/secret.conf";

# Tests have one user, so the owner is locked out of the daemon's folder.
chmod 0, $t->dir;
my %said = map { $_ => [ $t->cli('status', '-c', "$home/$_.conf") ] } qw(named default secret);
chmod 0700, $t->dir;

# systemd's StateDirectory is open to all, so that only the socket's own mode keeps a user out.
my $socket = $t->dir . '/.s.PGSQL.' . $t->port;
chmod 0, $socket or die "$socket: $!\n";
$said{socket} = [ $t->cli('status', '-c', "$home/default.conf") ];
chmod 0600, $socket;

for ([ named => 'the file names state_dir' ], [ default => 'this user has another default state_dir' ], [ socket => 'only the socket is closed' ]) {
    my ($rc, undef, $err) = @{ $said{ $_->[0] } };
    is($rc, 4, "$_->[1]: refused");
    like($err, qr/no right to the control socket: state_dir \Q$t->{dir}\E .* or as root/, 'with the folder, and what to do');
}
like($said{secret}[2], qr/or as root/, 'the file cannot be read: what to do');
unlike($said{$_}[2], qr/not running/, "$_: no false claim") for sort keys %said;

$t->stop;
is(($t->cli('status', '-c', "$home/default.conf"))[0], 3, 'a daemon that has stopped is not running');
done_testing();
