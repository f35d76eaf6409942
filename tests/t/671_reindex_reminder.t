# When the primary's collations change, all members ask for a reindex until an operator confirms it.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Collations;
use EtcdCluster;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $libs = Collations->new;
my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 1, seed => 0);
my $libc = Collations::libc($c);
my @t    = map { Tanist->new(cluster => $c, name => $_, settings => { coordination => { etcd => $etcd->urls, name => $_ } }) } qw(t1 t2 t3);
my $late = pop @t;

# Only this database shows the version of libc. Its default collation is C.
$c->sql('pg1', q(CREATE DATABASE crm OWNER app ENCODING 'UTF8' TEMPLATE template0));
$c->sql('pg1', q(SET ROLE app; CREATE COLLATION english (locale = 'en_US.UTF-8'); CREATE TABLE names (name text COLLATE english PRIMARY KEY)), 'crm');
$c->sql('pg1', q(CREATE DATABASE plain ENCODING 'UTF8' LOCALE 'C.UTF-8' TEMPLATE template0));
$c->wait_catchup;
$libs->start($c, 'pg2', 'libc');
$_->start(topology => 0) for @t;
$_->wait_ready(at_start => 1) for @t;
for my $t (@t) {
    $t->safe_psql('crm', 'SELECT count(*) FROM names');
    eventually_ok(sub { Collations::note_of($t, 'pg2') =~ /libc 2\.99.* no reads of database crm\./ }, "$t->{name} finds a collation that a user has created");
}
eventually_ok(sub { Collations::note_of($t[0], 'pg2') =~ /C\.UTF-8 has no version.* database plain/ }, 'and says what it cannot compare');
is(Collations::reads_on($t[0], $c, 'pg2', 'crm'), 0, 'the replica serves no reads of crm');

sub reminds { my ($t, $versions) = @_; return Collations::reindex($t) =~ /from libc $versions, .* in database crm .*tanist reindexed/ }

# ---- A failover without an equal replica ----

$c->kill9('pg1');
eventually_ok(sub { grep { $_->{verdict} eq 'down-no-candidate' } map { $_->console('SHOW CLUSTERS') } @t }, 'no failover starts by itself');
like(($t[0]->cli('status'))[1] =~ s/\s+/ /gr, qr/pg2 may have other collations .* --to/, 'status says why');
is(($t[0]->cli('failover', '--to', 'pg2', '--yes'))[0], 0, 'an operator promotes the replica');
my $upgrade = "\Q$libc\E to libc 2\\.99";
eventually_ok(sub { reminds($_, $upgrade) }, "$_->{name} asks for a reindex after the failover") for @t;
ok($t[0]->wait_for_event('collation.changed', 0), 'the log has it');
like(($t[1]->cli('status'))[1] =~ s/\s+/ /gr, qr/reindex the indexes on text in database crm/, 'and status');
$late->start(topology => 0);
eventually_ok(sub { reminds($late, $upgrade) }, 'a member that never saw the old primary asks too');
$_->stop for $late, @t;
$_->start(topology => 0) for @t;
eventually_ok(sub { reminds($_, $upgrade) }, "$_->{name} still asks after a restart of all") for @t;

poll_until(sub { grep { $_->decides } @t });
my ($follower) = grep { !$_->decides } @t;
is(($follower->cli('reindexed'))[0], 0, 'any member takes the command');
eventually_ok(sub { !Collations::reindex($_) }, "$_->{name} asks no more") for @t;
$late->start(topology => 0);
eventually_ok(sub { ($late->console('SHOW CLUSTERS'))[0]{writer} && !Collations::reindex($late) }, 'nor does a member that was stopped meanwhile');
$late->stop;

# ---- The primary's own host changes ----

$_->safe_psql('crm', 'SELECT count(*) FROM names') for @t;
$libs->start($c, 'pg2');
eventually_ok(sub { reminds($_, "2\\.99 to libc \Q$libc\E") }, "$_->{name} sees that the primary has restarted with another libc") for @t;
$t[0]->cli('reindexed');
poll_until(sub { !grep { Collations::reindex($_) } @t });

my $mark = $t[0]->log_offset;
$libs->start($c, 'pg2', 'icu');
poll_until(sub { PostgreSQL::Test::Utils::slurp_file($t[0]->dir . '/prod.collations') =~ /,199\.1,,/ });
is(Collations::reindex($t[0]) . scalar(my @events = $t[0]->events('collation.changed', $mark)), '0', 'a library that no index uses needs no reindex');

$_->stop for @t;
done_testing();
