# A primary that answers but takes no writes: it is read-only by default, its storage hangs, or its data disk is full.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use IPC::Run ();
use Readiness;
use TanistCluster;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

my $c    = TanistCluster->new(replicas => 0, conf => 'log_temp_files = 0');
my $node = $c->node('pg1');
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $t = Readiness::daemon(cluster => $c, settings => { failover => { stall_timeout => '1h' } });
$t->start;
Readiness::says($t, $Readiness::WELL, 'all is well');

subtest 'the primary is read-only by default' => sub {
    $c->sql('pg1', 'ALTER SYSTEM SET default_transaction_read_only = on; SELECT pg_reload_conf()');
    Readiness::says($t, 'read-only: status 6, readyz 503, login ok, metric 0', 'clients cannot write');
    is($t->{http}->get($_->[0])->{status}, $_->[1], $_->[0]) for [ '/primary', 503 ], [ '/nodes/pg1/primary', 200 ], [ '/read-only', 200 ];
    $c->sql('pg1', 'ALTER SYSTEM RESET default_transaction_read_only; SELECT pg_reload_conf()');
    Readiness::says($t, $Readiness::WELL, 'all is well again');
};

subtest 'a client raises 53100 by itself' => sub {
    my $mark = -s $node->logfile;
    is($t->wire->query(q{DO $$BEGIN RAISE SQLSTATE '53100'; END$$})->{error}{C}, '53100', 'the error');
    eventually_ok(sub { slurp_file($node->logfile, $mark) =~ /temporary file.*\n.*temp_tablespaces/ }, 'makes tanist check the disk');
    is(Readiness::summary($t), $Readiness::WELL, 'which has room');
};

subtest 'its storage hangs, and stall_timeout is far off' => sub {
    local $SIG{IO} = 'IGNORE';
    my $segment = $c->hang_wal('pg1');
    Readiness::says($t, 'stalled: status 6, readyz 503, login ok, metric 0', 'clients cannot write');
    close $segment;
    Readiness::says($t, $Readiness::WELL, 'all is well again');
};

# The tables move to a small tmpfs that only the server sees. WAL stays where it is, so the server goes on.
subtest 'the data disk is full' => sub {
    plan skip_all => 'this user may not make namespaces' if system('unshare -Urm true 2>/dev/null') != 0;
    my $script = <<'EOF';
mv "$1/base" "$1/base.old" && mkdir "$1/base" && mount -t tmpfs -o size=64m,mode=700 small "$1/base" && cp -a "$1/base.old/." "$1/base" &&
exec unshare -U --map-user="$3" --map-group="$4" pg_ctl -s -w -D "$1" -l "$2" start
EOF
    $t->stop;
    $node->stop;
    system_or_bail('unshare', '-Urm', 'sh', '-c', $script, 'sh', $node->data_dir, $node->logfile, $>, $) + 0);
    $node->_update_pid(1);
    $t->start;
    my ($pid) = slurp_file($node->data_dir . '/postmaster.pid') =~ /^(\d+)/;
    my $filler = "/proc/$pid/cwd/base/filler";
    my $fill   = sub { system("dd if=/dev/zero of='$filler' bs=64k count=1024 2>/dev/null") };
    my $FULL   = 'disk-full: status 6, readyz 503, login ok, metric 0';

    # The first session of a database writes a cache file.
    $fill->();
    my $first = IPC::Run::start([ 'psql', '-XAtc', 'SELECT 1', $t->conninfo('app', connect_timeout => 0) ], '>', \my $out);
    Readiness::says($t, $FULL, 'no server connection can be made');
    unlink $filler or die "$filler: $!\n";
    Readiness::says($t, $Readiness::WELL, 'free space is noticed');
    ok($first->finish, 'the client is served');

    my $w = $t->wire;
    $fill->();
    is($w->query('INSERT INTO t SELECT generate_series(1, 10000)')->{error}{C}, '53100', 'an INSERT fails');
    Readiness::says($t, $FULL, 'clients cannot write');
    is($t->safe_psql('app', 'SELECT count(*) FROM t'), '0', 'a new client reads');
    unlink $filler or die "$filler: $!\n";
    Readiness::says($t, $Readiness::WELL, 'free space is noticed without any client');
    is($w->query('INSERT INTO t SELECT generate_series(1, 10000)')->{error}, undef, 'the INSERT works');
};

$t->stop;
done_testing();
