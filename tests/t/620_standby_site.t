# A standby site under load: one stream across the link, no part in failovers, a planned move and back, and a cut link.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Load;
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my %nodes = (east => [qw(pg1 pg2 pg3)], west => [qw(pg4 pg5)]);
my %zone  = ((map { $_ => 'east' } @{ $nodes{east} }), map { $_ => 'west' } @{ $nodes{west} });
my %etcd  = map { $_ => EtcdCluster->new(members => 1) } qw(east west);
my $c     = TanistCluster->new(replicas => 4, conf => "max_replication_slots = 20\nwal_keep_size = 256MB");
my $r     = NodeRepair->new($c);
Load->prepare($c);

sub member
{
    my ($zone) = @_;
    return Tanist->new(cluster => $c, name => $zone, settings => {
        coordination => { etcd => $etcd{east}->urls, name => $zone, zone => $zone },
        'site west'  => { etcd => $etcd{west}->urls },
        routing      => { zones => $zone },
        # The test would otherwise write 2 GB for a slow link.
        failover     => { synchronous => 'quorum', standby_zones => 'west', node_command => $r->command, slot_keep_size => '16MB' },
        map { ("node $_" => { zone => $zone{$_}, priority => $zone{$_} eq 'west' ? 200 : 100 }) } keys %zone });
}
my %member = map { $_ => member($_) } keys %nodes;
my ($east, $west) = @member{qw(east west)};

