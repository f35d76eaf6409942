# Guessing costs the guesser: an unknown user looks like a wrong password, and repeated failures from one address are delayed.
# Addresses come by the PROXY protocol. The delay is an hour, so a delayed login waits until a reload.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Http;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use IO::Select;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 0, clients => ['all']);
my $iterations = $c->version >= 16 ? 300 : 4096;
$c->sql('pg1', "ALTER SYSTEM SET scram_iterations = $iterations") if $c->version >= 16;
$c->sql('pg1', q(ALTER SYSTEM SET log_statement = 'all'));
$c->node('pg1')->reload;
$c->poll_sql('pg1', 'SHOW log_statement', 'all');
$c->sql('pg1', <<'SQL');
CREATE ROLE web LOGIN PASSWORD 'web-secret';
CREATE ROLE nologin PASSWORD 'nologin-secret';
CREATE ROLE nopass LOGIN;
CREATE ROLE expired LOGIN PASSWORD 'expired-secret' VALID UNTIL '2001-01-01';
SQL
my $behind = PostgreSQL::Test::Cluster::get_free_port();
my $http = Http->new(port => PostgreSQL::Test::Cluster::get_free_port());
my $sockets = PostgreSQL::Test::Utils::tempdir_short();
my $t = Tanist->new(cluster => $c, settings => {
    tanist         => { max_client_conn => 160, unix_socket_dir => $sockets, client_login_timeout => 0 },
    auth           => { auth_failure_delay => '1h' },
    http           => { port => $http->{port} },
    'listen proxy' => { address => '127.0.0.1', port => $behind, proxy_protocol_from => '127.0.0.1' } });
$t->start;

# A login that has sent its password or proof. {asked} lists the requests, with the lengths and iterations of SCRAM.
sub guess
{
    my ($address, $user, $password) = @_;
    my $w = $address eq 'unix' ? Wire->open($sockets, $t->port) : Wire->open('127.0.0.1', $behind);
    $w->send_raw($address =~ /:/ ? "PROXY TCP6 $address ::1 5000 6432\r\n" : "PROXY TCP4 $address 127.0.0.1 5000 6432\r\n") if $address ne 'unix';
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, user => $w->{user} = $user, database => 'app'));
    for my $step (1, 2) {
        my ($type, $body) = @{ $w->read_message };
        die "$user from $address: " . Wire::fields($body)->{M} . "\n" if $type ne 'R';
        my $kind = unpack 'N', $body;
        $w->{asked} .= "$kind:" . length($body) . ' ';
        ($w->{salt}, $w->{iterations}) = $body =~ /,s=(.*),i=(\d+)$/ if $kind == 11;
        $w->authenticate($body, $password // "$user-secret");
        last if $kind != 10;
    }
    return $w;
}

sub verdict { my ($w) = @_; return $w->login ? 'in' : $w->{error}{C} }
sub count { my ($name) = @_; return $http->get('/metrics')->{content} =~ /^tanist_logins_${name}_total (\d+)$/m ? $1 : -1 }
sub use_up { my ($address, $user) = @_; return is(join(' ', map { verdict(guess($address, $user, 'wrong')) } 1 .. 10), join(' ', ('28P01') x 10), "10 failures from $address") }

sub is_delayed
{
    my ($name, @guess) = @_;
    my $before = count('delayed');
    my $w = guess(@guess);
    eventually_ok(sub { count('delayed') == $before + 1 }, $name);
    return $w;
}

sub reload { my (%auth) = @_; $t->set(auth => %auth); my ($rc, undef, $err) = $t->reload; die $err if $rc }

# ---- The same words after the same work ----

# All that the client sees, and the number of queries for the role.
my $strangers = 0;
sub observe
{
    my ($user, $password) = @_;
    my $offset = -s $c->node('pg1')->logfile;
    my $w = guess('198.51.100.' . ++$strangers, $user, $password);
    $w->login;
    my $queries = () = slurp_file($c->node('pg1')->logfile, $offset) =~ /\$1 = '$user'/g;
    return join '|', $w->{asked}, $w->{iterations} // '', sort(keys %{ $w->{auth} }),
        (map { "$_=$w->{error}{$_}" =~ s/"$user"/USER/r } sort keys %{ $w->{error} }), "$queries queries";
}

