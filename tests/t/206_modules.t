# What a loadable module keeps in a backend: its settings are known on every server connection, and its state pins the session.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Routes qw(role_of);
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
my $has_hypopg = $c->sql('pg1', q(SELECT count(*) FROM pg_available_extensions WHERE name = 'hypopg'));
$c->sql('pg1', 'CREATE EXTENSION pg_trgm; CREATE EXTENSION isn', 'app');
$c->sql('pg1', <<'SQL', 'app') if $has_hypopg;
CREATE EXTENSION hypopg;
CREATE TABLE t AS SELECT generate_series(1, 10000) AS a; ANALYZE t; ALTER TABLE t OWNER TO app;
CREATE FUNCTION advise() RETURNS void LANGUAGE plpgsql AS $$ BEGIN PERFORM hypopg_create_index('CREATE INDEX ON t (a)'); END $$;
SQL
$c->wait_catchup;
# The node of a read shows its class only if no write before it can keep it from the replica.
my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off', max_lag_bytes => 0, consistency => 'eventual' } });
$t->start;
$t->wait_current;

# ---- Settings ----

# The next statement on the primary gets a backend that has loaded nothing.
sub close_server_connections
{
    $t->console('RECONNECT');
    $c->poll_sql('pg1', q(SELECT count(*) = 0 FROM pg_stat_activity WHERE usename = 'app'));
    return;
}

my $name = 'pg_trgm.similarity_threshold';
my $w = $t->wire;
is(role_of($w, q(SELECT similarity('a', 'b'))), 'replica', 'a session uses a module on a replica');

sub after_write
{
    my ($show) = @_;
    $w->value($_) for 'BEGIN', 'SELECT txid_current()';
    my $r = $show->();
    $w->query('ROLLBACK');
    return $r;
}
my %ways = (
    'SHOW'              => sub { $w->query("SHOW $name") },
    'SHOW, extended'    => sub { $w->extended(qq(SHOW "$name")) },
    'current_setting()' => sub { $w->query("SELECT current_setting('$name')") },
    'after BEGIN'       => sub { $w->query('BEGIN'); my $r = $w->query("SHOW $name"); $w->query('COMMIT'); $r },
    'after a write'     => sub { after_write(sub { $w->query("SHOW $name") }) },
    'the same, extended' => sub { after_write(sub { $w->extended("SHOW $name") }) },
    'prepared apart'    => sub {
        $w->send_raw(Wire::parse('s', "SHOW $name") . Wire::sync() . Wire::bind('', 's') . Wire::execute('') . Wire::sync());
        my ($parsed, $r) = ($w->result, $w->result);
        $parsed->{error} ? $parsed : $r;
    },
    'a later statement' => sub { $w->query("SHOW plpgsql.variable_conflict; SHOW $name") });
for my $way (sort keys %ways) {
    close_server_connections();
    my $r = $ways{$way}->();
    is($r->{error} ? $r->{error}{M} : $r->{rows}[-1][0], '0.3', "its setting is known on the primary: $way");
}
$w->value($_) for 'BEGIN', q(SET LOCAL my.own = 'a'), 'SHOW my.own';
is($w->query('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ')->{error}, undef, 'SHOW of a custom setting takes no snapshot');
$w->query('ROLLBACK');
$w->query("SET $name = 0.5");
close_server_connections();
is($w->value("SHOW $name"), '0.5', 'the session\'s own value counts');
is($w->query("SHOW $_")->{error}{C}, '42704', "$_ is still unknown") for 'pg_trgm.nothing', 'no_module.setting';
$w->terminate;

# ---- State ----

sub pins { return join ' ', map { $_->{pin} } $t->console('SHOW PINS') }

# Runs $use in one session; $shows must hold there and in no other session, while it lasts and afterwards.
sub check_pinned
{
    my ($use, $shows) = @_;
    my ($own, $other) = ($t->wire, $t->wire);
    is($own->query($use)->{error}, undef, $use);
    is(pins(), 'function', 'pins the session');
    ok($shows->($own), 'which has the state');
    ok(!$shows->($other), 'another session has not');
    $own->terminate;
    eventually_ok(sub { pins() eq '' }, 'the pin ends with the session');
    ok(!$shows->($other), 'and so does the state');
    $other->terminate;
    return;
}

check_pinned('SELECT isn_weak(true)', sub { !$_[0]->query(q(/* tanist: primary */ SELECT '0-11-000322-1'::isbn))->{error} });
SKIP: {
    skip 'this server has no hypopg', 1 unless $has_hypopg;
    my $uses_index = sub { $_[0]->value('/* tanist: primary */ EXPLAIN SELECT * FROM t WHERE a = 1') =~ /Index/ };
    check_pinned($_, $uses_index) for q(SELECT * FROM hypopg_create_index('CREATE INDEX ON t (a)')), 'SELECT advise()';
}

$t->stop;
done_testing();
