# Tools made for pgbouncer run against tanist's console: the column lists of the real pgbouncer, what its Prometheus exporter
# looks for, and the checks of check_postgres.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($top poll_until);
use IPC::Run ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 1);
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        tanist      => { max_client_conn => 321, max_user_connections => 17 },
        'pool *'    => { query_wait_timeout => '90s', pool_size => 13 },
        'user lena' => { max_user_connections => 3 },
        auth        => { method => 'password' },
        'node pg2'  => { host => 'localhost' },
    });
$t->start;
my $w = $t->wire('tanist', user => 'tanist');
my $app = $t->wire('app');
$app->value("SELECT $_") for 1 .. 5;

sub names { my ($what, $on) = @_; my $r = ($on // $w)->query("SHOW $what"); return @{ $r->{names} // [] } }
# Is the first list part of the second, in its order?
sub is_part { my ($part, $all) = @_; my @rest = @$all; for my $x (@$part) { shift @rest while @rest && $rest[0] ne $x; shift @rest // return 0 } return 1 }

# ---- pgbouncer 1.26's columns come first ----

my @counts = qw(server_assignment_count xact_count query_count bytes_received bytes_sent xact_time query_time wait_time);
my @later = qw(client_parse_count server_parse_count bind_count client_login_count);
my @socket = qw(type user database replication state addr port local_addr local_port connect_time request_time wait wait_us close_needed ptr
    link remote_pid tls application_name prepared_statements id recv_pos pkt_pos pkt_remain send_pos send_remain pkt_avail send_avail);
my %columns = (
    STATS_TOTALS   => [ 'database', @counts, @later ],
    STATS_AVERAGES => [ 'database', @counts, map { "avg_$_" } @later ],
    USERS => [ qw(name pool_size reserve_pool_size pool_mode max_user_connections current_connections max_user_client_connections current_client_connections) ],
    SOCKETS        => \@socket,
    ACTIVE_SOCKETS => \@socket,
    FDS => [ qw(fd task user database addr port cancel link client_encoding std_strings datestyle timezone password scram_client_key scram_server_key) ],
    DNS_HOSTS  => [ qw(hostname ttl addrs) ],
    DNS_ZONES  => [ qw(zonename serial count) ],
    PEERS      => [ qw(peer_id host port pool_size) ],
    PEER_POOLS => [ qw(peer_id cl_active_cancel_req cl_waiting_cancel_req sv_active_cancel sv_login) ]);
for my $what (sort keys %columns) {
    my @want = @{ $columns{$what} };
    my @got = names($what);
    is("@got[0 .. $#want]", "@want", "SHOW $what begins with pgbouncer's columns");
    is_deeply($w->extended("SHOW $what")->{names}, \@got, "SHOW $what in the extended protocol");
}
# ... and the names that they had here before are behind them.
ok(is_part([ map { "total_$_" } qw(server_assignment_count received sent client_login_count retries weak_refused) ], [ names('STATS_TOTALS') ]), 'STATS_TOTALS: also total_...');
ok(is_part([ qw(avg_server_assignment_count avg_recv avg_sent avg_wait_time) ], [ names('STATS_AVERAGES') ]), 'STATS_AVERAGES: also avg_...');

my ($stats) = grep { $_->{database} eq 'app' } $t->console('SHOW STATS_TOTALS');
cmp_ok($stats->{query_count}, '>=', 5, 'STATS_TOTALS: queries');
is($stats->{bytes_received}, $stats->{total_received}, 'one value under two names');
my %totals = map { $_->{name} => $_->{value} } $t->console('SHOW TOTALS');
cmp_ok($totals{total_client_bytes}, '>=', $stats->{bytes_received}, 'TOTALS: bytes of all clients');
is($totals{total_client_bytes}, $totals{total_received}, 'also under the name in SHOW STATS');
ok(exists $totals{avg_query_time} && exists $totals{total_retries}, 'averages, and counters of ours');

# ---- What the new tables say ----

my %users = map { $_->{name} => $_ } $t->console('SHOW USERS');
is("$users{app}{max_user_connections} $users{app}{current_client_connections}", '17 1', 'SHOW USERS: one that is there');
cmp_ok($users{app}{current_connections}, '>=', 1, 'with its server connections');
is("$users{lena}{max_user_connections} $users{lena}{current_client_connections}", '3 0', 'and one that only has limits');
my @sockets = $t->console('SHOW SOCKETS');
is(scalar(grep { $_->{type} eq 'C' && $_->{user} eq 'app' && $_->{port} == $app->{socket}->sockport } @sockets), 1, 'SHOW SOCKETS: the client');
ok((grep { $_->{type} eq 'S' && $_->{user} eq 'app' } @sockets), 'and its server connections');
is(scalar(grep { $_->{state} eq 'idle' } $t->console('SHOW ACTIVE_SOCKETS')), 0, 'SHOW ACTIVE_SOCKETS: none that is idle');
my ($host) = $t->console('SHOW DNS_HOSTS');
is($host->{hostname}, 'localhost', 'SHOW DNS_HOSTS: the node whose host is a name');
like($host->{addrs}, qr/^(?:127\.0\.0\.1|::1)$/, 'and its address');
my %lists = map { $_->{list} => $_->{items} } $t->console('SHOW LISTS');
is($lists{dns_names}, 1, 'SHOW LISTS counts it');
my %config = map { $_->{key} => $_ } $t->console('SHOW CONFIG');
is($config{$_->[0]}{value}, $_->[1], "SHOW CONFIG: $_->[0]")
    for [ max_client_conn => 321 ], [ default_pool_size => 13 ], [ query_wait_timeout => 90 ], [ listen_port => $t->port ], [ auth_type => 'plain' ],
    [ client_tls_sslmode => 'prefer' ], [ pool_mode => 'transaction' ], [ server_reset_query_always => 0 ], [ 'pool *.pool_size' => 13 ];
is($config{query_wait_timeout}{default}, 30, 'a default in seconds, too');

# ---- What pgbouncer_exporter looks for ----

# Its map: which columns are labels and which are numbers.
my %exporter = (
    databases => {
        labels => [ qw(name host port database force_user pool_mode) ],
        values => [ qw(pool_size max_connections current_connections paused disabled) ],
    },
    stats_totals => {
        labels => ['database'],
        values => [ qw(query_count query_time bytes_received bytes_sent wait_time xact_count xact_time client_parse_count server_parse_count bind_count) ],
    },
    pools => {
        labels => [ qw(database user) ],
        values => [ qw(cl_active cl_active_cancel_req cl_waiting cl_waiting_cancel_req sv_active sv_active_cancel sv_being_canceled sv_idle sv_used
                sv_tested sv_login maxwait) ],
    });
for my $what (sort keys %exporter) {
    my @rows = $t->console("SHOW $what;");
    cmp_ok(scalar @rows, '>=', 1, "exporter: rows of $what");
    my ($m, %seen) = $exporter{$what};
    my @missing = grep { !exists $rows[0]{$_} } @{ $m->{labels} }, @{ $m->{values} };
    is("@missing", '', "exporter: every column of $what");
    my @odd = map { my $r = $_; grep { ($r->{$_} // 'nothing') !~ /^\d+(?:\.\d+)?$/ } @{ $m->{values} } } @rows;
    is("@odd", '', "exporter: numbers in $what");
    my @twice = grep { $seen{$_}++ } map { my $r = $_; join '|', map { $_ // '' } @$r{ @{ $m->{labels} } } } @rows;
    is("@twice", '', "exporter: no series of $what is there twice");
}
is(scalar(names('CONFIG')), 4, 'exporter: SHOW CONFIG has four columns');
like($config{$_}{value}, qr/^\d+$/, "exporter: $_") for qw(max_client_conn max_user_connections);
like($lists{$_} // '', qr/^\d+$/, "exporter: list $_")
    for qw(databases users pools free_clients used_clients login_clients free_servers used_servers dns_names dns_zones dns_queries);

# ---- check_postgres ----

sub check
{
    my ($action, @args) = @_;
    my ($out, $err) = ('', '');
    local %ENV = (%ENV, PGPASSWORD => 'tanist-secret');
    delete $ENV{PGDATABASE};    # the check knows the console's name
    IPC::Run::run([ 'check_postgres', "--action=$action", '--host=127.0.0.1', '--port=' . $t->port, '--dbuser=tanist', @args ], '>', \$out, '2>', \$err);
    return ($? >> 8, "$out$err");
}
SKIP: {
    skip 'check_postgres is not installed (make deps)', 1 unless grep { -x "$_/check_postgres" } split /:/, $ENV{PATH};
    for my $stat (qw(cl_active cl_waiting sv_active sv_idle sv_used sv_tested sv_login maxwait)) {
        my ($rc, $out) = check("pgb_pool_$stat", '--warning=100', '--critical=200');
        is($rc, 0, "check_postgres pgb_pool_$stat");
        like($out, qr/OK:.*\bapp=\d+/, 'with the pool') or diag($out);
    }
    is((check('pgb_pool_cl_active', '--warning=1', '--critical=1', '--include=app'))[0], 2, 'and it complains');
    my ($rc, $out) = check('pgbouncer_backends', '--warning=50%', '--critical=80%');
    is($rc, 0, 'check_postgres pgbouncer_backends');
    like($out, qr/\d+ of 321 connections/, 'by max_client_conn');
    ($rc, $out) = check('pgbouncer_checksum', '--critical=0');
    my ($sum) = $out =~ /\b([0-9a-f]{32})\b/;
    ok($sum, 'check_postgres pgbouncer_checksum') or diag($out);
    is((check('pgbouncer_checksum', "--critical=$sum"))[0], 0, 'which stays the same');
    $t->set('pool *', pool_size => 14);
    $t->reload;
    is((check('pgbouncer_checksum', "--critical=$sum"))[0], 2, 'until a setting changes');
}

# ---- The real pgbouncer ----

my $cache = ($ENV{XDG_CACHE_HOME} // '/var/tmp') . '/tanist-servers-' . getpwuid($<);
SKIP: {
    my ($command, $err) = ('', '');
    IPC::Run::run([ "$top/tests/tools/real-pgbouncer", $cache ], '>', \$command, '2>', \$err)
        or skip "pgbouncer cannot be had from a mirror of Debian: $err", 1;
    my ($dir, $port) = (PostgreSQL::Test::Utils::tempdir(), PostgreSQL::Test::Cluster::get_free_port());
    PostgreSQL::Test::Utils::append_to_file("$dir/ini", <<"INI");
[databases]
app = host=127.0.0.1 port=1
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = $port
unix_socket_dir =
auth_type = any
admin_users = tanist
INI
    my $run = IPC::Run::start([ split(' ', $command), "$dir/ini" ], '<', \undef, '>&', "$dir/log");
    my $real = poll_until(sub { my $r = eval { Wire->connect(host => '127.0.0.1', port => $port, database => 'pgbouncer', user => 'tanist') }; $r && !$r->{error} && $r });
    ok($real, 'pgbouncer runs') or diag(PostgreSQL::Test::Utils::slurp_file("$dir/log"));
    for my $what (qw(DATABASES POOLS CLIENTS SERVERS SOCKETS ACTIVE_SOCKETS LISTS USERS STATS STATS_TOTALS STATS_AVERAGES TOTALS PEERS PEER_POOLS
        FDS MEM DNS_HOSTS DNS_ZONES STATE CONFIG VERSION))
    {
        my @theirs = names($what, $real);
        next if !@theirs;    # newer ones have no SHOW FDS
        my @ours = names($what);
        ok(is_part(\@theirs, \@ours), "SHOW $what has the columns of " . $real->value('SHOW VERSION')) or diag("theirs: @theirs\nours: @ours");
        next unless $what =~ /^(?:LISTS|TOTALS|STATE|CONFIG)$/;
        my %has = map { $_->[0] => 1 } @{ $w->query("SHOW $what")->{rows} };
        is(join(' ', grep { !$has{$_} } map { $_->[0] } @{ $real->query("SHOW $what")->{rows} }), '', "SHOW $what has its keys");
    }
    $real->terminate;
    $run->kill_kill;
}
$app->terminate;
$t->stop;
done_testing();
