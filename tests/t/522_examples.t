# The examples for containers and Kubernetes. No container engine runs here: the scripts of the compose file make a real primary and a
# real replica, tanist serves them with the file of the image, and the files are checked against their schemas where npm is in reach.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top eventually_ok);
use Tanist;
use HTTP::Tiny;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir();
my %secret = (POSTGRES_PASSWORD => 'postgres-secret', MONITOR_PASSWORD => q{it's a "monitor"}, REPLICATION_PASSWORD => q{replication:it's\secret});
local @ENV{ keys %secret } = values %secret;
local $ENV{PGUSER} = 'postgres';

sub text { my ($file) = @_; open my $in, '<', "$top/$file" or die "$file: $!\n"; local $/; return <$in> }

# ---- The scripts of compose.yaml ----

my $primary = PostgreSQL::Test::Cluster->new('pg1');
$primary->init(allows_streaming => 1, extra => [ '-U', 'postgres', '--auth-local=trust' ]);
$primary->append_conf('postgresql.conf', "listen_addresses = '127.0.0.1'\n");
# As in the image: TCP needs a password, and the two settings that the test library makes have their defaults.
unlink $primary->data_dir . '/pg_hba.conf';
$primary->append_conf('pg_hba.conf', "local all all trust\nhost all all all scram-sha-256\n");
$primary->append_conf('postgresql.conf', "wal_log_hints = off\nwal_keep_size = 0\n");
$primary->start;
{
    local @ENV{qw(PGHOST PGPORT PGDATA)} = ($primary->host, $primary->port, $primary->data_dir);
    is(system('bash', "$top/contrib/container/primary.sh"), 0, 'primary.sh');
}
# In the image the server starts again after such scripts.
$primary->restart;

my $port = PostgreSQL::Test::Cluster::get_free_port();
mkdir "$dir/pg2";
my $replica = fork() // die "fork: $!\n";
if ($replica == 0) {
    $ENV{PGDATA} = "$dir/pg2";
    @ENV{qw(PRIMARY_HOST PRIMARY_PORT)} = ('127.0.0.1', $primary->port);
    open STDERR, '>', "$dir/replica.log";
    open STDOUT, '>&', \*STDERR;
    exec 'bash', "$top/contrib/container/replica.sh", '-p', $port, '-k', $dir or die;
}
END { my $status = $?; if ($replica) { kill 'INT', $replica; waitpid $replica, 0 } $? = $status }
ok($primary->poll_query_until('postgres', qq{SELECT count(*) = 1 FROM $TestEnv::senders WHERE state = 'streaming'}), 'replica.sh: the replica streams')
    or diag(slurp_file("$dir/replica.log"));
unlike(slurp_file("$dir/pg2/postgresql.auto.conf"), qr/password=/, 'its primary_conninfo has no password');

# ---- tanist with the files of the examples ----

my $conf = text('contrib/container/tanist.conf');
my ($kubernetes) = text('contrib/kubernetes/tanist.yaml') =~ /^  tanist\.conf: \|\n((?:    .*\n|\n)+)/m;
$kubernetes =~ s/^    //mg;
my @probes = text('contrib/kubernetes/tanist.yaml') =~ m{^\s+path: (/\S+)$}mg;
is("@probes", '/livez /readyz?for=logins', 'the probes of the pod');

$ENV{PGPASSWORD} = $secret{MONITOR_PASSWORD};
$primary->safe_psql('postgres', q{CREATE ROLE app LOGIN PASSWORD 'app-secret'});

sub switch_over
{
    my ($t) = @_;
    $t->{conf} .= "[tanist]\nstate_dir = " . $t->dir . "\n";
    $t->write_conf;
    $t->wait_candidates('pg2');
    is(($t->cli('switchover', '--yes'))[0], 0, 'a switchover to the replica');
    is($t->safe_psql('postgres', q{CREATE TEMP TABLE t (); SELECT inet_server_port(), current_setting('wal_log_hints'), current_setting('wal_keep_size')}),
        "$port|on|256MB", 'the new primary takes writes, and has the settings of the old one');
    return;
}

for ([ 'the image' => $conf], [ 'Kubernetes' => $kubernetes ]) {
    my ($name, $file) = @$_;
    my $http = PostgreSQL::Test::Cluster::get_free_port();
    my $t = Tanist->new(conf => $file, name => $name =~ s/ /-/gr);
    $t->{args} = [ map { ('--set', $_) } 'listen main.port=' . $t->port, 'listen main.address=127.0.0.1', "http.port=$http", 'http.address=127.0.0.1',
        'tanist.state_dir=' . $t->dir, 'node pg1.host=127.0.0.1', 'node pg1.port=' . $primary->port, 'node pg2.host=127.0.0.1', "node pg2.port=$port" ];
    $t->start;
    eventually_ok(sub { ($t->psql('postgres', 'SELECT 1'))[1] eq '1' }, "the file of $name serves");
    is(HTTP::Tiny->new->get("http://127.0.0.1:$http$_")->{status}, 200, "probe $_") for @probes;
    switch_over($t) if $name eq 'Kubernetes';
    is($t->stop, 0, 'and ends');
}

# ---- Schemas ----

my $lint = "$top/tests/examples/lint";
my $cache = ($ENV{XDG_CACHE_HOME} // '/var/tmp') . '/tanist-examples-' . getpwuid $>;
my $out = `$lint $cache 2>&1`;
SKIP: {
    skip 'npm is missing or reaches no registry: no schemas', 1 if $? >> 8 == 2;
    is($?, 0, 'container file, compose file and Kubernetes objects: nothing to complain of') or diag($out);
}
done_testing();
