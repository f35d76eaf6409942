# Large machines: workers = auto follows the CPUs that tanist may use, and many workers share a small pool.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Bench qw(pgbench script);
use TestEnv qw(poll_until);
use List::Util qw(sum0);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE SEQUENCE served; GRANT ALL ON served TO app', 'app');

# ---- one CPU of many ----

# Where mount namespaces are allowed, the host seems to have 96 CPUs. Elsewhere its own have to do.
my $stat = PostgreSQL::Test::Utils::tempdir() . '/stat';
PostgreSQL::Test::Utils::append_to_file($stat, join '', map { "cpu$_ 1 0 1 1 0 0 0 0 0 0\n" } ' ', 0 .. 95);
my @large_host = (qw(unshare --map-current-user --keep-caps --mount sh -c), 'mount --bind "$0" /proc/stat && exec "$@"', $stat);
if (!IPC::Run::run([ @large_host, 'true' ], '>&', \my $refusal)) {
    note("the host keeps its number of CPUs: $refusal");
    @large_host = ();
}
my ($cpu) = slurp_file('/proc/self/status') =~ /^Cpus_allowed_list:\s*(\d+)/m;
my $pod = Tanist->new(cluster => $c, name => 'pod', run => [ @large_host, 'taskset', '-c', $cpu ], settings => { tanist => { workers => 'auto' } });
$pod->start;
like($pod->log_text(0), qr/tanist is ready: 1 workers/, 'a process that is bound to one CPU starts one worker');
$pod->stop;

# ---- many workers and one server connection ----

my $t = Tanist->new(
    cluster  => $c,
    settings => { tanist => { workers => 16 }, 'pool *' => { pool_size => 1, reserve_pool_size => 0 } });
$t->start;

# The pid of a cancel key names the worker (proxy/core/cancel_key.h).
sub worker_of { my ($client) = @_; return ($client->{backend_pid} >> 18) % 64 }

sub waiting { return sum0 map { $_->{cl_waiting} } $t->console('SHOW POOLS') }

my @clients = map { $t->wire } 1 .. 16;
my %client_on = map { worker_of($_) => $_ } @clients;
is_deeply([ sort keys %client_on ], [ 0 .. 3 ], 'few clients are kept on four workers');

my ($holder, @waiters) = @client_on{ 0, 3, 1, 2 };
$t->wait_for_event('catalog.loaded');
$_->value('SELECT 1') for @waiters;
$holder->query("BEGIN; SELECT nextval('served')");
for my $n (1 .. @waiters) {
    $waiters[ $n - 1 ]->send_message('Q', Wire::cstr("SELECT nextval('served') - 1"));
    poll_until(sub { waiting() == $n });
}
$holder->query('COMMIT');
is_deeply([ map { $_->result->{rows}[0][0] } @waiters ], [ 1 .. 3 ], 'the worker whose client has waited longest gets the connection');

like(pgbench($t, qw(-n -c 100 -t 5), script($t, 'next', "SELECT nextval('served')")), qr{processed: 500/500}, 'many clients are all served');

$t->stop;
done_testing();
