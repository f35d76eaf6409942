# Signs that another program does the failovers. They are looked for with every probe, and stop a failover that has begun.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Patroni;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Wire;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', q(CREATE ROLE watcher LOGIN PASSWORD 'watcher-secret' IN ROLE pg_monitor));
$c->wait_catchup;
my $t = Tanist->new(cluster => $c);
$t->start;

sub mode { return ($t->console('SHOW CLUSTERS'))[0]{mode} }

sub wait_probes
{
    my %wanted = map { $_->{node} => $_->{probes} + 2 } $t->console('SHOW NODES');
    return poll_until(sub { !grep { $_->{probes} < $wanted{ $_->{node} } } $t->console('SHOW NODES') });
}

sub session
{
    my ($node, $user, $name) = @_;
    my $w = Wire->connect(host => '127.0.0.1', port => $c->node($node)->port, database => 'postgres', user => $user, password => "$user-secret");
    $w->query("SET application_name = '$name'");
    return $w;
}

# A reload forgets a manager that no node shows any more.
sub forget_manager { return poll_until(sub { $t->reload; mode() eq 'automatic' }) }

subtest 'no false alarm' => sub {
    my @sessions = (session('pg1', 'app', 'Patroni'), session('pg1', 'tanist', 'Patroni ctl'), session('pg2', 'tanist', 'repmgr'));
    $c->sql('pg1', q(SELECT pg_create_physical_replication_slot('stolon_0a1b2c3d')));
    wait_probes();
    is(mode(), 'automatic', 'an ordinary role named Patroni, command-line tools and an unused slot are no signs');
    $c->sql('pg1', q(SELECT pg_drop_replication_slot('stolon_0a1b2c3d')));
};

subtest 'slots that replicas use' => sub {
    my $use_slot = sub { $c->sql('pg2', "ALTER SYSTEM SET primary_slot_name = '$_[0]'; SELECT pg_reload_conf()") };
    for ([ 'stolon_0a1b2c3d', 'Stolon' ], [ 'pgautofailover_standby_2', 'pg_auto_failover' ]) {
        my ($slot, $manager) = @$_;
        my $mark = $t->log_offset;
        $c->sql('pg1', "SELECT pg_create_physical_replication_slot('$slot')");
        $use_slot->($slot);
        is($t->wait_for_event('cluster.managed', $mark)->{manager}, $manager, "$manager is noticed");
        $use_slot->('pg2');
        forget_manager();
        $c->sql('pg1', "SELECT pg_drop_replication_slot('$slot')");
    }
};

subtest 'a manager appears during a failover' => sub {
    my $gate = $t->dir . '/gate';
    $t->set(failover => pre_promote_command => "'touch $gate.reached; until test -e $gate; do sleep 0.1; done'");
    $t->reload;
    $t->wait_candidates('pg2');
    my $mark = $t->log_offset;
    $c->stop('pg1');
    poll_until(sub { -e "$gate.reached" });
    my $patroni = session('pg2', 'tanist', 'Patroni heartbeat');
    is($t->wait_for_event('cluster.managed', $mark)->{manager}, 'Patroni', 'the session of a newer Patroni is noticed');
    PostgreSQL::Test::Utils::append_to_file($gate, '');
    ok($t->wait_for_event('decide.verdict', $mark, verdict => 'down-manual'), 'the failover is given up');
    ok($c->in_recovery('pg2'), 'nothing was promoted');
    $patroni->terminate;
    $c->start('pg1');
    # A reload ends follow mode, and would start a failover while pg1 still counts as down.
    $t->wait_for_event('node.up', $mark, node => 'pg1');
    $t->set(failover => pre_promote_command => undef);
    forget_manager();
    $c->wait_streaming(1);
};

SKIP: {
    skip Patroni::missing(), 1 if Patroni::missing();
    subtest 'a real Patroni takes over the running servers' => sub {
        my $started = sub { join ' ', map { $c->sql($_, 'SELECT pg_postmaster_start_time()') } $c->names };
        my $before = $started->();
        my $mark = $t->log_offset;
        my $patroni = Patroni->new(cluster => $c);
        $patroni->start_all;
        is($t->wait_for_event('cluster.managed', $mark)->{manager}, 'Patroni', 'Patroni is noticed');
        is(mode(), 'follow', 'tanist only follows');
        is($started->(), $before, 'no server was restarted');

        $t->stop;
        $patroni->kill9('pg1');
        $c->poll_sql('pg1', q(SELECT count(*) = 0 FROM pg_stat_activity WHERE application_name LIKE 'Patroni%'));
        $t->set('cluster prod', monitor => "'user=watcher password=watcher-secret dbname=postgres'");
        $mark = $t->log_offset;
        $t->start;
        is($t->wait_for_event('cluster.managed', $mark)->{node}, 'pg2', 'a replica shows it, too, to a member of pg_monitor');
    };
}

$t->stop;
done_testing();
