# The rehearsal finds what would fail after the point of no return, and a consumer does not delay the stop of a replica.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use IPC::Run ();
use TestEnv qw(poll_until);
use PostgreSQL::Test::Utils;
use Test::More;
use UpgradeSteps;

my $major = UpgradeSteps::major();
my $bin = "/usr/lib/postgresql/$major/bin";

sub rehearse
{
    my ($u, @facts) = @_;
    ($u->step('forget'))[0] or BAIL_OUT('the last rehearsal is not removed');
    return ($u->step('rehearse', @facts))[1];
}

# ---- a primary ----
my $u = UpgradeSteps->new('max_connections = 30');
for my $name (qw(a b)) {
    $u->sql("CREATE SUBSCRIPTION $name CONNECTION 'host=/nowhere' PUBLICATION p WITH (connect = false)");
    $u->sql("SELECT pg_replication_origin_advance('pg_' || oid, '0/1000') FROM pg_subscription WHERE subname = '$name'");
}
my $output = rehearse($u);
unlike($output, qr/problem=(?!.* has a cluster \S+ already)/, 'subscriptions are no obstacle');
like($output, qr/text=limit max_connections 30$/m, "the replicas learn the primary's limits");
# From version 17 on, pg_upgrade keeps the positions and checks the limit.
my $limit = $major >= 18 ? 'max_active_replication_origins' : 'max_replication_slots';
like(rehearse($u, "set $limit=1"), qr/problem=.*(cannot take over .* replication origin|--check fails.*$limit)/, 'unless their positions do not fit');

# ---- a replica ----
sub replica
{
    my $r = UpgradeSteps->new('max_connections = 20', 'wal_level = logical', 'wal_sender_timeout = 0');
    $r->sql("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')");
    local $ENV{PG_CLUSTER_CONF_ROOT} = "$r->{dir}/etc";
    system_or_bail('pg_ctlcluster', $major, qw(main stop));
    append_to_file("$r->{dir}/old/standby.signal", '');
    system_or_bail('pg_ctlcluster', $major, qw(main start));
    return $r;
}

$output = rehearse(replica(), 'limit max_connections 30', 'limit max_wal_senders 1');
is_deeply([ $output =~ /problem=.* is below the primary's\. Add (\S+)/g ], ['max_connections=30'], 'a replica would not start below one of them');
like($output, qr/text=the logical slot feed on/, 'its logical slot is a loss');

# Before version 16 a replica has only physical consumers.
$u = replica();
($u->step('begin'))[0] or BAIL_OUT('the upgrade does not begin');
my @consumer = $major >= 16 ? ("$bin/pg_recvlogical", qw(-d postgres -S feed --start -f /dev/null)) : ("$bin/pg_receivewal", '-D', PostgreSQL::Test::Utils::tempdir_short());
my $consumer = IPC::Run::start([ @consumer, qw(-n -s 0 -h), $u->{dir}, '-p', $u->{port} ]);
poll_until(sub { $u->sql("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") });
$consumer->signal('STOP');
system_or_bail(qw(rm -r), "$u->{dir}/new/pg_wal");
my $checkpoint = $u->sql('SELECT checkpoint_lsn FROM pg_control_checkpoint()');
{
    local $SIG{ALRM} = sub { fail('the stop hangs'); $consumer->signal('KILL') };
    alarm 30 * $TestEnv::slow;
    ok(($u->step('stop', "checkpoint $checkpoint"))[0], 'a replica stops beside a consumer that confirms nothing');
    alarm 0;
}
$consumer->signal('KILL');
$consumer->finish;
done_testing;
