# Groups of nodes and routing rules: which node serves a read, and what check, EXPLAIN ROUTE, SHOW RULES and the metrics say.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Http;
use Wire;
use Routes qw(wait_sampled);
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(append_to_file);
use Test::More;

my $c = TanistCluster->new(replicas => 2, clients => ['10.9.0.0/16']);
$c->sql('pg1', 'CREATE TABLE t (a int); INSERT INTO t VALUES (0); GRANT ALL ON t TO app, other', 'app');
$c->wait_catchup;
my ($http_port, $second_port) = map { PostgreSQL::Test::Cluster::get_free_port() } 1, 2;
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        http            => { port            => $http_port },
        failover        => { mode            => 'manual' },
        routing         => { max_lag => 'off', max_lag_bytes => '1MB', freshness_wait => '2s' },
        'node pg3'      => { group           => 'reports' },
        'listen second' => { address         => '127.0.0.1', port => $second_port, proxy_protocol_from => '127.0.0.2' },
    });
$t->start;

# Every worker answers SHOW RULES, and has then received the configuration and the topology that were published before.
sub wait_workers { $t->console('SHOW RULES'); return }

# The library writes sections in the order of their names.
sub rules
{
    my (%rules) = @_;
    $t->drop_section($_) for grep {/^rule /} keys %{ $t->{sets} };
    $t->set("rule $_", %{ $rules{$_} }) for keys %rules;
    my ($rc, undef, $err) = $t->reload;
    die "reload: $err\n" if $rc;
    wait_workers();
    return;
}

my $READ = 'SELECT max(a) FROM t';

