# tanist status ends with 0 only if a new client could write. Here the primary is at the limit of transaction ids, or of its disk.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use TestEnv qw(poll_until);
use PostgreSQL::Test::Utils;
use Test::More;
use Wire;

my $c    = TanistCluster->new(replicas => 0, conf => 'autovacuum = off');
my $node = $c->node('pg1');
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $t = Readiness::daemon(cluster => $c);
$t->start;

sub error_of { my ($sql) = @_; return $t->wire->query($sql)->{error}{C} }

# One database gets an old datfrozenxid, and a VACUUM makes the server compute its limits anew. The rename keeps autovacuum out.
subtest 'the limit of transaction ids' => sub {
    $c->sql('pg1', 'CREATE DATABASE aged');
    $c->sql('pg1', q{UPDATE pg_database SET datfrozenxid = ((txid_current() + 4294967296 - 2146500000) % 4294967296)::text::xid WHERE datname = 'aged'});
    my $lock = Wire->connect(port => $node->port, user => 'tanist', password => 'tanist-secret', database => 'postgres');
    $lock->value('BEGIN; ALTER DATABASE aged RENAME TO locked');
    $node->psql('app', 'VACUUM FREEZE');
    is(error_of('INSERT INTO t VALUES (1)'), '54000', 'the server refuses a write');
    Readiness::says($t, 'xid-limit: status 6, readyz 503, login ok, metric 0', 'clients cannot write');
    Readiness::prints($t, qr/limit of transaction ids.* run VACUUM/, 'status says why, and what to do');
    $lock->value('ROLLBACK');
    $node->psql('aged', 'VACUUM');
    Readiness::says($t, $Readiness::WELL, 'VACUUM ends that');
    poll_until(sub { !error_of('INSERT INTO t VALUES (1)') });
};

# The tables move to a small tmpfs that only the server sees. A directory needs no block there, so the inodes are used up as well.
subtest 'a full disk has no room for the directory of temporary files' => sub {
    plan skip_all => 'this user may not make namespaces' if system('unshare -Urm true 2>/dev/null') != 0;
    my $script = <<'SH';
mv "$1/base" "$1/base.old" && mkdir "$1/base" && mount -t tmpfs -o size=96m,nr_inodes=3000,mode=700 small "$1/base" &&
rm -rf "$1/base.old/pgsql_tmp" && cp -a "$1/base.old/." "$1/base" &&
exec unshare -U --map-user="$3" --map-group="$4" pg_ctl -s -w -D "$1" -l "$2" start
SH
    $t->stop;
    $node->stop;
    system_or_bail('unshare', '-Urm', 'sh', '-c', $script, 'sh', $node->data_dir, $node->logfile, $>, $) + 0);
    $node->_update_pid(1);
    $t->start;
    my $w = $t->wire;
    $w->value('INSERT INTO t VALUES (1)');
    my $filler = "/proc/$node->{_pid}/cwd/base/filler";
    system("dd if=/dev/zero of='$filler' bs=64k count=1536 2>/dev/null");
    mkdir "$filler.$_" or last for 1 .. 3000;
    is($w->query('INSERT INTO t SELECT generate_series(1, 10000)')->{error}{C}, '53100', 'an INSERT fails');
    Readiness::says($t, 'disk-full: status 6, readyz 503, login ok, metric 0', 'clients cannot write');
    like($w->query(q{SET work_mem = '64kB'; SELECT count(*) FROM generate_series(1, 80000)})->{error}{M},
        qr/pgsql_tmp.*No such file/, 'although the error of a temporary file is not 53100');
    unlink $filler or die "$filler: $!\n";
    rmdir "$filler.$_" for 1 .. 3000;
    Readiness::says($t, $Readiness::WELL, 'free space is noticed');
};

$t->stop;
done_testing();
