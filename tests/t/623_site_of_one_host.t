# A standby site of one host: the main site boots without it, is taken over from after a reboot, and gets the primary back.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw(eventually_ok poll_until);
use TwoSites;
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $s = TwoSites->new(west => 1);
sub main_waits { return $s->cluster_row('main')->{write_reason} eq 'awaits-sites' }
sub login { return $s->tanist('main')->wire('app', fail_ok => 1)->{error} }

$s->insert('main', 1);
like($s->run('main', qw(site release main --yes)), qr/^4 .*waits for no standby site/, 'a site that runs needs no release');

# ---- The main site boots while the west is away ----
$s->off('pg3');
$s->tanist('main')->stop;
$s->tanist('main')->start(topology => 0);
$s->insert('main', 2);
is(scalar $s->tanist('main')->events('site.awaited'), 0, 'a restart of tanist alone waits for nothing');

$s->off('main');
$s->{repair}->calls;
$s->on('main');
eventually_ok(\&main_waits, 'after a power loss the site waits');
like($s->run('main', 'status'), qr/^6 .*tanist\s+site\s+release/s, 'status names the command');
like(join(' ', @{ login() }{qw(C M)}), qr/^57P03 .*tanist site release/, 'and so does the refusal of a login');
like($s->run('main', qw(site release west --yes)), qr/^4 .*west is a standby site/, 'it needs the right name');
like($s->run('main', qw(site release main --dry-run)), qr/^0 the etcd of site west does not answer/, 'its plan names the silent site');
is($s->{repair}->calls, '', 'no server was started');
like($s->run('main', qw(site release main --yes)), qr/^0 .*site main is released/s, 'the operator releases it');
$s->insert('main', 3);
$s->on('pg3');
eventually_ok(sub { $s->rows('pg3') eq '1 2 3' }, 'it serves, and the west follows');
$s->wait_ready;

# ---- Both sites lose their power, and the west boots first ----
$s->off('main', 'pg3');
$s->on('pg3');
eventually_ok(sub { $s->run('pg3', 'status') =~ /run\s+tanist\s+site\s+takeover\s+west/ }, 'status names the takeover');
eventually_ok(sub { $s->run('pg3', qw(site takeover west --dry-run)) =~ /pg3 is stopped, and would be started/ }, 'a dry run starts nothing');
like($s->run('pg3', qw(site takeover west --yes)), qr/^0 pg3 was started.*kept: .*pg3 is the primary/s, 'the takeover starts its server');
$s->insert('pg3', 4);

$s->off('pg3');
$s->on('pg3');
$s->insert('pg3', 5);
is($s->rows('pg3'), '1 2 3 4 5', 'after its next boot, the west does not wait for the lost site');

# ---- The lost site boots, and does not reach the west ----
$s->off('pg3');
$s->on('main');
eventually_ok(\&main_waits, 'the lost site waits');
$s->on('pg3');
$s->insert('main', 6);
is($s->rows('pg3'), '1 2 3 4 5 6', 'and then serves from the new primary');
like($s->run('main', qw(site rejoin main --yes)), qr/^0 /, 'it rejoins');
poll_until(sub { $s->rows('pg1') eq $s->rows('pg3') && $s->rows('pg2') eq $s->rows('pg3') });
like($s->run('main', qw(site move main --yes)), qr/^0 /, 'a move leads back, although the west has no quorum');
$s->insert('main', 7);
is($s->rows($s->cluster_row('main')->{writer}), '1 2 3 4 5 6 7', 'no commit is lost');
$s->{repair}->find_servers;

done_testing();
