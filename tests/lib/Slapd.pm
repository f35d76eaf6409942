# Debian's LDAP server on a free port of the loopback, with a user for each name.
#
#   my $ldap = Slapd->new(alice => 'alice-ldap', bob => [ 'one', 'another' ]) or plan skip_all => $Slapd::missing;
#   "host all alice 127.0.0.1/32 " . $ldap->hba_method       # a line of pg_hba.conf
#   $ldap->set(alice => 'new');                              # other passwords; undef removes the user
#   $ldap->binds;                                            # how many passwords it has judged
package Slapd;

use strict;
use warnings;
use TestEnv qw(poll_until);
use IO::Socket::INET ();
use IPC::Run ();
use MIME::Base64 qw(encode_base64);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;

our $missing;
my $program = '/usr/sbin/slapd';
my $suffix = 'dc=example,dc=com';
my @running;

# Returns true if the PostgreSQL under test was built with LDAP. Some builds of conda-forge were not.
sub server_has_ldap { return scalar(`\Q$TestEnv::server_bindir\E/pg_config --configure` =~ /--with-ldap/) }

sub new
{
    my ($class, %users) = @_;
    $missing = -x $program ? undef : "no slapd: run 'make deps'";
    $missing //= 'this server was built without LDAP' unless server_has_ldap();
    return if $missing;
    my $dir = PostgreSQL::Test::Utils::tempdir_short();
    my $self = bless { dir => $dir, port => PostgreSQL::Test::Cluster::get_free_port(), owner => $$ }, $class;
    mkdir $_ for "$dir/data", "$dir/data/$suffix";
    # The backend ldif reads an entry's file at each request, so set() needs no client program.
    append_to_file("$dir/slapd.conf", "include /etc/ldap/schema/core.schema\ndatabase ldif\nsuffix \"$suffix\"\ndirectory $dir/data\n");
    append_to_file("$dir/data/$suffix.ldif", "dn: $suffix\nobjectClass: dcObject\nobjectClass: organization\ndc: example\no: example\n");
    $self->set(%users);
    $self->{process} = IPC::Run::start([ qw(setpriv --pdeathsig KILL), $program, '-d', 'stats', '-f', "$dir/slapd.conf", '-h', "ldap://127.0.0.1:$self->{port}" ],
        '<', '/dev/null', '>&', "$dir/log");
    push @running, $self;
    poll_until(sub { IO::Socket::INET->new("127.0.0.1:$self->{port}") });
    return $self;
}

# Names are in lower case. A user has one password, or a list of them that are all valid.
sub set
{
    my ($self, %users) = @_;
    for my $name (keys %users) {
        my ($file, $passwords) = ("$self->{dir}/data/$suffix/cn=$name.ldif", $users{$name});
        unlink $file;
        next unless defined $passwords;
        append_to_file($file, join '', "dn: cn=$name\nobjectClass: person\ncn: $name\nsn: $name\n",
            map { 'userPassword:: ' . encode_base64($_, '') . "\n" } ref $passwords ? @$passwords : $passwords);
    }
    return;
}

sub port { my ($self) = @_; return $self->{port} }
sub hba_method { my ($self) = @_; return qq(ldap ldapserver=127.0.0.1 ldapport=$self->{port} ldapprefix="cn=" ldapsuffix=",$suffix") }
sub pid { my ($self) = @_; return $self->{process}{KIDS}[0]{PID} }

# The open connections, also those that a suspended slapd has not accepted.
sub connections
{
    my ($self) = @_;
    my $port = sprintf '%04X', $self->{port};
    # No anchor: with ^ and /m, Perl's time grows with the square of the machine's sockets.
    my %from = map { $_ => 1 } slurp_file('/proc/net/tcp') =~ /: ([0-9A-F]{8}:[0-9A-F]{4}) 0100007F:$port 01 /g;
    return scalar keys %from;
}

sub binds { my ($self) = @_; return scalar(() = slurp_file("$self->{dir}/log") =~ / BIND dn=".*" method=/g) }

END {
    my $status = $?;
    $_->{process}->kill_kill for grep { $_->{owner} == $$ } @running;
    $? = $status;    ## no critic (RequireLocalizedPunctuationVars)
}

1;
