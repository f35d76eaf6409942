# failover.pl OLD-BINARY [PATTERN], run by check-upgrade: members of the previous release and of this version fail over together, in both modes.
# Each version leads a failover that the other one follows, and finishes one that a leader of the other version has begun.
# Then three members are upgraded in turn under load, with a failover at each stage. PATTERN selects parts by their names.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Load;
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw($binary eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use Test::More;

my %program = (old => $ARGV[0], new => $binary);
my $only = $ARGV[1] // '.';
my ($c, $nodes);

sub new_cluster
{
    my ($name) = @_;
    $_->stop for $c ? $c->nodes : ();
    $c = TanistCluster->new(name => $name, replicas => 2, conf => "wal_log_hints = on\nwal_keep_size = 256MB");
    $nodes = NodeRepair->new($c);
    return Load->prepare($c);
}

# A leader waits before its promotion while the file `hold` exists.
my $dir = PostgreSQL::Test::Utils::tempdir_short();
append_to_file("$dir/pause", "while [ -e $dir/hold ]; do touch $dir/held; sleep 0.1; done\n");

sub cluster { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0] }

sub fail_over
{
    my ($mode, $leader, $other, $interrupt) = @_;
    ok($leader->decides, 'that version leads');
    poll_until(sub { (cluster($leader)->{quorum} // '') =~ /,/ && cluster($leader)->{failover_safe} eq 't' }) if $mode eq 'quorum';
    my $was = cluster($leader)->{writer};
    $leader->wait_candidates(grep { $_ ne $was } qw(pg1 pg2 pg3));
    my @loads = map { Load->new(tanist => $_, writers => 2, readers => 0, txns => 0) } $interrupt ? ($other) : ($leader, $other);
    $_->wait_acks(10) for @loads;

    append_to_file("$dir/hold", '') if $interrupt;
    $nodes->power_off($was);
    if ($interrupt) {
        poll_until(sub { -e "$dir/held" });
        $leader->kill9;
        unlink "$dir/hold";
    }
    my $is = poll_until(sub { my $w = cluster($other)->{writer} // ''; $w =~ /^pg/ && $w ne $was && $w });
    $nodes->power_on($was);
    for my $load (@loads) {
        ok($load->wait_acks(10), 'clients write again');
        my $seen = $load->stop;
        is(join(', ', $load->missing($seen, $c->node($is))), '', 'every acknowledged row is there') if $mode eq 'quorum';
    }
    $leader->start if $interrupt;
    unlink "$dir/held";
    eventually_ok(sub { (cluster($leader)->{writer} // '') eq $is }, 'both versions serve the same primary');
    $nodes->whole($_, "$_->{name} sees all nodes stream again") for $leader, $other;
    return;
}

for my $mode (grep { "synchronous = $_" =~ $only } qw(off quorum)) {
    new_cluster('main') if !$c;
    my $etcd = EtcdCluster->new(members => 1);
    my %failover = (mode => 'automatic', synchronous => $mode, min_interval => '0', client_hold => '60s',
        node_command => $nodes->command, pre_promote_command => "sh $dir/pause");
    my %t;
    for my $version (qw(old new)) {
        $t{$version} = Tanist->new(cluster => $c, settings => { failover => {%failover}, coordination => { etcd => $etcd->urls, name => $version, address => $version } });
        $t{$version}{program} = $program{$version};
        $t{$version}->start;
    }
    for my $order ([qw(old new)], [qw(new old)]) {
        subtest "synchronous = $mode: the $order->[0] version leads" => \&fail_over, $mode, @t{@$order}, 0;
        subtest "synchronous = $mode: the $order->[1] version finishes its failover" => \&fail_over, $mode, @t{@$order}, 1;
    }
    $_->stop for values %t;
}

# Returns the leader, once each member sees all three agree and follow.
sub settled
{
    my (@t) = @_;
    return poll_until(sub {
            for my $t (@t) {
                my @members = grep { $_->{state} eq 'following' } $t->console('SHOW MEMBERS');
                return if @members != @t || 1 != grep { $_->{decides} eq 't' } @members;
            }
            return (grep { $_->decides } @t)[0];
    });
}

# Clients at every member see no error while the code runs.
sub under_load
{
    my ($members, $code) = @_;
    my @loads = map { Load->new(tanist => $_, writers => 1, readers => 1, txns => 1) } @$members;
    $_->wait_acks(5) for @loads;
    $code->();
    my $primary = $c->node(cluster(settled(@$members))->{writer});
    for my $load (@loads) {
        ok($load->wait_acks(5), 'every client goes on');
        my $seen = $load->stop;
        is(Load::describe(map { @$_ } @$seen{qw(errors closed died)}), '', 'none saw an error');
        is(join(', ', $load->missing($seen, $primary)), '', 'every acknowledged row is there');
    }
    return;
}

# What an operator does with an old primary if there is no node_command.
sub rewind
{
    my ($name, $primary) = @_;
    my $data = $c->node($name)->data_dir;
    my %kept = map { $_ => slurp_file("$data/$_") } qw(postgresql.conf postgresql.auto.conf);
    $c->sql($primary, 'CHECKPOINT');
    system_or_bail("$TestEnv::server_bindir/pg_rewind", '--no-sync', '-D', $data, '--source-server', $c->node($primary)->connstr('postgres'));
    unlink "$data/$_" and append_to_file("$data/$_", $kept{$_}) for keys %kept;
    $c->follow($name, $primary);
    $c->node($name)->append_conf('postgresql.auto.conf', "primary_slot_name = ''");
    return $c->start($name);
}

# The primary dies under load.
sub lose_primary
{
    my ($in_quorum_mode, @t) = @_;
    my $leader = settled(@t);
    poll_until(sub { (cluster($leader)->{quorum} // '') =~ /,/ && cluster($leader)->{failover_safe} eq 't' }) if $in_quorum_mode;
    my $was = cluster($leader)->{writer};
    $leader->wait_candidates(grep { $_ ne $was } $c->names);
    is($c->sql($was, 'SHOW synchronous_standby_names') ne '', !!$in_quorum_mode, $in_quorum_mode ? 'commits wait for a replica' : 'commits wait for no replica');
    my @loads = map { Load->new(tanist => $_, writers => 2, readers => 0, txns => 0) } @t;
    $_->wait_acks(10) for @loads;
    $nodes->power_off($was);
    my $is = poll_until(sub { my $w = cluster($leader)->{writer} // ''; $w =~ /^pg/ && $w ne $was && $w });
    for my $i (keys @t) {
        eventually_ok(sub { ($t[$i]->psql('app', "INSERT INTO load.rows VALUES (gen_random_uuid(), 1)"))[0] == 0 }, "$t[$i]{name} takes writes again");
        my $seen = $loads[$i]->stop;
        is(join(', ', $loads[$i]->missing($seen, $c->node($is))), '', 'every acknowledged row is there') if $in_quorum_mode;
    }
    $nodes->power_on($was);
    rewind($was, $is) if $leader->conf_text !~ /node_command/;
    $nodes->whole($_, "$_->{name} sees all nodes stream again") for @t;
    return;
}

# The section [failover] in files of 0.6.0.
my %files = (
    init  => { mode => 'automatic', synchronous => 'quorum', quorum_yield => '5s', lost_transaction => 'disconnect' },
    plain => {},
);

sub upgrade_in_turn
{
    my ($name) = @_;
    new_cluster($name);
    my $file = $files{$name};
    my %failover = %$file ? (failover => { %$file, node_command => $nodes->command }) : ();
    my $etcd = EtcdCluster->new(members => 1);
    my @t = map {
        Tanist->new(cluster => $c, program => $program{old}, settings => { %failover, coordination => { etcd => $etcd->urls, name => "t$_", address => "t$_" } })
    } 1 .. 3;
    $_->start for @t;

    for my $upgraded (1 .. 3) {
        # The first leader is upgraded second, so that each version leads a failover beside the other.
        my $leader = settled(@t);
        my ($next) = $upgraded == 2 ? $leader : grep { $_->{program} eq $program{old} && ($_ != $leader || $upgraded == 3) } @t;
        my (undef, $out, $err) = $next->cli(qw(check --live));
        unlike("$out$err", qr/cannot be the leader/, 'check --live finds no difference');
        under_load(\@t, sub {
            $next->{program} = $program{new};
            is($next->ended($next->takeover), 0, "$upgraded of 3 members are upgraded");
            poll_until(sub { cluster($next)->{quorum} }) if $upgraded == 3;
        });
        if ($upgraded == 2) {
            my ($old) = grep { $_->{program} eq $program{old} } @t;
            $old->set(coordination => decide => 'off');
            is($old->ended($old->takeover), 0, 'the last old member may not lead any more');
            $old->set(coordination => decide => undef);
            settled(@t);
            like(($next->cli('status'))[1], qr/until all members run this version/, 'status says why commits have no quorum yet') if !%$file;
        }
        is(settled(@t)->{program}, $program{ $upgraded == 1 ? 'old' : 'new' }, 'the expected version leads');
        lose_primary($file->{synchronous} || $upgraded == 3, @t);
    }

    # The step of doc/upgrading.md.
    if ($file->{quorum_yield}) {
        under_load(\@t, sub { $_->set(failover => quorum_yield => undef)->reload for @t });
        like($etcd->get('/tanist/prod/settings'), qr/^failover.quorum_yield auto$/m, 'quorum_yield is removed');
        lose_primary(1, @t);
    }
    $_->stop for @t;
    return;
}

subtest "three members are upgraded from the $_ file" => \&upgrade_in_turn, $_ for grep { $_ =~ $only } sort keys %files;
done_testing();
