# The page tells the truth about three members with three etcd, on whichever member it is opened.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Browser;
use EtcdCluster;
use JSON::PP ();
use Members;
use Page qw(accessible click enter lacks shows tab_to text type visit watch watched);
use PostgreSQL::Test::Utils;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Wire;

my $why = Browser->missing || EtcdCluster::missing();
plan skip_all => $why if $why;

my $b    = Page::browser();
my $c    = TanistCluster->new(replicas => 2);
my $etcd = EtcdCluster->new(members => 3);
my @t    = Members::start(cluster => $c, etcd => $etcd, settings => { failover => { demote => 'sql', min_interval => 0 } });
my ($leader, $viewer, $third);

# Shows the page of a member that does not lead.
sub settle
{
    Members::wait_together(@t);
    ($leader, $viewer, $third) = Members::by_lead(@t);
    $leader->wait_ready;
    visit($viewer);
    return shows('#verdict', 'All is well', 'all is well');
}

sub primary { return ($leader->console('SHOW CLUSTERS'))[0]{writer} // '' }
sub press { my ($key) = @_; return $b->run('await page.keyboard.press(args.key)', key => $key) }
sub focused { return $b->run('return await page.evaluate(() => document.activeElement.name || document.activeElement.textContent)') }

# Waits until the page has drawn two more samples.
sub refreshes
{
    for (1 .. 2) {
        $b->run(q{const was = await page.locator('#link').innerText(); await page.locator('#link').filter({ hasNotText: was }).waitFor()});
    }
    return;
}

settle();
shows('#members tr', "$leader->{name}leader", 'the leader is named');
shows('#members tr', "$viewer->{name}shows this page", 'and the member that shows the page');
accessible('with members');

subtest "the cluster's figures" => sub {
    my @clients = map { $_->wire } $leader, $leader, $third, $third, $viewer;
    $_->query('SELECT txid_current() AS everywhere') for @clients;
    shows('#pools tr:has-text("app / app") td:nth-child(2)', '5', 'the clients of all members are counted');
    shows('#statements tr:has-text("everywhere")', '5 of 5', 'and their statements');
};

subtest 'members in trouble' => sub {
    $leader->kill9;
    TestEnv::suspend($third->pid);
    shows('#verdict', "Member $_->{name} does not answer", "$_->{name} is named") for $leader, $third;
    shows('#members tr', "$viewer->{name}leader", 'the last one leads');
    $b->run('await page.screenshot({ path: args.path, fullPage: true })', path => "$PostgreSQL::Test::Utils::log_path/members.png");
    kill 'CONT', $third->pid;
    $leader->set(failover => synchronous => 'off');
    $leader->start(topology => 0);
    shows('#verdict', "Member $leader->{name} has another configuration", 'a member with another file is named');
    is(scalar(() = text('#members tbody th') =~ /\b$leader->{name}/g), 1, 'and is listed once after its restart');
    $leader->set(failover => synchronous => undef);
    $leader->stop;
    $leader->start(topology => 0);
    settle();
};

subtest 'etcd is frozen' => sub {
    $etcd->freeze($_) for qw(m1 m2 m3);
    click("Switch over\x{2026}");
    shows('#dialog', 'etcd does not answer, and without it the primary cannot be changed', 'the dialog names the cause');
    unlike(text('#dialog'), qr/was run|may have/, 'and no doubt about a preview');
    click('Cancel');
    shows('#verdict', 'etcd', 'so does the headline');
    watch();
    $etcd->thaw($_) for qw(m1 m2 m3);
    shows('#verdict', 'All is well', 'it thaws');
    unlike(watched(), qr/no healthy primary/, 'without a false alarm');
    settle();
};

subtest 'maintenance during a hold' => sub {
    $leader->console($_) for 'MAINTENANCE ON', 'HOLD ON';
    click('End maintenance');
    shows('#told', 'writes still wait, and nothing is promoted, because the cluster is on hold', 'the page says what still holds the writes');
    $leader->console('HOLD OFF');
    settle();
};

subtest 'by keyboard' => sub {
    # The plan is held back, so that it arrives after Escape.
    $b->run(q{
        await page.route('**/api/v1/switchover', async (route) => { await new Promise((resolve) => (seen.release = resolve)); await route.continue() }, { times: 1 })});
    tab_to('Switch over');
    enter();
    shows('#dialog', 'Asking what would happen', 'the dialog opens at once');
    press('Escape');
    $b->run(q{const answer = page.waitForResponse('**/api/v1/switchover'); seen.release(); await (await answer).finished()});
    refreshes();
    is($b->run('return await page.locator("#dialog").isVisible()'), JSON::PP::false, 'it stays closed after Escape');
    like(focused(), qr/^Switch over/, 'and its button has the focus');
    enter();
    shows('#dialog', 'to confirm', 'it opens again');
    tab_to('to confirm');
    type('pg');
    refreshes();
    is(focused(), 'confirm', 'a refresh leaves the focus where it is');
    is($b->run('return await page.locator("#dialog input[name=confirm]").inputValue()'), 'pg', 'with what was typed');
    press('Escape');
};

subtest "the page's own member dies during a switchover" => sub {
    $c->pause_replay('pg2');
    $leader->safe_psql('app', 'CREATE TABLE t ()');
    click("Switch over\x{2026}");
    $b->run(q{await page.locator('#dialog input[value=pg2]').check(); await page.locator('#dialog input[name=confirm]').fill('pg2')});
    click('Switch over');
    shows('#dialog', 'Waiting for pg2 to replay', "a member that does not lead shows the leader's wait");
    $viewer->kill9;
    shows('#dialog', 'the outcome of the switchover is unknown', 'the outcome is unknown');
    shows('#dialog', "$_->{name} (127.0.0.1:${\ $_->port })", "with the address of $_->{name}") for $leader, $third;
    $c->resume_replay('pg2');
    visit($third);
    shows('#changes .change', 'pg2 took over from pg1', 'another member tells that it has happened');
    $viewer->start(topology => 0);
    settle();
};

subtest 'a failover, seen by a member that does not lead' => sub {
    # The leader waits in the middle of the failover for as long as this file exists.
    my $gate = PostgreSQL::Test::Utils::tempdir() . '/gate';
    append_to_file($gate, '');
    is(($_->set(failover => pre_promote_command => "'while [ -e $gate ]; do sleep 0.1; done'")->reload)[0], 0, "$_->{name} has a slow hook") for @t;
    settle();
    $c->kill9('pg2');
    shows('#verdict', 'A failover is under way from pg2', 'it is told');
    ok($b->run('return await page.locator("#nodes tr.cluster button").isDisabled()'), 'and no second one is offered');
    unlink $gate;
    shows('#verdict', 'There was a failover at', 'it ends');
    $leader->restart(topology => 0);
    my @stories = map { visit($_); shows('#changes .change', 'took over from pg2', "$_->{name} lists it"); text('#changes .change') } @t;
    is($_, $stories[0], "one story, also after the leader's restart") for @stories[ 1, 2 ];
};

is_deeply([ grep { !/Failed to load resource/ } @{ $b->run('return seen.console') } ], [], 'no errors in the scripts');
$b->stop;
$_->stop for @t;
done_testing();
