# [auth] method = server: a real login to a node judges the password, by SCRAM, md5 or LDAP.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Slapd;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(slurp_file append_to_file);
use Test::More;

my @tokens = map { "token$_-" . 'x' x 4000 } 1 .. 3;
my $ldap = Slapd->new(alice => 'alice-ldap', cloud => [ @tokens[ 0, 1 ] ]) or plan skip_all => $Slapd::missing;
my $c = TanistCluster->new(replicas => 1, conf => 'log_connections = on');
$c->sql('pg1', <<'SQL');
CREATE ROLE alice LOGIN PASSWORD 'alice-secret';
CREATE ROLE cloud LOGIN;
CREATE ROLE trusted LOGIN PASSWORD 'trusted-secret';
CREATE ROLE single LOGIN PASSWORD 'single-secret' CONNECTION LIMIT 1;
CREATE ROLE fired PASSWORD 'fired-secret';
CREATE ROLE short LOGIN PASSWORD 'short-secret';
CREATE ROLE watcher LOGIN PASSWORD 'watcher-secret' IN ROLE pg_monitor;
SET password_encryption = 'md5';
CREATE ROLE old LOGIN PASSWORD 'old-secret';
CREATE DATABASE closed;
REVOKE CONNECT ON DATABASE closed FROM PUBLIC;
GRANT CONNECT ON DATABASE closed TO other;
SQL
for my $node ($c->nodes) {
    my $rules = slurp_file($node->data_dir . '/pg_hba.conf');
    unlink $node->data_dir . '/pg_hba.conf';
    $node->append_conf('pg_hba.conf', join "\n", 'host app alice,cloud 127.0.0.1/32 ' . $ldap->hba_method,
        'host all trusted,watcher 127.0.0.1/32 trust', 'host all old 127.0.0.1/32 md5', $rules);
    $node->reload;
}
$c->wait_catchup;
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        auth              => { method => 'server', cleartext_passwords => 'allow', auth_cache_ttl => '1h', auth_failure_delay => 'off' },
        failover          => { mode => 'follow' },
        'database forced' => { cluster => 'prod', dbname => 'closed', user => 'other', password => 'other-secret' },
    });
$t->start;

sub session { my ($user, $password, %o) = @_; return $t->wire(delete $o{db}, user => $user, password => $password // "$user-secret", fail_ok => 1, %o) }

# The SQLSTATE of a login, or the role of its session.
sub login
{
    my @args = @_;
    my $w = session(@args);
    return $w->{error}{C} if $w->{error};
    my $role = $w->value('SELECT session_user FROM txid_current()');
    $w->terminate;
    return $role;
}

# A client that has sent its password, and has not read the answer yet.
sub begin_login
{
    my ($user, $password) = @_;
    my $w = Wire->open($t->host, $t->port);
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, user => $user, database => 'app'));
    $w->authenticate($w->read_message->[1], $password);
    return $w;
}

sub checks { my ($user) = @_; return scalar(() = slurp_file($c->node('pg1')->logfile) =~ /authorized: user=$user .*password check/g) }
sub backends { my ($user) = @_; return $c->sql('pg1', "SELECT string_agg(pid::text, ' ' ORDER BY pid) FROM pg_stat_activity WHERE usename = '$user'") }

sub close_pools
{
    my ($user) = @_;
    # A pool with clients may open new connections at once.
    for my $node ($c->names) {
        my $pids = $c->sql($node, "SELECT ARRAY(SELECT pid FROM pg_stat_activity WHERE usename = '$user')");
        $c->poll_sql($node, "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE pid = ANY ('$pids')", '0');
    }
    return;
}

# While a client is connected, tanist watches the roles, and so believes verdicts.
my $resident = session('other');

