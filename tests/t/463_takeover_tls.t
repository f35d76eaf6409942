# TLS clients stay with the old process of a restart: it ends them only between two transactions, and their cancel requests reach it.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use IPC::Run ();
use POSIX ();
use Socket qw(AF_UNIX SOCK_STREAM);
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

plan skip_all => 'no openssl command' if system('openssl version >/dev/null 2>&1') != 0;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
system("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=localhost -keyout $dir/key -out $dir/crt 2>$dir/log") == 0
    or die "see $dir/log\n";
my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(
    cluster  => $c,
    # The test waits for stop_timeout to pass.
    settings => { tanist => { stop_timeout => '2s' }, 'listen main' => { tls => 'allow', tls_cert_file => "$dir/crt", tls_key_file => "$dir/key" } });
$t->start;

# Returns a connection that `openssl s_client` encrypts. That program ends with either side.
sub tls_connection
{
    socketpair(my $ours, my $theirs, AF_UNIX, SOCK_STREAM, 0) or die "socketpair: $!\n";
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        open STDIN,  '<&', $theirs    or POSIX::_exit(126);
        open STDOUT, '>&', $theirs    or POSIX::_exit(126);
        open STDERR, '>>', "$dir/log" or POSIX::_exit(126);
        exec(qw(openssl s_client -quiet -no_ign_eof -nocommands -starttls postgres -connect), $t->host . ':' . $t->port) or POSIX::_exit(127);
    }
    $ours->blocking(0);
    return bless { socket => $ours, host => $t->host, port => $t->port, user => 'app', in => '', parameters => {}, notices => [] }, 'Wire';
}

sub tls_client
{
    my $w = tls_connection();
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, user => 'app', database => 'app'));
    $w->login('app-secret') or die "no login over TLS\n";
    return $w;
}

sub last_error { my ($w) = @_; my $m = $w->read_message; return $m ? Wire::fields($m->[1])->{C} : 'closed without an error' }

sub takeover
{
    my $mark = $t->log_offset;
    my $pid = $t->takeover;
    $t->wait_for_event('takeover.leaving', $mark);
    return ($pid, $mark);
}

sub ends_well
{
    my ($pid, $mark) = @_;
    is($t->ended($pid), 0, 'the old process ends');
    $t->wait_for_event('takeover.done', $mark);
    return;
}

subtest 'transactions that outlast stop_timeout' => sub {
    my ($idle, $open, @sleepers) = map { tls_client() } 1 .. 4;
    my $plain = $t->wire;
    $_->value('BEGIN; INSERT INTO t VALUES (1)') for $open, $plain;
    $_->send_message('Q', Wire::cstr('BEGIN; SELECT pg_sleep(600) FROM txid_current()')) for @sleepers;
    ok($c->poll_sql('pg1', q(SELECT count(*) = 2 FROM pg_stat_activity WHERE wait_event = 'PgSleep')), 'two statements run');
    my ($old, $mark) = takeover();
    is(last_error($idle), '57P01', 'an idle TLS client ends at stop_timeout');

    ok($sleepers[0]->cancel, 'the new process takes a cancel request');
    is($sleepers[0]->result->{error}{C}, '57014', 'which cancels the statement in the old one');
    # libpq 17 encrypts the cancel requests of an encrypted session.
    my $canceller = tls_connection();
    $canceller->send_raw(Wire::request(Wire::CANCEL_REQUEST, pack('N', $sleepers[1]{backend_pid}) . $sleepers[1]{secret}));
    is($sleepers[1]->result->{error}{C}, '57014', 'so does an encrypted one');
    ok($canceller->closed_in($Wire::timeout), 'whose connection is closed');
    is($_->query('ROLLBACK')->{tags}[0], 'ROLLBACK', 'a failed transaction is left to its client') for @sleepers;

    my ($rc, undef, $err) = $t->cli('restart');
    isnt($rc, 0, 'a second restart is refused meanwhile');
    like($err, qr/kill -INT $old\b/, 'the message says how to end the old process');

    is($open->query('INSERT INTO t VALUES (1)')->{status}, 'T', 'the open transaction goes on');
    is($open->query('COMMIT')->{tags}[0], 'COMMIT', 'and commits');
    is(last_error($open), '57P01', 'then its session ends');
    is($plain->query('COMMIT')->{tags}[0], 'COMMIT', 'a late transaction without TLS commits');
    ends_well($old, $mark);
    is($plain->value('SELECT count(*) FROM t'), 3, 'its session goes on in the new process');
};

subtest 'pgbench' => sub {
    PostgreSQL::Test::Utils::append_to_file("$dir/script", "BEGIN;\nINSERT INTO t VALUES (2);\nSELECT pg_sleep(0.02);\nCOMMIT;\n");
    my ($out, $err) = ('', '');
    my @command = ('pgbench', '-n', '-f', "$dir/script", '-c', 4, '-T', $TestEnv::test_max, $t->conninfo('app', sslmode => 'require'));
    my $h = IPC::Run::start(\@command, '<', \'', '>', \$out, '2>', \$err, IPC::Run::timeout(3 * $TestEnv::timeout));
    eventually_ok(sub { $c->sql('pg1', 'SELECT count(*) > 8 FROM t WHERE a = 2', 'app') eq 't' }, 'it runs');
    ends_well(takeover());
    $h->finish;
    is(join(' ', $err =~ /aborted in command (\d+)/g), '0 0 0 0', 'each client loses its connection before a BEGIN') or diag($err);
};

subtest 'a transaction that never ends' => sub {
    $t->set(tanist => stop_timeout => '20ms');
    $t->reload;
    my $w = tls_client();
    $w->value('BEGIN; INSERT INTO t VALUES (3)');
    ends_well(takeover());
    is(last_error($w), '57P01', 'its client is told');
};

done_testing();
