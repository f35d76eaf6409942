# By default the primary's pg_hba.conf restricts clients on other hosts, and a restart locks none of them out. Clients name their
# addresses in a PROXY header.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils qw(append_to_file);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', <<'SQL');
CREATE ROLE watcher LOGIN PASSWORD 'watcher-secret' IN ROLE pg_monitor;
CREATE ROLE staff ROLE other;
SET password_encryption = 'md5';
CREATE ROLE old LOGIN PASSWORD 'old-secret';
SQL

sub load_rules
{
    my @lines = @_;
    my $file = $c->node('pg1')->data_dir . '/pg_hba.conf';
    my $loaded = $c->sql('pg1', 'SELECT pg_conf_load_time()');
    append_to_file("$file.new", join '', map { "$_\n" } 'local all postgres trust', 'host all,replication all 127.0.0.1/32 md5', @lines);
    rename "$file.new", $file or die "$!\n";
    $c->node('pg1')->reload;
    return $c->poll_sql('pg1', "SELECT pg_conf_load_time() > '$loaded'");
}
my @rules = (
    'host all all 192.0.2.1/32 scram-sha-256',
    'host all all 192.0.2.2/32 trust',
    'host all all 192.0.2.3/32 reject',
    'host app tanist 192.0.2.4/32 scram-sha-256',
    'host all +staff 192.0.2.5/32 password',
    'host all all 192.0.2.6/32 radius radiusservers=127.0.0.1 radiussecrets=hidden',
    'host "all" all 192.0.2.7/32 md5',
    'host all all 127.0.0.9/32 reject');
load_rules(@rules);

my $behind = PostgreSQL::Test::Cluster::get_free_port();
my $t = Tanist->new(cluster => $c, settings => {
        'listen proxied' => { address => '127.0.0.1', port => $behind, proxy_protocol_from => '127.0.0.1' },
        failover         => { mode    => 'follow' },
    });
$t->set(tanist => unix_socket_dir => $t->dir);
$t->start;