sub node_of
{
    my ($w, $sql) = @_;
    $w->value($sql // $READ);
    return $w->value('SHOW tanist.node');
}

sub nodes_of
{
    my ($w, $sql) = @_;
    my %seen = map { node_of($w, $sql) => 1 } 1 .. 12;
    return join ' ', sort keys %seen;
}

sub explained
{
    my ($options, $sql) = @_;
    return { map { $_->{item} => $_->{value} } $t->console("EXPLAIN ROUTE (DATABASE app, $options) " . ($sql // $READ)) };
}

my ($app, $other) = ($t->wire, $t->wire('app', user => 'other'));
poll_until(sub { node_of($_) ne 'pg1' }) for $app, $other;

subtest 'a group that only rules use' => sub {
    is(nodes_of($app), 'pg2', 'without a rule the node gets no reads');
    my %status = ('pg2/replica' => 200, 'pg3/replica' => 503, 'pg3/read-only' => 503, 'pg3/health' => 200,
        'pg3/replica?group=reports' => 200, 'pg2/replica?group=reports' => 503, 'pg3/replica?group=none' => 400);
    is(Http->new(port => $http_port)->get("/nodes/$_")->{status}, $status{$_}, "nor from a balancer: $_") for sort keys %status;
    is(node_of($t->wire, "SELECT /* tanist: node=pg3 */ a FROM t"), 'pg1', 'nor by a hint');
    rules(reports => { user => 'other', groups => 'reports', consistency => 'session' });
    is($other->value('SHOW tanist.consistency'), 'session', 'a session sees the level of its rule');
    is(nodes_of($other), 'pg3', 'a reload moves a connected session there');
    is(nodes_of($app),   'pg2', 'and no other');
    is(node_of($other, 'UPDATE t SET a = 1'), 'pg1', 'its writes go to the primary');
    is($other->value($READ), 1, 'and it reads them');
    wait_sampled($t);
    is_deeply([ @{ explained('USER other') }{ 'rule', 'node pg2', 'route' } ], [qw(reports group pg3)], 'EXPLAIN ROUTE names the rule');
    is_deeply([ @{ explained('USER app') }{ 'rule', 'node pg3', 'route' } ], [ undef, qw(group pg2) ], 'or none');
    is(explained('USER other', 'UPDATE t SET a = 1')->{route}, 'pg1', 'and the primary for a write');
};

subtest 'conditions' => sub {
    my %there = (groups => 'reports');
    rules(
        a => { database         => 'postgres',    %there },
        b => { application_name => 'job*',        %there },
        c => { client_address   => '10.9.0.0/16', %there },
        d => { listener         => 'second', user => 'other', %there });
    eventually_ok(sub { node_of($t->wire('postgres'), 'SELECT count(*) FROM pg_class') eq 'pg3' }, 'database');
    is(nodes_of($t->wire('app', parameters => { application_name => 'job 7' })), 'pg3', 'application_name at login');
    $app->value(q{SET application_name = 'job 8'});
    is(nodes_of($app), 'pg3', 'application_name by SET');
    $app->value('RESET application_name');
    is(nodes_of($app), 'pg2', 'and after RESET no longer');
    is(nodes_of($t->wire('app', user => 'other', port => $second_port)), 'pg3', 'listener and user');
    is(nodes_of($t->wire('app', port => $second_port)), 'pg2', 'the listener alone is not enough');
    is(nodes_of($other), 'pg2', 'nor the user');
    is(explained(q{ADDRESS '10.9.1.1'})->{rule}, 'c', 'EXPLAIN ROUTE takes an address');
    is(explained('USER other, LISTENER second')->{rule}, 'd', 'a listener');
    like(($t->cli('explain', '-d', 'app', '--application', 'jobs', $READ))[1], qr/^rule\s+b\s+groups = reports/m, 'tanist explain');

    rules(a => { client_address => '10.9.0.0/16', groups => 'primary' }, b => { client_address => '127.0.0.0/8', %there });
    is(nodes_of($app), 'pg3', 'client_address');
    $t->set('listen second', proxy_protocol_from => '127.0.0.1');
    $t->reload;
    wait_workers();
    my $forwarded = Wire->open('127.0.0.1', $second_port);
    $forwarded->send_raw("PROXY TCP4 10.9.3.4 127.0.0.1 5555 $second_port\r\n");
    $forwarded->{user} = 'app';
    $forwarded->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, user => 'app', database => 'app'));
    $forwarded->login('app-secret');
    is(nodes_of($forwarded), 'pg1', 'the address that a proxy has forwarded');
    $t->set('listen second', proxy_protocol_from => undef);
};

subtest 'order of preference' => sub {
    rules(a => { user => 'other', groups => 'reports, default' }, b => { groups => 'reports', when_no_replica => 'error' });
    is(nodes_of($other), 'pg3', 'the first group');
    $t->cli('drain', 'pg3');
    wait_workers();
    is(nodes_of($other), 'pg2', 'the second, when the first has no replica');
    is(explained('USER other')->{route}, 'pg2', 'as EXPLAIN ROUTE says');
    is($app->query($READ)->{error}{C}, '57P03', 'when_no_replica of a rule keeps reads off the primary');
    $t->cli('undrain', 'pg3');
    eventually_ok(sub { nodes_of($other) eq 'pg3' }, 'the first again');
};

my $REPORT = 'SELECT sum(a) FROM t WHERE a >= 0';
$app->value($REPORT);
my ($id) = map { $_->{id} } grep { $_->{statement} =~ /sum\(a\)/ } $t->console('SHOW STATEMENTS');
is(explained('USER app', 'SELECT sum(a) FROM t WHERE a >= 17;')->{id}, $id, 'EXPLAIN ROUTE and SHOW STATEMENTS agree on an id');

subtest 'a statement on a replica that lags' => sub {
    # Transactions change their replica here, at once.
    $t->set('routing', transaction_reads => 'replica');
    my $prepared = sub {
        $app->send_raw(Wire::bind('', 'report') . Wire::execute('') . Wire::sync());
        return $app->result->{rows}[0][0] . ' ' . $app->value('SHOW tanist.node');
    };
    rules();
    $app->send_raw(Wire::parse('report', $REPORT) . Wire::sync());
    $app->result;
    $c->wait_catchup;
    is($prepared->(), '1 pg2', 'a prepared statement without a rule');
    $c->pause_replay('pg3');
    $c->sql('pg1', q{SELECT pg_logical_emit_message(true, 'x', repeat('x', 2000000))});
    $app->value('UPDATE t SET a = 2');
    poll_until(sub { $c->sql('pg2', 'SELECT a FROM t', 'app') == 2 });
    poll_until(sub { grep { $_->{node} eq 'pg3' && $_->{readable} eq 'f' } $t->console('SHOW NODES') });
    $t->wait_ready(replicas => ['pg2']);

    rules(a => { statement => $id, groups => 'reports', consistency => 'eventual' });
    is($prepared->(), '2 pg1', 'the thresholds of the cluster hold without own ones');
    $t->set('node pg3', group => 'reports, default');
    rules(a => { statement => $id, groups => 'reports', consistency => 'eventual', max_lag_bytes => 0 });
    is($prepared->(), '1 pg3', 'with own ones a reload moves it to the replica that lags');
    is(explained('USER app', $REPORT)->{route}, 'pg3', 'as EXPLAIN ROUTE says');
    is($app->value($READ), 2, 'the next read of the session sees its write');
    unlike(nodes_of($other), qr/pg3/, 'others do not get that replica, though it is in their group');
    is(join(' ', map { $_->{readable} } grep { $_->{node} eq 'pg3' } $t->console('SHOW NODES')), 'f', 'the manager still takes it for behind');
    like(($t->cli('switchover', '--dry-run'))[1], qr/\A(?:(?!pg3).)*pg2/s, 'and chooses the other one as the next primary');

    $app->send_raw(Wire::bind('', 'report') . Wire::execute('') . Wire::parse('', $READ) . Wire::bind('', '') . Wire::execute('') . Wire::sync());
    is($app->result->{rows}[1][0], 2, 'a read in the same pipeline sees the write');
    for my $begin ('BEGIN', 'BEGIN READ ONLY') {
        is(join(' ', map { $app->value($_) // () } $begin, $REPORT, $READ, $REPORT, $READ, 'COMMIT'), '1 2 1 2', "$begin: only that statement moves");
    }
    is(join(' ', map { $app->value($_) // () } 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', $REPORT, $READ, 'COMMIT'), '2 2', 'a snapshot is not taken there');
    is(join(' ', map { $app->value($_) // () } 'BEGIN', 'UPDATE t SET a = 3', $REPORT, 'ROLLBACK'), '3', 'a transaction sees its own write');
    $app->value(q{SET tanist.consistency = 'session'});
    is($app->value($REPORT), 2, 'the level that a session asks for wins');
    $app->value('RESET tanist.consistency');

    # Every replica is within the pool's thresholds now, so only the session's floor keeps it from pg3.
    $t->set('pool *', max_lag_bytes => 0, consistency => 'session', freshness_wait => '20ms');
    $t->set('node pg2', group => 'default, current');
    rules(a => { statement => $id, groups => 'reports', consistency => 'eventual' },
        b => { statement => explained('USER app', 'SELECT a FROM t')->{id}, groups => 'current' });
    for my $begin ('', 'BEGIN') {
        my @seen = map {
            my $w       = $t->wire;
            my @queries = ($begin, 'SELECT a FROM t', $REPORT, $READ);
            $w->send_raw(join '', map { Wire::message('Q', Wire::cstr($_)) } @queries);
            join ' ', map { $w->result->{rows}[0][0] // () } @queries;
        } 1 .. 5;
        is_deeply(\@seen, [ ('2 1 2') x 5 ], ($begin ? 'a transaction' : 'a session') . ' does not go back in time behind an eventual read');
    }
    $t->set('pool *', max_lag_bytes => undef, consistency => undef, freshness_wait => undef);
    $t->set('node pg2', group => undef)->set('node pg3', group => 'reports');
    $c->resume_replay('pg3');
    $c->wait_catchup;
};

subtest 'a statement moved to the primary' => sub {
    rules((map { ("filler-$_" => { statement => sprintf('%016x', $_), refuse => 'no' }) } 1 .. 1000), moved => { statement => $id, groups => 'primary' });
    eventually_ok(sub { nodes_of($other) eq 'pg2' }, 'other statements stay on replicas');
    is(nodes_of($other, $REPORT), 'pg1', 'behind a thousand rules');
    $other->value($_) for 'BEGIN READ ONLY', $READ, $REPORT, 'COMMIT';
    is($other->value('SHOW tanist.node'), 'pg1', 'a transaction leaves its replica for it');

    rules(moved => { statement => $id, groups => 'primary' });
    my $http = Http->new(port => $http_port, daemon => $t);
    my ($row) = $t->console('SHOW RULES');
    is_deeply([ @$row{qw(rule matches actions requests primary)} ], [ 'moved', "statement = $id", 'groups = primary', 13, 13 ], 'SHOW RULES counts across a reload');
    is($http->get('/api/v1/rules')->{json}[0]{requests}, 13, 'the JSON API');
    like($http->get('/metrics')->{content}, qr/^tanist_rule_requests_total\{rule="moved"\} 13$/m, 'the metrics');
};

subtest 'a transaction on a replica' => sub {
    # Only with this setting does an ordinary transaction read there.
    $t->set('routing', transaction_reads => 'replica');
    rules(moved => { statement => $id, groups => 'reports, default' });
    poll_until(sub { node_of($other, $REPORT) eq 'pg3' });
    $other->value($_) for 'BEGIN', $READ, $REPORT, 'COMMIT';
    is($other->value('SHOW tanist.node'), 'pg3', 'moves to the preferred group of a statement');
    rules(moved => { statement => $id, refuse => 'no' });
    for my $before ([], [$READ]) {
        $other->value($_) for 'BEGIN', @$before, 'SAVEPOINT s';
        is($other->query($REPORT)->{error}{C}, '42501', 'fails at a refusal');
        is($other->query('ROLLBACK TO s')->{status}, 'T', 'and its savepoint holds');
        $other->value('COMMIT');
    }
};

subtest 'check' => sub {
    my @cases = (
        [ "[rule b]\ngroups = nowhere",          qr/:\d+:1: error: \[rule b\].*no node is in the group "nowhere"/ ],
        [ "[rule b]\ngroups = primary, default", qr/error: .*primary only at its end/ ],
        [ "[rule b]\nlistener = third",          qr/error: .*there is no \[listen third\]/ ],
        [ "[rule b]\nstatement = SELECT",        qr/error: .*is no statement id/ ],
        [ "[rule b]\nclient_address = 10/8",     qr/error: .*is no address/ ],
        [ "[rule b]\nstatement = $id\nuser = x", qr/warning: \[rule b\].*can never match: \[rule moved\]/ ],
        [ '',                                    qr/warning: \[node pg3\].*named by no rule/ ]);
    for my $case (@cases) {
        my ($text, $says) = @$case;
        $t->write_conf;
        append_to_file($t->conf_file, "$text\n");
        my ($rc, $out, $err) = $t->cli('check');
        like("$out$err", $says, $text =~ tr/\n/ /r || 'a group without a rule');
        is($rc != 0, scalar("$says" =~ /error/), 'only an error fails');
    }
    my $mark = $t->log_offset;
    rules(a => { user => 'app' }, b => { user => 'app', refuse => 'no' });
    is(($t->console('SHOW RULES'))[1]{shadowed_by}, 'a', 'SHOW RULES names the rule that shadows another');
    ok($t->wait_for_event('config.warning', $mark), 'and the reload logs it');
};

subtest 'a restart' => sub {
    rules(a => { listener => 'second', groups => 'reports' });
    my $w = $t->wire('app', port => $second_port);
    $t->reload;
    my $old = $t->takeover;
    is($t->ended($old), 0, 'the old process has passed its sessions on');
    eventually_ok(sub { nodes_of($w) eq 'pg3' }, 'a session keeps its listener');
};

done_testing();
