# The table of doc/members.md#locks-and-writes-after-a-failure: a client, a tanist, the primary, a replica and a member of etcd are each
# killed, frozen, and cut off without a reset. Every program has a network namespace of its own, so a cut answers no keepalive.
#
# In each cell one client holds locks through the leader, and a bystander holds others through another member. New clients of that other
# member write and try those locks all the time. `prove -v tests/t/655_failure_table.t :: 'tanist cut'` plays the cells that match.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib", "$FindBin::RealBin/../chaos";
use TestEnv qw(poll_until true_within);
use ChaosNodes;
BEGIN { ChaosNodes::own_world() }
use ChaosRun;
use EtcdCluster;
use List::Util qw(first max);
use LockHolder;
use Test::More;
use Time::HiRes qw(time sleep);

plan skip_all => 'this machine allows no user namespaces' unless $ChaosNodes::has_net;
plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# The times are seconds after the failure, as the manual promises them.
#   free      The locks are free by then. Without it they must be kept for `watch` seconds, and their client must be able to go on.
#   writes    No new client waits longer for its commit.
#   status    Status on the other member ends with 0 and matches this, with the name of the failed part for NAME.
#   own       Status on the failed tanist ends with this.
my ($AT_ONCE, $FAILOVER, $VANISHED, $STATUS) = (5, 15, 30, 15);
my $node_is_down = '^prod +(?!NAME)pg\d .*^NAME +\w+ +down ';
# An earlier process of that name may be listed too.
my $member_is_silent = '\A(?!.*^NAME +\w+ +following).*^NAME +no +silent ';
my $etcd_lacks = 'etcd\s+has\s+2\s+of\s+3\s+members.*repair\s+NAME';
my @table = (
    { part => 'client',  how => 'killed', free  => $AT_ONCE,      writes => $AT_ONCE },
    { part => 'client',  how => 'frozen', watch => $VANISHED + 2, writes => $AT_ONCE },
    { part => 'client',  how => 'cut',    free  => $VANISHED,     writes => $AT_ONCE },
    { part => 'tanist',  how => 'killed', free  => $AT_ONCE,      writes => $AT_ONCE,  status => $member_is_silent, own => 3 },
    { part => 'tanist',  how => 'frozen', watch => $VANISHED + 2, writes => $AT_ONCE,  status => $member_is_silent, own => 2 },
    { part => 'tanist',  how => 'cut',    free  => $VANISHED,     writes => $AT_ONCE,  status => $member_is_silent, own => 6 },
    { part => 'primary', how => 'killed', free  => $FAILOVER,     writes => $FAILOVER, status => $node_is_down },
    { part => 'primary', how => 'frozen', free  => $FAILOVER,     writes => $FAILOVER, status => $node_is_down },
    { part => 'primary', how => 'cut',    free  => $FAILOVER,     writes => $FAILOVER, status => $node_is_down },
    { part => 'replica', how => 'killed', watch => 7,             writes => $AT_ONCE,  status => $node_is_down },
    { part => 'replica', how => 'frozen', watch => 7,             writes => $AT_ONCE,  status => $node_is_down },
    { part => 'replica', how => 'cut',    watch => 7,             writes => $AT_ONCE,  status => $node_is_down },
    { part => 'etcd',    how => 'killed', watch => 7,             writes => $AT_ONCE,  status => $etcd_lacks },
    { part => 'etcd',    how => 'frozen', watch => 7,             writes => $AT_ONCE,  status => $etcd_lacks },
    { part => 'etcd',    how => 'cut',    watch => 7,             writes => $AT_ONCE,  status => $etcd_lacks },
);
my ($BOTH, $CLIENT_PAUSE) = ('row advisory', 0.5);

# ---- The cluster, with the settings of `tanist init --members` ----

