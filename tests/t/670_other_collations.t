# A replica with another version of libc or ICU: which reads it serves, and when it is promoted.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Collations;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $libs = Collations->new;
my $c = TanistCluster->new(replicas => 2, seed => 0, conf => 'log_connections = on');
my $libc = Collations::libc($c);
$libs->make_shop($c);
$c->sql('pg1', "CREATE DATABASE $_ OWNER app ENCODING 'UTF8' TEMPLATE template0") for qw(crm unused);
my $has_icu = $c->sql('pg1', q(SELECT count(*) FROM pg_collation WHERE collname = 'sv-x-icu'));
$c->sql('pg1', q(SET ROLE app; CREATE TABLE names (name text COLLATE "sv-x-icu" PRIMARY KEY)), 'crm') if $has_icu;
$c->sql('pg1', q(UPDATE pg_database SET datcollversion = '2.1' WHERE datname = 'shop')) if $c->version >= 15;
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => 'quorum', demote => 'sql' }, 'node pg2' => { priority => 10 } });
$t->start;

sub note_of { my ($name) = @_; return Collations::note_of($t, $name) }
sub reads_on { my (@what) = @_; return Collations::reads_on($t, $c, @what) }
sub writer { return ($t->console('SHOW CLUSTERS'))[0]{writer} // '' }

# ---- Equal hosts, although the recorded version is stale ----

eventually_ok(sub { reads_on($_, 'shop') }, "$_ serves reads") for qw(pg2 pg3);
is(join('', map { note_of($_) } $c->names) . Collations::reindex($t), '', 'status says nothing');
unlike(slurp_file($c->node('pg1')->logfile), qr/user=tanist database=unused/, 'no database is searched');

# ---- Another ICU ----

SKIP: {
    skip 'this server has no ICU', 7 if !$has_icu;
    $libs->start($c, 'pg3', 'icu');
    eventually_ok(sub { note_of('pg3') =~ /ICU 199\.1, and the primary by ICU [\d.]+, so it serves no reads of database crm\./ }, 'the collation of a column counts')
      or diag note_of('pg3');
    eventually_ok(sub { reads_on('pg3', $_) }, "$_ does not use ICU, and reads there") for qw(shop app);
    is(reads_on('pg3', 'crm'), 0, 'crm does not');
    $t->safe_psql('app', 'CREATE TABLE late (name text); CREATE INDEX ON late (name COLLATE "und-x-icu")');
    eventually_ok(sub { note_of('pg3') =~ /databases app, crm\./ && !reads_on('pg3', 'app') }, 'nor does a database that has got such an index');
    $libs->start($c, 'pg3', 'tailored');
    eventually_ok(sub { note_of('pg3') =~ /by ICU \d+\.\d+\.\d+, and .* databases app, crm\./ && !reads_on('pg3', 'app') },
        'also if the root order has kept its version');
    $t->safe_psql('app', 'DROP TABLE late');
    $libs->start($c, 'pg3');
    eventually_ok(sub { !note_of('pg3') && reads_on('pg3', 'crm') }, 'with the same ICU, all is as before');
}

# ---- Another libc ----

$libs->start($c, 'pg2', 'libc');
cmp_ok($libs->missing($c->node('pg2')), '>', 0, 'the replica cannot search the index');
is($libs->missing($t), 0, 'lookups through tanist find every row');
eventually_ok(sub { reads_on('pg2', 'app') }, 'a database in the C locale reads there');
is(reads_on('pg2', 'shop'), 0, 'the other one does not, even with a hint');
poll_until(sub { note_of('pg2') =~ /of database shop\./ });
like(($t->cli('status'))[1] =~ s/\s+/ /gr, qr/collation: sorts text by libc 2\.99, .* no reads of database shop\. .* equal_collation_versions = \Q$libc\E 2\.99/,
    'status names the replica and the remedy');
ok($t->wait_for_event('collation.differs', 0, node => 'pg2'), 'and so does the log');
like(($t->console('SHOW CLUSTERS'))[0]{quorum}, qr/pg2/, 'it stays in the quorum');

$t->cli('drain', 'pg3');
is($libs->missing($t), 0, 'without another replica, the primary serves the reads');
eventually_ok(sub { grep { $_->{reason} eq 'collation' } $t->console('SHOW PRIMARY_READS') }, 'and the console says why');
my ($status, $out, $err) = $t->cli('switchover', '--yes');
like("$status $out$err" =~ s/\s+/ /gr, qr/^[1-9] .*only a command with --to/, 'a switchover that names no node does not take it');
$t->cli('undrain', 'pg3');
like(($t->cli('switchover', '--dry-run'))[1], qr/would promote: pg3/, 'but an equal replica, despite the priority');
$out = ($t->cli('switchover', '--to', 'pg2', '--dry-run'))[1];
like($out, qr/^warning: pg2 sorts text .* reindex the indexes on text in database shop /m, 'the plan of one that names it says what to reindex');
like($out, qr/^warning: pg1, pg3 would not serve reads of database shop/m, 'and which replicas stop serving');

# ---- The setting ----

sub accept_versions { my ($value) = @_; $t->set('cluster prod', equal_collation_versions => $value); $t->write_conf; return $t->cli('reload') }
like(join(' ', accept_versions('on')), qr/^[1-9] .*two or more versions/s, 'the setting takes only versions');
accept_versions("$libc 2.99");
eventually_ok(sub { !note_of('pg2') && reads_on('pg2', 'shop') }, 'an accepted version serves reads');
like(($t->cli('switchover', '--dry-run'))[1], qr/would promote: pg2/, 'and may be promoted');
accept_versions("$libc 2.98");
eventually_ok(sub { note_of('pg2') && !reads_on('pg2', 'shop') }, 'another version does not');

# ---- A failover after a restart of tanist, where only the replica that differs has the last commit ----

$t->wait_ready;
$c->stop('pg3');
$t->safe_psql('shop', q(INSERT INTO users VALUES ('last')));
$t->stop;
$c->kill9('pg1');
poll_until(sub { $c->gone('pg1') });
$libs->start($c, 'pg3');
is($c->sql('pg3', q(SELECT count(*) FROM users WHERE email = 'last'), 'shop'), 0, 'the equal replica lacks a commit');
$t->start(topology => 0);
poll_until(sub { writer() =~ /pg[23]/ });
is(writer(), 'pg3', 'it is promoted');
is($t->safe_psql('shop', q(SELECT count(*) FROM users WHERE email = 'last')), 1, 'with that commit');
is($libs->missing($t) . Collations::reindex($t), '0', 'and needs no reindex');

$t->stop;
done_testing();
