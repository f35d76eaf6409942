# A takeover without the etcd of the active site. That site has gone on unseen, with the timeline number that the takeover chooses too.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my %etcd = map { $_ => EtcdCluster->new(members => 1) } qw(main west);
my $c    = TanistCluster->new(replicas => 3);
my $r    = NodeRepair->new($c);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');

# A repair must keep the commits of the lost site even if it may rebuild nodes. The failovers of this test follow each other closely.
sub member
{
    my ($name, @zone) = @_;
    return Tanist->new(cluster => $c, name => $name, settings => {
        coordination => { etcd => $etcd{main}->urls, name => $name, @zone },
        'site west'  => { etcd => $etcd{west}->urls },
        failover     => { standby_zones => 'west', node_command => $r->command, rebuild => 'automatic', min_interval => 0 },
        map { ("node $_" => { zone => 'west' }) } qw(pg3 pg4) });
}
my ($main, @west) = (member('main'), map { member($_, zone => 'west') } qw(west1 west2));

sub site { my ($t, $name) = @_; return (grep { $_->{site} eq $name } $t->console('SHOW SITES'))[0] }
sub primary { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0]{writer} // '' }
sub run { my ($t, @words) = @_; my ($rc, $out, $err) = $t->cli(@words); note($out, $err); return "$rc $out$err" }
my $all = q(SELECT string_agg(a::text, ' ' ORDER BY a) FROM t);
sub rows { my ($name) = @_; return eval { $c->sql($name, $all, 'app') } // '' }

$_->start for $main, @west;
$main->wait_ready;
$main->safe_psql('app', 'INSERT INTO t VALUES (1)');
poll_until(sub { $main->decides && site($west[0], 'west')->{etcd} eq 'ready' && rows('pg3') && rows('pg4') });

like(run($west[0], 'site', $_, qw(wset --yes)), qr/^1 .*there is no site wset: the sites are main, west/, "site $_ refuses a wrong name")
    for qw(move takeover rejoin);
like(run($west[0], qw(site takeover west --yes)), qr/^4 .*site main is not lost: pg1 is not down/, 'no site takes over from a living one');
like(run($west[0], qw(site takeover main --yes)), qr/^4 .*site main is the active one already/, 'nor from itself');

# ---- The main site goes on alone, and is then lost ----
$_->stop for @west;
$etcd{west}->stop('m1');
poll_until(sub { site($main, 'west')->{etcd} eq 'down' });
$c->stop($_, 'fast') for qw(pg3 pg4);
like(run($main, qw(switchover --yes)), qr/^0 .*timeline 2/, 'the main site begins timeline 2');
$main->safe_psql('app', 'INSERT INTO t VALUES (9)');
poll_until(sub { rows('pg1') eq '1 9' && !$r->row($main, 'pg1')->{repair} });
$r->find_servers;
TestEnv::suspend($main->pid);
$etcd{main}->freeze('m1');
$r->add($_, '/nonexistent') for qw(pg1 pg2);
$c->freeze($_) for qw(pg1 pg2);

$c->start($_) for qw(pg3 pg4);
$_->start(topology => 0) for @west;
eventually_ok(sub { run($west[0], qw(site takeover west --dry-run)) =~ /^4 .*etcd of site west does not answer/ }, 'a takeover needs the etcd of its site');
$etcd{west}->start('m1');
for my $t (@west) {
    eventually_ok(sub { run($t, qw(site takeover west --dry-run)) =~ /^0 .*may be lost.*serve nobody/s }, 'the plan says what may be lost');
}
my @consoles = map { $_->wire('tanist', user => 'tanist') } @west;
$_->send_message('Q', Wire::cstr('SITE TAKEOVER west')) for @consoles;
my @errors = map { $_->result->{error} // () } @consoles;
is(scalar @errors, 1, 'one of two takeovers at once succeeds');
like($errors[0]{M}, qr/another takeover has come first|is taking over already/, 'and the other one says so');

$_->safe_psql('app', 'INSERT INTO t VALUES (2)') for @west;
my $promoted = primary($west[0]);
my ($other) = grep { $_ ne $promoted } qw(pg3 pg4);
is(($west[0]->console('SHOW CLUSTERS'))[0]{timeline}, 2, 'the west has a timeline 2 of its own');
eventually_ok(sub { rows($other) eq '1 2 2' }, 'which its other node follows');

# ---- The main site returns, with a leader that knows nothing of it ----
$r->calls;
$r->add($_, $c->node($_)->data_dir) for qw(pg1 pg2);
$c->thaw($_) for qw(pg1 pg2);
ok($c->poll_sql('pg2', 'SHOW default_transaction_read_only', 'on'), 'its primary is fenced');
$etcd{main}->thaw('m1');
kill 'CONT', $main->pid;
eventually_ok(sub { primary($main) eq $promoted }, 'its member turns to the new primary');
$main->safe_psql('app', 'INSERT INTO t VALUES (3)');
is($main->safe_psql('app', $all), '1 2 2 3', 'and serves the new history');
is(join(' ', map { @{ $r->row($main, $_) }{qw(readable repair)} } qw(pg1 pg2)), 'f protected f protected', 'its nodes serve nothing');

poll_until(sub { rows($other) eq '1 2 2 3' });
$_->wait_candidates($other) for @west;
$r->find_servers;
$r->lose($promoted);
eventually_ok(sub { primary($main) eq $other }, 'the west fails over by itself');
$r->add($promoted, $c->node($promoted)->data_dir);
$main->safe_psql('app', 'INSERT INTO t VALUES (4)');
eventually_ok(sub { rows($promoted) eq '1 2 2 3 4' }, 'and repairs its node', 60);
unlike($r->calls, qr/(?:rewind|stop|clone) pg[12]/, 'no repair has touched the main site');
is(rows('pg1') . ', ' . rows('pg2'), '1 9, 1 9', 'which keeps its commit');

like(run($main, qw(site rejoin main --dry-run)), qr/^0 .*pg2 may have commits that the primary lacks, after \S+, up to \S+ of timeline 2/s, 'that is reported');
like(run($main, qw(site rejoin main --yes)), qr/^0 .*site main is a standby site/s, 'one command makes it a standby site');
is(rows('pg1') . ', ' . rows('pg2'), '1 2 2 3 4, 1 2 2 3 4', 'with the new history');

$main->stop;
$main->start;
$main->wait_ready(writer => $other);
like(run($main, qw(site move main --yes)), qr/^0 .*site main is the active one/s, 'a move leads back');
eventually_ok(sub { eval { $_->safe_psql('app', $all) } eq '1 2 2 3 4' }, 'and all members serve') for $main, @west;
$r->find_servers;

done_testing();
