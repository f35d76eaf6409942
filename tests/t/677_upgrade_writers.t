# A major upgrade on three hosts whose primary writes by itself: it has a busy subscription and a preloaded background worker.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use MajorUpgrade qw(install_writer set_up);
use Machines qw(@hosts address as_root sql succeeds type wait_until wait_well);
use Test::More;

my $old = set_up();
install_writer($old);
as_root($_, "echo 'shared_preload_libraries = writer\nwriter.database = app\nmax_replication_slots = 30' >/etc/postgresql/$old/main/conf.d/writer.conf") for @hosts;
succeeds('pg1', 'sudo tanist roll');

sub at_source { return as_root('pg3', 'runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -p 5440', $_[0]) }

as_root('pg3', <<"END");
pg_createcluster $old source -p 5440 -o wal_level=logical -o 'listen_addresses=*' -o shared_buffers=16MB -- -N >/dev/null
echo 'host all all 10.0.0.0/24 trust' >>/etc/postgresql/$old/source/pg_hba.conf; pg_ctlcluster $old source start
END
my $table = 'CREATE TABLE price (id int PRIMARY KEY)';
at_source("$table; INSERT INTO price SELECT generate_series(1, 20180); CREATE PUBLICATION prices FOR TABLE price");
sql(wait_well(@hosts), <<"END", 'app');
CREATE EXTENSION amcheck;
CREATE TABLE beat (n bigint); CREATE INDEX ON beat (n);
$table;
CREATE SUBSCRIPTION "Own prices" CONNECTION 'host=@{[ address('pg3') ]} port=5440 user=postgres dbname=postgres' PUBLICATION prices WITH (slot_name = prices);
END
as_root('pg3', q(echo 'INSERT INTO price SELECT max(id) + 1 FROM price \watch 0.05' >/run/feed; systemd-run -q -u feed --uid postgres psql -Xq -p 5440 -f /run/feed));

sub are_busy
{
    my ($primary) = @_;
    for my $name (qw(beat price)) {
        my $rows = sql($primary, "SELECT count(*) FROM $name", 'app');
        wait_until("$name grows", sub { sql($primary, "SELECT count(*) > $rows AND every(srsubstate = 'r') FROM $name, pg_subscription_rel", 'app') eq 't' });
    }
    return $primary;
}

sub amcheck_ok
{
    my ($primary) = @_;
    my $end = sql($primary, 'SELECT pg_current_wal_lsn()');
    for my $host (@hosts) {
        my $major = sql($host, q(SELECT current_setting('server_version_num')::int / 10000));
        my $follows = $host ne $primary && $major == sql($primary, q(SELECT current_setting('server_version_num')::int / 10000));
        wait_until("$host has replayed", sub { sql($host, "SELECT pg_last_wal_replay_lsn() >= '$end'") eq 't' }) if $follows;
        is(as_root($host, "runuser -u postgres -- /usr/lib/postgresql/$major/bin/pg_amcheck --heapallindexed app"), '', "$host passes pg_amcheck");
    }
    return;
}

# ---- A writer that no setting stops ----

my $primary = are_busy(wait_well(@hosts));
my ($code, $screen) = type('pg1', "sudo tanist postgres upgrade 18 writer.hook=/18/");
isnt($code, 0, 'the upgrade fails if the new server writes under pg_upgrade');
like($screen =~ s/\s+/ /gr, qr/wrote to public\.beat in the database app.*The old version serves again/, 'it names the table, and goes back') or die "$screen\n";
succeeds('pg1', "sudo tanist rebuild $primary");
isnt(wait_well(@hosts), $primary, 'a replica has taken over');
$primary = are_busy(wait_well(@hosts));
amcheck_ok($primary);

# ---- The upgrade. Afterwards the worker rests and the subscription is disabled, so no write can hide a damaged page. ----

$screen = succeeds('pg1', 'sudo tanist postgres upgrade 18 writer.rests=on');
note $screen;
amcheck_ok($primary);
my $rows = 'SELECT (SELECT count(*) FROM beat), count(*) FROM price';
my ($linked) = grep { $_ ne $primary && sql($_, 'SHOW server_version') =~ /^18/ } @hosts;
is(sql($linked, $rows, 'app'), sql($primary, $rows, 'app'), "the linked replica has the primary's rows");
is(sql($_, 'SHOW max_active_replication_origins'), 30, "$_ has room for as many subscriptions as before") for $primary, $linked;

my ($enable) = $screen =~ /in the database app: (ALTER SUBSCRIPTION .*)/;
sql($primary, $enable, 'app');
as_root('pg3', 'systemctl stop feed');
my $sum = 'SELECT count(*), sum(id) FROM price';
ok(wait_until('the subscriber has all rows', sub { sql($primary, $sum, 'app') eq at_source($sum) }), 'after the printed statement, the subscription has lost no row');
is(sql($primary, 'SELECT apply_error_count FROM pg_stat_subscription_stats'), 0, 'and has got none twice');
done_testing();
