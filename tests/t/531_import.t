# `tanist import`: files as pgbouncer, Pgpool-II and HAProxy have them become configurations that serve the same clients.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir();
my $c = TanistCluster->new(replicas => 1);
my $other = TanistCluster->new(name => 'other', replicas => 0);
my ($p1, $p2, $p3) = map { $_->port } $c->node('pg1'), $c->node('pg2'), $other->node('pg1');
$other->sql('pg1', 'CREATE TABLE here (a int); GRANT ALL ON here TO app', 'app');

sub file
{
    my ($name, $text) = @_;
    open my $out, '>:raw', "$dir/$name" or die "$name: $!\n";
    print $out $text;
    close $out;
    return "$dir/$name";
}

# The text that comes out, and what is said about it.
sub import_of { my ($program, $name, $text) = @_; my ($rc, $out, $err) = Tanist::run_cli('import', $program, file($name, $text)); return ($out, $err, $rc) }
# The comment for a line.
sub advice { my ($out, $line) = @_; my ($n) = $out =~ /^# .*\Q$line\E.*\n((?:# {5}.*\n)+)/m; return ($n // '') =~ s/^#\s+//gmr =~ s/\n/ /gr }

# A daemon with that configuration, once the user has done what the comments say.
sub run_with
{
    my ($text, $port) = @_;
    my $t = Tanist->new(port => $port, conf => '');
    my $pass = PostgreSQL::Test::Utils::tempdir() . '/pgpass';
    open my $out, '>', $pass or die "$pass: $!\n";
    print $out "*:*:*:tanist:tanist-secret\n";
    close $out;
    chmod 0600, $pass;
    $t->{conf} = $text =~ s{/etc/tanist/pgpass}{$pass}gr . "\n[tanist]\nstate_dir = " . $t->dir . "\n";
    $t->start;
    return $t;
}

# ---- pgbouncer: as saved on Windows, with an include, on two servers ----

my $port = PostgreSQL::Test::Cluster::get_free_port();
file('databases.ini', <<"INI");
[databases]
shop = host=127.0.0.1 port=$p1 dbname=app pool_size=7
"my shop" = host=127.0.0.1 port=$p3 dbname='app' pool_mode=session connect_query='SET search_path TO ''x'''
legacy = host=127.0.0.1 port=$p1 dbname=app user=other password='other-secret'
* = host=127.0.0.1 port=$p1 auth_user=tanist
INI
my $users = file('userlist.txt', qq("web" "web-secret"\n));
chmod 0600, $users;
my $ini = <<"INI";
;; pgbouncer
%include databases.ini
[users]
other = max_user_connections=4
[pgbouncer]
listen_addr = localhost
listen_port = "$port"
auth_type = md5
pool_mode = transaction
default_pool_size = 11
query_wait_timeout = 0.5
server_idle_timeout=60
logfile = /var/log/pgbouncer.log
auth_hba_file = /etc/pgbouncer/hba.conf
auth_file = $users
client_tls_sslmode = disable
reserve_pool_size = many
colour = blue
INI
my ($out, $err, $rc) = import_of('pgbouncer', 'pgbouncer.ini', "\xef\xbb\xbf" . $ini =~ s/\n/\r\n/gr);
is($rc, 0, 'import pgbouncer') or diag($err);
unlike($err, qr/error/, 'the result has no errors');
like($out, qr/^\[pool \*\]\npool_mode = transaction\npool_size = 11\nquery_wait_timeout = 500ms\nserver_idle_timeout = 60s\n/m, 'settings of all pools');
like($out, qr/^\[pool shop\.\*\]\n(?:.+\n)*pool_size = 7\n/m, 'those of one database');
like($out, qr/^\[pool my shop\.\*\]\npool_mode = session\npool_size = 11\n/m, 'which keep what is common');
like($out, qr/^\[user other\]\nmax_user_connections = 4\n/m, 'users');
is(() = $out =~ /^\[cluster /gm, 2, 'a cluster for each server');
like(advice($out, 'pgbouncer.ini:14: auth_hba_file'), qr/only with auth_type = hba/, 'a line that has no effect, and what to do');
like(advice($out, 'reserve_pool_size = many'), qr/expected a whole number/, 'a value that is wrong');
like(advice($out, 'colour'), qr/not known/, 'a setting that nobody knows');
like(advice($out, 'databases.ini:3:'), qr/ALTER DATABASE/, 'an option of a database, in the included file');
like($out, qr/Not needed any more:.*logfile/s, 'what is not needed is told apart');
my $t = run_with($out, $port);
ok(poll_until(sub { ($t->psql('shop', 'SELECT current_database()'))[1] eq 'app' }), 'clients find the database under its name');
is($t->safe_psql('my shop', 'SELECT count(*) FROM here'), '0', 'and the one on the other server');
is($t->safe_psql('app', 'SELECT 1'), '1', 'and one that only the fallback has');
is(($t->psql('legacy', 'SELECT session_user', user => 'web'))[1], 'other', 'a user of auth_file, in a database with a forced user');
$t->stop;

# ---- -o ----

my $new = "$dir/new.conf";
($rc, $out, $err) = Tanist::run_cli('import', 'pgbouncer', "$dir/pgbouncer.ini", '-o', $new);
is("$rc $out", '0 ', 'import -o writes a file');
like(sprintf('%o', (stat $new)[2]), qr/600$/, 'that only its owner can read');
is((Tanist::run_cli('check', '-c', $new))[0], 0, 'tanist check accepts it');
($rc, $out, $err) = Tanist::run_cli('import', 'pgbouncer', "$dir/pgbouncer.ini", '-o', $new);
is($rc, 1, 'and never overwrites one');
like($err, qr/exists.*another name/s, 'but says so');

# ---- Pgpool-II ----

$port = PostgreSQL::Test::Cluster::get_free_port();
($out, $err, $rc) = import_of('pgpool', 'pgpool.conf', <<"CONF");
backend_clustering_mode = 'streaming_replication'   # the usual one
listen_addresses = 'localhost'
port = $port
backend_hostname0 = '127.0.0.1'
backend_port0 = $p1
backend_weight0 = 0.25
backend_hostname1 = '127.0.0.1'
backend_port1 = $p2
backend_weight1 = 1
backend_flag1 = 'DISALLOW_TO_FAILOVER'
num_init_children = 32
sr_check_user = 'tanist'
sr_check_password = 'it''s a secret'
write_function_list = '^save_.*'
delay_threshold = 10000000
failover_command = '/etc/pgpool2/failover.sh %d'
wd_port0 = 9000
CONF
is($rc, 0, 'import pgpool') or diag($err);
unlike("$out$err", qr/error|a secret/, 'no errors, no password');
like($out, qr/^\[node 127\.0\.0\.1\]\ncluster = main\nhost = 127\.0\.0\.1\nport = $p1\nweight = 25\n/m, 'a backend');
like($out, qr/port = $p2\nweight = 100\npromotable = off\n/, 'and another one');
like(advice($out, 'failover_command'), qr/\[failover\]/, 'what tanist does by itself');
like(advice($out, 'write_function_list'), qr/names of the functions/, 'what must be written in another way');
$t = run_with($out, $port);
is($t->safe_psql('app', 'SELECT 1'), '1', 'it serves clients');
$t->stop;

# ---- HAProxy in front of Patroni: a port for writes, one for reads ----

my ($write, $read) = map { PostgreSQL::Test::Cluster::get_free_port() } 1, 2;
($out, $err, $rc) = import_of('haproxy', 'haproxy.cfg', <<"CFG");
global
    maxconn 100
defaults
    mode tcp
    timeout client 30m
    timeout connect 4s
listen stats
    mode http
    bind *:7000
    stats enable
listen primary
    bind 127.0.0.1:$write
    option httpchk OPTIONS /primary
    server one 127.0.0.1:$p1 maxconn 100 check port 8008
    server two 127.0.0.1:$p2 maxconn 100 check port 8008
frontend reads
    bind 127.0.0.1:$read
    default_backend replicas
backend replicas
    option httpchk
    http-check send meth GET uri /replica?lag=16MB
    server one 127.0.0.1:$p1 weight 1 check port 8008
    server two 127.0.0.1:$p2 weight 3 check port 8008
CFG
is($rc, 0, 'import haproxy') or diag($err);
unlike($err, qr/error/, 'no errors');
like($out, qr/^\[listen primary\]\naddress = 127\.0\.0\.1\nport = $write\nroute = primary\n/m, 'the port for writes');
like($out, qr/^\[listen reads\]\naddress = 127\.0\.0\.1\nport = $read\nroute = replica\n/m, 'the port for reads');
like($out, qr/^\[node two\]\ncluster = main\nhost = 127\.0\.0\.1\nport = $p2\nweight = 3\n/m, 'each server once');
like($out, qr/^max_lag_bytes = 16MB\n/m, 'the lag that Patroni was asked for');
like($out, qr/^mode = follow\n/m, 'Patroni goes on to decide');
$t = run_with($out, $write);
sub recovers { my ($p) = @_; return ($t->psql('app', 'SELECT pg_is_in_recovery()', port => $p))[1] }
ok(poll_until(sub { recovers($write) eq 'f' }), 'writes come to the primary');
ok(poll_until(sub { recovers($read) eq 't' }), 'reads to the replica');
$t->stop;

# ---- Files that are none ----

for (
    [ 'UTF-16', "\xff\xfe[\0", qr/UTF-16: save it as UTF-8/ ],
    [ 'an old code page', "[pgbouncer]\nadmin_users = J\xfcrgen\n", qr/:2 is not in UTF-8/ ],
    [ 'nothing', "\n \n", qr/is empty/ ])
{
    my ($what, $text, $says) = @$_;
    ($out, $err, $rc) = import_of('pgbouncer', 'odd.ini', $text);
    is("$rc $out", '1 ', "refused: $what");
    like($err, $says, 'with the reason');
}
($rc, $out, $err) = Tanist::run_cli('import', 'odyssey', "$dir/odd.ini");
like("$rc $err", qr/^1 .*choose pgbouncer, pgpool or haproxy/, 'another program');
is((Tanist::run_cli('import', 'haproxy', "$dir/none.cfg"))[0], 1, 'a file that is not there');
done_testing();
