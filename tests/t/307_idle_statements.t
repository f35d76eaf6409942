# The statements that idle tanists send, and that a tanist which leaves some out still notices each change.
#
# Each limit is a number of seconds between two statements, so a slow machine only lowers the counts.
use strict;
use warnings;
use feature 'state';
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use List::Util qw(first sum0);
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Time::HiRes qw(CLOCK_MONOTONIC clock_gettime);

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# The seconds between two statements of one tanist, on the primary and on a replica: for a tanist that
# acts, for a member that does not lead, and in follow mode. 0: it sends none. A change that shortens
# one raises the cost of every idle cluster.
my @STATEMENTS = (
    #  name          pattern                         acts          member        follow mode
    [ probe       => qr/pg_stat_wal_receiver/,       [ 0.5, 0.5 ], [ 0.5, 0.5 ], [ 0.5, 0.5 ] ],
    [ heartbeat   => qr/pg_logical_emit_message/,    [ 0.5, 0 ],   [ 0,   0 ],   [ 0,   0 ] ],
    [ sample      => qr/pg_last_wal_replay_lsn/,     [ 10,  0.1 ], [ 10,  0.1 ], [ 10,  10 ] ],
    [ replication => qr/pg_stat_replication/,        [ 0.5, 0 ],   [ 0.5, 0 ],   [ 60,  0 ] ],
    [ slots       => qr/pg_replication_slots/,       [ 0.5, 0.9 ], [ 10,  0.9 ], [ 60,  60 ] ],
    [ config      => qr/files_version/,              [ 1.9, 1.9 ], [ 1.9, 1.9 ], [ 1.9, 1.9 ] ],
    [ hba         => qr/pg_hba_file_rules/,          [ 1.9, 1.9 ], [ 60,  60 ],  [ 60,  60 ] ],
    [ roles       => qr/fingerprint/,                [ 0.5, 0 ],   [ 0.5, 0 ],   [ 0.5, 0 ] ],
    [ walsenders  => qr/pg_stat_get_wal_senders/,    [ 10,  0 ],   [ 10,  0 ],   [ 10,  0 ] ],
    [ claims      => qr/state_change/,               [ 0.5, 0.5 ], [ 0.5, 0.5 ], [ 0,   0 ] ],
    [ peers       => qr/pg_stat_get_activity/,       [ 0.5, 0 ],   [ 0.5, 0 ],   [ 0.5, 0 ] ],
    [ login       => qr/pg_postmaster_start_time/,   [ 10,  10 ],  [ 10,  10 ],  [ 2,   0 ] ],
);
# Any other statement may come so often.
my $SELDOM = 10;
my %COLUMN = (acts => 2, member => 3, follows => 4);

my $c = TanistCluster->new(replicas => 1, conf => "shared_preload_libraries = pg_stat_statements\npg_stat_statements.track_utility = off");
$c->sql('pg1', 'CREATE EXTENSION pg_stat_statements');
$c->wait_catchup;

# Returns the calls so far, by node and name. A statement without a row of the table counts by its text.
sub calls
{
    my %calls;
    for my $node (qw(pg1 pg2)) {
        my $rows = $c->sql($node, q(SELECT calls, regexp_replace(query, '\s+', ' ', 'g') FROM pg_stat_statements WHERE userid = 'tanist'::regrole));
        for (split /\n/, $rows) {
            my ($n, $text) = split /\|/, $_, 2;
            my $row = first { $text =~ $_->[1] } @STATEMENTS;
            $calls{$node}{ $row ? $row->[0] : $text } += $n;
        }
    }
    return \%calls;
}