sub knock
{
    my ($address, %o) = @_;
    %o = (user => 'app', database => 'app', %o);
    my $w = Wire->open(delete $o{host} // '127.0.0.1', $behind);
    $w->{user} = $o{user};
    $w->send_raw(($address ? "PROXY TCP4 $address 127.0.0.1 1 2\r\n" : "PROXY UNKNOWN\r\n") . Wire::startup_packet(Wire::PROTOCOL_30(), %o));
    return $w;
}

sub session
{
    my ($address, %o) = @_;
    my $password = delete $o{password};
    my $w = knock($address, %o);
    $w->login($password // "$w->{user}-secret");
    return $w;
}

# Returns "ok", or the SQLSTATE, message and hint of the refusal.
sub login
{
    my @args = @_;
    my $w = session(@args);
    return join ' ', grep { defined } @{ $w->{error} }{qw(C M H)} if $w->{error};
    $w->terminate;
    return 'ok';
}

subtest 'the rules restrict' => sub {
    is(login('192.0.2.1'), 'ok', 'a line admits');
    like(login('192.0.2.9'), qr/^28000 no pg_hba.conf entry for host "192.0.2.9"/, 'no line');
    like(login('192.0.2.3'), qr/^28000 pg_hba.conf rejects/, 'reject');
    like(login('192.0.2.1', user => 'replicator', replication => 'true'), qr/^28000 no pg_hba.conf entry for replication/, 'replication');
    like(login('192.0.2.1', user => 'old'), qr/^28P01/, 'a line with SCRAM takes no md5 password');
    like(login('192.0.2.6'), qr/^28000 tanist cannot apply/, "the role's own password does not satisfy a directory's line");
    like(login('192.0.2.7'), qr/^28000 tanist cannot apply/, 'a keyword in quotes is no keyword');
    is(login('127.0.0.9'), 'ok', 'a client on the loopback needs no line');
};

subtest 'and never admit more' => sub {
    like(login('192.0.2.2', password => 'wrong'), qr/^28P01/, 'trust asks for the password');
    is(login('192.0.2.2'), 'ok', 'which admits');
    my $w = session('192.0.2.5', user => 'other');
    ok(!$w->{error} && $w->{auth}{10} && !$w->{auth}{3}, 'a line with password does not turn SCRAM off');
    $w->terminate;
    $t->set(auth => method => 'trust')->reload;
    is(login('192.0.2.2', password => 'wrong'), 'ok', 'no password is asked for if [auth] trusts too');
    like(login('192.0.2.1', password => 'wrong'), qr/^28P01/, 'but where the line wants one');
    $t->set(auth => method => undef)->reload;
};

subtest 'a refused login is asked for its password first' => sub {
    is(knock('192.0.2.9')->read_message->[0], 'R', 'which is all that pgsql-check waits for');
    is(login('192.0.2.9', password => 'wrong'), login('192.0.2.9'), 'the answer does not tell whether it was right');
};

subtest 'a proxy on this host makes no client local' => sub {
    my $mark = $t->log_offset;
    is(knock(undef)->read_message->[0], 'R', "the proxy's own health check passes");
    like(login(undef), qr/^28000/, 'a client that it does not name is refused');
    like($t->wait_for_event('client.auth.failed', $mark)->{msg}, qr/proxy has not named/, 'and the log says why');
    isnt(login('192.0.2.9', host => $t->dir), 'ok', 'the Unix socket takes no header');
};

subtest 'the console' => sub {
    is(login('192.0.2.4', user => 'tanist', database => 'tanist'), 'ok', 'admits a role that may reach some database');
    like(login('192.0.2.3', user => 'tanist', database => 'tanist'), qr/^28000/, 'and no other');
};

subtest 'explain-login' => sub {
    like(($t->cli(qw(explain-login -U app --address 192.0.2.2)))[1], qr/needs the password/, 'knows that trust asks');
    is(($t->cli(qw(explain-login -U app --address 192.0.2.9)))[0], 4, 'and who is refused');
};

subtest 'a restart locks nobody out' => sub {
    $t->set(auth => auth_hba => 'off')->reload;
    my @refused = (session('192.0.2.9'), session('192.0.2.5'), session('192.0.2.1', user => 'old'));
    my @admitted = (session('192.0.2.5', user => 'other'), session('127.0.0.9'));
    is(scalar(grep { $_->{error} } @refused, @admitted), 0, 'auth_hba = off admits them all');
    $t->set(auth => auth_hba => undef)->write_conf;

    my ($rc, undef, $err) = $t->cli('check', '--live');
    is($rc, 1, 'check --live fails');
    is_deeply([ sort $err =~ /^error: by pg_hba.conf, (user \S+ is connected from \S+)/mg ],
        [ 'user "app" is connected from 192.0.2.5', 'user "app" is connected from 192.0.2.9', 'user "old" is connected from 192.0.2.1' ],
        'and names the clients that could not come back');
    my $pid = $t->pid;
    isnt(($t->cli('restart'))[0], 0, 'restart is refused');
    like($t->log_text, qr/"app" is connected from 192.0.2.9/, 'the log names them');
    is(login('192.0.2.9'), 'ok', 'the old process goes on serving');

    $_->terminate for @refused;
    eventually_ok(sub { ($t->cli('check', '--live'))[0] == 0 }, 'without them, check --live passes');
    is($t->takeover, $pid, 'and a new process takes over');
    is($t->ended($pid), 0, 'the old one ends');
    like(login('192.0.2.9'), qr/^28000/, 'the rules apply');

    load_rules(grep { !/staff/ } @rules);
    eventually_ok(sub { login('192.0.2.5', user => 'other') =~ /^28000/ }, 'a connected client loses its line');
    ok($pid = $t->takeover, 'which prevents no restart, because it is refused already');
    is($t->ended($pid), 0, 'the old process ends');
    is($_->value('SELECT 1'), 1, 'the session goes on') for @admitted;
    $_->terminate for @admitted;
};

subtest 'rules that cannot be read' => sub {
    append_to_file($t->dir . '/users', qq("app" "app-secret"\n));
    chmod 0600, $t->dir . '/users';
    $t->set('cluster prod', monitor => q('user=watcher password=watcher-secret dbname=postgres'));
    $t->set(auth => auth_file => $t->dir . '/users')->restart;
    like(login('192.0.2.1'), qr/^57P03 .*GRANT EXECUTE ON FUNCTION pg_hba_file_rules.*auth_hba = off/, 'admit no remote client');
    is(login('127.0.0.9'), 'ok', 'a local one needs none');
    like(($t->cli('check', '--live'))[2], qr/^error: node pg1, .*auth_hba = off.*GRANT EXECUTE .* TO watcher/m, 'check --live names both ways');

    $c->sql('pg1', 'GRANT EXECUTE ON FUNCTION pg_hba_file_rules' . ($c->version >= 15 ? ', pg_ident_file_mappings' : '') . ' TO watcher', 'postgres');
    eventually_ok(sub { login('192.0.2.1') eq 'ok' }, 'the grant is enough');
    if ($c->version >= 14) {
        load_rules(@rules, 'hostssl all all 192.0.2.8/32 cert');
        like(($t->cli('check', '--live'))[2], qr/refuses the logins that reach it: .*pg_read_server_files/, 'but not for the name of a certificate');
        $c->sql('pg1', 'GRANT pg_read_server_files TO watcher; GRANT EXECUTE ON FUNCTION pg_read_binary_file(text), pg_stat_file(text, boolean) TO watcher', 'postgres');
        my $said = ($t->cli('check', '--live'))[2];
        ok($said !~ /pg_read_server_files/ && $said =~ /keyword is in quotes/, 'the rights to the files show all') or diag($said);
    }

    my $resident = session('127.0.0.9');
    $c->sql('pg1', q(ALTER ROLE app PASSWORD 'new-secret'));
    eventually_ok(sub { login('127.0.0.9') =~ /^28P01/ }, "auth_file's password ends with the server's, also where tanist cannot see that");
    $resident->terminate;

    $c->sql('pg1', 'REVOKE EXECUTE ON FUNCTION pg_hba_file_rules FROM watcher', 'postgres');
    $t->drop_section('listen proxied');
    $t->restart;
    is(($t->cli('status'))[0], 0, 'a tanist that listens only on the loopback reads no rules');
};

$t->stop;
done_testing;
