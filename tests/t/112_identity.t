# Who is served, and as whom, while roles change on the primary itself, past the port. A pooled server connection lets nobody in whom
# PostgreSQL would refuse, and is nobody else's; who is connected goes on where PostgreSQL lets him.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use IO::Select;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# Sessions that ask for their backend are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid' });

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE salaries AS SELECT 100 AS eur; GRANT ALL ON salaries TO app', 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { auth => { auth_cache_ttl => '1h' }, 'pool *' => { pool_size => 5 }, routing => { max_lag => 'off' } });
$t->start;

sub try_login { my ($user, %o) = @_; return $t->wire($o{db}, user => $user, fail_ok => 1, %o) }
# What a login says, and a session of its own then: SQLSTATE and text, or the value.
sub told { my ($r) = @_; return $r->{error} ? "$r->{error}{C} $r->{error}{M}" : $r->{rows}[0] && $r->{rows}[0][0] }

sub once
{
    my ($sql, $user, %o) = @_;
    my $w = try_login($user, %o);
    my $got = $w->{error} ? told($w) : told($w->query($sql));
    $w->{error} ? $w->close : $w->terminate;
    return $got;
}

# The pool has servers of the role on both nodes.
sub warm { my ($user, %o) = @_; is(once($_, $user, %o), '1', "$user works") for 'SELECT 1', 'SELECT 1 FROM txid_current()' }
sub becomes { my ($code, $want, $what) = @_; my $got; ok(poll_until(sub { ($got = $code->()) =~ $want }, 20), $what) or diag($got) }

# ---- The name of a role is given to another one ----

# While nobody is connected nobody looks at the roles, so the first login does. Only time can show that.
$c->sql('pg1', q(CREATE ROLE ci LOGIN PASSWORD 'ci-secret'; GRANT app TO ci));
$c->wait_catchup;
warm('ci');
$c->sql('pg1', q(DROP ROLE ci; CREATE ROLE ci LOGIN PASSWORD 'ci-secret'));
$c->wait_catchup;
sleep 2;
like(once('SELECT eur FROM salaries', 'ci'), qr/^42501 /, 'a role made anew while nobody was connected has the rights of the new one');

warm('app');
my ($idle, $busy) = map { $t->wire } 1 .. 2;
$idle->query('SELECT 1');
$busy->query('BEGIN; UPDATE salaries SET eur = 101');
$c->sql('pg1', q(BEGIN; ALTER ROLE app RENAME TO app_old; CREATE ROLE app LOGIN PASSWORD 'app-secret'; COMMIT));
$c->wait_catchup;
my $denied = qr/^42501 permission denied for table salaries/;
becomes(sub { once('UPDATE salaries SET eur = 999 WHERE false', 'app') }, $denied, 'the new role may not write what only the old one may');
is(once($_, 'app'), 'app', "$_") for 'SELECT current_user FROM pg_class LIMIT 1', q(SELECT current_user || left(txid_current()::text, 0));
like(once('SELECT eur FROM salaries', 'app'), $denied, 'nor read it');
my $end = $idle->result;
is(told($end), '57P01 terminating connection because "app" is another role now', 'a session of the old role ends');
is($busy->value('SELECT eur FROM salaries'), '101', 'one in a transaction is still the old role');
ok(!$busy->query('COMMIT')->{error}, 'and commits');
ok($busy->closed_in(20), 'then it ends, too');
is($c->sql('pg1', 'SELECT eur FROM salaries', 'app'), '101', 'what it did is there');
is($c->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE usename = 'app_old')), '0', 'no server of the old role is left')
    if poll_until(sub { $c->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE usename = 'app_old')) eq '0' });


# ---- Who may not log in any more ----

