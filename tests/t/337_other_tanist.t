# A client that goes on through another tanist in front of the same cluster takes its floor along: what tanist.floor says means the same
# to everyone, also after a failover.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Wire;
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE kv (v int); INSERT INTO kv VALUES (1); GRANT ALL ON kv TO app', 'app');
$c->wait_catchup;
my $one = Tanist->new(cluster => $c, settings => { routing => { max_lag => '5min' } });
my $other = Tanist->new(cluster => $c, settings => { routing => { max_lag => '5min', consistency => 'session' }, failover => { mode => 'follow' } });
$_->start for $one, $other;

sub v { my ($w) = @_; return $w->value('SELECT v FROM kv') }
sub node { my ($w) = @_; v($w); return $w->value('SHOW tanist.node') }
sub heir { my ($floor) = @_; my $w = $other->wire; is($w->query("SET tanist.floor = '$floor'")->{error}, undef, "the other tanist takes $floor"); return $w }

# ---- Own writes ----

my $reader = $other->wire;
eventually_ok(sub { node($reader) ne 'pg1' }, 'the other tanist reads on replicas');
$c->wait_catchup;
$c->pause_replay($_) for qw(pg2 pg3);
my $w = $one->wire;
$w->query('UPDATE kv SET v = 2');
my $floor = $w->value('SHOW tanist.floor');
is(v($other->wire), '1', 'a session there that knows nothing of a write reads what was before');
is(v(heir($floor)), '2', 'its author does not');

# ---- Never back in time ----

$c->resume_replay('pg2');
my $seer = $one->wire;
eventually_ok(sub { v($seer) eq '2' && $seer->value('SHOW tanist.node') eq 'pg2' }, 'a session has seen it on one of the replicas');
my $heir = heir($seer->value('SHOW tanist.floor'));
is_deeply([ grep { v($heir) ne '2' } 1 .. 20 ], [], 'and does not go back in time, though the other replica is behind');
$c->resume_replay('pg3');
$c->wait_catchup;

# ---- A failover ----

$one->wait_ready;
my $before = $w->value('SHOW tanist.floor');
my @marks = map { $_->log_offset } $one, $other;
$c->kill9('pg1');
ok($one->wait_for_event('failover.done', $marks[0]), 'one tanist promotes');
$heir = heir($before);
is(v($heir), '2', 'a floor of the old timeline holds on the new one');
is_deeply($heir->{notices}, [], 'and nothing is said to be lost');
my ($replica) = grep { $_ ne $c->name_of($c->primary) } qw(pg2 pg3);
eventually_ok(sub { node($heir) eq $replica }, 'it reads on the replica that is left');
$c->pause_replay($replica);
is($w->query('UPDATE kv SET v = 3')->{error}, undef, 'a write on the new primary');
$floor = $w->value('SHOW tanist.floor');
like($floor, qr{^2/}, 'a floor on the new timeline');
$heir = heir($floor);
is(v($heir), '3', 'is one there as well') or diag($heir->value('SHOW tanist.node'), ' ', $heir->value('SHOW tanist.floor'), ' ', $c->primary->safe_psql('app', 'SELECT * FROM kv'));
$c->resume_replay($replica);

$_->stop for $one, $other;
done_testing();
