# What sessions may see, by level: many clients write rising numbers and read each other's, while replicas are delayed,
# paused, frozen and restarted, and the primary is changed and killed; tests/consistency judges the history.
#
# TANIST_CONSISTENCY_READS: reads for each level (make check-consistency: a million).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Pump qw(pump_if_running);
use TestEnv qw($build eventually_ok poll_until);
use IPC::Run ();
use Test::More;

my $reads = $ENV{TANIST_CONSISTENCY_READS} // 10_000;
my $checker = "$build/consistency";
plan skip_all => "$checker is not built" unless -x $checker;

my $c = TanistCluster->new(replicas => 3, conf => "max_standby_streaming_delay = 100ms\n");
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE reg (k int, v bigint);
CREATE INDEX ON reg (k, v);
CREATE FUNCTION here() RETURNS int STABLE LANGUAGE sql AS 'SELECT inet_server_port()';
CREATE FUNCTION bump(k int, v bigint) RETURNS bigint VOLATILE LANGUAGE sql AS 'INSERT INTO reg VALUES (k, v) RETURNING v';
CREATE PROCEDURE bump_proc(k int, v bigint) LANGUAGE plpgsql AS 'BEGIN INSERT INTO reg VALUES (k, v); END';
GRANT ALL ON reg TO app;
SQL
$c->wait_catchup;
my %port = map { $_ => $c->node($_)->port } $c->names;

my $t = Tanist->new(
    cluster  => $c,
    settings => {
        tanist  => { log_level => 'info' },
        routing => { max_lag   => '0', max_lag_bytes => '0' },
        'pool *' => { pool_size => 40 },
    });
$t->start;

# The catalog is known when reads are on replicas.
my $first = $t->wire;
eventually_ok(sub { $first->value('SELECT here() FROM reg WHERE k = 0 UNION ALL SELECT here()') != $port{pg1} }, 'reads are on replicas');
$first->terminate;

# ---- The checker ----

my $round = 0;

sub start_checker
{
    my (%o) = @_;
    my $run = { out => '', err => '' };
    # max(v) of what is there is where the values of this round begin; each round has a table of its own instead.
    $c->primary->safe_psql('app', 'TRUNCATE reg');
    $c->wait_catchup;
    my %args = (
        conninfo => $t->conninfo('app'), clients => 12, reads => $reads, writes => 5, seconds => $TestEnv::test_max / 4, %o);
    $run->{h} = IPC::Run::start([ $checker, map { ("--$_", $args{$_}) } sort keys %args ],
        '<', \undef, '>', \$run->{out}, '2>', \$run->{err});
    return $run;
}

sub running { my ($run) = @_; return pump_if_running($run->{h}) }