$c->sql('pg1', <<'SQL');
CREATE ROLE short LOGIN PASSWORD 'short-secret'; CREATE ROLE fired LOGIN PASSWORD 'fired-secret';
CREATE ROLE tenant LOGIN PASSWORD 'tenant-secret'; CREATE ROLE guest LOGIN PASSWORD 'guest-secret';
CREATE ROLE full LOGIN PASSWORD 'full-secret'; CREATE ROLE calm LOGIN PASSWORD 'calm-secret'; CREATE DATABASE rented;
CREATE ROLE shrunk LOGIN PASSWORD 'shrunk-secret';
SQL
$c->wait_catchup;
warm($_) for qw(short fired guest full calm);
warm('tenant', db => 'rented');
my %w = map { $_ => $t->wire($_ eq 'tenant' ? 'rented' : 'app', user => $_) } qw(short fired tenant guest full calm);
$_->query('SELECT txid_current()') for values %w;
my $pw = qr/^28P01 password authentication failed for user/;
# Nothing in the catalogs changes when the time is over.
$c->sql('pg1', q(DO $$ BEGIN EXECUTE format('ALTER ROLE short VALID UNTIL %L', clock_timestamp() + '2 s'); END $$));
is($w{short}->value('SELECT 1'), '1', 'VALID UNTIL comes: a session works');
becomes(sub { once('SELECT 1', 'short') }, $pw, 'once it is over, nobody logs in');
is($w{short}->value($_), '1', "who is connected goes on: $_") for 'SELECT 1', 'SELECT 1 FROM txid_current()';

$c->sql('pg1', 'ALTER ROLE fired NOLOGIN; REVOKE CONNECT ON DATABASE rented FROM PUBLIC');
becomes(sub { once('SELECT 1', 'fired') }, qr/^28000 role "fired" is not permitted to log in$/, 'NOLOGIN');
becomes(sub { once('SELECT 1', 'tenant', db => 'rented') }, qr/^42501 permission denied for database "rented"$/, 'REVOKE CONNECT');
is(told($w{fired}->result), '28000 role "fired" is not permitted to log in', 'a session of the role ends');
is(told($w{tenant}->result), '42501 permission denied for database "rented"', 'so does one in the database');

my $hba = $c->node('pg1')->data_dir . '/pg_hba.conf';
my $rules = PostgreSQL::Test::Utils::slurp_file($hba);
sub write_hba { open my $out, '>', $hba or die; print $out @_; close $out; $c->sql('pg1', 'SELECT pg_reload_conf()') }
write_hba("host all guest all reject\n", $rules);
becomes(sub { once('SELECT 1', 'guest') }, qr/^28000 pg_hba.conf rejects connection/, 'a reject line in pg_hba.conf');
is($w{guest}->value('SELECT 1 FROM txid_current()'), '1', 'who is connected goes on');
write_hba($rules);
becomes(sub { once('SELECT 1', 'guest') }, qr/^1$/, 'without the line the role logs in again');

$c->sql('pg1', 'ALTER ROLE full CONNECTION LIMIT 0');
becomes(sub { once('SELECT 1', 'full') }, qr/^53300 too many connections for role "full"/, 'CONNECTION LIMIT 0');
$c->sql('pg1', 'ALTER ROLE full CONNECTION LIMIT 2');
becomes(sub { once('SELECT 1', 'full') }, qr/^1$/, 'CONNECTION LIMIT 2');
my @full = map { $t->wire('app', user => 'full') } 1 .. 5;
$_->send_message('Q', Wire::cstr('BEGIN; SELECT txid_current()')) for @full;
ok(poll_until(sub { 3 == grep { $_->{waits_for} eq 'max_user_connections' } $t->console('SHOW CLIENTS') }), 'bounds the pool: others wait');
my $served = 0;
while (@full) {
    my $next = poll_until(sub { (grep { IO::Select->new($_->{socket})->can_read(0) } @full)[0] }) or last;
    $served++ unless $next->result->{error} || $next->query('COMMIT')->{error};
    $next->terminate;
    @full = grep { $_ != $next } @full;
}
is($served, 5, 'and are served in their turn');

