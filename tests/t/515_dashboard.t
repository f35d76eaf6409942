# The page at /: a browser shows the nodes, explains a route, switches over by keyboard, tells what to do when a node or the daemon is down,
# and shows the way back of an old primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Browser;
use Http;
use NodeRepair;
use Page qw(accessible enter shows tab_to type);
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $why = Browser->missing;
plan skip_all => $why if $why;

my $c = TanistCluster->new(replicas => 2);
my $port = PostgreSQL::Test::Cluster::get_free_port();
my $token = 'a-token-of-this-test-0123456789';
my $t = Tanist->new(cluster => $c, settings => { http => { port => $port }, 'rule reports' => { application_name => 'reports', groups => 'primary' } });
my $token_file = $t->dir . '/http.token';
system_or_bail('sh', '-c', "umask 077; echo $token >$token_file");
$t->set('http', token_file => $token_file);
$t->start;

# Users choose names; here one that would be a program if it were taken for HTML.
my $evil = '<img src=x onerror=alert(1)>';
$c->sql('pg1', qq{CREATE DATABASE "$evil" OWNER app});
$c->sql('pg1', qq{CREATE UNLOGGED TABLE "$evil" (); GRANT ALL ON "$evil" TO app}, $evil);
$c->wait_catchup;
is($t->safe_psql($evil, "SET application_name = '$evil'; SELECT 1"), '1', 'a database with a name like HTML');

$t->safe_psql('app', qq{SELECT txid_current() AS "$evil"});
$t->safe_psql('app', 'CREATE TABLE written ()');
$t->safe_psql('app', 'SELECT 1; SELECT 2', application_name => 'reports');

my $b = Page::browser();
my $url = "http://127.0.0.1:$port";

# ---- Looking ----

my ($link, $reading) = ($t->cli('dashboard'))[1] =~ /^(.*=(\w+))$/;
$b->run('await page.goto(args.url)', url => $link);
shows('#verdict', 'All is well', 'all is well');
is($b->run('return page.url()'), "$url/", 'the token of the link has left the address bar');
# 525 to 528 bring these columns about on real servers.
for my $column (qw(two_primaries refused_sessions lost_commits last_primary_because archive_backlog)) {
    my $first = $b->run(q{return await page.evaluate(async (column) => {
        const [{ state }, { findings }] = await Promise.all([import('/page/state.js'), import('/page/findings.js')]);
        const clusters = state.sample.clusters.map((c) => ({ ...c, [column]: 'not well' }));
        return findings({ ...state.sample, clusters })[0].text;
    }, args.column)}, column => $column);
    is($first, 'Not well.', "$column is the headline");
}
shows("#nodes tr", $_, "$_ is shown") for qw(pg1primary pg2replica pg3replica);
shows('#pools', $evil, 'a name is text');
shows('#timeline', 'tanist is ready', 'events are shown');
my $past = Http->new(port => $port, token => $token)->get('/api/v1/history')->{json};
is_deeply([ sort keys %{ $past->[0]{counters} } ], [qw(cluster queries query_time reads waiting writes)], 'the past is known');
shows('#statements tr', $_, "a statement on the primary: $_") for $evil, 'volatile-function', 'Nothing to change: the statement may write';
unlike($b->run('return await page.locator("#statements").innerText()'), qr/written/, 'writes are hidden');
$b->run('await page.getByLabel("also writes").check()');
shows('#statements tr', 'CREATE TABLE written', 'writes are shown on request');
eventually_ok(
    sub {
        $t->safe_psql($evil, qq{TABLE "$evil";} x 5);
        grep { $_->{reason} eq 'primary-relation' } $t->console('SHOW PRIMARY_READS');
    },
    'an unlogged table is read on the primary');
shows('#reads tr:has-text("primary-relation")', qq{"$evil"}, 'a table that keeps reads on the primary, with its name as text');
shows('#reads p', '% on replicas', 'the share of reads');
shows('#reads p', 'Reads see every commit', 'the promise to reads');
shows('#rules tr:has-text("application_name") td.num', '2', 'a rule with its count');
accessible('light');
$b->run('await page.emulateMedia({ colorScheme: "dark" })');
accessible('dark');
$b->run('await page.setViewportSize({ width: 380, height: 800 })');
is($b->run('return await page.evaluate("document.documentElement.scrollWidth")'), 380, 'a narrow window needs no scrolling to the side');
$b->run('await page.setViewportSize({ width: 1280, height: 900 })');

$c->pause_replay('pg3');
$t->safe_psql('app', 'INSERT INTO written DEFAULT VALUES');
shows('figure:has-text("Lag of the replicas") b:text-matches("[0-9] s$")', 's', 'the chart of lag shows a replica that falls behind');
$c->resume_replay('pg3');
$t->wait_ready;
shows('#verdict', 'All is well', 'the replica has caught up');

# ---- What the first line says ----

