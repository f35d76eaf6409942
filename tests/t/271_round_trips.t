# What usual workloads cost between tanist and a server: round trips, and statements of tanist's own.
# A pooler that only forwards needs one round trip for each request.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Relay;
use Wire;
use PostgreSQL::Test::Utils qw(slurp_file);
use TestEnv qw(true_within);
use Test::More;

my $READ  = 'SELECT n FROM account WHERE id = 1';
my $WRITE = 'UPDATE account SET n = n + 1 WHERE id = 1';

# Each has its requests, in which %d differs every time, and then its round trips and own statements: for a session that has the
# server connection to itself, and for one that gets it from another session before each transaction.
my @workloads = (
    [ 'select',           [$READ], '1 0', '1 0' ],
    [ 'write',            [$WRITE], '1 1', '1 1' ],
    [ 'write-read',       [ $WRITE, $READ ], '2 1', '2 1' ],
    [ 'TPC-B',            [ 'BEGIN', $WRITE, $READ, $WRITE, $WRITE, 'INSERT INTO history VALUES (%d)', 'END' ], '6 1', '6 1' ],
    [ 'search_path-read', [ 'SET search_path = tenant%d, public', $READ ], '2 2', '2 7' ],
    [ 'set-read',         [ q(SELECT set_config('app.user', %d::text, false)), $READ ], '1 3', '1 3' ],
    [ 'set-local-read',   [ 'BEGIN', q(SELECT set_config('app.user', %d::text, true)), $READ, 'COMMIT' ], '3 0', '3 0' ],
);

my $c = TanistCluster->new(replicas => 0);
plan skip_all => 'pg_settings_get_flags() came with PostgreSQL 15' if $c->node('pg1')->pg_version < 15;
$c->sql('pg1', 'CREATE TABLE account AS SELECT 1 id, 0 n; CREATE TABLE history (n int); GRANT ALL ON account, history TO app', 'app');
my $traffic = PostgreSQL::Test::Utils::tempdir() . '/traffic';
my $relay   = Relay->new(port => $c->node('pg1')->port, record => $traffic);

# With one server connection, the order of requests decides when it changes its session.
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, 'pool *' => { pool_size => 1 }, 'node pg1' => { port => $relay->port } });
$t->start;
$t->wait_current;

my ($offset, %is_pooled) = (0);

# Returns what the pool's connections have sent since the last call, as one string for each round trip.
sub round_trips
{
    my ($answered, @trips) = (1);
    for my $line (slurp_file($traffic, $offset) =~ /^(.*\n)/mg) {
        $offset += length $line;
        my ($number, $way, $hex) = split ' ', $line;
        my $bytes = pack 'H*', $hex;
        $is_pooled{$number} ||= $way eq 'c2s' && $bytes =~ /user\0app\0/;
        next if !$is_pooled{$number};
        push @trips, '' if $way eq 'c2s' && $answered;
        $trips[-1] .= $bytes if $way eq 'c2s';
        $answered = $way eq 's2c';
    }
    return @trips;
}

sub count_statements
{
    my ($bytes) = @_;
    my $n = 0;
    while (length $bytes >= 5) {
        my ($type, $length) = unpack 'aN', $bytes;
        my $message = substr $bytes, 0, $length + 1, '';
        $n++ if $type =~ /[QEF]/;
        $n += substr($message, 5) =~ tr/;// if $type eq 'Q';
    }
    return $n;
}

my $serial = 0;

# Returns the status of the transaction. SET takes no parameters, so it keeps the first number when it is prepared.
sub request
{
    my ($w, $protocol, $template) = @_;
    $serial++;
    my @values = $protocol ne 'simple' && $template =~ /%d/ && $template !~ /^SET/ ? $serial : ();
    my $sql    = $template =~ s/%d/@values ? '$1' : $serial/er;
    if ($protocol eq 'prepared') {
        my $parse = $w->{names}{$template} ? '' : Wire::parse($w->{names}{$template} = "s$serial", $sql);
        $w->send_raw($parse . Wire::bind('', $w->{names}{$template}, @values) . Wire::execute('') . Wire::sync());
    }
    my $r = $protocol eq 'simple' ? $w->query($sql) : $protocol eq 'extended' ? $w->extended($sql, @values) : $w->result;
    die "$sql: $r->{error}{M}\n" if $r->{error};
    return $r->{status};
}

# The sessions take turns after each transaction. Returns the round trips and own statements of one session.
sub cost
{
    my ($protocol, $requests, @sessions) = @_;
    my @queues = map { [ $_, @$requests ] } @sessions;
    round_trips();
    while (my $queue = shift @queues) {
        1 while request($queue->[0], $protocol, splice @$queue, 1, 1) ne 'I';
        push @queues, $queue if @$queue > 1;
    }
    my @trips = round_trips();
    note s/[^ -~]+/ /gr for @trips;

    # tanist answers a set_config() for the session itself.
    my $forwarded = grep { !/false[)]/ } @$requests;
    return join ' ', @trips / @sessions, count_statements(join '', @trips) / @sessions - $forwarded;
}

for my $workload (@workloads) {
    my ($name, $requests, @expected) = @$workload;
    for my $protocol (qw(simple extended prepared)) {
        my @sessions;
        for my $expected (@expected) {
            push @sessions, $t->wire;

            # The first rounds prepare statements, and have resets until the database's code is verified.
            my $cost;
            true_within(sub { ($cost = cost($protocol, $requests, @sessions)) eq $expected });
            is($cost, $expected, "$name, $protocol, sessions: " . @sessions);
        }
        $_->terminate for @sessions;
    }
}

$t->stop;
done_testing();
