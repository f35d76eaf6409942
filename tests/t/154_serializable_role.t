# A role whose transactions are serializable by default, which a replica refuses.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', q(ALTER ROLE other SET default_transaction_isolation = 'serializable'; CREATE TABLE t AS SELECT 1 AS a; GRANT ALL ON t TO PUBLIC), 'app');
$c->sql('pg1', q(CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()'), 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off' }, failover => { mode => 'manual' } });
$t->start;
my $read = 'SELECT a, here() FROM t';
sub on_replica { my ($w) = @_; return $w->query($read)->{rows}[0][1] == $c->node('pg2')->port }
eventually_ok(sub { on_replica($t->wire) }, 'another role reads from the replica');

sub outcome { my ($r) = @_; return $r->{error} ? "$r->{error}{S} $r->{error}{C} $r->{error}{M}" : $r->{rows}[0][0] }
my %logins = ('no parameters' => {}, 'start-up parameters' => { application_name => 'report', DateStyle => 'ISO, DMY' });
for my $login (sort keys %logins) {
    for my $before ([], [q(SET work_mem = '5MB')], ['BEGIN READ ONLY'], ['BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY']) {
        for my $protocol (qw(query extended)) {
            # A new daemon knows nothing of the role yet.
            $t->restart;
            my $w = $t->wire('app', user => 'other', parameters => $logins{$login});
            $w->value($_) for @$before;
            is(outcome($w->$protocol($read)), 1, "$login, @$before, $protocol: the read is answered");
            $w->terminate;
        }
    }
}

$t->restart;
my $plain = $t->wire;
my $w = $t->wire('app', user => 'other');
is(outcome($w->query($read)), 1, 'both roles run one statement');
eventually_ok(sub { on_replica($plain) }, 'which the other role still reads from the replica');

# tanist's own queries follow such a transaction on its replica.
$t->restart;
$w = $t->wire('app', user => 'other');
eventually_ok(sub { $w->value($_) for 'ROLLBACK', 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY'; on_replica($w) }, 'a lower level runs on the replica');
$w->value($_) for 'RESET DateStyle', 'COMMIT';
is($w->query('UPDATE t SET a = 1')->{error}, undef, 'the session can write after its settings were read there');

$c->stop('pg1');
$w = $t->wire('app', user => 'other', parameters => { DateStyle => 'German' }, fail_ok => 1);
is($w->{error}, undef, 'without a primary, the replica verifies start-up parameters') or diag explain $w->{error};

$t->stop;
done_testing();
