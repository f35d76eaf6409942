# contrib/hooks/setup and node by themselves, on Debian's clusters in private folders: a cluster that was never used becomes a replica
# with the primary's configuration, and no data and no edited file is lost.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($binary $top eventually_ok);
use NodeProgram;
use IPC::Run ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my ($bin, $major) = `PG_CONFIG= $top/contrib/demo/pg-bindir` =~ m{^(/usr/lib/postgresql/(\d+)/bin)$};
plan skip_all => "needs Debian's PostgreSQL" unless $bin;
my $dir = PostgreSQL::Test::Utils::tempdir_short();
my $etc = "$dir/etc/$major";
my $user = getpwuid $<;
local $ENV{PG_CLUSTER_CONF_ROOT} = "$dir/etc";
my %port = map { $_ => PostgreSQL::Test::Cluster::get_free_port() } qw(one fresh edited);
append_to_file("$dir/node.conf", "SSH=\n");
my $program = NodeProgram->new(config => "$dir/node.conf", monitor => 'user=tanist password=secret dbname=postgres', ports => \%port);

END {
    local $? = 0;
    system("$bin/pg_ctl", qw(stop -s -m immediate -D), "$dir/$_") for grep { -e "$dir/$_/postmaster.pid" } keys %port;
}

sub sql { my ($name, $sql) = @_; return (run_command([ "$bin/psql", '-XAtq', '-h', $dir, '-p', $port{$name}, '-U', $user, '-d', 'postgres', '-c', $sql ]))[0] }

