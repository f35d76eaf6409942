# A real repmgrd is noticed as another manager. The command repmgr alone is not.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use POSIX ();
use PostgreSQL::Test::Utils;
use Test::More;

my ($bindir) = grep { -x "$_/postgres" } split /:/, $ENV{PATH};
plan skip_all => 'repmgr is not installed for this PostgreSQL: run make deps' unless -x "$bindir/repmgrd";

# It would replace the name that repmgr gives its sessions.
delete $ENV{PGAPPNAME};
my $c = TanistCluster->new(replicas => 0, conf => q(shared_preload_libraries = 'repmgr'));
my $t = Tanist->new(cluster => $c);
$t->start;

my $node = $c->node('pg1');
my $file = $t->dir . '/repmgr.conf';
append_to_file($file, sprintf <<'END', $node->connstr('postgres') =~ s/'//gr, $node->data_dir);
node_id = 1
node_name = 'pg1'
conninfo = '%s user=postgres'
data_directory = '%s'
END
system_or_bail('repmgr', '-f', $file, 'primary', 'register');
is(($t->console('SHOW CLUSTERS'))[0]{mode}, 'automatic', 'a registered node without repmgrd is no sign');

my $pid = fork() // die "fork: $!\n";
if ($pid == 0) {
    { exec qw(setpriv --pdeathsig KILL repmgrd --daemonize=false --no-pid-file -f), $file }
    POSIX::_exit(127);
}
is($t->wait_for_event('cluster.managed', 0)->{manager}, 'repmgr', 'repmgrd is noticed');
kill 'KILL', $pid;
waitpid $pid, 0;

$t->stop;
done_testing();
