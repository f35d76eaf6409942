# A statement for the primary, from a session that has read on a replica what the primary may not show yet.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use List::Util qw(any);
use Test::More;
use Wire;

my $c = TanistCluster->new(replicas => 1, conf => "autovacuum = off\nsynchronous_commit = local\n");
$c->sql('pg1', <<'SQL', 'app');
SET ROLE app;
CREATE TABLE quiet AS SELECT 0 AS i;
CREATE TABLE busy AS SELECT 0 AS i;
CREATE TABLE calls (i int);
CREATE FUNCTION same(i int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT i';
CREATE FUNCTION liar() RETURNS int LANGUAGE sql AS 'INSERT INTO calls VALUES (1) RETURNING i';
SQL
$c->wait_catchup;
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        'cluster prod' => { check_timeout => '1h' },
        failover       => { mode          => 'manual' },
        routing        => { max_lag => 'off', monotonic_wait => '1min', write_functions => 'same', read_functions => 'liar' },
    });
$t->start;
$t->wait_current;
my $console = $t->wire('tanist', user => 'tanist');
my $direct  = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'app');

sub configure { my (@setting) = @_; $t->set(routing => @setting)->write_conf; $console->value($_) for 'RELOAD', 'SHOW POOLS'; return }
sub standby_names { my ($names) = @_; $c->sql('pg1', $_) for "ALTER SYSTEM SET synchronous_standby_names = '$names'", 'SELECT pg_reload_conf()', 'CHECKPOINT'; return }
sub on_replica { my ($w) = @_; $w->value('TABLE quiet'); return $w->value('SHOW tanist.node') eq 'pg2' }

# Returns what the function returns, which runs while tanist learns no position of the primary.
sub without_positions
{
    my ($run) = @_;
    my @pids = map { @$_ } @{ $direct->query(q(SELECT pid FROM pg_stat_activity WHERE usename = 'tanist' AND datname = 'postgres'))->{rows} };
    TestEnv::suspend($_) for grep { kill 'STOP', $_ } @pids;
    my $result = $run->();
    kill 'CONT', @pids;
    return $result;
}

subtest 'a statement that becomes a read while it waits' => sub {
    my ($w, $writer) = ($t->wire, $t->wire);
    standby_names('nobody');
    $direct->send_message('Q', Wire::cstr('SET LOCAL synchronous_commit = on; UPDATE quiet SET i = 1'));
    poll_until(sub { $c->sql('pg2', 'TABLE quiet', 'app') == 1 });
    poll_until(sub { $w = $t->wire; on_replica($w) });
    $c->pause_replay('pg2');
    $writer->value('UPDATE busy SET i = 1');
    $w->send_message('Q', Wire::cstr('SELECT same(i) FROM busy'));
    poll_until(sub { any { ($_->{waits_for} // '') eq 'primary-behind' } $t->console('SHOW CLIENTS') });
    configure(write_functions => undef);
    standby_names('');
    $direct->result;
    is($w->result->{rows}[0][0], 1, 'sees the commits to its tables');
};

# The assertions below hold with any timing. They can only fail while the replica serves the quiet table.
configure(monotonic_wait => '50ms');

subtest 'a function that writes although read_functions lists it' => sub {
    my $w = $t->wire;
    on_replica($w);
    without_positions(sub { on_replica($w); $w->value('SELECT liar() FROM busy') });
    is($c->sql('pg1', 'SELECT count(*) FROM calls', 'app'), 1, 'runs once');
};

subtest 'a short freshness_wait' => sub {
    my $refuted = sub { (map { $_->{count} } grep { $_->{reason} eq 'unconfirmed read' } $t->console('SHOW ROUTES'))[0] // 0 };
    for my $wait (qw(off 1ms)) {
        configure(freshness_wait => $wait, consistency => 'global');
        my ($w, $before) = ($t->wire, $refuted->());
        is(without_positions(sub { $w->value('TABLE quiet') }), 1, "$wait: the read is answered");
        is($refuted->(), $before, "$wait: without a first run that is held for the position");
    }
};

$t->stop;
done_testing;
