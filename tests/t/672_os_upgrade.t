# doc/os-upgrade.md, followed to the letter: all hosts get a libc that sorts otherwise, and no lookup misses its row.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Collations;
use Recipe;
use TanistCluster;
use Tanist;
use TestEnv qw($top eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Test::More;

my $libs = Collations->new;
my $c    = TanistCluster->new(replicas => 2, seed => 0);
my $libc = Collations::libc($c);
$libs->make_shop($c);
$c->sql('pg1', q(CREATE EXTENSION amcheck; CREATE COLLATION english (locale = 'en_US.UTF-8'); CREATE INDEX ON users (upper(email) COLLATE english);
    CREATE TABLE documents (body jsonb PRIMARY KEY); INSERT INTO documents SELECT to_jsonb(email) FROM users), 'shop');
my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => 'quorum', demote => 'sql' } });
$t->start;

my $page   = slurp_file("$top/doc/os-upgrade.md");
my $script = $t->dir . '/reindex.sql';
append_to_file($script, $page =~ /^```sql\n(.*?)^```$/ms);

sub upgrade_host
{
    my ($name) = @_;
    $libs->start($c, $name, 'libc');
    $c->wait_streaming;
    my $differs = $name ne 'pg1';
    return poll_until(sub { $differs ? Collations::note_of($t, $name) =~ /of database shop/ : !Collations::note_of($t, $name) });
}

sub recipe
{
    my ($title) = @_;
    return Recipe->new($title, page => 'os-upgrade', tanist => $t, cluster => $c,
        replace => { '/tmp/reindex.sql' => $script, 'tanist reindexed' => 'tanist status | grep reindex && tanist reindexed' },
        on => { map { my $name = $_; ("# upgrade the system of $name, and reboot it" => sub { upgrade_host($name) }) } $c->names });
}

my $step = recipe('Upgrade the replicas');
my ($line) = $page =~ /^    (collation: .*)/m;
$line =~ s/2\.41/2.99/;
$line =~ s/2\.36/$libc/;
like($step->run_block =~ s/\s+/ /gr, qr/\Q$line/, 'status has the line of the page');
is($libs->missing($t), 0, 'lookups find their rows with one new replica');
$step->run_block;
$step->done;
is($libs->missing($t), 0, 'and with two');
$t->wait_ready;

$step = recipe('Switch over and reindex');
like($step->run_block, qr/^warning: pg1 would not serve reads of database shop/m, 'the plan names the old primary');
$step->run_block;
$step->done;
is(Collations::reindex($t) . $libs->missing($t), '0', 'status asks for no reindex any more, and lookups find their rows');
like(($t->psql('shop', q(INSERT INTO users SELECT email FROM users LIMIT 1)))[2], qr/duplicate key/, 'a duplicate is refused');
eventually_ok(sub { Collations::note_of($t, 'pg1') && Collations::reads_on($t, $c, 'pg3', 'shop') }, 'now pg3 serves reads, and pg1 differs');

$step = recipe('Upgrade the old primary');
unlike($step->run_block, qr/collation:|reindex/, 'in the end, status has no warning');
$step->done;
$c->wait_catchup;
my $check = q(SELECT count(bt_index_check(indexrelid, true)) FROM pg_index WHERE indrelid IN ('users'::regclass, 'documents'::regclass));
is(join('|', $_->psql('shop', $check)), '0|3|', 'the indexes are valid on ' . $_->name . ', without a warning') for $c->nodes;
eventually_ok(sub { Collations::reads_on($t, $c, 'pg1', 'shop') }, 'pg1 serves reads');

$t->stop;
done_testing();
