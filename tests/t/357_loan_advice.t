# The console says why a transaction has not lent a read. The test follows each piece of advice, and the reads move.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
SET ROLE app;
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE TABLE big AS SELECT generate_series(1, 50000) AS a;
CREATE TABLE small AS SELECT 1 AS a;
CREATE TABLE visit (a int);
CREATE FUNCTION total() RETURNS bigint LANGUAGE sql AS 'SELECT sum(a) FROM big';
SQL
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, routing => { max_lag => 'off' } });
$t->start;
$t->wait_current;
my $w = $t->wire;

# Runs the statements and a COMMIT. Returns whether the one with here() has run on the replica.
sub is_lent
{
    my (@statements) = @_;
    my %answer = map { $_ => scalar $w->value($_) } @statements, 'COMMIT';
    return scalar grep { /here/ && $answer{$_} == $c->node('pg2')->port } @statements;
}

# Repeats the transaction until the console gives that cause for its read, whose first column has a name of its own. Returns the advice.
sub advice
{
    my ($cause, @statements) = @_;
    my ($name) = "@statements" =~ /here\(\) (\w+)/;
    is_lent(@statements) for 1 .. 5;
    return poll_until(sub {
        is_lent(@statements);
        my ($row) = grep { $_->{statement} =~ /\b$name\b/ } $t->console('SHOW STATEMENTS');
        ($row->{not_lent} // $row->{primary_token} // '') eq $cause && $row->{primary_advice};
    });
}

sub moves { my ($how, @statements) = @_; return eventually_ok(sub { is_lent(@statements) }, "the read moves $how") }
sub report { my ($name, $more) = @_; return "SELECT here() $name, sum(a), " . ($more // 0) . ' FROM big' }
my ($write, $claims) = ('INSERT INTO visit VALUES (1)', q(SELECT set_config('claims.user', '7', true)));

like(advice('after-write', 'BEGIN', $write, report('late')), qr/run it before that or outside/, 'after a write');
moves('in front of it', 'BEGIN', report('late'), $write);
moves('behind the transaction', 'BEGIN', $write, 'COMMIT', report('late'));

like(advice('now', 'BEGIN', report('timed', 'now()')), qr/Pass the time/, 'now()');
moves('with a given time', 'BEGIN', report('timed', q(timestamptz '2020-01-01')));

my %movable = (
    cheap          => 'SELECT here() point FROM small',
    'large-answer' => 'SELECT here() wide, a FROM big ORDER BY a % 97 LIMIT 5000',
    unproven       => report('cataloged', '(SELECT count(*) FROM pg_am)'));
for my $cause (sort keys %movable) {
    like(advice($cause, 'BEGIN', $claims, $movable{$cause}), qr/READ ONLY\. transaction_reads = replica/, $cause);
    moves('in a READ ONLY transaction', 'BEGIN READ ONLY', $claims, $movable{$cause});
}
moves('with a lower LIMIT', 'BEGIN', $movable{'large-answer'} =~ s/5000/50/r);

my @writing = ('BEGIN', 'SELECT here() early FROM small', $write);
my @lasting = ('BEGIN ISOLATION LEVEL REPEATABLE READ', 'SELECT here() lasting FROM small');
unlike(advice('cheap', @$_), qr/transaction_reads/, "the setting is not advised for @$_") for \@writing, \@lasting;

$c->pause_replay('pg2');
$w->value('INSERT INTO big VALUES (0)');
like(advice('busy-table', 'BEGIN', report('behind')), qr/Reduce their lag/, 'a busy table');
is_deeply([ map { $_->{object} } grep { ($_->{not_lent} // '') eq 'busy-table' && $_->{object} eq 'big' } $t->console('SHOW PRIMARY_READS') ], ['big'], 'is named');
$c->resume_replay('pg2');
moves('without the lag', 'BEGIN', report('behind'));

$t->cli(qw(drain pg2));
like(advice('no-replica', 'BEGIN', report('alone')), qr/SHOW LAG/, 'a drained replica');
$t->cli(qw(undrain pg2));
moves('when that is back', 'BEGIN', report('alone'));

like(advice('total', 'BEGIN', 'SELECT here() calling, total()'), qr/declare it STABLE/, 'a volatile function');
$w->value('ALTER FUNCTION total STABLE');
moves('once it is STABLE', 'BEGIN', 'SELECT here() calling, total()');

my @reasons = sort { $a->{time_rank} <=> $b->{time_rank} } $t->console('SHOW PRIMARY_READS');
my @times   = map { $_->{recent_time_us} } @reasons;
is_deeply(\@times, [ sort { $b <=> $a } @times ], 'the reasons are ranked by their time');
ok($times[0] > 0 && $reasons[0]{time_rank} == 1, 'beginning with 1');

$t->set(routing => transaction_reads => 'replica')->reload;
moves("with the setting: $_", 'BEGIN', $claims, $movable{$_}) for sort keys %movable;
ok(!is_lent(@$_), "but not that of @$_") for \@writing, \@lasting;

$w->terminate;
$t->stop;
done_testing;
