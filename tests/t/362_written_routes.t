# Routing does what a rule, a setting or a hint says, and tanist names the reason that has decided.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Routes qw(wait_catalog wait_sampled);
use TestEnv qw(eventually_ok poll_until true_within);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (a int);
INSERT INTO t VALUES (0);
CREATE FUNCTION pick() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
GRANT ALL ON t TO app, other;
SQL
$c->wait_catchup;
my ($writes_port, $reads_port) = map { PostgreSQL::Test::Cluster::get_free_port() } 1, 2;
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        'node pg3'      => { group   => 'reports' },
        'listen writes' => { address => '127.0.0.1', port => $writes_port, route => 'primary' },
        'listen zreads' => { address => '127.0.0.1', port => $reads_port,  route => 'replica' },
        'rule jobs'     => { application_name => 'job', route => 'primary' },
        'rule reports'  => { user => 'other', route => 'replica', groups => 'reports', when_no_replica => 'error' },
    });
$t->start;
wait_catalog($t, 'app');

my $READ = 'SELECT max(a) FROM t';

sub node_of
{
    my ($w, @requests) = @_;
    $w->query($_) for @requests;
    return $w->value('SHOW tanist.node');
}

sub hinted { my ($hint) = @_; return "SELECT /* tanist: $hint */ max(a) FROM t" }

sub routes
{
    my ($reason) = @_;
    return (map { $_->{count} } grep { $_->{reason} eq $reason } $t->console('SHOW ROUTES'))[0] // 0;
}

sub warnings_of
{
    my ($w, $hint) = @_;
    $w->value(hinted($hint));
    return [ map { $_->{M} } grep { $_->{S} eq 'WARNING' } splice @{ $w->{notices} } ];
}

subtest 'a rule binds a user to a replica' => sub {
    my $w = $t->wire('app', user => 'other');
    is($w->value('SHOW tanist.route'), 'replica', 'the session sees the route of its rule');
    is(node_of($w, $_), 'pg3', $_)
      for $READ, 'SELECT pick()', 'SELECT count(*) FROM pg_stat_activity', "BEGIN; $READ; COMMIT", q{SET work_mem = '5MB'};
    is($w->query('UPDATE t SET a = 1')->{error}{C}, '25006', 'a write fails there');
    $w->query($_) for 'BEGIN', $READ;
    is($w->value('SELECT pg_is_in_recovery()'), 't', 'an ordinary transaction stays there');
    $w->query('COMMIT');
    $w->query(q{SET tanist.route = 'auto'});
    is($w->query('UPDATE t SET a = 0')->{error}, undef, 'the setting of a session overrides its rule');
    is(node_of($t->wire('app', parameters => { application_name => 'job' }), $READ), 'pg1', 'route = primary keeps reads there');
};

subtest 'a route that contradicts the groups is refused' => sub {
    for ([ replica => 'reports, primary' ], [ primary => 'reports' ]) {
        $t->set('rule wrong', route => $_->[0], groups => $_->[1]);
        like(($t->reload)[2], qr/route.*contradicts groups/, "route = $_->[0] with groups = $_->[1]");
    }
    $t->drop_section('rule wrong');
};

subtest 'EXPLAIN ROUTE names the node that then answers' => sub {
    my @sessions = (
        [ 'USER app',                  [] ],
        [ 'USER other',                [ user       => 'other' ] ],
        [ 'USER app, LISTENER writes', [ port       => $writes_port ] ],
        [ 'USER app, LISTENER zreads', [ port       => $reads_port ] ],
        [ 'USER app, APPLICATION job', [ parameters => { application_name => 'job' } ] ]);
    my @modes = ('', map {"READ ONLY, ISOLATION LEVEL $_"} 'READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE');
    # Each case is the text to explain, and the requests that follow it.
    my @cases = (
        (map { [$_] } $READ, 'SELECT pick()', 'SELECT /* tanist: replica */ pick()', "$READ WHERE a < random()"),
        (map { [ hinted($_) ] } qw(primary node=pg1 node=pg2 node=pg3 node=none max_lag=1h consistency=primary consistency=eventual)),
        (map { ([ "BEGIN $_", $READ, 'COMMIT' ], ["BEGIN $_; $READ; COMMIT"]) } @modes));
    $t->wait_current;
    for my $session (@sessions) {
        my ($options, $login) = @$session;
        for my $case (@cases) {
            my %plan = map { $_->{item} => $_->{value} } $t->console("EXPLAIN ROUTE (DATABASE app, $options) $case->[0]");
            # A replica fails this BEGIN itself, and so SHOW tanist.node has no transaction to tell of.
            next if $case->[0] =~ /SERIALIZABLE$/ && $options =~ /other|zreads/;
            my $name = "$options: $case->[0]: $plan{route}";
            if ($plan{route} =~ /^(wait|refuse)$/) {
                my ($w, $before) = ($t->wire('app', @$login), routes('no-replica'));
                $w->send_message('Q', Wire::cstr($case->[0]));
                eventually_ok(sub { routes('no-replica') > $before }, $name);
                $w->terminate;
                next;
            }
            # A pool's first read on a replica can fall back, while tanist checks the new connection.
            my $node;
            true_within(sub { $node = node_of($t->wire('app', @$login), @$case); $node ne 'pg1' || $plan{route} eq 'pg1' });
            is($node, $plan{route}, $name);
        }
    }
};

