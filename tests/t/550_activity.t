# SHOW ACTIVITY, its orders and the sums over members: three members show one cluster, whichever is asked.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use List::Util qw(sum0);
use Members;
use PostgreSQL::Test::Utils;
use Relay;
use TanistCluster;
use TestEnv qw($top eventually_ok poll_until);
use Test::More;
use Wire;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE account (id int PRIMARY KEY, note text); INSERT INTO account VALUES (1), (2); GRANT ALL ON account TO app', 'app');
$c->wait_catchup;
my $etcd = EtcdCluster->new(members => 1);

# The others reach t2 through a relay, which records what the network would see.
my ($relay, $record) = (undef, PostgreSQL::Test::Utils::tempdir() . '/record');
my ($t1, $t2, $t3) = Members::start(
    cluster => $c,
    etcd    => $etcd,
    prepare => sub {
        my ($t) = @_;
        return if $t->{name} ne 't2';
        $relay = Relay->new(port => $t->port, record => $record);
        $t->set(coordination => address => '127.0.0.1:' . $relay->port);
    });

sub activity { my ($t) = @_; return { map { $_->{application_name} => $_ } $t->console('SHOW ACTIVITY') } }
sub begin_query { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)); return $w }

sub named { my ($t, $name) = @_; return $t->wire('app', parameters => { application_name => $name }) }

sub direct
{
    my ($name) = @_;
    return Wire->connect(host => '127.0.0.1', port => $c->node('pg1')->port, database => 'app', user => 'app', password => 'app-secret',
        parameters => { application_name => $name });
}

