# What pgbouncer's users have besides PostgreSQL's passwords: an auth_file with secrets of all kinds, and databases whose clients
# all use one role of the nodes. Both follow a reload.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Digest::MD5 qw(md5_hex);
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL');
CREATE ROLE legacy LOGIN PASSWORD 'legacy-secret';
CREATE ROLE plain LOGIN PASSWORD 'plain-secret';
SET password_encryption = md5;
CREATE ROLE old LOGIN PASSWORD 'old-secret';
SQL
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO legacy', 'app');
$c->wait_catchup;
my $dir = PostgreSQL::Test::Utils::tempdir();
my $file = "$dir/userlist.txt";

sub userlist
{
    open my $out, '>:raw', $file or die "$file: $!\n";
    print $out join("\r\n", @_, '');
    close $out;
    chmod 0600, $file;
}
my $scram = $c->sql('pg1', "SELECT rolpassword FROM pg_authid WHERE rolname = 'app'");
userlist("\xef\xbb\xbf; users", '"plain" "plain-secret"', qq("app" "$scram" "" ""), '"old" "md5' . md5_hex('old-secretold') . '"',
    '', '"web" "it""s a secret"', '"boss" "boss-secret"');

my $t = Tanist->new(
    cluster  => $c,
    settings => {
        auth              => { auth_file   => $file, auth_query => "''" },
        admin             => { admin_users => 'boss' },
        'database shared' => { cluster     => 'prod', dbname => 'app', user => 'legacy', password => "'legacy-secret'" },
    });
$t->start;

# Whom the server takes the client for, or the SQLSTATE of the refusal.
sub whoami
{
    my ($db, $user, $password) = @_;
    my $w = $t->wire($db, user => $user, password => $password, fail_ok => 1);
    return $w->{error}{C} if $w->{error};
    my $who = $w->value('SELECT session_user');
    $w->terminate;
    return $who;
}

is(whoami('app', 'plain', 'plain-secret'), 'plain', 'auth_file: a password as it is');
is(whoami('app', 'plain', 'wrong'), '28P01', 'and a wrong one');
is(whoami('app', 'app', 'app-secret'), 'app', 'a SCRAM verifier');
is(whoami('app', 'app', 'wrong'), '28P01', 'which a wrong password does not fit');
is(whoami('app', 'other', 'other-secret'), '28P01', 'a role of PostgreSQL that is not in the file');
my $boss = $t->wire('pgbouncer', user => 'boss', password => 'boss-secret');
ok(!$boss->query('SHOW VERSION')->{error}, 'the console for a user that PostgreSQL does not know');

# ---- One role for all clients of a database ----

is(whoami('shared', 'web', q(it"s a secret)), 'legacy', 'a forced user');
is(whoami('shared', 'web', 'legacy-secret'), '28P01', 'clients still prove who they are');
is(whoami('shared', 'plain', 'plain-secret'), 'legacy', 'for all of them');
my ($one, $two) = ($t->wire('shared', user => 'web', password => q(it"s a secret)), $t->wire('shared', user => 'plain', password => 'plain-secret'));
ok(!$one->query('INSERT INTO t VALUES (1)')->{error}, 'with its rights');
$c->wait_catchup;
is($two->value('SELECT count(*) FROM t'), '1', 'in one pool');
sub rows { my ($what) = @_; my $r = $boss->query("SHOW $what"); return map { my $row = $_; +{ map { $r->{names}[$_] => $row->[$_] } 0 .. $#$row } } @{ $r->{rows} } }
is(join(' ', map { $_->{user} } grep { $_->{database} eq 'shared' } rows('POOLS')), 'legacy', 'SHOW POOLS has it once, under the role');
is(join(' ', sort map { $_->{user} } grep { $_->{database} eq 'shared' } rows('CLIENTS')), 'plain web', 'SHOW CLIENTS has who came');
is((grep { $_->{name} eq 'shared' } rows('DATABASES'))[0]{force_user}, 'legacy', 'SHOW DATABASES: force_user');
unlike(join(' ', map { $_->{value} // '' } rows('CONFIG')), qr/legacy-secret/, 'SHOW CONFIG hides the password');
unlike((Tanist::run_cli('config', 'dump', '-c', $t->conf_file))[1], qr/legacy-secret/, 'so does config dump');

# ---- Reload ----

$c->sql('pg1', "ALTER ROLE legacy PASSWORD 'newer'");
$t->set('database shared', password => 'newer');
userlist('"plain" "plain-secret"', '"web" "another"', '"boss" "boss-secret"');
is(($t->reload)[0], 0, 'a reload with new secrets');
eventually_ok(sub { whoami('shared', 'web', 'another') eq 'legacy' }, 'is followed');
is(whoami('shared', 'web', q(it"s a secret)), '28P01', 'the old one is refused');
is(whoami('app', 'app', 'app-secret'), '28P01', 'a user that left the file is not known any more');
$t->set('database shared', user => undef, password => undef);
is(($t->reload)[0], 0, 'without a forced user');
eventually_ok(sub { $one->query('SELECT 1')->{closed} }, 'its clients are disconnected');
eventually_ok(sub { whoami('shared', 'plain', 'plain-secret') eq 'plain' }, 'and come back as themselves');
userlist('"plain" "plain-secret"', 'web another');
my ($rc, $out, $err) = $t->reload;
is($rc, 1, 'a broken file is refused');
like($err, qr/userlist\.txt:2: expected "user" "password"/, 'with the line');
is(whoami('app', 'plain', 'plain-secret'), 'plain', 'the old one stays in force');

# ---- Beside the passwords of PostgreSQL ----

userlist('"web" "another"');
$t->set(auth => auth_query => undef);
is(($t->reload)[0], 0, 'with auth_query');
eventually_ok(sub { whoami('app', 'other', 'other-secret') eq 'other' }, 'who is not in the file has the password of PostgreSQL');
$_->close for $boss, $one, $two;
$t->stop;
done_testing();
