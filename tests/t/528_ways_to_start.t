# However tanist is started, another host gets nothing from it that the server, or the program whose file was imported, would not give.
# The shipped files run as they are, but for their nodes and the paths of their secrets.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Silence;
use TanistCluster;
use Tanist;
use TlsWire;
use Http;
use IPC::Run ();
use TestEnv qw($top eventually_ok);
use PostgreSQL::Test::Utils qw(append_to_file slurp_file system_or_bail);
use Test::More;

# A connection to one of these addresses also comes from it.
my ($OFFICE, $STRANGER) = ('192.0.2.9', '198.51.100.7');
system_or_bail(qw(ip address add), "$_/32", qw(dev lo)) for $OFFICE, $STRANGER;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
sub file { my ($name, $text) = @_; append_to_file("$dir/$name", $text); chmod 0600, "$dir/$name"; return "$dir/$name" }
TlsWire::self_signed("$dir/localhost", 'ec');
chmod 0600, "$dir/localhost.key";

my $c = TanistCluster->new(replicas => 0,
    conf => "listen_addresses = '*'\nssl = on\nssl_cert_file = '$dir/localhost.crt'\nssl_key_file = '$dir/localhost.key'");
my $server = $c->node('pg1')->port;
$c->sql('pg1', q(ALTER ROLE postgres PASSWORD 'postgres-secret'));
$c->sql('pg1', 'CREATE TABLE salaries (a int); GRANT ALL ON salaries TO app', 'app');
append_to_file($c->node('pg1')->data_dir . '/pg_hba.conf', "hostssl app app $OFFICE/32 scram-sha-256\nhostssl app other $STRANGER/32 reject\n");
$c->node('pg1')->reload;

