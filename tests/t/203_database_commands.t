# Commands that PostgreSQL refuses while sessions are in a database work through the port once its clients have left, although
# servers of the pool are there; and they are refused while clients are there.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 3 }, routing => { max_lag => 'off' }, failover => { mode => 'manual' } });
$t->start;
my @super = (user => 'tanist');
my $admin = $t->wire('postgres', @super);

# Leaves idle servers on several workers and both nodes.
sub used
{
    my ($db) = @_;
    my @w = map { $t->wire($db, @super) } 1 .. 6;
    $_->query('SELECT count(*) FROM pg_class') for @w, @w;
    $_->query('SELECT txid_current()') for @w;
    $_->terminate for @w;
}
sub sessions { return $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE datname = '$_[0]'") }
sub create { my ($db, $value) = @_; ok(!$admin->query("CREATE DATABASE \"$db\"")->{error}, "$db is created"); my $w = $t->wire($db, @super); $w->query("CREATE TABLE t AS SELECT $value AS a"); $w->terminate; used($db); }
my $extended = 0;
sub runs
{
    my ($sql, $what) = @_;
    my $r;
    if ($extended ^= 1) {
        $admin->send_raw(Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') . Wire::sync());
        $r = $admin->result;
    } else {
        $r = $admin->query($sql);
    }
    is($r->{error} && "$r->{error}{C} $r->{error}{M}", undef, $what // $sql);
}

{
    create('a b', 1);
    cmp_ok(sessions('a b'), '>', 0, 'idle servers are there');
    runs('CREATE DATABASE copy TEMPLATE "a b"');
    used('copy');
    runs('DROP DATABASE IF EXISTS copy');
    runs('ALTER DATABASE "a b" SET TABLESPACE pg_default');
    used('a b');
    runs('ALTER DATABASE "a b" RENAME TO other');
    $c->wait_catchup;    # until then the name is the old database on the replica
    create('a b', 2);
    my @w = map { $t->wire('a b', @super) } 1 .. 6;
    is(join(' ', map { $_->value('SELECT a FROM t') } @w), '2 2 2 2 2 2', 'the name is another database now');
    $_->terminate for @w;
    used('other');
    runs('DROP DATABASE "a b"');
    runs('DROP DATABASE other WITH (FORCE)');
}

# From within the template, as createdb -T does from there.
create('tpl', 1);
{
    my $w = $t->wire('tpl', @super);
    is($w->query('CREATE DATABASE copy TEMPLATE tpl')->{tags}[0], 'CREATE DATABASE', 'a session copies the database that it is in');
    $w->terminate;
}
used('template1');
runs('CREATE DATABASE copy2', 'template1 is free, too');

# As PostgreSQL does: not while somebody is there, though he has no server at the moment.
my $there = $t->wire('copy', @super);
$there->value('SELECT 1');
is($admin->query('DROP DATABASE copy')->{error}{C}, '55006', 'a client is there: 55006');
is($there->value('SELECT 1'), 1, 'and goes on');
$admin->send_message('Q', Wire::cstr('DROP DATABASE copy'));
eventually_ok(sub { $c->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'DROP DATABASE copy%' AND state = 'active')) > 0 }, 'the command waits');
$there->terminate;
is($admin->result->{tags}[0], 'DROP DATABASE', 'until he leaves');
$there = $t->wire('copy2', @super);
$there->value('SELECT 1');
runs('DROP DATABASE copy2 WITH (FORCE)');
my $r = $there->result;
is($r->{error}{C}, '57P01', 'WITH (FORCE) ends its client');
runs('DROP DATABASE tpl');

# ---- Orders about databases ----
my $console = $t->wire('tanist', @super);
for my $order ('PAUSE', 'KILL', 'DISABLE', 'RECONNECT', 'WAIT_CLOSE') {
    my $e = $console->query("$order nowhere")->{error};
    is("$e->{C} $e->{M}", '22023 there is no database "nowhere"', "$order of a database that does not exist");
}
$c->sql('pg1', 'CREATE DATABASE unused');
is($console->query($_)->{error}{M}, undef, "$_, which nobody has used") for 'PAUSE unused', 'RESUME unused';
my ($rc, $out, $err) = $t->cli('explain', '-d', 'nowhere', 'SELECT 1');
isnt($rc, 0, 'tanist explain, too');
like($err, qr/there is no database "nowhere"/, 'says why');

# Our own question for the catalog is no session that is in the way, nor does it go on when nobody waits for its answer.
sub asked { return $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE datname = 'slow' AND usename = 'tanist' AND query ~ '^/[*] tanist: catalog graph' AND state = 'active'") }
$c->sql('pg1', 'CREATE DATABASE slow');
$c->pause_replay('pg2'); # the primary is asked, then
my $lock = Wire->connect(host => '127.0.0.1', port => $c->node('pg1')->port, database => 'slow', user => 'tanist', password => 'tanist-secret');
$lock->query($_) for 'BEGIN', 'LOCK pg_catalog.pg_extension IN ACCESS EXCLUSIVE MODE';
my $w = $t->wire('slow');
eventually_ok(sub { asked() == 1 }, 'a catalog that takes long');
$_->query('SELECT made_up()') for map { $t->wire('slow') } 1 .. 3;
is(asked(), 1, 'is asked for once');
ok($t->alive, 'the daemon lives');
$t->stop;
eventually_ok(sub { asked() == 0 }, 'what is given up ends on the server');
$lock->terminate;
done_testing;