subtest 'the node decides' => sub {
    ok($resident->{auth}{3} && !$resident->{auth}{10}, 'the password is asked for in clear');
    is(login('app'), 'app', 'SCRAM');
    is(login('old'), 'old', 'md5');
    is(login('alice', 'alice-ldap'), 'alice', 'LDAP');
    is(login($_, 'wrong'), '28P01', "a wrong password of $_") for qw(app old nobody fired);
    is(login('app', ''), '28P01', 'an empty password');
    is(login('alice'), '28000', 'LDAP refuses with its own SQLSTATE');
    is(login('alice', 'alice-ldap', db => 'postgres'), '28P01', 'a verdict holds for one database');
    is(login('alice', undef, db => 'postgres'), 'alice', 'the next database has another password');
    is(login('fired'), '28000', 'NOLOGIN');
    is(login('app', undef, db => 'none'), '3D000', 'a database that does not exist');
    is(login('app', undef, db => 'closed'), '42501', 'a database without CONNECT');
    is(login('app', undef, db => 'forced'), 'other', 'a forced user needs no CONNECT of the client');
    is(login('app', 'other-secret', db => 'forced'), '28P01', 'but the password of the client');
    is(session('tanist', 'wrong', db => 'tanist')->{error}{C}, '28P01', 'the console refuses a wrong password');
    is(scalar($t->console('SHOW NODES')), 2, 'and takes the right one');
    my %physical = (parameters => { replication => 'true' });
    is(scalar @{ session('replicator', undef, %physical)->query('IDENTIFY_SYSTEM')->{rows} }, 1, 'physical replication');
    is(session('replicator', 'wrong', %physical)->{error}{C}, '28P01', 'with a wrong password');
    is(login('single'), 'single', 'CONNECTION LIMIT 1');
    $resident->value(q(ALTER ROLE other SET work_mem = '5MB'));
    is(login('single'), 'single', 'is no obstacle when the pool has that connection');
};

subtest 'a node that asks for no password has judged nothing' => sub {
    is(login('trusted', $_), '28000', "password $_") for qw(wrong trusted-secret);
    like($t->find_event('client.auth.failed', 0, user => 'trusted')->{line}, qr/does not ask tanist .* pg_hba\.conf/, 'the log says what to do');
};

subtest 'wrong passwords leave the pool alone' => sub {
    my $w = session('alice', 'alice-ldap');
    my $mark = $t->log_offset;
    is(login('alice', 'wrong'), '28000', 'a wrong password while the pool has a connection');
    close_pools('alice');
    is($w->value('SELECT session_user FROM txid_current()'), 'alice', 'the pool logs in with the right one');
    ok(!$t->find_event('server.login.failed', $mark), 'no login of a pool has failed');
    $w->terminate;
};

subtest 'a line of pg_hba.conf says nothing about the password' => sub {
    my $w = session('alice', 'alice-ldap');
    my $primary = $c->node('pg1');
    my $rules = slurp_file($primary->data_dir . '/pg_hba.conf');
    my $load = sub {
        my ($first, $answer) = @_;
        unlink $primary->data_dir . '/pg_hba.conf';
        $primary->append_conf('pg_hba.conf', $first . $rules);
        $primary->reload;
        poll_until(sub { (Wire->connect(port => $primary->port, user => 'alice', database => 'app', password => '', fail_ok => 1)->{error}{C}) eq $answer });
    };
    $load->("host app alice 127.0.0.1/32 reject\n", '28000');
    close_pools('alice');
    my $error = $w->query('SELECT txid_current()')->{error};
    is("$error->{S} $error->{C}", 'ERROR 28000', 'a statement fails while the node rejects the user');
    like(session('alice', 'wrong')->{error}{M}, qr/pg_hba\.conf rejects/, 'a login hears the node');
    $load->('', '28P01');
    eventually_ok(sub { !$w->query('SELECT txid_current()')->{error} }, 'then the pool still has the password');
    $w->terminate;
};

