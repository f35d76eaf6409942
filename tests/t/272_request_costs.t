# What the usual requests of drivers cost the servers, with consistency_scope = local and through three members. tests/t/README explains the table.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Current;
use TanistCluster;
use EtcdCluster;
use Tanist;
use Traffic;
use Wire;
use List::Util qw(all sum0);
use TestEnv qw(poll_until true_within);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $READ   = 'SELECT v FROM item WHERE id = 1';
my $WRITE  = 'UPDATE account SET v = v + 1 WHERE id = 1';
my $REREAD = 'SELECT v FROM account WHERE id = 1';
my $SYNC   = Wire::sync();
my $CLAIMS = q(SELECT set_config('role', 'app', true), set_config('request.jwt.claims', '{}', true));

# These return the messages of the simple and the extended protocol.
sub query    { my ($sql) = @_; return Wire::message('Q', Wire::cstr($sql)) }
sub queries  { my (@texts) = @_; return map { query($_) } @texts }
sub run      { my ($name) = @_; return Wire::bind('', $name) . Wire::describe('P', '') . Wire::execute('') }
sub unnamed  { my ($sql) = @_; return Wire::parse('', $sql) . run('') }
sub describe { my ($name, $sql) = @_; return Wire::parse($name, $sql) . Wire::describe('S', $name) }

my %PREPARED = (read => $READ, write => $WRITE, reread => $REREAD, begin => 'BEGIN', commit => 'COMMIT');
my %JDBC     = (client_encoding => 'UTF8', DateStyle => 'ISO', TimeZone => 'Europe/Paris', extra_float_digits => 2);

# A shape is a list of packets, and the client awaits the answer to each. Its session has the statements of %PREPARED, unless it
# `connects` anew each time. `startup` has its start-up parameters.
my %shapes = (
    'libpq: read'                 => { packets => [ query($READ) ] },
    'libpq: prepared read'        => { packets => [ run('read') . $SYNC ] },
    'libpq: write'                => { packets => [ query($WRITE) ] },
    'libpq: write, read it'       => { packets => [ queries($WRITE, $REREAD) ] },
    'libpq: tenant, read'         => { packets => [ queries('SET search_path = tenant, public', $READ, 'RESET search_path') ] },
    'psycopg2: reads'             => { packets => [ queries('BEGIN', $READ, $READ, 'ROLLBACK') ] },
    'psycopg2: read, write'       => { packets => [ queries('BEGIN', $REREAD, $WRITE, 'COMMIT') ] },
    'psycopg 3: read, write'      => { packets => [ map { $_ . $SYNC } unnamed('BEGIN'), run('reread'), run('write'), unnamed('COMMIT') ] },
    'SQLAlchemy: pool ping, read' => {
        packets => [ queries('SELECT 1', 'SET default_transaction_isolation TO DEFAULT', 'BEGIN ISOLATION LEVEL READ COMMITTED', $READ, 'COMMIT') ] },
    'Django: connect, reads' => {
        connects => 1, startup => { client_encoding => 'UTF8' }, packets => [ queries(q(SET TIME ZONE 'UTC'), $READ, $READ) ] },
    'Django: savepoint, write' => { packets => [ queries('BEGIN', $READ, 'SAVEPOINT s1', $WRITE, 'RELEASE SAVEPOINT s1', 'COMMIT') ] },
    'asyncpg: read, pool reset' => {
        packets => [ run('read') . $SYNC, query('SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; RESET ALL;') ] },
    'JDBC: ping, read'  => { startup => \%JDBC, packets => [ unnamed('') . $SYNC, run('read') . $SYNC ] },
    'JDBC: read, write' => { startup => \%JDBC, packets => [ map { $_ . $SYNC } run('begin') . run('reread'), run('write'), run('commit') ] },
    'JDBC: read only'   => { startup => \%JDBC, packets => [ map { $_ . $SYNC } unnamed('BEGIN READ ONLY') . run('read'), run('read'), run('commit') ] },
    'JDBC: batch of writes'       => { startup => \%JDBC, packets => [ run('begin') . run('write') x 3 . $SYNC, run('commit') . $SYNC ] },
    'node-postgres: read'         => { packets => [ unnamed($READ) . $SYNC ] },
    'node-postgres: write'        => { packets => [ unnamed($WRITE) . $SYNC ] },
    'postgres.js: describe, read' => { packets => [ describe('', $READ) . Wire::flush(), run('') . $SYNC ] },
    'PDO: read'                   => { packets => [ Wire::parse('pdo', $READ) . $SYNC, run('pdo') . $SYNC, query('DEALLOCATE pdo') ] },
    'PDO: connect, write'         => { connects => 1, packets => [ Wire::parse('pdo', $WRITE) . $SYNC, run('pdo') . $SYNC, query('DEALLOCATE pdo') ] },
    'Npgsql: pool reset, read'    => { packets => [ query('DISCARD ALL') . unnamed($READ) . $SYNC ] },
    'pgx: batch of reads'         => { packets => [ run('read') x 3 . $SYNC ] },
    'Rails: ping, read, write'    => { packets => [ query(';'), run('reread') . $SYNC, query('BEGIN'), run('write') . $SYNC, query('COMMIT') ] },
    'PostgREST: read'             => {
        packets => [ map { $_ . $SYNC } unnamed('BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY'), unnamed($CLAIMS), run('read'), run('commit') ] },
);

