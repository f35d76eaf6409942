# Level acknowledged under load: each client writes its own table in its own way, and reads those of the others, on several
# workers and beside lag, a switchover and a failover. tests/consistency judges the history. Two planted faults must be found.
#
# TANIST_CONSISTENCY_READS: reads in all (make check-consistency: a million).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($build eventually_ok poll_until);
use IPC::Run ();
use List::Util qw(sum0);
use PostgreSQL::Test::Utils;
use Test::More;

my $reads = $ENV{TANIST_CONSISTENCY_READS} // 10_000;
my $c = TanistCluster->new(replicas => 3);
$c->sql('pg1', <<'SQL', 'app');
SET ROLE app;
CREATE FUNCTION here() RETURNS int STABLE LANGUAGE sql AS 'SELECT inet_server_port()';
SELECT format('CREATE TABLE %s (k int, v bigint PRIMARY KEY)', unnest('{plain,viewed,fired,fired_log,ruled,ruled_log,called,copied,bound,block,done,cascade_parent,altered}'::text[])) \gexec
CREATE VIEW view_in AS TABLE viewed;
CREATE VIEW view_out AS TABLE viewed;
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO fired_log VALUES (0, NEW.v); RETURN NEW; END';
CREATE TRIGGER fire AFTER INSERT ON fired FOR EACH ROW EXECUTE FUNCTION fire();
CREATE RULE also AS ON INSERT TO ruled DO ALSO INSERT INTO ruled_log VALUES (0, NEW.v);
CREATE TABLE parted (k int, v bigint PRIMARY KEY) PARTITION BY RANGE (v);
CREATE TABLE part PARTITION OF parted DEFAULT;
CREATE FUNCTION put(bigint) RETURNS void LANGUAGE sql AS 'INSERT INTO called VALUES (0, $1)';
CREATE FUNCTION newest() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT max(v) FROM called';
CREATE TABLE cascade_child (v bigint REFERENCES cascade_parent ON UPDATE CASCADE);
SQL

# Writes of a thousand statements, write, what is read. `@` is the value. The last two concern every read, so they are rare.
my @registers = (
    [ 20, 'INSERT INTO plain VALUES (0, @)', 'plain' ],
    [ 20, 'INSERT INTO view_in VALUES (0, @)', 'view_out' ],
    [ 20, 'INSERT INTO fired VALUES (0, @)', 'fired_log' ],
    [ 20, 'INSERT INTO ruled VALUES (0, @)', 'ruled_log' ],
    [ 20, 'INSERT INTO parted VALUES (0, @)', 'part' ],
    [ 20, 'SELECT put(@)', 'newest() v' ],
    [ 20, 'COPY copied FROM STDIN', 'copied' ],
    [ 20, 'INSERT INTO bound VALUES (0, $1)', 'bound' ],
    [ 20, 'BEGIN; SELECT 1; INSERT INTO block VALUES (0, @); COMMIT', 'block' ],
    [ 20, 'UPDATE cascade_parent SET v = @', 'cascade_child' ],
    [ 2, 'DO $$BEGIN INSERT INTO done VALUES (0, @); END$$', 'done' ],
    [ 1, 'ALTER TABLE altered ALTER k SET STATISTICS @', q((SELECT greatest(attstattarget, 0) v FROM pg_attribute WHERE attrelid = 'altered'::regclass AND attnum = 1) a) ],
);

