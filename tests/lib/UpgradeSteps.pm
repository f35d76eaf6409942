# One Debian cluster on this machine, on which single steps of a major upgrade run: from the installed version to the same one.
#
#   my $u = UpgradeSteps->new('wal_log_hints = on');
#   my ($ok, $output) = $u->step('begin');
package UpgradeSteps;

use strict;
use warnings;
use IPC::Run ();
use TestEnv qw($top);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my ($bin, $major) = `PG_CONFIG= $top/contrib/demo/pg-bindir` =~ m{^(/usr/lib/postgresql/(\d+)/bin)$};
my $user = getpwuid $<;
my @dirs;

END {
    local $? = 0;
    system("$bin/pg_ctl", qw(stop -s -m immediate -D), $_) for grep { -e "$_/postmaster.pid" } map { ("$_/old", "$_/new") } @dirs;
}

sub major { return $major // plan skip_all => "needs Debian's PostgreSQL" }

# Starts the old cluster with those lines of configuration, and leaves the host as a rehearsal does.
sub new
{
    my ($class, @settings) = @_;
    my ($dir, $port) = (PostgreSQL::Test::Utils::tempdir_short(), PostgreSQL::Test::Cluster::get_free_port());
    my $state = "$dir/.tanist-upgrade-$port";
    push @dirs, $dir;
    local $ENV{PG_CLUSTER_CONF_ROOT} = "$dir/etc";
    mkdir $_ for "$dir/etc", "$dir/conf", $state;
    system_or_bail('pg_createcluster', major(), 'main', '-d', "$dir/old", '-p', $port, '-s', $dir, '-l', "$dir/old.log", '--locale=C',
        qw(--createclusterconf=/dev/null -o ssl=off -o fsync=off -o shared_buffers=8MB -- -N));
    system_or_bail("$bin/initdb", qw(-N -A trust --locale=C -D), "$dir/new");
    append_to_file($_, join "\n", @settings, '') for "$dir/etc/$major/main/postgresql.conf", "$dir/conf/postgresql.conf.tanist-hidden";
    system_or_bail('pg_ctlcluster', $major, qw(main start));
    my %files = (stage => 'prepared', superuser => $user, trust => 'local all all trust',
        places => "old_major=$major new_major=$major old_data=$dir/old new_data=$dir/new new_conf=$dir/conf new_wal= cluster_name=main spaces=()");
    append_to_file("$state/$_", "$files{$_}\n") for keys %files;
    return bless { dir => $dir, port => $port, state => $state }, $class;
}

sub sql
{
    my ($self, $text) = @_;
    return (run_command([ "$bin/psql", '-XAtq', '-h', $self->{dir}, '-p', $self->{port}, '-U', $user, '-d', 'postgres', '-c', $text ]))[0];
}

# Runs a step with further lines of facts. Returns whether it has succeeded, and its output.
sub step
{
    my ($self, $name, @facts) = @_;
    local @ENV{qw(HOME PG_CLUSTER_CONF_ROOT)} = ($self->{dir}, "$self->{dir}/etc");
    local @ENV{ map {"TANIST_$_"} qw(ACTION CONF_FILE OWNER PORT TEXT) } =
      ('upgrade', "$self->{dir}/tanist.conf", $user, $self->{port}, join "\n", "step $name", "version $major", @facts);
    my $ok = IPC::Run::run(["$top/contrib/hooks/setup"], '<', \undef, '>&', \my $output);
    note "$name: $output";
    return ($ok, $output);
}

# Takes the place of the step start_primary, which needs two versions.
sub start_new
{
    my ($self) = @_;
    my $dir = $self->{dir};
    return system_or_bail("$bin/pg_ctl", qw(start -s -D), "$dir/new", '-l', "$dir/new.log", '-o',
        "-p $self->{port} -k $dir -c listen_addresses= -c config_file=$dir/conf/postgresql.conf.tanist-hidden");
}

1;
