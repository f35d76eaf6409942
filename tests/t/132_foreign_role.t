# A role that no setting names cannot follow a session to another server connection: the session is pinned, and its connection
# is never given to another one.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Compare;
use Test::More;

# The role alone is to pin.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid, set_user' });

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE ROLE low LOGIN;
CREATE ROLE first;
CREATE TABLE seen (tag text, who text DEFAULT current_user);
GRANT ALL ON seen TO PUBLIC;
SQL
my $has_set_user = $c->sql('pg1', q(SELECT count(*) FROM pg_available_extensions WHERE name = 'set_user'));
$c->sql('pg1', 'CREATE EXTENSION set_user', 'app') if $has_set_user;
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, 'pool *' => { pool_size => 2 } });
$t->start;

sub session { return $t->wire('app', user => 'tanist', @_) }
sub pins { return join ',', map { $_->{pin} } $t->console('SHOW PINS') }
sub writer { return $_[0]->value(q(INSERT INTO seen VALUES ('x') RETURNING who)) }
sub gone { return $c->poll_sql('pg1', "SELECT count(*) = 0 FROM pg_stat_activity WHERE pid = $_[0]") }

my $other = session();
$t->wait_current;

subtest 'SET ROLE follows the session' => sub {
    my $w = session();
    $w->query('DO $$ BEGIN SET ROLE low; END $$');
    is(pins(), '', 'the session is not pinned');
    is(writer($other), 'tanist', 'another session keeps its role');
    is(writer($w), 'low', 'the session has the role');
};

subtest 'the setting no longer names the role' => sub {
    my $w = session();
    $w->query('BEGIN; SET ROLE first; SELECT 1');
    $c->sql('pg1', 'ALTER ROLE first RENAME TO renamed');
    $w->query('DO $$ BEGIN EXECUTE $x$ SELECT 1 $x$; END $$; COMMIT');
    is(pins(), 'role', 'the session is pinned');
    is($w->value('SELECT current_user'), 'renamed', 'its reads have the role');
    is(writer($other), 'tanist', 'another session keeps its role');
    my $pid = $w->value('SELECT pg_backend_pid()');
    $w->terminate;
    ok(gone($pid), 'the server connection ends with the session');
};

subtest 'extension set_user' => sub {
    plan skip_all => 'this server does not have it' unless $has_set_user;
    my $w = session();
    $w->value(q(SELECT set_user('low')));
    is(pins(), 'role', 'set_user() pins the session');
    is($w->value('SELECT current_user'), 'low', 'its reads have the role');
    is(writer($other), 'tanist', 'another session keeps its role');
    is(writer($w), 'low', 'its writes have the role');
    $w->value('SELECT reset_user()');
    is(writer($w), 'tanist', 'reset_user() gives the session its own role again');

    $w->value(q(SELECT set_user('low')));
    my $pid = $w->value('SELECT pg_backend_pid()');
    $w->terminate;
    ok(gone($pid), 'the server connection ends with a session that did not reset its role');

    $w = session();
    $w->value(q(SELECT set_session_auth('low')));
    is(pins(), 'role', 'set_session_auth() pins the session');
    is(writer($other), 'tanist', 'another session keeps its role after set_session_auth()');
    $w->terminate;

    # Behind SET SESSION AUTHORIZATION the function only changes what RESET leads to, so nothing pins.
    $t->console('RECONNECT');
    $w = session();
    $w->value(q(SELECT set_config('session_authorization', 'tanist', false), set_session_auth('low')));
    is(writer($other), 'tanist', 'a session user that RESET does not undo reaches no other session');
    $w->terminate;

    # The role stays the same, so nothing pins; but the server refuses RESET ROLE from now on.
    for my $request (Q(q(INSERT INTO seen VALUES ('y') RETURNING who)), P('', q(INSERT INTO seen VALUES ('y') RETURNING who)) . B('', '') . E('') . S()) {
        $t->console('RECONNECT');
        my $mark = $t->log_offset;
        session()->value(q(SELECT set_user_u('tanist')));
        $other->send_raw($request);
        is_deeply($other->result->{rows}, [ ['tanist'] ], 'a request succeeds behind a reset that is refused');
        ok($t->find_event('server.setup.failed', $mark, sqlstate => '42501'), 'the refused reset is logged');
    }
    is($other->value(q(SELECT count(*) FROM seen WHERE tag = 'y')), 2, 'each request ran once');

    $t->set('pool *', pool_mode => 'session');
    $t->reload;
    for my $function (qw(set_user set_session_auth)) {
        $w = session();
        $pid = $w->value("SELECT pg_backend_pid(), $function('low')");
        $w->terminate;
        ok(gone($pid), "session pooling closes the server connection after $function()");
    }
};

$t->stop;
done_testing();
