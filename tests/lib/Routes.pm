# Where a statement ran, and what it cost the servers. For clusters whose primary is pg1.
package Routes;

use strict;
use warnings;
use Exporter 'import';
use List::Util qw(sum0);
use PostgreSQL::Test::Utils;
use TestEnv qw(poll_until);

our @EXPORT_OK = qw(role_of state_queries wait_catalog wait_sampled);

# Runs the statement in a Wire session. Returns "primary", "replica" or the error.
sub role_of
{
    my ($w, $sql) = @_;
    my $r = $w->query($sql);
    return "error $r->{error}{C}: $r->{error}{M}" if $r->{error};
    return $w->value('SHOW tanist.node') eq 'pg1' ? 'primary' : 'replica';
}

# How often tanist has queried the settings of a session, on all nodes. Needs log_statement = all.
sub state_queries
{
    my ($c) = @_;
    return sum0(map { scalar(() = slurp_file($_->logfile) =~ /FROM pg_catalog[.]pg_settings WHERE source/g) } $c->nodes);
}

# Waits until every worker has the catalog of the database, so that new sessions read on a replica.
sub wait_catalog
{
    my ($t, $db) = @_;
    $t->wait_ready(catalog => $db);
    poll_until(sub { new_sessions_read_on_replicas($t, $db) });
    return;
}

sub new_sessions_read_on_replicas
{
    my ($t, $db) = @_;
    my @sessions = map { $t->wire($db) } 1 .. 4;
    my $on_primary = grep { role_of($_, 'SELECT now()') ne 'replica' } @sessions;
    $_->terminate for @sessions;
    return !$on_primary;
}

# Waits until the manager has seen every replica replay all commits so far. EXPLAIN ROUTE judges by
# the manager's samples, which a worker's reads need not wait for.
sub wait_sampled
{
    my ($t) = @_;
    my $c   = $t->{cluster};
    my $lsn = $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()');
    my $lags = sub { $c->sql('pg1', sprintf q(SELECT '%s'::pg_lsn < '%s'), $_[0]{replay_lsn} // '0/0', $lsn) eq 't' };
    return poll_until(sub { !grep { $_->{node} ne 'pg1' && $lags->($_) } $t->console('SHOW LAG') });
}

1;
