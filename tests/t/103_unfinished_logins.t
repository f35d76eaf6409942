# Thousands of logins that never finish keep no good client out, whichever limit they meet: max_client_conn, open files or memory.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use BadInput qw(@kinds unfinished startup ending tls_files raise_open_files memory_limit);
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $many = 5000;
plan skip_all => 'the hard limit of open files is too low' if raise_open_files() < $many + 200;

# Sanitizers and valgrind reserve terabytes, and have their own allocators.
my $plain_build = $TestEnv::slow == 1;
my $c = TanistCluster->new(replicas => 0);
my %tls = tls_files();

sub daemon
{
    my ($name, $prlimit, %settings) = @_;
    my $t = Tanist->new(cluster => $c, name => $name, run => [ 'prlimit', @$prlimit, '--' ],
        settings => { tanist => { log_level => 'info', client_login_timeout => '1h', %settings }, 'listen main' => \%tls });
    $t->start;
    return $t;
}

# Opens $n unfinished logins of all kinds. A new client and an old session must work before, between and after them.
sub flood
{
    my ($t, $n, $what) = @_;
    my $old = $t->wire;
    my (@open, @errors);
    for my $i (1 .. $n) {
        push @open, unfinished($t, $kinds[ $i % @kinds ]);
        next if $i % 250;
        my $new = $t->wire('app', fail_ok => 1);
        push @errors, $new->{error} // $new->query('SELECT 1')->{error} // (), $old->query('SELECT 1')->{error} // ();
    }
    is_deeply(\@errors, [], "$what: good clients work beside $n unfinished logins") or diag(explain($errors[0]));
    return @open;
}

sub logins { my ($t) = @_; return scalar grep { $_->{state} eq 'login' } $t->console('SHOW CLIENTS') }

# ---- Within all limits ----

my $t = daemon('roomy', []);
$t->wire->value('SELECT 1');
my ($kb, $fds) = ($t->rss_kb, $t->fds);
my @open = map { unfinished($t, 'scram') } 1 .. 1000;
is(logins($t), 1000, 'logins are kept while there is room');
SKIP: {
    skip 'the allocator is not the usual one', 1 unless $plain_build;
    cmp_ok(($t->rss_kb - $kb) / @open, '<', 10, 'each takes less than 10 kB');
}
@open = ();
eventually_ok(sub { $t->fds <= $fds + 5 }, 'their descriptors are closed with them');
# The limit must leave each login the time to reach its step, which may take a query on the node.
$t->set(tanist => client_login_timeout => '3s');
$t->reload;
my $handshake = unfinished($t, 'tls');
@open = map { unfinished($t, $_) } grep { $_ ne 'tls' } @kinds;
is(join(' ', map { ending($_) } @open), join(' ', ('57P03') x @open), 'client_login_timeout ends every kind');
ok($handshake->closed_in, 'and a TLS handshake');
$t->stop;

# ---- max_client_conn ----

$t = daemon('full', [], max_client_conn => 20);
my $first = unfinished($t, 'scram');
@open = flood($t, $many, 'max_client_conn');
is(ending($first), '53300', 'the oldest login was closed, and told why');
ok($t->wait_for_event('client.login.dropped'), 'the log says so');
eventually_ok(sub { logins($t) <= 20 + 256 }, 'the number of logins is bounded');

# All have passed the check of the start-up packet before the first one authenticates.
poll_until(sub { 1 == grep { $_->{state} ne 'login' } $t->console('SHOW CLIENTS') });
my @racing = map { my $w = Wire->open($t->host, $t->port); $w->send_raw(startup('app')); $w->fill(1); $w } 1 .. 30;
my %endings;
$endings{ $_->login('app-secret') ? 'session' : $_->{error}{C} }++ for @racing;
is_deeply(\%endings, { session => 20, 53300 => 10 }, 'exactly max_client_conn logins become sessions');
is(($t->cli('status'))[0], 0, 'the command line still gets in');
@open = @racing = ();
$t->stop;

# ---- Open files ----

SKIP: {
    skip 'valgrind has its own limit of open files', 1 if $ENV{TANIST_WRAPPER};
    $t = daemon('files', ['--nofile=200']);
    @open = flood($t, 750, 'open files');
    my $w;
    push @open, $w until ($w = $t->wire('app', fail_ok => 1))->{error} || @open > 1000;
    is("$w->{error}{C} $w->{error}{M}", '53300 no more connections allowed (open files)', 'sessions can use up the descriptors');
    ok(!$t->find_event('listener.accept.failed'), 'but not the last ones');
    @open = ();
    eventually_ok(sub { !$t->wire('app', fail_ok => 1)->{error} }, 'and clients get in when others have left');
    $t->stop;
}

# ---- Memory ----

for my $limit ($plain_build ? qw(as data) : ()) {
    $t = daemon($limit, [ "--$limit=" . 2**32 ]);
    my $old = $t->wire;
    $old->value('SELECT 1');

    memory_limit($t, $limit, 4);
    $t->wait_for_event('daemon.memory.low');
    is($t->wire('app', fail_ok => 1)->{error}{C}, '53200', "$limit: near the limit, a new client is refused");
    @open = map { unfinished($t, $kinds[ $_ % @kinds ]) } 1 .. 500;
    is($old->value('SELECT 1'), '1', "$limit: a session goes on");
    is(($t->cli('status'))[0], 0, "$limit: and so does the command line");

    memory_limit($t, $limit, 40);
    $t->wait_for_event('daemon.memory.recovered');
    @open = flood($t, $limit eq 'as' ? $many : 750, $limit);

    my @stalled = map { $t->wire } 1 .. 5;
    $_->send_message('Q', "SELECT repeat('x', 10000) FROM generate_series(1, 20000)\0") for @stalled;
    $_->fill(1) for @stalled;
    is($t->wire->value('SELECT 1'), '1', "$limit: a new client works beside those that do not read their 200 MB");

    $old->send_raw(Wire::parse('', 'SELECT 1 --' . 'x' x 60_000_000) . Wire::sync());
    is($old->result->{error}{C}, '53200', "$limit: a request that does not fit is refused");
    @open = @stalled = ();
    eventually_ok(sub { !$t->wire('app', fail_ok => 1)->{error} }, "$limit: new clients get in afterwards");
    $t->stop;
}
done_testing();