# The pool shrinks while a login must be proven: its idle servers make room.
$_->query('SELECT txid_current()') for my @shrinks = map { $t->wire('app', user => 'shrunk') } 1 .. 4;
$_->send_message('Q', Wire::cstr('SELECT txid_current() FROM pg_sleep(0.2)')) for @shrinks;
$_->result for @shrinks;
my $mark = $t->log_offset;
$c->sql('pg1', 'SELECT pg_reload_conf()');
$t->wait_for_event('roles.changed', $mark, user => 'shrunk');
$t->set('pool *.shrunk', pool_mode => 'transaction', pool_size => 1);
$t->reload;
becomes(sub { once('SELECT 1', 'shrunk') }, qr/^1$/, 'a login to a pool that is too big now');
$_->terminate for @shrinks;
my @calm = sort split /\n/, $c->sql('pg1', q(SELECT pid FROM pg_stat_activity WHERE usename = 'calm'));

# ---- Defaults ----

$c->sql('pg1', q(ALTER ROLE calm IN DATABASE postgres SET work_mem = '7MB'));
my $admin = $t->wire('postgres', user => 'tanist');
is($admin->query(q(ALTER ROLE guest SET work_mem = '8MB'))->{error}, undef, 'ALTER ROLE SET through the port');
is(once('SHOW work_mem', 'guest'), '8MB', 'is known at once');
$admin->terminate;
$c->sql('pg1', q(ALTER ROLE guest SET timezone = 'Asia/Tokyo'; ALTER ROLE guest SET work_mem = '23MB'));
becomes(sub { once('SHOW work_mem', 'guest') }, qr/^23MB$/, 'ALTER ROLE SET: new sessions have the new defaults');
my $tokyo = try_login('guest');
is($tokyo->{parameters}{TimeZone}, 'Asia/Tokyo', 'and are told so at login');
$tokyo->terminate;
is(join(' ', sort split /\n/, $c->sql('pg1', q(SELECT pid FROM pg_stat_activity WHERE usename = 'calm'))), "@calm",
    'none of this made servers of another role log in again');

# A connection that is opened on a lagging replica has the defaults of before.
$c->wait_catchup;
my $lagging = $t->wire('app', user => 'guest');
$lagging->value($_) for 'SET tanist.consistency = eventual', q(SET tanist.route = 'replica');
$c->pause_replay('pg2');
$mark = $t->log_offset;
$c->sql('pg1', q(ALTER ROLE guest SET work_mem = '24MB'));
$t->wait_for_event('roles.changed', $mark, user => 'guest');
my $default = q(SELECT concat_ws(' ', pg_is_in_recovery(), current_setting(name), reset_val::int / 1024) FROM pg_settings WHERE name = 'work_mem');
is($lagging->value($default), 't 23MB 23', 'a replica that has not replayed ALTER ROLE SET has the old default');
$c->resume_replay('pg2');
becomes(sub { $lagging->value($default) }, qr/^t 23MB 24$/, 'its connections are replaced when it has, and the session keeps its value');
$lagging->terminate;

