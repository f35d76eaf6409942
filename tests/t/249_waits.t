# Every reason of a wait (proxy/context/wait.h) has a case here, which shows that the wait ends on a cancel request, on a disconnect and on time.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Time::HiRes qw(time);
use Test::More;

# Sessions that ask for their backend are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid' });

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t AS SELECT 0 AS a;
CREATE TABLE other (a int);
CREATE TABLE gate (a int);
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO gate VALUES (1); RETURN NULL; END';
CREATE TABLE slow_commit (a int);
CREATE CONSTRAINT TRIGGER pass AFTER INSERT ON slow_commit INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION pass();
GRANT ALL ON t, other, gate, slow_commit TO app;
SQL
my $direct = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'app');
my $hba    = $c->node('pg1')->basedir . '/tanist_hba.conf';
append_to_file($hba, "host tanist all all trust\nhost app app all trust\nhost app +other all trust\n");

my ($READ, $WRITE, $GATED) = ('SELECT here() FROM t', 'INSERT INTO other VALUES (1)', 'INSERT INTO gate VALUES (1)');

# These are the daemon of the running case, its console, its other clients, and what undoes its changes to the cluster.
my ($t, $console, @others, @undo);

sub start { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)); return $w }
sub session { my (@sql) = @_; my $w = $t->wire; $w->value($_) for @sql; return $w }
sub outcome { my ($w) = @_; my $r = $w->result; return $r->{error} ? $r->{error}{C} : $r->{closed} ? 'closed' : 'ok' }
sub configure { my (@setting) = @_; $t->set(@setting)->write_conf; $console->value($_) for 'RELOAD', 'SHOW POOLS'; return }
sub lock_gate { $direct->value('BEGIN; LOCK gate IN SHARE MODE'); push @undo, sub { $direct->value('ROLLBACK') }; return }
sub freeze { my ($node) = @_; $c->freeze($node); push @undo, sub { $c->thaw($node) }; return }

# Returns the columns phase and waits_for of a client.
sub shown
{
    my ($w) = @_;
    $w->{own_port} //= $w->{socket}->sockport;
    my $clients = $console->query('SHOW CLIENTS');
    for my $values (@{ $clients->{rows} }) {
        my %row;
        @row{ @{ $clients->{names} } } = @$values;
        return join ' ', grep { $_ } @row{qw(phase waits_for)} if $row{port} == $w->{own_port};
    }
    return 'gone';
}

sub on_replica
{
    my (@begin) = @_;
    my $w = $t->wire;
    poll_until(sub { $w->value($_) for 'ROLLBACK', @begin; $w->value($READ) == $c->node('pg2')->port });
    return $w;
}

sub begin_login
{
    my ($user) = @_;
    my $w = Wire->open($t->host, $t->port);
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, user => $user, database => 'app'));
    return $w;
}

# Restarts the daemon while no node answers. The servers have no TLS, and a daemon that does not know that offers it.
sub ask_for_tls_at_start
{
    my $answer = sub { Wire->open($t->host, $t->port)->negotiate(Wire::SSL_REQUEST) };
    $t->stop;
    freeze($_) for $c->names;
    my $began = time;
    $t->start(topology => 0);
    my $leaving = Wire->open($t->host, $t->port);
    $leaving->send_raw(Wire::request(Wire::SSL_REQUEST));
    $leaving->reset;
    is($answer->(), 'S', 'its limit ends it');
    cmp_ok(time - $began, '>=', 2, 'and not early');
    $_->() for splice @undo;
    return eventually_ok(sub { $answer->() eq 'N' }, 'a node that answers decides');
}

sub leave_replica_behind
{
    $c->pause_replay('pg2');
    push @undo, sub { $c->resume_replay('pg2') };
    return session('UPDATE t SET a = 0');
}

# The backends of the manager stand still, so that no sample of the primary comes.
sub stop_samples
{
    # The second pass finds a worker that has connected meanwhile. Later connections are not used without a sample.
    for my $pass (1, 2) {
        my @pids = map { @$_ } @{ $direct->query(q(SELECT pid FROM pg_stat_activity WHERE usename = 'tanist' AND datname = 'postgres'))->{rows} };
        TestEnv::suspend($_) for grep { kill 'STOP', $_ } @pids;    # A short-lived one may have ended.
        push @undo, sub { kill 'CONT', @pids };
    }
    return;
}

