# Runs the sessions of the drivers and their neighbours side by side, in one loop that tells the judge of every request and answer.
#
# An actor is a driver program with one connection. It works through a job, which is a list of the steps that Transactions.pm describes,
# and then asks its `plan` for the next. The steps of neighbours may also have the functions `before` and `after`.
package Stage;

use strict;
use warnings;
use Clocks;
use Judge;
use TestEnv qw($top deadline);
use Transactions qw($ROWS chance one_of weighted);
use Digest::MD5 qw(md5);
use IO::Select;
use IPC::Open2 qw(open2);
use List::Util qw(all max min sum0);
use PostgreSQL::Test::Utils ();
use Time::HiRes qw(time);
use Unequal;
use Wire;

our @DRIVERS = qw(jdbc py-psycopg3 py-asyncpg);

my $folder = "$top/tests/neighbours";
my $jar    = '/usr/share/java/postgresql.jar';

# A stage ends early with this many errors and waits, because each can take as long as client_hold, or with so many faults of any kind.
my ($ENOUGH_SLOW_FAULTS, $ENOUGH_FAULTS) = (5, 100);

# The clocks of the replicas in a stage with unequal ones, in turns. A row expires a day after its last commit.
my @OFFSETS = ({ pg2 => -0.3, pg3 => 2 * 86_400 }, { pg2 => 2 * 86_400, pg3 => -0.005 });

# After this time the tanists are asked what a request waits for.
my $SLOW_SECONDS = 0.2;

sub drivers_are_installed
{
    return -e $jar && system('{ command -v javac && /usr/bin/python3 -c "import asyncpg, psycopg"; } >/dev/null 2>&1') == 0;
}

sub _start_actor
{
    my ($self, $name, $driver) = @_;
    my @command = $driver eq 'jdbc'
        ? (qw(java -Xmx64m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Duser.timezone=UTC -cp), "$jar:$self->{classes}", 'Session')
        : ('/usr/bin/python3', "$folder/$driver.py");
    # Without a session of its own a driver gets little CPU beside busy servers (see TestEnv::own_session).
    my $pid = open2(my $from, my $to, qw(setsid setpriv --pdeathsig KILL), @command);
    return { name => $name, driver => $driver, pid => $pid, from => $from, to => $to };
}

# Options: cluster, judge, seed, publisher (of the book `subscribed`).
sub new
{
    my ($class, %o) = @_;
    my $self = bless { %o, classes => PostgreSQL::Test::Utils::tempdir_short(), stages => 0, asked_at => 0, columns => {} }, $class;
    PostgreSQL::Test::Utils::system_or_bail('javac', '-d', $self->{classes}, '-cp', $jar, "$folder/jdbc.java");
    for my $row (0 .. 2 * @DRIVERS - 1) {
        my $driver = $DRIVERS[ $row % @DRIVERS ];
        push @{ $self->{sessions} }, { %{ $self->_start_actor("$driver-$row", $driver) }, row => $row };
    }
    $self->{neighbours}{$_} = $self->_start_actor($_, 'py-psycopg3') for qw(writer direct-writer subscriber vacuum migration indexer loader);
    my $node = $o{publisher}->node('pg1');
    $self->{publishing} = Wire->connect(host => $node->host, port => $node->port, user => 'postgres', database => 'app');
    return $self;
}

sub finish
{
    my ($self) = @_;
    my @actors = (@{ $self->{sessions} }, values %{ $self->{neighbours} });
    close $_->{to} for @actors;
    waitpid $_->{pid}, 0 for @actors;
    $self->{publishing}->terminate;
    return;
}

# ---- Jobs ----

sub _sql { my ($sql, %more) = @_; return { request => [ 'all', $sql ], %more } }

sub _connect
{
    my ($actor, $port, $user) = @_;
    return { request => [ 'connect', $port, $user, "$user-secret", $actor->{name} ], before => sub { $actor->{port} = $port } };
}

# The first job of a stage, and the job after an error.
sub _login_job
{
    my ($self, $actor) = @_;
    my @steps = _connect($actor, $actor->{port}, $actor->{user});
    push @steps, _sql("UPDATE own SET v = 0 WHERE id = $actor->{row}") if defined $actor->{row};
    return { steps => \@steps, own => 0, is_login => 1 };
}