subtest 'a verdict is believed for a bounded time' => sub {
    eventually_ok(sub { my $n = checks('short'); login('short') eq 'short' && checks('short') == $n }, 'a login needs no new verdict');
    $c->sql('pg1', q(ALTER ROLE short VALID UNTIL '2001-01-01'));
    eventually_ok(sub { login('short') eq '28P01' }, 'a change of the role ends the verdict: the password has expired');
    isnt(backends('short'), '', 'although the pool has connections');

    is(login('alice', 'alice-ldap'), 'alice', 'the LDAP password');
    $ldap->set(alice => 'alice-new');
    eventually_ok(sub { login('alice', 'alice-ldap') eq '28000' }, 'is refused long before auth_cache_ttl, when LDAP has another one');
    is(login('alice', 'alice-new'), 'alice', 'which gets in');
};

subtest 'logins to the node are joined and bounded' => sub {
    TestEnv::suspend($ldap->pid);
    my @same = map { begin_login('cloud', $tokens[0]) } 1 .. 10;
    my @wrong = map { begin_login('cloud', "wrong$_") } 1 .. 20;
    poll_until(sub { $ldap->connections >= 4 });
    # Each worker has taken the passwords of its clients when it has answered for the console.
    $t->cli('pools');
    cmp_ok($ldap->connections, '<=', 4, 'no more than four logins wait for LDAP');
    kill 'CONT', $ldap->pid;
    is(scalar(grep { !$_->login && $_->{error}{C} eq '28000' } @wrong), 20, 'twenty wrong passwords are refused');
    is(scalar(grep { $_->login } @same), 10, 'ten clients with one token get in');
    is(checks('cloud'), 1, 'by one verdict');
    $_->terminate for @same;
};

subtest 'tokens' => sub {
    # Sessions on both workers.
    my @old = map { session('cloud', $tokens[0]) } 1 .. 4;
    my $works = sub { join ' ', map { $_->value('SELECT session_user FROM txid_current()') } @old };
    is(login('cloud', $tokens[1]), 'cloud', 'a second token is valid beside the first');
    is(login('cloud', $tokens[0]), 'cloud', 'the first still is');
    $ldap->set(cloud => $tokens[2]);
    is(login('cloud', $tokens[2]), 'cloud', 'both expire, and a third one comes');
    close_pools('cloud');
    is($works->(), 'cloud cloud cloud cloud', 'old sessions get connections by the newest token');

    $c->poll_sql('pg1', q(SELECT count(*) >= 4 FROM pg_stat_activity WHERE usename = 'cloud'));
    $ldap->set(cloud => $tokens[0]);
    is($works->(), 'cloud cloud cloud cloud', 'they go on when that has expired');
    my $binds = $ldap->binds;
    close_pools('cloud');
    my $error = (shift @old)->query('SELECT txid_current()')->{error};
    is("$error->{S} $error->{C}", 'FATAL 57P01', 'without a connection a session is ended');
    like($error->{H}, qr/Connect again/, 'and told what to do');
    cmp_ok($ldap->binds - $binds, '<=', 2, 'each of the two workers has offered the refused token at most once');
    is(login('cloud', $tokens[2]), '28000', 'the verdict on the refused token is over');
    is(login('cloud', $tokens[0]), 'cloud', 'a valid one gets in');
    is($works->(), 'cloud cloud cloud', 'and serves the other sessions');
    $_->terminate for @old;
};

subtest 'a restart carries the password over' => sub {
    my ($alice, $app, $cloud) = (session('alice', 'alice-new'), session('app'), session('cloud', $tokens[0]));
    my $old = $t->takeover;
    is($cloud->result->{error}{C}, '57P01', 'a session with a long token must reconnect');
    is($t->ended($old), 0, 'the old process ends');
    is($alice->value('SELECT session_user FROM txid_current()'), 'alice', 'a session by LDAP goes on');
    is($app->value('SELECT session_user FROM txid_current()'), 'app', 'so does one by SCRAM');
    $_->terminate for $alice, $app;
};

subtest 'only over TLS or the Unix socket' => sub {
    $t->set(auth => cleartext_passwords => undef)->set(tanist => unix_socket_dir => $t->dir)->restart(wait => 0);
    eventually_ok(sub { ($t->psql('app', 'SELECT 1', host => $t->dir))[0] == 0 }, 'the Unix socket');
    my $w = session('app');
    is($w->{error}{C}, '28000', 'TCP without TLS is refused');
    ok(!$w->{auth}{3}, 'before the password is asked for');
};