# The most that one run of a shape may cost: the statements, round trips and logins that tanist adds to the client's, and then all
# statements that the primary runs. A number is negative if tanist answers by itself.
my $LIMITS = <<'END';
shape                       | local scope | three members
libpq: read                 |  0  0  0  0 |  2  2  0  1
libpq: prepared read        |  0  0  0  0 |  2  2  0  1
libpq: write                |  1  0  0  2 |  1  0  0  2
libpq: write, read it       |  3  2  0  3 |  3  2  0  3
libpq: tenant, read         |  7  1  0  4 |  9  3  0  5
psycopg2: reads             |  0 -1  0  4 |  0 -1  0  4
psycopg2: read, write       |  1 -1  0  5 |  1 -1  0  5
psycopg 3: read, write      |  1 -1  0  5 |  1 -1  0  5
SQLAlchemy: pool ping, read |  0 -1  0  4 |  2  1  0  5
Django: connect, reads      |  4  0  0  0 |  8  4  0  2
Django: savepoint, write    |  1 -1  0  7 |  1 -1  0  7
asyncpg: read, pool reset   |  8  2  0 12 | 10  4  0 13
JDBC: ping, read            |  0  0  0  0 |  4  4  0  2
JDBC: read, write           |  1  0  0  5 |  1  0  0  5
JDBC: read only             |  2  1  0  2 |  6  5  0  4
JDBC: batch of writes       |  1  0  0  6 |  1  0  0  6
node-postgres: read         |  0  0  0  0 |  2  2  0  1
node-postgres: write        |  1  0  0  2 |  1  0  0  2
postgres.js: describe, read |  0  0  0  0 |  5  6  0  3
PDO: read                   | -1 -1  0  0 |  1  1  0  1
PDO: connect, write         |  5  4  0  5 |  4  3  0  5
Npgsql: pool reset, read    |  9  3  0 10 | 10  4  0 10
pgx: batch of reads         |  0  0  0  0 |  2  2  0  1
Rails: ping, read, write    |  6  4  0  7 |  6  4  0  7
PostgREST: read             | 11  0  0  9 | 13  2  0 10
END

my $c = TanistCluster->new(replicas => 1, conf => 'synchronous_commit = remote_apply');
$c->sql('pg1', 'SET ROLE app; CREATE TABLE item AS SELECT 1 id, 0 v; CREATE TABLE account AS TABLE item', 'app');
my $direct  = Wire->connect(host => '127.0.0.1', port => $c->node('pg1')->port, database => 'app', user => 'tanist', password => 'tanist-secret');
my $console;
my %traffic = map { $_ => Traffic->new($c->node($_)->port) } $c->names;

# In quorum mode with remote_apply, the replica has replayed each commit before its answer, so no count depends on the lag. Two sessions
# take turns on one server connection. The long times keep a busy machine from changing routes.
sub new_tanist
{
    my (%settings) = @_;
    return Tanist->new(
        cluster  => $c,
        env      => { TANIST_STRETCH => 100, TANIST_UNTIMED => 1 },
        settings => {
            tanist         => { workers       => 1 },
            'pool *'       => { pool_size     => 1 },
            'cluster prod' => { check_timeout => '1min' },
            failover       => { synchronous   => 'quorum' },
            routing        => { freshness_wait => '150ms', max_lag => 'off', eject_after => '1min' },
            (map { ("node $_" => { port => $traffic{$_}->port }) } $c->names), %settings
        });
}

