# A replica whose host lacks a time zone or disk space. Each replica runs in a mount namespace of its own.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use PostgreSQL::Test::Utils;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => 'this user may not make namespaces' if system('unshare -Urm true 2>/dev/null') != 0;

my $c = TanistCluster->new(replicas => 2, conf => "work_mem = 64kB\nlog_temp_files = 0");
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE TABLE big AS SELECT generate_series(1, 30000) AS a;
GRANT SELECT ON big TO app;
SQL
$c->wait_catchup;
my %name_of = map { $c->node($_)->port => $_ } $c->names;
my $zones   = $c->sql('pg1', <<'SQL');
SELECT coalesce((SELECT substring(setting, '--with-system-tzdata=([^'']+)') FROM pg_config WHERE name = 'CONFIGURE'),
                (SELECT setting || '/timezone' FROM pg_config WHERE name = 'SHAREDIR'))
SQL

# Temporary files go to a small tmpfs, and an empty one hides some time zones.
my $script = <<'EOF';
mkdir -p "$1/base/pgsql_tmp" && mount -t tmpfs -o size=8m,mode=700 small "$1/base/pgsql_tmp" && mount -t tmpfs empty "$5/Indian" &&
exec unshare -U --map-user="$3" --map-group="$4" pg_ctl -s -w -D "$1" -l "$2" start
EOF
for my $node (map { $c->node($_) } qw(pg2 pg3)) {
    $node->stop;
    system_or_bail('unshare', '-Urm', 'sh', '-c', $script, 'sh', $node->data_dir, $node->logfile, $>, $) + 0, $zones);
    $node->_update_pid(1);
}

sub filler { my ($pid) = slurp_file($c->node($_[0])->data_dir . '/postmaster.pid') =~ /^(\d+)/; return "/proc/$pid/cwd/base/pgsql_tmp/filler" }
sub fill { return system("dd if=/dev/zero of='@{[ filler($_[0]) ]}' bs=64k count=256 2>/dev/null") }

# With one worker, a statement has one history. Reads use the replicas, however late a busy machine makes them.
my $t;

sub start_daemon
{
    $t->stop(signal => 'INT') if $t;
    $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, routing => { max_lag => 'off', freshness_wait => '1min' } });
    $t->start;
    return $t->wait_current;
}

sub session { my (@sql) = @_; my $w = $t->wire; $w->value($_) for @sql; return $w }
sub outcome { my ($r) = @_; return $r->{error} ? $r->{error}{C} : $name_of{ $r->{rows}[0][0] } }
sub faults { my ($check) = @_; return join ' ', sort map { $_->{error} =~ /^node (\w+)/ } grep { $_->{check} eq $check } $t->console('SHOW FAILED_CHECKS') }
# tanist's own queries of the catalog can meet the full disk too.
sub full_errors { my ($node) = @_; return scalar(() = slurp_file($c->node($node)->logfile) =~ /(?<!tanist) ERROR: .*No space left/g) }

subtest 'a time zone that only the primary has' => sub {
    start_daemon();
    my $w = session();
    is(outcome($w->query(q(SELECT here(), to_timestamp(0) AT TIME ZONE 'Indian/Nowhere'))), '22023', 'a misspelled name fails');
    is(faults('replica_files'), '', 'and is not the fault of a node');
    is(outcome($w->query("SELECT here(), $_")), 'pg1', $_)
      for q(to_timestamp(0) AT TIME ZONE 'Indian/Mahe'), q(timestamp '2020-01-01' AT TIME ZONE 'Indian/Mahe'), q(timestamptz '2020-01-01 Indian/Mahe'),
      q(date_trunc('day', to_timestamp(0), 'Indian/Mahe')), q(make_timestamptz(2020, 1, 1, 0, 0, 0, 'Indian/Mahe'));
    eventually_ok(sub { ($t->cli('status'))[1] =~ m{node pg[23]: .*Indian/Mahe}i }, 'status names the node');

    start_daemon();
    $w = session(q(SET timezone = 'Indian/Mahe'));
    is(outcome($w->query('SELECT here()')), 'pg1', 'a session with that time zone reads on the primary');
    eventually_ok(sub { faults('replica_files') }, 'and status names the node');
};

my $SORT  = 'SELECT here(), a FROM big ORDER BY md5(a::text) OFFSET 29999';
my @forms = ([], ['BEGIN READ ONLY'], ['BEGIN READ ONLY, ISOLATION LEVEL REPEATABLE READ'], ['BEGIN']);

sub sort_in { my (@begin) = @_; my $w = session(@begin); my $r = $w->query($SORT); $w->terminate; return $r }

# An ordinary transaction lends only some of its reads. Returns the outcome of one that has met the full disk of pg2.
sub meet_full_disk
{
    my (@begin) = @_;
    my ($r, $primary_log);
    poll_until(
        sub {
            my ($before, $mark) = (full_errors('pg2'), -s $c->node('pg1')->logfile);
            $r           = sort_in(@begin);
            $primary_log = slurp_file($c->node('pg1')->logfile, $mark);
            return full_errors('pg2') > $before;
        });
    unlike($primary_log, qr/OFFSET 29999/, 'the primary does not sort');
    return outcome($r) . " $r->{status}";
}

subtest 'the disk of one replica is full' => sub {
    fill('pg2');
    is(meet_full_disk(@$_), 'pg3 ' . (@$_ ? 'T' : 'I'), "the other replica answers (@$_)") for @forms;
    eventually_ok(sub { ($t->cli('status'))[1] =~ /node pg2: .*No space left/ }, 'status names the node');
    is(faults('replica_disk'), 'pg2', 'and no other');
};

subtest 'no other replica serves reads' => sub {
    $t->console('DRAIN pg3');
    is(meet_full_disk(@$_), '53100 ' . (@$_ ? 'E' : 'I'), "the client gets the error (@$_)") for @forms;
    $t->console('UNDRAIN pg3');
};

subtest 'the disks of both are full' => sub {
    fill('pg3');
    $t->wait_current;
    is(meet_full_disk(@$_), '53100 ' . (@$_ ? 'E' : 'I'), "the client gets the error (@$_)") for @forms;
    my $before = full_errors('pg2') + full_errors('pg3');
    my $w      = session();
    is(outcome($w->query($SORT)), '53100', 'a read fails');
    is(full_errors('pg2') + full_errors('pg3') - $before, 2, 'after two runs');
    is(outcome($w->query('/* tanist: primary */ SELECT here()')), 'pg1', 'the next statement may use the primary');
    eventually_ok(sub { faults('replica_disk') eq 'pg2 pg3' }, 'status names both');
};

$t->stop(signal => 'INT');
done_testing;