subtest 'without the right to read pg_authid' => sub {
    my $failing = sub { scalar(($t->cli('status'))[1] =~ /auth_query fails/) };
    $t->set('cluster prod', monitor => q('user=watcher dbname=postgres'))->set(auth => method => 'scram-sha-256')->restart;
    like(session('app')->{error}{H}, qr/method = server/, 'SCRAM names the way out');
    ok($failing->(), 'status shows that auth_query fails');
    like(($t->cli('check', '--live'))[2], qr/warning: auth_query cannot read pg_authid .* method = server/, 'check --live warns');
    $t->set(auth => method => 'password')->reload;
    is(login('app'), 'app', 'method password lets the node judge');
    is(login('app', 'wrong'), '28P01', 'a wrong password');
    ok(!$failing->(), 'status shows no failure');
    my $w = session('app');
    $c->sql('pg1', q(ALTER ROLE app PASSWORD 'changed'));
    eventually_ok(sub { login('app') eq '28P01' }, 'a changed password counts although tanist cannot see the change');
    $c->sql('pg1', q(ALTER ROLE app PASSWORD 'app-secret'));
    $w->terminate;
    $t->set(auth => auth_query => q('SELECT rolname, rolpassword FROM pg_authid WHERE rolname = $1 AND rolsuper'))->reload;
    is(login('app'), '57P03', 'but not in place of a query that may choose among the users');
    $t->set(auth => auth_query => undef)->reload;
};

subtest 'rules without the right to read pg_authid' => sub {
    my $file = $t->dir . '/rules.conf';
    append_to_file($file, join '', map { "host all $_\n" } 'alice,other 127.0.0.1/32 pam', 'old,cloud,app,tanist 127.0.0.1/32 scram-sha-256');
    $t->set(auth => method => 'scram-sha-256', auth_hba_file => $file)->reload;
    my $w = session('app');
    ok($w->{error}{C} eq '28000' && !$w->{auth}{3}, 'a rule asks for no clear password without TLS');
    $t->set(auth => cleartext_passwords => 'allow')->reload;
    is(login('app'), 'app', 'scram-sha-256 lets the node judge');
    is(login('app', 'wrong'), '28P01', 'a wrong password');
    is(login('old'), '28P01', 'it refuses an md5 role');
    is(login('cloud', $tokens[0]), '28000', 'and the password of LDAP');
    is(login('alice', 'alice-new'), 'alice', 'an external method, where the node has one');
    is(login('other'), '28000', "but not the role's own password, where the node asks by SCRAM");
    unlike(($t->cli('status'))[1], qr/auth_query fails/, 'status shows no failure');
    $t->set(auth => auth_hba_file => undef);
};

subtest 'a grant of three columns gives verifiers' => sub {
    $c->sql('pg1', 'GRANT SELECT (rolname, rolpassword, rolcanlogin) ON pg_authid TO watcher', 'postgres');
    $t->reload;
    ok(session('app')->{auth}{12}, 'SCRAM succeeds');
    is(session('short', undef, db => 'tanist')->{error}{C}, '28P01', 'an expired password is refused');
    unlike(($t->cli('check', '--live'))[2], qr/pg_authid/, 'check --live does not warn');
};

subtest 'a replica judges while the primary is down' => sub {
    $c->stop('pg1');
    $t->set(auth => method => 'server', cleartext_passwords => 'allow')->set(admin => stats_users => 'old')->reload;
    ok(!session('old', undef, db => 'tanist')->{error}, 'the right password');
    is(session('old', 'wrong', db => 'tanist')->{error}{C}, '28P01', 'a wrong one');
};

unlike($t->log_text, qr/-secret|alice-ldap|alice-new|token\d-/, 'the log has no password');
$t->stop;
done_testing();
