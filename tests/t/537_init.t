# `tanist init` where it needs no ssh: refusals, a dry run, a managed service, Patroni, and replicas that exist.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Slapd;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils qw(slurp_file slurp_dir append_to_file system_or_bail);
use Test::More;

my $keys = PostgreSQL::Test::Utils::tempdir_short();
system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=test -addext subjectAltName=IP:127.0.0.1),
    '-keyout', "$keys/key", '-out', "$keys/crt");
chmod 0600, "$keys/key";
my $c = TanistCluster->new(replicas => 1, log_statement => 'ddl',
    conf => "hot_standby_feedback = off\nssl = on\nssl_cert_file = '$keys/crt'\nssl_key_file = '$keys/key'");
$c->sql('pg1', q{ALTER ROLE postgres PASSWORD 'admin-secret'; CREATE ROLE admin LOGIN CREATEROLE PASSWORD 'admin-secret';
    GRANT pg_monitor TO admin WITH ADMIN OPTION});

# Given a host, init logs in as the owner of the server's files, whom a plain initdb makes a superuser.
my $owner = getpwuid $>;
$c->sql('pg1', qq{CREATE ROLE "$owner" LOGIN SUPERUSER}) if $owner ne 'postgres';
my ($primary, $replica) = map { '127.0.0.1:' . $c->node($_)->port } qw(pg1 pg2);
my ($superuser, $admin) = map {"postgresql://$_\@$primary/postgres"} qw(postgres admin);
$admin .= "?sslmode=verify-full&sslrootcert=$keys/crt";
my ($t, $etc);

# Leaves no role and no file of an earlier run. The folder's name needs quotes in tanist.conf.
sub start_over
{
    $c->sql('pg1', 'DROP ROLE tanist');
    $c->wait_catchup;
    $t   = Tanist->new(conf => '');
    $etc = $t->dir . "/it's etc";
    mkdir $etc or die "$etc: $!\n";
    return;
}

sub init
{
    my (@args) = @_;
    local $ENV{PGPASSWORD} = 'admin-secret';
    local $ENV{TANIST_TANIST_STATE_DIR} = $t->dir;
    return Tanist::run_cli('init', @args, '-c', "$etc/tanist.conf");
}

sub init_ok
{
    my ($name, @args) = @_;
    my ($status, $out, $err) = init(@args, '--yes');
    note $out, $err;
    is($status, 0, $name) or diag $out, $err;
    return $out . $err;
}

sub server_files { return join '', map { (slurp_file("$_/pg_hba.conf"), slurp_file("$_/postgresql.auto.conf")) } map { $_->data_dir } $c->nodes }

sub everything
{
    return join "\n", server_files(), $c->sql('pg1', 'SELECT rolname, rolpassword FROM pg_authid ORDER BY 1'),
        map { ($_, slurp_file("$etc/$_")) } sort grep { -f "$etc/$_" } slurp_dir($etc);
}

sub refused
{
    my ($name, $message, @args) = @_;
    my $before = everything();
    my ($status, undef, $err) = init(@args);
    is($status, 4, "$name: refused");
    like($err, qr/\Atanist: .*$message.*\nNothing was changed\.\n\z/, "$name: no other message");
    unlike($err, qr/secret/, "$name: without a password");
    is(everything(), $before, "$name: nothing has changed");
    return;
}

# Runs the daemon with the file as init wrote it, but on the test's own port.
sub serve
{
    my (@hosts) = @_;
    $t->{conf} = slurp_file("$etc/tanist.conf") . sprintf "[listen main]\naddress = 127.0.0.1\nport = %d\n[http]\nport = 0\n[tanist]\nstate_dir = %s\n",
        $t->port, $t->dir;
    $t->start;
    init_ok('a second run waits until the daemon is ready', @hosts);
    return;
}

sub as_app
{
    my ($sql) = @_;
    my ($out, $err);
    IPC::Run::run([ qw(psql -XAtw -c), $sql, 'postgresql://app:app-secret@127.0.0.1:' . $t->port . '/app?sslmode=require' ], '>', \$out, '2>', \$err);
    return "$out$err";
}

