# A client's statement never runs if what tanist sent ahead of it failed or was cancelled. It runs on another server connection,
# or it gets the error; the client stays connected.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use POSIX ();
use TanistCluster;
use Tanist;
use Wire;
use Compare;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE seen (tag text, who text DEFAULT current_user, mem text DEFAULT current_setting('work_mem'));
CREATE TABLE named (a int);
CREATE ROLE low;
GRANT low TO app;
GRANT ALL ON seen, named TO app, low;
SQL
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, 'pool *' => { pool_size => 1 } });
$t->start;

sub direct { return Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'app') }
my ($admin, $locker) = (direct(), direct());
my $other = $t->wire;
$t->wait_current;

sub must { my ($w, @sql) = @_; for (@sql) { my $r = $w->query($_); die "$_: $r->{error}{M}\n" if $r->{error} } return $w }
sub seen { return $admin->value("SELECT coalesce(string_agg(who || ' ' || mem, ','), '') FROM seen WHERE tag LIKE '$_[0]%'") }
sub insert { return "INSERT INTO seen VALUES ('$_[0]')" }
sub outcome { my ($r) = @_; return $r->{closed} ? 'closed' : $r->{error} ? "$r->{error}{C} $r->{status}" : "@{ $r->{tags} } $r->{status}" }

# The pool's only connection becomes a new one that another session has used.
sub hand_over
{
    $t->console('RECONNECT');
    must($other, @_, insert('other'));
    return;
}

# A lock on pg_proc stops the settings on a connection that has not called set_config() yet. The test's own queries are run once
# before, so that they do not need that catalog.
my $waiter = q(SELECT coalesce(max(pid), 0) FROM pg_stat_activity WHERE usename = 'app' AND wait_event_type = 'Lock' AND backend_type = 'client backend');
must($admin, 'SELECT pg_cancel_backend(0)');
$admin->value($waiter);

sub blocked { return poll_until(sub { $admin->value($waiter) }) }

# Sends bytes while the table is locked, and cancels the backend that waits for it.
sub interrupt
{
    my ($w, $table, $bytes) = @_;
    must($locker, 'BEGIN', "LOCK $table");
    $w->send_raw($bytes);
    my $pid = blocked();
    $admin->value("SELECT pg_cancel_backend($pid)");
    poll_until(sub { $admin->value($waiter) != $pid });
    must($locker, 'ROLLBACK');
    return;
}

sub tuned { return must($t->wire, "SET work_mem = '5MB'", @_) }

my $padding = ' ' x 100_000;
my %requests = (
    query    => sub { Q(insert($_[0]) . ' RETURNING tag') },
    insert   => sub { Q(insert($_[0])) },
    extended => sub { P('', insert($_[0])) . B('', '') . E('') . S() },
    prepared => sub { P('s', insert($_[0])) . B('', 's') . E('') . S() },
    flush    => sub { P('s', insert($_[0])) . D('S', 's') . H() . B('', 's') . E('') . S() },
    long     => sub { Q(insert($_[0]) . $padding) },
);

subtest 'pg_cancel_backend() hits the settings' => sub {
    for my $form (sort keys %requests) {
        my $w = tuned();
        hand_over();
        my $mark = $t->log_offset;
        interrupt($w, 'pg_proc', $requests{$form}->($form));
        is(outcome($w->result), 'INSERT 0 1 I', "$form: the request succeeds");
        is(seen($form), 'app 5MB', "$form: it ran once, with its own settings");
        ok($t->find_event('server.setup.failed', $mark, sqlstate => '57014'), "$form: the failed setup is logged");
        $w->terminate;
    }
};

subtest 'pg_cancel_backend() hits the settings ahead of a deferred BEGIN' => sub {
    my $w = tuned('BEGIN');
    hand_over();
    interrupt($w, 'pg_proc', Q(insert('begin')));
    is(outcome($w->result), 'INSERT 0 1 T', 'the request succeeds');
    is($w->value(q(SELECT string_agg(mem, ',') FROM seen WHERE tag = 'begin')), '5MB', 'it ran once, with its own settings');
    must($w, 'ROLLBACK');
    is(seen('begin'), '', 'it ran within the transaction');
};

subtest 'pg_cancel_backend() hits the role' => sub {
    my $w = tuned('SET ROLE low');
    hand_over();
    interrupt($w, 'pg_proc', Q(insert('role')));
    is(outcome($w->result), 'INSERT 0 1 I', 'the request succeeds');
    is(seen('role'), 'low 5MB', 'it ran once, as its own role');
};

subtest 'pg_cancel_backend() hits the start-up parameters of a login' => sub {
    hand_over();
    must($locker, 'BEGIN', 'LOCK pg_ts_config');
    my $child = fork // die "fork: $!\n";
    if (!$child) {
        my $w = eval { $t->wire('app', parameters => { default_text_search_config => 'pg_catalog.german' }) };
        POSIX::_exit($w ? 0 : 1);
    }
    my $pid = blocked();
    $admin->value("SELECT pg_cancel_backend($pid)");
    poll_until(sub { $admin->value($waiter) != $pid });
    must($locker, 'ROLLBACK');
    waitpid $child, 0;
    is($?, 0, 'the login succeeds');
};

