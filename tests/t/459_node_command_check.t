# Each member finds out by itself that its node_command no longer reaches a node, and that an update has replaced a library.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use File::Copy qw(copy);
use PostgreSQL::Test::Utils qw(append_to_file run_command);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $own  = PostgreSQL::Test::Utils::tempdir_short();
my $library = (run_command([ 'pg_config', '--pkglibdir' ]))[0] . '/auth_delay.so';
copy($library, "$own/own.so") or die "copy: $!\n";
my $c    = TanistCluster->new(replicas => 1, conf => "shared_preload_libraries = '$own/own.so'");
my $r    = NodeRepair->new($c);
my @t    = map {
    Tanist->new(cluster => $c, name => $_, settings => { failover => { node_command => $r->command }, coordination => { etcd => $etcd->urls, name => $_ } })
} qw(t1 t2);
$_->start(topology => 0) for @t;
$_->wait_ready(at_start => 1) for @t;

sub failing { my ($t) = @_; return join ' ', map { $_->{node} } grep { $_->{node_command_error} } $t->console('SHOW NODES') }

append_to_file("$r->{dir}/off-pg2", '');
$_->reload for @t;
for my $t (@t) {
    eventually_ok(sub { failing($t) eq 'pg2' }, "$t->{name} checks after a reload");
    like(join(' ', $t->cli('status')), qr/^0 .*node_command\s+fails/s, 'and its status warns');
}
unlink "$r->{dir}/off-pg2";
$t[0]->reload;
eventually_ok(sub { !failing($t[0]) }, 'the warning ends');

# As a package does, the test renames a new file over a library that the server has loaded.
sub replaced { return join ' ', map { "$_->{node}: $_->{replaced_files}" } grep { $_->{replaced_files} } $t[0]->console('SHOW NODES') }
is(replaced(), '', 'shared memory is no replaced file');
copy($library, "$own/new.so") and rename "$own/new.so", "$own/own.so" or die "own.so: $!\n";
$t[0]->reload;
eventually_ok(sub { replaced() eq 'pg1: own.so pg2: own.so' }, 'the check finds a replaced library');
like(join(' ', $t[0]->cli('status')) =~ s/\s+/ /gr, qr/^0 .*needs tanist roll, because an update has replaced: own\.so/, 'status asks for a roll');
is($r->calls, '', 'no node was changed');
$c->node('pg2')->restart;
eventually_ok(sub { replaced() eq 'pg1: own.so' }, 'the note of a node ends with its restart');
$_->stop for @t;
done_testing();
