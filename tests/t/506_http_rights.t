# HTTP at its defaults: what a client without a token gets, tanist's own token, the dashboard's link, hooks, HTTPS.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TlsWire;
use Http;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;
use IO::Select;
use IO::Socket::INET;
use IO::Socket::SSL;

my @hooks = map { "${_}_command" } qw(fence pre_promote notify node rejoin demote);
my $c     = TanistCluster->new(replicas => 1);
my $port  = PostgreSQL::Test::Cluster::get_free_port();
my $t     = Tanist->new(cluster => $c, settings => { http => { port => $port } });
my $dir   = $t->dir;
my $file  = "$dir/http.token";
$t->start;
my $stranger = Http->new(port => $port);
my $owner    = Http->new(port => $port, daemon => $t);

sub reload { my ($rc, undef, $err) = $t->reload; die "reload: $err\n" if $rc; return }
sub reading_token { return (($t->cli('dashboard'))[1] =~ /#token=(\w+)$/)[0] }
sub status_with { my ($token) = @_; return $stranger->get('/api/v1/nodes', token => $token)->{status} }

# ---- Without a token ----

$c->sql('pg1', 'CREATE UNLOGGED TABLE layoffs (name text); GRANT ALL ON layoffs TO app', 'app');
$c->wait_catchup;
my $app = $t->wire('app');
eventually_ok(
    sub {
        $app->query(q{SELECT * FROM layoffs WHERE name = 'somebody'});
        return $owner->get('/metrics')->{content} =~ /object="layoffs"/;
    },
    'with the token, the metrics name a table');
like($owner->get('/api/v1/statements')->{content}, qr/layoffs/, 'and the API shows its statement');

my @routes = @{ $owner->get('/api/v1')->{json} };
my ($answered, @wrong) = ('');
for my $route (@routes) {
    my $path      = $route->{path} eq '/nodes/' ? '/nodes/pg1/patroni' : $route->{path};
    my $r         = $stranger->request($route->{method}, $path);
    my $protected = $path =~ m{^/(?:api/|cluster$)};
    push @wrong, "$path: $r->{status}" if $r->{status} !~ ($protected ? qr/^401$/ : qr/^(?:200|503)$/);
    $answered .= $r->{content};
}
is("@wrong", '', 'only health checks and metrics answer without it');
like($answered, qr/^tanist_statements_total\{.*"role": "primary"|"role": "primary".*^tanist_statements_total\{/ms, 'they have bodies');
my $identifier = $owner->get('/patroni')->{json}{database_system_identifier};
unlike($answered, qr/layoffs|somebody|SELECT|127\.0\.0\.1|secret|$identifier/, 'without a statement, table, address or system identifier');

for my $case ([ token => '401 401 200' ], [ open => '200 200 200' ], [ undef, '401 200 200' ]) {
    $t->set(http => reading => $case->[0]);
    reload();
    is(join(' ', map { $stranger->get($_)->{status} } qw(/api/v1/statements /metrics /livez)), $case->[1], 'reading = ' . ($case->[0] // 'default'));
    is($stranger->post('/api/v1/drain', { node => 'pg2' })->{status}, 401, 'changes always need the token');
}

# ---- The link ----

my $full = Http::token_of($t);
is(sprintf('%o', (stat $file)[2] & oct 777), '600', 'the token file is private');
my ($rc, $link) = $t->cli('dashboard');
like("$rc $link", qr{^0 http://127\.0\.0\.1:$port/#token=[0-9a-f]{64}\n\z}, 'tanist dashboard prints a link');
my $reading = reading_token();
my $reader  = Http->new(port => $port, token => $reading);
is(status_with($reading), 200, 'its token reads');
is($reader->post('/api/v1/explain-route', { sql => 'SELECT 1' })->{status}, 200, 'and explains');
is_deeply([ grep { $reader->post($_)->{status} != 403 } map { $_->{path} } grep { $_->{changes} } @routes ], [], 'and changes nothing');
is($owner->post('/api/v1/dashboard')->{status}, 404, 'HTTP gives out no link');
is($t->wire('tanist')->query('DASHBOARD')->{error}{C}, '42501', 'nor does the console to stats_users');
unlike($t->log_text(0), qr/$full|$reading/, 'the log has neither token');
$t->restart;
is(status_with($reading), 200, 'the link outlasts a restart');

# ---- New tokens ----

my $stream = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port) or die "connect: $!\n";
print $stream "GET /api/v1/stream HTTP/1.0\r\nAuthorization: Bearer $reading\r\n\r\n";
like(scalar <$stream>, qr/ 200 /, 'a stream is open');
append_to_file("$dir/other", "a-file-of-somebody-else\n");
chmod 0600, "$dir/other";
for my $case (
    [ 'is gone',           sub { unlink $file } ],
    [ 'is open to others', sub { chmod 0644, $file } ],
    [ 'is empty',          sub { truncate $file, 0 } ],
    [ 'is a link',         sub { unlink $file and symlink "$dir/other", $file } ])
{
    my @old = (Http::token_of($t), reading_token());
    $case->[1]->() or die "$file: $!\n";
    reload();
    is(join(' ', map { status_with($_) } @old, 'a-file-of-somebody-else', Http::token_of($t), reading_token()),
        '401 401 401 200 200', "a file that $case->[0] gets new tokens");
}
is(slurp_file("$dir/other"), "a-file-of-somebody-else\n", 'the target of the link is unchanged');
eventually_ok(sub { IO::Select->new($stream)->can_read(0) && !sysread $stream, my $bytes, 65536 }, 'the stream of an old token has ended');

$full = Http::token_of($t);
unlink $file, "$file.new";
mkdir "$file.new" or die "$file.new: $!\n";
reload();
is(join(' ', status_with($full), status_with(''), $stranger->get('/livez')->{status}), '401 401 200', 'if no token can be made, only health checks work');
like(($t->cli('dashboard'))[2], qr/could not make a token/, 'and tanist dashboard says so');
rmdir "$file.new";

# ---- Hooks ----

# Some shells quote a command that they cannot run. This one quotes itself with each shell.
$t->set(failover => map { $_ => q{'xargs -0 </proc/$$/cmdline; exit 1 # bmc-password'} } @hooks);
reload();
my %config = map { $_->{key} => $_->{value} } @{ $owner->get('/api/v1/config')->{json} };
is_deeply([ @config{ map { "failover.$_" } @hooks } ], [ ('********') x @hooks ], 'the settings show that a hook is set');
like((Tanist::run_cli('config', 'dump', '-c', $t->conf_file))[1], qr/^fence_command = .*bmc-password/m, 'config dump keeps it');
$t->wait_for_event('node.command_fails', 0);
$t->set(failover => fence_command => 'bmc-password' x 1000);
$t->write_conf;
my $shown = $owner->post('/api/v1/reload')->{content};
like($shown, qr/fence_command|too long|longer/, 'a reload with a wrong hook is refused');
$shown .= $owner->get($_)->{content} for grep { m{^/api/v1/(?!stream)} } map { $_->{path} } grep { $_->{method} eq 'GET' } @routes;
like($shown, qr/sh -c node_command/, 'the output of node_command is shown');
unlike($shown, qr/bmc-password/, 'but no path shows a hook');
$t->set(failover => map { $_ => undef } @hooks);

# ---- HTTPS ----

TlsWire::self_signed("$dir/$_") for qw(first second);

sub handshake
{
    my (%options) = @_;
    return IO::Socket::SSL->new(PeerAddr => '127.0.0.1', PeerPort => $port, SSL_verify_mode => SSL_VERIFY_NONE, %options);
}
sub subject { my $s = handshake(); return $s ? $s->peer_certificate('cn') : '' }

$t->set(http => tls => 'on', tls_cert_file => "$dir/first.crt", tls_key_file => "$dir/second.key");
like(($t->reload)[2], qr/a certificate and its key/, 'the key of another certificate is refused');
is($stranger->get('/livez')->{status}, 200, 'and the old server stays');
my $mark = $t->log_offset;
$t->set(http => tls_key_file => "$dir/first.key");
reload();
$t->wait_for_event('http.listening', $mark);
is(subject(), 'first', 'HTTPS comes with a reload');
($link, $reading) = ($t->cli('dashboard'))[1] =~ /^(.*)#token=(\w+)$/;
my $r = HTTP::Tiny->new(verify_SSL => 0)->get("${link}api/v1/nodes", { headers => { Authorization => "Bearer $reading" } });
is("$link $r->{status}", "https://127.0.0.1:$port/ 200", 'and the link uses it');
is($stranger->get('/livez')->{status}, 599, 'plain HTTP is gone');
is(join(' ', map { handshake(SSL_version => $_, SSL_cipher_list => 'DEFAULT:@SECLEVEL=0') ? 'yes' : 'no' } qw(TLSv1_1 TLSv1_2 TLSv1_3)),
    'no yes yes', 'TLS 1.2 is the lowest version');

my $slow = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port) or die "connect: $!\n";
print $slow "\x16\x03\x01\x02\x00\x01";
Http::held_by($t->pid, $slow);
is(HTTP::Tiny->new(verify_SSL => 0, timeout => 20)->get("${link}livez")->{status}, 200, 'half of a handshake holds up nobody');
close $slow;

rename "$dir/second.crt", "$dir/first.crt";
is($t->wait_for_event('tls.failed', $mark)->{section}, 'http', 'half of a renewal is logged');
is(subject(), 'first', 'and the old certificate stays');
rename "$dir/second.key", "$dir/first.key";
eventually_ok(sub { subject() eq 'second' }, 'a whole one needs no reload');
eventually_ok(sub { grep { $_->{section} eq 'http' && $_->{subject} =~ /second/ } $t->console('SHOW CERTIFICATES') }, 'SHOW CERTIFICATES lists it');
$t->takeover;
is(subject(), 'second', 'a new process takes over the port');

done_testing();