sub fill_rule
{
    my ($id) = map { $_->{value} } grep { $_->{item} eq 'id' } $t->console("EXPLAIN ROUTE $GATED");
    configure('rule cap', statement => $id, max_in_flight => 1, max_in_flight_wait => '1h');
    lock_gate();
    push @others, start($t->wire, $GATED);
    return poll_until(sub { shown($others[-1]) eq 'sent' });
}

# The replica shows a commit that waits on the primary for a standby that does not exist.
sub hang_commit
{
    $c->sql('pg1', $_) for q(ALTER SYSTEM SET synchronous_standby_names = 'nobody'), 'SELECT pg_reload_conf()', 'CHECKPOINT';
    start($direct, 'UPDATE t SET a = 7');
    push @undo, sub { $c->sql('pg1', $_) for 'ALTER SYSTEM RESET synchronous_standby_names', 'SELECT pg_reload_conf()'; $direct->result };
    return poll_until(sub { $c->sql('pg2', 'TABLE t', 'app') == 7 });
}

# The commit stays in progress, while its connection is cut.
sub lose_commit
{
    my ($w) = @_;
    $w->value($_) for 'BEGIN', 'INSERT INTO slow_commit VALUES (1)';
    my $port = $w->value('SELECT inet_client_port()');
    start($w, 'COMMIT');
    $c->poll_sql('pg1', "SELECT wait_event_type = 'Lock' FROM pg_stat_activity WHERE client_port = $port");
    $c->{relays}{pg1}->set(cut => $port);
    return $w;
}

sub lose_read_twice
{
    my ($w) = @_;
    my $id = 'read ' . $w->{socket}->sockport;
    start($w, "SELECT pg_sleep(60), '$id'");
    for my $node (qw(pg2 pg1)) {
        poll_until(sub { $c->cut_connections($node, "wait_event = 'PgSleep' AND query ~ '$id'") });
    }
    return $w;
}

# A read of the table loses its connection while it waits for a lock. The function gets the code that releases that lock.
sub lose_read
{
    my ($w, $table, $with_release) = @_;
    my $locker = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'app');
    my $waits  = "wait_event_type = 'Lock' AND query ~ 'TABLE $table'";
    $t->wait_current;
    $locker->value("BEGIN; LOCK $table");
    my $mark = $t->log_offset;
    start($w, "/* tanist: primary */ TABLE $table");
    poll_until(sub { $c->cut_connections('pg1', $waits) });
    $t->wait_for_event('client.server.lost', $mark);
    $with_release->(sub { $locker->terminate });
    return $w;
}

# A read follows another one for at most 100 ms, and only while the database's code is verified. So this repeats until it sees one.
sub follow_read
{
    my ($w) = @_;
    return poll_until(
        sub {
            my $head = start($t->wire, 'TABLE t');
            push @others, $head;
            poll_until(sub { shown($head) ne 'idle' || !$head->silent_for(0) });
            start($w, 'TABLE t');
            return $w if shown($w) eq 'waiting split-off';
            $_->cancel && $_->result for $w, $head;
            return;
        });
}

# The catalog stays outdated, because its queries wait for pg_policy. The session-state queries that follow reads wait for pg_settings.
sub outdate_catalog
{
    my $w = session('BEGIN', 'CREATE VIEW new_code AS SELECT 1');
    $direct->value('BEGIN; LOCK pg_settings, pg_policy');
    push @undo, sub { $direct->value('ROLLBACK') };
    push @others, start($w, 'COMMIT');
    return poll_until(sub { shown($w) ne 'sent' && !$w->silent_for(0) });
}

sub lose_answered_read
{
    my ($w) = @_;
    start($w, "/* tanist: primary */ $READ");
    poll_until(sub { shown($w) eq 'settling' });
    $c->lose_connections(q(usename = 'app'));
    return $w;
}

