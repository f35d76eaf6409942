# The backends of READ ONLY transactions and the limits of pools.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => 'max_connections = 30');
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO PUBLIC', 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 2 }, 'pool *' => { pool_size => 3, reserve_pool_size => 0 } });
$t->start;
$t->wait_current;

my $WRITE = 'INSERT INTO t VALUES (1) RETURNING a';
sub run { my ($w, @texts) = @_; $w->value($_) for @texts; return $w }
sub reader { return run($t->wire, 'BEGIN READ ONLY', 'SELECT 1') }
sub ask { my ($w, $text) = @_; $w->send_message('Q', Wire::cstr($text)); return $w }
sub outcome { my ($w) = @_; return $w->result->{error}{C} // 'ok' }
sub waiting { return scalar grep { ($_->{waits_for} // '') eq 'pool_size' } $t->console('SHOW CLIENTS') }
sub configure { my (@setting) = @_; $t->set(@setting)->reload; $t->console('RECONNECT'); return }

subtest 'connections that readers have opened do not lift pool_size' => sub {
    my @w = map { reader() } 1 .. 7;
    run($_, 'SELECT now()', 'COMMIT') for @w;
    run($_, "BEGIN; $WRITE") for @w[ 0 .. 2 ];
    ask($_, $WRITE) for @w[ 3 .. 5 ];
    ask($w[6], 'BEGIN READ ONLY');
    eventually_ok(sub { waiting() == 4 }, 'writes and a BEGIN READ ONLY wait');
    run($w[0], 'COMMIT');
    is(outcome($_), 'ok', 'and get their turn') for @w[ 3 .. 6 ];
    is(outcome(ask(run($w[6], 'SELECT 1'), 'SELECT now()')), 'ok', 'the reader has its now()');
    $_->terminate for @w;
};

subtest 'a queue that stands still' => sub {
    my $old = reader();
    configure('pool *', reserve_pool_timeout => '200ms');
    my @writers = map { run($t->wire, "BEGIN; $WRITE") } 1 .. 3;
    is(outcome(ask($old, 'SELECT now()')), 'ok', 'a reader that has its backend does not queue again');
    my $new = reader();
    is(outcome(ask($new, 'SELECT now()')), '40001', 'a new one goes on without a backend');
    $_->terminate for $old, $new, @writers;
    configure('pool *', map { $_ => undef } qw(reserve_pool_timeout pool_size));
};

subtest 'the oldest reader gives way' => sub {
    my $other = $t->wire('app', user => 'other');
    configure('tanist', max_db_connections => 6);
    my @w = map { reader() } 1 .. 6;
    is(outcome(ask($other, $WRITE)), 'ok', 'to a writer of another pool');
    is_deeply([ map { outcome(ask($_, 'SELECT now()')) } @w[ 0, -1 ] ], [ '40001', 'ok' ], 'and the newest keeps its backend');
    $_->terminate for $other, @w;
    configure('tanist', max_db_connections => undef);
};

subtest 'direct programs have the rest of the primary' => sub {
    my $other = $t->wire('app', user => 'other');
    $t->console('RECONNECT');
    poll_until(sub { !$c->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE usename = 'other')) });
    my @w = map { reader() } 1 .. 6;
    my @direct;
    push @direct, Wire->connect(port => $c->node('pg1')->port, database => 'app', user => 'app', password => 'app-secret', fail_ok => 1)
        until @direct && $direct[-1]{error};
    is(outcome(ask($other, $WRITE)), 'ok', 'idle readers do not keep a writer of another pool out');
    is(outcome(ask($_, 'TABLE t')), 'ok', 'and go on') for @w;
    $_->close for $other, @w, @direct;
};

$t->stop;
done_testing;
