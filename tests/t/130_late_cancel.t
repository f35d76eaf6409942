# A cancel request that the node carries out after tanist has stopped waiting for it hits no other client.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
# Both clients would use the one connection.
my $t = Tanist->new(cluster => $c, settings => { 'pool *' => { pool_size => 1, reserve_pool_size => 0 } });
$t->start;
$t->wait_current;
my ($canceller, $next) = map { $t->wire } 1, 2;
my $console = $t->wire('tanist', user => 'tanist');
my $direct  = Wire->connect(port => $c->node('pg1')->port, user => 'app', password => 'app-secret');

sub cancels_under_way
{
    my $r = $console->query('SHOW POOLS');
    my ($column) = grep { $r->{names}[$_] eq 'sv_being_canceled' } 0 .. $#{ $r->{names} };
    return grep { $_->[$column] } @{ $r->{rows} };
}

$direct->value('BEGIN; LOCK t');
$canceller->send_message('Q', Wire::cstr('INSERT INTO t VALUES (1)'));
$c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'));
my $postmaster = $c->node('pg1')->{_pid};
TestEnv::suspend($postmaster);
$canceller->cancel;
$direct->value('COMMIT');
is($canceller->result->{tags}[0], 'INSERT 0 1', 'the statement ends before the postmaster has read the request');
poll_until(\&cancels_under_way);
poll_until(sub { !cancels_under_way() });

$next->send_message('Q', Wire::cstr('INSERT INTO t SELECT 2 FROM pg_sleep(2)'));
ok($next->silent_for(0.5), 'another client has sent a write');
kill 'CONT', $postmaster;
is($next->result->{error}, undef, 'the late request does not cancel it');

$t->stop;
done_testing();
