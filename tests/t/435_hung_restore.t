# The archive goes out of reach together with the primary, so that each call of the replicas' restore_command hangs.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeRepair;
use PostgreSQL::Test::Utils;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
END { unlink "$dir/away" if $dir }

# Returns a cluster whose primary pg1 is lost, its daemon, and its node_command. `repairs` gives the daemon that command.
sub lose_primary_and_archive
{
    my ($name, $repairs, %failover) = @_;
    my $c = TanistCluster->new(name => $name, conf => "restore_command = 'while test -e $dir/away; do sleep 0.1; done; false'");
    plan skip_all => 'PostgreSQL before 15 does not show a running restore_command' if $c->version < 15;
    my $r = NodeRepair->new($c);
    $c->sql('pg1', 'CREATE TABLE ledger (i int); GRANT ALL ON ledger TO app', 'app');
    my $t = Tanist->new(cluster => $c, name => $name, settings => { failover => { %failover, $repairs ? (node_command => $r->command) : () } });
    $t->start;
    $t->wait_ready;
    $t->safe_psql('app', 'INSERT INTO ledger VALUES (1)');
    $c->wait_catchup;
    append_to_file("$dir/away", '');
    $r->power_off('pg1');
    return ($c, $t, $r);
}

sub stop_all
{
    my ($c, $t, $r) = @_;
    unlink "$dir/away";
    $t->stop;
    $r->find_servers;
    $c->stop($_, 'immediate') for grep { $c->running($_) } $c->names;
    return;
}

# The short limits only save time.
my ($c, $t, $r) = lose_primary_and_archive('waits', 0, synchronous => 'quorum', catchup_timeout => '2s', promote_timeout => '1s');
eventually_ok(sub { ($t->cli('status'))[1] =~ /restore_command/ }, 'status names the command');
eventually_ok(sub { $t->events('failover.promote.sent') >= 2 }, 'the promotion times out, and is ordered again');
unlink "$dir/away";
my $primary = $t->wait_for_event('failover.done')->{node};
is_deeply([ grep { $_->{node} ne $primary } $t->events('failover.promote.sent') ], [], 'no other node gets an order');
is($t->safe_psql('app', 'INSERT INTO ledger VALUES (2); SELECT count(*) FROM ledger'), 2, 'writes go on when the archive answers');
is_deeply([ grep { !$c->in_recovery($_) } qw(pg2 pg3) ], [$primary], 'there is one primary');
stop_all($c, $t, $r);

for my $mode (qw(quorum off)) {
    ($c, $t, $r) = lose_primary_and_archive($mode, 1, synchronous => $mode);
    $primary = $t->wait_for_event('failover.done')->{node};
    is($t->safe_psql('app', 'INSERT INTO ledger VALUES (2); SELECT count(*) FROM ledger'), 2,
        "synchronous = $mode: with node_command, writes go on without the archive");
    like($r->calls, qr/restart $primary/, 'a restart has ended the call');
    eventually_ok(sub { $c->sql($_, 'SHOW restore_command') =~ /away/ }, "$_ gets its restore_command back") for qw(pg2 pg3);
    stop_all($c, $t, $r);
}

done_testing();