sub _long_export { my ($self) = @_; return (grep { $_->{job} && $_->{job}{is_long} } @{ $self->{sessions} })[0] }

# Beside the loader, one export after the other is long, until TRUNCATE has met one.
sub _transaction_job
{
    my ($self, $session) = @_;
    my ($stage, $judge) = @$self{qw(stage judge)};
    my $is_long = $stage->{reloads} && !$judge->met->{'TRUNCATE after the first second of a READ ONLY transaction'} && !$self->_long_export;
    my $job = Transactions::generate(%$session{qw(user own)}, session => $session->{row}, newest => $judge->newest,
        %$stage{qw(unusual short lone replica_reads report_ms indexes reloads clocks)}, export_seconds => $is_long ? $Judge::LOCKS_AFTER + 0.5 : undef);
    return { %$job, replica_reads => $stage->{replica_reads}, is_long => $is_long };
}

# Returns the two statements that store a value in the rows of commit n.
sub _updates
{
    my ($book, $n, $value) = @_;
    return map { sprintf q(UPDATE %s SET v = %d, since = now(), expires = now() + '1 day' WHERE id = %d), "${book}_$_", $value, $n % $ROWS } qw(debit credit);
}

# Returns the hooks of the step that commits.
sub _commit_hooks
{
    my ($judge, $book, $n, $kind) = @_;
    return (before => sub { $judge->commit_sent($book, $n, $kind) }, after => sub { $judge->commit_acknowledged($book, $n) });
}

