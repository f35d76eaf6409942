# A Debian host in a scratch folder, on which the scripts node, rejoin and setup run with the programs of tests/lib/stub-program.
#
#   my $host = StubHost->new;
#   $host->add_cluster('primary');                  # 15/main; or 'replica', 'crashed', 'stopped', 'unused'
#   my $r = $host->run('node', ACTION => 'stop');   # TANIST_ variables; $r->{status}, $r->{text}, and the last value of each key
#   $host->save('name'); $host->restore('name');    # files and running servers
#
# The scripts are copies in which the system's paths lead into that folder, and in which STUB_UID stands for EUID. setup so runs as root.
package StubHost;

use strict;
use warnings;
use TestEnv qw($top poll_until);
use Cwd qw(abs_path);
use File::Basename qw(dirname);
use File::Find ();
use File::Path qw(make_path);
use POSIX ();
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);

# A program fails with the lowest status that is not one of its answers. That is 1, but for these. 126 stands for a start that has failed.
my %FAILURE = ((map { $_ => 2 } qw(awk grep psql)),
    map { $_ => 126 } qw(bash cmp getent id mountpoint node openssl pg_isready pg_waldump postgres runuser ssh sudo systemctl timeout));

sub _must { return system(@_) == 0 || die "@_ has failed\n" }

sub new
{
    my ($class) = @_;
    my $dir = abs_path(PostgreSQL::Test::Utils::tempdir_short());
    # setup finds a server by its port among all processes of the user, so no other may have this one.
    my $self = bless { dir => $dir, root => "$dir/root", port => 100_000 + $$ }, $class;
    make_path("$dir/bin", "$dir/hooks/node.d", "$dir/hooks/setup.d");
    my ($programs) = slurp_file("$top/tests/lib/stub-program") =~ /^case \$program in\n(.*)/ms;
    symlink "$top/tests/lib/stub-program", "$dir/bin/$_" for map { split / \| / } $programs =~ /^([\w| -]+)\)/mg;
    for my $file (grep { -f } glob "$top/contrib/hooks/{*,*.d/*}") {
        my $copy = $file =~ s{.*/contrib/hooks}{$dir/hooks}r;
        my $text = slurp_file($file) =~ s{(?<![\w\}])(?=/(?:etc|var|run|usr/lib|proc/net|dev/tcp)/|/usr/pgsql)}{$self->{root}}gr;
        append_to_file($copy, $text =~ s/\bEUID\b/STUB_UID/gr);
        chmod 0755, $copy;
    }
    append_to_file("$dir/tanist.conf", "# the package's tanist.conf\n");
    append_to_file("$dir/trace", qq(set -T; export CALL_SITE; trap 'CALL_SITE="\${FUNCNAME[*]-}\t\$BASH_COMMAND"' DEBUG\n));
    $self->clear;
    return $self;
}

sub _environment
{
    my ($self, $user) = @_;
    return (PATH => "$self->{dir}/bin:/usr/bin:/bin", HOME => "$self->{root}/home/$user", TMPDIR => "$self->{root}/tmp", STUB_ROOT => $self->{root},
        STUB_PROGRAMS => "$self->{dir}/bin", STUB_LIFE => "$self->{dir}/life", STUB_PORT => $self->{port}, STUB_USER => $user,
        STUB_UID => $user eq 'root' ? 0 : $>, STUB_OWN_UID => $>);
}

# Ends the servers, and removes the files.
sub _wipe
{
    my ($self) = @_;
    close $self->{life} if $self->{life};
    # The pipe opens for writing as long as a server reads it.
    poll_until(sub { !sysopen my $probe, "$self->{dir}/life", POSIX::O_WRONLY() | POSIX::O_NONBLOCK() });
    unlink "$self->{dir}/life";
    POSIX::mkfifo("$self->{dir}/life", 0600) or die "mkfifo: $!\n";
    open $self->{life}, '+<', "$self->{dir}/life" or die "life: $!\n";
    return _must('rm', '-rf', $self->{root});
}

# A host with the packages, and no cluster.
sub clear
{
    my ($self) = @_;
    $self->_wipe;
    make_path(map { "$self->{root}/$_" } qw(tmp fails run/systemd/system proc/net home/postgres etc/sudoers.d etc/postgresql var/lib/postgresql),
        map { "usr/lib/postgresql/$_" } 15, 18);
    symlink "$self->{dir}/bin", "$self->{root}/usr/lib/postgresql/$_/bin" for 15, 18;
    $self->add('etc/ssh/ssh_host_ed25519_key.pub' => "ssh-ed25519 HOST root\n", 'etc/tanist/tanist.conf' => "# the package's tanist.conf\n",
        'proc/net/tcp' => '', 'proc/net/tcp6' => '');
    return;
}

# Returns the path of a file of the host. DATA and CONF stand for the folders of the cluster 15/main.
sub path
{
    my ($self, $name) = @_;
    return "$self->{root}/" . $name =~ s{^DATA}{var/lib/postgresql/15/main}r =~ s{^CONF}{etc/postgresql/15/main}r;
}

# Appends texts to files.
sub add
{
    my ($self, %texts) = @_;
    for my $name (keys %texts) {
        make_path(dirname($self->path($name)));
        append_to_file($self->path($name), $texts{$name});
    }
    return;
}

sub _stub { my ($self, @command) = @_; local %ENV = $self->_environment('postgres'); return _must(@command) }

