# A node answers its old connections and takes no new ones. That is reported, and starts no failover.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use TestEnv qw(poll_until);
use TlsWire;
use IPC::Run ();
use PostgreSQL::Test::Utils;
use Test::More;
use Wire;

my $c    = TanistCluster->new(replicas => 1);
my $node = $c->node('pg1');
my $dir  = PostgreSQL::Test::Utils::tempdir();
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->sql('pg1', q{CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()'}, 'app');
my $REFUSES = 'refuses-sessions: status 6, readyz 503, login ok, metric 0';

# The certificate "expired" ends in the second in which it begins.
TlsWire::self_signed("$dir/$_") for qw(ca node);
system_or_bail(qw(openssl req -new -subj /CN=node -key), "$dir/node.key", '-out', "$dir/node.csr");
chmod 0600, "$dir/node.key";
for ([ valid => 90 ], [ expired => 0 ]) {
    system_or_bail(qw(openssl x509 -req -set_serial 1 -days), $_->[1], '-in', "$dir/node.csr",
        '-CA', "$dir/ca.crt", '-CAkey', "$dir/ca.key", '-out', "$dir/$_->[0].crt");
}

sub present
{
    my ($name, $certificate) = @_;
    my $before = $c->sql($name, 'SELECT pg_conf_load_time()');
    $c->node($name)->append_conf('postgresql.conf', "ssl = on\nssl_cert_file = '$dir/$certificate.crt'\nssl_key_file = '$dir/node.key'");
    $c->node($name)->reload;
    $c->poll_sql($name, "SELECT pg_conf_load_time() <> '$before'");
}
present($_, 'valid') for $c->names;

my $t = Readiness::daemon(cluster => $c, settings => { failover => { mode => 'automatic' }, server_tls => { mode => 'verify-ca', ca_file => "$dir/ca.crt" } });
$t->start;
$t->wait_ready;

# RECONNECT does what server_lifetime does within an hour. Returns a session whose write waits.
sub write_without_pool
{
    my ($w) = @_;
    $t->console('RECONNECT');
    $w->send_message('Q', Wire::cstr('INSERT INTO t VALUES (1)'));
    return $w;
}

sub delay_logins
{
    my ($seconds) = @_;
    $node->append_conf('postgresql.conf', "pre_auth_delay = $seconds");
    $node->reload;
    $c->poll_sql('pg1', "SELECT setting::int = $seconds FROM pg_settings WHERE name = 'pre_auth_delay'");
}

subtest 'logins are slow' => sub {
    my $w = $t->wire;
    $w->value('INSERT INTO t VALUES (0)');
    my $mark = $t->log_offset;
    delay_logins(6);
    # The logins of the pool cause test logins, of which two have ended by the third round.
    for my $round (1 .. 3) {
        my %old = map { $_->{remote_pid} => 1 } grep { $_->{database} eq 'app' } $t->console('SHOW SERVERS');
        $t->console('RECONNECT');
        TestEnv::poll_until(sub { !grep { $_->{remote_pid} && $old{ $_->{remote_pid} } } $t->console('SHOW SERVERS') });
        is($w->value("INSERT INTO t VALUES ($round) RETURNING a"), $round, 'a write waits for its login');
        is($t->{http}->get('/readyz')->{status}, 200, 'and tanist is ready');
    }
    is($t->find_event('node.logins.fail', $mark), undef, 'that is no outage');
    # After a node's reload, the next login needs a new connection.
    $mark = $t->log_offset;
    delay_logins(0);
    TestEnv::poll_until(sub { $t->find_event('roles.changed', $mark) });
};

subtest 'the postmaster hangs' => sub {
    my $w = $t->wire;
    $w->value('INSERT INTO t VALUES (0)');
    TestEnv::suspend($node->{_pid});
    # Its pool has no connection, so its login makes tanist look.
    my $other = IPC::Run::start([ 'psql', '-X', $t->conninfo('postgres'), '-c', 'SELECT txid_current()' ], \undef, \my $out, \my $err);
    Readiness::prints($t, qr/pg1 takes no new connections/, 'status warns');
    is(Readiness::summary($t), 'ok: status 6, readyz 200, login ok, metric 1', 'but tanist is ready while a pool has a connection');
    is($t->safe_psql('app', 'INSERT INTO t VALUES (1) RETURNING a'), 1, 'because a new client writes');
    $other->kill_kill;
    write_without_pool($w);
    Readiness::says($t, $REFUSES, 'clients cannot write');
    Readiness::prints($t, qr/pg1 takes no new connections: a login gets no answer/, 'status says why');
    is(join(' ', map { Readiness::metric($t, "tanist_cluster_$_") } qw(ready primary_known)), '0 1', 'the condition of TanistCannotWrite holds');
    kill 'CONT', $node->{_pid};
    Readiness::says($t, $Readiness::WELL, 'it goes on');
    is($t->safe_psql('app', 'INSERT INTO t VALUES (2) RETURNING a'), 2, 'a new client writes');
};

subtest 'the postmaster of the replica hangs' => sub {
    # A read that waited for a login there would never end.
    $t->set('pool *' => server_connect_timeout => '1h');
    $t->restart;
    $t->wait_ready;
    my $replica = $c->node('pg2');
    my $w       = $t->wire;
    my $port    = sub { ($_[0] // $w)->value('SELECT here()') };
    poll_until(sub { $port->() == $replica->port });
    TestEnv::suspend($replica->{_pid});
    $t->console('RECONNECT');
    poll_until(sub { $port->() == $node->port && $t->find_event('node.logins.fail', 0, node => 'pg2') });
    Readiness::prints($t, qr/check replica_logins .*node pg2: it takes no new connections/, 'status names it');
    Readiness::says($t, $Readiness::WELL, 'clients can write');
    is_deeply([ map { $port->($t->wire) } 1 .. 10 ], [ ($node->port) x 10 ], 'the primary answers the reads of new sessions');
    kill 'CONT', $replica->{_pid};
    TestEnv::eventually_ok(sub { $port->() == $replica->port }, 'the replica serves again when it goes on');
};

sub certificate_expires
{
    my ($says) = @_;
    my $w = $t->wire;
    $w->value('INSERT INTO t VALUES (0)');
    my $mark = $t->log_offset;
    # After the node's reload, a pool keeps its connections until a new login has worked.
    $t->console('RECONNECT');
    present('pg1', 'expired');
    write_without_pool($w);
    Readiness::says($t, $REFUSES, 'clients cannot write');
    Readiness::prints($t, qr/pg1 takes no new connections: .*$says/, 'status says why');
    like($t->find_event('server.login.failed', $mark)->{msg}, qr/certificate has expired/, 'the log has the cause');
    $w->close;
    poll_until(sub { !grep { $_->{database} eq 'app' } $t->console('SHOW CLIENTS') });
    present('pg1', 'valid');
    Readiness::says($t, $Readiness::WELL, 'the renewal is noticed without a client');
}

subtest 'the certificate expires, and only the pools verify it' => sub { certificate_expires(qr/\[server_tls\] fails/) };

subtest 'the certificate expires, and the monitor verifies it too' => sub {
    $t->set('cluster prod', monitor => "'user=tanist password=tanist-secret dbname=postgres sslmode=verify-ca sslrootcert=$dir/ca.crt'");
    $t->restart;
    $t->wait_ready;
    certificate_expires(qr/certificate verify failed/);
};

is($t->find_event($_, 0), undef, "the log has no $_") for qw(node.down failover.detected);
$t->stop;
done_testing();
