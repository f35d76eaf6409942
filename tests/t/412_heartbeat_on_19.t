# Since PostgreSQL 19 a logical slot turns logical decoding on. Its subscriber must not get the heartbeat.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Test::More;

my $c = TanistCluster->new(replicas => 1);
plan skip_all => 'the server is older than PostgreSQL 19' if $c->version < 19;
my $t = Tanist->new(cluster => $c);
$t->start;

is($c->sql('pg1', 'SHOW wal_level'), 'replica', 'wal_level does not tell');
$c->sql('pg1', q(SELECT pg_create_logical_replication_slot('feed', 'test_decoding')));
# A heartbeat may have begun before the slot.
for my $round (0 .. 3) {
    my $lsn = $c->sql('pg1', 'SELECT pg_current_wal_insert_lsn()');
    $c->poll_sql('pg1', "SELECT pg_current_wal_flush_lsn() > '$lsn'");
    my $decoded = $c->sql('pg1', q(SELECT data FROM pg_logical_slot_get_changes('feed', NULL, NULL)));
    is($decoded, '', 'a subscriber gets no heartbeat') if $round > 0;
}

$t->stop;
done_testing();
