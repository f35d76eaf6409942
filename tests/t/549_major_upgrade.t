# doc/major-upgrade.md on three hosts with a past, under load through all members: refusals, the upgrade, and the cluster afterwards.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use MajorUpgrade qw(set_up versions);
use Machines qw(@hosts address append_to_file as_root commands interrupt make_primary plan_in power read_file sql succeeds type wait_until wait_well);
use MachineLoad qw(acknowledged missing start_load start_pgbench stop_loads wait_commits);
use Test::More;

my $page = read_file('doc/major-upgrade.md');
my ($upgrade) = grep {/archive_command/} commands($page);

as_root($_, 'install -d -o postgres /srv/space /srv/archive /srv/archive/18') for @hosts;
as_root('pg1', <<'END');
cd /etc/postgresql/*/main
cat >conf.d/own.conf <<'CONF'
max_connections = 80
shared_preload_libraries = 'pg_stat_statements'
archive_mode = on
archive_command = 'gzip -1 <%p >/srv/archive/%f.gz'
CONF
systemctl restart 'postgresql@*'
END
sql('pg1', <<'END', 'app');
CREATE TABLESPACE space OWNER app LOCATION '/srv/space';
CREATE EXTENSION amcheck;
CREATE EXTENSION pg_trgm;
CREATE EXTENSION pg_stat_statements;
SET ROLE app;
CREATE TABLE item (id int PRIMARY KEY, name text) TABLESPACE space;
INSERT INTO item SELECT i, md5(i::text) FROM generate_series(1, 20000) i;
CREATE INDEX ON item USING gin (name gin_trgm_ops);
CREATE STATISTICS both_columns ON id, name FROM item;
CREATE UNLOGGED TABLE basket (id int);
SELECT lo_from_bytea(4242, 'a large object');
END
my $old = set_up();
# pg1 gets a disk for its WAL, and pg2 a folder that is not PostgreSQL's.
# The primary is then on another timeline, and not on the host of the command.
make_primary('pg2');
wait_well(@hosts);
as_root('pg2', "install -d -o postgres ~postgres/$old/main/pg_notes");
as_root('pg1', <<"END");
tanist maintenance on; systemctl stop postgresql\@$old-main
cd ~postgres/$old/main; install -d -o postgres /srv/wal; mv pg_wal /srv/wal/main; ln -s /srv/wal/main pg_wal
systemctl start postgresql\@$old-main; tanist maintenance off
END
wait_well(@hosts);
sql('pg2', 'INSERT INTO basket SELECT generate_series(1, 7)', 'app');

my @loads = map { start_load($_, rate => 10) } @hosts;
append_to_file('/run/reads', "SELECT count(*) FROM written;\nBEGIN READ ONLY;\nSELECT name FROM item WHERE id = 7;\nSELECT now();\nCOMMIT;\n");
my $reads = { process => start_pgbench('/run/reads', qw(-M prepared -c 2 -R 10), 'postgresql://app:app-secret@' . address('pg3') . ':6432/app') };
wait_commits(@loads);

# ---- Obstacles ----

sub folders { return [ map { as_root($_, 'ls -A /etc/postgresql /srv/space; ls -dA ~postgres/.tanist* ~postgres/*/* 2>&1 || true') } @hosts ] }

# apt makes such a cluster.
as_root($_, 'pg_createcluster 18 main -- -N >/dev/null') for qw(pg1 pg2);
my $before = folders();
sql('pg2', 'CREATE VIEW checkpoints AS SELECT checkpoints_timed FROM pg_stat_bgwriter; CREATE EXTENSION old_snapshot', 'app');
my @gone = qw(vacuum_defer_cleanup_age old_snapshot_threshold promote_trigger_file force_parallel_mode db_user_namespace trace_recovery_messages);
sql('pg1', join ';', map { "ALTER SYSTEM SET $_ = '" . sql('pg1', "SELECT setting FROM pg_settings WHERE name = '$_'") . "'" } @gone);
my $unit = '/etc/systemd/system/postgresql@';
as_root('pg2', "mkdir $unit$old-main.service.d; printf '[Service]\\nLimitNOFILE=4711\\n' >\$_/files.conf; systemctl daemon-reload");
as_root('pg3', 'cd ~postgres; mkdir 18; mount -t tmpfs -o size=1m tmpfs 18');
my ($code, $screen) = type('pg1', 'sudo tanist postgres upgrade 18');
is($code, 4, 'the rehearsal refuses') or die "$screen\n";
like($screen, $_, "one run reports $_")
  for qr/refuses CREATE VIEW .*checkpoints/, qr/lacks the library old_snapshot/, qr/has \d MB free/, qr/Add archive_command=/,
  qr/12 has a cluster 18.main already/, qr/files\.conf on \S+ would not apply/, map {qr/"$_" in file \S+ line \d+$/m} @gone;
as_root('pg3', 'cd ~postgres; umount 18; rmdir 18');
is_deeply(folders(), $before, 'it leaves nothing behind');
unlike(as_root($_, 'journalctl -u tanist'), qr/cluster\.hold/, "no client of $_ has waited") for @hosts;
sql('pg2', 'DROP VIEW checkpoints; DROP EXTENSION old_snapshot', 'app');
sql('pg1', "ALTER SYSTEM RESET $_") for @gone;
as_root($_, 'pg_dropcluster 18 main') for qw(pg1 pg2);
as_root('pg2', "cp -r $unit$old-main.service.d ${unit}18-main.service.d; systemctl daemon-reload");

