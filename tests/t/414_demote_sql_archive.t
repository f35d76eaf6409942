# demote = sql keeps the WAL that waits for the archive, which the old primary would remove as a standby.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Digest::MD5 qw(md5_hex);
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
my $c = TanistCluster->new(replicas => 1, conf => "archive_mode = on\narchive_command = 'test ! -e $dir/away && touch $dir/%f'");
my $t = Tanist->new(cluster => $c, settings => { failover => { demote => 'sql', min_interval => 0 } });
$t->start;

sub kept { my ($node) = @_; return $c->node($node)->data_dir . '/pg_wal/unarchived' }

sub switch_over
{
    my ($from, $to) = @_;
    my ($rc, $out, $err) = $t->cli('switchover', '--to', $to, '--yes');
    is($rc, 0, "switchover to $to") or diag("$out$err");
    $c->node($from)->_update_pid(1);
    $t->wait_ready(writer => $to);
    return;
}

switch_over('pg1', 'pg2');
ok(!-e kept('pg1'), 'nothing is kept while the archive works');

append_to_file("$dir/away", '');
my @waiting = map { $c->sql('pg2', "CREATE TABLE t$_ (); SELECT pg_walfile_name(pg_switch_wal())") } 1 .. 2;
my %sum = map { $_ => $c->sql('pg2', "SELECT md5(pg_read_binary_file('pg_wal/$_'))") } @waiting;
my $newest = $c->sql('pg2', 'CREATE TABLE t3 (); SELECT pg_walfile_name(pg_current_wal_lsn())');
eventually_ok(sub { ($t->cli('switchover', '--dry-run'))[1] =~ m{pg_wal/unarchived} }, 'a dry run says where the backlog will be');
my $mark = $t->log_offset;
switch_over('pg2', 'pg1');
ok($t->find_event('node.warning', $mark, node => 'pg2'), 'and so does an event');
is(md5_hex(slurp_file(kept('pg2') . "/$_")), $sum{$_}, 'a segment that waited is kept') for @waiting;
ok(-s kept('pg2') . "/$newest", 'and the one that the shutdown has ended');
ok($c->poll_sql('pg1', "SELECT count(*) = 1 FROM $TestEnv::senders WHERE state = 'streaming'"), 'the old primary follows');

$t->stop;
done_testing();
