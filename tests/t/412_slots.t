# Slots that tanist made and that nobody uses hold WAL for ever: they are dropped on replicas (former primaries), and on the
# primary when their node is not configured any more. Nobody else's slots are touched.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
my $t = Tanist->new(cluster => $c);
my $idle = q(SELECT pg_create_physical_replication_slot(s, true) FROM unnest('{%s}'::text[]) s);
sub slots { my ($node) = @_; return $c->sql($node, q(SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE NOT active)) }

# As if pg2 had been the primary of pg1 and pg3; pg3 is configured and away, pg9 is not configured.
$c->sql('pg2', sprintf $idle, 'tanist_pg1,tanist_pg3,mine,other_tanist_pg1');
$c->stop('pg3');
$c->poll_sql('pg1', q(SELECT NOT active FROM pg_replication_slots WHERE slot_name = 'pg3'));
$c->sql('pg1', sprintf $idle, 'tanist_pg3,tanist_pg9,mine');
my $others = slots('pg1') =~ s/tanist_\S+ ?//gr;
$t->start;
my $mark = 0;
eventually_ok(sub { slots('pg2') eq 'mine other_tanist_pg1' }, 'a replica loses the slots of a former primary') or diag(slots('pg2'));
eventually_ok(sub { slots('pg1') !~ /tanist_pg9/ }, 'the primary loses that of a node that nobody knows') or diag(slots('pg1'));
ok($t->find_event('slot.dropped', $mark, node => 'pg2'), 'an event says so');
like(slots('pg1'), qr/\btanist_pg3\b/, 'that of a node that is away stays');

$t->drop_section('node pg3');
is(($t->reload)[0], 0, 'pg3 leaves the configuration');
eventually_ok(sub { slots('pg1') !~ /tanist_/ }, 'and its slot is dropped') or diag(slots('pg1'));
is(slots('pg1'), $others =~ s/ $//r, "nobody else's slots are touched");
$t->stop;
done_testing();