# ---- The upgrade ----

sub inode { return as_root('pg1', "stat -c %i ~postgres/$_[0]/main/" . sql('pg1', q(SELECT pg_relation_filepath('item')), 'app')) }

my $inode = inode($old);
$screen = succeeds('pg1', $upgrade);
note $screen;
is(plan_in($screen), plan_in($page), 'the manual has the plan');
is(versions(), "18 18 $old", 'one replica is spared');
is(inode(18), $inode, 'the other has not copied its tables');
is(as_root('pg1', 'readlink ~postgres/18/main/pg_wal; ls /srv/wal'), "/srv/wal/main-18\nmain-18", 'and has its WAL on the same disk');
ok(as_root('pg2', 'ls -d ~postgres/18/main/pg_notes'), 'a folder of the operator is kept');
wait_commits(@loads);
like($screen, qr/ALTER EXTENSION pg_stat_statements UPDATE/, 'outdated extensions are named');
is(sql('pg2', 'SELECT count(*), (SELECT count(*) FROM pg_stats_ext) FROM basket', 'app'), '7|1', 'unlogged rows and statistics are there');

like($screen, qr/large objects: 1, which take/, 'the estimate includes the large objects');
unlike($screen, qr/archiving has not worked/, 'the new archive works');
like(as_root('pg2', 'cat /proc/$(head -1 ~postgres/18/main/postmaster.pid)/limits'), qr/open files +4711/, 'the copied drop-in applies');

sub way_back_ok
{
    my ($when, @members) = @_;
    for my $host (@members) {
        ok(wait_until("$host names the way back", sub { as_root($host, 'tanist status') =~ s/\s+/ /gr =~ /way back of an? (major )?upgrade/ }), "$when, status on $host names the way back");
    }
    note as_root('pg1', 'tanist status');
    my $check = (type('pg1', 'sudo tanist check --live'))[1];
    like($check, qr/way back of a major upgrade/, 'and so does the check');
    return unlike($check . as_root('pg1', 'tanist status'), qr/data\s+away/, 'neither gives its data up');
}

way_back_ok('between the commands', @hosts);
stop_loads($loads[2], $reads);
power($_ => 'pg3') for qw(off on);
# The member on pg3 has not seen its server since then, and refers to the leader.
way_back_ok('after a reboot', qw(pg1 pg2));

interrupt('pg3', 'sudo tanist postgres upgrade 18', 'copy the primary');
succeeds('pg3', 'sudo tanist postgres upgrade 18');
is(versions(), '18 18 18', 'the second command finishes it');
is(wait_well(@hosts), 'pg2', 'the cluster is well');
like(succeeds('pg2', 'sudo tanist postgres upgrade 18'), qr/Nothing to do/, 'a third has nothing to do');
stop_loads(@loads[ 0, 1 ]);
unlike(read_file($_), qr/error|abort/i, 'no client has got an error') for '/run/reads.log', map {"$_->{dir}/script.log"} @loads;
unlike(as_root('pg2', 'cat /var/log/postgresql/postgresql-18-main.log'), qr/"synchronous_standby_names" (removed|changed to ""$)/m, 'commits have always waited for a replica');

# ---- Afterwards ----

my $rows = 'SELECT (SELECT sum(id) FROM written), md5(string_agg(name, \'\' ORDER BY id)), lo_get(4242) FROM item';
for my $host (@hosts) {
    ok(wait_until('equal rows', sub { sql($host, $rows, 'app') eq sql('pg2', $rows, 'app') }), "$host has the same rows");
    is(missing($host, acknowledged(@loads)), 0, 'and every commit');
    is(as_root($host, 'runuser -u postgres -- /usr/lib/postgresql/18/bin/pg_amcheck --heapallindexed app'), '', 'and passes pg_amcheck');
    is(as_root($host, 'systemctl is-active postgresql@18-main; ls /etc/postgresql /etc/sudoers.d/tanist* | xargs'),
        "active\n/etc/sudoers.d/tanist-postgresql-18-main /etc/postgresql: 18", 'and has only the new unit and sudo rule');
    like(sql($host, 'SHOW archive_command'), qr{/18/}, 'and the new archive');
}
like(succeeds('pg1', "sudo tanist init @hosts --members --dry-run"), qr/Nothing to do/, 'init finds nothing to change');

push @loads, start_load('pg3', rate => 20);
wait_commits($loads[-1]);
power(off => 'pg2');
wait_commits($loads[-1]);
power(on => 'pg2');
my $primary = wait_well(@hosts);
stop_loads($loads[-1]);
is(missing($primary, acknowledged(@loads)), 0, 'a power loss of the primary loses nothing');

my ($password) = as_root('pg1', 'cat /etc/tanist/pgpass') =~ /:(\w+)$/;
succeeds('pg1', 'sudo tanist host remove pg2');
succeeds('pg1', 'sudo tanist undo');
is(as_root($_, "grep -rlI $password /etc /var/lib/postgresql /var/lib/tanist || ls /etc/sudoers.d | grep tanist || true"), '', "$_ keeps no secret or rule") for @hosts;
like(succeeds($primary, 'sudo tanist init ' . join ' ', $primary, grep { $_ ne $primary } @hosts), qr/REPLACES the former replica/, 'init takes the stopped replicas back');
is(sql($_, 'SELECT count(*) FROM item', 'app'), 20_000, "$_ serves again") for @hosts;
done_testing();
