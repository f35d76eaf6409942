# At REPEATABLE READ, the answer of a gated read must equal that of the transaction's own backend. It does beside a standby that confirms
# late, a WAL stream that lags and commits without a flush. Each weaker rule (tests/switches/planted_faults.c) fails beside one of them.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw($build poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE TABLE big AS SELECT generate_series(1, 30000) AS a;
CREATE TABLE t AS SELECT generate_series(1, 3) AS id, 0 AS v;
GRANT ALL ON big, t TO app;
SQL
# Only a commit with remote_apply waits for pg3, which serves no reads.
$c->sql('pg1', "ALTER SYSTEM SET $_") for q(synchronous_standby_names = 'pg3'), 'synchronous_commit = local';
$c->sql('pg1', 'SELECT pg_reload_conf()');
my ($primary, $replica) = map { $c->node($_)->port } qw(pg1 pg2);
my %writers = map { $_ => Wire->connect(port => $primary, database => 'app', user => 'app', password => 'app-secret') } qw(local off remote_apply);
$writers{$_}->value("SET synchronous_commit = $_") for keys %writers;
my %row_of = (local => 1, off => 2, remote_apply => 3);

my $READ = 'SELECT here(), sum(v), (SELECT sum(a) FROM big) FROM t';
my ($t, $w, %count);

sub start
{
    my ($fault) = @_;
    # With one worker, the read has one history.
    $t = Tanist->new(cluster => $c, program => "$build/tanist-test", env => { TANIST_FAULT => $fault },
        settings => { tanist => { workers => 1 }, failover => { mode => 'follow' } });
    $t->start;
    $t->wait_current;
    $t->console('DRAIN pg3');
    $w = $t->wire;
    return;
}

sub send_write { my ($kind) = @_; return $writers{$kind}->send_message('Q', Wire::cstr("UPDATE t SET v = v + 1 WHERE id = $row_of{$kind}")) }
sub write_row { my ($kind) = @_; send_write($kind); return $writers{$kind}->result }
sub begin { $w->value($_) for 'ROLLBACK', 'BEGIN ISOLATION LEVEL REPEATABLE READ'; return }

# Returns true if the read was lent.
sub compare
{
    my ($port, $sum) = @{ $w->query($READ)->{rows}[0] };
    my $own = $w->value('SELECT /* tanist: primary */ sum(v) FROM t');
    $count{lent}++  if $port == $replica;
    $count{wrong}++ if $sum != $own;
    return $port == $replica;
}

# Runs the function while a process of the primary stands still.
sub while_stopped
{
    my ($condition, $function) = @_;
    my $pid = $c->sql('pg1', "SELECT pid FROM pg_stat_activity WHERE $condition");
    kill 'STOP', $pid or die "no process with $condition\n";
    my $ok = eval { $function->(); 1 };
    kill 'CONT', $pid;
    return $ok || die $@;
}

# Each begins in a transaction that has lent the read.
my %situations = (
    'no-a' => sub {
        while_stopped(q(application_name LIKE 'tanist-wal%'), sub {
            write_row('local');
            poll_until(sub { $c->sql('pg2', 'SELECT sum(v) FROM t', 'app') == $writers{local}->value('SELECT sum(v) FROM t') });
            compare();
        });
    },
    'flush' => sub {
        while_stopped(q(backend_type = 'walwriter'), sub { write_row('off'); begin(); compare() });
    },
    'flush-no-q' => sub {
        $c->pause_replay('pg3');
        send_write('remote_apply');
        poll_until(sub { $c->sql('pg2', 'SELECT sum(v) FROM t', 'app') > $writers{local}->value('SELECT sum(v) FROM t') });
        begin();
        compare();
        $c->resume_replay('pg3');
        $writers{remote_apply}->result;
    });

sub provoke
{
    my ($situation) = @_;
    write_row('local');
    poll_until(sub { begin(); compare() });
    %count = (wrong => 0);
    $situations{$situation}->();
    return $count{wrong};
}

for my $fault (sort keys %situations) {
    start($fault);
    ok(poll_until(sub { provoke($fault) }), "the rule '$fault' gives a wrong answer");
    $w->terminate;
    $t->stop;
}

start('none');
is(scalar(grep { provoke($_) } ($_) x 3), 0, "the gate gives none where '$_' does") for sort keys %situations;

$c->delay_replay(20, 'pg3');
%count = (lent => 0, wrong => 0);
srand 1;
my %busy;
poll_until(
    sub {
        for (1 .. 50) {
            my $kind = (sort keys %writers)[ rand 12 ];
            $writers{$kind}->result if $kind && $busy{$kind};
            my $writes_first = rand() < 0.5;
            $busy{$kind} = send_write($kind) if $kind && $writes_first;
            begin();
            $w->value('SELECT 1');
            $busy{$kind} = send_write($kind) if $kind && !$writes_first;
            compare();
        }
        return $count{lent} >= 200;
    });
is($count{wrong}, 0, "nor in $count{lent} lent reads beside all kinds of commits");
$w->terminate;
$t->stop;
done_testing;