# The commits of a book come one after the other. A failed one is repeated with the same number, which changes nothing if it had succeeded.
sub _write_job
{
    my ($self, $writer) = @_;
    my ($judge, $is_direct) = ($self->{judge}, $writer->{port} == $self->{primary_port});
    my $book = weighted(83 => 'busy', 12 => 'slow', 2 => 'calm', 3 => 'wide', $is_direct ? 40 : 0 => 'imported');
    my @steps = ({ pause => rand 0.05 });
    return { steps => \@steps } if grep { $_->{job} && ($_->{job}{book} // '') eq $book } values %{ $self->{neighbours} };

    my $n = $judge->newest->{$book} + 1;
    my ($aborts, $is_unflushed) = (chance(10), $is_direct && chance(15));
    my %commit = _commit_hooks($judge, $book, $n, $is_unflushed ? 'an unflushed commit' : $is_direct ? 'a direct commit' : 'a commit through tanist');
    my @updates = _updates($book, $n, $aborts ? -1 : $n);
    if (!$aborts && !$is_unflushed && chance(50)) {
        push @steps, _sql("WITH debit AS ($updates[0]) $updates[1]", %commit);
    } else {
        push @steps, _sql('BEGIN'), $is_unflushed ? _sql('SET LOCAL synchronous_commit = off') : (), (map { _sql($_) } @updates),
            { pause => rand 0.005 }, $aborts ? _sql('ROLLBACK') : _sql('COMMIT', %commit);
    }
    return { steps => \@steps, book => $book };
}

# Commits on the publisher. That counts as acknowledged when the primary shows it.
sub _subscription_job
{
    my ($self) = @_;
    my $n = $self->{judge}->newest->{subscribed} + 1;
    my %commit = _commit_hooks($self->{judge}, subscribed => $n, 'a commit of the subscription');
    my $publish = sub { $commit{before}->(); $self->{publishing}->value(join ';', _updates(subscribed => $n, $n)) };
    my $await = "DO 'BEGIN WHILE NOT EXISTS (SELECT FROM subscribed_credit WHERE v = $n) LOOP PERFORM pg_sleep(0.001); END LOOP; END'";
    return { steps => [ { pause => rand 0.3 }, _sql($await, %commit, before => $publish) ] };
}

# The update is HOT, because no index has the column then.
sub _index_job
{
    my ($self) = @_;
    my ($judge, $table) = ($self->{judge}, 'indexed_debit');
    my $n = $judge->newest->{indexed} + 1;
    my @updates = _updates(indexed => $n, $n);
    return { steps => [
        { pause => rand 1.5 },
        _sql('DROP INDEX CONCURRENTLY IF EXISTS by_value', before => sub { $judge->change_begins($table, 'an index build') }),
        _sql("WITH debit AS ($updates[0]) $updates[1]", _commit_hooks($judge, indexed => $n, 'a direct commit')),
        _sql("CREATE INDEX CONCURRENTLY by_value ON $table (v)", after => sub { $judge->change_ended($table) }) ] };
}

# Returns the steps of a transaction that locks the table by this DDL, and then does the other steps.
sub _ddl_steps
{
    my ($self, $actor, $table, $ddl, @more) = @_;
    my ($judge, $commits) = ($self->{judge}, chance(90));
    my $empties = $commits && $ddl =~ /^TRUNCATE/;
    my %lock = (
        before => sub { $judge->change_begins($table, 'TRUNCATE', @{ $self->{sessions} }) if $empties },
        after  => sub { my ($step) = @_; $judge->table_locked($actor, $step, $table, @{ $self->{sessions} }) });
    return (_sql('BEGIN'), _sql($ddl, %lock), @more, _sql($commits ? 'COMMIT' : 'ROLLBACK', after => sub { $judge->change_ended($table) if $empties }));
}

# The loader leaves a long export alone until that must have its locks.
sub _reload_job
{
    my ($self, $loader) = @_;
    my $long = $self->_long_export;
    return { steps => [ { pause => 0.05 } ] } if $long && time < ($long->{locked_at}{stock} // time) + $Judge::LOCKS_AFTER;
    my $port = $long || chance(70) ? $self->{primary_port} : one_of(@{ $self->{stage}{ports} });
    my $fill = _sql(sprintf 'INSERT INTO stock SELECT %d FROM generate_series(1, 100)', rand 1e9);
    return { steps => [ _connect($loader, $port, 'app'), $self->_ddl_steps($loader, stock => 'TRUNCATE stock', $fill), { pause => rand 1 } ] };
}

sub _some_table { return (chance(10) ? 'wide' : one_of(qw(busy slow calm))) . '_' . one_of(qw(debit credit)) }

sub _vacuum_job
{
    return { steps => [ { pause => rand 0.3 }, _sql(one_of('VACUUM', 'VACUUM', 'VACUUM (FREEZE)') . ' ' . (chance(15) ? 'own' : _some_table())) ] };
}

# One migration runs at a time and locks one table, so that one server has no deadlock. None rewrites a table with rows, which an older snapshot
# would then see empty. Dropped columns count towards the limit of 1600.
sub _migration_job
{
    my ($self, $migration) = @_;
    my $table = $self->{stage}{short} ? one_of(qw(busy_debit busy_credit)) : _some_table();
    my $change = one_of(
        $self->{columns}{$table}++ < 1000 ? 'DROP COLUMN IF EXISTS note, ADD note text' : (),
        'DROP CONSTRAINT IF EXISTS known, ADD CONSTRAINT known CHECK (id >= 0)',
        'ALTER v SET DEFAULT ' . int rand 100);
    my $ddl = "ALTER TABLE $table $change";
    $ddl = 'TRUNCATE ' . ($table = one_of(qw(banned slow_debit_old slow_credit_old wide_debit_p200))) if !$self->{stage}{short} && chance(40);
    my $port = chance(30) ? $self->{primary_port} : one_of(@{ $self->{stage}{ports} });
    return { steps => [ _connect($migration, $port, 'app'), { pause => rand 0.6 }, $self->_ddl_steps($migration, $table, $ddl, { pause => rand 0.1 }) ] };
}

sub _lag_job
{
    my ($self) = @_;
    my ($milliseconds, $replica) = (one_of(0, 5, 30, 100, 300), one_of(qw(pg2 pg3)));
    return { steps => [ { pause => rand 0.4, before => sub { $self->{cluster}->delay_replay($milliseconds, $replica) } } ] };
}

sub _defaults_job
{
    my ($self) = @_;
    return { steps => [ { pause => rand 1, before => sub { $self->{unequal}->alter_role($self->{stage}{user}) } } ] };
}

# ---- The loop ----

# The seed, the stage, the actor and a count decide each job. How the jobs interleave is up to the machine.
sub _next_job
{
    my ($self, $actor) = @_;
    my $name = "seed $self->{seed}, stage $self->{stages}, job " . $actor->{jobs}++;
    srand unpack 'N', md5("$name, $actor->{name}");
    my $job = delete $actor->{needs_login} ? $self->_login_job($actor) : $actor->{plan}->($self, $actor);
    return { %$job, name => $name, story => [] };
}

# Sends the actor's next request, unless it waits for an answer or pauses.
sub _advance
{
    my ($self, $actor, $is_ending) = @_;
    while (!$actor->{step} && $actor->{due} <= time) {
        if (!$actor->{job}) {
            return if $is_ending;
            $actor->{job} = $self->_next_job($actor);
        }
        my $step = shift @{ $actor->{job}{steps} };
        if (!$step) {
            $self->{judge}->job_done($actor);
            $actor->{done}++ unless $actor->{job}{is_login};
            $actor->{own} = delete($actor->{job})->{own};
            next;
        }
        $step->{before}->() if $step->{before};
        if (defined $step->{pause}) {
            $actor->{due} = time + $step->{pause};
            next;
        }
        $self->{judge}->sending($actor, $actor->{step} = $step);
        print { $actor->{to} } join("\t", @{ $step->{request} }), "\n";
    }
    return;
}

# After an error the actor logs in again at once, which ends its transaction and frees its locks.
sub _receive
{
    my ($self, $actor) = @_;
    my $line = readline($actor->{from}) // die "$actor->{name} has ended at: @{ $actor->{step}{request} }\n";
    chomp $line;
    my $step = delete $actor->{step};
    if ($self->{judge}->answered($actor, $step, split /\t/, $line, -1)) {
        $step->{after}->($step) if $step->{after};
        return;
    }
    die "$actor->{name} cannot log in: $line\n" if $actor->{job}{is_login};
    $actor->{needs_login} = 1;
    $actor->{job} = $self->_next_job($actor);
    return;
}

# Tells the judge which of these requests wait inside of a tanist, and not on a server.
sub _ask_why_slow
{
    my ($self, @slow) = @_;
    return if !@slow || time < $self->{asked_at} + $SLOW_SECONDS / 2;
    my %waits_for = map { @$_{qw(application_name waits_for)} } grep { $_->{waits_for} } map { $_->console('SHOW CLIENTS') } @{ $self->{stage}{tanists} };
    $self->{judge}->seen_waiting($_->{step}, $waits_for{ $_->{name} }) for grep { $waits_for{ $_->{name} } } @slow;
    $self->{asked_at} = time;
    return;
}

sub _await_answers
{
    my ($self, @actors) = @_;
    my @waiting = grep { $_->{step} } @actors;
    if (grep { time - $_->{step}{sent_at} > $TestEnv::timeout } @waiting) {
        die join("\n", "no answer within $TestEnv::timeout s", map { ("$_->{name}, $_->{job}{name}:", @{ $_->{job}{story} }) } @waiting), "\n";
    }
    $self->_ask_why_slow(grep { time - $_->{step}{sent_at} > $SLOW_SECONDS } @waiting);
    my $seconds = max(0, min($SLOW_SECONDS, map { $_->{due} - time } grep { $_->{job} && !$_->{step} } @actors));
    my $select = IO::Select->new(map { [ $_->{from}, $_ ] } grep { $_->{from} } @actors);
    $self->_receive($_->[1]) for $select->can_read($seconds);
    return;
}

# Gives each actor of the stage its port, user and plan. Returns the neighbours.
sub _cast
{
    my ($self) = @_;
    my ($stage, $named) = @$self{qw(stage neighbours)};
    my @ports = @{ $stage->{ports} };
    my $assign = sub {
        my ($actor, $plan, $port, $user) = @_;
        @$actor{qw(plan port user needs_login jobs done due)} = ($plan, $port, $user // 'app', defined $port, 0, 0, 0);
        return $actor;
    };
    $assign->($_, \&_transaction_job, $ports[ $_->{row} % @ports ], $stage->{user}) for @{ $self->{sessions} };
    return (
        $assign->($named->{writer},          \&_write_job,  $ports[ $self->{stages} % @ports ]),
        $assign->($named->{'direct-writer'}, \&_write_job,  $self->{primary_port}),
        $assign->($named->{vacuum},          \&_vacuum_job, $self->{primary_port}),
        $assign->($named->{subscriber},      \&_subscription_job, $self->{primary_port}),
        $stage->{indexes}    ? $assign->($named->{indexer}, \&_index_job, $self->{primary_port}) : (),
        $stage->{reloads}    ? $assign->($named->{loader},  \&_reload_job) : (),
        $stage->{migrations} ? $assign->($named->{migration}, \&_migration_job) : (),
        $stage->{unequal}    ? $assign->({ name => 'roles' }, \&_defaults_job)  : (),
        $stage->{lag}        ? $assign->({ name => 'lag' },   \&_lag_job)       : ());
}

# Restarts the replicas with these clocks.
sub _set_clocks
{
    my ($self, %seconds) = @_;
    Clocks::set_offsets($self->{cluster}, %seconds);
    Clocks::wait_readable(@{ $self->{stage}{tanists} });
    $self->{judge}->set_offsets(map { $self->{cluster}->node($_)->port => $seconds{$_} } grep { $seconds{$_} } keys %seconds);
    return;
}

sub _has_enough_faults
{
    my ($self) = @_;
    my @faults = $self->{judge}->faults;
    return @faults >= $ENOUGH_FAULTS || (grep { $_->{kind} =~ /error|wait/ } @faults) >= $ENOUGH_SLOW_FAULTS;
}

# Runs at least that many transactions, and goes on until every actor has done a few jobs. Returns the number of transactions.
#
# Options: transactions; tanists (without any, everybody connects to the primary); user; migrations, indexes, reloads and lag
# (true adds these neighbours); unusual, short, lone and report_ms (see Transactions.pm); replica_reads (the user has transaction_reads = replica);
# enough (a function that ends the stage early by returning true); unequal (a replica has another time zone, and the defaults of the user
# change); clocks (one replica's is behind, and the other's ahead); awaits (how often the judge must have met each situation before the end).
sub run
{
    my ($self, %stage) = @_;
    my ($c, $judge) = @$self{qw(cluster judge)};
    @$self{qw(stage primary_port)} = (\%stage, $c->node('pg1')->port);
    $stage{ports} = [ @{ $stage{tanists} } ? map { $_->port } @{ $stage{tanists} } : $self->{primary_port} ];
    $self->{stages}++;

    # While a database has an unlogged table, no REPEATABLE READ transaction begins on a replica.
    my $through = sub {
        my $w = Wire->connect(host => '127.0.0.1', port => $stage{ports}[0], database => 'app', user => 'app', password => 'app-secret');
        $w->value($_[0]);
        $w->terminate;
    };
    $through->('CREATE UNLOGGED TABLE cache AS SELECT 7 AS v; GRANT SELECT ON cache TO other') if $stage{unusual};

    $self->{unequal} = $stage{unequal} && Unequal->new(cluster => $c, tanists => $stage{tanists}, seed => $self->{seed} + int($self->{stages} / 3), names => ['TimeZone']);
    $self->_set_clocks(%{ $OFFSETS[ $self->{clock_stages}++ % @OFFSETS ] }) if $stage{clocks};
    %{ $judge->met } = ();
    my @actors = (@{ $self->{sessions} }, $self->_cast);
    my ($awaits, $patience) = ($stage{awaits} // {}, deadline());
    my $has_met_all = sub { !$patience->() || all { ($judge->met->{$_} // 0) >= $awaits->{$_} } keys %$awaits };
    my ($is_ending, $transactions);
    while (1) {
        $self->_advance($_, $is_ending) for @actors;
        $transactions = sum0(map { $_->{done} } @{ $self->{sessions} });
        last unless grep { $_->{job} } @actors;
        $is_ending ||= $self->_has_enough_faults || ($stage{enough} && $stage{enough}->())
            || ($transactions >= $stage{transactions} && $has_met_all->() && all { $_->{done} >= 3 } @actors);
        $self->_await_answers(@actors);
    }

    $through->('DROP TABLE cache')    if $stage{unusual};
    $self->{unequal}->finish         if $stage{unequal};
    $c->delay_replay(0, qw(pg2 pg3)) if $stage{lag};
    $self->_set_clocks(pg2 => 0, pg3 => 0) if $stage{clocks};
    $c->wait_catchup;
    return $transactions;
}

1;