subtest 'a deferred BEGIN fails' => sub {
    my $w = must($t->wire, "BEGIN /* not UTF-8: \xff */");
    is(outcome($w->query(insert('nobegin'))), '22023 E', 'the first statement gets the error');
    is(outcome($w->query('COMMIT')), 'ROLLBACK I', 'the transaction has failed');
    is(seen('nobegin'), '', 'the statement did not run');
};

subtest 'the client cancels while its settings are applied' => sub {
    for my $form (qw(query extended long)) {
        my $w = tuned();
        hand_over();
        must($locker, 'BEGIN', 'LOCK pg_proc');
        $w->send_raw($requests{$form}->("own $form"));
        blocked();
        $w->cancel;
        is(outcome($w->result), '57014 I', "$form: the request is cancelled while the lock is held");
        must($locker, 'ROLLBACK');
        is($w->value('SHOW work_mem'), '5MB', "$form: the session keeps its settings");
    }
    is(seen('own'), '', 'no statement ran');
};

subtest 'the settings fail on every connection' => sub {
    must($admin, 'ALTER ROLE app SUPERUSER');
    hand_over();
    my $w = tuned('SET track_io_timing = on');
    hand_over();
    must($admin, 'ALTER ROLE app NOSUPERUSER');
    hand_over();
    for my $form (sort keys %requests) {
        $w->send_raw($requests{$form}->("never $form"));
        is(outcome($w->result), '42501 I', "$form: the request gets the error");
    }
    is(seen('never'), '', 'no statement ran');
    must($admin, 'ALTER ROLE app SUPERUSER');
    is($w->value('SHOW work_mem'), '5MB', 'the session goes on afterwards');
    must($admin, 'ALTER ROLE app NOSUPERUSER');
};

subtest 'set_config() is revoked after the login of a connection' => sub {
    my $w = tuned();
    hand_over();
    must($admin, 'REVOKE EXECUTE ON FUNCTION set_config FROM PUBLIC');
    is(outcome($w->query(insert('revoked'))), 'INSERT 0 1 I', 'the request succeeds');
    is(seen('revoked'), 'app 5MB', 'it ran once, with its own settings');
    must($admin, 'GRANT EXECUTE ON FUNCTION set_config TO PUBLIC');
};

subtest 'pg_cancel_backend() hits a PREPARE that is repeated' => sub {
    my $w = must($t->wire, 'PREPARE p AS SELECT count(*) FROM named', 'BEGIN');
    hand_over();
    interrupt($w, 'named', Q(insert('prepare')));
    is(outcome($w->result), 'INSERT 0 1 T', 'the request succeeds');
    is(outcome($w->query('EXECUTE p')), 'SELECT 1 T', 'the transaction has the prepared statement');
    must($w, 'COMMIT');
};

subtest 'pg_cancel_backend() hits setup on a connection that the session must keep' => sub {
    for my $case ([ 'BEGIN', 'E', 'ROLLBACK' ], [ 'SELECT pg_advisory_lock(1)', 'I', 'SELECT pg_advisory_unlock(1)' ]) {
        my ($hold, $status, $release) = @$case;
        my $w = $t->wire;
        $w->send_raw(P('q', 'SELECT count(*) FROM named') . S());
        $w->result;
        hand_over();
        must($w, $hold, 'SELECT 1');
        interrupt($w, 'named', Q(insert('kept') . '; COMMIT; EXECUTE q'));
        is(outcome($w->result), "57014 $status", "$hold: the request gets the error");
        must($w, $release);
        is(seen('kept'), '', "$hold: no part of it ran");
        is(outcome($w->query('EXECUTE q')), 'SELECT 1 I', "$hold: the session goes on");
    }
};

subtest 'a timeout hits the setup' => sub {
    # statement_timeout also applies to the statements that must succeed.
    for my $case ([ 'statement_timeout', '1s', '57014' ], [ 'lock_timeout', '50ms', '55P03' ]) {
        my ($timeout, $limit, $sqlstate) = @$case;
        my $w = must($t->wire, 'PREPARE p AS SELECT count(*) FROM named', "SET $timeout = '$limit'", 'BEGIN');
        hand_over();
        must($locker, 'BEGIN', 'LOCK named');
        is(outcome($w->query(insert($timeout) . '; COMMIT')), "$sqlstate E", "$timeout: the request gets the error of the last attempt");
        must($locker, 'ROLLBACK');
        is(seen($timeout), '', "$timeout: it did not run");
        is(outcome($w->query('ROLLBACK')), 'ROLLBACK I', "$timeout: the session goes on");
    }
};

$t->stop;
done_testing();
