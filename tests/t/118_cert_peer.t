# Logins without a password: client certificates, the peer of a Unix socket, trust, and their user name maps.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
my $me  = getpwuid $>;

sub make_cert
{
    my ($name, $subject, @signer) = @_;
    system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2),
        '-subj', $subject, '-keyout', "$dir/$name.key", '-out', "$dir/$name.crt", @signer);
    chmod 0600, "$dir/$name.key";
}
make_cert('ca', '/CN=ca');
my %subjects = (server => '/CN=localhost', app => '/CN=app', alice => '/O=Example/CN=alice', nameless => '/O=Example');
make_cert($_, $subjects{$_}, '-CA', "$dir/ca.crt", '-CAkey', "$dir/ca.key") for keys %subjects;

sub write_file
{
    my ($file, @lines) = @_;
    open my $out, '>', $file or die "$file: $!\n";
    print $out map { "$_\n" } @lines;
    close $out or die "$file: $!\n";
    chmod 0600, $file;
}

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE ROLE idle NOLOGIN');
my $data = $c->node('pg1')->data_dir;
write_file("$dir/hba",
    'hostssl by_cert all all cert',
    'hostssl by_map all all cert map=people',
    'hostssl by_dn all all cert map=people clientname=DN',
    'hostssl by_ca all all scram-sha-256 clientcert=verify-ca',
    'hostssl by_full all all scram-sha-256 clientcert=verify-full',
    'local by_peer all peer',
    'local by_map all peer map=people',
    'host by_trust,forced,tanist all all trust');
write_file("$dir/ident", 'people alice app', 'people "CN=alice,O=Example" other', "people $me app");
write_file("$dir/users", '"app" "app-secret"', '"other" "other-secret"', '"listed" "listed-secret"');

my $no_ca = PostgreSQL::Test::Cluster::get_free_port();
my %tls = (tls => 'allow', tls_cert_file => "$dir/server.crt", tls_key_file => "$dir/server.key");
my $t = Tanist->new(cluster => $c, settings => {
        tanist            => { unix_socket_dir => $dir },
        'listen main'     => { %tls, tls_ca_file => "$dir/ca.crt" },
        'listen no_ca'    => { %tls, address => '127.0.0.1', port => $no_ca },
        'database *'      => { dbname => 'app' },
        'database forced' => { cluster => 'prod', dbname => 'app', user => 'other' },
        auth              => { auth_hba_file => "$dir/hba", auth_ident_file => "$dir/ident", auth_file => "$dir/users" },
        admin             => { stats_users => '*' },
    });
$t->start;

# Returns the session's role, or the message of the refusal. Options: cert, and those of conninfo.
sub login
{
    my ($database, $user, %o) = @_;
    my $cert = delete $o{cert};
    %o = (%o, sslmode => 'require', sslcert => "$dir/$cert.crt", sslkey => "$dir/$cert.key") if $cert;
    my (undef, $out, $err) = $t->psql($database, 'SELECT current_user', user => $user, password => undef, args => ['-w'], %o);
    return $err =~ /FATAL:\s+(.*)/ ? $1 : "$out$err";
}

subtest 'cert' => sub {
    my $failed = 'certificate authentication failed for user';
    is(login('by_cert', 'app', cert => 'app'),      'app',               'the common name is the user');
    is(login('by_cert', 'other', cert => 'app'),    "$failed \"other\"", 'another user');
    is(login('by_cert', 'app', cert => 'nameless'), "$failed \"app\"",   'no common name');
    is(login('by_cert', 'app', cert => 'absent'), 'connection requires a valid client certificate', 'no certificate');
    like(login('by_cert', 'app', cert => 'app', port => $no_ca), qr/only be checked if a root certificate store/, 'no tls_ca_file');
    is(login('by_map', 'app', cert => 'alice'),   'app',               'a map');
    is(login('by_map', 'other', cert => 'alice'), "$failed \"other\"", 'a user that the map does not give');
    is(login('by_map', 'app', cert => 'app'),     "$failed \"app\"",   'with a map, equal names are not enough');
    is(login('by_dn', 'other', cert => 'alice'),  'other',             'clientname=DN');
    is(login('by_dn', 'app', cert => 'alice'),    "$failed \"app\"",   'then the common name does not count');
};

