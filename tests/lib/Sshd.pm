# A real sshd on a free port of the loopback, which lets in the test's own user with the keys of one file.
#
#   my $sshd = Sshd->new($key) or plan skip_all => $Sshd::missing;
#   local $ENV{PATH} = $sshd->bin . ":$ENV{PATH}";     # `ssh ANYBODY@127.0.0.1` now leads there, with $key
#   append_to_file($sshd->authorized_keys, ...);  append_to_file($sshd->known_hosts, ...)     # or $sshd->trust
package Sshd;

use strict;
use warnings;
use TestEnv qw($top poll_until);
use IO::Socket::INET ();
use IPC::Run ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;

our $missing;
my @running;

sub new
{
    my ($class, $key) = @_;
    my ($user, $shell) = (getpwuid $<)[ 0, 8 ];
    chomp(my $program = `$top/tests/tools/sshd 2>&1`);
    $missing = $? ? "no sshd: $program" : $shell =~ /nologin|false/ ? "$user has no shell" : !-x '/usr/bin/ssh' ? 'no ssh' : undef;
    return if $missing;
    my $dir = PostgreSQL::Test::Utils::tempdir_short();
    my $self = bless { dir => $dir, key => $key, port => PostgreSQL::Test::Cluster::get_free_port(), owner => $$ }, $class;
    system_or_bail(qw(ssh-keygen -q -t ed25519 -N), '', '-f', "$dir/host");
    append_to_file("$dir/sshd_config", <<"END");
ListenAddress 127.0.0.1:$self->{port}
HostKey $dir/host
AuthorizedKeysFile $dir/authorized_keys
PidFile none
StrictModes no
UsePAM no
PasswordAuthentication no
KexAlgorithms curve25519-sha256
SetEnv HOME=$dir
END
    my %helpers = (SshdSessionPath => "$program-session", SshdAuthPath => "$program-auth");
    append_to_file("$dir/sshd_config", "$_ $helpers{$_}\n") for grep { -x $helpers{$_} } sort keys %helpers;
    # ssh finds its files by the user's entry in /etc/passwd, which belongs to the machine.
    mkdir "$dir/bin";
    append_to_file("$dir/bin/ssh", "#!/bin/sh\nexec /usr/bin/ssh -F none -l $user -p $self->{port} -i $key -o IdentitiesOnly=yes "
            . "-o UserKnownHostsFile=$dir/known_hosts \"\$@\"\n");
    chmod 0755, "$dir/bin/ssh";
    $self->{process} = IPC::Run::start([ qw(setpriv --pdeathsig KILL), $program, '-D', '-f', "$dir/sshd_config", '-E', "$dir/log" ], '<', \undef);
    push @running, $self;
    poll_until(sub { IO::Socket::INET->new("127.0.0.1:$self->{port}") });
    return $self;
}

sub bin { my ($self) = @_; return "$self->{dir}/bin" }
sub port { my ($self) = @_; return $self->{port} }
sub authorized_keys { my ($self) = @_; return "$self->{dir}/authorized_keys" }
sub known_hosts { my ($self) = @_; return "$self->{dir}/known_hosts" }
sub logins { my ($self) = @_; return scalar(() = slurp_file("$self->{dir}/log") =~ /^Accepted publickey/mg) }

# Makes the key, and lets each side know the other.
sub trust
{
    my ($self) = @_;
    system_or_bail(qw(ssh-keygen -q -t ed25519 -N), '', '-f', $self->{key});
    append_to_file($self->authorized_keys, slurp_file("$self->{key}.pub"));
    append_to_file($self->known_hosts, "[127.0.0.1]:$self->{port} " . slurp_file("$self->{dir}/host.pub"));
    return;
}

# Ends the shared connections whose sockets are in that folder.
sub hang_up
{
    my ($self, $sockets) = @_;
    IPC::Run::run([ $self->bin . '/ssh', '-S', $_, qw(-O exit 127.0.0.1) ], '>&', \my $out) for glob "$sockets/ssh-*";
    return;
}

END {
    my $status = $?;
    $_->{process}->kill_kill for grep { $_->{owner} == $$ } @running;
    $? = $status;    ## no critic (RequireLocalizedPunctuationVars)
}

1;
