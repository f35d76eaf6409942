# A tanist that runs with an imported file refuses the clients that the old program refuses.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 0);
my $node = $c->node('pg1');
# The server trusts the pooler's host, so only the pooler protects it.
unlink $node->data_dir . '/pg_hba.conf';
$node->append_conf('pg_hba.conf', "local all all trust\nhost all all 127.0.0.1/32 trust");
$node->restart;

sub start_imported
{
    my ($settings, $users) = @_;
    my $dir = PostgreSQL::Test::Utils::tempdir();
    my $t = Tanist->new(conf => '');
    append_to_file("$dir/users.txt", $users);
    append_to_file("$dir/pgbouncer.ini", <<"INI");
[databases]
app = host=127.0.0.1 port=@{[ $node->port ]} pool_size=5
[users]
app = pool_mode=statement
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = @{[ $t->port ]}
auth_file = $dir/users.txt
admin_users = postgres
$settings
INI
    my ($rc, $out, $err) = Tanist::run_cli('import', 'pgbouncer', "$dir/pgbouncer.ini");
    is($rc, 0, "import with $settings") or diag($err);
    $t->{conf} = "$out\n[tanist]\nstate_dir = " . $t->dir . "\n";
    $t->start;
    return ($t, "$dir/users.txt");
}

sub answer { my ($t, $db, %o) = @_; return join '', ($t->psql($db, 'SELECT session_user', %o))[ 1, 2 ] }

my ($t, $users) = start_imported('auth_type = trust', qq("app" ""\n));
is(answer($t, 'app', password => undef), 'app', 'trust: a user of auth_file needs no password');
like(answer($t, 'app', user => 'postgres', password => undef), qr/trust authentication failed for user "postgres"/, 'trust: the superuser is refused');
like(answer($t, 'pgbouncer', user => 'postgres', password => undef), qr/trust authentication failed/, 'trust: so is an admin who is not in auth_file');
like(($t->psql('app', 'BEGIN', password => undef))[2], qr/statement/, "a user's pool_mode holds in a database with options of its own");
append_to_file($users, qq("other" ""\n));
is(($t->cli('reload'))[0], 0, 'reload');
is(answer($t, 'app', user => 'other', password => undef), 'other', 'trust: a reload admits a new user of auth_file');
$t->stop;

($t) = start_imported('auth_type = md5', qq("app" "app-secret"\n"postgres" ""\n));
is(answer($t, 'app'), 'app', 'md5: a user of auth_file gets in');
like(answer($t, 'app', user => 'other'), qr/password authentication failed/, 'md5: a role that is not in auth_file is refused with its right password');
# libpq sends no empty password.
ok(!eval { $t->wire('app', user => 'postgres', password => '')->value('SELECT 1') }, 'md5: an empty secret in auth_file matches no password');
ok($t->wait_for_event('client.auth.failed', 0, user => 'postgres'), 'md5: that login is logged as failed');
$t->stop;

my $dir = PostgreSQL::Test::Utils::tempdir();
append_to_file("$dir/hba", "local all all peer\nhost all other 127.0.0.1/32 reject\nhost all all 127.0.0.1/32 trust\n");
($t) = start_imported("auth_type = hba\nauth_hba_file = $dir/hba", qq("app" ""\n"other" ""\n));
is(answer($t, 'app', password => undef), 'app', 'hba: a trust rule admits a user of auth_file');
like(answer($t, 'app', user => 'postgres', password => undef), qr/authentication failed/, 'hba: but no other role');
like(answer($t, 'app', user => 'other'), qr/rejects connection/, 'hba: a reject rule holds');
unlink "$dir/hba";
append_to_file("$dir/hba", "host all all 127.0.0.1/32 trust\nhost all all\n");
like(join(' ', $t->cli('reload')), qr{\A[1-9].*/hba:2:10: the line ends}s, 'hba: a broken file fails the reload');
like(answer($t, 'app', user => 'other'), qr/rejects connection/, 'hba: and the old rules stay');
$t->stop;

$t = Tanist->new(conf => '');
append_to_file("$dir/pool_passwd", "app:AESunknown\n");
append_to_file("$dir/pgpool.conf", "port = @{[ $t->port ]}\nbackend_hostname0 = '127.0.0.1'\nbackend_port0 = @{[ $node->port ]}\n");
$t->{conf} = (Tanist::run_cli('import', 'pgpool', "$dir/pgpool.conf"))[1] . "\n[tanist]\nstate_dir = " . $t->dir . "\n";
$t->start;
is(answer($t, 'app'), 'app', 'Pgpool-II: a user of pool_passwd gets in');
like(answer($t, 'app', user => 'other'), qr/password authentication failed/, 'Pgpool-II: another role is refused with its right password');
$t->stop;
done_testing();
