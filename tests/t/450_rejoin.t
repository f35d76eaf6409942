# Hooks: an old primary that was killed comes back as a replica by contrib/hooks/rejoin; a veto stops a promotion; fence and
# notify commands learn what happens.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

# pg_rewind needs full_page_writes.
my $c = TanistCluster->new(replicas => 2, fresh => ['full_page_writes'], conf => 'wal_log_hints = on');
Load->prepare($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'automatic', synchronous => 'quorum', min_interval => 0 } });
my $dir = $t->dir;
my $bin = $TestEnv::server_bindir;
open my $f, '>', "$dir/rejoin.conf" or die "$dir/rejoin.conf: $!\n";
print $f "BINDIR='$bin'\nSOURCE='user=tanist password=tanist-secret dbname=postgres'\n",
    "REPLICATION='user=replicator password=replicator-secret'\n",
    map { "DATADIR_$_='" . $c->node($_)->data_dir . "'\n" } $c->names;
close $f;

my $rejoin = "$FindBin::RealBin/../../contrib/hooks/rejoin";
sub seen { my ($name) = @_; return -e "$dir/$name" ? PostgreSQL::Test::Utils::slurp_file("$dir/$name") : '' }
$t->set(failover =>
    rejoin_command => "'if [ -e $dir/allow ]; then exec $rejoin $dir/rejoin.conf; else exit 1; fi'",
    notify_command => "'echo \$TANIST_EVENT \$TANIST_RESULT \$TANIST_NODE at \$TANIST_NEW_PORT >>$dir/notified'",
    fence_command  => "'echo \$TANIST_EVENT \$TANIST_NODE >>$dir/fenced'",
    pre_promote_command => "'echo \$TANIST_NODE >>$dir/asked; test ! -e $dir/veto'");
$t->start;

sub cluster { my ($row) = $t->console('SHOW CLUSTERS'); return $row }
sub node_row { my ($name) = @_; my ($row) = grep { $_->{node} eq $name } $t->console('SHOW NODES'); return $row }
eventually_ok(sub { cluster()->{failover_safe} eq 't' }, 'a failover is without loss') or diag(explain(cluster()));

# ---- A veto ----
my $mark = $t->log_offset;
append_to_file("$dir/veto", "no\n");
append_to_file("$dir/allow", "yes\n");
my $load = Load->new(tanist => $t, writers => 2, readers => 0, txns => 1);
ok($load->wait_acks(5), 'the load runs');
$c->kill9('pg1');
ok($t->wait_for_event('failover.aborted', $mark), 'pre_promote_command says no: nothing is promoted');
like(seen('asked'), qr/^pg[23]$/m, 'it was asked about the candidate');
# In quorum mode the failover does not wait for this command.
eventually_ok(sub { seen('fenced') =~ /^fence-hook pg1$/m }, 'fence_command was told whom to fence');
eventually_ok(sub { seen('notified') =~ /^notify gave-up pg1 at 0$/m }, 'notify_command was told how it ended');
is($c->in_recovery('pg2'), 1, 'pg2 is a replica still') if $c->can('in_recovery');
unlink "$dir/veto";
my $done = $t->wait_for_event('failover.done', $mark);
ok($done, 'without a veto the next attempt goes through') or BAIL_OUT('no failover');
my $new = $done->{node};
my $port = $c->node($new)->port;
eventually_ok(sub { seen('notified') =~ /^notify promoted \Q$new\E at $port$/m }, 'and notify_command knows it');
ok($load->wait_acks(5), 'the load goes on');
my $s = $load->stop;
is(Load::describe($load->missing($s, $c->node($new))), '', 'no acknowledged write is lost');

