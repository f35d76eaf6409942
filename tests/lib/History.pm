# Runs the consistency checker (tests/consistency) through several tanists and beside direct writers.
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
use Tanist;
use TestEnv qw($build poll_until);
use WalStream qw(streams);
use IPC::Run ();
use List::Util qw(sum0);
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Test::More;

sub create_tables
{
    my ($c) = @_;
    $c->sql('pg1', <<'SQL', 'app');
SET ROLE app;
CREATE FUNCTION here() RETURNS int STABLE LANGUAGE sql AS 'SELECT inet_server_port()';
SELECT format('CREATE TABLE %s (v bigint PRIMARY KEY)', unnest('{busy, seldom, twin_a, twin_b, saved, dynamic, quiet_1, quiet_2, quiet_3,
    quiet_4, direct_busy, direct_a, direct_b, behind_a, behind_b, emptied, swapped, spare, source, fired}'::text[])) \gexec
CREATE TABLE parted (v bigint PRIMARY KEY) PARTITION BY RANGE (v);
CREATE TABLE part PARTITION OF parted DEFAULT;
CREATE VIEW redefined AS TABLE behind_a;
CREATE FUNCTION put(t text, v bigint) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE format('INSERT INTO %I VALUES (%s)', t, v); END$$;
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO fired VALUES (NEW.v); RETURN NEW; END';
SQL
    $c->wait_catchup;
    return;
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

# A register has its writes in a thousand statements, their forms, the relations that show its value, and its traits. One commit
# changes both tables of a pair, so a session that reads either at random must never see the value fall.
my @plain = (
    [ 150, [ _insert('busy') ], ['busy'] ],
    [ 20, [ _insert_both(qw(twin_a twin_b)) ], [qw(twin_a twin_b)] ],
    [ 10, [ 'BEGIN; SAVEPOINT s; ' . _insert('saved') . '; RELEASE s; COMMIT' ], ['saved'] ],
    [ 10, [ _insert('parted'), _insert('part') ], [qw(parted part)] ],
    [ 10, [ _insert('seldom') ], ['seldom'] ],
    map { [ 0, ['SELECT'], ["quiet_$_"] ] } 1 .. 4);
my @direct = (
    [ 40, [ _insert('direct_busy') ], ['direct_busy'], 'direct' ],
    [ 8, [ _insert_both(qw(direct_a direct_b)) ], [qw(direct_a direct_b)], 'direct' ],
    [ 8, [q(SELECT put('dynamic', @))], ['dynamic'], 'direct' ]);
my $swap = 'ALTER TABLE swapped RENAME TO away; ALTER TABLE spare RENAME TO swapped; ALTER TABLE away RENAME TO spare';
my $trigger = 'CREATE TRIGGER fire AFTER INSERT ON source FOR EACH ROW EXECUTE FUNCTION fire()';
my @ddl = (
    [ 1, [ map { _after("CREATE OR REPLACE VIEW redefined AS TABLE $_", $_) } qw(behind_b behind_a) ], ['redefined'], 'ddl direct' ],
    [ 1, [ _after($swap, 'swapped') ], ['swapped'], 'ddl direct' ],
    [ 3, [ _after('TRUNCATE emptied', 'emptied') ], ['emptied'], 'ddl' ],
    [ 3, [ 'DROP TRIGGER IF EXISTS fire ON source; ' . _insert('fired'), _after($trigger, 'source') ], ['fired'], 'ddl' ]);

# Each run stores its values above those of the earlier ones, so no table needs to be emptied.
my $base = 0;

# Adds a client and returns its line for the checker. Clients take the tanists in turn, and every third has level `global`.
sub _add_client
{
    my ($self, $permille, $writes, $relations, $traits) = @_;
    my ($c, $tanists, $id) = (@$self{qw(cluster tanists)}, scalar @{ $self->{clients} });
    my $client = { name => "client$id", relation => $relations->[0], cycle => $permille ? @$writes + 0 : 0, via => 0 };
    my %where;
    $traits //= '';
    if ($traits =~ /direct/) {
        %where = (host => join(',', map { '127.0.0.1' } $c->nodes), port => join(',', map { $_->port } $c->nodes), target_session_attrs => 'read-write');
    } else {
        @$client{qw(via global)} = ($tanists->[ $id % @$tanists ], $id % 3 == 2);
        %where = (port => $client->{via}->port, options => $client->{global} ? '-c tanist.consistency=global' : undef);
    }
    push @{ $self->{clients} }, $client;
    return join "\t", $permille, join('|', map { s/@/@ + $base/r } @$writes),
        join('|', map { "SELECT greatest(max(v) - $base, 0), here() FROM $_" } @$relations),
        "varied $traits", $tanists->[0]->conninfo('app', %where, application_name => $client->{name});
}

# Options: cluster; tanists (the clients of one that does not run yet wait for it); reads (at least); direct (1) and ddl (0) add such
# writers, and ddl multiplies their rate; primary (pg1) names the primary at the end; until_stale ends the run at the first stale read.
sub start
{
    my ($class, %o) = @_;
    my $self = bless { primary => 'pg1', reads => 0, %o, clients => [], dir => PostgreSQL::Test::Utils::tempdir_short() }, $class;
    $base += 100_000_000;
    my @changed = map { [ $_->[0] * $o{ddl}, @$_[ 1 .. 3 ] ] } $o{ddl} ? @ddl : ();
    append_to_file("$self->{dir}/registers", $self->_add_client(@$_) . "\n") for @plain, @direct, @changed;
    $self->{replica_reads} = int($self->{reads} / 5);
    $self->{seconds} = $o{until_stale} ? $TestEnv::timeout : int($TestEnv::test_max / 4);
    my %args = (
        conninfo => $o{tanists}[0]->conninfo, registers => "$self->{dir}/registers", held => 1, seconds => $self->{seconds},
        reads => int $self->{reads}, 'replica-reads' => $self->{replica_reads}, primary => $o{cluster}->node($self->{primary})->port,
        'list-stale' => 1, 'until-stale' => $o{until_stale} // 0);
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

# Waits for the checker's end. Returns its figures, with the stale reads in `stale_reads`.
sub result
{
    my ($self) = @_;
    $self->{run}->finish or die 'the checker has failed: ' . slurp_file("$self->{dir}/err") . "\n";
    my $out = slurp_file("$self->{dir}/out");
    my %r = $out =~ /^(\w+)=(\S+)$/mg;
    note(join ' ', map { "$_=$r{$_}" } sort keys %r);
    $r{stale_reads} = [];
    while ($out =~ /^stale (\d+) (\d+) (\d+) (\d+) (\d+)$/mg) {
        push @{ $r{stale_reads} }, { reader => $self->{clients}[$1], writer => $self->{clients}[$2], port => $3, from => $4, to => $5 };
    }
    return \%r;
}

# Lets the clients finish, and judges their history in one subtest. Option former_primary: a node whose reads do not count as those of a replica.
sub check
{
    my ($self, $name, %o) = @_;
    $self->wait_writes;
    $self->{run}->signal('USR1');
    my $r = $self->result;
    my @stale = @{ $r->{stale_reads} };
    my $on_primaries = sum0(map { $r->{ 'reads_on_' . $self->{cluster}->node($_)->port } // 0 } $self->{primary}, $o{former_primary} // ());
    note(sprintf '%s: %d reads, at least %d %% on replicas', $name, $r->{reads}, 100 - 100 * $on_primaries / $r->{reads});
    return if subtest $name => sub {
        is(scalar @stale, 0, 'no read is stale');
        is($r->{own}, 0, 'no read misses a write of its session');
        is($r->{back}, 0, 'no session sees a value fall');
        is($r->{across}, 0, 'no session goes back in time from one table to another');
        is($r->{alien}, 0, 'every value was written');
        is($r->{read_errors}, 0, 'no read fails');
        cmp_ok($r->{reads} + $r->{reads_aborted}, '>=', int $self->{reads}, 'all reads are done');
        cmp_ok($r->{replica_reads}, '>=', $self->{replica_reads}, 'replicas serve reads');
    };
    diag("$_->{reader}{name} of $_->{reader}{via}{name} read $_->{writer}{relation} on port $_->{port} from $_->{from} to $_->{to} us") for splice @stale, 0, 10;
    diag(grep { /^(?:example|read|write):/ } split /^/, slurp_file("$self->{dir}/err"));
    return;
}

1;
