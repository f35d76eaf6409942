# /metrics: accepted by promtool, true to what happened, documented, labels with odd names.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Http;
use TestEnv qw($top eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;
use Errno ();
use IO::Socket::INET;

my $c = TanistCluster->new(replicas => 2);
my $port = PostgreSQL::Test::Cluster::get_free_port();
my $t = Tanist->new(cluster => $c, settings => { http => { port => $port } });
$t->start;
my $h = Http->new(port => $port);
my $text;

# Three that take their time; what becomes of them is looked at in the end.
my ($slow, $dripping, $gone) = map { IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port) // die "connect: $@\n" } 1 .. 3;
print $gone "GET /api/v1/stream HTTP/1.0\r\nAuthorization: Bearer ${\ Http::token_of($t) }\r\n\r\n";
print $_ "GET /metrics HTTP/1.1\r\nHost: localhost\r\nX: " for $slow, $dripping;

# Name with labels => value.
sub scrape
{
    my $r = $h->get('/metrics');
    $text = $r->{content};
    return { $text =~ /^([a-z_]+(?:\{.*\})?) (\S+)$/mg };
}

my $type = $h->get('/metrics')->{headers}{'content-type'};
is($type, 'text/plain; version=0.0.4; charset=utf-8', 'the type of Prometheus');

# ---- True ----

eventually_ok(sub { (grep { $_->{readable} eq 't' } $t->console('SHOW NODES')) == 3 }, 'three nodes are readable');
my $before = scrape();
my $client = $t->wire('app');
$client->query('CREATE TABLE t (a int)');
for (1 .. 10) { $client->query('SELECT count(*) FROM t') }
my $m = scrape();
my $db = '{database="app"}';
is($m->{"tanist_statements_total$db"} - ($before->{"tanist_statements_total$db"} // 0), 11, 'statements');
is($m->{"tanist_transactions_total$db"} - ($before->{"tanist_transactions_total$db"} // 0), 11, 'transactions');
cmp_ok($m->{"tanist_statement_seconds_total$db"}, '>', 0, 'and their time, in seconds');
cmp_ok($m->{"tanist_statement_seconds_total$db"}, '<', 60, 'not in microseconds');
is($m->{tanist_statement_duration_seconds_count} - $before->{tanist_statement_duration_seconds_count}, 11, 'a histogram of it');
cmp_ok($m->{'tanist_statement_duration_seconds_bucket{le="67.108864"}'}, '>=', 11, 'by length');
is($m->{'tanist_statement_duration_seconds_bucket{le="+Inf"}'}, $m->{tanist_statement_duration_seconds_count}, 'which adds up');
is($m->{tanist_transaction_duration_seconds_count} - $before->{tanist_transaction_duration_seconds_count}, 11, 'of transactions, too');
is($m->{'tanist_node_primary{cluster="prod",node="pg1"}'}, 1, 'the primary');
is($m->{'tanist_node_primary{cluster="prod",node="pg2"}'}, 0, 'a replica');
ok(exists $m->{'tanist_node_lag_bytes{cluster="prod",node="pg2"}'}, 'its lag');
my %sent = map { $_ => $m->{"tanist_node_requests_total{cluster=\"prod\",node=\"pg1\",kind=\"$_\"}"} } qw(read write);
cmp_ok($sent{write}, '>=', 1, 'writes of a node');
is($m->{'tanist_cluster_primary_known{cluster="prod"}'}, 1, 'there is a primary');
is($m->{tanist_clients}, 1, 'clients');
is($m->{'tanist_pool_clients{database="app",user="app",state="active"}'}, 1, 'of a pool');
cmp_ok($m->{process_resident_memory_bytes}, '>', 1e6, 'memory');
cmp_ok($m->{process_open_fds}, '>', 10, 'descriptors');
cmp_ok(abs($m->{process_start_time_seconds} - time), '<', 3600, 'the start');
is($m->{tanist_series_left_out}, 0, 'nothing is left out');
my $routed = 0;
$routed += $m->{$_} - ($before->{$_} // 0) for grep { /^tanist_routes_total/ } keys %$m;
cmp_ok($routed, '>=', 11, 'each request has a route; who waits has another one afterwards');

# On a busy machine tanist may have to look at the cluster for a while first.
eventually_ok(sub { scrape()->{'tanist_cluster_healthy{cluster="prod"}'} == 1 }, 'all is well');
$t->wait_ready;
is(($t->cli('switchover', '--to', 'pg2', '--yes'))[0], 0, 'a switchover');
$m = scrape();
is($m->{'tanist_failovers_total{cluster="prod",kind="switchover",result="done"}'}, 1, 'counts');
cmp_ok($m->{'tanist_writes_held_seconds_total{cluster="prod",kind="switchover",result="done"}'}, '>', 0, 'with its pause');
is($m->{'tanist_failovers_total{cluster="prod",kind="failover",result="done"}'}, 0, 'and is no failover');
is($m->{tanist_config_last_reload_successful}, 1, 'the configuration');
$t->set('pool *', pool_size => 'many');
isnt(($t->reload)[0], 0, 'a reload that is refused');
is(scrape()->{tanist_config_last_reload_successful}, 0, 'is seen');
$t->set('pool *', pool_size => 5);
is(($t->reload)[0], 0, 'a good one');
$m = scrape();
is($m->{tanist_config_last_reload_successful}, 1, 'too');
cmp_ok($m->{tanist_config_last_reload_success_timestamp_seconds}, '>', $m->{process_start_time_seconds}, 'with its time');
$client->terminate;

# ---- Names may hold anything ----

$c->node('pg2')->safe_psql('postgres', qq{CREATE DATABASE "q""uo\\te\n{a=1} ü"; GRANT ALL ON DATABASE "q""uo\\te\n{a=1} ü" TO app});
$c->poll_sql('pg3', q{SELECT count(*) = 1 FROM pg_database WHERE datname LIKE 'q%'});
is($t->safe_psql("q\"uo\\te\n{a=1} ü", 'SELECT 1'), '1', 'a database with an odd name');
ok(exists scrape()->{'tanist_statements_total{database="q\"uo\\\\te\n{a=1} ü"}'}, 'is a label') or diag($text);

# ---- By the rules, and documented ----

chomp(my $promtool = `$top/tests/tools/promtool`);
if ($promtool) {
    my ($out, $err) = ('', '');
    ok(IPC::Run::run([ $promtool, 'check', 'metrics' ], '<', \$text, '>', \$out, '2>', \$err), 'promtool accepts it');
    is("$out$err", '', 'without complaint');
} else {
    diag('promtool is not installed (make deps installs it)');
}
my (%help, %type, %labels);
$help{$1} = $2 while $text =~ /^# HELP (\S+) (.*)$/mg;
$type{$1} = $2 while $text =~ /^# TYPE (\S+) (.*)$/mg;
$labels{$1} //= join ', ', $2 =~ /([a-z]+)="/g while $text =~ /^([a-z_]+)\{(.*)\} \S+$/mg;
my $doc = slurp_file("$top/doc/http.md");
my %documented = map { $_ => 1 } $doc =~ /^\| `((?:tanist|process)_[a-z_]+)` \|/mg;
my @missing;
for my $name (sort keys %help) {
    my $row = "| `$name` | $type{$name} | $help{$name} |";
    push @missing, $row if index($doc, "\n$row") < 0;
    delete $documented{$name};
}
is(join("\n", @missing), '', 'doc/http.md has each metric in its words');
is(join(' ', sort keys %documented), '', 'and no others');

# ---- Nobody holds a connection for ever ----

sub closed
{
    my ($socket) = @_;
    my $ready = '';
    vec($ready, fileno $socket, 1) = 1;
    return select($ready, undef, undef, 0) && !sysread $socket, my $text, 1000;
}

# Unread data makes this close a reset, so the next heartbeat fails.
my $held = Http::held_by($t->pid, $gone);
close $gone;
local $SIG{PIPE} = 'IGNORE';
eventually_ok(sub { syswrite $dripping, 'x'; closed($slow) }, 'half a request is not waited for');
eventually_ok(sub { syswrite $dripping, 'x'; closed($dripping) || $!{EPIPE} || $!{ECONNRESET} }, 'nor does it help to send a byte now and then');
eventually_ok(sub { $held->() == 0 }, 'a stream whose client is gone is closed without any event');
is(Http->new(port => $port)->get('/metrics')->{status}, 200, 'others are served');
done_testing();
