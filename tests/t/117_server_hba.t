# auth_hba = server: logins follow the rules that the primary has loaded. Clients name their addresses in a PROXY header.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use HTTP::Tiny;
use IO::Select;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use Test::More;

# A role has a name in UTF-8.
my $c = TanistCluster->new(replicas => 1, fresh => ['encoding'], conf => "listen_addresses = '127.0.0.1, 127.0.0.2'");
$c->sql('pg1', <<'SQL');
CREATE ROLE watcher LOGIN PASSWORD 'watcher-secret' IN ROLE pg_monitor;
GRANT SELECT ON pg_authid TO watcher;
CREATE ROLE near LOGIN PASSWORD 'near-secret';
CREATE ROLE staff;
CREATE ROLE team NOINHERIT IN ROLE staff;
GRANT team TO app;
CREATE ROLE "zoë" LOGIN PASSWORD 'zoë-secret' IN ROLE team;
SQL

# The first four lines are for the test, the replica and tanist. Returns the number of the last line.
sub write_rules
{
    my ($node, @lines) = @_;
    my $file = $c->node($node)->data_dir . '/pg_hba.conf';
    open my $out, '>', "$file.new" or die "$!\n";
    print $out map { "$_\n" } 'local all postgres trust', 'local replication all trust', 'host all all 127.0.0.1/32 scram-sha-256',
        'host replication all 127.0.0.1/32 scram-sha-256', @lines;
    close $out or die "$!\n";
    rename "$file.new", $file or die "$!\n";
    return 4 + @lines;
}
sub reload_node { my ($node) = @_; $c->sql($node, 'SELECT pg_reload_conf()') }

my @rules = (
    'host all other,zoë 192.0.2.1/32 reject',
    'host all all 192.0.2.0/30 scram-sha-256',
    'host all +staff 192.0.2.4/32 scram-sha-256',
    'host app all 192.0.2.5/32 scram-sha-256',
    'host replication all 192.0.2.6/32 trust',
    'host all all 2001:db8::/32 scram-sha-256',
    'hostssl all all 192.0.2.7/32 scram-sha-256',
    'host all all 192.0.2.8/32 ident',
    'host all near samehost reject',
    'host all near samenet scram-sha-256',
    'host all all 127.0.0.10/32 trust',
    'host all all 192.0.2.12/32 trust');
write_rules($_, @rules) for $c->names;
reload_node($_) for $c->names;

my $behind = PostgreSQL::Test::Cluster::get_free_port();
my $http = PostgreSQL::Test::Cluster::get_free_port();

# pg2 sees tanist come from another address than its own, as a node on another host does.
my $t = Tanist->new(cluster => $c, settings => {
        'node pg2'        => { host => '127.0.0.2' },
        http              => { port => $http },
        'cluster prod'    => { monitor => q('user=watcher password=watcher-secret dbname=postgres') },
        'listen proxied'  => { address => '127.0.0.1', port => $behind, proxy_protocol_from => '127.0.0.1' },
        'database app'    => { cluster => 'prod' },
        'database alias'  => { cluster => 'prod', dbname => 'app' },
        'database forced' => { cluster => 'prod', dbname => 'app', user => 'other', password => 'other-secret' },
        auth              => { auth_hba => 'server' },
        failover          => { mode => 'follow' },
    });
$t->drop_section('database *');
$t->start;

