# quorum_zone: the loss of the primary's whole zone loses nothing, and status says which zones may be lost.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use JSON::PP qw(decode_json);
use Test::More;

my $c = TanistCluster->new(replicas => 3, conf => 'wal_retrieve_retry_interval = 200ms');
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my %zone = (pg1 => 'east', pg2 => 'east', pg3 => 'west', pg4 => 'west');
my $t = Tanist->new(cluster => $c,
    settings => { failover => { mode => 'automatic', synchronous => 'quorum' }, map { ("node $_" => { zone => $zone{$_} }) } keys %zone });
$t->start;

sub cluster { return ($t->console('SHOW CLUSTERS'))[0] }

sub settled
{
    my ($members) = @_;
    my $row = cluster();
    return ($row->{quorum} // '') eq "any 1 of $members" && $row->{failover_safe} eq 't';
}

eventually_ok(sub { settled('pg2, pg3, pg4') }, 'by default the neighbour confirms commits');
is(cluster()->{losable_zones}, 'west', "so the primary's zone must not be lost");
like(($t->cli('status', '--format', 'table'))[1], qr/zones that may be lost: west$/m, 'status says so');

# ---- layouts that cannot meet the setting ----
$t->set(failover => quorum_zone => 'other', quorum => 3);
$t->write_conf;
my ($rc, $out, $err) = $t->cli('check');
isnt($rc, 0, 'check refuses a quorum that no other zone can supply');
like("$out$err", qr/needs 3 promotable .* outside of zone east/, 'and names the zone');
$t->set(failover => quorum => 1);
$t->set('node pg4', zone => undef);
$t->write_conf;
like(join('', ($t->cli('check'))[ 1, 2 ]), qr/node pg4.*zone is not set/, 'it names a node without a zone');
$t->set('node pg4', zone => 'west');

is(($t->reload)[0], 0, 'quorum_zone = other');
eventually_ok(sub { settled('pg3, pg4') && cluster()->{losable_zones} eq 'east, west' }, 'either zone may be lost now') or diag(explain(cluster()));
my ($json) = @{ decode_json(($t->cli('status', '--format', 'json'))[1])->{clusters} };
is_deeply([ @$json{qw(losable_zones blocking_zones)} ], [ ('east, west') x 2 ], 'but commits need both');

# ---- the neighbour alone confirms nothing ----
my $waiting = q(SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE 'INSERT%');
$t->safe_psql('app', 'INSERT INTO t SELECT generate_series(1, 100)');
my @receivers = map { $c->sql($_, 'SELECT pid FROM pg_stat_wal_receiver') } qw(pg3 pg4);
TestEnv::suspend($_) for @receivers;
my $insert = $c->background_sql('pg1', 'INSERT INTO t VALUES (0)', 'app');
poll_until(sub { $c->sql('pg2', 'SELECT count(*) FROM t', 'app') == 101 });
is($c->sql('pg1', $waiting), 't', 'a commit that only the neighbour has still waits');
kill 'CONT', @receivers;
waitpid $insert, 0;
poll_until(sub { settled('pg3, pg4') });

# ---- a switchover within the zone ----
$t->wait_ready(writer => 'pg1');
is(($t->cli('switchover', '--to', 'pg2', '--yes'))[0], 0, 'the neighbour, which is no member, takes over');
$t->safe_psql('app', 'INSERT INTO t VALUES (0)');
eventually_ok(sub { settled('pg3, pg4') }, 'its quorum lies in the other zone') or diag(explain(cluster()));

# ---- the primary's zone is lost ----
my $mark = $t->log_offset;
$c->kill9($_) for qw(pg1 pg2);
my $new = $t->wait_for_event('failover.announced', $mark)->{node};
is($zone{$new}, 'west', 'a failover follows');
is($c->sql($new, 'SELECT count(*) FROM t', 'app'), 102, 'no acknowledged commit is lost');
eventually_ok(sub { cluster()->{write_reason} eq 'no-quorum' }, 'commits wait');
like(cluster()->{quorum}, qr/^any 1 of pg[12]$/, "for the other zone, not for the new primary's neighbour");
is(cluster()->{losable_zones}, 'east', 'the remaining zone must not be lost');

$t->stop;
done_testing();
