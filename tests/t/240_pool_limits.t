# How many servers there are, for whom, and for how long: sizes, reserve, shared limits, fairness, lifetime, statement mode.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use IO::Select;
use Time::HiRes qw(time);
use Test::More;

# Sessions that ask for their backend are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid' });

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE DATABASE second OWNER app');
$c->sql('pg1', "CREATE ROLE third LOGIN PASSWORD 'third-secret'");
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app, other, third', 'app');
$c->wait_catchup;
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        tanist   => { workers => 3, max_db_connections => 0 },
        routing  => { freshness_wait => '10s' },
        'pool *' => { pool_mode => 'transaction', pool_size => 4, query_wait_timeout => '60s' },
    });
$t->start;

sub send_query { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)) }
sub backends { my ($where, $node) = @_; return $c->sql($node // 'pg1', "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND usename IN ('app', 'other', 'third') AND $where") }

# Connections to database app of pg1 that tanist has not closed. A backend outlives its connection for a moment, so the kernel is asked too.
sub open_servers
{
    my @ports = split /\n/, $c->sql('pg1', q(SELECT client_port FROM pg_stat_activity WHERE datname = 'app' AND usename IN ('app', 'other', 'third')));
    my $established = PostgreSQL::Test::Utils::slurp_file('/proc/net/tcp');
    return scalar grep { my $line = sprintf ':%04X [0-9A-F]+:%04X 01 ', $_, $c->node('pg1')->port; $established =~ /$line/ } @ports;
}

sub waiting { return scalar grep { $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS') }
sub row { my ($what, %k) = @_; my ($r) = grep { my $r = $_; !grep { $r->{$_} ne $k{$_} } keys %k } $t->console("SHOW $what"); return $r }
sub idle { return poll_until(sub { !grep { $_->{cl_waiting} || $_->{sv_active} || $_->{sv_login} || $_->{sv_tested} } grep { $_->{database} ne 'tanist' } $t->console('SHOW POOLS') }) }
# Every setting of [pool *] that a part of the test needs, and what was there before is gone.
my %plain = (pool_mode => 'transaction', pool_size => 4, query_wait_timeout => '60s');
sub settings
{
    my ($pool, $tanist) = @_;
    $t->{sets}{'pool *'} = { %plain, %{ $pool // {} } };
    $t->set(tanist => max_db_connections => 0, max_user_connections => 0, node_headroom => 5, %{ $tanist // {} });
    my ($rc, $out, $err) = $t->reload;
    is($rc, 0, 'reload: ' . join ' ', %{ $pool // {} }, %{ $tanist // {} }) or diag($err);
    $t->console('SHOW POOLS');    # each worker answers this after it has taken the settings
}

# Until so many transactions have begun; then the limits that other clients wait for.
sub limits_awaited
{
    my ($running) = @_;
    poll_until(sub { backends(q(state = 'idle in transaction')) >= $running });
    my %for = map { $_->{waits_for} => 1 } grep { $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS');
    return join ',', sort keys %for;
}

# ---- min_pool_size ----

settings({ min_pool_size => 3 });
my $w = $t->wire;
eventually_ok(sub { backends(q(usename = 'app')) == 3 && backends(q(usename = 'app'), 'pg2') == 3 }, 'min_pool_size: 3 servers on each node that it may use, for a client that asked for nothing');
is(row('DATABASES', name => 'app')->{min_pool_size}, 3, 'SHOW DATABASES: min_pool_size') if $w->value('SELECT 1');
my $ended = $c->sql('pg1', q(SELECT pid, pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app' LIMIT 2));
poll_until(sub { backends('pid IN (' . join(',', $ended =~ /\d+/g) . ')') == 0 });
eventually_ok(sub { backends(q(usename = 'app')) == 3 }, 'and again 3 when some are gone');
settings({ min_pool_size => 3, server_idle_timeout => '100ms' });
my $mark = $t->log_offset;
my @w = map { $t->wire } 1 .. 4;
$_->query('BEGIN; INSERT INTO t VALUES (1)') for @w;
is(open_servers(), 4, 'more when needed');
$_->query('ROLLBACK') for @w;
eventually_ok(sub { backends(q(usename = 'app')) == 3 }, 'server_idle_timeout closes what is above min_pool_size');
$w->value('SELECT 1') for 1 .. 20;
is(backends(q(usename = 'app')), 3, 'and no more than that');
$_->terminate for @w, $w;

# ---- server_idle_timeout, server_lifetime ----

settings({ server_idle_timeout => '100ms' });
eventually_ok(sub { backends('true') == 0 && backends('true', 'pg2') == 0 }, 'without min_pool_size all idle servers go');
settings({ server_lifetime => '1s' });
$w = $t->wire;
my %pid;
eventually_ok(sub { $pid{ $w->query('INSERT INTO t VALUES (0) RETURNING pg_backend_pid()')->{rows}[0][0] // '' }++; return keys %pid >= 3 }, 'server_lifetime: a busy client gets new servers');
ok(!exists $pid{''}, 'and no error');
$w->query('BEGIN; INSERT INTO t VALUES (0)');
my $pid = $w->value('SELECT pg_backend_pid()');
my $end = time + 1.5;
poll_until(sub { $w->value('SELECT pg_backend_pid()') != $pid || time > $end });
is($w->value('SELECT pg_backend_pid()'), $pid, 'a transaction keeps its server beyond that');
$w->query('COMMIT');
$w->terminate;

# ---- reserve_pool_size ----

settings({ pool_size => 1, reserve_pool_size => 2, reserve_pool_timeout => '300ms' });
ok(idle(), 'nobody works');
@w = map { $t->wire } 1 .. 4;
$w[0]->query('BEGIN; INSERT INTO t VALUES (1)');
my $began = time;
send_query($w[$_], "BEGIN; INSERT INTO t VALUES ($_); SELECT pg_backend_pid()") for 1 .. 3;
IO::Select->new(map { $w[$_]{socket} } 1 .. 3)->can_read($TestEnv::timeout);
cmp_ok(time - $began, '>=', 0.25, 'the reserve is used after reserve_pool_timeout') ;
eventually_ok(sub { backends(q(usename = 'app')) == 3 && waiting() == 1 }, 'as far as it goes: 3 servers, one client waits');
is(row('DATABASES', name => 'app')->{reserve_pool_size}, 2, 'SHOW DATABASES: reserve_pool_size');
my ($cl) = grep { $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS');
is($cl->{waits_for}, 'pool_size', 'SHOW CLIENTS says what it waits for');
$w[0]->query('ROLLBACK');
$w[$_]->close for 1 .. 3;
$w[0]->close;
ok(idle(), 'all is released');
settings({ pool_size => 2 });
eventually_ok(sub { backends(q(usename = 'app')) <= 2 }, 'a smaller pool_size closes what is too much');

# ---- query_wait_notify, query_wait_timeout ----

settings({ pool_size => 1 });
eventually_ok(sub { backends(q(usename = 'app')) <= 1 }, 'one server at most');
@w = map { $t->wire } 1 .. 2;
$w[0]->query('BEGIN; INSERT INTO t VALUES (1)');
settings({ pool_size => 1, query_wait_notify => '100ms', query_wait_timeout => '1500ms' });
send_query($w[1], 'INSERT INTO t VALUES (2)');
my $m = $w[1]->read_message;
is($m->[0], 'N', 'query_wait_notify: a NOTICE');
my $n = Wire::fields($m->[1]);
like("$n->{S} $n->{C} $n->{M}", qr/^NOTICE 00000 .*waits \(pool_size\)/, 'that says what it waits for');
my $r = $w[1]->result;
is($r->{error}{C}, '53300', 'then query_wait_timeout');
like($r->{error}{H}, qr/pool_size/, 'whose hint says it too');
is(scalar @{ $w[1]{notices} }, 1, 'told once');
is($r->{status}, 'I', 'and the session goes on');
settings({ pool_size => 1, query_wait_notify => '50ms' });
$w[1]{notices} = [];
send_query($w[1], 'INSERT INTO t VALUES (2)');
$w[1]->read_until('N');
$w[0]->query('COMMIT');
$r = $w[1]->result;
ok(!$r->{error} && $r->{tags}[0] eq 'INSERT 0 1', 'a NOTICE, and then served');
$_->terminate for @w;

# ---- max_db_connections: shared by the users of a database ----

settings({ pool_size => 4 }, { max_db_connections => 3 });
my $most = 0;
sub load
{
    my ($rounds, @who) = @_;
    my @c = map { $t->wire($_->[0], user => $_->[1]) } @who;
    my (%served, $bad);
    for my $round (1 .. $rounds) {
        send_query($c[$_], "BEGIN; SELECT $_ AS n FROM (SELECT pg_sleep(0.002)) s, txid_current() x; COMMIT") for 0 .. $#c;
        if ($round % 4 == 0) {
            my $k = open_servers();
            $most = $k if $k > $most;
        }
        for my $i (0 .. $#c) {
            my $r = $c[$i]->result;
            ($r->{rows}[0][0] // '') eq $i ? $served{ $who[$i][1] }++ : $bad++;
        }
    }
    $_->terminate for @c;
    return ($bad // 0, \%served);
}
my ($bad, $served) = load(12, ([ 'app', 'app' ]) x 6, ([ 'app', 'other' ]) x 6, ([ 'app', 'third' ]) x 6);
is($bad, 0, 'max_db_connections = 3, three users of 6 clients each, 3 workers: all are served') or diag(explain($served));
cmp_ok($most, '<=', 3, "never more than 3 servers of the database (most: $most)");
is(row('DATABASES', name => 'app')->{max_connections}, 3, 'SHOW DATABASES: max_connections');

# One user holds them all, idle: another one's first client gets one at once.
@w = map { $t->wire } 1 .. 3;
$_->query('BEGIN; INSERT INTO t VALUES (3)') for @w;
is(backends(q(datname = 'app' AND usename = 'app' AND state = 'idle in transaction')), 3, 'one user has all three');
is(open_servers(), 3, 'the kernel shows these three');
$_->query('COMMIT') for @w;
my $o = $t->wire('app', user => 'other');
is($o->value('SELECT current_user FROM txid_current()'), 'other', 'they are idle, so another user gets one');
cmp_ok(open_servers(), '<=', 3, 'a server was closed for it first');
# Busy without end: clients that send again at once, so that somebody always waits; the newcomer is served all the same.
settings({ pool_size => 4 }, { max_db_connections => 1 });
eventually_ok(sub { backends(q(datname = 'app')) <= 1 }, 'a smaller limit') or diag(backends('true'));
{
    my $stop = 0;
    my @busy = map { $t->wire } 1 .. 4;
    my $one = "SELECT 1 FROM (SELECT pg_sleep(0.005)) s, txid_current() x";
    send_query($_, $one) for @busy;
    my ($rounds, $asked, $got) = (0);
    my $select = IO::Select->new(map { $_->{socket} } @busy, $o);
    my $until = time + $TestEnv::timeout;
    while (!$got && time < $until) {
        for my $s ($select->can_read(1)) {
            my ($b) = grep { $_->{socket} == $s } @busy;
            if ($b) { $rounds++ unless $b->result->{error}; send_query($b, $one) }
            else { $got = $o->result }
        }
        send_query($o, q(SELECT 'newcomer' FROM txid_current())) if $rounds > 0 && !$asked++;
    }
    is($got && $got->{rows}[0][0], 'newcomer', 'a newcomer among clients that never rest is served') or diag(explain($got));
    cmp_ok($rounds, '>', 0, "who were served, too ($rounds times)");
    is($_->result->{error}, undef, 'and still are') for @busy;
    $_->terminate for @busy;
}
$_->terminate for @w, $o;
ok(idle(), 'all is released');

# ---- max_user_connections: over the databases of a user; and [user NAME] ----

$t->set('user other', max_user_connections => 1);
settings({ pool_size => 4 }, { max_user_connections => 2 });
$most = 0;
($bad, $served) = load(8, ([ 'app', 'app' ]) x 5, ([ 'second', 'app' ]) x 5, ([ 'app', 'other' ]) x 3);
is($bad, 0, 'max_user_connections = 2, two databases: all are served');
@w = (map({ $t->wire('app') } 1 .. 3), map { $t->wire('second') } 1 .. 3);
send_query($_, 'BEGIN; SELECT txid_current()') for @w;
eventually_ok(sub { limits_awaited(2) eq 'max_user_connections' }, 'transactions wait for max_user_connections');
eventually_ok(sub { waiting() == 4 }, 'of 6 transactions of the user, 2 run');
eventually_ok(sub { backends(q(usename = 'app')) == 2 }, 'on 2 servers');
my @served;
for (1 .. 6) {
    my ($s) = poll_until(sub { my ($x) = grep { $_->{socket} && !$_->{served} && IO::Select->new($_->{socket})->can_read(0) } @w; $x });
    last unless $s;
    $s->result;
    $s->{served} = 1;
    push @served, $s;
    $s->query('COMMIT');
}
is(scalar @served, 6, 'one after the other all get theirs');
$_->terminate for @w;
@w = map { $t->wire('app', user => 'other') } 1 .. 2;
send_query($_, 'BEGIN; SELECT txid_current()') for @w;
eventually_ok(sub { waiting() == 1 }, '[user other] has a limit of its own');
$_->close for @w;
$t->drop_section('user other');

# ---- The node's own limit ----

ok(idle(), 'all is released');
my $max = $c->sql('pg1', q(SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int));
settings({ pool_size => 100 }, { node_headroom => $max - 6 });
@w = (map({ $t->wire } 1 .. 5), map { $t->wire('app', user => 'other') } 1 .. 5);
send_query($_, 'BEGIN; SELECT txid_current()') for @w;
eventually_ok(sub { limits_awaited(6) eq 'node_headroom' }, 'transactions wait for the node');
eventually_ok(sub { waiting() == 4 }, 'node_headroom: of 10 transactions 6 run') or diag(waiting());
eventually_ok(sub { backends('true') == 6 }, 'on 6 servers');
$_->close for @w;
ok(idle(), 'all is released');
settings({ pool_size => 100 });
# Others take what the node has: the node refuses tanist, clients wait for the servers that there are.
@w = map { $t->wire } 1 .. 6;
$w[0]->query('BEGIN; SELECT txid_current()');
$c->sql('pg1', 'ALTER ROLE app CONNECTION LIMIT 2');
settings({ pool_size => 100, server_login_retry => '100ms' });
eventually_ok(sub { backends(q(usename = 'app')) >= 1 }, 'one works');
send_query($w[$_], "SELECT $_ FROM txid_current()") for 1 .. 5;
is(join(',', map { $w[$_]->result->{rows}[0][0] // 'none' } 1 .. 5), '1,2,3,4,5', '53300 from the node: its clients share the servers that there are');
$w[0]->query('COMMIT');
$c->sql('pg1', 'ALTER ROLE app CONNECTION LIMIT -1');
$_->terminate for @w;

# ---- A node that takes no logins ----

$c->wait_catchup;
ok(idle(), 'all is released');
my $hba = $c->node('pg2')->data_dir . '/pg_hba.conf';
open my $in, '<', $hba or die;
my $old = join '', <$in>;
close $in;
sub write_hba { my ($text) = @_; open my $out, '>', $hba or die; print $out $text; close $out; $c->sql('pg2', 'SELECT pg_reload_conf()') }
settings({ pool_size => 4, server_idle_timeout => '50ms', server_login_retry => '200ms' });
eventually_ok(sub { backends('true', 'pg2') == 0 }, 'no server is left on the replica');
$c->sql('pg1', 'ALTER ROLE third CONNECTION LIMIT 0');
$c->wait_catchup;
$mark = $t->log_offset;
$w = $t->wire('app', user => 'app');
$c->sql('pg1', 'ALTER ROLE app CONNECTION LIMIT 0');
$c->wait_catchup;
$c->sql('pg1', 'ALTER ROLE app CONNECTION LIMIT -1');
is(join(',', map { $w->value('SELECT 1') } 1 .. 20), join(',', (1) x 20), 'reads are served while the replica, then not, takes logins');
$c->sql('pg1', 'ALTER ROLE third CONNECTION LIMIT -1');
$c->wait_catchup;
$w->terminate;

# ---- What the node says when it refuses a login is passed on ----

settings({ query_wait_timeout => '2s' }, { client_login_timeout => '20s' });
sub refusal { my ($w) = @_; return $w->{error} ? "$w->{error}{S} $w->{error}{C} $w->{error}{M}" : 'none' }
my $role = qr/too many connections for role "third"/;
$w = $t->wire('app', user => 'third');
$w->query('INSERT INTO t VALUES (5)');
$c->sql('pg1', q(ALTER ROLE third CONNECTION LIMIT 0; SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'third'));
poll_until(sub { backends(q(usename = 'third')) == 0 });
$c->wait_catchup;
like(refusal($t->wire('second', user => 'third', fail_ok => 1)), qr/^FATAL 53300 $role/, 'CONNECTION LIMIT 0: a login');
like(refusal($t->wire('app', user => 'third', fail_ok => 1, parameters => { work_mem => '5MB' })), qr/^FATAL 53300 .*$role/, 'one whose parameters are to be tried');
$r = $w->query('INSERT INTO t VALUES (5)');
like(refusal($r), qr/^ERROR 53300 .*query_wait_timeout.*$role/, 'a statement');
is($r->{error}{H}, undef, 'without a hint to raise a limit of tanist');
$c->sql('pg1', 'ALTER ROLE third CONNECTION LIMIT -1');
is(poll_until(sub { $w->query('INSERT INTO t VALUES (5)')->{tags}[0] }), 'INSERT 0 1', 'the session works when the node takes logins again');
$w->terminate;
$w = $t->wire('second');
$w->query('CREATE TABLE u (a int)');
$c->sql('pg1', q(ALTER DATABASE second ALLOW_CONNECTIONS false; SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'second'));
$c->wait_catchup;
my $closed = qr/database "second" is not currently accepting connections/;
like(refusal($t->wire('second', user => 'other', fail_ok => 1)), qr/^FATAL 55000 $closed/, 'ALLOW_CONNECTIONS false: a login');
eventually_ok(sub { refusal($w->query('INSERT INTO u VALUES (5)')) =~ /^ERROR 55000 $closed/ }, 'a statement');
$c->sql('pg1', 'ALTER DATABASE second ALLOW_CONNECTIONS true');
$w->terminate;

# ---- All servers are taken by one transaction: others log in ----

settings({ pool_size => 1 }, { client_login_timeout => '5s' });
$c->sql('pg1', 'CREATE DATABASE third OWNER app');
$c->wait_catchup;
my %tokyo = (TimeZone => 'Asia/Tokyo', client_encoding => 'UTF8');
$_->terminate for map { $t->wire('third', parameters => { %tokyo, application_name => 'first' }) } 1 .. 12;
$w = $t->wire('third');
$w->query('BEGIN; SELECT txid_current()');
@w = map { $t->wire('third', fail_ok => 1) } 1 .. 12;
is(join(',', map { refusal($_) } @w), join(',', ('none') x 12), 'on every worker');
$_->terminate for @w;
@w = map { $t->wire('third', fail_ok => 1, parameters => { $_ % 2 ? %tokyo : (), application_name => "job $_" }) } 1 .. 12;
is(join(',', map { refusal($_) } @w), join(',', ('none') x 12), 'with an application_name that is new');
my $shown = join ',', map { "job $_ " . ($_ % 2 ? 'Asia/Tokyo' : $w->{parameters}{TimeZone}) } 1 .. 12;
is(join(',', map { "$_->{parameters}{application_name} $_->{parameters}{TimeZone}" } @w), $shown, 'of which they are told');
$w->query('COMMIT');
is(join(',', map { $_->value('SHOW application_name') . ' ' . $_->value('SHOW timezone') } @w), $shown, 'and which they have');
$_->terminate for @w, $w;
for my $name ("caf\xc3\xa9", 'x' x 70) {
    $w = $t->wire('third', parameters => { application_name => $name });
    my $told = $w->{parameters}{application_name};
    isnt($told, $name, 'a server changes this one');
    is($told, $w->value('SHOW application_name'), 'and the client is told how');
    $w->terminate;
}
settings({}, { client_login_timeout => undef });

# ---- Clients of a database and of a user ----

sub clients_are { my ($n) = @_; return poll_until(sub { $n == grep { $_->{database} ne 'tanist' } $t->console('SHOW CLIENTS') }) }

# What a login gets: nothing, or the error.
sub refused { my ($db, $user) = @_; my ($rc, $out, $err) = $t->psql($db, 'SELECT 1', user => $user); return $rc == 0 ? '' : $err }
clients_are(0);
$t->set('user other', max_user_connections => undef, max_user_client_connections => 1);
settings({}, { max_db_client_connections => 3, max_user_client_connections => 2 });
@w = map { $t->wire } 1 .. 2;
like(refused('app', 'app'), qr/too many clients of user "app" \(max_user_client_connections = 2\)/, 'max_user_client_connections: the third is refused');
clients_are(2);
push @w, $t->wire('app', user => 'other');
like(refused('app', 'third'), qr/too many clients of database "app" \(max_db_client_connections = 3\)/, 'max_db_client_connections: the fourth is refused');
like(refused('postgres', 'other'), qr/too many clients of user "other" \(max_user_client_connections = 1\)/, '[user NAME] has its own limit');
is(row('DATABASES', name => 'app')->{max_client_connections}, 3, 'SHOW DATABASES');
is(row('USERS', name => 'other')->{max_user_client_connections}, 1, 'SHOW USERS');
$w[0]->terminate;
eventually_ok(sub { refused('app', 'app') eq '' }, 'there is room again when one has left');
$_->terminate for @w[ 1, 2 ];
settings({}, { max_db_client_connections => undef, max_user_client_connections => undef });

# ---- pool_mode = statement ----

settings({ pool_mode => 'statement' });
is(row('DATABASES', name => 'app')->{pool_mode}, 'statement', 'SHOW DATABASES: statement');
$w = $t->wire;
is($w->value('SELECT 1'), 1, 'statement mode: a read');
is($w->query('INSERT INTO t VALUES (77)')->{tags}[0], 'INSERT 0 1', 'a write');
for my $sql ('BEGIN', 'START TRANSACTION READ ONLY', 'BEGIN; INSERT INTO t VALUES (78); COMMIT', 'SELECT 1; BEGIN') {
    $r = $w->query($sql);
    is($r->{error}{C}, '0A000', "$sql is refused");
    like($r->{error}{M}, qr/statement pooling/, 'clearly');
    is($r->{status}, 'I', 'and there is no transaction');
}
$r = $w->extended('BEGIN');
is($r->{error}{C}, '0A000', 'in the extended protocol, too');
is($w->extended('SELECT $1::int', 5)->{rows}[0][0], 5, 'which goes on');
is($w->query('COMMIT')->{notices} // '', '', 'COMMIT without one is PostgreSQL\'s to answer');
is($w->query('SELECT 1; SELECT 2')->{tags}[1], 'SELECT 1', 'several statements in one message are one request');
is($c->sql('pg1', 'SELECT count(*) FROM t WHERE a = 78', 'app'), 0, 'nothing of what was refused ran');
$w->terminate;
ok(idle(), 'nothing is left busy');
$t->stop;
done_testing();
