# A role is known by its OID: one that gets the name of another logs in at once, and gets nothing of the former one.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', q(CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()'), 'app');
my $t = Tanist->new(cluster => $c);
$t->start;
my %admin = (
    directly         => Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'app'),
    'through tanist' => $t->wire('app', user => 'tanist'));
my $serial = 0;

sub told { my ($r) = @_; return $r->{error} ? "$r->{error}{C} $r->{error}{M}" : $r->{rows}[0][0] }

# Returns the OID of the new role.
sub replace
{
    my ($admin, $role, $password) = @_;
    $admin->value(++$serial % 2 ? "DROP ROLE $role" : "ALTER ROLE $role RENAME TO was$serial");
    $admin->value("CREATE ROLE $role LOGIN PASSWORD '$password'");
    return $admin{directly}->value("SELECT '$role'::regrole::oid");
}

my $who = 'SELECT oid FROM pg_roles WHERE rolname = session_user';

sub oid_of
{
    my ($database, $user, $password) = @_;
    my $w = $t->wire($database, user => $user, password => $password, fail_ok => 1);
    return told($w->{error} ? $w : $w->query("$who AND txid_current() > 0"));
}

sub configure { my (@change) = @_; $t->set(@change); my ($rc, undef, $err) = $t->reload; die "$err\n" if $rc; return }

subtest 'a replica that still has the former role' => sub {
    $admin{directly}->value(q(CREATE ROLE late LOGIN PASSWORD 'late-secret'));
    my $verifier = $admin{directly}->value(q(SELECT rolpassword FROM pg_authid WHERE rolname = 'late'));
    $c->wait_catchup;
    my $former = $t->wire('app', user => 'late');
    $former->query('BEGIN');
    $c->pause_replay('pg2');
    my $oid = replace($admin{directly}, 'late', $verifier);
    my $w = $t->wire('app', user => 'late');
    $w->value('SET tanist.consistency = eventual');
    is($w->value('SELECT here()'), $c->node('pg1')->port, 'gets no read of the new one') for 1 .. 3;
    unlike(told($former->query("$who AND txid_current() > 0")), qr/^$oid$/, 'an open transaction of the former role does not become the new one');
    $c->resume_replay('pg2');
    eventually_ok(sub { $w->value('SELECT here()') == $c->node('pg2')->port }, 'the replica is used when it has the role');
};

subtest 'the query of each login is prepared once' => sub {
    my $node = $c->node('pg1');
    $c->sql('pg1', $_) for q(ALTER SYSTEM SET log_min_duration_statement = 0), 'SELECT pg_reload_conf()';
    my $lookup = qr/tanist_\d+: SELECT rolname, rolpassword, rolcanlogin/;
    eventually_ok(sub { $t->wire->terminate; slurp_file($node->logfile) =~ /execute $lookup/ }, 'a login executes it by name');
    my $from = -s $node->logfile;
    $t->wire->terminate for 1 .. 3;
    is(join(' ', slurp_file($node->logfile, $from) =~ /(parse|execute) $lookup/g), 'execute execute execute', 'later logins parse nothing');
    $c->sql('pg1', $_) for 'ALTER SYSTEM RESET log_min_duration_statement', 'SELECT pg_reload_conf()';
};

# The nodes trust the role `open`, whose clients bring no password.
for my $node (map { $c->node($_) } $c->names) {
    my $file = $node->data_dir . '/pg_hba.conf';
    my $rules = slurp_file($file);
    unlink $file;
    append_to_file($file, "host all open all trust\n$rules");
    $node->reload;
}
$admin{directly}->value("CREATE ROLE $_ LOGIN PASSWORD 'first'") for qw(ci open);
$t->set('database forced', cluster => 'prod', dbname => 'app', user => 'open');
my $own_query = q('SELECT usename, passwd FROM pg_shadow WHERE usename = $1');
for my $case ([ 'scram-sha-256', 'ci' ], [ 'password', 'ci' ], [ 'server', 'ci' ], [ 'md5', 'ci', $own_query ], [ 'trust', 'open' ]) {
    my ($method, $role, $query) = @$case;
    configure(auth => method => $method, auth_query => $query, cleartext_passwords => 'allow');
    for my $way (sort keys %admin) {
        for my $password ('one', 'two', 'two') {
            my $oid = replace($admin{$way}, $role, $password);
            is(oid_of('app', $role, $password), $oid, "$method, $way: the session has the new role");
        }
        next if $method eq 'trust';
        my $oid = replace($admin{$way}, $role, 'three');
        like(oid_of('app', $role, 'two'), qr/^28P01 /, "the former role's password is refused");
        for my $password ('four', 'five') {
            $admin{$way}->value("ALTER ROLE $role PASSWORD '$password'");
            is(oid_of('app', $role, $password), $oid, 'a new password works at once');
        }
    }
}
for (1 .. 4) {
    my $oid = replace($admin{directly}, 'open', 'unused');
    is(oid_of('forced', 'app'), $oid, 'the user of [database] is the new role');
}
$t->stop;

# A result is not used again if tanist notices a changed role or a reload after it. A new process has no such change left to notice.
subtest 'an auth_query that hangs' => sub {
    $c->sql('pg1', q(CREATE VIEW logins AS SELECT rolname, rolpassword FROM pg_authid), 'postgres');
    $t->set(auth => method => undef, auth_query => q('SELECT * FROM public.logins WHERE rolname = $1'));
    $t->start;
    my $locker = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'postgres');
    $t->wire('tanist')->terminate;
    $locker->value('BEGIN; DROP VIEW logins');
    is($t->wire('tanist', fail_ok => 1)->{error}, undef, 'its last result admits the right password');
    is($t->wire('tanist', password => 'wrong', fail_ok => 1)->{error}{C}, '28P01', 'and refuses a wrong one');
    ok(!$t->find_event('auth.query.failed', 0), 'before the query has timed out');
    $locker->value('ROLLBACK');
    $locker->terminate;
};
$t->stop;
done_testing();
