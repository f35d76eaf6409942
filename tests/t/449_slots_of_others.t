# A slot that cannot be made stops no other, and tanist takes none of the operator's slots out of synchronized_standby_slots.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils qw(append_to_file);
use Test::More;

my $c = TanistCluster->new(replicas => 2, conf => "wal_level = logical\nmax_replication_slots = 14");
my $t = Tanist->new(cluster => $c);

sub slots
{
    my ($node) = @_;
    return $c->sql($node, q(SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_name !~ '^tanist_copies_'));
}

subtest 'one slot fails' => sub {
    $c->sql('pg1', "SELECT pg_create_physical_replication_slot('$_', true)") for qw(archive backup);

    # PostgreSQL 19 makes its reserved slot for such a subscription.
    if ($c->version >= 19) {
        $c->sql('pg1', q(CREATE SUBSCRIPTION s CONNECTION 'host=/nowhere' PUBLICATION p WITH (connect = false, retain_dead_tuples = true)));
        $c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_replication_slots WHERE slot_name = 'pg_conflict_detection'));
    }

    # A file is in the way of the slot's directory.
    my $obstacle = $c->node('pg2')->data_dir . '/pg_replslot/archive';
    append_to_file($obstacle, '');
    $t->start;
    eventually_ok(sub { slots('pg2') eq 'backup tanist_pg1 tanist_pg2 tanist_pg3' }, 'the other slots are made') or diag(slots('pg2'));
    like($t->wait_for_event('slot.failed', 0, node => 'pg2')->{line}, qr/slot archive: /, 'the log names the slot');
    is(scalar $t->events('slot.created', 0, node => 'pg2', slot => 'archive'), 0, 'and does not say that it was made');
    unlink $obstacle;
    eventually_ok(sub { slots($_) eq 'archive backup tanist_pg1 tanist_pg2 tanist_pg3' }, "$_ has all slots in the end") for qw(pg2 pg3);
    is(scalar $t->events('slot.failed', 0, node => 'pg3'), 0, 'no reserved slot is copied');
};

subtest 'synchronized_standby_slots' => sub {
    plan skip_all => 'the setting exists since PostgreSQL 17' if $c->version < 17;
    my $becomes = sub {
        my ($value, $what) = @_;
        my $show = sub { $c->sql('pg1', 'SHOW synchronized_standby_slots') };
        return eventually_ok(sub { $show->() eq $value }, $what) || diag($show->());
    };
    $c->sql('pg1', q(ALTER SYSTEM SET synchronized_standby_slots = 'pg2'; SELECT pg_reload_conf()));
    $becomes->('pg2, PG3', "tanist adds the other replica's slot, in capitals");
    $c->sql('pg1', q(ALTER SYSTEM SET synchronized_standby_slots = 'pg2, PG3, backup'));
    $c->stop('pg3');
    $becomes->('pg2, backup', 'it removes its own name, and keeps one that was not reloaded yet');
    $c->stop('pg2');
    $c->start('pg3');
    $becomes->('pg2, backup, PG3', "the operator's name of a replica that is down stays");

    $c->sql('pg1', q(SELECT pg_create_logical_replication_slot('feed', 'pgoutput', failover => true)));
    my $advice = sub { join '', map { $_->{advice} // '' } grep { $_->{node} eq 'pg1' && $_->{slot} eq 'feed' } $t->console('SHOW SLOTS') };
    eventually_ok(sub { $advice->() =~ /synchronized_standby_slots of pg1 names a slot that is missing or unused/ }, 'SHOW SLOTS says why subscribers wait');

    $t->set('failover', manage_slots => 'off')->reload;
    $c->stop('pg3');
    eventually_ok(sub { slots('pg1') !~ /tanist_pg1/ }, 'with manage_slots = off, tanist drops its own slot');
    $becomes->('pg2, backup, PG3', 'and leaves the setting');
};

$t->stop;
done_testing();
