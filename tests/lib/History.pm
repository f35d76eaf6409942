# Runs the consistency checker (tests/consistency) through several tanists, beside writers that bypass them.
#
#   History::create_tables($c);
#   my $h = History->start(cluster => $c, tanists => [ $t1, $t2 ], reads => 1000);
#   $h->wait_writes;
#   $h->check('two tanists');
#
# Each client writes one register and reads all. The clients go on until `check`, however fast the machine is.
package History;

use strict;
use warnings;
use Subscription;
use Tanist;
use TestEnv qw($build poll_until);
use WalStream qw(streams);
use IPC::Run ();
use List::Util qw(sum0 uniq);
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Test::More;

sub create_tables
{
    my ($c) = @_;
    $c->sql('pg1', <<'SQL', 'app');
SET ROLE app;
CREATE FUNCTION here() RETURNS int STABLE LANGUAGE sql AS 'SELECT inet_server_port()';
SELECT format('CREATE TABLE %s (v bigint PRIMARY KEY)', unnest('{busy, seldom, twin_a, twin_b, saved, dynamic, quiet_1, quiet_2, quiet_3,
    quiet_4, direct_busy, direct_a, direct_b, behind_a, behind_b, emptied, swapped, spare, source, fired, unflushed,
    unflushed_direct, subscribed, reloaded}'::text[])) \gexec
CREATE TABLE stamped (v bigint PRIMARY KEY, since timestamptz DEFAULT now());
CREATE TABLE expiring (v bigint PRIMARY KEY, expires timestamptz DEFAULT now() + '1 day');
CREATE TABLE reindexed (id int PRIMARY KEY, v bigint) WITH (fillfactor = 50);
INSERT INTO reindexed SELECT n, -n FROM generate_series(0, 1000) n;
ANALYZE reindexed;
CREATE TABLE parted (v bigint PRIMARY KEY) PARTITION BY RANGE (v);
CREATE TABLE part PARTITION OF parted DEFAULT;
CREATE VIEW redefined AS TABLE behind_a;
CREATE FUNCTION put(t text, v bigint) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE format('INSERT INTO %I VALUES (%s)', t, v); END$$;
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO fired VALUES (NEW.v); RETURN NEW; END';
SQL
    $c->wait_catchup;
    return;
}

# Subscribes pg1 to a new server, and returns that.
sub create_publisher
{
    my ($c) = @_;
    return Subscription::create($c, 'CREATE TABLE subscribed (v bigint PRIMARY KEY)');
}

# Returns a daemon whose reads may use replicas of any lag, so that only the consistency level protects them.
sub new_tanist
{
    my ($c, %settings) = @_;
    my $t = Tanist->new(cluster => $c, program => "$build/tanist-test", settings => \%settings);
    # The checker tells a lost transaction from a failed read by its 40001.
    $t->set(failover => lost_transaction => 'error');
    return $t->set(tanist => log_level => 'info')->set(routing => max_lag => 0, max_lag_bytes => 0);
}

# Returns the processes of pg1 that send WAL to a tanist.
sub stream_pids
{
    my ($c) = @_;
    return split ' ', streams($c, 'pg1', q(CASE state WHEN 'streaming' THEN pid END));
}

sub _insert { my ($table) = @_; return "INSERT INTO $table VALUES (@)" }
sub _insert_both { my ($first, $second) = @_; return 'WITH w AS (' . _insert($first) . " RETURNING v) INSERT INTO $second TABLE w" }

# The plain writes after DDL are those that an outdated table map would miss.
sub _after { my ($ddl, $table) = @_; return ("$ddl; " . _insert($table), (_insert($table)) x 2) }

sub _unflushed { my ($table) = @_; return 'SET LOCAL synchronous_commit = off; ' . _insert($table) }

my $swap = 'ALTER TABLE swapped RENAME TO away; ALTER TABLE spare RENAME TO swapped; ALTER TABLE away RENAME TO spare';
my $trigger = 'CREATE TRIGGER fire AFTER INSERT ON source FOR EACH ROW EXECUTE FUNCTION fire()';
# The update is HOT, because no index has the column then. The new index lacks the value that older snapshots see.
my $reindex = 'DROP INDEX CONCURRENTLY IF EXISTS by_value;; UPDATE reindexed SET v = @ WHERE id = 0;; CREATE INDEX CONCURRENTLY by_value ON reindexed (v)';

# The registers by their kind. Each has its writes in a thousand statements, their forms, what a read has after FROM, and its traits
# (registers.h). One commit changes both tables of a pair, so a session that reads either at random must never see the value fall.
my %registers = (
    'commits through tanist' => [
        [ 150, [ _insert('busy') ], ['busy'] ],
        [ 20, [ _insert_both(qw(twin_a twin_b)) ], [qw(twin_a twin_b)] ],
        [ 10, [ 'BEGIN; SAVEPOINT s; ' . _insert('saved') . '; RELEASE s; COMMIT' ], ['saved'] ],
        [ 10, [ _insert('parted'), _insert('part') ], [qw(parted part)] ],
        [ 10, [ _insert('seldom') ], ['seldom'] ],
        map { [ 0, ['SELECT'], ["quiet_$_"] ] } 1 .. 4 ],
    'direct commits' => [
        [ 40, [ _insert('direct_busy') ], ['direct_busy'], 'direct' ],
        [ 8, [ _insert_both(qw(direct_a direct_b)) ], [qw(direct_a direct_b)], 'direct' ],
        [ 8, [q(SELECT put('dynamic', @))], ['dynamic'], 'direct' ] ],
    'unflushed commits' => [
        [ 20, [ _unflushed('unflushed') ], ['unflushed'] ],
        [ 20, [ _unflushed('unflushed_direct') ], ['unflushed_direct'], 'direct' ] ],
    'a subscription'    => [ [ 20, [ _insert('subscribed') ], ['subscribed'], 'direct published' ] ],
    'rows valid since'  => [ [ 60, [ _insert('stamped') ],    ['stamped WHERE since <= now()'], 'timed' ] ],
    'rows valid until'  => [ [ 10, [ _insert('expiring') ],   ['expiring WHERE now() < expires'], 'timed' ] ],
    'index builds'      => [
        [ 2, [$reindex], ['reindexed WHERE v = (SELECT v FROM reindexed WHERE id = 0)'], 'ddl direct reindexed' ],
        ([ 0, ['SELECT'], ['quiet_1'], 'reporter' ]) x 2 ],
    'a direct TRUNCATE' => [
        [ 2, [ 'TRUNCATE reloaded; ' . _insert('reloaded') ], ['reloaded'], 'ddl direct reloaded' ],
        ([ 0, ['SELECT'], ['quiet_2'], 'reporter' ]) x 2 ],
    'DDL' => [
        [ 1, [ map { _after("CREATE OR REPLACE VIEW redefined AS TABLE $_", $_) } qw(behind_b behind_a) ], ['redefined'], 'ddl direct' ],
        [ 1, [ _after($swap, 'swapped') ], ['swapped'], 'ddl direct' ],
        [ 3, [ _after('TRUNCATE emptied', 'emptied') ], ['emptied'], 'ddl' ],
        [ 3, [ 'DROP TRIGGER IF EXISTS fire ON source; ' . _insert('fired'), _after($trigger, 'source') ], ['fired'], 'ddl' ] ]);

# The checker's rules (history.h), by its names.
my %RULES = (
    stale     => 'a read is stale',
    own       => 'a read misses a write of its session',
    back      => 'a session sees a value fall',
    across    => 'a session goes back in time from one table to another',
    alien     => 'a read has a value that nobody wrote',
    overtaken => 'a table is emptied between two reads of a transaction',
    aborted   => 'a read gets a needless 40001');

# Each run stores its values above those of the earlier ones, so no table needs to be emptied.
my $base = 0;

# Adds a client and returns its line for the checker. Clients take the tanists in turn, and every third has level `global`.
sub _add_client
{
    my ($self, $kind, $register) = @_;
    my ($permille, $writes, $relations, $traits) = @$register;
    my ($c, $tanists, $id) = (@$self{qw(cluster tanists)}, scalar @{ $self->{clients} });
    my $client = { name => "client$id", kind => $kind, relation => $relations->[0], cycle => $permille ? @$writes + 0 : 0, via => 0 };
    $traits //= '';
    $permille *= $self->{ddl} if $kind eq 'DDL';
    $client->{rebuilt} = $traits =~ /reindexed|reloaded/;
    $client->{awaited} = $self->{await} && $permille && $kind ne 'DDL' && !($traits =~ /timed|reindexed/ && $self->{unequal_clocks});

    my $conninfo = sub { my (%where) = @_; $tanists->[0]->conninfo('app', %where, application_name => $client->{name}) };
    my @places = $conninfo->(host => join(',', map { '127.0.0.1' } $c->nodes), port => join(',', map { $_->port } $c->nodes), target_session_attrs => 'read-write');
    unshift @places, $conninfo->(port => $self->{publisher}->node('pg1')->port) if $traits =~ /published/;
    if ($traits !~ /direct/) {
        $client->{via} = $tanists->[ $id % @$tanists ];
        @places = $conninfo->(port => $client->{via}->port, options => $id % 3 == 2 ? '-c tanist.consistency=global' : undef);
    }
    push @{ $self->{clients} }, $client;
    return join "\t", $permille, join('|', map { s/@/@ + $base/r } @$writes),
        join('|', map { "SELECT greatest(max(v) - $base, 0), here() FROM $_" } @$relations),
        join(' ', 'varied', $traits, $client->{awaited} ? 'awaited' : ()), @places;
}

# Options:
#   cluster, tanists  The clients of a tanist that does not run yet wait for it.
#   reads             There are at least so many.
#   primary           It names the primary at the end (pg1).
#   until_stale       The run ends at the first stale read.
#   await             The run goes on until replicas have served reads of each written register.
#   unequal_clocks    Reads that use the time need not run on replicas, nor need reports at REPEATABLE READ, which may use it later.
# Commits through tanist and direct ones are in every run. These add other kinds of register:
#   unflushed         Commits with synchronous_commit = off, which a failover may lose.
#   publisher         A subscription to this result of create_publisher.
#   timed             Reads that compare now() with a time that the primary has stored.
#   indexes           Concurrent index builds, with reports at REPEATABLE READ across them.
#   reloads           A direct TRUNCATE, with READ ONLY transactions across it.
#   ddl               Other DDL, at this multiple of its rate.
sub start
{
    my ($class, %o) = @_;
    my $self = bless { primary => 'pg1', reads => 0, %o, clients => [], dir => PostgreSQL::Test::Utils::tempdir_short() }, $class;
    $base += 100_000_000;
    my @kinds = (
        'commits through tanist', 'direct commits',
        $o{ddl}       ? 'DDL'                                    : (),
        $o{unflushed} ? 'unflushed commits'                      : (),
        $o{publisher} ? 'a subscription'                         : (),
        $o{timed}     ? ('rows valid since', 'rows valid until') : (),
        $o{indexes}   ? 'index builds'                           : (),
        $o{reloads}   ? 'a direct TRUNCATE'                      : ());
    for my $kind (@kinds) {
        append_to_file("$self->{dir}/registers", $self->_add_client($kind, $_) . "\n") for @{ $registers{$kind} };
    }
    $self->{replica_reads} = int($self->{reads} / 5);
    $self->{seconds} = $o{until_stale} ? $TestEnv::timeout : int($TestEnv::test_max / 4);
    my %args = (
        conninfo => $o{tanists}[0]->conninfo, registers => "$self->{dir}/registers", held => 1, seconds => $self->{seconds},
        reads => int $self->{reads}, 'replica-reads' => $self->{replica_reads}, primary => $o{cluster}->node($self->{primary})->port,
        'list-wrong' => 1, 'until-stale' => $o{until_stale} // 0);
    $self->{run} = IPC::Run::start([ qw(setpriv --pdeathsig KILL), "$build/consistency", map { ("--$_", $args{$_}) } sort keys %args ],
        '<', '/dev/null', '>', "$self->{dir}/out", '2>', "$self->{dir}/err");
    return $self;
}

sub has_ended { my ($self) = @_; return -s "$self->{dir}/out" }

# Waits until each writer that can connect has used all of its forms once more.
sub wait_writes
{
    my ($self) = @_;
    my $primary = $self->{cluster}->primary;
    my $w = Wire->connect(host => $primary->host, port => $primary->port, user => 'postgres', database => 'app');
    my $value = sub { $w->value("SELECT greatest(max(v), $base) FROM $_[0]{relation}") };
    for my $goal (map { [ $_, $value->($_) + $_->{cycle} ] } grep { !$_->{via} || $_->{via}->pid } @{ $self->{clients} }) {
        poll_until(sub { $value->($goal->[0]) >= $goal->[1] }, $self->{seconds});
    }
    $w->terminate;
    return;
}

# Waits for the checker's end. Returns its figures, with a list in `wrong_reads`.
sub result
{
    my ($self) = @_;
    $self->{run}->finish or die 'the checker has failed: ' . slurp_file("$self->{dir}/err") . "\n";
    my $out = slurp_file("$self->{dir}/out");
    my %r = $out =~ /^(\w+)=(\S+)$/mg;
    note(join ' ', map { "$_=$r{$_}" } sort keys %r);
    $r{wrong_reads} = [];
    while ($out =~ /^wrong (\w+) (\d+) (\d+) (\d+) (\d+) (\d+) (\d+)$/mg) {
        push @{ $r{wrong_reads} },
            { rule => $1, reader => $self->{clients}[$2], writer => $self->{clients}[$3], port => $4, value => $5, from => $6, to => $7 };
    }
    while ($out =~ /^register (\d+) (\d+) (\d+) (\d+)$/mg) {
        @{ $self->{clients}[$1] }{qw(confirmed reads_on_replicas reports_across)} = ($2, $3, $4);
    }
    return \%r;
}

# Asserts that the registers of this kind were written and read as planned, and that no read of them is wrong.
sub _check_kind
{
    my ($self, $kind, @wrong) = @_;
    my @writers = grep { $_->{kind} eq $kind && $_->{cycle} } @{ $self->{clients} };
    my $each_has = sub { my ($count, $what, @clients) = @_; ok(!(grep { !$_->{$count} } @clients), "$kind: " . join(' + ', map { $_->{$count} } @clients) . " $what") if @clients };
    $each_has->(confirmed         => 'writes',                         @writers);
    $each_has->(reads_on_replicas => 'reads on replicas',              grep { $_->{awaited} } @writers);
    $each_has->(reports_across    => 'reports on replicas span those', grep { $_->{awaited} && $_->{rebuilt} } @writers);

    my %counts;
    $counts{ $_->{rule} }++ for @wrong;
    return if is(join('; ', map { "$RULES{$_} ($counts{$_} times)" } sort keys %counts), '', "$kind: no read is wrong");
    diag("$_->{rule}: $_->{reader}{name} of $_->{reader}{via}{name} read $_->{value} in $_->{writer}{relation} on port $_->{port} from $_->{from} to $_->{to} us")
        for splice @wrong, 0, 5;
    return;
}

# Lets the clients finish, and judges their history in one subtest. Option former_primary: a node whose reads do not count as those of a
# replica. Any transaction may have got 40001 when it lost that node.
sub check
{
    my ($self, $name, %o) = @_;
    $self->wait_writes;
    $self->{run}->signal('USR1');
    my $r = $self->result;
    my @wrong = grep { $_->{rule} ne 'aborted' || !$o{former_primary} } @{ $r->{wrong_reads} };
    my $on_primaries = sum0(map { $r->{ 'reads_on_' . $self->{cluster}->node($_)->port } // 0 } $self->{primary}, $o{former_primary} // ());
    note(sprintf '%s: %d reads, at least %d %% on replicas', $name, $r->{reads}, 100 - 100 * $on_primaries / $r->{reads});
    return if subtest $name => sub {
        for my $kind (uniq map { $_->{kind} } @{ $self->{clients} }) {
            $self->_check_kind($kind, grep { $_->{writer}{kind} eq $kind } @wrong);
        }
        is($r->{read_errors}, 0, 'no read fails');
        cmp_ok($r->{reads} + $r->{reads_aborted}, '>=', int $self->{reads}, 'all reads are done');
        cmp_ok($r->{replica_reads}, '>=', $self->{replica_reads}, 'replicas serve reads');
    };
    diag(grep { /^(?:aborted|read|write):/ } split /^/, slurp_file("$self->{dir}/err"));
    return;
}

1;
