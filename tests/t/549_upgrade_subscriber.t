# The old server applies no row of a subscription while pg_upgrade runs it. The linked replica has stopped at the checkpoint before, and
# would never get that row. The script's step `convert` runs by itself here, from the installed version to the same one.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top poll_until);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my ($bin, $major) = `PG_CONFIG= $top/contrib/demo/pg-bindir` =~ m{^(/usr/lib/postgresql/(\d+)/bin)$};
plan skip_all => "needs Debian's PostgreSQL" unless $bin;
my $source = PostgreSQL::Test::Cluster->new('source');
$source->init(allows_streaming => 'logical');
$source->start;
$source->safe_psql('postgres', 'CREATE TABLE t (a int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE PUBLICATION everything FOR ALL TABLES');

my ($dir, $port, $user) = (PostgreSQL::Test::Utils::tempdir_short(), PostgreSQL::Test::Cluster::get_free_port(), scalar getpwuid $<);
my $state = "$dir/.tanist-upgrade-$port";
local @ENV{qw(HOME PG_CLUSTER_CONF_ROOT)} = ($dir, "$dir/etc");

END {
    local $? = 0;
    system("$bin/pg_ctl", qw(stop -s -m immediate -D), $_) for grep { -e "$_/postmaster.pid" } $dir ? ("$dir/old", "$dir/new") : ();
}

sub sql { return (run_command([ "$bin/psql", '-XAtq', '-h', $dir, '-p', $port, '-U', $user, '-d', 'postgres', '-c', $_[0] ]))[0] }

mkdir $_ for "$dir/etc", $state;
system_or_bail('pg_createcluster', $major, 'main', '-d', "$dir/old", '-p', $port, '-s', $dir, '-l', "$dir/old.log", '--locale=C',
    qw(--createclusterconf=/dev/null -o ssl=off --start -- -N));
system_or_bail("$bin/initdb", qw(-N -A trust --locale=C -D), "$dir/new");
sql('CREATE TABLE t (a int PRIMARY KEY)');
sql(sprintf 'CREATE SUBSCRIPTION everything CONNECTION $$%s$$ PUBLICATION everything', $source->connstr('postgres'));
poll_until(sub { sql(q(SELECT srsubstate FROM pg_subscription_rel)) eq 'r' });

# Under this postmaster, a trigger keeps the second row from the table. The holder of a lock could end before the worker does.
my $start = sql('SELECT pg_postmaster_start_time()');
sql(<<"END");
CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS
    \$\$BEGIN PERFORM pg_sleep(600) WHERE pg_postmaster_start_time() = '$start'; RETURN NEW; END\$\$;
CREATE TRIGGER stall BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION stall();
ALTER TABLE t ENABLE ALWAYS TRIGGER stall
END
$source->safe_psql('postgres', 'INSERT INTO t VALUES (2)');
poll_until(sub { sql(q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) });

my %files = (stage => 'begun', superuser => $user, trust => 'local all all trust',
    places => "old_major=$major new_major=$major old_data=$dir/old new_data=$dir/new cluster_name=main spaces=()");
append_to_file("$state/$_", "$files{$_}\n") for keys %files;
local @ENV{ map {"TANIST_$_"} qw(ACTION CONF_FILE OWNER PORT TEXT) } = ('upgrade', "$dir/tanist.conf", $user, $port, "step convert\nversion $major");
ok(run_log(["$top/contrib/hooks/setup"], '<', \undef), 'pg_upgrade has run');

system_or_bail("$bin/pg_ctl", qw(start -s -D), "$dir/new", '-l', "$dir/new.log", '-o', "-p $port -k $dir -c listen_addresses= -c max_logical_replication_workers=0");
is(sql('TABLE t'), 1, 'the new cluster has only the row of before the checkpoint');
done_testing();