# The cluster belongs to the primary that the stubs of psql describe, which has left timeline 1 just after the cluster's checkpoint.
sub add_cluster
{
    my ($self, $state) = @_;
    $self->_stub(qw(pg_createcluster 15 main));
    return if $state eq 'unused';
    $self->add('DATA/global/pg_control' => "Database system identifier: 700\n" . ($state eq 'crashed' ? "Database cluster state: in production\n" : ''),
        'DATA/base/5/16384' => "rows of the node\n", 'DATA/server.key' => "the node's key\n", 'DATA/pg_wal/000000010000000000000002' => "older WAL\n",
        'DATA/postgresql.auto.conf' => "work_mem = '5MB'\n", $state eq 'replica' ? ('DATA/standby.signal' => '') : ());
    $self->_stub(qw(pg_ctlcluster 15 main start)) if $state =~ /^(?:primary|replica)$/;
    return;
}

sub save
{
    my ($self, $name) = @_;
    return _must('rm', '-rf', "$self->{dir}/saved-$name") && _must('cp', '-a', $self->{root}, "$self->{dir}/saved-$name");
}

sub restore
{
    my ($self, $name) = @_;
    $self->_wipe;
    _must('cp', '-a', "$self->{dir}/saved-$name", $self->{root});
    $self->_stub(qw(pg_ctl resume -D), dirname($_)) for glob "$self->{root}/var/lib/postgresql/*/*/postmaster.pid";
    return;
}

# Returns the text of each file, the target of each link, and a slash for each folder. Logs, locks and what differs by chance are left out.
sub files
{
    my ($self) = @_;
    my %files;
    my $note = sub {
        return if /(?:\.log|\/lock)$/;
        my $text = -l ? '-> ' . readlink : -d _ ? '/' : /postmaster\.pid$/ ? 'a pid' : slurp_file($_);
        my $name = substr $_, length $self->{root};
        s/(?<=tanist-old\.)[\dT.]+|(?<=former-)\w{6}//g for $name, $text;
        $files{$name} = $text;
    };
    File::Find::find({ no_chdir => 1, wanted => $note }, $self->{root});
    return \%files;
}

sub _execute
{
    my ($self, $script, $variables, %more) = @_;
    my %given = (HOST => '127.0.0.1', PORT => $self->{port}, $script eq 'setup'
        ? (CONF_FILE => $self->path('etc/tanist/tanist.conf'), OWNER => 'tanist', SSH_FROM => '10.0.0.11')
        : (NODE => 'pg1', NEW_HOST => 'pg2', NEW_PORT => 5432, SYSTEM_ID => 700, SLOT => 'tanist_pg1', MONITOR => 'user=tanist password=secret'), %$variables);
    my @config = grep { -e } $self->path("etc/tanist/$script.conf");
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        local %ENV = ($self->_environment($script eq 'setup' ? 'root' : 'postgres'), (map { ("TANIST_$_" => $given{$_}) } keys %given), %more);
        # A script may signal its own process group.
        POSIX::setsid();
        POSIX::dup2(POSIX::open('/dev/null'), 0);
        POSIX::dup2(POSIX::creat("$self->{dir}/output$_", oct 600), $_) for 1, 2;
        exec "$self->{dir}/hooks/$script", @config or POSIX::_exit(127);
    }
    waitpid $pid, 0;
    my $status = $? & 127 ? 128 + ($? & 127) : $? >> 8;
    my ($out, $err) = map { slurp_file("$self->{dir}/output$_") } 1, 2;
    return { $out =~ /^tanist: (\w+)=(.*)$/mg, status => $status, text => "$out$err" };
}

sub run { my ($self, $script, %variables) = @_; return $self->_execute($script, \%variables) }

# Runs the script with failed_calls.c. Without $call, the result's `calls` lists them: each has `what`, a program or ">" for a write, `functions`
# from the innermost on, and `command`. With one of these as $call, that one fails; `reached` says whether the script has come to it.
sub run_traced
{
    my ($self, $call, $script, %variables) = @_;
    my ($library, $list) = map { "$self->{dir}/$_" } qw(failed_calls.so calls);
    _must('cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', $library, "$top/tests/lib/failed_calls.c", '-ldl') if !-e $library;
    unlink $list;
    my $r = $self->_execute($script, \%variables, LD_PRELOAD => $library, BASH_ENV => "$self->{dir}/trace", CALLS_FILE => $list,
        $call ? (FAILED_CALL => $call->{line}, FAILED_COUNT => $call->{count}, FAILED_STATUS => $FAILURE{ $call->{what} } // 1) : ());
    return { %$r, reached => (-s $list // 0) >= $call->{count} } if $call;
    my %count;
    for my $line (split /^/, slurp_file($list)) {
        my ($what, $functions, $command) = split /\t/, $line =~ s/\n//r, 3;
        push @{ $r->{calls} }, { line => $line, count => ++$count{$line}, what => $what, functions => $functions, command => $command };
    }
    return $r;
}

# Returns the variables of a step of the upgrade from 15 to 18, as `tanist postgres upgrade` gives them.
sub upgrade_step
{
    my ($step, @facts) = @_;
    return ('setup', ACTION => 'upgrade', TEXT => join "\n", "step $step", 'version 18', 'checkpoint 0/3000028', @facts);
}

# Does on a linked replica what the primary's rsync would.
sub receive_new_cluster
{
    my ($self) = @_;
    return $self->add('DATA/.tanist-upgrade/PG_VERSION' => "18\n", 'DATA/.tanist-upgrade/base/5/16384' => "rows of the node\n",
        'DATA/.tanist-upgrade/global/pg_control' => slurp_file($self->path('DATA/global/pg_control')),
        'DATA/.tanist-upgrade-wal/000000010000000000000004' => "WAL of version 18\n");
}

1;