# A lived-in server may have timeouts that end an idle transaction.
local $ENV{LIVED_IN} = 0;
my $c = ChaosNodes->new(bare => 1);
my $r = ChaosRun->new(options => { mode => 'quorum' }, cluster => $c);
my $etcd = EtcdCluster->new(members => 3, places => { map { $_ => $c->place($_) } qw(m1 m2 m3) });
my @t = map { $r->add_tanist(name => $_, %{ $c->place($_) }) } qw(t1 t2 t3);
for my $t (@t) {
    $t->set(coordination => etcd => $etcd->urls, name => $t->{name}, address => $t->host . ':' . $t->port);
    $t->set(failover => quorum_yield => '5s', lost_transaction => 'disconnect', commit_resolution => undef, rebuild => undef);
}
my $client_place = $c->place('client');
$c->must('pg1', "$LockHolder::ddl; CREATE TABLE written (n int); GRANT ALL ON written TO app", 'app');
$r->start_tanists;

# Returns the leader, when nothing is left of the last failure.
sub await_whole_cluster
{
    my @leaders;
    $r->until_true(120, sub { (@leaders = $r->leaders) == 1 && $r->members_are_whole(@leaders) }) or die "the cluster is not whole: $r->{because}\n";
    return $leaders[0];
}

# ---- The failures ----

sub cut_off
{
    my ($place) = @_;
    $c->cut($place, $_) for grep { $_ ne $place } 'proxy', 'client', $c->names, $etcd->names, map { $_->{name} } @t;
    return;
}

sub failures_of_node
{
    my ($name) = @_;
    my $postmaster = $c->pid_of($name);
    return (name => $name, place => $name, is_back => sub { ($c->pid_of($name) || $postmaster) != $postmaster },
        killed => [ sub { $c->kill9($name) } ], frozen => [ sub { $c->freeze($name) }, sub { $c->thaw($name) } ]);
}

# Each returns the name by which status knows the part, its place, and for `killed` and `frozen` the failure and its end.
# The tanist and the member of etcd are the leaders. tanist itself starts a killed server again, perhaps before status has been
# asked: `is_back` tells that.
my %failures_of = (
    client => sub {
        my @pids = $_[0]{holder}->pids;
        return (place => 'client', killed => [ sub { kill 'KILL', @pids } ], frozen => [ sub { TestEnv::suspend($_) for @pids }, sub { kill 'CONT', @pids } ]);
    },
    tanist => sub {
        my $t = $_[0]{leader};
        return (name => $t->{name}, place => $t->{name}, killed => [ sub { $t->kill9 }, sub { $t->start(topology => 0) } ],
            frozen => [ sub { TestEnv::suspend($t->pid) }, sub { kill 'CONT', $t->pid } ]);
    },
    primary => sub { failures_of_node($r->{writer}) },
    replica => sub { failures_of_node(first { $_ ne $r->{writer} } $c->names) },
    etcd    => sub {
        my $m = poll_until(sub { $etcd->leader });
        return (name => $etcd->url($m), place => $m, killed => [ sub { $etcd->kill9($m) }, sub { $etcd->start($m) } ],
            frozen => [ sub { $etcd->freeze($m) }, sub { $etcd->thaw($m) } ]);
    },
);

# ---- One cell ----

# A new client writes and tries the locks. Returns true when the cell has shown all that it can.
sub observe
{
    my ($cell, $seen) = @_;
    my $asked = time;
    my $wire = eval { my $w = $cell->{other}->wire('app'); $w->value('INSERT INTO written VALUES (1)'); $w };
    $seen->{error} = $@ unless $wire;
    $seen->{pause} = max $seen->{pause}, time - $seen->{written};
    return time - $seen->{begun} > $TestEnv::timeout unless $wire;
    $seen->{written} = time;

    my $tried = time - $seen->{begun};
    $seen->{locks} = $cell->{holder}->locks_seen_by($wire);
    $seen->{free} //= time - $seen->{begun} if $seen->{locks} eq '';
    $wire->terminate;

    my $status_is_due = !$seen->{status_ok} && $asked - $seen->{begun} < $STATUS * $TestEnv::slow;
    if ($status_is_due) {
        @$seen{qw(exit status)} = $cell->{other}->cli('status');
        $seen->{status_ok} = $seen->{exit} == 0 && ($seen->{status} =~ $cell->{expected_status} || $cell->{is_back} && $cell->{is_back}->());
    }
    return 0 if $status_is_due && !$seen->{status_ok};
    return $cell->{free} ? $seen->{free} || $tried > $cell->{free} * $TestEnv::slow : $tried > $cell->{watch};
}

