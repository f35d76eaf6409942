# tanist.* holds however it is given: start-up parameters, defaults of role and database, set_config(), several statements in one text,
# prepared statements. One server connection on each node serves all sessions, so a value that leaked would show.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE kv AS SELECT 0 AS v;
GRANT ALL ON kv TO app;
CREATE FUNCTION here() RETURNS int STABLE LANGUAGE sql AS 'SELECT inet_server_port()';
CREATE FUNCTION choose(value text) RETURNS text LANGUAGE sql AS $$SELECT set_config('tanist.consistency', value, false)$$;
SQL
$c->wait_catchup;
my %node = map { $c->node($_)->port => $_ } $c->names;
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        tanist  => { workers => 1 },
        'pool *' => { pool_size => 1 },
        # The level is the subject here, and at eventual the node of a read depends on nothing else.
        routing => { consistency => 'eventual', transaction_reads => 'replica', max_lag => '0', max_lag_bytes => '0' } });
$t->start;

sub node { my ($w) = @_; return $node{ $w->value('SELECT here()') } }
sub level { my ($w) = @_; return $w->value('SHOW tanist.consistency') }
sub with_options { my ($options, %o) = @_; return $t->wire('app', parameters => { options => $options }, %o) }

sub is_level
{
    my ($w, $level, $name) = @_;
    my @got = (level($w), $w->value(q{SELECT current_setting('tanist.consistency')}), node($w));
    return is_deeply(\@got, [ $level, $level, $level eq 'primary' ? 'pg1' : 'pg2' ], "$name: SHOW, current_setting() and the node");
}

# The SQLSTATEs of the warnings that a text gets.
sub warnings_of
{
    my ($w, $sql) = @_;
    $w->send_message('Q', Wire::cstr($sql));
    return [ map { Wire::fields($_->[1])->{C} } grep { $_->[0] =~ /[NE]/ } $w->read_until('Z') ];
}

sub send_batch { my ($w, @messages) = @_; $w->send_raw(join '', @messages, Wire::sync()); return $w->result }
sub run_named { my ($name) = @_; return Wire::bind('', $name) . Wire::execute('') }

my $bystander = $t->wire;
eventually_ok(sub { node($bystander) eq 'pg2' }, 'reads are on the replica');

subtest 'statements' => sub {
    my $sets = q{SET tanist.consistency = 'primary'};
    my %ways = (
        'SET'                    => sub { $_[0]->query($sets) },
        'SET after a comment'    => sub { $_[0]->query("/* a */ $sets") },
        'SET with a quoted name' => sub { $_[0]->query(q{SET "tanist.consistency" = 'primary'}) },
        'the first of two'       => sub { $_[0]->query("$sets; SELECT 1") },
        'the second of two'      => sub { $_[0]->query("SET lock_timeout = '5s'; $sets") },
        'set_config()'           => sub { $_[0]->query(q{SELECT set_config('tanist.consistency', 'primary', false)}) },
        'bound parameters'       => sub { $_[0]->extended('SELECT set_config($1, $2, false)', 'tanist.consistency', 'primary') },
        'a function'             => sub { $_[0]->query(q{SELECT choose('primary')}) },
        'a named statement'      => sub { send_batch($_[0], Wire::parse('s', $sets)); send_batch($_[0], run_named('s')) },
        'an unnamed statement'   => sub { send_batch($_[0], Wire::parse('', $sets));  send_batch($_[0], run_named('')) },
        'a pipeline'             => sub { send_batch($_[0], map { Wire::parse('', $_) . run_named('') } $sets, 'SELECT 1') },
        'a named statement in a pipeline' => sub {
            send_batch($_[0], Wire::parse('s', $sets));
            send_batch($_[0], Wire::parse('', 'SELECT 1'), run_named(''), run_named('s'));
        });
    for my $way (sort keys %ways) {
        my $w = $t->wire;
        is($ways{$way}->($w)->{error}, undef, "$way is accepted");
        is_level($w, 'primary', $way);
        my $seen = $bystander->value(q{SELECT /* tanist: primary */ current_setting('tanist.consistency', true)}) || '';
        is_deeply([ $seen, level($bystander), node($bystander) ], [ '', 'eventual', 'pg2' ], "$way leaves other sessions alone");
        $w->query('SELECT 1; RESET tanist.consistency');
        is(node($w), 'pg2', "RESET undoes $way");
    }
};

