# Position queries overlap on the way to a distant primary, and each answer serves only the reads before its own query.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok true_within);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 1, log_statement => 'all');
$c->sql('pg1', 'CREATE TABLE t WITH (autovacuum_enabled = off) AS SELECT 0 AS a; GRANT ALL ON t TO app', 'app');
$c->wait_catchup;

my $t = Tanist->new(
    cluster  => $c,
    settings => {
        $c->relayed,
        tanist         => { workers       => 1 },
        'cluster prod' => { check_timeout => '1h' },
        failover       => { mode          => 'manual' },
        routing        => { consistency   => 'session', freshness_wait => '1min', max_lag => 'off', eject_after => 'off' },
    });
$t->start;
$t->wait_current;

my $QUERY  = 'AS SELECT pg_catalog.pg_current_wal_flush_lsn(), pg_catalog.pg_current_wal_insert_lsn(),';
my $relay  = $c->{relays}{pg1};
my $log    = $c->node('pg1')->logfile;
my $writer = $c->node('pg1')->background_psql('app');
my ($early, $late) = map { $t->wire } 1 .. 2;
my ($value, @wrong) = (0);

sub end_connection
{
    return $writer->query_safe("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND strpos(query, '$QUERY') > 0");
}

# Sends a read. Returns true if the primary runs a position query for it.
sub asks
{
    my ($w) = @_;
    my $mark = -s $log;
    $w->send_message('Q', Wire::cstr('TABLE t'));
    return true_within(sub { slurp_file($log, $mark) =~ /execute tanist_0: .*\Q$QUERY\E/ }, 0.3);
}

# Puts a commit between two reads while no answer of the primary arrives. Returns true if both have got a query meanwhile.
sub overlaps
{
    my ($then) = @_;
    $c->wait_catchup;
    $early->value('TABLE t');
    $c->pause_replay('pg2');
    $relay->set(mode => 'stall', way => 's2c');
    my $queries = asks($early) ? 1 : 0;
    $writer->query_safe('UPDATE t SET a = ' . ++$value);
    $queries++ if asks($late);
    $then->()  if $then && $queries == 2;
    $relay->set(mode => 'pass');
    $c->resume_replay('pg2');
    my ($before, $after) = map { $_->result->{rows}[0][0] // -1 } $early, $late;
    push @wrong, "$before and $after around $value" if $before < $value - 1 || $after != $value;
    return $queries == 2;
}

# A new connection measures the longer round trip.
$_->value('SET tanist.consistency = global') for $early, $late;
$relay->set(delay => 0.15);
end_connection();

eventually_ok(sub { overlaps() },                 'a query is sent before the last one is answered');
eventually_ok(sub { overlaps(\&end_connection) }, 'reads are answered if the connection ends behind two queries');
is_deeply(\@wrong, [], 'no read fails or misses a commit');

$writer->quit;
$t->stop;
done_testing;
