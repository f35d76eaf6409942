# A read needs the primary's position. Without a primary, the replicas' received positions stand in for it in quorum mode; level global
# waits. 339_primary_returns.t has asynchronous mode.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Wire;

my $c = TanistCluster->new(replicas => 2, conf => 'autovacuum = off');
$c->sql('pg1', 'SET ROLE app; CREATE TABLE t AS SELECT 1 AS i', 'app');
$c->wait_catchup;
my %settings = (routing => { max_lag => 'off', max_lag_bytes => 0 }, failover => { mode => 'manual', synchronous => 'quorum', client_hold => '10min' });
my $t = Tanist->new(cluster => $c, settings => \%settings);
$t->start;

sub fallbacks { return (map { $_->{count} } grep { $_->{reason} eq 'local fallback' } $t->console('SHOW ROUTES'))[0] }
sub held { return scalar grep { ($_->{waits_for} // '') eq 'no-writer' } $t->console('SHOW CLIENTS') }
sub replay { my ($verb, @nodes) = @_; $c->sql($_, "SELECT pg_wal_replay_$verb()") for @nodes; return }

sub stop_primary
{
    my ($mode) = @_;
    $c->node('pg1')->stop($mode);
    return poll_until(sub { !($t->console('SHOW CLUSTERS'))[0]{writer} });
}

my ($probe, $default, $read_only, $global) = map { $t->wire } 1 .. 4;
$global->value('SET tanist.consistency = global');
poll_until(sub { $probe->value('TABLE t'); $probe->value('SHOW tanist.node') ne 'pg1' });
my $before = fallbacks();

replay(pause => qw(pg2 pg3));
$c->sql('pg1', 'UPDATE t SET i = 2', 'app');
stop_primary('fast');
$default->send_message('Q', Wire::cstr('TABLE t'));
eventually_ok(sub { held() == 1 }, "a read waits while no replica has replayed a direct commit");
replay(resume => 'pg3');
is($default->result->{rows}[0][0], 2, 'and then sees it, without the primary');
cmp_ok(fallbacks(), '>', $before, 'that is counted');
eventually_ok(sub { $t->log_text =~ /consistency\.fallback/ }, 'and reported');
is_deeply([ map { $read_only->query($_)->{rows}[0][0] } 'BEGIN READ ONLY', 'TABLE t', 'TABLE t', 'COMMIT' ],
    [ undef, 2, 2, undef ], 'a READ ONLY transaction goes on, too');

$global->send_message('Q', Wire::cstr('TABLE t'));
eventually_ok(sub { held() == 1 }, 'level global waits');
replay(resume => 'pg2');
$c->node('pg1')->start;
is($global->result->{rows}[0][0], 2, 'until the primary is back');

subtest 'the received WAL ends within a record' => sub {
    # The WAL writer flushes only whole pages of an open transaction's WAL.
    my $pg1  = $c->node('pg1');
    my $open = Wire->connect(host => $pg1->host, port => $pg1->port, user => 'postgres', database => 'app');
    poll_until(sub { $c->sql('pg1', q(SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND application_name !~ '^tanist-wal')) == 2 });
    my $is_torn = q(SELECT (pg_last_wal_receive_lsn() - '0/0') % 8192 = 0 AND pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn() > 8192);
    $t->wait_ready;
    $open->value('BEGIN');
    poll_until(sub { $open->value(q(SELECT pg_logical_emit_message(true, 'torn', repeat('x', 30000)))) && $c->sql('pg2', $is_torn) eq 't' });
    stop_primary('immediate');
    is($probe->value('TABLE t'), 2, 'a read does not wait for the rest');
};

$t->stop;
done_testing();
