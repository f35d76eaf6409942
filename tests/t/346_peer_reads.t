# At the default level a read sees what any tanist has acknowledged. The replica is paused, so a read that it serves is stale for certain.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Routes qw(role_of);
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE users AS SELECT 1 AS id; CREATE TABLE account AS SELECT 0 AS balance; GRANT ALL ON users, account TO app', 'app');
my $balance = 'SELECT balance FROM account';

# The lag limit would take the paused replica out of use. A busy machine must not put the primary out of reach, by a late probe or
# an expired write lease: reads would then rightly miss the commits of peers.
sub tanist
{
    my (%settings) = @_;
    return Tanist->new(cluster => $c, settings => \%settings)->set('routing', max_lag => 'off')->set('cluster prod', check_timeout => '1min');
}

sub configure
{
    my ($t, %routing) = @_;
    my ($rc, undef, $err) = $t->set('routing', %routing)->reload;
    die "reload: $err\n" if $rc != 0;
    return;
}

# Returns a session on each tanist. All have read a balance of 0 on the replica, which is paused now.
sub sessions
{
    my (@tanists) = @_;
    $c->resume_replay('pg2');
    $c->sql('pg1', 'UPDATE account SET balance = 0', 'app');
    $c->wait_catchup;
    my @sessions = map { $_->wire } @tanists;
    for my $w (@sessions) {
        poll_until(sub { role_of($w, $balance) eq 'replica' });
    }
    $c->pause_replay('pg2');
    return @sessions;
}

# One session on each tanist loads the balance and saves it plus one, as an ORM does. Each tanist is the first once.
# Returns how many of these deposits were lost.
sub lost
{
    my ($in_transaction, @tanists) = @_;
    my $lost = 0;
    for (1 .. @tanists) {
        for my $w (sessions(@tanists)) {
            $w->value('BEGIN') if $in_transaction;
            $w->value('SELECT id FROM users');
            $w->value('UPDATE account SET balance = ' . ($w->value($balance) + 1));
            $w->value('COMMIT') if $in_transaction;
        }
        $lost += @tanists - $c->sql('pg1', $balance, 'app');
        push @tanists, shift @tanists;
    }
    return $lost;
}

# Without a stream, only the knowledge of its peers keeps a tanist from stale reads.
my $one   = tanist(routing => { wal_stream => 'off' });
my $other = tanist(routing => { wal_stream => 'off' }, failover => { mode => 'follow' });
$one->start;
{
    my ($reader) = sessions($one);
    $c->sql('pg1', 'UPDATE account SET balance = 1', 'app');
    is($reader->value($balance), 1, 'a single tanist sees a direct commit');

    ($reader) = sessions($one);
    $c->resume_replay('pg2');
    eventually_ok(
        sub {
            $c->freeze('pg1');
            $reader->send_message('Q', Wire::cstr($balance));
            my $has_waited = $reader->silent_for(0.6);
            $c->thaw('pg1');
            return !$reader->result->{error} && $has_waited && $reader->value('SHOW tanist.node') eq 'pg2';
        },
        'a read waits for the position of a slow primary, and stays on the replica');
}
{
    my ($reader) = sessions($one);
    $other->start(topology => 0);
    $other->wire->value('UPDATE account SET balance = 1');
    is($reader->value($balance), 1, 'a tanist that was alone sees the first commit of one that joins');
}
is(lost(0, $one, $other), 0, 'no update is lost without a stream');

configure($other, consistency_scope => 'local');
{
    my ($reader, $local) = sessions($one, $other);
    $local->value('UPDATE account SET balance = 1');
    is($reader->value($balance), 1, 'the commits of a tanist with consistency_scope = local are seen by the others');
    my (undef, $writer) = sessions($other, $one);
    $writer->value('UPDATE account SET balance = 1');
    eventually_ok(sub { $other->wire->value($balance) == 0 }, 'it does not ask for theirs');
}
configure($other, consistency_scope => undef);

{
    my ($reader, $writer) = sessions($one, $other);
    $writer->value('UPDATE account SET balance = 1');
    my $mark = $one->log_offset;
    $other->kill9;
    $one->wait_for_event('peers.alone', $mark);
    is($reader->value($balance), 1, 'a tanist that is alone again sees the last commit of its peer');
}

{
    # A pinned session stays with the old process.
    configure($one->set('tanist', stop_timeout => '5min'));
    my $pinned = $one->wire;
    $pinned->value('CREATE TEMP TABLE stays (a int)');
    $c->resume_replay('pg2');
    my $old = $one->takeover or die "no takeover\n";
    my ($reader) = sessions($one);
    $pinned->value('UPDATE account SET balance = 1');
    is($reader->value($balance), 1, 'after a restart, the new process sees a commit through the old one');
    $pinned->terminate;
    is($one->ended($old), 0, 'which then ends');
}
$one->stop;

$c->resume_replay('pg2');
$_->set('routing', wal_stream => undef)->start for $one, $other;
is(lost(0, $one, $other), 0, 'no update is lost with a stream');
is(lost(1, $one, $other), 0, 'nor in transactions');
configure($_, transaction_reads => 'replica') for $one, $other;
is(lost(1, $one, $other), 0, 'nor with transaction_reads = replica');
$_->stop for $one, $other;

SKIP: {
    skip EtcdCluster::missing(), 1 if EtcdCluster::missing();
    my $etcd    = EtcdCluster->new(members => 1);
    my @members = map { tanist(coordination => { etcd => $etcd->urls, name => "t$_", patience => '60s' }) } 1 .. 3;
    $c->resume_replay('pg2');
    $_->start(wait => 0) for @members;
    $_->wait_topology(0) for @members;
    is(lost(0, @members), 0, 'nor through three members that started at once');
    $_->stop(signal => 'INT') for @members;
}

done_testing();