# Returns "ok", or the SQLSTATE, message and hint of the refusal. The code "meanwhile" runs after the first answer of tanist.
sub login
{
    my ($address, %o) = @_;
    %o = (user => 'app', database => 'app', %o);
    my ($password, $meanwhile) = delete @o{qw(password meanwhile)};
    my $w = Wire->open('127.0.0.1', $behind);
    $w->{user} = $o{user};
    my $header = $address =~ /:/ ? "PROXY TCP6 $address ::1 1 2\r\n" : "PROXY TCP4 $address 127.0.0.1 1 2\r\n";
    $w->send_raw($header . Wire::startup_packet(Wire::PROTOCOL_30(), %o));
    $meanwhile->() if $meanwhile && IO::Select->new($w->{socket})->can_read($PostgreSQL::Test::Utils::timeout_default);
    my $ok = eval { $w->login($password // "$o{user}-secret") };
    $w->terminate;
    return $ok ? 'ok' : join ' ', grep { defined } @{ $w->{error} // { M => $@ } }{qw(C M H)};
}
sub status { return ($t->cli('status'))[1] }
sub readyz { return join ' ', @{ HTTP::Tiny->new(no_proxy => '127.0.0.1')->get("http://127.0.0.1:$http/readyz?for=logins") }{qw(status content)} }

subtest 'the monitoring role may not read the rules' => sub {
    like(login('192.0.2.1'), qr/^57P03 .*GRANT EXECUTE ON FUNCTION pg_hba_file_rules/, 'logins are refused');
    is(readyz(), "503 no-rules\n", 'and balancers learn it');
    is(($t->cli('status'))[0], 6, 'status ends with 6');
    $t->cli('hold', 'on');
    eventually_ok(sub { readyz() eq "503 hold-no-rules\n" && ($t->cli('status'))[0] == 6 }, 'also during a hold');
    $t->cli('hold', 'off');
    # A check that ran during the hold found no primary, so its next run brings the cause back.
    my $grant;
    eventually_ok(sub { ($grant) = status() =~ /check hba fails.*?run (GRANT .*? TO\s+watcher).*logins are refused/s },
        'status still works, and gives the command') or return;
    $c->sql('pg1', $grant);
    eventually_ok(sub { login('192.0.2.1') eq 'ok' }, 'that command is enough');
    unlike(status(), qr/check hba/, 'status has recovered');
    is(readyz(), "200 ok\n", 'and so has /readyz');
};

subtest 'addresses and names' => sub {
    is(login('192.0.2.9'), '28000 no pg_hba.conf entry for host "192.0.2.9", user "app", database "app", no encryption', 'no entry');
    is(login('192.0.2.1', user => 'other'),
        '28000 pg_hba.conf rejects connection for host "192.0.2.1", user "other", database "app", no encryption', 'reject');
    like(login('192.0.2.1', user => 'zoë'), qr/^28000 pg_hba.conf rejects/, 'a name outside ASCII');
    is(login('2001:db8::7'),      'ok', 'IPv6');
    is(login('::ffff:192.0.2.1'), 'ok', 'IPv4 that reached the proxy over an IPv6 socket');
    like(login('192.0.2.7'), qr/^28000 no pg_hba.conf entry/, 'hostssl, which the view calls an error on this server');
    like(login('192.0.2.8'), qr/^28000 tanist cannot apply/, 'a method that tanist lacks');
    is(login('127.0.0.9', user => 'near'), 'ok', 'samenet, but not samehost');
    like(login('192.0.2.9', database => 'absent'), qr/^28000 no pg_hba.conf entry/, 'a refused address learns no database names');
    like(login('192.0.2.1', database => 'absent'), qr/^3D000/, 'an admitted one does');
    is(login('192.0.2.5', database => 'alias'), 'ok', 'an alias is matched by its name on the server');
    is(login('192.0.2.2', database => 'forced'), 'ok', 'a forced user');
    like(login('192.0.2.1', database => 'forced'), qr/^28000 pg_hba.conf rejects/, 'its own line rejects, too');
    is(login('192.0.2.1', user => 'tanist', database => 'tanist'), 'ok', 'the console');
    like(login('192.0.2.6', user => 'tanist', database => 'tanist', replication => 'true'), qr/^28000 no pg_hba.conf entry for host/,
        'a line for replication does not open the console');
    is(login('192.0.2.1', user => 'replicator', replication => 'true'),
        '28000 no pg_hba.conf entry for replication connection from host "192.0.2.1", user "replicator", no encryption',
        '"all" is not physical replication');
};

subtest 'groups' => sub {
    is(login('192.0.2.4'), 'ok', 'a member through a role without INHERIT');
    is(login('192.0.2.4', user => 'zoë'), 'ok', 'one with a name outside ASCII');
    like(login('192.0.2.4', user => $_), qr/^28000 no pg_hba.conf entry/, "$_ is no member") for qw(other tanist nobody);
    $c->sql('pg1', 'REVOKE staff FROM team; GRANT staff TO other');
    eventually_ok(sub { login('192.0.2.4') =~ /^28000/ },               'REVOKE takes effect');
    eventually_ok(sub { login('192.0.2.4', user => 'other') eq 'ok' }, 'GRANT takes effect');

    # Only the query for memberships fails, with an error that may pass by itself. The query is prepared, and a new schema
    # makes it look up its function again.
    $c->sql('pg1', <<'SQL');
BEGIN;
ALTER FUNCTION pg_is_in_recovery RENAME TO in_recovery;
CREATE FUNCTION pg_catalog.pg_is_in_recovery() RETURNS bool LANGUAGE plpgsql AS $$BEGIN
    IF current_query() LIKE 'WITH RECURSIVE u AS%' THEN RAISE too_many_connections; END IF;
    RETURN in_recovery(); END$$;
CREATE SCHEMA invalidates_plans;
REVOKE staff FROM other;
COMMIT;
SQL
    eventually_ok(sub { login('192.0.2.4', user => 'other') =~ /^57P03/ }, 'a membership from before a REVOKE is not used when the query fails');
    $c->sql('pg1', 'BEGIN; DROP FUNCTION pg_is_in_recovery; ALTER FUNCTION in_recovery RENAME TO pg_is_in_recovery; COMMIT');
};

subtest 'a reload of tanist during a login' => sub {
    like(login('192.0.2.5', database => 'alias', meanwhile => sub { $t->set('database alias', dbname => 'postgres')->reload }),
        qr/^57P03 .*changed during the login/, 'does not lead to a database whose rules were not applied');
    is(login('192.0.2.5', meanwhile => sub { $t->set('database alias', dbname => 'app')->reload }), 'ok', 'other databases are not affected');
};

my $new_rule = 'host all all 192.0.2.9/32 scram-sha-256';

subtest 'an edited file counts after a reload' => sub {
    write_rules('pg1', @rules, $new_rule);
    # The probes name the function too, to compare the nodes.
    my $asks = q(FROM pg_stat_activity WHERE usename = 'watcher' AND query LIKE '%pg_hba_file_rules%' AND query !~ 'hashtextextended|max_connections');
    my $now = $c->sql('pg1', 'SELECT now()');
    $c->poll_sql('pg1', "SELECT bool_or(pg_terminate_backend(pid)) $asks");
    $t->reload;
    $c->poll_sql('pg1', "SELECT count(*) > 0 $asks AND backend_start > '$now' AND query_start > backend_start + interval '400 ms'");
    like(login('192.0.2.9'), qr/^28000/, 'not before, even in a new session of the monitor');

    # PostgreSQL loads pg_hba.conf at this reload, but pg_conf_load_time() does not move.
    my $conf = $c->node('pg1')->data_dir . '/postgresql.conf';
    my $size = -s $conf;
    $c->node('pg1')->append_conf('postgresql.conf', 'no_such_setting = 1');
    write_rules('pg1', 'host all all 192.0.2.2/32 reject', @rules, $new_rule);
    reload_node('pg1');
    eventually_ok(sub { login('192.0.2.2') =~ /^28000/ }, 'but a line that refuses counts, since the reload may be unseen');
    $t->restart;
    like(login('192.0.2.9'), qr/^28000/, 'a new process knows which rules were loaded');
    is(login('192.0.2.1'), 'ok', 'and goes on with them');
    write_rules('pg1', @rules, $new_rule);
    eventually_ok(sub { status() =~ /check hba_files fails.*postgresql\.conf/s }, 'status warns of the file, also after a failed reload');
    truncate $conf, $size or die "$!\n";
    reload_node('pg1');
    eventually_ok(sub { login('192.0.2.9') eq 'ok' }, 'afterwards');
    unlike(status(), qr/check hba/, 'the warning has ended');
};

subtest 'a missing file' => sub {
    unlink $c->node('pg1')->data_dir . '/pg_hba.conf' or die "$!\n";
    reload_node('pg1');
    eventually_ok(sub { status() =~ /check hba_files fails.*cannot\s+be\s+read/s }, 'is shown');
    is(login('192.0.2.9'), 'ok', 'the last rules stay, as in PostgreSQL');
    write_rules('pg1', @rules, $new_rule);
    reload_node('pg1');
    eventually_ok(sub { status() !~ /check hba/ }, 'until it is back');
};

subtest 'a file with an error' => sub {
    my $mark = $t->log_offset;
    my $line = write_rules('pg1', @rules, 'host all all 192.0.2.10/32 trust', 'host all all 192.0.2.11/32 secret');
    reload_node('pg1');
    like($t->wait_for_event('check.failed', $mark, check => 'hba_files')->{msg}, qr/line $line of pg_hba.conf/, 'is logged');
    like(status(), qr/check hba_files fails/, 'and shown');
    is(login('192.0.2.9'), 'ok', 'the last rules stay');
    like(login('192.0.2.10'), qr/^28000/, 'its valid lines do not count');

    $mark = $t->log_offset;
    is($t->takeover(topology => 0, fail_ok => 1), 0, 'a new process does not take over without rules');
    like($t->find_event('daemon.failed', $mark)->{msg}, qr/line $line of pg_hba.conf/, 'and says why');
    is(login('192.0.2.9'), 'ok', 'the old one goes on');

    $t->restart;
    like(login('192.0.2.1'), qr/^57P03 .*line $line of pg_hba.conf/, 'without earlier rules, logins are refused');
    write_rules('pg1', @rules, $new_rule);
    reload_node('pg1');
    eventually_ok(sub { login('192.0.2.9') eq 'ok' }, 'until it is corrected');
};

subtest 'a new process' => sub {
    $t->set('cluster prod', monitor => q('user=tanist password=tanist-secret dbname=postgres'));
    my $old = $t->takeover(topology => 0);
    is(login('192.0.2.9'), 'ok', 'its first login succeeds');
    is($t->ended($old), 0, 'the old one ends');

    my $file = $c->node('pg1')->data_dir . '/pg_hba.conf';
    utime time + 60, time + 60, $file or die "$!\n";
    $t->restart(topology => 0);
    is(login('192.0.2.9'), 'ok', 'a valid file that was touched since the reload is used');
    like(status(), qr/check hba_files fails.*changed\s+after\s+the\s+last\s+reload/s, 'with a warning');
    $t->stop;
    is(unlink(glob $t->dir . '/*.hba'), 1, 'if the loaded rules are not remembered');
    $t->start(topology => 0);
    like(login('192.0.2.9'), qr/^57P03 .*pg_reload_conf/, 'that file admits nobody');
    utime undef, undef, $file or die "$!\n";
    reload_node('pg1');
    eventually_ok(sub { status() !~ /check hba/ }, 'a reload ends that');
};

subtest 'another primary' => sub {
    $c->wait_catchup;
    is(login('192.0.2.1'), 'ok', 'a password opens the pool');
    is(login('127.0.0.10', password => 'wrong'), 'ok', 'trust for the loopback holds while the primary is on this host');
    utime time + 60, time + 60, $c->node('pg2')->data_dir . '/pg_hba.conf' or die "$!\n";
    my $mark = $t->log_offset;
    $c->node('pg1')->stop('fast');
    $t->wait_for_event('node.down', $mark, node => 'pg1');
    is(login('192.0.2.9', user => 'tanist', database => 'tanist'), 'ok', 'without a primary, the last rules hold');
    $c->promote('pg2');
    eventually_ok(sub { login('192.0.2.9') =~ /^28000/ }, 'the rules of the new primary count, although its file was touched');
    is(login('192.0.2.1'), 'ok', 'and admit');
    like(login('127.0.0.10', password => 'wrong'), qr/^28P01/, 'trust for the loopback of another host asks for the password');
    is(login('127.0.0.10'), 'ok', 'which admits');
    like(($t->cli(qw(explain-login -U app --address 127.0.0.10)))[1], qr/password.*primary is on another host/, 'explain-login says why');
    is(login('192.0.2.12', password => 'wrong'), 'ok', 'trust for other addresses stays');
    utime undef, undef, $c->node('pg2')->data_dir . '/pg_hba.conf' or die "$!\n";
    reload_node('pg2');
    eventually_ok(sub { status() !~ /check hba/ }, 'a reload ends the doubt about its file');
};

subtest 'the setting' => sub {
    $t->set('auth', method => 'server')->reload;
    is(login('192.0.2.1'), 'ok', 'the line gives the method, not [auth]');
    $t->set('auth', method => undef);
    $t->set('auth', auth_hba => 'off')->reload;
    is(login('192.0.2.9'), 'ok', 'off');
    $t->set('auth', auth_hba => 'server')->reload;
    like(login('192.0.2.9'), qr/^28000/, 'on again');
};

subtest 'a start while PostgreSQL is down' => sub {
    $t->stop;
    $c->node('pg2')->stop('fast');
    $t->start(topology => 0);
    like(login('192.0.2.1'), qr/^57P03 no primary is available.*Check that PostgreSQL runs/, 'the refusal names the cause');
};

$t->stop;
done_testing;