# Waits until the row of this application has such a value, and returns all rows.
sub once
{
    my ($t, $name, $column, $pattern) = @_;
    my $rows;
    poll_until(sub { (($rows = activity($t))->{$name}{$column} // '') =~ $pattern });
    return $rows;
}

is_deeply(activity($t1), {}, 'an idle cluster lists nothing');

subtest 'a lock of one member blocks clients of all' => sub {
    my $holder = named($t2, 'holder');
    $holder->query(q(BEGIN; UPDATE account SET note = 'first-secret' WHERE id = 1));
    my $first = begin_query(named($t1, 'first'), q(UPDATE account SET note = 'second-secret' WHERE id = 1));
    once($t1, 'first', blocked_by => qr/./);
    my $later = begin_query(named($t3, 'later'), 'UPDATE account SET note = NULL WHERE id = 1');
    for my $t ($t1, $t2, $t3) {
        my $rows = once($t, 'holder', blocks => qr/^2$/);
        is_deeply([ @{ $rows->{holder} }{qw(member user database addr node state statement)} ],
            [ qw(t2 app app 127.0.0.1 pg1), 'idle in transaction', 'BEGIN; UPDATE account SET note = ? WHERE id = ?' ], "$t->{name} shows the holder");
        is_deeply([ @{ $rows->{first} }{qw(member state waits_for blocked_by)} ], [ qw(t1 active Lock:transactionid), $rows->{holder}{client} ],
            'and who waits for it');
        is($rows->{later}{blocked_by}, $rows->{first}{client}, 'and who waits behind that one');
    }
    my $rows = activity($t3);
    ok($rows->{holder}{blocks_ms} > 0 && $rows->{holder}{transaction_ms} >= $rows->{first}{age_ms}, 'with their ages');
    my ($rc, $out) = $t3->cli('activity');
    like($out, qr/\A.*\n\Q$rows->{holder}{client}\E +pg1 +idle in transaction.*\n  user app, database app, application holder, from 127.0.0.1\n  BLOCKS 2,/,
        'the command begins with the holder');
    unlike($out, qr/secret/, 'and shows no value');

    ($rc, undef, my $err) = $t1->cli('activity', 'cancel', $rows->{holder}{client});
    like("$rc $err", qr/^4 .*runs no statement/, 'an idle client has nothing to cancel');
    is(($t1->cli('activity', 'cancel', $rows->{later}{client}))[0], 0, 'a statement of another member is cancelled');
    is($later->result->{error}{C}, '57014', 'with the usual error');
    is($later->value('SELECT 1'), 1, 'and its session goes on');
    is($t3->{http}->post('/api/v1/kill_client', { id => $rows->{holder}{client} })->{status}, 200, 'a client of another member is ended by HTTP');
    is($holder->read_message->[0], 'E', 'which is told so');
    is($first->result->{error}, undef, 'and the lock is released');
    like(join(' ', $t1->cli('activity', 'end', $_->[0])), $_->[1], "$_->[0] is refused")
        for [ $rows->{holder}{client}, qr/^4 .*t2: there is no client with this id/s ], [ 'nobody:1', qr/^1 .*no member "nobody"/s ],
        [ 'pg9/1', qr/^1 .*no node "pg9"/s ], [ 'pg1/1', qr/^1 .*no client with this process id/s ], [ 't2:', qr/^1 .*not the id/s ];
};

subtest 'a direct session blocks' => sub {
    my ($holder, $bystander) = map { direct($_) } qw(psql bystander);
    $bystander->query('BEGIN');
    $holder->query('SET standard_conforming_strings = off; SET escape_string_warning = off');
    $holder->query(q(BEGIN; UPDATE account SET note = 'it\'s a secret' WHERE id = 2));
    my $waiter = begin_query(named($t2, 'waiter'), 'UPDATE account SET note = NULL WHERE id = 2');
    my $rows = once($t1, 'psql', blocks => qr/^1$/);
    like($rows->{psql}{client}, qr{^pg1/\d+$}, 'it is named by its node and process');
    is_deeply([ @{ $rows->{psql} }{qw(member addr statement)} ], [ undef, '127.0.0.1', 'BEGIN; UPDATE account SET note =...' ], 'with its text, but no value');
    is($rows->{waiter}{blocked_by}, $rows->{psql}{client}, 'the client waits for it');
    ok(!$rows->{bystander}, 'a direct session that blocks nobody is left out');
    is(($t3->cli('activity', 'end', $rows->{psql}{client}))[0], 0, 'it is ended');
    is($waiter->result->{error}, undef, 'and the client goes on');
};

subtest 'an idle session holds an advisory lock' => sub {
    my $holder = named($t3, 'job');
    $holder->query('SELECT pg_advisory_lock(7)');
    ok(!activity($t1)->{job}, 'it is not listed while nobody waits');
    my $waiter = begin_query(named($t1, 'next job'), 'SELECT pg_advisory_xact_lock(7)');
    is(once($t2, 'job', blocks => qr/^1$/)->{job}{state}, 'idle', 'and is once somebody does');
    $holder->terminate;
    is($waiter->result->{error}, undef, 'until it leaves');
};

subtest 'many sessions block one' => sub {
    my @holders = map { direct("holder$_") } 1 .. 6;
    $_->query('SELECT pg_advisory_lock_shared(8)') for @holders;
    my $waiter = begin_query(named($t1, 'behind six'), 'SELECT pg_advisory_xact_lock(8)');
    my $rows   = once($t1, 'behind six', blocked_by => qr/./);
    my @pids   = sort { $a <=> $b } map { $_->{backend_pid} } @holders;
    is($rows->{'behind six'}{blocked_by}, join(', ', map { "pg1/$_" } @pids[ 0 .. 3 ]), 'four of them are named');
    is(scalar(grep { /^holder\d/ } keys %$rows), 6, 'and all are listed');
    my $plan = $c->sql('pg1', 'EXPLAIN (ANALYZE, TIMING off, COSTS off) ' . slurp_file("$top/proxy/admin/queries/activity.sql"));
    like($plan, qr/CTE edge\n.*actual rows=4\b/, 'the query keeps only those four, however long a queue is');
    $_->terminate for @holders;
    is($waiter->result->{error}, undef, 'the waiter goes on when they leave');
};

subtest 'counters of all members' => sub {
    my $long = 'SELECT ' . join(', ', map { "id AS a_rather_long_name_of_column_$_" } 1 .. 60) . ' FROM account WHERE ';
    $_->wire->query("${long}id = 1") for $t1, $t2, $t3;
    $t2->wire->query("${long}note = 'x'");
    my %calls = map { $_->{statement} =~ /^SELECT id AS .* \.\.\. FROM account WHERE (\w+) = \?$/ ? ($1 => $_->{calls}) : () } $t1->console('SHOW STATEMENTS');
    is_deeply(\%calls, { id => 3, note => 1 }, 'statements are added up, and long ones are told apart');
    my $writes = sub { sum0 map { $_->{writes} } $_[0]->console($_[1]) };
    is($writes->($t1, 'SHOW NODES OF ALL MEMBERS'), sum0(map { $writes->($_, 'SHOW NODES') } $t1, $t2, $t3), 'other tables are on request');
    is(sum0(map { $_->{writes} } @{ $t3->{http}->get('/api/v1/nodes?members=all')->{json} }), $writes->($t1, 'SHOW NODES OF ALL MEMBERS'), 'also by HTTP');
    is($t3->{http}->get('/api/v1/stats?members=all')->{status}, 400, 'a table that cannot be added up says so');
    like(($t1->cli('show', 'stats_users', '--all-members', '--format', 'tsv'))[1], qr/^database\tuser\t.*\napp\tapp\t/, 'one command shows any table');
    like(join(' ', $t1->cli('show', 'pool')), qr/^1 .*did you mean SHOW POOLS/s, 'and helps with a wrong name');
};

subtest 'between members' => sub {
    my $traffic = join '', map { pack 'H*', (split)[2] } split /\n/, slurp_file($record);
    like($traffic, qr/SHOW ACTIVITY/, 'the relay has seen the questions');
    unlike($traffic, qr/account|holder/, 'and no statement or name');
    my ($question) = grep { /SHOW ACTIVITY/ } map { pack 'H*', (split)[2] } split /\n/, slurp_file($record);
    my $again = Wire->open('127.0.0.1', $t2->port);
    $again->send_raw($question);
    ok($again->closed_in, 'a question that is sent again ends its connection');
    is($again->{in}, '', 'without a reply');

    my $open = named($t3, 'open');
    $open->query('BEGIN; UPDATE account SET note = NULL WHERE id = 1');
    $relay->set(mode => 'drop');
    my ($rc, $out, $err) = $t1->cli('activity');
    like("$rc $err", qr/^0 WARNING: +the list is incomplete: no answer from member t2$/, 'a silent member is named');
    like($out, qr/application open/, 'and the rest is shown');
    is($t1->{http}->get('/api/v1/statements')->{headers}{'tanist-silent'}, 'member t2', 'HTTP names it in a header');
    like(join(' ', $t1->cli('activity', 'end', 't2:64')), qr/^5 .*member t2 does not answer/s, 'an order to it has an unknown outcome');
    $relay->set(mode => 'pass');
};

subtest 'a member that has crashed' => sub {
    $t3->kill9;
    $t3->start;
    eventually_ok(sub { 'following' eq join '', map { $_->{state} } grep { $_->{member} eq 't3' } $_->console('SHOW MEMBERS') }, "is listed once by $_->{name}")
        for $t1, $t3;
    my $open = named($t3, 'after');
    $open->query('BEGIN; UPDATE account SET note = NULL WHERE id = 2');
    is(once($t1, 'after', member => qr/./)->{after}{member}, 't3', 'and answers again');
    is(($t1->cli('activity'))[2], '', 'without a warning');
};

$_->stop for $t1, $t2, $t3;
$relay->stop;
done_testing();
