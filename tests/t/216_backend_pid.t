# backend_pid = server: the pid that a client is told is the one of the server it runs on, while there are enough.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use IO::Select;
use IO::Socket::INET;
use IPC::Run ();
use POSIX ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# Sessions that ask for their backend are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid' });

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int PRIMARY KEY); INSERT INTO t VALUES (1), (2); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;
my $t = Tanist->new(
    cluster  => $c,
    settings => { tanist => { workers => 3 }, 'pool *' => { pool_size => 4, backend_pid => 'server' }, failover => { mode => 'manual' } });
$t->start;

sub pid_now { my ($w) = @_; return $w->value('SELECT pg_backend_pid()') }
sub send_query { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)) }

# ---- Told and real ----

my @w = map { $t->wire } 1 .. 4;
is(pid_now($_), $_->{backend_pid}, 'a session runs on the server it was told') for @w;
my %pids = map { $_->{backend_pid} => 1 } @w;
is(scalar keys %pids, 4, 'each on its own');
for my $round (1 .. 3) {
    my @got = map { pid_now($_) } reverse @w;
    is("@got", join(' ', map { $_->{backend_pid} } reverse @w), "and again, in another order ($round)");
}
is($w[0]->value('SELECT a FROM t WHERE a = 1'), 1, 'reads go where they go');

# ---- What pids are for ----

$w[0]->query('BEGIN');
$w[0]->query('UPDATE t SET a = 10 WHERE a = 1');
send_query($w[1], 'UPDATE t SET a = 11 WHERE a = 1');
eventually_ok(sub { $w[2]->value("SELECT pg_blocking_pids($w[1]{backend_pid})") eq "{$w[0]{backend_pid}}" },
    'pg_blocking_pids tells who waits for whom');