subtest 'transactions' => sub {
    my $w = $t->wire;
    $w->query($_) for 'BEGIN', q{SELECT set_config('tanist.consistency', 'primary', false)}, 'ROLLBACK';
    is(level($w), 'eventual', 'ROLLBACK undoes set_config()');
    $w->query($_) for 'BEGIN', 'UPDATE kv SET v = 0', q{SET tanist.consistency = 'primary'}, 'SET work_mem = 5000', 'ROLLBACK';
    is(node($w), 'pg2', 'ROLLBACK undoes a SET that is sent alone');
    $w->query($_) for q{SET tanist.consistency = 'primary'}, 'BEGIN', 'UPDATE kv SET v = 0', 'RESET tanist.consistency', 'SET work_mem = 5000', 'ROLLBACK';
    is_level($w, 'primary', 'and a RESET');
    $w->query($_) for q{SELECT set_config('tanist.consistency', 'primary', false)}, 'RESET ALL';
    is(node($w), 'pg2', 'RESET ALL undoes set_config()');
    $w->query('BEGIN');
    is(node($w), 'pg2', 'a transaction reads on the replica');
    $w->query(q{SET tanist.consistency = 'primary'});
    is(node($w), 'pg1', 'a SET that is sent alone applies to its next read');
    $w->query('COMMIT');
    is_level($w, 'primary', 'after that transaction');
};

subtest 'SHOW as a named statement' => sub {
    my $w = $t->wire;
    $w->send_raw(Wire::parse('n', 'SHOW tanist.node') . Wire::describe('S', 'n') . Wire::flush());
    is(join('', map { $_->[0] } $w->read_until('TE')), '1tT', 'Parse, Describe and Flush are answered');
    node($w);
    is_deeply(send_batch($w, run_named('n'))->{rows}, [ ['pg2'] ], 'it runs');
    is(send_batch($w, Wire::parse('n', q{SET tanist.route = 'auto'}))->{error}{C}, '42P05', 'its name is taken');
    send_batch($w, Wire::close_message('S', 'n'));
    is(send_batch($w, run_named('n'))->{error}{C}, '26000', 'Close drops it');
    $w->send_raw(Wire::parse('', 'SHOW tanist.colour') . Wire::describe('S', '') . Wire::flush());
    my $r = send_batch($w, run_named(''));
    is_deeply([ $r->{error}{C}, $r->{types} ], [ '42704', '1tEZ' ], 'an error before a Flush skips messages up to Sync');
};

subtest 'the other settings' => sub {
    my $w = with_options('-c tanist.route=primary --tanist.max-lag=2s');
    is_deeply([ node($w), $w->value('SHOW tanist.max_lag') ], [ 'pg1', '2000ms' ], 'route and max_lag as options');
    $c->pause_replay('pg2');
    $w->query('UPDATE kv SET v = 1');
    my $floor;
    poll_until(sub { $floor = $w->query('SHOW tanist.floor')->{rows}[0][0] });
    my $reader = with_options('-c tanist.consistency=session');
    $reader->extended(q{SELECT set_config('tanist.floor', $1, false)}, $floor);
    is($reader->value('SELECT v FROM kv'), 1, 'a floor by set_config()');
    is(with_options("-c tanist.consistency=session -c tanist.floor=$floor")->value('SELECT v FROM kv'), 1, 'a floor as an option');
    is(with_options('-c tanist.consistency=session')->value('SELECT v FROM kv'), 0, 'without it the read is stale');
    $c->resume_replay('pg2');
};