my %calm = (writer => 'a1', mode => 'automatic', nodes => 2, failover_possible => 1, failover_safe => 1, quorum => undef, verdict => 'steady', advice => undef,
    can_write => 1, accepts_logins => 1);
for my $case (
    [ 'nothing', [], {} ],
    [ 'The primary is down, and a failover waits', ['bad'],
        { writer => undef, can_write => undef, write_reason => 'no-primary', verdict => 'down-manual', advice => 'a1 is down: start it' } ],
    [ 'nothing on a member that does not lead', [], { verdict => 'no-authority' } ],
    [ 'nothing in follow mode', [], { failover_possible => undef, failover_reason => 'follow' } ],
    [ 'Commits wait. Clients cannot write.', ['bad'], { can_write => undef, write_reason => 'no-quorum', write_because => 'commits wait' } ],
    [ 'No etcd. New clients are refused.', ['bad'], { can_write => undef, accepts_logins => undef, write_because => 'no etcd' } ],
    [ 'If a1 fails now, no replica takes over.', ['warn'], { failover_possible => undef, because => 'a2 is down' } ],
    [ 'A failover now could lose acknowledged writes.', ['warn'], { quorum => 'any 1 of a2', failover_safe => undef, safe_because => 'a2 is late' } ],
    [ 'Maintenance is on', ['info'], { mode => 'maintenance' } ])
{
    my ($text, $levels, $cluster) = @$case;
    my $found = $b->run(q{return await page.evaluate(async (cluster) => {
        const { findings } = await import('/page/findings.js');
        return findings({ clusters: [{ cluster: 'a', because: '', safe_because: '', ...cluster }], nodes: [], pauses: [], failover: [], pools: [], databases: [],
            changes: [], members: [], activity: [], silent: [] });
    }, args)}, %calm, %$cluster);
    is_deeply([ map { $_->{level} } @$found ], $levels, "level: $text");
    like($found->[0]{text}, qr/\Q$text/, 'and words') if @$levels;
}

# Returns what the page says about a primary that is down.
sub about_node
{
    my ($state, %node) = @_;
    return $b->run(q{return await page.evaluate(async ({ cluster, state, node }) => {
        const { findings } = await import('/page/findings.js');
        const found = findings({ clusters: [{ cluster: 'a', ...cluster }], pauses: [], pools: [], databases: [], failover: [{ cluster: 'a', state }],
            nodes: [{ cluster: 'a', node: 'a2', role: 'primary', state: 'down', reason: 'refuses connections', ...node }],
            changes: [], members: [], activity: [], silent: [] });
        return found.filter((f) => f.key === 'node a a2').map((f) => `${f.text} ${f.advice}`).join();
    }, args)}, cluster => \%calm, state => $state, node => \%node);
}
is(about_node('promoting'), '', 'nobody is told to start a primary that is being replaced');
is(about_node('steady', repair => 'leader', repair_note => 'is left to t1'), 'a2 is down: it refuses connections. a2 is left to t1.',
    'a member that does not lead says what is wrong, and where to look');

# ---- By keyboard ----

tab_to('Statement');
type('SELECT 1');
tab_to('Database');
type('app');
enter();
shows('#route', 'It would go to pg2, pg3.', 'where a statement would go');

tab_to('Switch over');
enter();
shows('dialog', 'needs the token', 'changing something needs the token');
type($token);
enter();
shows('dialog', 'to confirm', 'then the candidates are shown');
my $to = $b->run('return await page.locator("input[name=to]:checked").inputValue()');
like($to, qr/^pg[23]$/, 'a replica is proposed');
accessible('the dialog');
tab_to('to confirm');
type('pg1');
enter();
ok($b->run('return await page.locator("#dialog").isVisible()'), 'another name confirms nothing');
$b->run('await page.keyboard.press("Control+A")');
type($to);
enter();
shows('#told', "$to is the primary", 'the switchover is done');
shows('#nodes tr.writer', $to, 'and the page shows the new primary');
shows('#marks', "switchover to $to at", 'the charts mark it');
$b->run('await page.screenshot({ path: args.path, fullPage: true })', path => "$PostgreSQL::Test::Utils::log_path/switchover.png");
shows('#changes .change', "$to took over from pg1", 'and lists the change');
is((grep { $_->{cluster} eq 'prod' } $t->console('SHOW CLUSTERS'))[0]{writer}, $to, 'so does the console');

# ---- Trouble ----

is(($t->cli('pause', 'app'))[0], 0, 'a paused database');
shows('#verdict', 'Database app is paused', 'is told');
$b->run('await page.getByRole("button", { name: "Resume" }).click()');
eventually_ok(sub { !$t->console('SHOW PAUSES') }, 'and the page resumes it');

my ($replica) = grep { $_ ne $to } qw(pg2 pg3);
$c->kill9($replica);
shows('#verdict', "$replica is down", 'a replica is down');
shows('#verdict', 'Start PostgreSQL on 127.0.0.1, port ' . $c->node($replica)->port, 'and what to do');
accessible('with trouble');