my $session = guess('192.0.2.1', 'web');
is(verdict($session), 'in', 'a login, after which the user is known');
is($session->{iterations}, $iterations, 'it has the iterations of the server');
my %reasons = (web => qr/wrong password/, nobody => qr/no such role/, nopass => qr/no password/, expired => qr/expired/, nologin => qr/./);
for my $method ('scram-sha-256', 'md5', 'password') {
    reload(method => $method);
    my $wrong = observe('web', 'wrong');
    like($wrong, qr/C=28P01.*\|1 queries$/, "$method: a wrong password from a new address is not served from the cache");
    is(observe($_, 'wrong'), $wrong, "$method: role $_ looks the same") for qw(nobody nopass nologin expired);
    is(observe('expired'), $wrong, "$method: so does the expired password");
}
reload(method => 'server', cleartext_passwords => 'allow');
is(observe($_, 'wrong'), observe('web', 'wrong'), "server: role $_ looks the same") for qw(nobody nopass nologin expired);
reload(method => 'scram-sha-256');
like($t->find_event('client.auth.failed', 0, user => $_)->{msg}, qr/": .*$reasons{$_}/, "the log has the reason for $_") for sort keys %reasons;

is(verdict(guess('192.0.2.1', 'new')), '28P01', 'a role that does not exist yet');
$c->sql('pg1', q(CREATE ROLE new LOGIN PASSWORD 'new-secret'));
is(verdict(guess('192.0.2.1', 'new')), 'in', 'gets in as soon as it is created');

# ---- Parallel guesses ----

my ($failed, $mark) = (count('failed'), $t->log_offset);
my @parallel = map { guess('192.0.2.1', 'other', 'wrong') } 1 .. 29;
eventually_ok(sub { count('failed') == $failed + 10 && count('delayed') == 19 }, 'of 29 guesses at once, 10 are checked');
my $right = is_delayed('the right password is not checked either', '192.0.2.1', 'other');
my $excess = guess('192.0.2.1', 'other');
is(verdict($excess), '53300', 'an address has an eighth of max_client_conn to wait in');
like($excess->{error}{M}, qr/too many failed logins/, 'the client is told why');
is(verdict(guess('192.0.2.2', 'other')), 'in', 'another address is not delayed');
is(verdict(guess('192.0.2.1', 'app')), 'in', 'nor is another user of the address');
is($session->value('SELECT 1'), '1', 'nor a session');
is(scalar $t->events('client.auth.delayed', $mark), 1, 'the delay is logged once');

reload(auth_failure_delay => 'off');
is(verdict($right), 'in', 'when the delay ends, the right password gets in');
is(scalar(grep { verdict($_) eq '28P01' } @parallel), 29, 'and the wrong ones are refused');
reload(auth_failure_delay => '1h');

# ---- What counts ----

guess('192.0.2.3', 'nobody', 'wrong')->close for 1 .. 10;
is_delayed('guesses count although the client leaves at once', '192.0.2.3', 'nobody');

is(verdict(guess('192.0.2.4', 'web')), 'in', 'a user that is known at its address');
is(scalar(grep { verdict(guess('192.0.2.4', "user$_", 'wrong')) eq '28P01' } 1 .. 40), 40, '40 other names from there');
is_delayed('the next name is delayed', '192.0.2.4', 'app');
is(verdict(guess('192.0.2.4', 'web')), 'in', 'the known user is not');
is_delayed('an IPv4 address is the same in IPv6 form', '::ffff:192.0.2.4', 'app');
is(verdict(guess('::ffff:192.0.2.5', 'app')), 'in', 'and differs from others in that form');

reload(method => 'server');
use_up('192.0.2.7', 'web');
is_delayed('refusals by a node count as well', '192.0.2.7', 'web');

# The node judges nothing while its postmaster is stopped.
is(verdict(guess('192.0.2.8', 'app', 'wrong')), '28P01', 'one failure before a burst');
my ($postmaster) = slurp_file($c->node('pg1')->data_dir . '/postmaster.pid') =~ /^(\d+)/;
my $delayed = count('delayed');
my $console = $t->wire('tanist', user => 'tanist');
kill STOP => $postmaster;
my @burst = eval {
    guess('192.0.2.9', 'other')->close for 1 .. 10;
    poll_until(sub { !grep { defined && /^192\.0\.2\.9\b/ } map {@$_} @{ $console->query('SHOW CLIENTS')->{rows} } });
    map { guess('192.0.2.8', 'app') } 1 .. 60;
};
kill CONT => $postmaster;
is(scalar(grep { verdict($_) eq 'in' } splice @burst), 60, 'a burst of right passwords gets in') or diag $@;
is(count('delayed'), $delayed, 'and none counts as delayed');
my $after = guess('192.0.2.9', 'other');
reload(method => 'scram-sha-256');
is(count('delayed'), $delayed, 'clients that left while the node judged are no failures');

use_up('2001:db8::1', 'web');
is_delayed('an IPv6 /64 is one address', '2001:db8::ffff:2', 'web');
is(verdict(guess('2001:db8:0:1::1', 'web')), 'in', 'the next /64 is another');

use_up('unix', 'web');
my $late = is_delayed('a user of the Unix socket is delayed', 'unix', 'web');
is(($t->cli('status'))[0], 0, 'the command line is not');

# A password was changed, and clients with the old one take all places of their address.
is(verdict(guess('192.0.2.10', 'web')), 'in', 'a user is known at its address');
use_up('192.0.2.10', 'web');
my @refused = map { is_delayed('the refusal of the old password is delayed', '192.0.2.10', 'web', 'wrong') } 1 .. 6;
is(verdict(guess('192.0.2.10', 'web')), 'in', 'the new password gets in at once');
ok(!IO::Select->new(map { $_->{socket} } @refused)->can_read(0), 'while the old ones have no answer');
# A spare turn comes back every 36 s, so the count is not exact.
my $spare = 6;
while ($spare < 120) {
    ($failed, $delayed) = (count('failed'), count('delayed'));
    my $w = guess('192.0.2.10', 'web', 'wrong');
    poll_until(sub { count('delayed') > $delayed });
    if (count('failed') == $failed) { push @refused, $w; last }
    $spare++;
}
ok($spare >= 100 && $spare < 120, "clients that leave at once get $spare more guesses");
my $held = is_delayed('then the new password waits behind the old', '192.0.2.10', 'web');
$delayed = count('delayed');
my @outdated = map { guess('192.0.2.10', 'web', 'wrong') } 1 .. 25;
eventually_ok(sub { count('delayed') >= $delayed + 18 }, 'the places are full');
my $placeless = guess('192.0.2.10', 'web');

reload(auth_failure_delay => '1ms');
is(verdict($held),      'in', 'a known user is checked after auth_failure_delay');
is(verdict($placeless), 'in', 'also one that had to wait for a place');
is(scalar(grep { verdict($_) eq '28P01' } @outdated, @refused), 32, 'the old password is refused as wrong');
is(verdict($after), 'in', 'the turns of clients that left come back with time');
is(verdict($late), '53300', 'any other login is refused after auth_failure_delay');
is(verdict(guess('unix', 'web')), 'in', 'failures are forgotten with time');

# ---- The mock verifier ----

my $salt = guess('192.0.2.6', 'nobody')->{salt};
$t->restart;
is(guess('192.0.2.6', 'nobody')->{salt}, $salt, 'the salt of an unknown user is the same in another process');
isnt(guess('192.0.2.6', 'nobody2')->{salt}, $salt, 'and differs from that of others');

append_to_file($t->dir . '/users', qq("web" "web-secret"\n));
chmod 0600, $t->dir . '/users';
for my $method ('scram-sha-256', 'md5') {
    reload(method => $method, auth_query => "''", auth_file => $t->dir . '/users');
    is(observe('nobody', 'wrong'), observe('web', 'wrong'), "$method: a user that auth_file lacks looks like one that it has");
}

$c->sql('pg1', q(ALTER SYSTEM SET password_encryption = 'md5'));
$c->node('pg1')->reload;
$c->poll_sql('pg1', 'SHOW password_encryption', 'md5');
$c->sql('pg1', q(CREATE ROLE old LOGIN PASSWORD 'old-secret'));
$t->set(auth => auth_query => undef, auth_file => undef)->restart;
is(observe('nobody', 'wrong'), observe('old', 'wrong'), 'where new roles get md5, an unknown user is asked for md5');
$t->stop;
done_testing();