sub app_logs_in { return is(as_app('SELECT 1'), "1\n", 'an application logs in with TLS') }

start_over();

subtest 'refusals and a dry run' => sub {
    my $nobody = '127.0.0.1:' . PostgreSQL::Test::Cluster::get_free_port();
    refused('a wrong password',    'password authentication failed', "postgresql://postgres:wrong-secret\@$primary", '--yes');
    refused('a malformed string',  'not valid',                      "postgresql://postgres:%secret\@$primary",      '--yes');
    refused('an unreachable host', 'cannot be reached',              $superuser, $nobody, '--yes');
    refused('a replica first',     'Name the primary first',         "postgresql://postgres\@$replica", $primary, '--yes');
    refused('no terminal',         'without --yes',                  $superuser);
    append_to_file("$etc/tanist.conf", "# mine\n");
    refused("the user's file", 'not written by init', $superuser, '--yes');
    unlink "$etc/tanist.conf";

    my $before = everything();
    like(init_ok('a dry run', $superuser, $replica, '--dry-run'), qr/create the role tanist.*mode = automatic/s, 'it prints the plan');
    is(everything(), $before, 'and changes nothing');
};

subtest 'a managed service' => sub {
    my $before = server_files();
    my $said   = init_ok('init needs no superuser', $admin, $replica);
    like(slurp_file("$etc/tanist.conf"), qr/^method = server\n.*^wal_stream = off\n.*^mode = verify-full\n.*^mode = follow$/ms, 'the file suits a service');
    like(slurp_file("$etc/tanist.conf") . $said, qr/^auth_hba = off\n.*init writes auth_hba = off/ms, 'it applies no rules, and init says so');
    is_deeply([ slurp_file("$etc/tanist.conf") =~ /^(#?)consistency_scope = local$/mg ], ['#'], 'it offers the local scope, and leaves it off');
    like($said, qr/If readers may miss\s+commits that bypass this tanist, turn on consistency_scope = local/, 'so does the report');
    my ($hold) = slurp_file("$TestEnv::top/doc/managed.md") =~ /^(client_hold = .*)/m;
    like(slurp_file("$etc/tanist.conf"), qr/^\Q$hold\E$/m, 'and has the hold of the manual');
    my ($stored) = slurp_file("$etc/pgpass") =~ /:(\w{48})$/ or die "pgpass has no password\n";
    unlike($said . slurp_file($c->node('pg1')->logfile) . slurp_file("$etc/tanist.conf"), qr/$stored/, 'only the password file has the password');
    serve($admin, $replica);
    app_logs_in();
    is(server_files(), $before, 'no setting has changed');
    $t->stop;
    $c->sql('pg1', q{ALTER ROLE tanist PASSWORD 'other'});
    refused('an outdated password file', 'wrong password', $admin, $replica, '--yes');
    refused('all reasons at once', q{wrong password(?:.*\ntanist: .*not one of Debian's clusters){2}}, $primary, $replica, '--yes');
};

subtest Patroni => sub {
    start_over();
    my $patroni = $c->node('pg1')->background_psql('postgres');
    $patroni->query_safe('SET application_name = "Patroni"');
    my $before = server_files();
    like(init_ok('init is given the hosts', $primary, $replica), qr/left to Patroni.*Left for you.*host all,replication tanist/s, 'it prints the lines for pg_hba.conf');
    like(slurp_file("$etc/tanist.conf"), qr/^#patroni = .*^mode = follow$/ms, 'tanist follows');
    is(server_files(), $before, "Patroni's files stay as they are");
    $patroni->quit;
    $c->poll_sql('pg1', q{SELECT count(*) FROM pg_stat_activity WHERE application_name = 'Patroni'}, 0);
};

subtest 'a primary, and later its replica' => sub {
    start_over();
    like(init_ok('one server', $superuser), qr/A replica streams from the address 127\.0\.0\.1/, 'init points out the replica');
    append_to_file("$etc/tanist.conf", "[admin]\nadmin_users = postgres");
    my $edited = slurp_file("$etc/tanist.conf");
    $c->wait_catchup;
    init_ok('both servers', $superuser, $replica);
    like(slurp_file("$etc/tanist.conf"), qr/\A\Q$edited\E\n.*^mode = automatic$/ms, 'the edited file is only extended');
    $c->poll_sql($_, 'SHOW hot_standby_feedback', 'on') for $c->names;
    $c->sql('pg1', q(CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()'), 'app');
    serve($superuser, $replica);
    ok($c->poll_sql('pg1', q(SELECT current_setting('synchronous_standby_names') LIKE 'ANY 1%')), 'the daemon makes commits wait for the replica');
    app_logs_in();
    eventually_ok(sub { as_app('SELECT here()') eq $c->node('pg2')->port . "\n" }, 'no setting of init keeps reads off the replica');
    like(init_ok('a further run', $superuser, $replica), qr/^Nothing to do\.$/m, 'it has nothing to do');
    $c->sql('pg1', 'ALTER ROLE tanist NOSUPERUSER; GRANT pg_monitor TO tanist');
    like(init_ok('a role with fewer rights', $superuser, $replica, '--dry-run'), qr/read the rules of pg_hba\.conf/, 'needs grants');
    $t->stop;
    init($superuser, $replica, '--yes');
    ok($c->sql('pg1', 'SET ROLE tanist; SELECT count(*) FROM pg_hba_file_rules()'), 'and gets them');
    $c->sql('pg1', 'DROP OWNED BY tanist');
};

subtest "the operator's rules, and an undo" => sub {
    start_over();
    my $file  = $c->node('pg1')->data_dir . '/pg_hba.conf';
    my $method =
          Slapd::server_has_ldap()
        ? 'ldap ldapserver=127.0.0.1 ldapbasedn="dc=a, dc=b" ldapbinddn=x ldapbindpasswd=rule-secret'
        : 'radius radiusservers=127.0.0.1 radiussecrets=rule-secret';
    my $rules = <<"END" =~ s/\n/\r\n/gr;
local all all trust
host all,replication postgres 127.0.0.1/32 trust
# B\xfcro
hostssl "my shop",app +admin 192.0.2.0 255.255.255.0 $method
hostssl app app 2001:db8::/32 reject
hostssl app app 192.0.2.128/25 scram-sha-256
host all all samehost reject
host all all all reject
END
    unlink $file;
    append_to_file($file, $rules);
    $c->node('pg1')->reload;
    refused('a rule that only listen_addresses has hidden', 'listens only on.*192\.0\.2\.0/24', $primary, '--clients', '192.0.2.128/25', '--yes');
    my ($status, $out, $err) = init($primary, '--clients', '192.0.2.0/24', '--yes');
    is($status, 1, 'init notices that an earlier line hides its own');
    like($err, qr/refuses tanist's login for a client/, 'by a real login');
    unlike($out . $err, qr/rule-secret/, 'the plan has no password');
    is(join('', slurp_file($file) =~ /^(.*) # tanist init(\n)/mg), <<"END", "only the operator's rules are copied");
hostssl all,replication tanist 127.0.0.1/32 scram-sha-256
hostssl "my shop",app +admin 127.0.0.1/32 $method
hostssl app app 127.0.0.1/32 scram-sha-256
END
    append_to_file("$etc/tanist.conf", "[tanist]\nstate_dir = " . $t->dir . "\n");
    ($status, $out, $err) = Tanist::run_cli('undo', '--yes', '-c', "$etc/tanist.conf");
    is($status, 0, 'the undo succeeds') or diag $out, $err;
    is(slurp_file($file), $rules, 'pg_hba.conf is as before');
    is(join(' ', grep { -f "$etc/$_" } slurp_dir($etc)), 'tanist.conf.former', 'no secret is left');
};

done_testing();
