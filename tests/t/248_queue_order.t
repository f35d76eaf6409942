# Clients that wait for a place on a node with max_in_flight are served in the order in which they came.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

# More than tanist looks at for one free place.
my $WAITERS = 40;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE SEQUENCE served; GRANT ALL ON served TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, 'node pg1' => { max_in_flight => 1 } });
$t->start;

my ($holder, @waiters) = map { $t->wire } 0 .. $WAITERS;
$holder->query("BEGIN; SELECT nextval('served')");
for my $n (1 .. $WAITERS) {
    $waiters[ $n - 1 ]->send_message('Q', Wire::cstr("SELECT nextval('served') - 1"));
    poll_until(sub { $n == grep { ($_->{waits_for} // '') eq 'max-in-flight' } $t->console('SHOW CLIENTS') });
}
$holder->query('COMMIT');
is_deeply([ map { $_->result->{rows}[0][0] } @waiters ], [ 1 .. $WAITERS ], 'first come, first served');

$t->stop;
done_testing();