my $t;
sub writer { return ($t->console('SHOW CLUSTERS'))[0]{writer} // '' }

sub start_checker
{
    my ($registers, @args) = @_;
    my $file = PostgreSQL::Test::Utils::tempdir_short() . '/registers';
    append_to_file($file, join '', map { "$_->[0]\t$_->[1]\tSELECT coalesce(max(v), 0), here() FROM $_->[2]\n" } @$registers);
    $t->safe_psql('app', 'DELETE FROM cascade_child; DELETE FROM cascade_parent; DELETE FROM plain; '
            . 'INSERT INTO cascade_parent VALUES (0, 0); INSERT INTO cascade_child VALUES (0)');
    $t->wait_current;
    $c->wait_catchup;
    my $run = { out => '', err => '' };
    $run->{h} = IPC::Run::start([ "$build/consistency", '--conninfo', $t->conninfo('app'), '--registers', $file, '--show-stale', 1,
            '--seconds', $TestEnv::test_max / 2, @args ], '<', \undef, '>', \$run->{out}, '2>', \$run->{err});
    return $run;
}

sub result
{
    my ($run) = @_;
    $run->{h}->signal('USR1') if $run->{held};
    $run->{h}->finish;
    my %r = $run->{out} =~ /^(\w+)=(\S+)$/mg;
    note(join ' ', map { "$_=$r{$_}" } sort keys %r);
    return \%r;
}

sub set_delay
{
    my ($delay, @names) = @_;
    $c->sql($_, "ALTER SYSTEM SET recovery_min_apply_delay = '$delay'; SELECT pg_reload_conf()") for @names;
}

my %settings = (tanist => { log_level => 'info', workers => 3 }, routing => { max_lag => 0, max_lag_bytes => 0, freshness_wait => '200ms' });

# ---- The checker finds planted faults ----

set_delay('30ms', qw(pg2 pg3 pg4));
for my $fault (qw(cascade late)) {
    $t = Tanist->new(cluster => $c, settings => \%settings, program => "$build/tanist-test", env => { TANIST_FAULT => $fault });
    # These faults are in the inferred writes, and the WAL stream and the position query would make up for them.
    $t->set('routing', wal_stream => 'off', consistency_scope => 'local')->start;
    my $r = result(start_checker([ map { [ 50, @$_[ 1, 2 ] ] } @registers[ 0, 9 ] ], '--reads', 2000));
    cmp_ok($r->{stale}, '>', 0, "the planted fault '$fault' is found");
    $t->stop;
}

# ---- The product ----

set_delay(0, qw(pg2 pg3 pg4));
$t = Tanist->new(cluster => $c, settings => { %settings, failover => { synchronous => 'quorum', quorum => 1 } });
$t->start;
my $run = start_checker(\@registers, '--reads', $reads, '--held', 1);
$run->{held} = 1;

# Lets a third of the reads pass, while the replicas lag.
sub read_a_third
{
    my @lagging = @_;
    my $count = sub { sum0 map { $_->{reads} } $t->console('SHOW NODES') };
    my $goal = $count->() + $reads / 3;
    set_delay('4ms', @lagging);
    poll_until(sub { $count->() >= $goal }, $TestEnv::test_max / 4);
    set_delay(0, @lagging);
}

read_a_third(qw(pg2 pg3 pg4));
$t->wait_ready;
my ($rc, $out, $err) = $t->cli('switchover', '--to', 'pg2', '--yes');
is($rc, 0, 'a switchover in the middle') or diag("$out$err");
$c->stop('pg1', 'immediate');
read_a_third('pg4');
$t->wait_ready(writer => 'pg2');
$c->kill9('pg2');
eventually_ok(sub { writer() =~ /^pg[34]$/ }, 'a failover in the middle');
read_a_third();
my $r = result($run);
cmp_ok($r->{reads}, '>=', $reads, 'all reads are done');
is($r->{stale}, 0, 'no read misses a commit that was acknowledged to another session') or diag($run->{err});
is($r->{back}, 0, 'no read goes back in time');
is($r->{alien}, 0, 'every value was written');
is($r->{read_errors}, 0, 'no read fails') or diag($run->{err});
my ($on_replicas) = grep { $_->{reason} eq 'read' } $t->console('SHOW ROUTES');
cmp_ok($on_replicas->{count}, '>', $r->{reads} / 2, 'most reads ran on replicas');

$t->stop;
done_testing();