sub result
{
    my ($run) = @_;
    $run->{h}->finish;
    my %r = $run->{out} =~ /^(\w+)=(\S+)$/mg;
    note(join ' ', map { "$_=$r{$_}" } sort keys %r);
    diag($run->{err}) if $run->{err} =~ /example/ && ($run->{show} // 1);
    $r{replica_share} = 0;
    my $primary = $c->primary->port;
    my $all = 0;
    for my $p (map { /reads_on_(\d+)/ ? $1 : () } keys %r) {
        $all += $r{"reads_on_$p"};
        $r{replica_share} += $r{"reads_on_$p"} if $p != $primary;
    }
    $r{replica_share} /= $all || 1;
    return \%r;
}

# ---- What goes wrong meanwhile ----

# Until a replica whose replay is paused has received so many bytes more than it has replayed.
sub behind
{
    my ($name, $bytes, $run) = @_;
    poll_until(sub { !running($run) || $c->sql($name, "SELECT pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn() > $bytes") eq 't' });
}

# Until the primary has written so many more bytes of WAL.
sub written
{
    my ($bytes, $run) = @_;
    my $primary = $c->primary;
    my $lsn = $c->sql($primary, 'SELECT pg_current_wal_flush_lsn()');
    poll_until(sub { !running($run) || $c->sql($primary, "SELECT pg_current_wal_flush_lsn() - '$lsn' > $bytes") eq 't' });
}

sub caught_up
{
    my ($name, $run) = @_;
    my $lsn = $c->primary->safe_psql('postgres', 'SELECT pg_current_wal_flush_lsn()');
    poll_until(sub { !running($run) || $c->sql($name, "SELECT pg_last_wal_replay_lsn() >= '$lsn'") eq 't' });
}

sub set_delay
{
    my ($name, $delay) = @_;
    $c->sql($name, "ALTER SYSTEM SET recovery_min_apply_delay = '$delay'");
    $c->sql($name, 'SELECT pg_reload_conf()');
}

# One round of every kind of trouble on the replicas named.
sub trouble
{
    my ($run, @names) = @_;
    for my $name (@names) {
        last unless running($run);
        $c->pause_replay($name);
        behind($name, 2000, $run);
        $c->resume_replay($name);
        caught_up($name, $run);
        last unless running($run);
        set_delay($name, '40ms');
        written(20_000, $run);
        set_delay($name, 0);
        caught_up($name, $run);
        last unless running($run);
        $c->freeze($name);
        written(2000, $run);
        $c->thaw($name);
        caught_up($name, $run);
    }
}

sub crash
{
    my ($run, $name) = @_;
    return unless running($run);
    $c->pause_replay($name);
    behind($name, 1000, $run);
    $c->kill9($name);
    $c->start($name);
    caught_up($name, $run);
}

sub level
{
    my ($level, %more) = @_;
    $t->set(routing => consistency => $level, %more);
    is(($t->reload)[0], 0, "consistency = $level");
}

# ---- Eventual: the checker bites ----

level('eventual');
set_delay('pg3', '30ms');
my $run = start_checker(reads => 5000);
$run->{show} = 0;
my $r = result($run);
cmp_ok($r->{own} + $r->{back}, '>', 0, 'eventual: sessions miss their own writes or go back in time, and the checker sees it');
cmp_ok($r->{stale}, '>', 0, 'eventual: reads are stale');
is($r->{alien}, 0, 'eventual: every value was written by somebody');
set_delay('pg3', 0);

# ---- Session ----

level('session');
$run = start_checker(reads => $reads);
$r = result($run);
is($r->{own}, 0, 'session: no read misses a write of its session');
is($r->{back}, 0, 'session: no read goes back in time');
is($r->{alien}, 0, 'session: every value was written by somebody');
is($r->{read_errors}, 0, 'session: no read fails');
cmp_ok($r->{replica_share}, '>', 0.9, 'session: over 90 % of the reads are on replicas');

# The clients go on until the first round is complete, however fast they read.
$run = start_checker(reads => $reads, held => 1);
my $rounds = 0;
while (running($run)) {
    trouble($run, 'pg2', 'pg3');
    crash($run, 'pg3') if $rounds++ % 3 == 0;
    $run->{h}->signal('USR1') if $rounds == 1;
}
$r = result($run);
note("$rounds rounds of trouble");
is($r->{own}, 0, 'session, with trouble: no read misses a write of its session');
is($r->{back}, 0, 'session, with trouble: no read goes back in time');
is($r->{alien}, 0, 'session, with trouble: every value was written by somebody');

# ---- Bounded, and global ----

# A replica that is always behind by more than the bound, one that is behind by less, and trouble.
level('bounded', max_lag => '150ms');
set_delay('pg4', '400ms');
$run = start_checker(reads => $reads, 'allow-ms' => 150, 'show-stale' => 1);
trouble($run, 'pg2') while running($run);
$r = result($run);
is($r->{stale}, 0, 'bounded: no read is older than max_lag');
is($r->{own} + $r->{back}, 0, 'bounded: what level session promises holds too');
cmp_ok($r->{stalest_us}, '>', 0, 'bounded: though some are not the newest');
level('global', max_lag => '0');
$run = start_checker(reads => $reads, 'show-stale' => 1);
trouble($run, 'pg3') while running($run);
$r = result($run);
is($r->{stale}, 0, 'global: no read misses a write that was confirmed to anybody before it began');
is($r->{own} + $r->{back}, 0, 'global: what level session promises holds too');
set_delay('pg4', 0);

# ---- Session, with failovers in the middle ----

sub writer { my ($row) = $t->console('SHOW CLUSTERS'); return $row->{writer} // '' }
sub safe { my ($row) = $t->console('SHOW CLUSTERS'); return ($row->{failover_safe} // '') eq 't' }

level('session');
# By default a session ends if kill -9 hits its write, and with it what it has seen.
$t->set(failover => mode => 'automatic', synchronous => 'quorum', quorum => 1, lost_transaction => 'error');
is(($t->reload)[0], 0, 'quorum mode');
eventually_ok(\&safe, 'a failover loses nothing');
$t->wait_ready;
$run = start_checker(reads => $reads, held => 1, seconds => $TestEnv::test_max / 2);
trouble($run, 'pg3');
$t->wait_ready;
my ($rc, $out, $err) = $t->cli('switchover', '--to', 'pg2', '--yes');
is($rc, 0, 'a switchover in the middle') or diag("$out$err");
is(writer(), 'pg2', 'pg2 writes');
$c->stop('pg1', 'immediate');
eventually_ok(\&safe, 'the next failover loses nothing either');
trouble($run, 'pg4');
$t->wait_ready(writer => 'pg2');
$c->kill9('pg2');
eventually_ok(sub { writer() =~ /^pg[34]$/ }, 'a failover in the middle, after kill -9');
$t->wait_ready;    # a replica that is paused before it has reached the new timeline confirms no commit
trouble($run, map { $c->name_of($_) } $c->replicas);
ok(running($run), 'the clients have been there all the time');
$run->{h}->signal('USR1');
$r = result($run);
is($r->{own}, 0, 'session, with failovers: no read misses a write of its session');
is($r->{back}, 0, 'session, with failovers: no read goes back in time');
is($r->{alien}, 0, 'session, with failovers: every value was written by somebody');
is($r->{read_errors}, 0, 'session, with failovers: no read fails');
is($r->{connects}, 12, 'session, with failovers: no session ends') or diag($run->{err});

$t->stop;
done_testing();