subtest 'clientcert' => sub {
    my $failed = 'password authentication failed for user "app"';
    my %right = (password => 'app-secret');
    is(login('by_ca', 'app', cert => 'alice', %right), 'app', 'verify-ca takes any name');
    is(login('by_ca', 'app', cert => 'app', password => 'wrong'), $failed, 'the password is needed, too');
    is(login('by_ca', 'app', cert => 'absent', %right), 'connection requires a valid client certificate', 'and so is the certificate');
    is(login('by_full', 'app', cert => 'app', %right),   'app',   'verify-full');
    is(login('by_full', 'app', cert => 'alice', %right), $failed, 'another name');
};

subtest 'peer' => sub {
    $c->sql('pg1', qq(CREATE ROLE "$me" LOGIN)) if $me ne 'postgres';
    write_file("$data/pg_hba.conf", 'local all all trust', qq(host app "$me" 127.0.0.1/32 trust), 'host all all 127.0.0.1/32 scram-sha-256');
    $c->node('pg1')->restart;
    $t->wait_ready;
    is(login('by_peer', $me, host => $dir),    $me,                                          'the same name');
    is(login('by_peer', 'app', host => $dir),  'Peer authentication failed for user "app"',   'another name');
    is(login('by_map', 'app', host => $dir),   'app',                                        'a map');
    is(login('by_map', 'other', host => $dir), 'Peer authentication failed for user "other"', 'a user that the map does not give');
    like(login('by_trust', 'app', host => $dir), qr/^no pg_hba.conf entry for host "\[local\]"/, 'a host line is not for the socket');
};

subtest 'the role must be able to log in' => sub {
    is(login('by_trust', 'app'), 'app', 'trust');
    for my $database (qw(by_trust forced tanist)) {
        is(login($database, 'absent'), 'role "absent" does not exist',           "$database: no such role");
        is(login($database, 'idle'),   'role "idle" is not permitted to log in', "$database: NOLOGIN");
    }
    is(login('forced', 'listed'), 'other', 'for a forced user, auth_file stands for the role');
    $c->sql('pg1', 'CREATE ROLE absent LOGIN');
    is(login('forced', 'absent'), 'other', 'a new role logs in at once');
    $c->sql('pg1', 'ALTER ROLE absent NOLOGIN');
    eventually_ok(sub { login('forced', 'absent') =~ /not permitted to log in/ }, 'until NOLOGIN');
};

SKIP: {
    skip 'PostgreSQL 14 does not show its maps', 1 if $c->version < 15;
    subtest 'the maps of the server' => sub {
        my @own = ('local all postgres trust', 'host all all 127.0.0.1/32 scram-sha-256');
        my $reload = sub { $c->sql('pg1', 'SELECT pg_reload_conf()') };
        write_file("$data/pg_hba.conf", @own, 'local app all peer map=people');
        write_file("$data/pg_ident.conf", "people $me app");
        $reload->();
        $t->set('auth', auth_hba => 'server', auth_hba_file => undef, auth_ident_file => undef)->reload;
        eventually_ok(sub { login('app', 'app', host => $dir) eq 'app' }, 'are applied');

        write_file("$data/pg_hba.conf", @own, 'local all all peer map=people');
        write_file("$data/pg_ident.conf", "people $me other", 'people');
        $reload->();
        eventually_ok(sub { ($t->cli('status'))[1] =~ /line 2 of pg_ident.conf/ }, 'status names an invalid line');
        is(login('app', 'app', host => $dir), 'app', 'the last maps stay');
        like(login('app', 'other', host => $dir), qr/^Peer authentication failed/, 'the valid lines of the new file do not count');

        unlink "$data/pg_ident.conf" or die "$!\n";
        $t->restart;
        is($t->safe_psql('app', 'SELECT 1'), 1, 'without pg_ident.conf, lines without a map work');
        like(login('app', 'app', host => $dir), qr/^Peer authentication failed/, 'and those with one refuse');
        like(($t->cli('status'))[1], qr/pg_ident.conf on the primary cannot be read/, 'status names the file');
    };
}

$t->stop;
done_testing;
