# Databases that come and go behind the port.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off' }, failover => { mode => 'manual' } });
$t->start;

sub create
{
    my ($value) = @_;
    $c->sql('pg1', 'CREATE DATABASE later OWNER app');
    $c->sql('pg1', "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql STABLE AS 'BEGIN RETURN $value; END'", 'later');
    $c->wait_catchup;
}

# Only a session that knows the function from the catalog reads on the replica.
sub reads_on_replica
{
    my ($w) = @_;
    return poll_until(sub { $w->value('SELECT f()') && $w->value('SHOW tanist.node') eq 'pg2' });
}

for (1, 2) {
    my $w = $t->wire('later', fail_ok => 1);
    is(($w->{error} // {})->{C}, '3D000', 'a database that is not there');
}
create(1);
my $w = $t->wire('later');
ok(reads_on_replica($w), 'one that is made later has reads on replicas');

$c->sql('pg1', 'DROP DATABASE later WITH (FORCE)');
eventually_ok(sub { !eval { $w->query('SELECT f()')->{rows}[0] } }, 'it is gone');
sub class { my ($r) = grep { $_->{item} eq 'class' } $t->console("EXPLAIN ROUTE (DATABASE later) $_[0]"); return $r->{value} }
eventually_ok(sub { eval { $w->query('SELECT made_up()') }; !eval { class('SELECT f()') } || !$t->alive }, 'and forgotten');
like($@, qr/there is no database "later"/, 'EXPLAIN says so');
ok($t->alive, 'by all workers');
create(2);
$w = $t->wire('later');
is($w->value('SELECT f()'), '2', 'another one of that name');
ok(reads_on_replica($w), 'has them, too');

# ---- A reload changes which database a name is, or takes it away ----

my $admin = $t->wire('tanist', user => 'tanist');
sub reload { my ($what) = @_; is(($t->reload)[0], 0, $what) }
sub paused { my ($db) = @_; my ($r) = grep { $_->{name} eq $db } $t->console('SHOW DATABASES'); return $r && $r->{paused} }
sub leaves { my ($w, $what) = @_; my $r = $w->result; is($r->{error}{C}, '57P01', "$what is disconnected: 57P01"); ok($r->{closed}, "$what: the connection ends") }
my $where = 'SELECT current_database() FROM txid_current()';

$t->drop_section('database *');
$t->set('database app', cluster => 'prod');
$t->set('database name', cluster => 'prod', dbname => 'app');
reload('[database name] is app');
my ($stays, $idle, $waits, $busy) = ($t->wire, map { $t->wire('name') } 1 .. 3);
is($_->value($where), 'app', 'a client is there') for $stays, $idle, $waits, $busy;
$busy->query("BEGIN; $where");
$admin->send_message('Q', Wire::cstr('PAUSE name'));
eventually_ok(sub { paused('name') }, 'it is paused');
$waits->send_message('Q', Wire::cstr($where));
eventually_ok(sub { grep { $_->{waits_for} eq 'paused' } $t->console('SHOW CLIENTS') }, 'a statement waits');
$t->set('database name', dbname => 'later');
reload('[database name] is another one');
leaves($idle, 'an idle client');
leaves($waits, 'one whose statement waited');
is($busy->value($where), 'app', 'a transaction goes on');
is($busy->query('COMMIT')->{tags}[0], 'COMMIT', 'until its end');
leaves($busy, 'its client');
is($admin->result->{tags}[0], 'PAUSE', 'PAUSE is done');
is($admin->query('RESUME name')->{tags}[0], 'RESUME', 'and RESUME');
$w = $t->wire('name');
is($w->value($where), 'later', 'new clients go to the new one');

$w->query("BEGIN; $where");
$t->drop_section('database name');
reload('[database name] is gone');
is($w->value($where), 'later', 'a transaction goes on there');
is($admin->query('KILL name')->{tags}[0], 'KILL', 'KILL finds it');
leaves($w, 'its client');
is($admin->query('KILL name')->{error}{C}, '22023', 'and then there is no such database') if $admin->query('RESUME name');
is($stays->value($where), 'app', 'clients of others have noticed nothing');

$t->stop;
done_testing();
