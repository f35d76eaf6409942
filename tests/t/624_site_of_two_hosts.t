# A standby site of two hosts loses its relay, and with it the majority of its etcd. The other host goes on, and takes over as the manual says.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top eventually_ok poll_until);
use TwoSites;
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $s = TwoSites->new(west => 2);
my $relay = poll_until(sub { $s->site('main', 'west')->{relay} });
my ($survivor) = grep { $_ ne $relay } qw(pg3 pg4);

# ---- The other host gets its new copy from the relay ----
sub copies_of { return scalar(() = PostgreSQL::Test::Utils::slurp_file($s->{cluster}->node($_[0])->logfile) =~ /command: BASE_BACKUP/g) }
for my $node ('pg1', $relay) {
    $s->{cluster}->sql($node, $_) for 'ALTER SYSTEM SET log_replication_commands = on', 'SELECT pg_reload_conf()';
}
my $before = copies_of('pg1');
like($s->run('main', 'rebuild', $survivor, '--yes'), qr/^0 /, 'a far node is rebuilt');
is_deeply([ copies_of('pg1') - $before, copies_of($relay) ], [ 0, 1 ], 'without a copy across the link');
$s->wait_ready;
is($s->site('main', 'west')->{relay}, $relay, 'and the relay stays');

# ---- The relay is lost ----
# The leader would repoint the survivor in any case for as long as the last answer of etcd counts.
$s->{etcd}{west}->freeze($relay eq 'pg3' ? 'm1' : 'm2');
poll_until(sub { $s->site('main', 'west')->{etcd} eq 'down' });
$s->off($relay);
$s->insert('main', 1);
eventually_ok(sub { $s->rows($survivor) eq '1' }, 'the survivor goes on as the relay');
like($s->run('main', qw(switchover --yes)), qr/^0 /, 'the main site changes its primary');
$s->insert('main', 2);
eventually_ok(sub { $s->rows($survivor) eq '1 2' }, 'and the survivor follows');
poll_until(sub { $s->cluster_row('main')->{failover_safe} });

$s->off('main');
my $row = $s->site($survivor, 'west');
ok(!$row->{can_take_over}, 'status says that the site cannot take over');
like($row->{obstacle}, qr/etcd of site west does not answer.*sites\.md/, 'and what to do');
eventually_ok(sub { $s->run($survivor, qw(site takeover west --yes)) =~ /^4 .*\Q$row->{obstacle}/ }, 'the takeover says the same');

$s->restart_etcd($survivor, PostgreSQL::Test::Utils::slurp_file("$top/doc/sites.md") =~ /^echo (ETCD_\w+)=(\w+)/m);
eventually_ok(sub { $s->site($survivor, 'west')->{can_take_over} }, 'with an etcd of one member it can');
like($s->run($survivor, qw(site takeover west --yes)), qr/^0 .*$survivor is the primary/s, 'and does');
$s->insert($survivor, 3);
is($s->rows($survivor), '1 2 3', 'the host takes writes alone');
$s->{repair}->find_servers;

done_testing();