# Asserts the exit status, and returns the facts. Without a name, the action concerns this machine's tanist.
sub setup
{
    my ($status, $action, $name, %o) = @_;
    my %env = (ACTION => $action, CONF_FILE => "$dir/tanist.conf", OWNER => $user, PROGRAM => $binary, MAJOR => $major,
        $name ? (HOST => '127.0.0.1', PORT => $port{$name}) : (), %o);
    local %ENV = (%ENV, map { ("TANIST_$_" => $env{$_}) } keys %env);
    IPC::Run::run(["$top/contrib/hooks/setup"], '<', \undef, '>&', \my $text, IPC::Run::timeout($TestEnv::timeout));
    is($? >> 8, $status, "$action of " . ($name // 'tanist') . " ends with $status") or diag($text);
    return { output => $text, $text =~ /^tanist: (\w+)=(.*)$/mg };
}

mkdir "$dir/etc";
for my $name (keys %port) {
    system_or_bail('pg_createcluster', $major, $name, '-d', "$dir/$name", '-p', $port{$name}, '-s', $dir, '-l', "$dir/$name.log", '--locale=C',
        qw(--createclusterconf=/dev/null -o add_include_dir=conf.d -o ssl=off --start -- -N));
}

# ---- Facts ----

# Autovacuum does this within a minute, and takes OIDs for it.
sql($_, 'ANALYZE') for qw(one fresh);
my $r = setup(0, 'look', 'one');
is("@$r{qw(data running cluster major)}", "unused yes one $major", 'a running cluster that was never used');
ok(!-e "$dir/one.tanist", 'the look leaves nothing behind');
setup(0, 'sql', 'one', TEXT => "CREATE ROLE tanist LOGIN SUPERUSER PASSWORD 'secret'; ALTER SYSTEM SET port = $port{one}; ALTER SYSTEM SET temp_buffers = '9MB'");
$r = setup(0, 'look', 'one');
is($r->{data}, 'used', 'one role makes it a used one, before any checkpoint');
my @rebuild = (from => 'one', COPY => 'beside', SYSTEM_ID => $r->{system_id});
like(setup(77, 'vacate', 'one')->{error}, qr/has data/, 'which is not vacated');
$program->ends(77, 'nor stopped for a copy of another cluster', 'stop', 'one', @rebuild, SYSTEM_ID => 1);
like(setup(77, 'vacate', 'fresh', MAJOR => $major + 1)->{error}, qr/major version/, 'another major version is refused');
like(setup(1, 'sql', 'one', TEXT => 'SELECT 1 / 0')->{error}, qr/division by zero/, "an error has the server's words");

# ---- pg_hba.conf ----

append_to_file("$etc/one/staff", "reader\n");
append_to_file("$etc/one/pg_hba.conf", "host all \@staff 192.0.2.0/24 md5\nhost all all 192.0.2.0/24 reject");
my @hba = (HBA => "0 host all all 192.0.2.0/23 scram-sha-256\n1 host all,replication tanist 192.0.2.1/32 scram-sha-256" =~ tr/ /\t/r);
setup(0, 'hba', 'one', @hba) for 1, 2;
my $rules = "SELECT string_agg(user_name[1] || ' ' || auth_method, ', ' ORDER BY line_number) FROM pg_hba_file_rules WHERE address LIKE '192.%'";
is(sql('one', $rules), 'tanist scram-sha-256, reader md5, all reject, all scram-sha-256', "each line is added once, and only tanist's comes before the operator's");
my $before = slurp_file("$etc/one/pg_hba.conf");
setup(77, 'hba', 'one', HBA => "0\thost all all 192.0.2.0/99 md5");
is(slurp_file("$etc/one/pg_hba.conf"), $before, 'a line that the server refuses is taken back');

# Version 0.3.0 marked whole blocks. The operator's next line looks like one of init.
append_to_file("$etc/one/pg_hba.conf", "# Added by tanist init.\nhost all,replication tanist 198.51.100.1/32 md5\nhost all all 198.51.100.1/32 md5\n");
my @own = setup(0, 'lines', 'one', TEXT => '198.51.100.1')->{output} =~ /^tanist: text=(.*)/mg;
setup(0, 'unhba', 'one', TEXT => join "\n", @own);
is(slurp_file("$etc/one/pg_hba.conf"), "${before}host all all 198.51.100.1/32 md5\n", "only init's line for that address is removed");

# ---- The primary's configuration ----

append_to_file("$etc/one/postgresql.conf", "work_mem = 11MB\nfsync = off\ninclude '$dir/more.conf'\n");
append_to_file("$dir/more.conf", q{app.text = 'it''s # a \\\\ $(text) | &'} . "\n");
append_to_file("$etc/one/conf.d/tuning.conf", "max_connections = 123\nwork_mem = 7MB\n");
append_to_file("$etc/one/pg_ident.conf", "staff root reader\n");
setup(0, 'restart', 'one');
my $settings = 'SELECT ' . join(', ', map {"current_setting('$_')"} qw(max_connections work_mem temp_buffers app.text));
my $text = q{it's # a \\ $(text) | &};
is(sql('one', $settings), "123|11MB|9MB|$text", 'the primary has restarted');

$before = slurp_file("$etc/fresh/postgresql.conf");
$program->ends(0, "a rebuild stops the package's cluster", 'stop', 'fresh', @rebuild);
append_to_file("$etc/one/conf.d/locale.conf", "lc_time = 'xx_XX'\n");
like($program->ends(77, 'a setting that cannot work is refused before the copy', 'clone', 'fresh', @rebuild)->{error}, qr/lc_time/, 'by name');
unlink "$etc/one/conf.d/locale.conf";
is($program->ends(0, 'the copy', 'clone', 'fresh', @rebuild)->{warning}, undef, 'has no warning');
eventually_ok(sub { sql('fresh', $settings) eq "123|11MB|9MB|$text" }, "the replica has the settings of all of the primary's files, but its own port");
is(sql('fresh', $rules), sql('one', $rules), 'its rules');
is(slurp_file("$etc/fresh/pg_ident.conf"), slurp_file("$etc/one/pg_ident.conf"), 'and its maps');
my $compared = 'SELECT * FROM (' . slurp_file("$top/replication/core/observe/queries/file_settings.sql")
    . q{) s WHERE name !~ '_(file|directory)$|^(port|cluster_name|primary_.*)$'};
is(sql('fresh', $compared), sql('one', $compared) || 'some settings', 'status would find no difference');
is(scalar(() = slurp_file("$etc/fresh/postgresql.conf") =~ /^#?(?:max_connections|work_mem) =/mg), 2, 'each setting stands in one place');
is(slurp_file("$etc/fresh/postgresql.conf.before-tanist"), $before, "the package's file is kept");

append_to_file("$etc/edited/postgresql.conf", "work_mem = 5MB\n");
append_to_file("$etc/edited/pg_hba.conf", "host all own 192.0.2.0/24 md5\n");
$before = slurp_file("$etc/edited/postgresql.conf");
setup(0, 'vacate', 'edited', @hba);
like($program->ends(0, 'a copy to a host with edited files', 'clone', 'edited', @rebuild)->{text}, qr/pg_hba.conf was edited/, 'warns of them');
eventually_ok(sub { sql('edited', $settings) eq "123|5MB|9MB|$text" }, "the operator's setting stays, and the others are the primary's");
is(slurp_file("$etc/edited/postgresql.conf"), $before, 'postgresql.conf is unchanged');
is(sql('edited', $rules), 'tanist scram-sha-256, own md5, all scram-sha-256', "the operator's rule stays, too");

# ---- The files of tanist ----

system_or_bail('install', '-m', '644', "$top/conf/tanist.conf", $dir);
is(setup(0, 'look')->{conf}, 'packaged', "the package's configuration is known");
append_to_file("$dir/tanist.conf", "# A note.\n");
is(setup(0, 'look')->{conf}, 'other', 'and so is an edited one');
setup(0, 'certificate');
$before = slurp_file("$dir/server.key");
unlink "$dir/server.crt";
setup(0, 'certificate', undef, HOSTS => 'db.example 192.0.2.1');
is(slurp_file("$dir/server.key"), $before, 'a second call keeps the key');
command_ok([ qw(openssl verify -verify_hostname db.example -verify_ip 192.0.2.1 -CAfile), ("$dir/server.crt") x 2 ], 'and makes the missing certificate');
done_testing();