# The session stays open, because each login costs a statement.
sub probes
{
    my ($t) = @_;
    state %consoles;
    my $r = ($consoles{ $t->port } //= $t->wire('tanist', user => 'tanist'))->query('SHOW NODES');
    return $r->{rows}[0][ first { $r->{names}[$_] eq 'probes' } 0 .. $#{ $r->{names} } ];
}

# Returns what tanists with these parts send too often while each probes the primary eight times.
sub excess
{
    my ($tanists, @parts) = @_;
    my $began  = clock_gettime(CLOCK_MONOTONIC);
    my $before = calls();
    my @until  = map { probes($_) + 8 } @$tanists;
    poll_until(sub { !grep { probes($tanists->[$_]) < $until[$_] } 0 .. $#until });
    my $after  = calls();
    my $took   = clock_gettime(CLOCK_MONOTONIC) - $began;
    die "pg_stat_statements counts no probes\n" if $after->{pg1}{probe} - ($before->{pg1}{probe} // 0) < 7 * @parts;
    my @excess;
    for my $i (0, 1) {
        my $node = ('pg1', 'pg2')[$i];
        for my $name (sort keys %{ $after->{$node} }) {
            my $row  = first { $_->[0] eq $name } @STATEMENTS;
            my $sent = $after->{$node}{$name} - ($before->{$node}{$name} // 0);
            my $most = sum0 map { $_ && 1 + int(1.05 * $took / $_) } map { $row ? $row->[ $COLUMN{$_} ][$i] : $SELDOM } @parts;
            push @excess, "$name on $node: $sent, at most $most" if $sent > $most;
        }
    }
    return @excess;
}

# Starts one tanist for each set of settings, with an idle client.
sub start_all
{
    my @settings = @_;
    my @all      = map { Tanist->new(cluster => $c, settings => $_) } @settings;
    $_->start(wait => 0) for @all;
    $_->wait_for_event('daemon.ready', 0) for @all;
    $_->wait_topology(0) for @all;
    return \@all, [ map { $_->wire } @all ];
}

sub stop_all
{
    my ($tanists, $clients) = @_;
    $_->terminate for @$clients;
    $_->stop for @$tanists;
    return;
}

# The steady state begins some seconds after the last change.
sub steady_ok
{
    my ($name, $tanists, @parts) = @_;
    return eventually_ok(sub { my @excess = excess($tanists, @parts); note($_) for @excess; !@excess }, $name);
}

subtest 'follow mode' => sub {
    my @all = start_all(map { { failover => { mode => 'follow' } } } 1 .. 3);
    steady_ok('three tanists', $all[0], ('follows') x 3);

    # One probe may be under way, and the one after it must show the change.
    my $t            = $all[0][0];
    my $after_probes = sub { my $n = probes($t); poll_until(sub { probes($t) >= $n + 2 }) };
    my $has_slot     = sub { return scalar grep { $_->{slot} eq 'backup' } $t->console('SHOW SLOTS') };
    $c->sql('pg1', q(SELECT pg_create_physical_replication_slot('backup', true)));
    $after_probes->();
    is($has_slot->(), 1, 'the next probe shows a new slot');
    $c->sql('pg1', 'CREATE TABLE moves ()');
    my $end = $c->sql('pg1', q(SELECT end_lsn FROM pg_replication_slot_advance('backup', pg_current_wal_flush_lsn())));
    $after_probes->();
    is((first { $_->{slot} eq 'backup' } $t->console('SHOW SLOTS'))->{restart_lsn}, $end, 'and its new position');
    $c->sql('pg1', q(SELECT pg_drop_replication_slot('backup')));
    $after_probes->();
    is($has_slot->(), 0, 'and that it was dropped');

    # A replica's slots are read with every second probe.
    $c->sql('pg2', q(SELECT pg_create_physical_replication_slot('backup')));
    $after_probes->() for 1, 2;
    is($has_slot->(), 1, "a replica's new slot shows too");
    $c->sql('pg2', q(SELECT pg_drop_replication_slot('backup')));

    # Writes move the walsenders, so each probe of the primary reads them. The replica needs no sample besides its probe.
    local (first { $_->[0] eq 'replication' } @STATEMENTS)->[ $COLUMN{follows} ] = [ 0.5, 0 ];
    my $loop   = 'DO $$BEGIN LOOP INSERT INTO moves DEFAULT VALUES; COMMIT; PERFORM pg_sleep(0.05); END LOOP; END$$';
    my $writer = $c->background_sql('pg1', $loop);
    $c->poll_sql('pg1', 'SELECT count(*) > 1 FROM moves') or die "nothing is written\n";
    steady_ok('three tanists beside writes', $all[0], ('follows') x 3);
    is($c->sql('pg1', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE 'DO %')), 't', 'which went on all the time');
    waitpid $writer, 0;
    stop_all(@all);
};

subtest 'one tanist' => sub {
    my @all = start_all({});
    steady_ok('it acts', $all[0], 'acts');
    stop_all(@all);
};

subtest 'members' => sub {
    my $etcd = EtcdCluster->new(members => 1);
    my @all  = start_all(map { { failover => { synchronous => 'quorum' }, coordination => { etcd => $etcd->urls, name => "t$_", address => "t$_" } } } 1 .. 3);
    steady_ok('a leader and two others', $all[0], qw(acts member member));
    stop_all(@all);
};

done_testing();
