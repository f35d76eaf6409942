# A short read between two writes runs on the primary, because a wait for a replica would send more queries there.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils qw(slurp_file);
use List::Util qw(all);
use Test::More;

my $c = TanistCluster->new(replicas => 1, log_statement => 'all', conf => 'autovacuum = off');
$c->sql('pg1', 'SET ROLE app; CREATE TABLE visit AS SELECT 0 AS n', 'app');
$c->wait_catchup;

# The switch makes every read count as short, which it is not on a busy machine.
my $t = Tanist->new(cluster => $c, env => { TANIST_SHARE_AT_ONCE => 1 }, settings => { tanist => { workers => 1 } });
$t->start;
$t->wait_current;
my $session = $t->wire;
my $stale   = 0;

# Returns the node that has run the read.
sub write_and_read
{
    my $written = $session->value('UPDATE visit SET n = n + 1 RETURNING n');
    $stale++ if $session->value('TABLE visit') != $written;
    return $session->value('SHOW tanist.node');
}

sub stays_on_primary_without_queries
{
    my @marks = map { -s $_->logfile } $c->nodes;
    my $stays = all { write_and_read() eq 'pg1' } 1 .. 5;
    my $log   = join '', map { slurp_file($_->logfile, shift @marks) } $c->nodes;
    return $stays && $log !~ /AS SELECT pg_catalog[.]pg_(?:current_wal_flush|last_wal_replay)_lsn/;
}

# A probe can fall between a write and its read.
eventually_ok(\&stays_on_primary_without_queries, 'the primary runs the reads, and no node is asked for its position');
eventually_ok(sub { $session->value('TABLE visit'); $session->value('SHOW tanist.node') eq 'pg2' }, 'a session that stops writing returns to the replica');

is($stale, 0, 'every read has seen its write');
$t->stop;
done_testing();