sub cluster { return ($east->console('SHOW CLUSTERS'))[0] }
sub primary { return cluster()->{writer} // '' }
sub site { my ($name) = @_; return (grep { $_->{site} eq $name } $east->console('SHOW SITES'))[0] }
sub run { my ($t, @words) = @_; my ($rc, $out, $err) = $t->cli(@words); return "$rc $out$err" }

# Returns the node from which a replica streams, and its slot, as the replica says.
sub source
{
    my ($name) = @_;
    my ($port, $slot) = split /\|/, eval { $c->sql($name, q(SELECT sender_port, slot_name FROM pg_stat_wal_receiver WHERE status = 'streaming')) } // '';
    return ((grep { $c->node($_)->port == ($port // 0) } $c->names)[0] // '', $slot // '');
}

# Returns what is not yet as it should be while this site is the active one.
sub lacks
{
    my ($active) = @_;
    my ($primary, $standby) = (primary(), grep { $_ ne $active } keys %nodes);
    return "the primary is '$primary'" if ($zone{$primary} // '') ne $active;
    my $relay = site($standby)->{relay} or return 'there is no relay';
    for my $name (@{ $nodes{$standby} }) {
        my $source = join ' ', source($name);
        return "$name streams from $source" if $source ne ($name eq $relay ? $primary : $relay) . " tanist_$name";
    }
    return 'etcd has not moved' if site($active)->{etcd} ne 'active' || site($standby)->{etcd} ne 'ready';
    return 'the remote member reads WAL' if ($member{$standby}->console('SHOW CLUSTERS'))[0]{wal_stream} ne 'remote';
    my $row = ($member{$active}->console('SHOW CLUSTERS'))[0];
    return "the quorum is $row->{quorum}" if $row->{quorum} ne 'any 1 of ' . join(', ', grep { $_ ne $primary } @{ $nodes{$active} });
    return 'a failover is not safe' if $row->{failover_safe} ne 't';
    return "$_->{node} $_->{reason}" for grep { $_->{readable} ne 't' || $_->{repair} } $member{$active}->console('SHOW NODES');
    return $member{$active}->decides ? '' : 'a remote member leads';
}

sub settles
{
    my ($active, $name) = @_;
    eventually_ok(sub { !lacks($active) }, $name, 60) or die lacks($active), "\n";
    return $r->find_servers;
}

$east->set(failover => standby_zones => 'wset');
$east->write_conf;
like(run($east, 'check'), qr/^[1-9].*standby_zones names zone wset, which no node has/s, 'a wrong zone is refused');
$east->set(failover => standby_zones => 'west');

$_->start for $west, $east;
settles('east', 'one node streams across the link, and quorum and leader are in the east');
note(run($east, 'status', '--format', 'table'));
my $reader = $west->wire;
eventually_ok(sub { $reader->query('TABLE load.rows'); $zone{ $reader->value('SHOW tanist.node') } eq 'west' }, 'the member in the west reads there');
my $writer = $east->wire;
is(scalar(grep { $writer->query("INSERT INTO load.rows VALUES ('fresh', $_)"); $reader->value('SELECT max(seq) FROM load.rows') != $_ } 1 .. 50),
    0, 'and sees the commits of the east');

# The clients of a load are named by their kind, so each member gets another kind.
my @loads = (Load->new(tanist => $east, writers => 2, readers => 1, txns => 0), Load->new(tanist => $west, writers => 0, readers => 1, txns => 2));
sub works { $_->wait_acks(5) for @loads; return }

subtest 'planned steps' => sub {
    works();
    $r->calls;
    like(run($east, qw(switchover --yes)), qr/^0 /, 'a switchover without a name');
    settles('east', 'stays in the east, whatever the priorities');
    for my $to (qw(west east)) {
        my ($follower) = grep { $_ ne site($to)->{relay} } @{ $nodes{$to} };
        my @move = $to eq 'west' ? qw(site move west) : ('switchover', '--to', $follower);
        works();
        like(my $plan = run($west, @move, '--dry-run'), qr/site of pg\d would become the active one/, 'the plan names the move');
        like(my $said = run($west, @move, '--yes'), qr/^0 /, "a move to the $to");
        note($plan, $said);
        settles($to, 'the sites have exchanged their roles');
    }
    works();
    unlike($r->calls, qr/rewind|clone/, 'no node has diverged');
    for my $load (@loads) {
        my $seen = $load->stop;
        is(Load::describe(map { @{ $seen->{$_} } } qw(errors closed died)), '', 'clients have noticed nothing');
        is(join(', ', $load->missing($seen, $c->node(primary()))), '', 'none of ' . keys(%{ $seen->{acked} }) . ' rows is lost');
    }
};

subtest 'the relay is lost' => sub {
    my $relay = site('west')->{relay};
    $r->hold('start');
    $c->stop($relay, 'immediate');
    eventually_ok(sub { (site('west')->{relay} || $relay) ne $relay }, 'another node takes its place');
    $r->release('start');
    settles('east', 'and one stream remains when it is back');
};

subtest 'a slow link' => sub {
    my $relay = site('west')->{relay};
    my $receiver = $c->sql($relay, 'SELECT pid FROM pg_stat_wal_receiver');
    TestEnv::suspend($receiver);
    $r->write_wal(primary());
    eventually_ok(sub { site('west')->{loss_bytes} > 32 << 20 && site('west')->{loss_ms} > 0 }, 'status says what the west lacks');
    eventually_ok(sub { $c->sql($relay, 'SHOW primary_slot_name') eq '' }, 'beyond slot_keep_size the relay gives up its slot');
    kill 'CONT', $receiver;
    settles('east', 'and takes it again when it has caught up');
};

subtest 'the link is cut' => sub {
    $etcd{west}->freeze('m1');
    eventually_ok(sub { site('west')->{etcd} eq 'down' }, 'status tells that the west lacks its etcd');
    like(run($east, qw(site move west --yes)), qr/^[1-9].*etcd of site west does not answer/s, 'no move goes there');
    $c->freeze($_) for @{ $nodes{west} };
    poll_until(sub { !site('west')->{relay} });
    like(run($east, qw(roll --dry-run)), qr/^0 .*pg4 is left out: it is at a standby site/s, 'a roll would go on without the west');
    like(run($east, qw(switchover --yes)), qr/^0 /, 'a switchover works');
    is($writer->query(q(INSERT INTO load.rows VALUES ('cut', 1)))->{error}, undef, 'and so do commits');
    $c->thaw($_) for @{ $nodes{west} };
    $etcd{west}->thaw('m1');
    settles('east', 'the west follows the new primary afterwards');
};

done_testing();
