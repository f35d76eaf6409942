# What an operator is told is so: ports follow a reload, the command line finds the daemon whatever the file says by now, and a
# command that did nothing does not say "done".
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use IO::Socket::INET;
use POSIX ();
use Test::More;

my $c = TanistCluster->new(replicas => 0);
my $t = Tanist->new(cluster => $c);
$t->start;
my ($rc, $out, $err);

sub free_port { return PostgreSQL::Test::Cluster::get_free_port() }
sub opens { my ($port, $host) = @_; return !!IO::Socket::INET->new(PeerHost => $host // '127.0.0.1', PeerPort => $port) }
# What the console says to a RELOAD of the file as it is set now; undef: nothing is wrong.
sub reload { $t->write_conf; my $w = $t->wire('tanist', user => 'tanist'); my $r = $w->query('RELOAD'); $w->terminate; return $r->{error}{M} }
sub answers { my ($port, %o) = @_; return ($t->psql('app', 'SELECT 1', port => $port, %o))[1] }

# ---- Ports ----

my ($main, $second, $moved) = ($t->port, free_port(), free_port());
my $old = $t->wire;
$t->set('listen extra', address => '127.0.0.1', port => $second);
is(reload(), undef, 'a reload with another [listen]');
is(answers($second), '1', 'its port is open');
my $guest = $t->wire('app', port => $second);
$t->set('listen extra', port => $moved);
is(reload(), undef, 'with another port');
is(answers($moved), '1', 'that one is open');
ok(!opens($second), 'and the old one is not');
is($guest->value('SELECT 2'), '2', 'its client stays');

# The name sorts in front of the others: what belongs to a section does not depend on its place.
my $dir = PostgreSQL::Test::Utils::tempdir();
for my $cn (qw(one two)) {
    system_or_bail('openssl', 'req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', "$dir/$cn.key", '-out', "$dir/$cn.pem",
        '-days', '2', '-subj', "/CN=$cn", '-addext', 'subjectAltName=IP:127.0.0.1');
    chmod 0600, "$dir/$cn.key";
}
sub certificate { my ($name) = @_; return (tls => 'require', tls_cert_file => "$dir/$name.pem", tls_key_file => "$dir/$name.key") }
sub trusts { my ($name) = @_; return (sslmode => 'verify-full', sslrootcert => "$dir/$name.pem") }
$t->set('listen extra', certificate('one'));
is(reload(), undef, 'with TLS');
is(answers($moved, trusts('one')), '1', 'its certificate');
$t->set('listen a', address => '127.0.0.1', port => $second, certificate('two'));
is(reload(), undef, 'another one in front of it');
is(answers($second, trusts('two')), '1', 'has its own certificate');
is(answers($moved, trusts('one')), '1', 'as the first one');
is(answers($main), '1', 'and the one without TLS has none');
$t->drop_section('listen a');
is(reload(), undef, 'and is taken out again');
is(answers($moved, trusts('one')), '1', 'the others are what they were');
ok(!opens($second), 'its port is closed');

# All or nothing.
my $taken = IO::Socket::INET->new(Listen => 1, LocalAddr => '127.0.0.1', LocalPort => 0) or die;
$t->set('listen b', address => '127.0.0.1', port => $second);
$t->set('listen c', address => '127.0.0.1', port => $taken->sockport);
$t->set('pool *', pool_size => 9);
like(reload(), qr/\b${\ $taken->sockport}\b.*in use/, 'a port that somebody else has refuses the reload, with the reason');
ok(!opens($second), 'no port of it is open');
is((grep { $_->{key} eq 'pool *.pool_size' } $t->console('SHOW CONFIG'))[0]{value}, '20', 'nothing of it is in force');
is(answers($main), '1', 'and what was open is');
$t->drop_section("listen $_") for qw(b c);

# The same port on more addresses, and back. Clients come all the time.
$t->set('listen extra', tls => undef, tls_cert_file => undef, tls_key_file => undef);
is(reload(), undef, 'without TLS');
ok(!opens($moved, '127.0.0.2'), 'one address');
$t->set('listen extra', address => '*');
is(reload(), undef, 'all addresses');
ok(opens($moved, '127.0.0.2'), 'another address');
is(answers($moved), '1', 'and the first');
SKIP: {
    skip 'no IPv6 here', 1 unless -e '/proc/net/if_inet6' && `cat /proc/net/if_inet6` =~ /\blo$/m;
    is(answers($moved, host => '::1'), '1', 'IPv6, too');
}
$t->set('listen extra', address => '127.0.0.1');
is(reload(), undef, 'and back');
ok(!opens($moved, '127.0.0.2'), 'one address again');
is(answers($moved), '1', 'which answers');
is($old->value('SELECT 3'), '3', 'a client of before all that is still there');

# Unix sockets for clients; two listeners of one port share one.
my $sockets = PostgreSQL::Test::Utils::tempdir_short();
$t->set('tanist', unix_socket_dir => $sockets);
$t->set('listen other', address => '127.0.0.2', port => $main);
is(reload(), undef, 'a folder for Unix sockets, and a second address of one port');
is(answers($main, host => $sockets), '1', 'a Unix socket');
is(answers($main, host => '127.0.0.2'), '1', 'the second address');
$t->drop_section('listen other');

# What cannot change is what it was, and is named.
my $mark = $t->log_offset;
$t->set('tanist', unix_socket_dir => undef, workers => 3);
is(reload(), undef, 'a setting that needs a restart');
like($t->wait_for_event('config.restart.needed', $mark)->{msg}, qr/tanist\.workers/, 'is named');
is((grep { $_->{key} eq 'tanist.workers' } $t->console('SHOW CONFIG'))[0]{value}, '2', 'and SHOW CONFIG shows what is in force');
ok(!-e "$sockets/.s.PGSQL.$main", 'the Unix sockets are gone');

my $twin = Tanist->new(cluster => $c, name => 'twin', port => $moved);
ok(!$twin->start(fail_ok => 1), 'a second daemon at a port that has moved is refused');
like($twin->log_text, qr/cannot listen on \S+ port $moved: .*in use/, 'with the reason');

is(($t->cli('reload'))[1] =~ /tanist\.workers needs a restart/, 1, 'reload names it, too');
$t->set('tanist', workers => 2);
$t->set('coordination', name => 'other');
is(($t->reload)[1] =~ /coordination\.name needs a restart/, 1, 'so it does for other sections');
$t->drop_section('coordination');
is(($t->reload)[2], "done\n", 'and says done when all is done');

# ---- SET changes nothing, and does not say that it did ----

my $w = $t->wire('tanist', user => 'tanist');
for my $sql ("SET client_encoding TO 'UTF8'", 'set extra_float_digits=3', 'SET SESSION application_name = \'x\'', 'SET statement_timeout = 0',
    "SET DateStyle = 'ISO'", "SET TIME ZONE 'UTC'", 'SET search_path TO a, b', 'SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY',
    "SET NAMES 'utf8';", 'SET transaction_timeout=0', 'SET "standard_conforming_strings" = on', 'RESET ALL', 'RESET application_name')
{
    is($w->query($sql)->{error}{M}, undef, "drivers may send: $sql");
}
for my $e ([ "SET routing.max_lag = '5s'", '55P02', qr/section \[routing\].*RELOAD/ ], [ 'SET pool *.pool_size = 30', '55P02', qr/section \[pool\]/ ],
    [ 'SET pool_size TO 30', '55P02', qr/pool_size/ ], [ 'SET workers = 4', '55P02', qr/restart/ ], [ 'RESET log_level', '55P02', qr/RELOAD/ ],
    [ 'SET nothing = 1', '42704', qr/SHOW CONFIG/ ], [ 'SET', '42704', qr/./ ], [ "SET 'x", '42704', qr/./ ])
{
    my $r = $w->query($e->[0]);
    is($r->{error}{C}, $e->[1], "refused: $e->[0]");
    like($r->{error}{H}, $e->[2], 'with the way to do it');
}
$w->terminate;

# ---- An answer says what is so ----

($rc, $out, $err) = $t->cli('drain', 'pg1');
is("$rc $out", "0 no reads go there any more; it is the primary, so writes do until a switchover\n", 'drain of the primary');
is(($t->psql('app', 'CREATE TABLE drained (a int)'))[0], 0, 'which takes writes');
is_deeply([ ($t->cli('undrain', 'pg1'))[ 0, 2 ] ], [ 0, "done\n" ], 'undrain');
is(($t->cli('switchover', '--at', '+10min', '--yes'))[0], 0, 'a plan');
($rc, $out, $err) = $t->cli('switchover', '--at', '+20min', '--yes');
is($rc, 4, 'a second one is refused');
unlike($err, qr/begins in/, 'and does not read as if it were planned');
is(($t->cli('cancel'))[0], 0, 'cancel');
is_deeply([ $t->cli('cancel') ], [ 4, '', "tanist: there is nothing to cancel\n" ], 'and nothing is left to cancel');

# Each of these names the moment in ten hours.
my %minutes_east = ('' => 0, Z => 0, '+02' => 120, ' -0330' => -210, ':00+05:45' => 345);
for my $zone (sort keys %minutes_east) {
    my $at = POSIX::strftime('%Y-%m-%d %H:%M', gmtime time + 60 * (600 + $minutes_east{$zone})) . $zone;
    is(($t->cli('switchover', '--at', $at, '--yes'))[0], 0, "a time with the ending '$zone'");
    is(sprintf('%.0f', ($t->console('SHOW FAILOVER'))[0]{planned_in_ms} / 900_000), 40, 'is forty quarters of an hour away');
    is(($t->cli('cancel'))[0], 0, 'cancel');
}
isnt(($t->cli('switchover', '--at', "2100-01-01 00:00$_", '--yes'))[0], 0, "$_ is no zone") for qw(+1 +01:60 +01:0x CET);

# ---- The daemon is found whatever the file says by now ----

my $next = free_port();
$t->set('listen main', port => $next);
$t->write_conf;
is(($t->cli('status'))[0], 0, 'status after a port was edited') or diag(($t->cli('status'))[2]);
is($t->safe_psql('tanist', 'SHOW STATE', host => $t->dir, port => $moved) =~ /active/, 1, 'psql -h state_dir as ever');
is(($t->cli('reload'))[0], 0, 'reload finds it');
is(answers($next), '1', 'and moves the port');
ok(!opens($main), 'from the old one');
is(($t->cli('status'))[0], 0, 'status finds it');
$t->set('listen 0', address => '127.0.0.1', port => $main);
$t->set('cluster prod', check_interval => 'soon');
$t->write_conf;
is(($t->cli('status'))[0], 0, 'in spite of a broken file with another first listener');
my $elsewhere = Tanist->new(cluster => $c, name => 'elsewhere', settings => { tanist => { state_dir => $t->dir } });
$elsewhere->{sets}{'cluster other'} = delete $elsewhere->{sets}{'cluster prod'};
$_->{cluster} and $_->{cluster} = 'other' for values %{ $elsewhere->{sets} };
$elsewhere->write_conf;
($rc, $out, $err) = $elsewhere->cli('stop');
is($rc, 3, 'the daemon of another cluster in the same state_dir is left alone');
like($err, qr/not running: no daemon in state_dir .* another one/, 'and named') or diag($err);
is(($t->cli('stop'))[0], 0, 'stop finds its own');
is($t->wait_exit, 0, 'which ends');
($rc, $out, $err) = $t->cli('status');
is($rc, 1, 'then there is none, and the file may be why');
like($err, qr/check_interval.*not running: no daemon listens in state_dir/s, 'as it says');
done_testing();
