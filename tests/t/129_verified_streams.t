# The sslmode of monitor is the floor of streams, rewinds and copies, and no repair lowers a node's own.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeProgram;
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use TlsWire;
use File::Copy qw(copy);
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
TlsWire::self_signed("$dir/$_", 'ec', '-addext subjectAltName=IP:127.0.0.1') for qw(node stranger);
my $c = TanistCluster->new(replicas => 1, conf => "ssl = on\nssl_cert_file = '$dir/node.crt'\nssl_key_file = '$dir/node.key'");
my $r = NodeRepair->new($c);

my $login    = 'user=tanist password=tanist-secret dbname=postgres';
my $verified = "sslmode=verify-full sslrootcert=$dir/node.crt";

# Returns the user, the mode and the authority of a replica's stream.
sub stream
{
    my ($node) = @_;
    my %has = $c->sql($node, q(SELECT conninfo FROM pg_stat_wal_receiver WHERE status = 'streaming')) =~ /(\w+)=(\S+)/g;
    return join ' ', map { ($has{$_} // '-') =~ s{.*/}{}r } qw(user sslmode sslrootcert);
}

sub set_login
{
    my ($node, $from, $tls) = @_;
    $c->sql($node, $_) for "ALTER SYSTEM SET primary_conninfo = '@{[ $c->replication_conninfo($node, $from) ]} $tls'", 'SELECT pg_reload_conf()';
    return;
}

sub hba
{
    my ($first) = @_;
    my $file    = $c->node('pg1')->data_dir . '/pg_hba.conf';
    my $rest    = slurp_file($file) =~ s/^hostssl.*\n//r;
    my $before  = $c->sql('pg1', 'SELECT pg_conf_load_time()');
    unlink $file;
    append_to_file($file, "$first$rest");
    $c->node('pg1')->reload;
    $c->poll_sql('pg1', "SELECT pg_conf_load_time() <> '$before'");
    return;
}

sub program
{
    my ($monitor, $settings) = @_;
    unlink "$dir/node.conf";
    append_to_file("$dir/node.conf", slurp_file("$r->{dir}/node.conf") . ($settings // ''));
    return NodeProgram->new(config => "$dir/node.conf", monitor => "$login $monitor", ports => { map { $_ => $c->node($_)->port } $c->names });
}

sub outdate_authority
{
    copy("$dir/node.crt", "$dir/old.crt") or die "copy: $!\n";
    set_login('pg2', 'pg1', "sslmode=verify-full sslrootcert=$dir/old.crt");
    poll_until(sub { stream('pg2') eq 'replicator verify-full old.crt' });
    unlink "$dir/old.crt";
    return;
}

subtest 'a repair' => sub {
    # As a former replica, the primary has a login that verifies nothing.
    set_login('pg1', 'pg2', '');
    outdate_authority();
    my $said = program('')->ends(75, 'no weaker login replaces one that fails', 'rewind', 'pg2', from => 'pg1');
    like($said->{error}, qr/old\.crt/, 'the missing file is named');
    program($verified)->ends(0, 'with the authority of monitor', 'rewind', 'pg2', from => 'pg1');
    eventually_ok(sub { stream('pg2') eq 'replicator verify-full node.crt' }, 'the node keeps its role, and verifies');

    my $stranger = program("sslmode=verify-full sslrootcert=$dir/stranger.crt", "SOURCE='$login'\n");
    like($stranger->ends(75, "a weaker SOURCE: $_", $_, 'pg2', from => 'pg1')->{error}, qr/certificate verify failed/, 'is raised') for qw(rewind clone);
};

my $t = Tanist->new(cluster => $c, settings => { failover => { node_command => $r->command } });
$t->set('cluster prod', monitor => "'$login $verified'");

subtest 'a stream that cannot be stricter' => sub {
    hba("hostssl replication all all reject\n");
    set_login('pg2', 'pg1', '');
    poll_until(sub { stream('pg2') eq 'replicator prefer -' });
    like(program($verified)->ends(0, 'a repair', 'rewind', 'pg2', from => 'pg1')->{warning}, qr/less protection.*pg_hba/, 'names the link');
    like(program($verified)->ends(77, 'a copy is refused', 'clone', 'pg2', from => 'pg1')->{error}, qr/less protection/, 'for that reason');
    $t->start;
    like($t->wait_for_event('stream.weak', 0, node => 'pg2')->{msg}, qr/sslmode=verify-full fails on the node.*pg_hba/, 'tanist names it too');
    is(stream('pg2'), 'replicator prefer -', 'the stream stays');
    my $links = ($t->cli('check', '--live'))[2];
    like($links, qr/^\W*stream of pg2\W.*\(prefer\)/m,              'check --live lists it');
    like($links, qr/^warning: node pg2 streams with less protection/m, 'with a warning');
    like($links, qr/^\W*node_command on pg2\W.*runs on this host/m,  'and the link of node_command');
    hba('');
    eventually_ok(sub { stream('pg2') eq 'replicator verify-full node.crt' }, 'it is raised once that works');
    ok($t->wait_for_event('stream.raised', 0, node => 'pg2'), 'and that is logged');
    $t->stop;
};

subtest 'a switchover by SQL' => sub {
    $c->sql('pg1', 'ALTER SYSTEM RESET synchronous_standby_names');
    set_login('pg1', 'pg2', $verified);
    set_login('pg2', 'pg1', '');
    poll_until(sub { stream('pg2') eq 'replicator prefer -' });
    my $plain = Tanist->new(cluster => $c, name => 'plain', settings => { failover => { demote => 'sql' } });
    $plain->start;
    $plain->wait_candidates('pg2');
    my ($rc, undef, $err) = $plain->cli('switchover', '--to', 'pg2', '--yes');
    is($rc, 0, 'switchover') or diag($err);
    $r->find_servers;
    eventually_ok(sub { stream('pg1') eq 'replicator verify-full node.crt' }, 'the old primary keeps its stricter TLS');
    $plain->stop;
};

done_testing();
