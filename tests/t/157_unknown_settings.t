# A replica gives the primary's answer, also where tanist cannot simply compare two connections.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use List::Util qw(uniq);
use Test::More;
use Wire;

my $c = TanistCluster->new(replicas => 2, conf => 'timezone = UTC', fresh => ['TimeZone']);
my $HERE = q(CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()');
$c->sql('pg1', "CREATE ROLE $_ LOGIN PASSWORD '$_-secret'") for qw(first second third scarce);
$c->sql('pg1', $HERE, 'app');
$c->sql('pg1', "CREATE DATABASE $_") for qw(strict shop next_shop);
$c->sql('pg1', "$HERE; CREATE EXTENSION pg_trgm; REVOKE EXECUTE ON FUNCTION pg_show_all_settings FROM PUBLIC", 'strict');
$c->sql('pg1', "$HERE; CREATE TABLE label AS SELECT '$_'::text AS name; GRANT SELECT ON label TO PUBLIC", $_) for qw(shop next_shop);
$c->wait_catchup;
my %node = map { $c->node($_)->port => $_ } $c->names;
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'manual', synchronous => 'quorum' } });
$t->start;
$t->wait_current;

my $HOUR = 'extract(hour FROM to_timestamp(0))::int';
sub shown { my ($r) = @_; return $r->{error} ? $r->{error}{C} : "$node{ $r->{rows}[0][0] } $r->{rows}[0][1]" }
sub read_at { my ($w, $what) = @_; return shown($w->query("SELECT here(), $what")) }
sub answers { my ($w, $what) = @_; return join ', ', sort(uniq(map { read_at($w, $what) } 1 .. 20)) }
sub faults { return join '', map { $_->{error} } grep { $_->{check} eq 'replica_settings' } $t->console('SHOW FAILED_CHECKS') }

# A new session shows that the postmaster has signalled all the others.
sub configure
{
    my ($node, $line) = @_;
    my $before = $c->sql($node, 'SELECT extract(epoch FROM pg_conf_load_time())');
    $c->node($node)->append_conf('postgresql.conf', $line);
    $c->node($node)->reload;
    $c->poll_sql($node, "SELECT extract(epoch FROM pg_conf_load_time()) > $before");
    return;
}

subtest 'a role that may not list the settings' => sub {
    my $w     = $t->wire('strict');
    my $match = q('tree' % 'trees');
    $t->console('DRAIN pg3');
    eventually_ok(sub { read_at($w, $match) eq 'pg2 t' }, 'reads use a replica whose files equal those of the primary');
    configure(pg2 => 'pg_trgm.similarity_threshold = 0.99');
    is(answers($w, $match), 'pg1 t', 'but not one with another value');
    eventually_ok(sub { read_at($w, $match); faults() =~ /"app" cannot be compared.* pg2/ }, 'the console says why');
    configure($_ => 'pg_trgm.similarity_threshold = 0.4') for $c->names;
    eventually_ok(sub { read_at($w, $match) eq 'pg2 t' }, 'equal nodes serve again');
    $t->console('UNDRAIN pg3');
};

my $admin  = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'app');
my @labels = qw(shop next_shop);

# Returns a new session whose pool has a connection to a replica.
sub in_shop
{
    my (@login) = @_;
    my $w = $t->wire('shop', @login);
    poll_until(sub { read_at($w, 'name FROM label') =~ /^pg[23] $labels[0]$/ });
    return $w;
}

sub rename_databases
{
    my (@renames) = @_;
    my $sql = join '; ', q(SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname ~ 'shop'), map { "ALTER DATABASE $_->[0] RENAME TO $_->[1]" } @renames;
    poll_until(sub { !$admin->query($sql)->{error} });
    return;
}

sub swap { rename_databases([qw(shop old)], [qw(next_shop shop)], [qw(old next_shop)]); @labels = reverse @labels; return }

subtest 'databases are renamed directly' => sub {
    for my $round (1 .. 6) {
        my $w = in_shop();
        $c->pause_replay('pg2') if $round == 5;
        swap();
        is(join(' ', uniq map { read_at($_, 'name FROM label') =~ s/^pg\d //r } ($w) x 5, $t->wire('shop')), $labels[0], "swap $round: reads have the database that has the name now");
    }
    $c->resume_replay('pg2');
    my $w = in_shop();
    $c->pause_replay('pg2');
    rename_databases([qw(shop old)]);
    is(read_at($w, 'name FROM label'), '3D000', 'a name that no database has serves no read');
    rename_databases([qw(old shop)]);
    $c->resume_replay('pg2');
};

my %CHANGE = (
    'a reload'            => sub { configure(pg1 => q(timezone = 'Asia/Tokyo')); return ($HOUR, 'pg1 9') },
    'a swap of databases' => sub { swap(); return ('name FROM label', "pg[123] $labels[0]") });
for my $change (sort keys %CHANGE) {
    subtest "$change on a primary that refuses the logins of a pool" => sub {
        my @sessions = map { in_shop(user => 'scarce') } 1 .. 3;
        $c->sql('pg1', 'ALTER ROLE scarce CONNECTION LIMIT 1');
        my $direct = poll_until(sub {
            $c->sql('pg1', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'scarce'));
            my $w = Wire->connect(port => $c->node('pg1')->port, user => 'scarce', password => 'scarce-secret', database => 'app', fail_ok => 1);
            !$w->{error} && $w;
        });
        my ($what, $expected) = $CHANGE{$change}->();
        $_->send_message('Q', Wire::cstr("SELECT here(), $what")) for @sessions;
        ok($_->silent_for(0.3), 'a read waits') for @sessions;
        $direct->terminate;
        $c->sql('pg1', 'ALTER ROLE scarce CONNECTION LIMIT -1');
        like(shown($_->result), qr/^$expected$/, "and has the primary's answer") for @sessions;
        configure(pg1 => 'timezone = UTC');
    };
}

subtest 'pools that are first used while the primary is away' => sub {
    configure(pg2 => q(timezone = 'Asia/Tokyo'));
    $t->wait_ready;
    $c->wait_catchup;
    $c->pause_replay($_) for qw(pg2 pg3);
    $c->sql('pg1', q(ALTER ROLE first SET timezone = 'America/Lima'));
    my $mark = $t->log_offset;
    $c->stop('pg1');
    $t->wait_for_event('node.down', $mark, node => 'pg1');
    my $first = $t->wire('app', user => 'first');
    $c->resume_replay($_) for qw(pg2 pg3);
    is(answers($first, $HOUR), 'pg3 19', "a read has the role's setting, which the replicas lacked at its login");
    is(answers($t->wire('app', user => 'second'), $HOUR), 'pg3 0', "reads go on where the files equal the primary's");
    configure(pg3 => q(timezone = 'Asia/Tokyo'));
    my $lax = $t->wire('app', user => 'third', parameters => { options => '-c tanist.consistency=session' });
    like(read_at($lax, $HOUR), qr/^pg[23] 9$/, 'a weaker level goes on anywhere');
    my @strict = map {
        my $w = $t->wire('app', user => 'third');
        $w->send_message('Q', Wire::cstr("${_}SELECT here(), $HOUR"));
        $w;
    } '', 'BEGIN READ ONLY; ', 'BEGIN READ ONLY, ISOLATION LEVEL REPEATABLE READ; ';
    ok($_->silent_for(0.5), 'the default level waits') for @strict;
    $c->start('pg1');
    is(shown($_->result), 'pg1 0', 'for the primary') for @strict;
};

$t->stop;
done_testing;
