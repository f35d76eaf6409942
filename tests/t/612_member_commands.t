# Several tanists: commands work on any of them, and each one shows who decides.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use JSON::PP;
use TestEnv qw(eventually_ok);
use Test::More;
use Time::HiRes qw(time);

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 2);
my @t    = map {
    my $t = Tanist->new(cluster => $c, settings => { failover => { demote => 'sql', min_interval => 0 }, coordination => { etcd => $etcd->urls, name => "t$_" } });
    $t->set('coordination', address => '127.0.0.1:' . $t->port);
    $t
} 1 .. 3;
$_->start(wait => 0) for @t;
ok($_->wait_topology(0), "$_->{name} serves") for @t;
$_->wait_ready(at_start => 1) for @t;

sub members { my ($t) = @_; return { map { $_->{member} => $_ } $t->console('SHOW MEMBERS') } }
sub decider { my ($t) = @_; return join ' ', sort map { $_->{member} } grep { $_->{decides} eq 't' } values %{ members($t) } }
sub node_row { my ($t, $node) = @_; my ($row) = grep { $_->{node} eq $node } $t->console('SHOW NODES'); return $row // {} }
sub cluster_row { my ($t) = @_; my ($row) = $t->console('SHOW CLUSTERS'); return $row }

# ---- Who they are ----

eventually_ok(sub { my @d = map { decider($_) } @t; $d[0] =~ /^t\d$/ && $d[0] eq $d[1] && $d[1] eq $d[2] }, 'all name the same decider') or diag(explain(members($t[0])));
eventually_ok(sub { 9 == grep { $_->{state} eq 'following' && $_->{writer} eq 'pg1' } map { values %{ members($_) } } @t }, 'all follow') or diag(explain(members($t[0])));
my $name = decider($t[0]);
my ($decider) = grep { "t$_" eq $name } 1 .. 3;
$decider = $t[ $decider - 1 ];
my @others = grep { $_ != $decider } @t;
my $row = members($others[0])->{$name};
is($row->{address}, '127.0.0.1:' . $decider->port, 'where it is');
like($row->{since}, qr/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC$/, 'since when it decides');
cmp_ok($row->{permit_ms}, '<', 5000, 'its write lease is fresh');
like($row->{if_lost}, qr/^t\d or t\d becomes the leader within 4 s(?:;|$)/, 'who comes next');
my ($rc, $out, $err) = $others[0]->cli('status');
is($rc, 0, 'status');
like($out, qr/^$name\s+yes\s+following\s+pg1.*\n  decides since: .*\n  if it is lost: t\d or t\d becomes the leader/m, 'names who decides');
my $json = decode_json(($others[0]->cli('status', '--format', 'json'))[1]);
is(scalar(grep { $_->{decides} } @{ $json->{members} }), 1, 'in JSON, too');

# ---- Commands ----

($rc, $out, $err) = $others[0]->cli('drain', 'pg3');
is($rc, 0, 'drain by one that does not decide') or diag($err);
eventually_ok(sub { 3 == grep { node_row($_, 'pg3')->{drained} eq 't' } @t }, 'all know it');
($rc, $out, $err) = $others[1]->cli('switchover', '--yes', '--to', 'pg1');
is($rc, 4, 'what the decider refuses');
like($err, qr/pg1 is the primary already/, 'is refused with its reason') or diag($err);
is(($others[1]->cli('undrain', 'pg3'))[0], 0, 'undrain by another one');
eventually_ok(sub { 3 == grep { node_row($_, 'pg3')->{drained} eq 'f' } @t }, 'all know it');
is(($others[0]->cli('maintenance', 'on'))[0], 0, 'maintenance');
eventually_ok(sub { 3 == grep { cluster_row($_)->{mode} eq 'maintenance' } @t }, 'for all');
is(($others[0]->cli('maintenance', 'off'))[0], 0, 'and its end');

$decider->wait_ready(writer => 'pg1');
my $at = time;
($rc, $out, $err) = $others[0]->cli('switchover', '--yes', '--to', 'pg2');
note sprintf "%.0f ms\n%s", 1000 * (time - $at), $out;
is($rc, 0, 'a switchover by one that does not decide') or diag($err);
like($out, qr/pg2/, 'with the report of the one that does');
ok($decider->find_event('command.carried', 0), 'which has it in its log');
eventually_ok(sub { 3 == grep { (cluster_row($_)->{writer} // '') eq 'pg2' } @t }, 'all write to pg2');

# Planned here, cancelled there.
$decider->wait_ready(writer => 'pg2', replicas => ['pg1']);
is(($others[0]->cli('switchover', '--yes', '--at', '+1h', '--to', 'pg1'))[0], 0, 'a switchover for later');
is(($others[1]->cli('cancel'))[0], 0, 'is cancelled by another one');
is(($others[0]->cli('cancel'))[0], 4, 'once');

# ---- Without the decider ----

$decider->stop(signal => 'KILL', check => 0);
$at = time;
($rc, $out, $err) = $others[0]->cli('drain', 'pg3');
is($rc, 0, 'a command waits for the next decider') or diag($err);
note sprintf '%.0f ms', 1000 * (time - $at);
eventually_ok(sub { members($others[0])->{$name}{state} eq 'silent' || !members($others[0])->{$name} }, 'the dead one is silent') or diag(explain(members($others[0])));

$_->stop for @others;
done_testing();
