# `tanist import` on files as people write them. No server runs, and no host of these files is contacted.
# Every case also asserts the general rules: the exit code is 0 only if `check` accepts the result, and stderr has the notes of the top.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Tanist;
use IPC::Run ();
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir();

sub file
{
    my ($name, $text) = @_;
    open my $out, '>:raw', "$dir/$name" or die "$name: $!\n";
    print $out $text;
    close $out;
    chmod 0600, "$dir/$name";
    return "$dir/$name";
}

sub sections
{
    my ($text) = @_;
    my (%all, $section);
    for (split /\n/, $text) {
        $section = $all{$1} = {} if /^\[(.*)\]$/;
        $section->{$1} = $2 if /^(\w+) = '?(.*?)'?$/;
    }
    return \%all;
}

# Options: rc (0); refused (pattern of the error; no file is made); has ('section/setting' => value, pattern, or undef for absent);
# listen, node, database (the names of all such sections); notes (patterns); never (a pattern that no output has).
sub imports
{
    my ($name, $program, $text, %want) = @_;
    return subtest $name => sub {
        my ($rc, $out, $err) = Tanist::run_cli('import', $program, file('source', $text));
        if ($want{refused}) {
            is("$rc $out", '1 ', 'it ends with an error, and makes no file');
            return like($err, $want{refused}, 'the error says why');
        }
        is($rc, $want{rc} // 0, 'exit code') or diag($err);
        is((Tanist::run_cli('check', '-c', file('result', $out)))[0], $rc, 'check agrees');
        my $got = sections($out);
        for my $key (sort keys %{ $want{has} }) {
            my ($section, $setting) = split m{/}, $key;
            my ($value, $wanted) = (($got->{$section} // {})->{$setting}, $want{has}{$key});
            ref $wanted ? like($value, $wanted, $key) : is($value, $wanted, $key);
        }
        for my $kind (grep { defined $want{$_} } qw(listen node database)) {
            is(join(' ', sort map { /^$kind (.*)/ } keys %$got), $want{$kind}, "sections [$kind]");
        }
        my ($top) = $out =~ /\A((?:#.*\n)*)/;
        for my $note (@{ $want{notes} }) {
            like($top =~ s/\n#\s+/ /gr, $note, "at the top: $note");
            like($err =~ s/\s+/ /gr, $note, "on stderr: $note");
        }
        unlike("$out$err", $want{never}, "nowhere: $want{never}") if $want{never};
    };
}

IPC::Run::run([ qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test), '-keyout', "$dir/a.key", '-out', "$dir/a.crt" ],
    '>&', \my $openssl) or die "openssl failed\n";
file('a.pem', slurp_file("$dir/a.crt") . slurp_file("$dir/a.key"));
my $users = file('users.txt', qq("app" "secret"\n));
my $local = { 'listen main/address' => '127.0.0.1' };

# ---- pgbouncer ----

sub ini
{
    my ($settings, $databases) = @_;
    return "[databases]\n" . ($databases // '* = host=db1') . "\n[pgbouncer]\nlisten_addr = *\nauth_file = users.txt\n$settings\n";
}
my $tls = "client_tls_sslmode = prefer\nclient_tls_cert_file = a.crt\nclient_tls_key_file = a.key\nclient_tls_ca_file = a.crt";

imports('without auth_user only the users of auth_file get in', 'pgbouncer', ini('auth_type = md5'),
    has => { 'auth/auth_query' => '', 'auth/auth_file' => qr{^/.*/users\.txt$}, 'listen main/address' => '*' }, never => qr/Not taken over/);
imports('with auth_user an expired password stays refused', 'pgbouncer', ini('auth_user = lookup'),
    has => { 'auth/auth_query' => qr/rolvaliduntil/, 'listen main/address' => '*' });
imports('auth_user for some databases only', 'pgbouncer', ini('', "a = host=db1 auth_user=lookup\nb = host=db1"),
    has => $local, notes => [qr/auth_user=lookup Databases without auth_user/]);
imports('keepalive', 'pgbouncer', ini("tcp_keepidle = 30\ntcp_keepintvl = 5\ntcp_keepcnt = 4\ntcp_user_timeout = 12500"),
    has => { 'tanist/tcp_keepalives_idle' => '30s', 'tanist/tcp_keepalives_interval' => '5s', 'tanist/tcp_keepalives_count' => 4,
        'tanist/tcp_user_timeout' => '12500ms' }, never => qr/not needed any more/i);
imports('trust', 'pgbouncer', ini('auth_type = trust'), has => { 'auth/method' => 'trust-listed' });
imports('trust with a query that selects users', 'pgbouncer', ini("auth_type = trust\nauth_user = lookup\nauth_query = SELECT * FROM some(\$1)"),
    has => { 'auth/method' => 'trust-listed' }, notes => [qr/does not use auth_query/]);
imports('trust with auth_user', 'pgbouncer', ini("auth_type = trust\nauth_user = lookup"), has => { 'auth/method' => 'trust-listed' });
imports('trust without users', 'pgbouncer', ini("auth_type = trust\nauth_file ="), has => { 'auth/method' => 'scram-sha-256' });
imports('the defaults of pgbouncer', 'pgbouncer', ini(''), has => { 'pool */query_wait_timeout' => '120s', 'tanist/log_connections' => 'on' });
imports('a line overrides its default', 'pgbouncer', ini("query_wait_timeout = 7\nlog_connections = 0\nlog_disconnections = 0"),
    has => { 'pool */query_wait_timeout' => '7s', 'tanist/log_connections' => 'off' });
imports('trust on a Unix socket only', 'pgbouncer', ini("auth_type = trust\nlisten_addr =\nunix_socket_dir = /run/a\nunix_socket_mode = 0770"),
    has => { %$local, 'auth/method' => 'scram-sha-256', 'tanist/unix_socket_dir' => undef }, notes => [ qr/TCP port/, qr/unix_socket_mode/ ]);
imports('any serves only databases with a user', 'pgbouncer', ini('auth_type = any', "a = host=db1 user=low\n* = host=db1"), database => 'a');
imports('cert', 'pgbouncer', ini("auth_type = cert\n$tls"), has => { 'listen main/tls' => 'verify-full', 'listen main/tls_ca_file' => qr/a\.crt/ });
imports("protection that tanist lacks: $_", 'pgbouncer', ini($_), has => $local, notes => [qr/only clients on this machine/])
    for 'auth_type = pam', 'auth_type = hba', 'disable_pqexec = 1';
imports('TLS 1.3 only', 'pgbouncer', ini("$tls\nclient_tls_protocols = tlsv1.3\nserver_tls_protocols = tlsv1.3"),
    has => { 'server_tls/min_version' => 'TLSv1.3', 'listen main/address' => '*', 'listen main/tls_min_version' => 'TLSv1.3' });
imports('connect_query that changes the role', 'pgbouncer', ini('', "* = host=db1 connect_query='SET ROLE low'"), has => $local);
imports('* is no wildcard for the console', 'pgbouncer', ini('stats_users = *'), has => { 'admin/stats_users' => undef }, notes => [qr/stats_users/]);

imports("the servers' pg_hba.conf stays out", 'pgbouncer', ini(''), has => { 'auth/auth_hba' => 'off' });
imports('ldap', 'pgbouncer', ini('auth_type = ldap'), has => { %$local, 'auth/method' => 'server' }, notes => [qr/Set up ldap for/]);

sub rules
{
    my ($rules, %want) = @_;
    file('hba.conf', "$rules\n");
    $want{has}{'auth/auth_hba_file'} = qr{^/.*/hba\.conf$};
    return imports('rules: ' . $rules =~ s/\n/; /gr, 'pgbouncer', ini("auth_type = hba\nauth_hba_file = hba.conf\nauth_ident_file = ident.conf\n$tls"), %want);
}
file('ident.conf', "m robot app\n");
rules("local all all peer\nhost all +staff all reject\nhostssl all all ::/0 cert map=m\nhost sameuser all 10.0.0.0/8 md5",
    has => { 'listen main/address' => '*', 'listen main/tls' => 'prefer', 'listen main/tls_ca_file' => qr/a\.crt/, 'auth/auth_ident_file' => qr{^/.*/ident\.conf$} });
rules("host all all ::1/128 md5\n$_", has => {%$local}, notes => [qr/skips the rule at \S*hba\.conf:2/])
    for 'host all +staff all md5', 'host all all 10.1.2.3/8 md5';
rules('host all all all ldap ldapserver=a ldapbindpasswd=hidden', has => {%$local}, notes => [qr/Set up ldap for/], never => qr/hidden/);
rules('host all all all cert', rc => 1, notes => [qr/hba\.conf:1:18: method cert is only for hostssl/]);

imports('certificates that cannot be read stay', 'pgbouncer',
    ini("client_tls_sslmode = require\nclient_tls_cert_file = /no/a.crt\nclient_tls_key_file = /no/a.key\n"
            . "server_tls_sslmode = verify-full\nserver_tls_ca_file = /no/ca.crt"),
    rc => 1, has => { 'listen main/tls' => 'require', 'listen main/tls_key_file' => '/no/a.key', 'server_tls/mode' => 'verify-full',
        'cluster main/monitor' => qr{sslmode=verify-full sslrootcert=/no/ca\.crt} });
imports('a certificate that is none', 'pgbouncer', ini("$tls\nclient_tls_cert_file = users.txt"), rc => 1);
imports('an auth_file that cannot be read stays', 'pgbouncer', ini('auth_file = /no/users'), rc => 1, has => { 'auth/auth_file' => '/no/users' });
imports('a misspelt TLS mode', 'pgbouncer', ini('server_tls_sslmode = verify_full'), refused => qr/source:6: mode of section \[server_tls\]/);
imports('an include that cannot be read', 'pgbouncer', ini('%include tls.ini'), refused => qr/source:6: cannot read .*tls\.ini/);
imports('no database', 'pgbouncer', ini('', ''), refused => qr/no database/);
imports('a line that is no setting', 'pgbouncer', ini('client_tls_sslmode require'), refused => qr/source:6: expected/);
imports('an escape sequence', 'pgbouncer', ini("a\e]2;x\a = 1"), refused => qr/source:6 has a control character/);

imports('one server under several names', 'pgbouncer', ini('', "a = host=localhost\nb = host=127.0.0.1 port=5432\nc = dbname=x"),
    node => 'localhost', notes => [qr/same server/]);
imports('lists of hosts that overlap', 'pgbouncer', ini('', "a = host=db1,db2\nb = host=db2"),
    node => 'db1 db2', has => { %$local, 'database b/cluster' => 'main' });
imports('a database on a replica', 'pgbouncer', ini('', "shop = host=db1\nshop_ro = host=db2 dbname=shop"),
    notes => [ qr/shop_ro = .* seems to be on a replica/, qr/on 2 servers/ ]);
imports('the last line of a database counts', 'pgbouncer', ini('', "a = host=db1 user=high\na = host=db2"),
    node => 'db2', has => { 'database a/user' => undef });
imports('the pool_mode of a user wins over that of a database', 'pgbouncer',
    ini("pool_mode = transaction\n[users]\nold = pool_mode=session", "a = host=db1 pool_size=7\nb = host=db1\n* = host=db1 pool_size=3"),
    has => { 'pool a.old/pool_mode' => 'session', 'pool a.old/pool_size' => 7, 'pool b.old/pool_mode' => 'session', 'pool b.old/pool_size' => undef,
        'pool *.old/pool_size' => 3, 'pool a.*/pool_mode' => 'transaction' });
imports('server_lifetime = 0 is not "for ever"', 'pgbouncer', ini('server_lifetime = 0'), has => { 'pool */server_lifetime' => undef });

# ---- Pgpool-II ----

my $pool = "backend_clustering_mode = 'streaming_replication'\nlisten_addresses = '*'\nbackend_hostname0 = 'db1'\nbackend_hostname1 = 'db2'\n";

imports("the servers' pg_hba.conf stays out here too", 'pgpool', $pool, has => { 'auth/auth_hba' => 'off' });
imports('a delay without a unit', 'pgpool', "${pool}delay_threshold_by_time = 500\n", has => { 'routing/max_lag' => '500ms' }, notes => [qr/milliseconds/]);
imports('a delay with a unit', 'pgpool', "${pool}delay_threshold_by_time = '2s'\n", has => { 'routing/max_lag' => '2s' }, never => qr/milliseconds/);
imports("no streaming replication: $_", 'pgpool', "backend_hostname0 = 'db1'\n$_\n", refused => qr/source:\d: tanist needs PostgreSQL's streaming/)
    for (map { "backend_clustering_mode = '$_'" } qw(native_replication snapshot_isolation logical_replication slony)),
    'replication_mode = on', "master_slave_mode = on\nmaster_slave_sub_mode = 'slony'";
imports('raw mode', 'pgpool', "${pool}backend_clustering_mode = raw\n", has => { 'routing/read_write_split' => 'off' }, notes => [qr/streaming replication/]);
imports('one server as two backends', 'pgpool', "${pool}backend_hostname2 = 'db1'\nbackend_port2 = 5432\n", node => 'db1 db2', notes => [qr/same server/]);
imports('ssl_ca_cert verifies the servers', 'pgpool', "${pool}ssl = on\nssl_cert = 'a.crt'\nssl_key = 'a.key'\nssl_ca_cert = 'a.crt'\n",
    has => { 'listen main/tls' => 'allow', 'server_tls/mode' => 'verify-ca', 'server_tls/ca_file' => qr/a\.crt/ });
imports("$_->[0] offered no TLS", @$_, has => { 'listen main/tls' => 'off' }) for [ pgpool => $pool ], [ pgbouncer => ini('') ];
imports('a pool_passwd that cannot be read', 'pgpool', "${pool}pool_passwd = '/no/list'\n", has => $local, notes => [qr/users of pool_passwd/]);
file('pool_passwd', "app:md5hidden\no'neil:AEShidden\n");
imports('only the users of pool_passwd get in', 'pgpool', $pool,
    has => { 'listen main/address' => '*', 'auth/auth_query' => qr/rolname IN \(NULL, ''app'', ''o''''neil''\)$/ }, never => qr/hidden/);
file('pool_hba.conf', "host all all 10.0.0.0/8 md5\n");
imports('pool_hba.conf', 'pgpool', "${pool}enable_pool_hba = on\n", has => $local, notes => [qr/pool_hba\.conf/]);
for (
    [ "host all all 0.0.0.0/0 md5\nhost all all ::/0 md5",                     '*',         'allow' ],
    [ "local all all peer\nhost all all 0.0.0.0/0 md5 # no IPv6",              '0.0.0.0',   'allow' ],
    [ 'hostssl all all all scram-sha-256',                                     '*',         'require' ],
    [ "hostnossl all all all reject\nhost all all all md5",                    '*',         'require' ],
    [ 'hostssl all all 10.0.0.0/8 md5',                                        '127.0.0.1', 'require' ],
    [ "host all postgres all reject\nhost all all all md5",                    '127.0.0.1', 'allow' ],
    [ 'host sameuser all all md5',                                             '127.0.0.1', 'allow' ],
    [ 'hostssl all all all md5 clientcert=verify-full',                        '127.0.0.1', 'require' ])
{
    my ($rules, $address, $mode) = @$_;
    file('pool_hba.conf', "$rules\n");
    imports('rules: ' . $rules =~ s/\n/; /r, 'pgpool', "${pool}enable_pool_hba = on\nssl = on\nssl_cert = 'a.crt'\nssl_key = 'a.key'\n",
        has => { 'listen main/address' => $address, 'listen main/tls' => $mode }, notes => [qr/pool_hba\.conf/]);
}
imports('secrets are not quoted', 'pgpool', "${pool}wd_authkey = 'hidden'\nrecovery_password 'hidden'\nssl_passphrase_command = 'echo hidden'\n", never => qr/hidden/);
imports('no backend', 'pgpool', "port = 9999\n", refused => qr/names no server/);

# ---- HAProxy ----

# A `listen` section with a server on each host.
sub service
{
    my ($name, $port, $lines, $server, @hosts) = @_;
    return "listen $name\n  bind *:$port\n$lines\n" . join '', map { "  server $_ $_:$server\n" } @hosts ? @hosts : qw(db1 db2);
}
sub patroni { my ($name, $port, $uri, @hosts) = @_; return service($name, $port, "  option httpchk GET $uri", '5432 check port 8008', @hosts) }
my $rw = patroni('rw', 5000, '/primary');

imports('* is IPv4, and TLS was passed through', 'haproxy', $rw, has => { 'listen rw/address' => '0.0.0.0' }, notes => [qr/passed TLS through/]);
imports('etcd', 'haproxy', service('kv', 2379, '', '2379 check') . $rw, listen => 'rw', node => 'db1 db2', notes => [qr/listen kv This is not PostgreSQL/]);
imports('an unknown service', 'haproxy', service('game', 7777, '', 7777) . $rw, listen => 'rw', node => 'db1 db2', notes => [qr/listen game Nothing shows/]);
imports('no PostgreSQL', 'haproxy', service('kv', 2379, '', 2379), refused => qr/no TCP port .* for PostgreSQL/);
imports('a pooler on each server', 'haproxy', service('pooled', 5002, '  option httpchk GET /primary', '6432 check port 8008') . $rw,
    listen => 'pooled rw', node => 'db1 db2', has => { 'node db1/port' => 5432, 'node db2/port' => 5432 }, notes => [qr/6432 is taken to be a pooler/]);
imports('only poolers', 'haproxy', service('pooled', 5002, '', 6432), notes => [qr/6432 is usually a pooler/]);
imports('two clusters', 'haproxy', $rw . patroni('rw2', 5002, '/primary', qw(db3 db4)) . patroni('ro2', 5003, '/replica', qw(db3 db4)),
    listen => 'rw', node => 'db1 db2', notes => [ qr/listen rw2 .*another cluster/, qr/listen ro2 .*another cluster/ ]);
imports('two clusters on the same hosts', 'haproxy', $rw . service('rw2', 5002, '  option httpchk GET /primary', '5433 check port 8009'),
    listen => 'rw', node => 'db1 db2', notes => [qr/another cluster/]);
imports('fixed roles', 'haproxy', service('write', 5000, '', 5432, 'db1') . service('read', 5001, '', 5432, qw(db2 db3)),
    node => 'db1 db2 db3', has => { 'listen write/route' => 'primary', 'listen read/route' => 'replica', 'failover/mode' => 'manual' },
    notes => [ qr/taken to be replicas/, qr/By its name/ ]);
my %follows_primary = (has => { 'listen db/route' => 'primary', 'failover/mode' => 'follow' }, never => qr/No known health check/);
imports('a bare httpchk', 'haproxy', service('db', 5000, '  option httpchk', '5432 check port 8008'), %follows_primary);
imports('a check in defaults', 'haproxy', "defaults\n  option httpchk /master\n  default-server check port 8008\n" . service('db', 5000, '', 5432), %follows_primary);
imports('a check that expects a failure', 'haproxy', service('standbys', 5001, "  option httpchk GET /primary\n  http-check expect status 503", '5432 check port 8008'),
    has => { 'listen standbys/route' => 'replica' }, notes => [qr/No known health check/]);
imports("no route for $_", 'haproxy', $rw . patroni('some', 5001, $_), listen => 'rw', notes => [qr/listen some This port .* is left out/])
    for qw(/sync /replica?tag_dc=1);
imports('replicas with any lag', 'haproxy', patroni('ro', 5001, '/replica'), has => { 'routing/max_lag' => 'off', 'routing/max_lag_bytes' => 0 });
imports('timeouts of other sections', 'haproxy',
    "global\n  maxconn 900\ndefaults\n  timeout client 30m\n$rw"
        . "listen stats\n  mode http\n  bind *:7000\n  timeout client 5s\n  timeout connect 1\n  stats auth admin:hidden\ndefaults\n  timeout queue 1\n  maxconn 5\n",
    has => { 'pool */client_idle_timeout' => '30min', 'pool */server_connect_timeout' => undef, 'pool */query_wait_timeout' => undef,
        'tanist/max_client_conn' => 900 },
    never => qr/hidden/);
imports('ports with different timeouts', 'haproxy', "$rw  timeout client 1h\n" . patroni('ro', 5001, '/replica') . "  timeout client 5000\n",
    has => { 'pool */client_idle_timeout' => '1h' }, notes => [qr/differ in this timeout/]);
imports('an ACL', 'haproxy', "$rw  acl inside src 10.0.0.0/8\n  tcp-request connection reject if !inside\n" . patroni('ro', 5001, '/replica'),
    has => { 'listen rw/address' => '127.0.0.1', 'listen ro/address' => '0.0.0.0' }, notes => [qr/tcp-request .* only clients on this machine/]);
imports('a backend for some sources only', 'haproxy', "frontend in\n  bind :5000\n  use_backend pg if { src 10.0.0.0/8 }\nbackend pg\n  server db1 db1:5432\n",
    has => { 'listen in/address' => '127.0.0.1' });
imports('an interface', 'haproxy', $rw =~ s/:5000/:5000 interface eth1/r, has => { 'listen rw/address' => '127.0.0.1' }, notes => [qr/interface is not/]);
imports('TLS at both ends', 'haproxy',
    "global\n  crt-base $dir\n  ca-base $dir\n" . $rw =~ s/:5000/:5000 ssl crt a.pem ca-file a.crt verify required/r =~ s/8008/8008 ssl ca-file a.crt/gr,
    has => { 'listen rw/tls' => 'verify-ca', 'listen rw/tls_key_file' => "$dir/a.pem", 'server_tls/mode' => 'verify-ca', 'server_tls/ca_file' => "$dir/a.crt" });
imports('a server without a port', 'haproxy', "listen pg\n  bind 10.0.0.1:6000,:::6000\n  server db1 db1\n",
    listen => 'pg pg-2', has => { 'node db1/port' => 6000, 'listen pg-2/address' => '::' });
imports('a variable as host', 'haproxy', qq(listen pg\n  bind :5000\n  server db1 "\${DB1}:5432"\n), notes => [qr/is no host name/]);
imports('conditions', 'haproxy', "$rw.if defined(A)\n  server db3 db3:5432\n.endif\n", refused => qr/source:6: conditions/);
done_testing();
