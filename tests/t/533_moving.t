# doc/moving.md: every command on the page does what the page says, in its order, with this test's folders and ports in place of
# the reader's.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($top $binary poll_until);
use File::Basename qw(dirname);
use IPC::Run ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', "CREATE ROLE dba LOGIN PASSWORD 'dba-secret'");
$c->wait_catchup;
my $dir = PostgreSQL::Test::Utils::tempdir_short();
my ($port, $second_port) = map { PostgreSQL::Test::Cluster::get_free_port() } 1, 2;
my ($p1, $p2) = map { $c->node($_)->port } qw(pg1 pg2);
PostgreSQL::Test::Utils::append_to_file("$dir/pgbouncer.ini", <<"INI");
[databases]
* = host=127.0.0.1 port=$p1
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = 6432
pool_mode = transaction
admin_users = dba
INI

# HAProxy still runs in step 4, so its ports are taken: here by the servers.
my $servers = "    server one 127.0.0.1:$p1 check port 8008\n    server two 127.0.0.1:$p2 check port 8008";
PostgreSQL::Test::Utils::append_to_file("$dir/haproxy.cfg", <<"CFG");
listen primary
    bind 127.0.0.1:$p1
    option httpchk GET /primary
$servers
listen replicas
    bind 127.0.0.1:$p2
    option httpchk GET /replica
$servers
CFG
PostgreSQL::Test::Utils::append_to_file("$dir/pgpass", "*:*:*:tanist:tanist-secret\n");
chmod 0600, "$dir/pgpass";

my $page = PostgreSQL::Test::Utils::slurp_file("$top/doc/moving.md");
my @commands = map { grep { /\S/ } map { s/^\s+//r } split /\n/ } $page =~ /^ *```sh\n(.*?)^ *```$/gms;
cmp_ok(scalar @commands, '>=', 8, 'the page has commands');

sub here
{
    my ($text) = @_;
    my %is = ('/etc/pgbouncer/' => "$dir/", '/etc/haproxy/' => "$dir/", '/etc/tanist/' => "$dir/", '=7432' => "=$port", '=7433' => "=$second_port");
    my $any = join '|', map { quotemeta } keys %is;
    return $text =~ s/($any)/$is{$1}/gr;
}

my ($daemon, %ran);
sub stop_daemon { return unless $daemon; $daemon->signal('TERM'); $daemon->finish; return }
local %ENV = (%ENV, PATH => dirname($binary) . ":$ENV{PATH}");
delete @ENV{ grep { /^PG(?:HOST|PORT|USER|DATABASE)$/ } keys %ENV };
for my $command (@commands) {
    my $line = here($command);
    my ($out, $err) = ('', '');
    $ran{ (split ' ', $command)[0] }++;
    if ($line =~ /^tanist serve/) {
        stop_daemon();
        my $state = PostgreSQL::Test::Utils::tempdir_short();
        # The page's reader has /var/lib/tanist.
        $daemon = IPC::Run::start([ 'sh', '-c', "cd $dir && exec $line --set tanist.state_dir=$state" ], '<', \undef, '>&', "$state/log");
        ok(poll_until(sub { PostgreSQL::Test::Utils::slurp_file("$state/log") =~ /daemon\.ready/ }), $command);
        next;
    }
    local %ENV = (%ENV, $line =~ /^tanist/ ? () : (PGPASSWORD => $line =~ /dba/ ? 'dba-secret' : 'app-secret'));
    # The daemon may not know the nodes yet.
    my $ok = poll_until(sub { $out = $err = ''; IPC::Run::run([ 'bash', '-c', "cd $dir && $line" ], '<', \undef, '>', \$out, '2>', \$err) || $command !~ /^psql/ });
    is($?, 0, $command) or diag("$out$err");
    is($out =~ s/\s+//gr, 'pg_is_in_recovery' . '-' x 19 . 't(1row)', 'the second port leads to the replica') if $command =~ /pg_is_in_recovery/;
    next unless $command =~ /^tanist import .* -o (\S+)/;
    # Step 2, by hand.
    my $file = "$dir/$1";
    my $conf = PostgreSQL::Test::Utils::slurp_file($file);
    my ($trial) = $conf =~ /^#\s+tanist serve -c FILE (.*)/m;
    like($page, qr/^ *tanist serve -c \S+ \Q$trial\E$/m, 'the top of the file has the command of step 4');
    $conf .= "[node replica]\ncluster = main\nhost = 127.0.0.1\nport = $p2\n"
        if $command =~ /pgbouncer/ && like($conf, qr/Add a section \[node NAME\] for each replica/, 'the comments ask for the replicas');
    open my $f, '>', $file or die "$file: $!\n";
    print $f $conf =~ s{/etc/tanist/pgpass}{$dir/pgpass}gr;
    close $f;
}
is_deeply([ grep { !$ran{$_} } qw(tanist psql check_postgres) ], [], 'all kinds of them ran');

# The settings that the page shows exist.
my ($ini) = $page =~ /^```ini\n(.*?)^```$/ms;
PostgreSQL::Test::Utils::append_to_file("$dir/shown.conf", "$ini\n[cluster main]\n[node one]\nhost = 127.0.0.1\n");
is((Tanist::run_cli('check', '-c', "$dir/shown.conf"))[0], 0, 'the settings shown are right');
stop_daemon();
done_testing();
