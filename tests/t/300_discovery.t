# Roles are discovered, whatever is configured and whatever is missing at the start.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use JSON::PP;
use PostgreSQL::Test::Utils qw(slurp_file);

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;

sub node_row { my ($t, $name) = @_; my ($r) = grep { $_->{node} eq $name } $t->console('SHOW NODES'); return $r // {} }
sub readable { my ($t, $name) = @_; return poll_until(sub { (node_row($t, $name)->{readable} // '') eq 't' }) }
sub writer { my ($t) = @_; my ($r) = $t->console('SHOW CLUSTERS'); return $r->{writer} // '' }
# By the control socket, which needs no password.
sub advice { my ($t) = @_; my $s = eval { decode_json(($t->cli('status', '--format', 'json'))[1]) }; return $s->{clusters}[0]{advice} // '' }
my $n = 0;
sub writes { my ($t) = @_; $n++; return $t->wire->query("INSERT INTO t VALUES ($n)")->{error} ? 0 : 1 }

# ---- The order of nodes: names that sort the primary first, in the middle and last ----

for my $order ([qw(a_pg1 b_pg2 c_pg3)], [qw(b_pg1 a_pg2 c_pg3)], [qw(c_pg1 b_pg2 a_pg3)]) {
    my $t = Tanist->new(cluster => $c);
    for my $name (@$order) {
        my ($real) = $name =~ /_(pg\d)/;
        $t->drop_section("node $real");
        $t->set("node $name", cluster => 'prod', host => '127.0.0.1', port => $c->node($real)->port);
    }
    $t->start(topology => 0);
    my ($primary) = grep { /pg1/ } @$order;
    ok(writes($t), "@$order: a write");
    is(writer($t), $primary, "@$order: the writer is $primary");
    for my $name (grep { !/pg1/ } @$order) {
        ok(readable($t, $name), "@$order: $name is readable");
        is(node_row($t, $name)->{role}, 'replica', "@$order: and a replica");
    }
    $t->stop;
}

# ---- A node that is down at the start joins later ----

$c->stop('pg3');
my $t = Tanist->new(cluster => $c);
$t->start;
my $e = $t->wait_for_event('node.down', 0, node => 'pg3');
like($e->{msg}, qr/pg3/, 'a node that is down at the start: an event');
like($e->{msg}, qr/refuse/i, 'which says why');
ok(writes($t), 'and the rest works');
$c->start('pg3');
ok(readable($t, 'pg3'), 'it joins when it comes');
$t->stop;

# ---- All nodes are down at the start ----

$c->stop($_) for qw(pg3 pg2 pg1);
$t = Tanist->new(cluster => $c);
$t->start;
ok($t->wait_for_event('node.down', 0, node => $_), "all down: event for $_") for qw(pg1 pg2 pg3);
ok($t->alive, 'all down: the daemon runs');
eventually_ok(sub { advice($t) =~ /no node answers/ }, 'all down: status says so') or diag(advice($t));
# Nobody can log in to the console by SCRAM now; the control socket needs no password.
my ($rc, $out, $err) = $t->cli('topology');
like($out, qr/pg1.*\bdown\b/, 'all down: the command line shows it') or diag("$rc $out $err");
$c->start($_) for qw(pg1 pg2 pg3);
eventually_ok(sub { eval { writes($t) } }, 'started: writes work');
ok(readable($t, $_), "started: $_ is readable") for qw(pg2 pg3);
$t->stop;

# ---- A wrong password of the monitor ----

$t = Tanist->new(cluster => $c);
my $pass = $t->dir . '/wrong.pgpass';
open my $f, '>', $pass or die;
print $f "*:*:*:tanist:wrong\n";
close $f;
chmod 0600, $pass;
$t->set('cluster prod', monitor => "'user=tanist dbname=postgres passfile=$pass'");
$t->start(topology => 0);
$e = $t->wait_for_event(qr/^(?:node\.down|probe\.failed)$/, 0, node => 'pg1');
like($e->{msg}, qr/password authentication failed/, 'a wrong password of the monitor: the event says it');
is($e->{sqlstate}, '28P01', 'with its SQLSTATE') or diag($e->{line});
ok($t->alive, 'the daemon runs');
my $status = '';
eventually_ok(sub { $status = advice($t); $status =~ /does not let tanist log in: check monitor/ }, 'status says what to mend') or diag($status);
$t->set('cluster prod', monitor => "'user=tanist dbname=postgres passfile=" . $t->dir . "/monitor.pgpass'");
($rc, $out, $err) = $t->reload;
is($rc, 0, 'the right one, by reload') or diag($err);
eventually_ok(sub { eval { writes($t) } }, 'and it works');
$t->stop;

# ---- A node of another cluster ----

my $foreign = TanistCluster->new(name => 'foreign', replicas => 0);
$t = Tanist->new(cluster => $c);
$t->set('node stranger', cluster => 'prod', host => '127.0.0.1', port => $foreign->node('pg1')->port);
$t->start;
eventually_ok(sub { (node_row($t, 'stranger')->{reason} // '') =~ /system/ }, 'another system identifier is the reason')
    or diag(explain(node_row($t, 'stranger')));
is(node_row($t, 'stranger')->{readable}, 'f', 'and it serves nothing');
is(writer($t), 'pg1', 'the writer is ours');
ok(writes($t), 'and takes writes');
is($foreign->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE usename = 'app')), '0', 'no client gets there');
$t->stop;

# ---- Without a file: one URI ----

my $hosts = join ',', map { '127.0.0.1:' . $c->node($_)->port } qw(pg3 pg2 pg1);
$t = Tanist->new(conninfo => "postgresql://tanist:tanist-secret\@$hosts/postgres");
$t->start;
eventually_ok(sub { eval { writes($t) } }, 'a URI of three hosts: a write');
eventually_ok(sub { $t->find_event('catalog.loaded') }, 'and a catalog');
is($t->wire->value('SELECT count(*) FROM t'), $c->sql('pg1', 'SELECT count(*) FROM t', 'app'), 'and a read');

# A replica is asked for a large catalog, so that no snapshot stands in the way of VACUUM; the primary if none has replayed the change.
$c->sql($_, q(ALTER SYSTEM SET log_statement = 'all')) for $c->names;
$_->reload for $c->nodes;

sub changed_and_asked
{
    my %from = map { $_ => -s $c->node($_)->logfile } $c->names;
    my $seen = $t->log_offset;
    $t->wire->query('CREATE TABLE replayed (a int); DROP TABLE replayed');
    $t->wait_for_event('catalog.loaded', $seen);
    return join ' ', grep { slurp_file($c->node($_)->logfile, $from{$_}) =~ /tanist: catalog graph/ } $c->names;
}
eventually_ok(sub { changed_and_asked() eq 'pg1' }, 'the primary is asked for a small catalog');
$c->sql('pg1',
    q(DO $$ BEGIN FOR i IN 1..8000 LOOP EXECUTE format('CREATE FUNCTION f%s() RETURNS int LANGUAGE sql AS ''SELECT 1''', i); END LOOP; END $$),
    'app');
eventually_ok(sub { changed_and_asked() =~ /^pg[23]$/ }, 'a replica is asked for a large one');
$c->pause_replay($_) for qw(pg2 pg3);
eventually_ok(sub { changed_and_asked() eq 'pg1' }, 'the primary is asked after a change that no replica has');
$c->resume_replay($_) for qw(pg2 pg3);
$t->stop;

# ---- One node ----

$foreign->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$t = Tanist->new(cluster => $foreign);
$t->start;
ok(writes($t), 'one node: a write');
is($t->wire->value('SELECT count(*) FROM t'), '1', 'one node: a read');
my ($row) = $t->console('SHOW CLUSTERS');
is($row->{failover_possible}, 'f', 'one node: a failover is not possible');
like($row->{because}, qr/\w/, 'and the reason is told');
note $row->{because};
$t->stop;

# ---- The file lacks the primary, which runs ----

$t = Tanist->new(cluster => $c);
$t->drop_section('node pg1');
$t->start(topology => 0);
my $missing = '127.0.0.1:' . $c->node('pg1')->port;
eventually_ok(sub { $status = advice($t); $status =~ /a replica of \Q$missing\E, which is not in the configuration/ },
    'without the primary in the file: its address is told') or diag($status);
$t->stop;

# ---- The primary is down, and nobody remembers it ----

$c->stop('pg1');
$t = Tanist->new(cluster => $c);
$t->start(topology => 0);
ok($t->wait_for_event('node.down', 0, node => 'pg1'), 'the primary is down before anybody has seen it');
eventually_ok(sub { $status = advice($t); $status =~ /pg1 .*may be the primary: start it/ }, 'status says to start it, not to promote another one')
    or diag($status);
my @failover = $t->cli('failover', '--to', 'pg2', '--accept-data-loss', '--yes');
isnt($failover[0], 0, 'a failover is refused');
like("@failover", qr/pg_promote/, 'with the way out');
$c->promote('pg2');
eventually_ok(sub { eval { writes($t) } }, 'who is promoted by hand is adopted');
is(writer($t), 'pg2', 'as the writer');
$t->stop;

done_testing();