# A read that finds the connection still being cleaned may get a new one, and is then not sent unconfirmed.
sub read_on_idle_server
{
    my ($w) = @_;
    poll_until(sub {
        my $servers = $console->query('SHOW SERVERS');
        my ($state) = grep { $servers->{names}[$_] eq 'state' } 0 .. $#{ $servers->{names} };
        return !grep { $_->[$state] ne 'idle' } @{ $servers->{rows} };
    });
    return start($w, $READ);
}

# The wait ends by itself after a second, so a slow console may miss it.
sub reader_awaits_position_ok
{
    my ($w) = @_;
    $w->value("/* tanist: primary */ $READ");
    my $shows_position = sub {
        my $named;
        start($w, 'SHOW tanist.floor');
        poll_until(sub { $named = shown($w) eq 'waiting position'; $named || !$w->silent_for(0) });
        $w->result;
        return $named;
    };
    return eventually_ok($shows_position, 'a session that has only read does not show as own-writes');
}

sub read_until_rebalance
{
    my ($w, $left) = ($t->wire, TestEnv::deadline($TestEnv::timeout));
    start($w, $READ);
    while ($left->() > 0) {
        if (!$w->silent_for(0.05)) {
            $w->result;
            start($w, $READ);
        } elsif (shown($w) eq 'waiting own-reads') {
            return $w;
        }
    }
    die "the session never waited for a rebalance\n";
}

# A case has these keys:
#   settings   what its daemon needs
#   client     makes a client, before the obstacle is there
#   first      further assertions with a client, once the obstacle is there
#   obstacle   what makes clients wait
#   enter      SQL, or a function, that makes the client wait
#   shown      phase and waits_for meanwhile
#   limit      the section and name of the setting that ends the wait
#   seconds    a fixed time after which it ends anyway
#   reloads    the limit is lowered while the client waits, and not before
#   late       the outcome at the limit
#   logs       what the log says then, if another cause would have the same outcome
#   cancel     'no key' during a login, 'ignored' if the outcome of a request must be found out first
my %login = (
    settings => { auth => { auth_hba_file => $hba }, tanist => { log_connections => 'on' } }, client => sub { 0 }, shown => qr/^none$/, cancel => 'no key',
    limit    => [ tanist => 'client_login_timeout' ], late => '57P03', logs => qr/longer than client_login_timeout/);