eventually_ok(sub { ($past = Http->new(port => $port, token => $token)->get('/api/v1/history')->{json}) && @$past > 2 }, 'and grows');
cmp_ok($past->[-1]{counters}{writes}, '>=', 1, 'with what came through');
ok((grep { defined $_->{lag_ms} } @$past), 'the past has the lag');
cmp_ok($past->[-1]{at}, '>', $past->[0]{at}, 'in its order');

is_deeply($b->run('return seen.console'), [], 'no complaints in the browser');
is_deeply($b->run('return seen.dialogs'), [], 'and no program from a name');
my @requests = @{ $b->run('return seen.requests') };
is_deeply([ grep { !/^(?:\Q$url\E|data:)/ } @requests ], [], 'nothing comes from elsewhere');
ok(!(grep { /\Q$token\E|$reading/ } @requests), 'the token is in no address');
my $h = Http->new(port => $port);
my %files = map { $_ => 1 } grep { m{^\Q$url\E/(?!api/)} } @requests;
my $size = 0;
$size += length $h->get(substr($_, length $url), headers => { Accept => 'text/html' })->{content} for keys %files;
cmp_ok($size, '>', 50_000, 'all of the page');
cmp_ok($size, '<', 310_000, 'is small');

$t->stop;
shows('#verdict', 'tanist has not answered since', 'the daemon is away');
$t->start;
shows('#verdict', "$replica is down", 'and the page goes on by itself');

# ---- In clear to another host ----

$t->set('http', host_names => $Browser::OTHER_HOST);
is(($t->reload)[0], 0, 'tanist has a name');
my $sent = $b->run(q{
    const headers = [];
    const note = (request) => headers.push(request.headers().authorization ?? 'none');
    page.on('request', note);
    await page.goto(args.url);
    await page.locator('#verdict').filter({ hasText: 'no token in clear' }).waitFor();
    page.off('request', note);
    return [...new Set(headers)]}, url => $link =~ s/127\.0\.0\.1/$Browser::OTHER_HOST/r);
is_deeply($sent, ['none'], 'by that name, the page does not send the token of a link');
is($b->run('return await page.getByRole("button", { name: "Enter the token" }).count()'), 0, 'and asks for none');

# ---- Reading by token ----

$b->run('await page.goto(args.url)', url => "$url/");
$b->run('await page.evaluate("sessionStorage.clear()"); await page.reload()');
shows('#verdict', 'Reading needs the token', 'who has none is told');
for my $try ([ "not-$token", 'That was not the token' ], [ $token, "$replica is down" ]) {
    $b->run('await page.getByRole("button", { name: "Enter the token" }).click()');
    type($try->[0]);
    enter();
    shows('#verdict', $try->[1], $try->[1]);
}

# ---- After a failover ----

$c->start($replica);
$t->wait_candidates($replica);
# The reloaded page marks only what comes after the first point of its charts.
eventually_ok(sub { $b->run(q{return await page.evaluate(async () => (await import('/page/state.js')).series.length)}) }, 'the charts have begun');
$c->kill9($to);
shows('#verdict li:first-child', 'Commits wait', 'the first line says that commits wait, because no replica is left');
shows('#verdict li:nth-child(2)', 'There was a failover at', 'the second that there was a failover');
shows('#verdict li:nth-child(2)', "$replica took over from $to. $to is down, and must come back as a replica", 'and from whom');
shows('#marks', "failover to $replica at", 'the charts mark the failover');
my $verdict = $b->run('return await page.locator("#verdict").innerText()');
like($verdict, qr/pg_rewind .*port=${\ $c->node($replica)->port }/, 'how the old primary comes back');
unlike($verdict, qr/Start PostgreSQL/, 'which is not by starting it');
$b->run('await page.screenshot({ path: args.path, fullPage: true })', path => "$PostgreSQL::Test::Utils::log_path/failover.png");

# ---- The way back ----

my $r = NodeRepair->new($c);
$r->hold('rewind');
is(($t->cli('drain', 'pg1'))[0], 0, 'the first primary stays out');
is(($t->set(failover => node_command => $r->command)->reload)[0], 0, 'with node_command');
shows('#verdict', "$to is being made a replica", 'the first lines say that the old primary is being repaired');
shows(qq{#nodes tr:has(th:has-text("$to"))}, 'rewinding', 'so does its row');
$r->release('rewind');
shows('#verdict', "$to is back as a replica", 'afterwards they say that it is back');
shows('#timeline .repair', "Repair: $to $_", "the timeline: $_") for 'is being made a replica', 'is back as a streaming replica';
$b->run('await page.screenshot({ path: args.path, fullPage: true })', path => "$PostgreSQL::Test::Utils::log_path/repair.png");
$b->stop;
done_testing();
