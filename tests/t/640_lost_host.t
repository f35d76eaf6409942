# The host of a tanist vanishes: its backends end, and those of a living tanist do not.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Silence;
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
my $port = $c->node('pg1')->port;
$c->sql('pg1', 'CREATE TABLE t AS SELECT a, 0 AS b FROM generate_series(1, 9) a; GRANT ALL ON t TO app', 'app');
# The test copies the sockets of the daemon that it loses.
my ($lost, $frozen, $living) = map { Tanist->new(cluster => $c, settings => { tanist => { core_dumps => 'on' } }) } 1 .. 3;
$_->start for $lost, $frozen, $living;

# Returns a client that has run the statements.
sub client
{
    my ($t, @statements) = @_;
    my $w = $t->wire;
    for (@statements) {
        my $r = $w->query($_);
        die "$_: $r->{error}{M}\n" if $r->{error};
    }
    return $w;
}
sub row_is_free { my ($row) = @_; return $c->sql('pg1', "SELECT a FROM t WHERE a = $row FOR UPDATE SKIP LOCKED", 'app') }
sub lock_is_free { my ($key) = @_; return $c->sql('pg1', "SELECT pg_try_advisory_xact_lock($key)", 'app') eq 't' }
sub lock_row { my ($row) = @_; return ('BEGIN', "UPDATE t SET b = b + 1 WHERE a = $row") }

my @clients = (
    client($lost, lock_row(1)),
    client($lost, 'SELECT pg_advisory_lock(1)'),
    client($lost, 'SELECT pg_advisory_lock(0)', 'DISCARD ALL', 'SELECT pg_advisory_lock(2)', 'RESET ALL'),
    client($lost, lock_row(2)));
$clients[-1]->send_message('Q', Wire::cstr('SELECT pg_sleep(3600)'));
$c->poll_sql('pg1', "SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'");

my $of_frozen = client($frozen, lock_row(3));
my $cut = client($living, lock_row(4));
my $cut_at_server = client($living, lock_row(6));
my $own_port = $cut_at_server->value('SELECT inet_client_port()');
my $pager = client($living, lock_row(5));
$pager->send_message('Q', Wire::cstr(q{COPY (SELECT repeat('x', 99999) FROM generate_series(1, 600)) TO STDOUT}));
$c->poll_sql('pg1', "SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'ClientWrite'");
TestEnv::suspend($frozen->pid);

my @silent = Silence::lose_host($lost, $port);

my $to_server = { Silence::sockets_of($living) }->{"$own_port>$port"};
Silence::begin($cut->{socket}, $to_server);
ok($cut->silent_for(10), 'a client and a server connection are cut off for ten seconds');
Silence::end($cut->{socket}, $to_server);
is($cut->query('COMMIT')->{tags}[0], 'COMMIT', 'the transaction of the client survives');
is($cut_at_server->query('COMMIT')->{tags}[0], 'COMMIT', 'so does that on the server connection');

eventually_ok(sub { row_is_free(1) }, 'the row lock of an idle transaction of the lost host is released');
eventually_ok(sub { lock_is_free(1) }, 'so is an advisory lock');
eventually_ok(sub { lock_is_free(2) }, 'also after DISCARD ALL and RESET ALL');
SKIP: {
    skip 'client_connection_check_interval exists since PostgreSQL 14', 1 if $c->version < 14;
    eventually_ok(sub { row_is_free(2) }, 'a long statement is ended');
}

# The other sessions have then been silent for longer than any limit.
ok($cut->silent_for(8), 'more time passes');
ok(!row_is_free(3), 'a frozen tanist keeps its locks');
kill 'CONT', $frozen->pid;
is($of_frozen->query('COMMIT')->{tags}[0], 'COMMIT', 'and its transaction commits');
my @export = $pager->read_until('Z');
is(scalar(grep { $_->[0] eq 'd' } @export), 600, 'an export whose reader has paused is complete');
is($pager->query('COMMIT')->{tags}[0], 'COMMIT', 'and its transaction commits');

done_testing;
