# SHOW CHANGES tells one story on all members, through their crashes, and FROM guards a command against a stale view.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Members;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Wire;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $c    = TanistCluster->new(replicas => 2);
my $etcd = EtcdCluster->new(members => 1);
my @t    = Members::start(cluster => $c, etcd => $etcd, settings => { failover => { demote => 'sql', min_interval => 0 } });
my ($leader, $follower, $absent) = Members::by_lead(@t);

sub story
{
    my ($t) = @_;
    return join '; ', map { join ' ', map { $_ // '-' } @$_{qw(kind state old_primary new_primary)} } $t->console('SHOW CHANGES');
}

sub tell_all
{
    my ($want, $name, @members) = @_;
    for my $t (@members) {
        eventually_ok(sub { story($t) eq $want }, "$t->{name}: $name") or diag(story($t));
    }
    return;
}

tell_all('', 'nothing has changed yet', @t);
my $mark = $follower->log_offset;
$follower->console('SWITCHOVER FROM pg1 TO pg2 DRY RUN');
is($follower->find_event('console.command', $mark), undef, 'a dry run is no event');

# A switchover that waits for a replica, and is cancelled on another member.
$c->pause_replay('pg2');
$leader->safe_psql('app', 'CREATE TABLE t ()');
my $command = $follower->wire('tanist', user => 'tanist');
$command->send_message('Q', Wire::cstr('SWITCHOVER TO pg2'));
tell_all('switchover preparing pg1 pg2', 'a switchover waits', @t);
is(($absent->console('SHOW CHANGES'))[0]{reason}, 'waiting for pg2 to replay what pg1 has', 'with its reason');
$absent->console('CANCEL');
like($command->result->{error}{M}, qr/canceled/, 'it is cancelled');
my $story = 'switchover aborted pg1 pg2';
tell_all($story, 'which all know', @t);

# The leader crashes during the next one. Either member may follow it, and can end only a record that it knows.
$command = $leader->wire('tanist', user => 'tanist');
$command->send_message('Q', Wire::cstr('SWITCHOVER TO pg2'));
tell_all("$story; switchover preparing pg1 pg2", 'another one waits', $follower, $absent);
$leader->kill9;
$c->resume_replay('pg2');
$story .= '; switchover aborted pg1 pg2';
tell_all($story, 'the next leader ends the record', $follower, $absent);
$leader->start;
tell_all($story, 'and the former one agrees', $leader);

# One member is away during a switchover, and the others are restarted before it returns.
Members::wait_together(@t);
($leader, $follower, $absent) = Members::by_lead(@t);
$leader->wait_ready;
$absent->stop;
$follower->console('SWITCHOVER FROM pg1 TO pg3');
$story .= '; switchover done pg1 pg3';
my $refused = $follower->wire('tanist', user => 'tanist')->query('SWITCHOVER FROM pg1 TO pg2')->{error};
is($refused->{M}, 'the primary is pg3, not pg1: nothing was done', 'a command for the former primary is refused');
tell_all($story, 'a switchover is done', $leader, $follower);
cmp_ok(($follower->console('SHOW CHANGES'))[-1]{held_ms}, '>', 0, 'with the time for which writes were held');
$leader->wait_ready;
$_->restart for $leader, $follower;
$absent->start;
tell_all($story, 'the story outlasts restarts, and reaches who was away', @t);

# Nobody looks during a failover, and its leader is lost afterwards.
Members::wait_together(@t);
($leader, $follower, $absent) = Members::by_lead(@t);
$leader->wait_ready;
$mark = $leader->log_offset;
$c->kill9('pg3');
my $successor = $leader->wait_for_event('failover.done', $mark)->{node};
poll_until(sub { ($etcd->get('/tanist/prod/decider') // '') =~ /^note\.change \d+\t\d+\t2\t3\t/m });
$leader->kill9;
tell_all("$story; failover done pg3 $successor", 'a failover is known without its leader', $follower, $absent);

$_->stop for $follower, $absent;
done_testing();
