# HTTP: what SHOW shows as JSON, commands with their arguments, who may do what, bounds, reload.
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
use IO::Socket::INET;
use JSON::PP;
use Time::HiRes qw(time);

my $c = TanistCluster->new(replicas => 2);
my $port = PostgreSQL::Test::Cluster::get_free_port();
my $token = 'a-token-of-this-test-0123456789';
my $t = Tanist->new(cluster => $c);
my $token_file = $t->dir . '/http.token';

# Returns the JSON types that each column has in the rows, apart from null.
sub json_types
{
    my ($rows) = @_;
    my %seen;
    for my $row (@$rows) {
        $seen{$_}{ ref $row->{$_} ? 'boolean' : encode_json([ $row->{$_} ]) =~ /^\["/ ? 'string' : 'number' } = 1
            for grep { defined $row->{$_} } keys %$row;
    }
    return { map { $_ => join ',', sort keys %{ $seen{$_} } } keys %seen };
}

sub write_token
{
    my ($text, $mode) = @_;
    unlink $token_file;
    open my $out, '>', $token_file or die "$token_file: $!\n";
    print $out "$text\n";
    close $out;
    chmod oct($mode // '600'), $token_file;
}

# ---- Off unless set ----

$t->start;
is((grep { $_->{key} eq 'http.port' } $t->console('SHOW CONFIG'))[0]{value}, '0', 'no HTTP by default');
ok(!$t->find_event('http.listening', 0), 'nobody listens');
my $h = Http->new(port => $port);
# 506 has the default, with which reading needs the token.
$t->set('http', port => $port, reading => 'open');
is(($t->reload)[0], 0, 'HTTP comes with a reload');
my $r;
eventually_ok(sub { ($r = $h->get('/api/v1'))->{success} }, 'it listens');

# ---- Looking ----

is($r->{headers}{'content-type'}, 'application/json', 'JSON');
my %listed = map { $_->{path} => $_ } @{ $r->{json} };
my @shows = map { /^SHOW (\w+)/ ? lc $1 : () } map { $_->{command} } $t->console('SHOW HELP');
cmp_ok(scalar @shows, '>', 15, 'the console has its commands');
for my $name (@shows) {
    ok($listed{"/api/v1/$name"}, "$name is listed");
    my $w = $t->wire('tanist', user => 'tanist');
    my $columns = $w->query("SHOW $name")->{names};
    $w->terminate;
    $r = $h->get("/api/v1/$name");
    is($r->{status}, 200, "GET $name");
    is(ref $r->{json}, 'ARRAY', 'is an array') or diag($r->{content});
    is_deeply([ sort keys %{ $r->{json}[0] } ], [ sort @$columns ], 'with the columns of the console') if @{ $r->{json} };
    my ($over_http, $printed) = map { json_types($_) } $r->{json}, decode_json(($t->cli('show', $name, '--format=json'))[1]);
    is(join(' ', grep { $printed->{$_} && $printed->{$_} ne $over_http->{$_} } sort keys %$over_http), '', 'and the types of tanist show');
}
eventually_ok(sub { (grep { $_->{readable} } @{ $h->get('/api/v1/nodes')->{json} }) == 3 }, 'three nodes are readable');
my ($pg1, $pg2) = @{ ($r = $h->get('/api/v1/nodes'))->{json} };
is("$pg1->{node} $pg1->{role} $pg2->{role}", 'pg1 primary replica', 'names and roles');
like($r->{content}, qr/"port": @{[ $c->node('pg1')->port ]},/, 'a number is a number');
like($r->{content}, qr/"probe_ms": \d+\.\d+,/, 'with its fraction');
is($pg1->{readable}, JSON::PP::true, 'a boolean');
is($pg1->{ejected_ms}, undef, 'and NULL is null');
like($h->get('/api/v1/clusters')->{content}, qr/"system_identifier": "\d+"/, 'an identifier stays exact');
is($h->request('HEAD', '/api/v1/nodes')->{status}, 200, 'HEAD');
is($h->get('/api/v1/nothing')->{status}, 404, 'no such thing');
is($h->get('/nothing')->{status}, 404, 'nor there');

# Everything is documented: each path, and the settings.
my $doc = slurp_file("$top/doc/http.md");
my @silent = grep { index($doc, "`$_->{path}" . ($_->{path} =~ m{./$} ? '' : '`')) < 0 && !($_->{method} eq 'GET' && $_->{path} =~ m{^/api/v1/}) } values %listed;
is(join(' ', sort map { $_->{path} } @silent), '', 'doc/http.md has every path');
for my $key (map { $_->{key} =~ /^http\.(\w+)/ } $t->console('SHOW CONFIG')) {
    like($doc, qr/^\| `$key` \|/m, "and setting $key");
}

# ---- Where a statement would go ----

eventually_ok(sub { (grep { $_->{item} eq 'class' && $_->{value} eq 'read' }
    @{ $h->post('/api/v1/explain-route', { database => 'app', sql => 'SELECT now()' })->{json} })[0] }, 'explain-route: a read');
$r = $h->post('/api/v1/explain-route', { database => 'app', user => 'app', sql => "UPDATE t SET a = 'it''s'" });
is((grep { $_->{item} eq 'class' } @{ $r->{json} })[0]{value}, 'write', 'a write');
$r = $h->post('/api/v1/explain-route', { database => 'x) DROP', sql => 'SELECT 1' });
is("$r->{status} $r->{json}{sqlstate}", '400 22023', 'a name is a name, whatever is in it');
like($r->{json}{error}, qr/there is no database "x\) DROP"/, 'and is quoted back');
for my $bad ([ '{', 'not JSON' ], [ '[]', 'no object' ], [ '{}', 'an argument is missing' ], [ '{"sql": 1}', 'of another type' ],
    [ '{"sql": "SELECT 1", "databse": "app"}', 'unknown argument' ], [ '{"sql": "SELECT 1", "sql": "SELECT 2"}', 'twice' ],
    [ '{"sql": "SELECT \u0000 1"}', 'a zero byte' ], [ '{"sql": ""}', 'empty' ])
{
    $r = $h->request('POST', '/api/v1/explain-route', content => $bad->[0]);
    is($r->{status}, 400, "refused: $bad->[1]") or diag($r->{content});
    ok($r->{json}{error}, 'with a reason');
}

# ---- Changing ----

$r = $h->post('/api/v1/drain', { node => 'pg2' });
is($r->{status}, 401, 'without the token nothing can be changed');
like($r->{json}{hint}, qr/http\.token_file/, 'and its place is named');
write_token($token, '640');
$t->set('http', token_file => $token_file);
isnt(($t->reload)[0], 0, 'a token that others can read is refused');
write_token('short');
isnt(($t->reload)[0], 0, 'a short one, too');
write_token($token);
is(($t->reload)[0], 0, 'a good one');
is($h->post('/api/v1/drain', { node => 'pg2' })->{status}, 401, 'no token');
for my $wrong ('', 'x', "$token ", "${token}x", substr($token, 0, -1), uc $token, 'x' x 2000) {
    my $status = $h->post('/api/v1/drain', { node => 'pg2' }, token => $wrong)->{status};
    # White space at the end is not part of a header's value.
    is($status, $wrong eq "$token " ? 200 : 401, 'token of ' . length($wrong) . ' characters');
}
is($h->post('/api/v1/undrain', { node => 'pg2' }, headers => { Authorization => "Basic $token" })->{status}, 401, 'another scheme');
$h->{token} = $token;
is($h->post('/api/v1/drain', { node => 'pg2' })->{status}, 200, 'drain');
is((grep { $_->{node} eq 'pg2' } $t->console('SHOW NODES'))[0]{drained}, 't', 'does what it says');
is($h->post('/api/v1/undrain', { node => 'pg2' })->{status}, 200, 'undrain');
$r = $h->post('/api/v1/drain', { node => "pg2' CLUSTER x" });
is($r->{status}, 400, 'a name with a quote is only a name') or diag($r->{content});
$t->wait_ready;
$r = $h->post('/api/v1/switchover', { to => 'pg3', dry_run => JSON::PP::true });
is($r->{status}, 200, 'switchover, a dry run');
like(join("\n", map { $_->{report} } @{ $r->{json} }), qr/would promote: pg3/, 'says what it would do');
$r = $h->post('/api/v1/failover', {});
is("$r->{status} $r->{json}{sqlstate}", '409 55000', 'a failover with a living primary is refused');
is($h->post('/api/v1/maintenance', { on => JSON::PP::true })->{status}, 200, 'maintenance on');
is($h->get('/api/v1/clusters')->{json}[0]{mode}, 'maintenance', 'is on');
is($h->post('/api/v1/maintenance', { on => JSON::PP::false })->{status}, 200, 'and off');
is($t->safe_psql('app', 'SELECT 1'), '1', 'a query');
is($h->post('/api/v1/pause', { database => 'app' })->{status}, 200, 'pause');
is_deeply([ map { $_->{database} } @{ $h->get('/api/v1/pauses')->{json} } ], ['app'], 'is shown');
is($h->post('/api/v1/resume')->{status}, 409, 'resume of everything: that is not paused');
is($h->post('/api/v1/resume', { database => 'app' })->{status}, 200, 'resume');
is_deeply($h->get('/api/v1/pauses')->{json}, [], 'nothing is paused');

my $mark = $t->log_offset;
$r = $h->post('/api/v1/switchover', { to => 'pg2' });
is($r->{status}, 200, 'switchover') or diag($r->{content});
is($h->get('/api/v1/clusters')->{json}[0]{writer}, 'pg2', 'has changed the primary');
is($t->wait_for_event('console.command', $mark)->{user}, 'http', 'and the log says who asked');
is($h->request('GET', '/api/v1/switchover')->{status}, 404, 'GET changes nothing');
is($h->request('DELETE', '/api/v1/nodes')->{status}, 405, 'an unknown method');

# ---- Browsers and other sites ----

my $here = "127.0.0.1:$port";
for my $case (
    [ 403, 'another origin',     Origin           => 'http://evil.example' ],
    [ 403, 'no origin to name',  Origin           => 'null' ],
    [ 403, 'another port',       Origin           => 'http://127.0.0.1:1' ],
    [ 403, 'cross-site',         'Sec-Fetch-Site' => 'cross-site' ],
    [ 403, 'same-site',          'Sec-Fetch-Site' => 'same-site' ],
    [ 200, 'our own page',       Origin           => "http://$here", 'Sec-Fetch-Site' => 'same-origin' ],
    [ 200, 'an address typed in', 'Sec-Fetch-Site' => 'none' ])
{
    my ($status, $name, %headers) = @$case;
    is($h->post('/api/v1/undrain', { node => 'pg3' }, headers => \%headers)->{status}, $status, "a browser: $name");
    is($h->get('/api/v1/nodes', headers => \%headers)->{status}, $status, 'and for reading') if $status == 403;
}

# The status of a request as it is, by bytes.
sub raw
{
    my ($text, $seconds) = @_;
    my $s = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port) or return 'no connection';
    print $s $text;
    $s->shutdown(1) if !$seconds;
    my ($all, $end) = ('', time + ($seconds // 20));
    while (time < $end) {
        my $ready = '';
        vec($ready, fileno $s, 1) = 1;
        next unless select $ready, undef, undef, 0.2;
        last unless sysread $s, $all, 65536, length $all;
        last if $all =~ /\r\n\r\n/;
    }
    return $all =~ m{^HTTP/1\.\d (\d+)} ? $1 : $all eq '' ? 'closed' : $all;
}

is(raw("GET /api/v1 HTTP/1.1\r\nHost: evil.example:$port\r\n\r\n", 10), 421, 'a name that was made to point here');
is(raw("GET /api/v1 HTTP/1.1\r\nHost: 127.0.0.1.evil.example\r\n\r\n", 10), 421, 'that begins like an address');
for my $host ("localhost:$port", "[::1]:$port", '10.1.2.3', 'LocalHost') {
    is(raw("GET /api/v1 HTTP/1.1\r\nHost: $host\r\n\r\n", 10), 200, "Host: $host");
}
is(raw("GET /api/v1 HTTP/1.0\r\n\r\n", 10), 200, 'no Host at all: no browser');
is(raw("OPTIONS /primary HTTP/1.1\r\nHost: evil.example\r\n\r\n", 10), 200, 'health checks may use any name');
is(raw("GET /api/v1 HTTP/1.1\r\nHost: evil.example\r\nAuthorization: Bearer $token\r\n\r\n", 10), 200, 'and so may who has the token');
$t->set('http', host_names => 'db.example, tanist.example');
is(($t->reload)[0], 0, 'names of its own');
is(raw("GET /api/v1 HTTP/1.1\r\nHost: tanist.example:$port\r\n\r\n", 10), 200, 'are accepted');

# ---- Bounds ----

is(raw("GET / HTTP/1.1\r\nHost: localhost\r\nX: " . 'x' x 100_000 . "\r\n\r\n", 10), 431, 'a head that is too long');
is(raw("POST /api/v1/drain HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99999999\r\n\r\n", 10), 413, 'a body that is too long');
# The answer may come before the body is sent, and HTTP::Tiny does not read after a failed write.
my $body = encode_json({ sql => 'SELECT ' . '1,' x 200_000 });
is(raw("POST /api/v1/explain-route HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${\ length $body}\r\n\r\n$body", 10), 413, 'the same, sent');
is(raw("nonsense\r\n\r\n", 10) =~ /^(?:400|closed)$/ ? 1 : 0, 1, 'no HTTP');
my @slow = map { IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port) } 1 .. 150;
print $_ "GET /api/v1 HTTP/1.1\r\n" for @slow;
my $held = Http::held_by($t->pid, @slow);
is($held->(), 150, 'slow clients are connected');
is($h->get('/api/v1/nodes')->{status}, 200, 'many slow clients do not keep others out');
undef @slow;
eventually_ok(sub { $held->() == 0 }, 'and their descriptors are given back');

# ---- Other addresses of the same port ----

sub opens { my ($address) = @_; return IO::Socket::INET->new(PeerAddr => $address, PeerPort => $port) ? 1 : 0 }
ok(!opens('127.0.0.2'), 'one address');
$mark = $t->log_offset;
$t->set('http', address => '*');
is(join(' ', ($t->reload)[ 0, 2 ]), "0 done\n", 'all addresses, while the port is in use by us');
# The old socket and its connections are closed after the reload has answered.
$t->wait_for_event('http.listening', $mark);
ok(opens('127.0.0.2'), 'another one answers');
is($h->get('/api/v1/nodes')->{status}, 200, 'and the first');
$mark = $t->log_offset;
$t->set('http', address => '127.0.0.1');
is(($t->reload)[0], 0, 'back');
$t->wait_for_event('http.listening', $mark);
ok(!opens('127.0.0.2'), 'to one address');
is($h->get('/api/v1/nodes')->{status}, 200, 'which answers');

# ---- Reading needs the token, another port, the end ----

$t->set('http', reading => 'token');
is(($t->reload)[0], 0, 'reading = token');
is($h->get('/api/v1/nodes', token => undef)->{status}, 401, 'nothing without it');
is($h->post('/api/v1/explain-route', { sql => 'SELECT 1' }, token => undef)->{status}, 401, 'not even explain-route');
is($h->get('/api/v1/nodes')->{status}, 200, 'and all with it');
write_token("another-$token");
is($h->get('/api/v1/nodes')->{status}, 200, 'a new token');
is($h->post('/api/v1/reload')->{status}, 200, 'comes with a reload, by HTTP itself');
is($h->get('/api/v1/nodes')->{status}, 401, 'and the old one is gone');
$h->{token} = "another-$token";
my $next = PostgreSQL::Test::Cluster::get_free_port();
$t->set('http', port => $next);
$t->write_conf;
is($h->post('/api/v1/reload')->{status}, 200, 'another port: the old one still answers');
my $moved = Http->new(port => $next, token => $h->{token});
eventually_ok(sub { $moved->get('/api/v1/nodes')->{success} }, 'and the new one serves');
ok(!IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port), 'the old one is closed');
my $taken = IO::Socket::INET->new(LocalAddr => '127.0.0.1', LocalPort => $port, Listen => 1, ReuseAddr => 1) or die "port $port: $!\n";
$t->set('http', port => $port);
isnt(($t->reload)[0], 0, 'a port that is taken is refused');
is($moved->get('/api/v1/nodes')->{status}, 200, 'and all stays as it was');
is((grep { $_->{key} eq 'http.port' } $t->console('SHOW CONFIG'))[0]{value}, $next, 'in SHOW CONFIG, too');
close $taken;

is($moved->post('/api/v1/shutdown')->{status}, 200, 'shutdown answers first');
is($t->wait_exit, 0, 'and ends the daemon in order');
done_testing();
