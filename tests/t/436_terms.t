# Several tanists may decide, one at a time: a node takes no act of a lower term after one of a higher.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use IPC::Run qw(start finish);
use TanistCluster;
use Wire;
use TestEnv qw($build eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 1);

sub command { my ($node, @args) = @_; my $n = $c->node($node); return ["$build/terms", $n->host, $n->port, @args] }

sub act
{
    my ($node, @args) = @_;
    my ($out, $err) = ('', '');
    my $run = start(command($node, @args), '<', \undef, '>', \$out, '2>', \$err);
    finish $run;
    return ($run->result(0), $err);
}

sub background
{
    my ($node, @args) = @_;
    my $p = { in => '', out => '', err => '' };
    $p->{run} = start(command($node, @args), '<', \$p->{in}, '>', \$p->{out}, '2>', \$p->{err});
    return $p;
}

sub terms { my ($node) = @_; return $c->sql($node, q(SELECT string_agg(objid::text, ' ' ORDER BY objid::text::bigint) FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 2)) }
sub set_to { my ($node) = @_; return $c->sql($node, q(SELECT setting FROM pg_file_settings WHERE name = 'wal_receiver_timeout' ORDER BY seqno DESC LIMIT 1)) }

for my $node (qw(pg1 pg2)) {
    my ($rc, $err) = act($node, 1, 'act', 11000);
    is($rc, 0, "$node: an act of term 1") or diag($err);
    is(set_to($node), '11000', "$node: is done") or diag(set_to($node));

    my $old = background($node, 1, 'claim');
    eventually_ok(sub { terms($node) eq '1' }, "$node: term 1 holds it");
    my $new = background($node, 2, 'claim');
    eventually_ok(sub { terms($node) eq '2' }, "$node: term 2 ends the session of term 1");
    eventually_ok(sub { $old->{run}->pump_nb; $old->{err} =~ /event=office\.refused .*its term is 2, ours was 1/ }, "$node: who was the decider is told") or diag($old->{err});

    ($rc, $err) = act($node, 1, 'act', 12000);
    is($rc, 4, "$node: another act of term 1 is refused");
    like($err, qr/another tanist is now the leader: its term is 2, ours was 1/, "$node: with the reason");
    is(set_to($node), '11000', "$node: and not done");

    my $pid = $c->sql($node, q(SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 2 AND objid = 2));
    $c->sql($node, "SELECT pg_terminate_backend($pid)");
    $c->poll_sql($node, "SELECT count(*) = 0 FROM pg_locks WHERE pid = $pid");
    eventually_ok(sub { terms($node) eq '2' }, "$node: term 2 takes it again after its connection was lost");

    # An old decider in the middle of an act, when another one comes.
    my $lock = $c->node($node)->background_psql('postgres');
    $lock->query_safe('SELECT pg_advisory_lock(7308604759847526)');
    my $late = background($node, 2, 'sync', 'nobody');
    ok($c->poll_sql($node, q(SELECT count(*) > 0 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted)), "$node: an act of term 2 stands still");
    ($rc, $err) = act($node, 3, 'act', 13000);
    is($rc, 0, "$node: an act of term 3 is done") or diag($err);
    is(set_to($node), '13000', "$node: and seen");
    finish $late->{run};
    is($late->{run}->result(0), 1, "$node: the one that stood still has ended before");
    $lock->quit;
    is($c->sql($node, q(SELECT count(*) FROM pg_file_settings WHERE name = 'synchronous_standby_names' AND setting = 'nobody')), '0', "$node: and left nothing");
    finish $_->{run} for $old, $new;
}

# Terms go on beyond the sign of an int4; a role that is no monitor cannot hold up anybody.
$c->sql('pg1', q(CREATE ROLE plain LOGIN));
my $plain = $c->node('pg1')->background_psql('postgres', extra_params => ['-U', 'plain']);
$plain->query_safe(q(SELECT pg_advisory_lock_shared(1952542313, '-1')));
is((act('pg1', 4_000_000_000, 'act', 14000))[0], 0, 'a lock of a plain role does not count');
$plain->quit;
my $exclusive = Wire->connect(host => $c->node('pg1')->host, port => $c->node('pg1')->port, user => 'plain', database => 'postgres');
$exclusive->value('SELECT pg_advisory_lock(1952542313, 5)');
is((act('pg1', 5, 'act', 14000))[0], 0, 'nor does its exclusive lock on the term');
my $high = background('pg1', 4_000_000_000, 'claim');
eventually_ok(sub { terms('pg1') eq '4000000000' }, 'a high term holds pg1');
is((act('pg1', 2_000_000_000, 'act', 15000))[0], 4, 'and is higher than one without the sign');
finish $high->{run};

# The lock survives a promotion.
my $holder = background('pg2', 7, 'claim');
eventually_ok(sub { terms('pg2') eq '7' }, 'term 7 holds the replica');
is((act('pg2', 7, 'promote'))[0], 0, 'and promotes it');
ok($c->poll_sql('pg2', 'SELECT NOT pg_is_in_recovery()'), 'it is a primary');
is(terms('pg2'), '7', 'which term 7 still holds');
is((act('pg2', 6, 'promote'))[0], 4, 'a late promotion of term 6 is refused');
finish $holder->{run};

done_testing();