subtest 'wrong values' => sub {
    is(with_options('-c tanist.consistency=strong', fail_ok => 1)->{error}{C}, '22023', 'a wrong option refuses the login');
    like(($t->psql('app', 'SELECT 1', options => '-c tanist.consistancy=global'))[2], qr/WARNING: +tanist.consistancy has no effect/, 'an unknown option');
    my $w = with_options('-c tanist.consistency=primary');
    is_deeply(warnings_of($w, q{SELECT set_config('tanist.consistency', 'strong', false)}), ['22023'], 'set_config() gets a warning');
    is_level($w, 'primary', 'the previous value stays');
    is_deeply(warnings_of($w, q{SELECT 1; SET tanist.node = 'pg1'}),                   ['42704'], 'a name that cannot be set');
    is_deeply(warnings_of($w, q{SELECT set_config('tanist.route', 'primary', true)}), ['0A000'], 'a value for one transaction');
    my $reader = $t->wire;
    is_deeply([ map { @{ warnings_of($reader, $_) } } 'BEGIN', q{SELECT set_config('tanist.route', 'primary', true)}, 'SELECT 1', 'COMMIT' ],
        ['0A000'], 'the same in a transaction that reads on a replica');
    is_deeply(warnings_of($w, 'RESET work_mem'),                                      [],        'no warning is repeated');
};

subtest 'precedence' => sub {
    $c->sql('pg1', q{ALTER DATABASE app SET tanist.consistency = 'primary'});
    $c->wait_catchup;
    eventually_ok(sub { level($t->wire) eq 'primary' }, 'the database overrides the configuration');
    my $w = $t->wire;
    is_level($w, 'primary', 'ALTER DATABASE');
    for my $reset ('RESET tanist.consistency', 'SELECT 1; RESET tanist.consistency', 'DISCARD ALL') {
        $w->query($_) for q{SET tanist.consistency = 'eventual'}, $reset;
        is_level($w, 'primary', "$reset returns to the database's value");
    }

    $c->sql('pg1', q{ALTER ROLE app SET tanist.consistency = 'eventual'});
    $c->wait_catchup;
    eventually_ok(sub { level($t->wire) eq 'eventual' }, 'the role overrides the database');
    is(level($w), 'primary', 'an open session keeps its value');
    is(level($t->wire('app', user => 'other')), 'primary', 'another role keeps its value');

    is_level($t->wire('app', parameters => { 'tanist.consistency' => 'primary' }), 'primary', 'a start-up parameter overrides the role');
    $w = with_options('-c tanist.consistency=primary');
    for my $reset ('RESET ALL', 'RESET tanist.consistency', 'DISCARD ALL', q{SELECT set_config('tanist.consistency', NULL, false)}) {
        $w->query(q{SELECT set_config('tanist.consistency', 'global', false)});
        is(level($w), 'global', 'set_config() overrides the option');
        $w->query($reset);
        is_level($w, 'primary', "$reset returns to the option");
    }

    $c->sql('pg1', q{ALTER ROLE app SET tanist.consistency = 'strong'});
    eventually_ok(sub { ($t->psql('app', 'SELECT 1'))[2] =~ /WARNING: +tanist.consistency takes/ }, 'a wrong default gets a warning at login');
};

subtest 'an unknown name among the defaults' => sub {
    my $warnings = sub { ($t->psql('app', 'SELECT 1', user => $_[0]))[2] };
    $c->sql('pg1', q{ALTER ROLE app RESET ALL; ALTER ROLE other SET tanist.consistancy = 'global'});
    $c->wait_catchup;
    eventually_ok(sub { $warnings->('other') =~ /WARNING: +tanist.consistancy has no effect/ }, 'of the role');
    eventually_ok(sub { $warnings->('app') eq '' }, 'not of another role');
    $c->sql('pg1', q{ALTER DATABASE app SET tanist.node = 'pg1'});
    $c->wait_catchup;
    eventually_ok(sub { $warnings->('app') =~ /WARNING: +tanist.node has no effect/ }, 'of the database');

    $c->sql('pg1', q{REVOKE SELECT ON pg_db_role_setting FROM PUBLIC; GRANT SELECT ON pg_db_role_setting TO tanist}, 'app');
    $c->sql('pg1', q{ALTER ROLE app SET tanist.consistency = 'global'});
    eventually_ok(sub { level($t->wire) eq 'global' }, 'a role that may not read the names has its defaults');
    ok(!$t->find_event('server.unverified'), 'and its server connections are verified');
};

$t->stop;
done_testing();
