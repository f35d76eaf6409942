# The page tells the truth about one tanist: what a failover would lose and has lost, locks, dialogs, two clusters, and a phone.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Browser;
use Members;
use NodeRepair;
use Page qw(accessible click lacks shows text type visit watch watched);
use PostgreSQL::Test::Utils;
use TanistCluster;
use TestEnv qw(poll_until);
use Test::More;
use Wire;

my $why = Browser->missing;
plan skip_all => $why if $why;

my $b = Page::browser();
my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE account (id int); INSERT INTO account VALUES (1); CREATE UNLOGGED TABLE cache (id int); GRANT ALL ON account TO app', 'app');
my $r = NodeRepair->new($c);
my $t = Members::daemon(cluster => $c, settings => { failover => { node_command => $r->command, min_interval => 0 } });
$t->start;
visit($t);

sub primary { return ($t->console('SHOW CLUSTERS'))[0]{writer} // '' }
sub replicas { my $primary = primary(); return grep { $_ ne $primary } $c->names }
sub begin_query { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)); return $w }
sub shot { my ($name) = @_; return $b->run('await page.screenshot({ path: args.path, fullPage: true })', path => "$PostgreSQL::Test::Utils::log_path/$name.png") }

sub choose
{
    my ($node) = @_;
    return $b->run(q{
        await page.locator(`#dialog input[value=${args.node}]`).check();
        await page.locator('#dialog').filter({ hasText: `Type ${args.node} to confirm` }).filter({ hasNotText: 'Asking' }).waitFor()}, node => $node);
}

sub confirm
{
    my ($node) = @_;
    $b->run('await page.locator("#dialog input[name=confirm]").fill(args.node)', node => $node);
    return click('Switch over');
}

shows('#verdict', 'A failover now would lose no commit', 'a healthy cluster says that a failover would lose nothing');