ok($w[1]->cancel, 'a cancel request with a real pid');
is($w[1]->result->{error}{C}, '57014', 'cancels');
is($w[2]->value("SELECT pg_cancel_backend($w[1]{backend_pid})"), 't', 'pg_cancel_backend knows the pid');
$w[0]->query('ROLLBACK');
my $wrong = bless { %{ $w[1] }, secret => "\1\2\3\4" }, 'Wire';
send_query($w[1], 'INSERT INTO t SELECT 5 FROM (SELECT pg_sleep(600)) s');
ok($c->poll_sql('pg1', "SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), 'a query sleeps');
ok($wrong->cancel, 'a cancel request with a wrong secret');
ok($w[1]->silent_for(0.2), 'does nothing');
$w[1]->cancel;
is($w[1]->result->{error}{C}, '57014', 'the right one does');

$w[3]->query('LISTEN ch');
$w[2]->query("NOTIFY ch, 'x'");
my ($m) = reverse $w[3]->read_until('A');
is(unpack('N', $m->[1]), $w[2]{backend_pid}, 'a notification comes from the pid that its sender was told');
$w[3]->query('UNLISTEN *');

# ---- More sessions than servers ----

my $more = $t->wire;
cmp_ok($more->{backend_pid}, '>=', 2**24, 'one session more gets a number that no process has');
is($more->value('INSERT INTO t VALUES (20) RETURNING a'), 20, 'and runs on a server that is free');
is($w[2]->value("SELECT pg_cancel_backend($more->{backend_pid})"), 't', 'that number stands for the session');
is($w[$_]->value('SELECT 1 FROM t LIMIT 1'), 1, "session $_ goes on") for 0 .. 3;
send_query($more, 'INSERT INTO t SELECT 5 FROM (SELECT pg_sleep(600)) s');
ok($c->poll_sql('pg1', "SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), 'its query sleeps');
is($_->query('DELETE FROM t WHERE a = 99')->{tags}[0], 'DELETE 0', 'the others still work') for @w;
$more->cancel;
is($more->result->{error}{C}, '57014', 'and it is cancelled by its number');
$more->terminate;

# ---- Ends ----

my $victim = $t->wire;
$_->terminate for @w;
@w = ();
eventually_ok(sub {
    my $w = $t->wire;
    my $good = $w->{backend_pid} < 2**24 && pid_now($w) == $w->{backend_pid};
    $w->terminate;
    return $good;
}, 'homes of sessions that ended are given again');
# All but $victim have left, on every worker.
poll_until(sub { 1 == grep { $_->{database} eq 'app' } $t->console('SHOW CLIENTS') });
my ($a, $b) = map { $t->wire } 1 .. 2;
my $ended = qr/FATAL.*57P01.*terminating connection due to administrator command/s;
is($b->value("SELECT pg_terminate_backend($a->{backend_pid})"), 't', 'the home of an idle session is terminated');
ok($a->closed_in(30), 'that ends the session');
like($a->{in}, $ended, 'which hears what PostgreSQL says');
# Its write must not run a second time elsewhere.
$a = $t->wire;
$b->query($_) for 'BEGIN', 'UPDATE t SET a = 100 WHERE a = 1';
send_query($a, 'UPDATE t SET a = 101 WHERE a = 1');
eventually_ok(sub { $b->value("SELECT pg_blocking_pids($a->{backend_pid})") eq "{$b->{backend_pid}}" }, 'a session waits for a lock');
is($b->value("SELECT pg_terminate_backend($a->{backend_pid})"), 't', 'and is terminated');
$b->query('ROLLBACK');
ok($a->closed_in(30), 'it ends');
like($a->{in}, $ended, 'in the same way');
is($b->value('SELECT count(*) FROM t WHERE a IN (100, 101)'), 0, 'and has changed nothing');
# A server that stops says the same to all: that is no order to end sessions.
$a = $t->wire;
send_query($a, 'INSERT INTO t SELECT 5 FROM (SELECT pg_sleep(600)) s');
ok($c->poll_sql('pg1', "SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), 'a query runs');
$c->node('pg1')->restart;
eventually_ok(sub { $a->cancel; !$a->silent_for(0.1) }, 'it is answered after the restart');
$a->result;
eventually_ok(sub { !$_->query('SELECT 1 FROM t LIMIT 1 FOR UPDATE')->{error} }, 'sessions outlive a restart') for $a, $b;
$_->terminate for $a, $b;
($a, $b) = map { $t->wire } 1 .. 2;
$a->query('CREATE TEMP TABLE tmp (a int)');
my $now = pid_now($a);
is($b->value("SELECT pg_terminate_backend($now)"), 't', 'the server of a pinned session is terminated');
ok($c->poll_sql('pg1', "SELECT count(*) = 0 FROM pg_stat_activity WHERE pid = $now"), 'and is gone');
ok($a->closed_in(30), 'so is the session');
like($a->{in}, qr/FATAL.*57P01.*terminating connection due to administrator command/s, 'with what the server said');
$_->terminate for $victim, $b;

# ---- Replication ----

my $sender = $t->wire('app', parameters => { replication => 'database' }, user => 'replicator');
is($c->sql('pg1', "SELECT backend_type FROM pg_stat_activity WHERE pid = $sender->{backend_pid}"), 'walsender', 'a replication client is told the pid of its server');
$sender->terminate;

# ---- Over TLS ----

# A client may read only once when its socket has something. What belongs together is in one record then, and no record is longer
# than what libpq reads at once, or the rest would wait in the client until more comes.
SKIP: {
    my $dir = PostgreSQL::Test::Utils::tempdir_short();
    skip 'no openssl command', 4 if system("openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=localhost -keyout $dir/key -out $dir/crt >$dir/log 2>&1") != 0;
    my $port = PostgreSQL::Test::Cluster::get_free_port();
    $t->set('listen tls', address => '127.0.0.1', port => $port, tls => 'require', tls_cert_file => "$dir/crt", tls_key_file => "$dir/key");
    $t->write_conf;
    $t->restart;

    # A relay that writes down what the client is sent.
    my $listener = IO::Socket::INET->new(Listen => 1, LocalAddr => '127.0.0.1') or die;
    my $relay = fork() // die;
    if ($relay == 0) {
        $SIG{ALRM} = 'DEFAULT';
        alarm 300;
        my $client = $listener->accept;
        my $server = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port);
        open my $copy, '>', "$dir/sent";
        my $both = IO::Select->new($client, $server);
        while (1) {
            for my $from ($both->can_read) {
                sysread($from, my $bytes, 65536) or POSIX::_exit(0);
                syswrite $copy, $bytes if $from == $server;
                syswrite $from == $server ? $client : $server, $bytes;
            }
        }
    }
    my $records = sub {
        my $sent = substr PostgreSQL::Test::Utils::slurp_file("$dir/sent"), 1;    # behind the S that accepts TLS
        my @lengths;
        while (length $sent >= 5) {
            push @lengths, unpack 'x3 n', $sent;
            substr $sent, 0, 5 + $lengths[-1], '';
        }
        return @lengths;
    };
    local $ENV{PGPASSWORD} = 'app-secret';
    my ($in, $out) = ("LISTEN ch;\n\\echo listens\n", '');
    my $psql = IPC::Run::start([ 'psql', '-XAtq', 'host=127.0.0.1 user=app dbname=app sslmode=require port=' . $listener->sockport ], '<', \$in, '>', \$out, '2>&1', IPC::Run::timeout(60));
    my $until = sub { my ($like) = @_; $psql->pump until $out =~ $like };
    $until->(qr/listens/);
    my $before = $records->();
    $c->sql('pg1', q(NOTIFY ch, 'news'), 'app');
    eventually_ok(sub { $records->() > $before }, 'a notification comes');
    $in = "SELECT 'next';\n";
    $until->(qr/next.*"ch" with payload "news"/s);    # psql tells it behind the result
    pass('is heard');
    my @new = $records->();
    splice @new, 0, $before;
    cmp_ok($new[0], '>=', 17 + length "A....pid.ch\0news\0", 'and was one record'); # a record has 17 bytes of its own
    $in = "SELECT repeat('x', 100) FROM generate_series(1, 5000);\n\\echo done\n";
    $until->(qr/done/);
    is(scalar(grep { $_ > 8192 + 256 } $records->()), 0, 'no record is longer than 8 kB');
    $in = "\\q\n";
    $psql->finish;
    waitpid $relay, 0;
}

# ---- A slow login ----

$t->set(tanist => workers => 1)->write_conf;
$t->restart;
my $first = $t->wire;
$c->sql('pg1', $_) for 'ALTER SYSTEM SET pre_auth_delay = 2', 'SELECT pg_reload_conf()';
$c->poll_sql('pg1', 'SHOW pre_auth_delay', '2s');
my @later;
# The pool may have had spare connections.
for (1 .. 3) {
    send_query($first, 'SELECT txid_current(), pg_sleep(0.5)');
    push @later, $t->wire;
    $first->result;
}
is(pid_now($_), $_->{backend_pid}, "a session gets a backend of its own, although another session's came free during its login") for @later;
$_->terminate for $first, @later;
$c->sql('pg1', $_) for 'ALTER SYSTEM RESET pre_auth_delay', 'SELECT pg_reload_conf()';

# ---- Other modes ----

$t->set('pool *', backend_pid => 'server', pool_mode => 'session');
my ($rc, $out, $err) = $t->reload;
is($rc, 0, 'reload with session pooling') or diag($err);
my $s = $t->wire;
is(pid_now($s), $s->{backend_pid}, 'the pid is real in session pooling, too');
$s->terminate;
$t->set('pool *', backend_pid => 'virtual', pool_mode => 'transaction');
$t->reload;
my $v = $t->wire;
cmp_ok($v->{backend_pid}, '>=', 2**24, 'by default the number is that of no process');
$v->terminate;
$t->stop;
done_testing();