my %queued = (enter => $READ, limit => [ 'pool *' => 'query_wait_timeout' ], late => '53300');
my %capped = (obstacle => \&fill_rule, enter => $GATED, limit => [ 'rule cap' => 'max_in_flight_wait' ], late => '53400');
my $occupy = sub { push @others, session('BEGIN', $WRITE) };
my %cases  = (
    FIRST_PROBE => { instead => \&ask_for_tls_at_start },
    LOGIN_RULES => { %login, obstacle => sub { freeze('pg1') }, enter => sub { begin_login('other') } },
    STARTUP     => { %login, obstacle => sub { $t->console('PAUSE') }, enter => sub { begin_login('app') } },
    CONNECTION  => { %queued, obstacle => sub { $t->console('PAUSE') }, shown => qr/^waiting paused$/, reloads => 1 },
    SHARED_READ => {
        %queued,
        settings => { tanist => { workers => 1 }, routing => { read_write_split => 'off' }, 'pool *' => { pool_size => 1, reserve_pool_timeout => 0 } },
        client   => sub { session('TABLE t') }, obstacle => $occupy, enter => \&follow_read },
    NODE_CAP => {
        %queued,
        settings => { routing => { read_write_split => 'off' }, 'node pg1' => { max_in_flight => 1 } },
        obstacle => $occupy, shown => qr/^waiting max-in-flight$/ },
    RULE_CAP        => { %capped, shown => qr/^waiting max-in-flight$/ },
    RULE_CAP_LINKED => { %capped, shown => qr/^read$/, client => sub { session('BEGIN', $WRITE) } },
    NODE            => {
        obstacle => sub {
            $c->stop('pg1');
            push @undo, sub { $c->start('pg1') };
            poll_until(sub { !($t->console('SHOW CLUSTERS'))[0]{writer} });
        },
        enter => "/* tanist: primary */ $READ", shown => qr/^waiting no-writer$/, limit => [ failover => 'client_hold' ], late => '57P03' },
    REPLICA => {
        %queued,
        settings => { routing => { when_no_replica => 'wait' } },
        obstacle => sub { $t->console('DRAIN pg2') }, shown => qr/^waiting no-replica$/, late => '57P03' },
    FRESH => {
        client => \&on_replica, settings => { routing => { monotonic_wait => 'off' } },
        obstacle => sub { stop_samples(); leave_replica_behind() },
        enter  => $READ, shown => qr/^waiting recent-write$/, limit => [ routing => 'freshness_wait' ], late => 'ok' },
    VISIBLE => {
        client => \&on_replica, obstacle => \&hang_commit,
        enter  => sub { my ($w) = @_; $w->value($READ); start($w, "/* tanist: primary */ $READ") },
        shown  => qr/^waiting primary-behind$/, limit => [ failover => 'client_hold' ], late => '40001',
        settings => { routing => { monotonic_wait => '1ms' } } },
    POSITION => {
        obstacle => \&stop_samples, enter => sub { my ($w) = @_; $w->value($WRITE); start($w, 'SHOW tanist.floor') },
        shown    => qr/^waiting own-writes$/, seconds => 1, late => '57P03', first => \&reader_awaits_position_ok },
    COMMIT => {
        settings => { $c->relayed }, obstacle => \&lock_gate, enter => \&lose_commit, cancel => 'ignored',
        shown    => qr/^doubt \w/, limit => [ failover => 'client_hold' ], late => '08007' },
    TERMINATION => {
        client => sub { session('BEGIN', $WRITE) }, obstacle => \&stop_samples, cancel => 'ignored',
        enter  => 'SELECT pg_terminate_backend(pg_backend_pid())', shown => qr/^waiting/, seconds => 5, late => '08006' },
    CATALOG => {
        settings => { $c->relayed }, obstacle => \&outdate_catalog, enter => \&lose_answered_read, cancel => 'ignored',
        shown    => qr/^waiting/, limit => [ failover => 'client_hold' ], late => '08007' },
    CRASH => {
        settings => { $c->relayed, routing => { read_functions => 'pg_sleep' }, failover => { lost_transaction => 'error' } }, client => \&on_replica, obstacle => sub { },
        enter    => \&lose_read_twice, cancel => 'ignored', shown => qr/^waiting retry$/, seconds => 10, late => '40001' },
    # Without a crash, the wait for a turn ends when the probes would have shown one.
    SECOND_RUN => {
        settings => { $c->relayed }, client => sub { session('SET client_min_messages = error') },
        obstacle => sub { push @others, lose_read($t->wire, 'gate', sub { push @undo, @_ }) }, enter => sub { lose_read($_[0], 'other', sub { $_[0]->() }) },
        shown    => qr/^waiting retry$/, seconds => 2, late => 'ok' },
    OWN_REPLICA => {
        client => sub { on_replica('SET tanist.route = replica', 'BEGIN READ ONLY') }, obstacle => \&leave_replica_behind,
        enter  => $READ, shown => qr/^read recent-write$/, limit => [ failover => 'client_hold' ], late => '40001' },
    STANDINS => {
        obstacle => sub { push @others, on_replica('BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ'); freeze('pg2') },
        enter    => 'TRUNCATE gate', shown => qr/^read table-lock$/, limit => [ routing => 'table_lock_wait' ], late => 'ok',
        seconds  => 2, logs => qr/within table_lock_wait/ },
    UNCONFIRMED => {
        client => \&on_replica, obstacle => \&stop_samples,
        settings => { tanist => { workers => 1 }, routing => { consistency => 'global', monotonic_wait => 'off' } },
        enter  => \&read_on_idle_server, shown => qr/^sent confirmation$/, limit => [ routing => 'freshness_wait' ], late => 'ok' },

    # This wait lasts 5 ms, so a switch of tanist-test prolongs it for the cancel request and the disconnect.
    REBALANCE => {
        instead => sub {
            $t->console('UNDRAIN pg3');
            my $w = on_replica();
            eventually_ok(sub { grep { $w->value($READ) == $c->node('pg3')->port } 1 .. 100 }, 'a session that reads without a pause changes its replica');
            $t->stop;
            $t->{env}{TANIST_ENDLESS_REBALANCE} = 1;
            $t->start;
            $console = $t->wire('tanist', user => 'tanist');
            # Only one session waits at a time: the samples that it requests would spare another the wait.
            my $cancelled = read_until_rebalance();
            $cancelled->cancel;
            is(outcome($cancelled), '57014', 'a cancel request ends it');
            my $leaving = read_until_rebalance();
            $leaving->reset;
            eventually_ok(sub { shown($leaving) eq 'gone' }, 'a disconnect ends it');
        } },
);

