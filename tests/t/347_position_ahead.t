# A read asks its own backend for the replica's position (proxy/client/route/position_ahead.h).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 1, log_statement => 'all', fresh => ['bytea_output']);
$c->sql('pg1', q(CREATE TABLE t AS SELECT '\x41'::bytea AS a; GRANT ALL ON t TO app), 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c);
$t->start;
$t->wait_current;
my $w = $t->wire;

sub answer { my (@messages) = @_; $w->send_raw(join '', @messages); my $r = $w->result; return $r->{error} ? $r->{error}{C} : $r->{rows}[0][0] }
sub simple { return $w->value('TABLE t') }
sub bind_unnamed { return answer(Wire::bind('', ''), Wire::execute(''), Wire::sync()) }
sub extended { return answer(Wire::parse('', 'TABLE t'), Wire::bind('', ''), Wire::execute(''), Wire::sync()) }

# Returns how many reads, statements ahead of them and position queries the replica runs for five calls of the code.
sub counts
{
    my ($read) = @_;
    my $file = $c->node('pg2')->logfile;
    my $mark = -s $file;
    $read->() for 1 .. 5;
    my $log = slurp_file($file, $mark);
    return join ' ', map { scalar(() = $log =~ /$_/g) } qr/: TABLE t/, qr/: SELECT pg_catalog.pg_last_wal_replay_lsn/, qr/ AS SELECT pg_catalog.pg_last_wal_replay_lsn/;
}

# The counts are those of the steady state. A new connection changes them for a moment.
eventually_ok(sub { counts(\&simple) eq '5 5 0' },       'a Query needs no position query on its replica');
eventually_ok(sub { counts(\&extended) eq '5 5 0' },     'nor do extended messages');
eventually_ok(sub { counts(\&bind_unnamed) eq '5 5 0' }, 'nor does a Bind of the unnamed statement');
is(bind_unnamed(), '\x41', 'which is still that of the client');
is($w->query('TABLE t')->{status}, 'I', 'a Query leaves no transaction open');
is($w->value('SELECT now() = statement_timestamp() FROM t'), 't', 'a read that uses the time begins its own transaction');

$c->sql('pg2', $_) for 'ALTER SYSTEM SET bytea_output = escape', 'SELECT pg_reload_conf()';
$c->poll_sql('pg2', q(SELECT current_setting('bytea_output') = 'escape'));
is(simple(), '\x41', 'a read notices that its replica has just reloaded another setting');
$c->sql('pg2', $_) for 'ALTER SYSTEM RESET bytea_output', 'SELECT pg_reload_conf()';
eventually_ok(sub { counts(\&simple) eq '5 5 0' }, 'reads return to the replica when the setting is equal again');

$w->send_message('Q', Wire::cstr('SELECT pg_sleep(600)'));
$c->poll_sql('pg2', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'));
my $other = $t->wire;
$other->value('TABLE t');
$c->sql($_, 'SELECT pg_reload_conf()') for $c->names;
$other->value('TABLE t');
$c->sql('pg2', q(SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'));
is(answer(), '57014', 'a reload during a long read does not make it run again');
$other->terminate;

$c->sql('pg1', 'REVOKE EXECUTE ON FUNCTION pg_last_wal_replay_lsn() FROM PUBLIC', 'app');
$c->wait_catchup;
is(simple() . extended(), '\x41' x 2, 'reads work for a role that may not run the statement');
eventually_ok(sub { counts(\&simple) =~ /^5 0 [1-9]/ }, 'position queries take its place');

$t->stop;
done_testing;
