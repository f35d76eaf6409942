# The steps of $t->wait_current($db). Each returns what is still missing, or nothing.
package Current;

use strict;
use warnings;
use Carp ();
use TestEnv qw(true_within);

our @CARP_NOT = qw(Tanist);

sub cluster_row { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0] }

sub reaches
{
    my ($lsn, $wanted) = @_;
    my ($has, $needs) = map { sprintf '%08s%08s', split m{/} } $lsn // '0/0', $wanted;
    return $has ge $needs;
}

sub peers
{
    my ($t, $count) = @_;
    my $seen = cluster_row($t)->{peers};
    return "it sees $seen of $count peers" if $seen != $count;
    my $join = ($t->events(qr/^peers\.join/, 0))[-1];
    return 'it is still joining its peers' if $join && $join->{event} eq 'peers.joining';
    my $presence = ($t->events(qr/^peers\.(?:alone|found)$/, 0))[-1];
    my $wanted   = $count ? 'peers.found' : 'peers.alone';
    return $presence && $presence->{event} eq $wanted ? () : "there is no event $wanted";
}

sub stream
{
    my ($t, $lsn) = @_;
    my ($state, $seen) = @{ cluster_row($t) }{qw(wal_stream wal_stream_lsn)};
    return 'the WAL stream is starting' if $state eq 'starting';
    return if $state ne 'streaming';
    return reaches($seen, $lsn) ? () : "the WAL stream has not reached $lsn";
}

sub samples
{
    my ($t, $lsn, $replays) = @_;
    for my $row ($t->console('SHOW LAG')) {
        return "no sample shows the primary at $lsn" unless reaches($row->{writer_lsn}, $lsn);
        next unless $replays->{ $row->{node} };
        return "no sample shows $row->{node} at $lsn" unless reaches($row->{replay_lsn}, $lsn);
        return "$row->{node} serves no reads: $row->{reason}" if $row->{eligible} ne 't' && $row->{drained} eq 'f';
    }
    return;
}

# EXPLAIN ROUTE starts the first load. It tells that a later one is due only with the switch TANIST_CURRENT_CATALOG.
sub catalog
{
    my ($t, $db, $primary, $replays) = @_;
    my $read = 'SELECT now()';
    my %said = map { $_->{item} => $_->{value} } $t->console(qq(EXPLAIN ROUTE (DATABASE "$db", USER app) $read));
    return "the catalog of $db is not loaded" if ($said{catalog} // '') ne 'loaded';
    # Where replicas may read, new sessions must do so, on whichever worker they are.
    my @nodes = split /, /, $said{route};
    if (!grep { !$replays->{$_} } @nodes) {
        my @sessions   = map { $t->wire($db) } 1 .. 4;
        my $on_primary = grep { $_->value($read); $_->value('SHOW tanist.node') eq $primary } @sessions;
        $_->terminate for @sessions;
        return "reads of $db still use the primary" if $on_primary;
    }
    # Each worker has taken the catalog from its queue before it answers.
    $t->console('SHOW CLIENTS');
    return;
}

sub wait_for
{
    my ($t, $db, @peers) = @_;
    my $c    = $t->{cluster};
    my $step = sub {
        my ($lacks, @args) = @_;
        my $missing;
        true_within(sub { !(($missing) = $lacks->($t, @args)) }) or Carp::croak("$t->{name} is not current: $missing");
    };
    my $primary;
    $step->(sub { ($primary = cluster_row($t)->{writer}) ? () : 'there is no primary' });
    my $lsn = $c->sql($primary, 'SELECT pg_current_wal_flush_lsn()');
    # A replica that the test has stopped, paused or delayed is not awaited.
    my %replays = map { $_ => 1 } grep { $_ ne $primary && $c->replays($_, $primary) } $c->names;

    $step->(\&peers, scalar @peers);
    # The stream comes before the catalog, which its DDL outdates.
    $step->(\&stream,  $lsn);
    $step->(\&samples, $lsn,     \%replays);
    $step->(\&catalog, $db,      $primary, \%replays);
    return;
}

1;
