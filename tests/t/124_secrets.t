# Where secrets are, and for how long (doc/security.md). The test reads the memory of the daemon that it has started.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Http;
use Wire;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use POSIX ();
use Test::More;

# A secret is searched for by its end, because free() overwrites the start of a block. That end is longer than a register, which
# the kernel may save on a stack.
sub secret { my ($name) = @_; return 'x' x 48 . "-$name-secret" x 10 }
sub tail { my ($secret) = @_; return substr $secret, 48 }

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', "CREATE ROLE $_ LOGIN PASSWORD '" . secret($_) . "'") for qw(plain encrypted scram judged kept);
my $hba = $c->node('pg1')->data_dir . '/pg_hba.conf';
my $rules = slurp_file($hba);
truncate $hba, 0;
append_to_file($hba, "host all kept 127.0.0.1/32 password\n$rules");
$c->node('pg1')->reload;
my $http = Http->new(port => PostgreSQL::Test::Cluster::get_free_port());
my $t = Tanist->new(cluster => $c, settings => { auth => { method => 'password' }, http => { port => $http->{port} }, tanist => { log_connections => 'on' } });
my $dir = PostgreSQL::Test::Utils::tempdir_short();
system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=here), '-keyout', "$dir/key", '-out', "$dir/pem");
append_to_file("$dir/users", '"listed" "' . secret('listed') . qq("\n));
append_to_file("$dir/token", secret('token') . "\n");
chmod 0600, map { "$dir/$_" } qw(key users token);
$t->set('listen main', tls => 'allow', tls_cert_file => "$dir/pem", tls_key_file => "$dir/key");
$t->set(auth => auth_file => "$dir/users")->set(http => token_file => "$dir/token");
$t->set('database forced', cluster => 'prod', user => 'app', password => secret('forced'));
$t->set('cluster prod', monitor => "'user=tanist dbname=postgres password=tanist-secret'");
$t->start;

sub reload { my ($rc, undef, $err) = $t->reload; die $err if $rc }

# The writable mappings that have the secret. Larger ones than these are the shadow memory of a sanitizer.
sub places
{
    my ($secret) = @_;
    my @found;
    open my $memory, '<:raw', '/proc/' . $t->pid . '/mem' or die "memory of the daemon: $!\n";
    for (split /\n/, slurp_file('/proc/' . $t->pid . '/maps')) {
        my ($from, $to) = map { unpack 'Q>', pack 'H16', sprintf '%016s', $_ } /^(\w+)-(\w+) rw/ or next;
        next if $to - $from > 128 << 20;
        sysseek $memory, $from, 0;
        sysread $memory, my $bytes, $to - $from or next;
        push @found, $_ if index($bytes, tail($secret)) >= 0;
    }
    close $memory;
    return @found;
}

sub is_wiped
{
    my ($secret, $name) = @_;
    return eventually_ok(sub { !places($secret) }, $name) || diag(join "\n", places($secret));
}

# A login that has sent its password, but for the byte that ends it.
sub begin_login
{
    my ($user, $password) = @_;
    my $w = Wire->open($t->host, $t->port);
    $w->send_raw(Wire::startup_packet(Wire::PROTOCOL_30, user => $user, database => 'app'));
    $w->read_message;
    $w->send_raw(substr Wire::message('p', Wire::cstr($password)), 0, -1);
    eventually_ok(sub { places($password) }, "$user: the password is in memory while it is received");
    return $w;
}

# ---- Passwords of clients ----

SKIP: {
    skip 'this system does not let a process read the memory of its child', 1 unless eval { places(secret('none')); 1 };
    my $w = begin_login('plain', secret('plain'));
    $w->send_raw("\0");
    ok($w->login, 'a login with a cleartext password');
    is_wiped(secret('plain'), 'the password is gone while the session lasts');
    is($w->value('SELECT 1'), '1', 'the session works');

    $w = begin_login('nobody', secret('wrong'));
    $w->send_raw("\0");
    ok(!$w->login, 'a refused login');
    is_wiped(secret('wrong'), 'leaves no password');

    begin_login('app', secret('left'))->close;
    is_wiped(secret('left'), 'nor does a client that leaves');

    is($t->safe_psql('app', 'SELECT 1', user => 'encrypted', password => secret('encrypted'), sslmode => 'require'), '1', 'a login over TLS');
    is_wiped(secret('encrypted'), 'leaves no password in OpenSSL');

    $t->set(auth => method => 'server', cleartext_passwords => 'allow');
    reload();
    $w = $t->wire('app', user => 'judged', password => secret('judged'));
    is_wiped(secret('judged'), 'a password that a node has judged by SCRAM is gone while the session lasts');
    $w = $t->wire('app', user => 'kept', password => secret('kept'));
    ok(scalar places(secret('kept')), 'a password that the node wants in clear is kept for the pool');
    $w->terminate;
    is_wiped(secret('kept'), 'until its last client has left');
    is($t->wire('app', user => 'kept', password => secret('refused'), fail_ok => 1)->{error}{C}, '28P01', 'a password that the node refuses');
    is_wiped(secret('refused'), 'is not kept');
}

# ---- What tanist shows and writes ----

$t->set(auth => method => 'scram-sha-256');
reload();
is($t->safe_psql('app', 'SELECT 1', user => 'scram', password => secret('scram')), '1', 'a login by SCRAM');
is($t->wire('app', user => 'listed', password => secret('wrong'), fail_ok => 1)->{error}{C}, '28P01', 'a wrong password for a user of auth_file');
my %shown = (
    'the log'     => $t->log_text(0),
    'the console' => join(' ', map { $_ // '' } map { values %$_ } map { $t->console("SHOW $_") } qw(CONFIG DATABASES USERS CLIENTS SERVERS EVENTS)),
    'config dump' => (Tanist::run_cli('config', 'dump', '-c', $t->conf_file))[1],
    'HTTP'        => join(' ', map { $http->get($_, token => secret('token'))->{content} } qw(/metrics /api/v1/config /api/v1/clusters /api/v1/events)),
    'state_dir'   => join(' ', map { slurp_file($_) } grep { -f && !/(?:tanist\.conf|pgpass)$/ } glob $t->dir . '/*'));
for my $where (sort keys %shown) {
    ok(length $shown{$where}, "$where has content");
    unlike($shown{$where}, qr/-secret|SCRAM-SHA-256\$/, "$where has no secret");
}

# ---- Secrets of the configuration ----

SKIP: {
    skip 'this system does not let a process read the memory of its child', 1 unless eval { places(secret('none')); 1 };
    ok(scalar places(secret($_)), "$_: in memory while it is configured") for qw(listed forced token);
    $t->set(auth => auth_file => undef)->set(http => token_file => undef)->drop_section('database forced');
    reload();
    is_wiped(secret($_), "$_: gone after the reload that removes it") for qw(listed forced token);
}

# ---- Core dumps ----

sub core_limits { return slurp_file('/proc/' . $t->pid . '/limits') =~ /^Max core file size +(\w+) +(\w+)/m }
my ($soft, $hard) = core_limits();
is($soft, $hard eq '0' ? 0 : 1, 'the limit forbids a core dump, to a pipe as well');
$t->set(tanist => core_dumps => 'on');
reload();
is((core_limits())[0], $hard, 'core_dumps = on raises it');
$t->set(tanist => core_dumps => undef);
reload();
is($t->stop(signal => 'ABRT', check => 0), POSIX::SIGABRT(), 'by default a crash dumps no core');
done_testing();