sub play
{
    my (%cell) = @_;
    my $title = "$cell{part} $cell{how}";
    my $leader = $cell{leader} = await_whole_cluster();
    my ($other, $primary) = ($cell{other} = (first { $_ != $leader } @t), $r->{writer});
    # tanist frees the locks of a vanished client as PostgreSQL would, by the keepalive settings of its session.
    my $keepalives = $cell{part} eq 'client' ? 'SET tcp_keepalives_idle = 10; SET tcp_keepalives_interval = 2; SET tcp_keepalives_count = 3' : undef;
    my $holder = $cell{holder} = LockHolder->new(conninfo => $leader->conninfo('app'), run => $client_place->{run}, first => $keepalives);
    my $bystander = LockHolder->new(conninfo => $other->conninfo('app'));
    is($holder->locks_seen_by($other->wire('app')), $BOTH, "$title: before, the client holds a row lock and an advisory lock");

    # No keepalive is sent while an answer is unacknowledged, and Linux delays an acknowledgement by up to 200 ms.
    my $recent = "SELECT count(*) FROM pg_stat_activity WHERE query ~ 'SET n = 1|advisory_lock' AND usename = 'app' AND state_change > now() - interval '0.5 s'";
    poll_until(sub { $c->must($primary, $recent) == 0 }) if $cell{how} eq 'cut';

    my %part = $failures_of{ $cell{part} }->(\%cell);
    $part{cut} = [ sub { cut_off($part{place}) }, sub { $c->heal } ];
    my ($begin, $end) = @{ $part{ $cell{how} } };
    $cell{is_back} = $part{is_back};
    $cell{expected_status} = $cell{status} ? qr/${\ ($cell{status} =~ s{NAME}{\Q$part{name}\E}gr)}/ms : qr/./;
    $begin->();
    my %seen = (begun => time, written => time, pause => 0);
    sleep $CLIENT_PAUSE until observe(\%cell, \%seen);

    if ($cell{free}) {
        ok($seen{free} && $seen{free} <= $cell{free} * $TestEnv::slow, "$title: the locks are free within $cell{free} s") or diag("still locked: $seen{locks}");
    } else {
        is($seen{locks}, $BOTH, "$title: the locks are kept for $cell{watch} s");
    }
    cmp_ok($seen{pause}, '<=', $cell{writes} * $TestEnv::slow, "$title: writes go on within $cell{writes} s");
    is($seen{error}, undef, "$title: no write fails") if $cell{part} ne 'primary';
    ok($seen{status_ok}, "$title: status ends with 0" . ($cell{status} ? ' and names the failed part' : '')) or diag("exit code $seen{exit}:\n$seen{status}");
    ok(true_within(sub { ($leader->cli('status'))[0] == $cell{own} }, $STATUS * $TestEnv::slow), "$title: its own status ends with $cell{own}") if $cell{own};
    note(sprintf '%s: locks %s; longest time between two commits %.1f s', $title, $seen{free} ? sprintf('free after %.1f s', $seen{free}) : 'kept', $seen{pause});

    $end->() if $end;
    is($holder->finish, $cell{free} ? '' : $BOTH, "$title: the client " . ($cell{free} ? 'cannot go on without its locks' : 'commits and unlocks'));
    my $survives = $cell{part} ne 'primary';
    is($bystander->finish, $survives ? $BOTH : '', "$title: the bystander " . ($survives ? 'commits and unlocks' : 'has lost its sessions too'));
    await_whole_cluster();
    is($r->{writer} eq $primary, $survives, "$title: the primary is " . ($survives ? 'the same' : 'another node'));
    return;
}

my $chosen = $ARGV[0] // '.';
play(%$_) for grep { "$_->{part} $_->{how}" =~ /$chosen/ } @table;
$_->stop for @t;
done_testing();