# A pool without a key keeps its connections, but none whose defaults are older than a session.
$c->sql('pg1', q(CREATE ROLE twice LOGIN PASSWORD 'twice-secret'));
my $holder = $t->wire('app', user => 'twice');
my $outdated = $holder->value('BEGIN; SELECT pg_backend_pid() FROM txid_current()');
$c->sql('pg1', q(ALTER ROLE twice SET work_mem = '9MB'));
becomes(sub { join ' ', map { once('SHOW work_mem', 'twice') } 1 .. 4 }, qr/^9MB 9MB 9MB 9MB$/, 'sessions begin with a new default');
my @later = map { $t->wire('app', user => 'twice') } 1 .. 4; # on both workers
$mark = $t->log_offset;
$c->sql('pg1', q(ALTER ROLE twice PASSWORD 'unknown'));
$t->wait_for_event('roles.changed', $mark, user => 'twice');
$holder->query('COMMIT');
becomes(sub { $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE pid = $outdated") }, qr/^0$/, 'a second change does not keep an older connection');
is(join(' ', map { $_->value('SHOW work_mem') } @later), '9MB 9MB 9MB 9MB', 'so no session goes back to the old default');
$_->terminate for $holder, @later;

# ---- A password is changed while clients are connected ----

sub pids { my ($user, $node) = @_; return $c->sql($node // 'pg1', "SELECT string_agg(pid::text, ' ' ORDER BY pid) FROM pg_stat_activity WHERE usename = '$user'") }
$c->sql('pg1', q(CREATE ROLE rotated LOGIN PASSWORD 'rotated-secret'));
$c->wait_catchup;
$mark = $t->log_offset;
my @old = map { $t->wire('app', user => 'rotated') } 1 .. 6; # on both workers
is($_->value('SELECT 1 FROM txid_current()'), '1', 'a client is connected') for @old;
is($old[0]->value('SELECT 1'), '1', 'and reads');
$c->sql('pg1', q(ALTER ROLE rotated PASSWORD 'second'));
$c->wait_catchup;
ok($t->wait_for_event('roles.changed', $mark, user => 'rotated'), 'the change is noticed');
my $before = pids('rotated');
$t->console('RECONNECT');
is(join(' ', map { $_->value('SELECT 1 FROM txid_current()') } @old, @old), join(' ', (1) x 12), 'writes go on when the pool is to have new servers');
is(join(' ', map { $_->value('SELECT 1') } @old), join(' ', (1) x 6), 'so do reads');
my $new = try_login('rotated', password => 'second');
is($new->{error}, undef, 'the first login with the new password works') or diag(explain($new->{error}));
is($new->value('SELECT 1 FROM txid_current()'), '1', 'and its session');
becomes(sub { my %now = map { $_ => 1 } split / /, pids('rotated') // ''; (grep { $now{$_} } split / /, $before) ? 'old' : 'new' }, qr/new/, 'now the servers are replaced');
is(join(' ', map { $_->value('SELECT 1 FROM txid_current()') } @old), join(' ', (1) x 6), 'for the old clients, too');
is(once('SELECT 1', 'rotated'), '28P01 password authentication failed for user "rotated"', 'the old password is no good any more');

# ---- The same password gets a new salt, and the pool is too small ----

$t->stop;
# Another worker would have a pool of its own, without any connection.
$t->set(tanist => workers => 1)->start;
$c->sql('pg1', q(CREATE ROLE salted LOGIN PASSWORD 'salted-secret'));
my ($occupant, @waiters) = map { $t->wire('app', user => 'salted') } 1 .. 4;
$occupant->value('BEGIN; SELECT txid_current()');
$c->sql('pg1', q(ALTER ROLE salted PASSWORD 'salted-secret'));
poll_until(sub { !$c->sql('pg1', q(SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename = 'salted' AND backend_xid IS NULL)) });
$_->send_message('Q', Wire::cstr('SELECT 1 FROM txid_current()')) for @waiters;
eventually_ok(sub { grep { !$_->silent_for(0.01) } @waiters }, 'a waiting session is ended');
$t->wire('app', user => 'salted');
is(join(' ', sort map { ($_->result->{error} // { C => 'ok' })->{C} } @waiters), '57P01 ok ok', 'its new login brings the key for the others');
$occupant->value('COMMIT');

# ---- Without the right to read pg_authid ----

$c->sql('pg1', q(CREATE ROLE watcher LOGIN PASSWORD 'watcher-secret'; GRANT pg_monitor TO watcher));
$c->wait_catchup;
$t->stop;
my $open = Tanist->new(cluster => $c, name => 'open', settings => { auth => { method => 'trust' }, failover => { mode => 'follow' } });
$open->set('cluster prod', monitor => q('user=watcher dbname=postgres'));
$open->set("node $_", host => "'" . $c->node($_)->host . "'") for $c->names;
$open->start;
$t = $open;
is(once('SELECT current_user', 'calm'), 'calm', 'a role logs in');
ok($open->find_event('roles.partly', 0), 'the log says what is not noticed');
my $calm = $t->wire('app', user => 'calm');
$c->sql('pg1', 'BEGIN; ALTER ROLE calm RENAME TO storm; CREATE ROLE calm LOGIN; COMMIT');
is(told($calm->result), '57P01 terminating connection because "calm" is another role now', 'that the name belongs to another role is');
$open->stop;
done_testing();
