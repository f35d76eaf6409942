# A smart shutdown ends although two tanists have connections. The primary serves for as long as it has other sessions.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Wire;

# Sessions that ask for their backend are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid' });

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->sql('pg1', q{CREATE ROLE watcher LOGIN IN ROLE pg_monitor PASSWORD 'watcher-secret'; GRANT SELECT ON pg_authid, pg_shadow TO watcher});
$c->wait_catchup;

# Two daemons without etcd must leave the failover to somebody else.
my @t = map { Readiness::daemon(cluster => $c, name => $_, settings => { failover => { mode => 'follow' } }) } qw(one two);
$_->start for @t;
$_->wait_current for @t;

sub begin_shutdown { my ($name) = @_; return kill 'TERM', $c->node($name)->{_pid} }
sub direct { my ($name) = @_; return Wire->connect(port => $c->node($name)->port, user => 'other', password => 'other-secret', database => 'postgres') }

sub stops
{
    my ($name, $why, $meanwhile) = @_;
    local $Test::Builder::Level = $Test::Builder::Level + 1;
    eventually_ok(sub { $meanwhile->() if $meanwhile; !-e $c->node($name)->data_dir . '/postmaster.pid' }, $why);
    $c->node($name)->_update_pid(0);
}

# Returns a session whose open transaction runs on that replica.
sub reader_on
{
    my ($t, $name) = @_;
    my $w = $t->wire('app', port => $t->{reads});
    poll_until(sub { $w->query('ROLLBACK; BEGIN READ ONLY'); $w->value('SELECT inet_server_port()') == $c->node($name)->port or
        do { $w = $t->wire('app', port => $t->{reads}); 0 } });
    return $w;
}

subtest 'a replica' => sub {
    my ($open, $reader) = (reader_on($t[0], 'pg2'), $t[1]->wire);
    reader_on($t[1], 'pg2')->query('COMMIT');
    my @errors;
    my $read = sub { push @errors, $reader->query('SELECT count(*) FROM t')->{error} // () };
    begin_shutdown('pg2');
    eventually_ok(sub { $read->(); 2 == grep { $_->find_event('node.shutdown.drains', 0, node => 'pg2') } @t }, 'both tanists notice it');
    Readiness::prints($t[0], qr/pg2 .*is starting up or shutting down/, 'status names it');
    is(Readiness::summary($t[0]), $Readiness::WELL, 'clients can write');
    is($open->value('SELECT inet_server_port()'), $c->node('pg2')->port, 'an open transaction goes on there');
    is($open->query('COMMIT')->{error}, undef, 'and ends');
    stops('pg2', 'then the replica stops', $read);
    is_deeply(\@errors, [], 'no read has failed');
};

subtest 'the primary' => sub {
    my @writers = map { $_->wire } @t;
    my $open    = $t[1]->wire;
    my $pid     = $open->value('BEGIN; INSERT INTO t VALUES (0); SELECT pg_backend_pid()');
    my $listener = $t[0]->wire;
    $listener->value('LISTEN news');
    $_->value('INSERT INTO t VALUES (1)') for @writers;
    my $other     = direct('pg1');
    my $other_pid = $other->value('SELECT pg_backend_pid()');
    begin_shutdown('pg1');
    Readiness::prints($_, qr/pg1 is shutting down.* waits for 2 other sessions: .*pid $other_pid \(role other/, "$_->{name} names the direct session") for @t;
    is($_->query('INSERT INTO t VALUES (2)')->{error}, undef, 'writes go on') for @writers;
    Readiness::says($_, 'ok: status 6, readyz 200, login ok, metric 1', "so $_->{name} passes its health check, and only status fails") for @t;

    $other->terminate;
    Readiness::prints($_, qr/waits for 1 other session: pid $pid \(role app/, "$_->{name} names the transaction that a client keeps open") for @t;
    is($_->query('INSERT INTO t VALUES (3)')->{error}, undef, 'writes still go on') for @writers;
    is($_->find_event('node.shutdown.drains', 0, node => 'pg1'), undef, "$_->{name} has closed nothing") for @t;
    is($open->query('COMMIT')->{error}, undef, 'the transaction commits');
    stops('pg1', 'then the primary stops');
    $c->node('pg1')->start;
    Readiness::says($_, $Readiness::WELL, "$_->{name}: all is well after its start") for @t;
    is($writers[0]->value('SELECT count(*) FROM t WHERE a = 0'), 1, 'the commit is there');
};

subtest 'a session that outlasts the drain' => sub {
    my ($job, $frozen) = map { $_->wire } @t;
    # This session plays a third tanist, which has begun to drain.
    my $third = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'postgres');
    $third->value(q{SET application_name = 'tanist'; SELECT pg_advisory_lock_shared(1952542323, 0)});
    $_->value('BEGIN; INSERT INTO t VALUES (6)') for $job, $frozen;
    TestEnv::suspend($t[1]->pid);
    begin_shutdown('pg1');
    stops('pg1', 'the primary stops beside an open transaction, and beside the connections of a tanist that stands still');
    kill 'CONT', $t[1]->pid;
    $c->node('pg1')->start;
    like($job->query('COMMIT')->{error}{M}, qr/\blost\b/, 'the transaction is lost');
    Readiness::says($_, $Readiness::WELL, "$_->{name}: all is well after its start") for @t;
};
$_->stop for @t;

subtest 'a monitoring role that may not read postmaster.pid' => sub {
    my $t = Readiness::daemon(cluster => $c, name => 'plain', settings => { failover => { mode => 'follow' } });
    $t->set('cluster prod', monitor => q{'user=watcher password=watcher-secret dbname=postgres'});
    $t->start;
    my ($first, $second) = map { $t->wire } 1, 2;
    $first->value('BEGIN; INSERT INTO t VALUES (4)');
    $c->sql('pg1', q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app' AND state = 'idle'});
    poll_until(sub { !grep { $_->{state} eq 'idle' && $_->{port} == $c->node('pg1')->port } $t->console('SHOW SERVERS') });
    begin_shutdown('pg1');
    # Its pool needs another connection, whose refusal is the hint.
    $second->send_message('Q', Wire::cstr('INSERT INTO t VALUES (5)'));
    ok($t->wait_for_event('node.shutdown.waits', 0, node => 'pg1'), 'a refused login shows the shutdown');
    is($first->query('COMMIT')->{error}, undef, 'the transaction commits');
    is($second->result->{error}, undef, 'the waiting client gets its connection');
    stops('pg1', 'the primary stops');
    $t->stop(signal => 'INT');
};

done_testing();