# Returns "refused", "clear" or "encrypted".
sub login
{
    my ($port, %o) = @_;
    local $ENV{PGPASSWORD} = delete $o{password} // "$o{user}-secret";
    my $conninfo = join ' ', "port=$port", map { "$_=$o{$_}" } keys %o;
    IPC::Run::run([ qw(psql -XAtw -d), $conninfo, '-c', '\conninfo' ], '>&', \my $said) or return 'refused';
    return $said =~ /^SSL connection \(|^SSL Connection\|true$/m ? 'encrypted' : 'clear';
}

my %welcome = (host => $OFFICE, user => 'app', dbname => 'app', sslmode => 'prefer');
my @attempts = (
    [ 'the application' ],
    [ 'clear text',                  sslmode     => 'disable' ],
    [ 'a wrong password',            password    => 'wrong' ],
    [ 'another database',            dbname      => 'postgres' ],
    [ 'another host',                host        => $STRANGER ],
    [ 'a rejected role',             host        => $STRANGER,    user   => 'other' ],
    [ 'the local superuser',         user        => 'postgres' ],
    [ 'the monitoring role',         user        => 'tanist',     dbname => 'postgres' ],
    [ 'a superuser at the console',  user        => 'postgres',   dbname => 'tanist' ],
    [ 'physical replication',        replication => 'true',       user   => 'replicator' ]);

sub outcomes
{
    my ($port, %same) = @_;
    return { map { my ($name, %o) = @$_; $name => login($port, %welcome, %o, %same) } @attempts };
}

eventually_ok(sub { login($server, %welcome) eq 'encrypted' }, 'the server admits the application');
my $directly = outcomes($server);
is(join(', ', grep { $directly->{$_} ne 'refused' } keys %$directly), 'the application', 'and nobody else');
# The server sees a pooler's own address, and Pgpool-II offers no TLS by default.
my $by_a_pooler = outcomes($server, host => '127.0.0.1', sslmode => 'disable');

# ---- The ways ----

my $passfile = file('pgpass', "*:*:*:tanist:tanist-secret\n");
my %path_of = (
    pgpass   => $passfile,
    password => file('password', "tanist-secret\n"),
    token    => file('token', "the-token-of-this-test\n"),
    'tls.key' => "$dir/localhost.key",
    map { $_ => "$dir/localhost.crt" } qw(tls.crt ca.crt));

sub localized
{
    my ($text) = @_;
    $text =~ s/^\[node .*\n(?:[^\[\n].*\n|\n)*//mg;
    $text =~ s/^node_command = .*\n//m;
    $text =~ s{/(?:etc|secrets)/tanist/(?:\w+/)?([\w.]+)}{$path_of{$1} // $&}ge;
    return "$text\n[node pg1]\nhost = localhost\nport = $server\n";
}

sub shipped { my ($path) = @_; return (conf => localized(slurp_file("$top/$path"))) }

sub manifest
{
    my ($path) = @_;
    my ($text) = slurp_file("$top/$path") =~ /^  tanist\.conf: \|\n(.*?)^---/ms;
    return (conf => localized($text =~ s/^    //mgr));
}

sub imported
{
    my ($program, $text) = @_;
    my (undef, $conf) = Tanist::run_cli('import', $program, file($program, $text));
    return (conf => localized($conf));
}

sub made_by_init
{
    local $ENV{PGPASSWORD} = 'postgres-secret';
    local $ENV{TANIST_TANIST_STATE_DIR} = $dir;
    $c->sql('pg1', 'DROP ROLE tanist');
    mkdir "$dir/etc" or die "$!\n";
    my ($rc, $out, $err) = Tanist::run_cli('init', "postgresql://postgres\@127.0.0.1:$server/postgres", '-c', "$dir/etc/tanist.conf", '--yes');
    $rc == 0 or die "$out$err";
    return (conf => slurp_file("$dir/etc/tanist.conf"), env => {});
}

my @open = map { ('--set', $_) } 'listen.main.address=*', 'http.address=*', 'http.port=8432';
my $url  = "postgresql://tanist\@localhost:$server/postgres";
my $users = file('users.txt', qq("app" "app-secret"\n));

# Each way has a name, the options of its daemon, and what other hosts may get at most. undef: they cannot connect.
my @ways = (
    [ 'a URL',                     sub { conninfo => $url },                                       undef ],
    [ 'a URL, on every address',   sub { conninfo => $url, args => \@open },                       $directly ],
    [ 'the minimal file',          sub { shipped('conf/minimal.conf') },                           $directly ],
    [ 'the package',               sub { shipped('conf/tanist.conf') },                            undef ],
    [ 'the package, opened',       sub { shipped('conf/tanist.conf'), args => \@open },            $directly ],
    [ 'the image',                 sub { shipped('contrib/container/tanist.conf') },               $directly ],
    [ 'compose',                   sub { shipped('contrib/container/compose/tanist.conf') },       $directly ],
    [ 'the manifest',              sub { manifest('contrib/kubernetes/tanist.yaml') },             $directly ],
    [ 'the manifest for CloudNativePG', sub { manifest('contrib/kubernetes/cloudnativepg/tanist.yaml') }, $directly ],
    [ 'the import of HAProxy',
        sub { imported(haproxy => "defaults\n mode tcp\nlisten main\n bind *:6432\n option pgsql-check user check\n server pg1 localhost:$server check\n") },
        $directly ],
    [ 'the import of pgbouncer',
        sub { imported(pgbouncer => "[databases]\napp = host=localhost port=$server\n[pgbouncer]\nlisten_addr = *\nauth_file = $users\n") },
        { map({ $_->[0] => 'refused' } @attempts), map { $_ => 'clear' } 'the application', 'clear text', 'another host' } ],
    [ 'the import of Pgpool-II',
        sub { imported(pgpool => "listen_addresses = '*'\nport = 6432\nbackend_hostname0 = 'localhost'\nbackend_port0 = $server\n") },
        $by_a_pooler ],
    [ 'init', \&made_by_init, $directly ]);

sub check_http
{
    my ($t) = @_;
    my $stranger = Http->new(host => $STRANGER, port => 8432);
    return if $stranger->get('/livez')->{status} == 599;
    $t->psql('app', 'TABLE salaries', %welcome);
    my @tables = map { "/api/v1/$_" } qw(clients servers statements nodes config events history stream);
    is(join(' ', grep { $stranger->get($_)->{status} != 401 } '/cluster', '/api/v1', @tables), '', 'HTTP shows no table');
    is($stranger->post('/api/v1/pause', {})->{status}, 401, 'and takes no command');
    return unlike(join('', map { $stranger->get($_)->{content} } qw(/ /readyz /patroni /metrics)), qr/salaries|secret|\Q$OFFICE\E/,
        'what is open has no statement, password or address');
}

my %rank = (refused => 0, encrypted => 1, clear => 2);
for (@ways) {
    my ($name, $options, $most) = @$_;
    subtest $name => sub {
        my $t = Tanist->new(port => 6432, env => { PGPASSWORD => 'tanist-secret', FAILOVER_MODE => 'manual' }, $options->());
        $t->{env}{TANIST_TANIST_STATE_DIR} = $t->dir;
        $t->start;
        eventually_ok(sub { login(6432, %welcome, $most ? () : (host => '127.0.0.1')) ne 'refused' }, 'the application gets in');
        my $got = outcomes(6432);
        is(join(', ', map { "$_: $got->{$_}" } grep { $rank{ $got->{$_} } > $rank{ $most ? $most->{$_} : 'refused' } } sort keys %$got),
            '', 'no login gets more');
        check_http($t);
        $t->stop(signal => 'INT');
    };
}
done_testing;
