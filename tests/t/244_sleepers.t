# Backends that only wait fill a pool, but keep out neither the client that would release them, nor reads, nor new logins.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE jobs (id int);
CREATE TABLE notes AS SELECT 7 AS a;
GRANT ALL ON jobs, notes TO app, other;
CREATE FUNCTION await_job(seconds float) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    FOR i IN 1 .. seconds * 4 LOOP
        IF EXISTS (SELECT FROM jobs FOR SHARE) THEN RETURN true; END IF;
        PERFORM pg_sleep(0.25);
    END LOOP;
    RETURN false;
END $$;
SQL
my $t = Tanist->new(cluster => $c);
$t->start;
$t->wait_current;

sub begin_all { my ($sql, @clients) = @_; $_->send_message('Q', Wire::cstr($sql)) for @clients; return }
sub waiting_in { my ($event) = @_; return $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE wait_event = '$event'") }
sub backends { return $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'") }

my @readers = map { $t->wire } 1 .. 8;

sub reads_pass
{
    my ($beside) = @_;
    local $Test::Builder::Level = $Test::Builder::Level + 1;
    my @got;
    for (1 .. 25) {
        begin_all('TABLE notes', @readers);
        push @got, map { $_->result->{rows}[0][0] // 'an error' } @readers;
    }
    is_deeply(\@got, [ (7) x 200 ], "reads pass $beside");
    is($t->wire('app', parameters => { work_mem => int(1000 + rand 9000) })->value('TABLE notes'), 7, 'so does a new session');
    return;
}

subtest 'long polls' => sub {
    my ($producer, @workers) = map { $t->wire } 0 .. 25;
    begin_all('SELECT await_job(600)', @workers);
    poll_until(sub { waiting_in('PgSleep') >= 18 });
    is($producer->query('INSERT INTO jobs VALUES (1)')->{error}, undef, 'the producer gets a connection');
    is(scalar(grep { $_->result->{rows}[0][0] eq 't' } @workers), 25, 'each worker has seen the job');
    like($t->find_event('pool.stuck', 0)->{line}, qr/only sleep/, 'the log says why the pool has grown');
    eventually_ok(sub { backends() <= 20 }, 'the pool shrinks');
    $producer->value('DELETE FROM jobs');
};

subtest 'short polls, whose queue moves' => sub {
    my $worker = $t->wire;
    begin_all('SELECT await_job(3)', my @workers = map { $t->wire } 1 .. 300);
    is($worker->query('INSERT INTO jobs VALUES (1)')->{error}, undef, 'the producer does not run into query_wait_timeout');
    is(scalar(grep { $_->result->{error} } @workers), 0, 'nor does a worker');
    $worker->value('DELETE FROM jobs');
};

for my $limit (-1, 30) {
    subtest "commits that wait for a replica, with CONNECTION LIMIT $limit" => sub {
        $c->sql('pg1', "ALTER ROLE app CONNECTION LIMIT $limit");
        eventually_ok(sub { backends() <= 20 }, 'the pool has its size');
        my @writers = map { $t->wire } 1 .. 150;
        $c->sql('pg1', $_) for q(ALTER SYSTEM SET synchronous_standby_names = 'absent'), 'SELECT pg_reload_conf()';
        poll_until(sub { $t->wire->value(q(SELECT current_setting('synchronous_standby_names'))) eq 'absent' });
        begin_all('INSERT INTO jobs VALUES (2)', @writers);
        poll_until(sub { waiting_in('SyncRep') >= 20 });
        reads_pass('a full pool');
        my $ceiling = $limit < 0 ? 60 : 25;
        eventually_ok(sub { waiting_in('SyncRep') >= $ceiling }, 'the pool grows as far as it may');
        reads_pass('that too');
        is($t->wire('app', user => 'other')->value('TABLE notes'), 7, 'another pool has room');
        is(scalar $t->events(qr/^(?:probe\.failed|node\.down)$/, 0), 0, 'so have the probes');
        $c->sql('pg1', $_) for 'ALTER SYSTEM RESET synchronous_standby_names', 'SELECT pg_reload_conf()';
        is(scalar(grep { $_->result->{error} } @writers), 0, 'all commits succeed in the end');
    };
}

$t->stop;
done_testing();