# Returns the client when it waits. A wait with a fixed time may be over before a busy machine shows it.
sub enter
{
    my ($case, $client) = @_;
    my $began = time;
    my $w     = ref $case->{enter} ? $case->{enter}->($client) : start($client, $case->{enter});
    $w->{began} = $began;
    poll_until(sub { shown($w) =~ $case->{shown} || is_due($case, $w) }) if $case->{shown};
    return $w;
}

sub is_due { my ($case, $w) = @_; return $case->{seconds} && time - $w->{began} >= $case->{seconds} }

sub run_case
{
    my ($case) = @_;
    my ($cancelled, $leaving, $patient) = map { ($case->{client} // \&session)->() } 1 .. 3;
    $case->{obstacle}->();
    $case->{first}->($cancelled) if $case->{first};

    if (!$case->{cancel}) {
        enter($case, $cancelled)->cancel;
        my $too_late = is_due($case, $cancelled);
        like(outcome($cancelled), $too_late ? qr/^(?:57014|$case->{late})$/ : qr/^57014$/, 'a cancel request ends it');
    }

    $leaving = enter($case, $leaving);
    $leaving->reset;
    eventually_ok(sub { shown($leaving) eq 'gone' }, 'a disconnect ends it');

    my $short = $case->{limit} ? { %$case, seconds => 0.3 } : $case;
    enter($case, $patient) if $case->{reloads};
    configure(@{ $case->{limit} }, '300ms') if $case->{limit};
    $patient = enter($short, $patient) unless $case->{reloads};
    $patient->cancel if ($case->{cancel} // '') eq 'ignored';
    is(outcome($patient), $case->{late}, 'its limit ends it');
    eventually_ok(sub { $t->log_text(0) =~ $case->{logs} }, 'as the log says') if $case->{logs};
    return ok(is_due($short, $patient), 'and not early');
}

my ($enum)  = slurp_file("$FindBin::RealBin/../../proxy/context/wait.h") =~ /WAIT_NONE = 0,(.*?)WAIT_NR/s;
my @reasons = $enum =~ /^\s+WAIT_(\w+)/mg;
is_deeply([ sort keys %cases ], [ sort @reasons ], 'every reason has a case');

# The case that stops the primary comes last.
for my $reason (grep({ $_ ne 'NODE' } @reasons), 'NODE') {
    my $case = $cases{$reason} or next;
    $c->wait_catchup;
    # All limits are long until a case lowers its own, and a node that stands still is not given up.
    $t = Tanist->new(
        cluster  => $c,
        env      => { TANIST_SHARE_AT_ONCE => 1 },
        settings => {
            'cluster prod' => { check_timeout      => '1h' },
            'pool *'       => { query_wait_timeout => '1h' },
            failover       => { mode => 'manual', client_hold => '1h' },
            routing        => { max_lag => 'off', eject_after => 'off', map { $_ => '1min' } qw(freshness_wait monotonic_wait table_lock_wait) },
        });
    $t->set($_, %{ $case->{settings}{$_} }) for keys %{ $case->{settings} };
    $t->start;
    $console = $t->wire('tanist', user => 'tanist');
    $console->value('DRAIN pg3');
    subtest $reason => sub { eval { ($case->{instead} // \&run_case)->($case); 1 } or fail("died: $@") };
    $_->() for splice @undo;
    $t->stop(signal => 'INT');
    @others = ();
}
done_testing;