# ---- The old primary comes back, with its configuration where Debian has it ----
my $old = $c->node('pg1');
my ($data, $etc) = ($old->data_dir, "$dir/the configuration");
mkdir $etc or die "$etc: $!\n";
for (qw(postgresql.conf pg_hba.conf pg_ident.conf)) {
    rename "$data/$_", "$etc/$_" or die "$data/$_: $!\n";
}
append_to_file("$etc/postgresql.conf", "data_directory = '$data'\nhba_file = '$etc/pg_hba.conf'\nident_file = '$etc/pg_ident.conf'\n");
$mark = $t->log_offset;
$c->sql($new, 'CHECKPOINT');
my @start = ('pg_ctl', '-w', '-D', $data, '-l', $old->logfile, '-o', "-c config_file='$etc/postgresql.conf'", 'start');
PostgreSQL::Test::Utils::system_or_bail(@start);
$old->_update_pid(1);
ok($t->wait_for_event('failover.action.failed', $mark, node => 'pg1', action => 'rejoin'), 'rejoin_command does not know where that is');
is($c->sql('pg1', 'SELECT 1'), '1', 'and has not stopped the server');
$mark = $t->log_offset;
$c->stop('pg1');
$t->wait_for_event('node.down', $mark, node => 'pg1');
is(($t->reload)[0], 0, 'a reload');
ok($t->wait_for_event('failover.action.failed', $mark, node => 'pg1', action => 'rejoin'), 'runs a failed command again although the node is stopped');
PostgreSQL::Test::Utils::system_or_bail(@start);
$old->_update_pid(1);
eventually_ok(sub { node_row('pg1')->{state} eq 'ok' }, 'it runs again');
append_to_file("$dir/rejoin.conf", "CONFIG_pg1='$etc/postgresql.conf'\n");
$mark = $t->log_offset;
is(($t->reload)[0], 0, 'a reload tries again at once');
my $started = $t->wait_for_event('rejoin.started', $mark, node => 'pg1');
ok($started, 'rejoin_command runs');
is($started->{rewind}, 'yes', 'with a rewind, as stopping it writes WAL');
like($started->{bytes} // '', qr/^\d+$/, 'and says how much only it has');
ok($t->wait_for_event('rejoin.done', $mark, node => 'pg1'), 'and ends well') or diag($t->log_text($mark));
$c->node('pg1')->_update_pid(1);
eventually_ok(sub { my $r = node_row('pg1'); $r->{role} eq 'replica' && $r->{readable} eq 't' }, 'pg1 is a replica that serves reads')
    or diag(explain(node_row('pg1')));
eventually_ok(sub { (cluster()->{quorum} // '') =~ /pg1/ && cluster()->{failover_safe} eq 't' }, 'and a member of the quorum')
    or diag(explain(cluster()));
is($c->sql('pg1', 'SHOW default_transaction_read_only'), 'off', 'without the fence');

# ---- A replica that has more than the writer's history: it can never follow ----
$t->wait_ready(writer => $new);
$mark = $t->log_offset;
$c->kill9($new);
$done = $t->wait_for_event('failover.done', $mark);
ok($done, 'another failover') or BAIL_OUT('no failover');
my $n = $c->node($new);
ok($c->gone($new), 'nothing of the old primary runs');
unlink $n->data_dir . '/postmaster.pid';
# Crash recovery and a clean end, unseen: its checkpoint is beyond the fork.
my ($out, $err);
IPC::Run::run([ 'postgres', '--single', '-D', $n->data_dir, 'postgres' ], '<', \'', '>', \$out, '2>', \$err) or diag($err);
$c->follow($new, $done->{node});
$c->start($new, fail_ok => 1);
$started = $t->wait_for_event('rejoin.started', $mark, node => $new);
is($started->{rewind}, 'yes', 'it is rewound');
ok($t->wait_for_event('rejoin.done', $mark, node => $new), 'and that ends well') or diag($t->log_text($mark));
$n->_update_pid(1);
eventually_ok(sub { my $r = node_row($new); $r->{role} eq 'replica' && $r->{readable} eq 't' }, "$new is a replica that serves reads")
    or diag(explain(node_row($new)));

$t->stop;
done_testing();