subtest 'a lock' => sub {
    my $holder = $t->wire('app', parameters => { application_name => '<b>shop</b>' });
    $holder->query('BEGIN; UPDATE account SET id = 1');
    $b->run('await page.getByRole("button", { name: "app / app" }).click()');
    shows('#pools .open', 'No client waits now', "a pool's details are open");
    my @waiters = map { begin_query($t->wire, 'UPDATE account SET id = 1') } 1 .. 3;
    shows('#pools .open', "3 \x{d7} a lock on the server", 'and refresh by themselves');
    shows('#verdict', '(<b>shop</b>, user app, from 127.0.0.1) has kept 3 sessions waiting', 'the headline names the holder');
    shows('#activity tbody tr:first-child', 'UPDATE account SET id = ?', 'which leads the list');
    accessible('with a lock');
    shot('lock');
    $b->run('await page.getByRole("button", { name: /^Interrupt/ }).last().click()');
    click('Interrupt');
    shows('#verdict', 'has kept 2 sessions waiting', 'a statement is cancelled');
    click("End it\x{2026}");
    shows('#dialog', 'Its transaction is rolled back', 'the effect of ending a client is told beforehand');
    click('End');
    is_deeply([ sort map { $_->result->{error}{C} // 'done' } @waiters ], [qw(57014 done done)], 'the others go on');
    shows('#verdict', 'All is well', 'and all is well');
};

subtest 'the dialog' => sub {
    my $events = $t->console('SHOW EVENTS');
    click("Switch over\x{2026}");
    choose($_) for qw(pg3 pg2 pg3);
    is(scalar $t->console('SHOW EVENTS'), $events, 'a look through the candidates makes no event');
    shows('#dialog', 'unlogged tables', 'a plan warns of unlogged tables');
    unlike(text('#dialog'), qr/Nothing is lost/, 'and does not say the opposite below');

    watch();
    $t->console('SWITCHOVER TO pg2');
    $r->whole($t, 'another switchover happens');
    confirm('pg3');
    shows('#dialog', 'the primary is pg2, not pg1', 'the open dialog is refused');
    is(primary(), 'pg2', 'and has changed nothing');
    click('Cancel');
    shows('#verdict', 'All is well', 'the old primary is back');
    unlike(watched(), qr/pg_rewind/, 'and nobody was told to rewind it');
};

subtest 'a replica that lags' => sub {
    $t->wait_ready;
    $c->pause_replay('pg3');
    $t->safe_psql('app', 'UPDATE account SET id = 1');
    click("Switch over\x{2026}");
    choose('pg3');
    confirm('pg3');
    shows('#dialog', 'Waiting for pg3 to replay what pg2 has; writes go on', 'the dialog gives the reason');
    click('Cancel the switchover');
    shows('#dialog', 'aborted: canceled', 'and cancels');
    click('Cancel');

    my $command = begin_query($t->wire('tanist', user => 'tanist'), 'SWITCHOVER TO pg3');
    shows('#verdict', 'A switchover is waiting for pg3', 'the headline gives it too');
    $t->kill9;
    $c->resume_replay('pg3');
    $t->start;
};

subtest 'a crash of tanist, and then of the primary' => sub {
    watch();
    click("Switch over\x{2026}");
    choose('pg1');
    confirm('pg1');
    shows('#told', 'pg1 is the primary', 'the bar tells of a switchover');
    $r->whole($t, 'all stream');
    $t->wait_ready;
    $r->power_off('pg1');
    shows('#verdict', 'There was a failover at', 'the new primary fails');
    lacks('#told', 'pg1 is the primary', 'and the bar goes');
    unlike(watched(), qr/pg_rewind|primary was restarted/, 'no headline was false');
    is_deeply([ map { /(\w+): (given up|\w+ took over from \w+)/ ? "$1 $2" =~ s/^Failover \Kpg[23] took over from pg1/a replica/r : $_ } text('#changes .change') =~ /^.*[a-z]: .*$/mg ],
        [ 'Failover a replica', 'Switchover pg1 took over from pg2', ('Switchover given up') x 2, 'Switchover pg2 took over from pg1' ],
        'the interrupted switchover and the failover are events of their own');
    $r->power_on('pg1');
    $r->whole($t, 'all stream again');
};

subtest 'losses' => sub {
    $t->wait_ready;
    my ($first, @behind) = (primary(), replicas());
    $r->power_off($_) for @behind;
    $c->sql($first, 'SET synchronous_commit = local; INSERT INTO account VALUES (2)', 'app');
    my $lsn = $c->sql($first, 'SELECT pg_current_wal_flush_lsn()');
    poll_until(sub { my ($seen) = map { $_->{writer_lsn} } $t->console('SHOW LAG'); $c->sql($first, "SELECT '${\ ($seen // '0/0') }' >= '$lsn'::pg_lsn") eq 't' });
    $t->console('MAINTENANCE ON');
    $r->power_off($first);
    $r->power_on($_) for @behind;
    $c->start($_) for @behind;
    poll_until(sub { ($t->cli('failover', '--accept-data-loss', '--yes'))[0] == 0 });
    my $second = primary();
    $r->power_on($first);
    $t->console('MAINTENANCE OFF');
    $r->whole($t, 'a failover has lost a commit');
    $t->wait_ready;
    $r->power_off($second);
    shows('#changes .change .mark.ok', "took over from $second", 'the next one loses none, and has its tick');
    shows('#changes .change .mark.bad', "$second took over from $first", 'the first one has none');
    shows('#verdict li:first-child', "from $first to $second, lost commits", 'and the headline blames the first');
    $r->power_on($second);
    $r->whole($t, 'all stream again');
};

subtest 'two clusters, on a phone' => sub {
    my $other = TanistCluster->new(name => 'plain', replicas => 1);
    $t->set('cluster side', monitor => $t->{sets}{'cluster prod'}{monitor});
    $t->set("node side_$_", cluster => 'side', host => '127.0.0.1', port => $other->node($_)->port) for $other->names;
    $t->set(failover => synchronous => 'off', node_command => undef);
    $t->stop;
    $t->start(topology => 0);
    $b->run('await page.setViewportSize({ width: 380, height: 800 })');
    shows('#verdict', 'side: a failover now could lose acknowledged writes', 'without a quorum, the page says what a failover would lose');
    $b->run('await page.getByLabel("Cluster").selectOption("side")');
    lacks('#changes .change', 'took over', 'the changes of the other cluster are left out');
    click('Drain side_pg2');
    shows('#dialog', 'It also leaves the quorum, and a failover does not promote it', 'Drain tells its effect beforehand');
    shows('#dialog', 'No other replica serves', 'also that it is the last replica');
    click('Drain');
    shows('#verdict', 'side_pg2 was drained', 'and then drains');
    $b->run('await page.getByLabel("Cluster").selectOption("")');
    is($b->run('return await page.evaluate("document.documentElement.scrollWidth")'), 380, 'nothing is wider than the phone');
    accessible('on a phone');
    shot('phone');
};

is_deeply([ grep { !/Failed to load resource/ } @{ $b->run('return seen.console') } ], [], 'no errors in the scripts');
$b->stop;
$t->stop;
done_testing();
