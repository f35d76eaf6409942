# Which keepalive settings a client's socket and a backend get, and that a vanished client loses its locks by them.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Silence;
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until true_within);
use Socket qw(AF_INET SOCK_STREAM IPPROTO_TCP TCP_KEEPIDLE TCP_KEEPINTVL TCP_KEEPCNT TCP_USER_TIMEOUT);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t AS SELECT 1 AS a; GRANT ALL ON t TO app', 'app');
$c->sql('pg1', 'ALTER ROLE tanist SET tcp_keepalives_idle = 3');
$c->sql('pg1', $_) for map { "ALTER ROLE other $_" } 'SET tcp_keepalives_idle = 100', "IN DATABASE app SET tcp_keepalives_idle = '2s'";
# The test copies the daemon's sockets.
my $t = Tanist->new(cluster => $c, settings => { tanist => { core_dumps => 'on' }, 'pool *.other' => { pool_mode => 'session' } });
$t->start;

sub options_of { my ($s) = @_; return map { unpack 'i', getsockopt $s, IPPROTO_TCP, $_ } TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT, TCP_USER_TIMEOUT }
socket my $new, AF_INET, SOCK_STREAM, 0 or die "socket: $!\n";
my ($idle, $interval, $count) = options_of($new);

sub socket_has
{
    my ($w, $expected, $name) = @_;
    my %sockets = Silence::sockets_of($t);
    my $socket = $sockets{ $t->port . '>' . $w->{socket}->sockport };
    true_within(sub { "@{[ options_of($socket) ]}" eq $expected });
    return is("@{[ options_of($socket) ]}", $expected, $name);
}

sub backend_of
{
    my ($w) = @_;
    return $w->value(q{SELECT string_agg(setting, ' ' ORDER BY name) FROM pg_settings WHERE name LIKE 'tcp%'});
}

sub configure
{
    $c->sql('pg1', "ALTER SYSTEM $_") for @_;
    $c->sql('pg1', 'SELECT pg_reload_conf()');
}

my $w = $t->wire;
is(backend_of($w), '9 5 2 0', 'a backend has count, idle time and interval of tanist, and no user timeout');
$w->query("SET tcp_keepalives_count = 4");
socket_has($w, "$idle $interval 4 0", 'a client has its own SET, and no value of the backend or of the monitoring role');
$w->query('RESET ALL');
socket_has($w, "$idle $interval $count 0", 'RESET brings the default back');
$w->query($_) for 'BEGIN', "SET tcp_keepalives_idle = '1min'", "SELECT set_config('tcp_user_timeout', '7s', true)";
socket_has($w, "60 $interval $count 7000", 'a SET counts within its transaction');
$w->query('COMMIT');
socket_has($w, "60 $interval $count 0", 'and a local one only there');
$w->query($_) for 'BEGIN', 'SET tcp_keepalives_count = 2', 'SET tcp_keepalives_idle = 30';
socket_has($w, "30 $interval 2 0", 'another transaction sets values');
$w->query('ROLLBACK');
socket_has($w, "60 $interval $count 0", 'its rollback undoes them');
$w->query('DISCARD ALL');
socket_has($t->wire('app', parameters => { options => '-c tcp_keepalives_interval=11' }), "$idle 11 $count 0", 'a start-up parameter counts');

my $other = $t->wire('app', user => 'other');
is(backend_of($other), '9 2 2 0', 'the shorter value of a role stays in force, from the first connection on');
socket_has($other, "2 $interval $count 0", 'and its client has it');
$other->query('SET tcp_keepalives_count = 6');
socket_has($other, "2 $interval 6 0", 'a SET counts in session pooling');

$t->set('tanist', max_host_pause => '1min')->reload;
eventually_ok(sub { backend_of($w) eq '9 5 8 0' }, 'max_host_pause spreads the probes of backends');
$t->set('tanist', max_host_pause => undef)->reload;

if ($c->version >= 14) {
    my $check = $c->version < 19 ? '30s' : '2s';
    configure('SET log_lock_waits = on');
    eventually_ok(sub { $w->value('SHOW client_connection_check_interval') eq $check }, 'a backend that would log a lock wait at each check checks seldom');
    $c->sql('pg1', 'ALTER ROLE app SET log_lock_waits = off');
    eventually_ok(sub { $t->wire->value('SHOW client_connection_check_interval') eq '2s' }, "the role's log_lock_waits counts");
}

configure('SET tcp_keepalives_idle = 60', 'SET tcp_keepalives_interval = 10', 'SET tcp_keepalives_count = 3');
socket_has($w, '60 10 3 0', "a connected client gets the node's new values");
eventually_ok(sub { backend_of($w) eq '3 5 6 0' }, 'backends keep its shorter count, and spread the probes');

$t->set('tanist', tcp_keepalives_idle => '20s', tcp_keepalives_interval => '30s', tcp_user_timeout => '90s');
is(($t->reload)[0], 0, 'the operator sets values');
socket_has($w, '20 10 3 90000', 'the shorter of each applies');
is((grep { $_->{key} eq 'tcp_user_timeout' } $t->console('SHOW CONFIG'))[0]{value}, 90000, "SHOW CONFIG has pgbouncer's unit");

$t->set('tanist', tcp_user_timeout => undef);
$t->reload;
configure('SET tcp_keepalives_idle = 1', 'SET tcp_keepalives_interval = 1');
socket_has($w, '1 1 3 0', 'the node has short values');
$w->query($_) for 'BEGIN', 'UPDATE t SET a = 2';
poll_until(sub { Silence::all_acknowledged($t->port, $w->{socket}->sockport) });
Silence::begin($w->{socket});
eventually_ok(sub { $c->sql('pg1', 'SELECT a FROM t FOR UPDATE SKIP LOCKED', 'app') eq '1' }, 'a vanished client loses its lock');

$t->stop(signal => 'INT');
$t->set('node pg1', host => $c->node('pg1')->host);
$t->write_conf;
$t->start;
$w = $t->wire('app', parameters => { options => '-c tcp_keepalives_interval=11' });
is($w->value('SELECT inet_server_port() IS NULL'), 't', 'a backend is on a Unix socket, where it shows no values');
$w->query('SET tcp_keepalives_idle = 40');
socket_has($w, '20 11 3 0', 'its client has a SET and a start-up parameter all the same');

done_testing;