sub exchange
{
    my ($w, $packet) = @_;
    my @types;
    for (my $at = 0; $at < length $packet; $at += 1 + unpack 'N', substr $packet, $at + 1) {
        push @types, substr $packet, $at, 1;
    }
    $w->send_raw($packet);
    my @answers = $types[-1] eq 'H' ? $w->read_until('TnE') : map { $w->read_until('Z') } grep { /[QS]/ } @types;
    die 'a request has failed: ' . Wire::fields($_->[1])->{M} . "\n" for grep { $_->[0] eq 'E' } @answers;
    return;
}

sub open_session
{
    my ($t, $shape) = @_;
    my $w = $t->wire('app', parameters => $shape->{startup});
    exchange($w, join('', map { Wire::parse($_, $PREPARED{$_}) } sort keys %PREPARED) . $SYNC) if !$shape->{connects};
    return $w;
}

# A request that overtakes the last commit in the WAL stream gets a reset, since tanist never waits for the stream. So the test does.
sub await_stream
{
    my $lsn = $direct->value('SELECT pg_current_wal_flush_lsn()');
    poll_until(sub {
        my $r = $console->query('SHOW CLUSTERS');
        my ($at) = grep { $r->{names}[$_] eq 'wal_stream_lsn' } 0 .. $#{ $r->{names} };
        Current::reaches($r->{rows}[0][$at], $lsn);
    });
    return;
}

# Runs the shape twice in each session. Returns the mean cost of a run, and notes the statements in $$sent.
sub measure
{
    my ($t, $shape, $sent, @sessions) = @_;
    my @runs = (@sessions, @sessions);
    $_->take for values %traffic;
    for my $session (@runs) {
        my $w = $shape->{connects} ? open_session($t, $shape) : $session;
        exchange($w, $_) for @{ $shape->{packets} };
        $w->terminate if $shape->{connects};
        await_stream() if grep { /UPDATE|write\0/ } @{ $shape->{packets} };
    }
    my %at    = map { $_ => $traffic{$_}->take } $c->names;
    my @own   = Traffic::statements_of({ bytes => join '', @{ $shape->{packets} } });
    my $count = sub { my ($what) = @_; sum0(map { ref $_->{$what} ? scalar @{ $_->{$what} } : $_->{$what} } values %at) / @runs };
    $$sent = join '', map { my $node = $_; map { sprintf "%s: %.140s\n", $node, s/\s+/ /gr } @{ $at{$node}{statements} } } $c->names;
    return ($count->('statements') - @own, $count->('round_trips') - @{ $shape->{packets} }, $count->('logins'), @{ $at{pg1}{statements} } / @runs);
}

# First runs prepare statements and fill caches, and a slow answer makes tanist ask again. So a shape runs until three measurements in
# a row keep the limits. Only the first failure gets the whole time for that.
sub check_shapes
{
    my ($t, $column, $title) = @_;
    my (undef, @rows) = map { [ split /\s*[|]\s*/ ] } split /\n/, $LIMITS;
    is_deeply([ sort map { $_->[0] } @rows ], [ sort keys %shapes ], 'each shape has a row');
    $console = $t->wire('tanist', user => 'tanist');
    for my $row (@rows) {
        my ($shape, @limits) = ($shapes{ $row->[0] }, split ' ', $row->[$column]);
        my @sessions = map { open_session($t, $shape) } 1, 2;
        my ($sent, @cost);
        my $fits  = sub { @cost = measure($t, $shape, \$sent, @sessions); all { $cost[$_] <= $limits[$_] } 0 .. $#cost };
        my $keeps = true_within(sub { all { $fits->() } 1 .. 3 }, Test::More->builder->is_passing ? undef : 2);
        ok($keeps, "$title, $row->[0]: costs @cost, at most @limits") ? note($sent) : diag("four runs have sent:\n$sent");
        $_->terminate for @sessions;
    }
    $console->terminate;
    return;
}

my $alone = new_tanist()->set('routing', consistency_scope => 'local');
$alone->start;
$alone->wait_current;
check_shapes($alone, 1, 'local scope');
$alone->stop;

my $etcd    = EtcdCluster->new(members => 1);
my @members = map { new_tanist(coordination => { etcd => $etcd->urls, name => "t$_", address => "t$_" }) } 1 .. 3;
$_->start(wait => 0) for @members;
$_->wait_topology(0) or die "$_->{name} does not serve\n" for @members;
$members[0]->wait_current;
check_shapes($members[0], 2, 'three members');
$_->stop for @members;
done_testing();
