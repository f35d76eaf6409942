# Host names whose addresses a test changes, without root.
#
#   my $hosts = Hosts->new;
#   $hosts->set('db.test', '127.0.0.2', '127.0.0.3');     # or 'fail', or 'silent'
#   my $t = Tanist->new(cluster => $c, env => $hosts->env);
#   $hosts->wait_lookups('db.test', 2);                   # two more lookups have begun
package Hosts;

use strict;
use warnings;
use TestEnv qw($top poll_until);
use PostgreSQL::Test::Utils;

sub new
{
    my ($class) = @_;
    my $dir = PostgreSQL::Test::Utils::tempdir_short();
    my $library = "$ENV{TESTDIR}/hosts.so";
    system_or_bail('cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', $library, "$top/tests/lib/hosts.c", '-ldl');
    return bless { dir => $dir, library => $library }, $class;
}

sub env
{
    my ($self) = @_;
    my $asan = join ':', $ENV{ASAN_OPTIONS} // (), 'verify_asan_link_order=0';
    return { LD_PRELOAD => $self->{library}, TEST_HOSTS => $self->{dir}, ASAN_OPTIONS => $asan };
}

sub set
{
    my ($self, $name, @answer) = @_;
    my $file = "$self->{dir}/$name";
    append_to_file("$file.new", "@answer\n");
    rename "$file.new", $file or die "$file: $!\n";
    return;
}

sub wait_lookups
{
    my ($self, $name, $n) = @_;
    my $count = sub { -s "$self->{dir}/$name.lookups" // 0 };
    my $wanted = $count->() + $n;
    return poll_until(sub { $count->() >= $wanted });
}

# Until a lookup hangs. None follows it, so counting from now could miss the last one.
sub wait_silent
{
    my ($self, $name) = @_;
    return poll_until(sub { -e "$self->{dir}/$name.silent" });
}

1;