subtest 'a hint that tanist does not know gets one warning' => sub {
    my $w = $t->wire;
    is_deeply(warnings_of($w, 'consistency=eventual max_lag=2s'), [], 'known hints get none');
    like(warnings_of($w, 'level=eventual')->[0], qr/"level=eventual"/, 'the statement runs, and the warning names the word');
    is_deeply(warnings_of($w, 'stale'), [], 'the session gets no second warning');
    like(warnings_of($t->wire, $_)->[0], qr/"\Q$_\E"/, "nor is $_ known") for qw(consistency=stale node=pg9);
};

subtest 'reads after DDL do not blame the configuration' => sub {
    my $forced = routes('forced-primary');
    my ($reader, $migration) = ($t->wire, $t->wire);
    my $n = 0;
    eventually_ok(
        sub {
            $migration->query('CREATE VIEW v' . $n++ . ' AS SELECT 1');
            $reader->query($READ);
            return routes('new-catalog') > 0;
        },
        'they wait for the new catalog');
    is(routes('forced-primary'), $forced, 'and nothing has asked for the primary');
    wait_catalog($t, 'app');
};

subtest 'a lagging replica' => sub {
    my ($w, $writer) = ($t->wire, $t->wire);
    $t->drop_section('rule jobs');
    $t->set('routing', max_lag => '1h');
    $t->reload;
    $c->wait_catchup;
    wait_sampled($t);
    poll_until(sub { node_of($w, $READ) eq 'pg2' });
    $c->sql('pg2', 'SELECT pg_wal_replay_pause()');
    poll_until(sub { $c->sql('pg2', 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' });
    $w->query('UPDATE t SET a = 7');

    is($w->value(hinted('consistency=eventual')), 0, 'serves a read whose hint asks for a weaker level');
    is($w->value('SHOW tanist.consistency'), 'acknowledged', 'the session keeps its level');
    is($w->value($READ), 7, 'and its next read sees its write');
    is($w->query(hinted('consistency=eventual') . "; $READ")->{rows}[-1][0], 7, 'the hint weakens no other statement of its text');
    $w->query('BEGIN READ ONLY, ISOLATION LEVEL REPEATABLE READ');
    $w->query(hinted('consistency=eventual'));
    is($w->value($READ), 7, 'nor a snapshot that lasts');
    $w->query('COMMIT');

    $w->query(q{SET tanist.consistency = 'eventual'});
    is($w->value($READ), 0, 'it serves a session at a weak level');
    is($w->value(hinted('consistency=global')), 7, 'but no read whose hint asks for more');
    is($w->query("$READ; " . hinted('consistency=acknowledged'))->{rows}[-1][0], 7, 'also behind another statement');

    $t->set('routing', max_lag => undef);
    $t->reload;
    eventually_ok(sub { $writer->query('UPDATE t SET a = 7'); node_of($w, $READ) eq 'pg1' }, 'beyond max_lag it serves that session no more');
    my $report = $t->wire('app', parameters => { options => '-c tanist.consistency=eventual -c tanist.max_lag=1h' });
    is(node_of($report, $READ), 'pg2', 'a session with a wider max_lag still reads there');
    is(node_of($w, $READ), 'pg1', 'which changes nothing for the others');
};

$t->stop;
done_testing();
