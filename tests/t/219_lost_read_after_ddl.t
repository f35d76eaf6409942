# After DDL a session-state query follows each read, until the catalog is loaded again. If the primary is lost during that query, the
# next catalog decides how the read ends. The read does not run again.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

# The sessions go on after a lost transaction.
Tanist->always(failover => { lost_transaction => 'error' });

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
SET ROLE app;
CREATE TABLE t AS SELECT 7 AS a;
CREATE TABLE written (a int);
CREATE FUNCTION sets() RETURNS int STABLE LANGUAGE sql AS 'SELECT 7';
CREATE FUNCTION writes() RETURNS int STABLE LANGUAGE sql AS 'SELECT 7';
SQL
$c->wait_catchup;
my $t = Tanist->new(cluster => $c);
$t->start;
$t->wait_current;

sub simple { my ($sql) = @_; return Wire::message('Q', Wire::cstr($sql)) }
my $execute = Wire::bind('', 'named') . Wire::execute('') . Wire::sync();
my @cases = (
    [ 'a read', simple('TABLE t'), qr/^7$/ ],
    [ 'a read by the extended protocol', Wire::parse('named', 'TABLE t') . $execute, qr/^7$/ ],
    [ 'a function that now changes a setting', simple('SELECT sets()'), qr/^(?:40001|08007)$/ ],
    [ 'a function that now writes', simple('SELECT writes()'), qr/^08007$/ ]);
my ($migration, @sessions) = map { $t->wire } 0 .. @cases;

# The state queries read the first of these, and the queries of the catalog the second. So both wait.
my $blocker = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', database => 'app', password => 'tanist-secret');
$blocker->value('BEGIN; LOCK pg_settings, pg_policy');
$migration->send_raw(simple(<<'SQL'));
CREATE OR REPLACE FUNCTION sets() RETURNS int STABLE LANGUAGE sql AS $$SELECT length(set_config('enable_sort', 'off', false))$$;
CREATE OR REPLACE FUNCTION writes() RETURNS int LANGUAGE sql AS 'INSERT INTO written VALUES (7) RETURNING a'
SQL
$c->poll_sql('pg1', q(SELECT count(*) > 0 FROM pg_stat_activity WHERE usename = 'tanist' AND wait_event_type = 'Lock'));
poll_until(sub { $c->sql('pg1', q(SELECT provolatile FROM pg_proc WHERE proname = 'writes'), 'app') eq 'v' });

sub is_settling { my ($w) = @_; return grep { $_->{port} == $w->{socket}->sockport && $_->{phase} eq 'settling' } $t->console('SHOW CLIENTS') }
poll_until(sub { !$migration->silent_for(0) });
for my $i (0 .. $#cases) {
    $sessions[$i]->send_raw($cases[$i][1]);
    poll_until(sub { is_settling($sessions[$i]) });
}
$c->wait_catchup;
$c->stop('pg1', 'immediate');

sub outcome { my ($w) = @_; my $r = $w->result; return $r->{error} ? $r->{error}{C} : join ' ', map { @$_ } @{ $r->{rows} } }
for my $i (0 .. $#cases) {
    my ($name, undef, $expected) = @{ $cases[$i] };
    like(outcome($sessions[$i]), $expected, $name);
    is($sessions[$i]->value('SHOW enable_sort'), 'on', "$name: the session goes on unchanged");
}
$sessions[1]->send_raw($execute);
is(outcome($sessions[1]), 7, 'the statement stays prepared');
is($c->sql('pg2', 'SELECT count(*) FROM written', 'app'), 1, 'nothing was written twice');

$t->stop;
done_testing();
