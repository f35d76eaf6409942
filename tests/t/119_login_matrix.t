# Logins get PostgreSQL's own verdict and SQLSTATE. Each login is made directly, then through tanist with auth_hba = server, and then with
# the same text as auth_hba_file. EXPLAIN LOGIN must name the line that PostgreSQL names in its log.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Login;
use Slapd;
use List::Util qw(pairs);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $ldap = Slapd->new(map { $_ => "$_-ldap" } qw(dir dir_nologin dir_expired dir_unknown)) or plan skip_all => $Slapd::missing;
my $dir = PostgreSQL::Test::Utils::tempdir_short();
my $os_user = getpwuid $>;
my $ipv6 = Login::has_ipv6();
Login::certificates($dir, (map { $_ => "/CN=$_" } qw(alice guest guest_nologin guest_unknown tanist)),
    stranger => '/CN=guest', mail => '/CN=guest@example.com', unit => '/OU=sales');
my $c = TanistCluster->new(replicas => 0, conf => <<"END");
listen_addresses = '127.0.0.1@{[ $ipv6 ? ', ::1' : '' ]}'
ssl = on
ssl_cert_file = '$dir/server.crt'
ssl_key_file = '$dir/server.key'
ssl_ca_file = '$dir/ca.crt'
log_connections = on
END
my $pg = $c->node('pg1');
plan skip_all => 'pg_ident_file_mappings exists since PostgreSQL 15' if $c->version < 15;

# A role's password is its name and "-secret". Guests have none; the passwords of dir* are in LDAP.
my %roles = (
    (map { $_ => 'LOGIN' } qw(alice carol near)),
    bob     => 'LOGIN NOINHERIT',
    chief   => 'LOGIN SUPERUSER',
    expired => q(LOGIN VALID UNTIL '2001-01-01'),
    nologin => 'NOLOGIN',
    dir     => 'LOGIN');
$c->sql('pg1', join('', map { "CREATE ROLE $_ $roles{$_} PASSWORD '$_-secret';" } sort keys %roles) . <<'END');
CREATE ROLE nopassword LOGIN; CREATE ROLE dir_nologin; CREATE ROLE dir_expired LOGIN VALID UNTIL '2001-01-01';
CREATE ROLE guest LOGIN; CREATE ROLE guest_nologin; CREATE ROLE guest_expired LOGIN VALID UNTIL '2001-01-01';
CREATE ROLE "Two, Words" LOGIN PASSWORD 'Two, Words-secret';
CREATE ROLE staff ROLE alice; CREATE ROLE team IN ROLE staff ROLE bob;
SET password_encryption = md5; CREATE ROLE old LOGIN PASSWORD 'old-secret';
CREATE DATABASE alice; CREATE DATABASE staff; REVOKE CONNECT ON DATABASE staff FROM PUBLIC; GRANT CONNECT ON DATABASE staff TO staff;
END

# ---- The rules, each with its logins ----

my (@rules, @logins);

# Adds lines of pg_hba.conf.
sub rules { my @lines = @_; push @rules, @lines; return }

# Adds a login for each combination of the values; a list stands for each of its values.
sub logins
{
    my @options = @_;
    my @all = ({ database => 'app', password => 'right' });
    for my $pair (pairs @options) {
        my ($name, $values) = @$pair;
        @all = map { my $login = $_; map { +{ %$login, $name => $_ } } ref $values ? @$values : $values } @all;
    }
    push @logins, grep { $ipv6 || $_->{from} ne '::1' } @all;
    return;
}

my @guests = qw(guest guest_nologin guest_expired guest_unknown);
my @directory = qw(dir dir_nologin dir_expired dir_unknown dir_absent);

rules('host all near samehost scram-sha-256', 'host all near samenet password');
logins(from => [qw(127.0.0.1 127.0.0.2 127.9.9.9 ::1)], user => 'near', password => [qw(right wrong)]);

# tanist itself connects from 127.0.0.1, with the three lines of doc/authentication.md.
rules('host all ' . join(',', @directory) . ' 127.0.0.1/32 ' . $ldap->hba_method, 'hostssl all ' . join(',', @guests) . ' 127.0.0.1/32 cert map=tanist');
my $own_rule = @rules;
rules('host all,replication all 127.0.0.1/32 md5', "host all all $Login::proxy/32 trust");

# Methods.
rules('host all all 127.0.1.1/32 scram-sha-256', 'host all all 127.0.1.2/32 md5', 'host all all 127.0.1.3/32 password');
logins(from => [qw(127.0.1.1 127.0.1.2 127.0.1.3)], user => [qw(alice old expired nologin nopassword unknown)], password => [qw(wrong right)]);
logins(from => [qw(127.0.1.1 127.0.1.2 127.0.1.3)], user => [qw(alice old)], password => [qw(right wrong empty)], tls => 1);
logins(from => '127.0.1.1', user => 'carol', database => [qw(absent staff template0)], password => [qw(right wrong)]);
rules('host all all 127.0.1.4/32 trust', 'host all all 127.0.1.5/32 reject');
logins(from => [qw(127.0.1.4 127.0.1.5 127.0.1.6)], user => \@guests, tls => [ 0, 1 ]);
rules('hostssl all all 127.0.1.7/32 ' . $ldap->hba_method);
logins(from => '127.0.1.7', user => \@directory, password => [qw(ldap wrong)], tls => 1);
logins(from => '127.0.1.7', user => 'dir', password => [qw(right empty ldap)], tls => [ 1, 0 ]);

# Record types.
rules('hostssl all alice 127.0.2.1/32 scram-sha-256', 'hostnossl all bob 127.0.2.1/32 scram-sha-256',
    'hostnogssenc all carol 127.0.2.1/32 scram-sha-256', 'hostssl all all 127.0.2.2/32 password', 'host all all 127.0.2.2/32 reject');
logins(from => [qw(127.0.2.1 127.0.2.2)], user => [qw(alice bob carol)], tls => [ 0, 1 ]);

# Networks: the first line that matches decides.
rules('host all all 127.0.3.5/32 reject', 'host all all 127.0.3.4/30 password', 'host all all 127.0.3.0 255.255.255.128 scram-sha-256',
    'host all all 127.0.3.201/29 password', 'host all alice ::1/128 password', 'host all bob ::/0 scram-sha-256');
logins(from => [ map { "127.0.3.$_" } 3, 4, 5, 7, 8, 127, 128, 199, 200, 207, 208 ], user => 'alice');
logins(from => [qw(::1 127.0.3.128)], user => [qw(alice bob carol)]);

# The address in a PROXY header counts, and not the proxy's own, which is trusted.
logins(from => [qw(127.0.1.1 127.0.1.5 127.0.1.6 127.0.3.4 ::1)], user => 'alice', proxy => [ 1, 2 ]);
logins(from => [qw(127.0.1.1 127.0.2.1)], user => 'alice', proxy => 2, password => [qw(right wrong)], tls => 1);

# Names.
rules('host app,alice alice,carol 127.0.4.1/32 scram-sha-256', 'host all +staff 127.0.4.2/32 scram-sha-256',
    'host sameuser all 127.0.4.3/32 scram-sha-256', 'host samerole all 127.0.4.4/32 scram-sha-256',
    'host all +team,+absent 127.0.4.5/32 reject', 'host all all 127.0.4.5/32 scram-sha-256');
logins(from => [qw(127.0.4.1 127.0.4.3 127.0.4.4)], user => [qw(alice bob carol)], database => [qw(app alice staff)]);
logins(from => [qw(127.0.4.2 127.0.4.5)], user => [qw(alice bob carol chief unknown)]);
logins(from => '127.0.4.4', user => 'chief', database => 'staff');
rules('host all "Two, Words" 127.0.4.6/32 scram-sha-256', 'host all @names 127.0.4.7/32 scram-sha-256');
logins(from => [qw(127.0.4.6 127.0.4.7)], user => [ 'alice', 'Two, Words' ]);

# The view pg_hba_file_rules shows neither quotes nor the option clientname. Only auth_hba_file honours the quotes.
rules('host all "all","+staff" 127.0.4.8/32 scram-sha-256', 'host "sameuser" all 127.0.4.8/32 scram-sha-256',
    'hostssl all all 127.0.4.9/32 cert map=certs clientname=DN');
logins(from => '127.0.4.8', user => 'alice', database => 'alice', needs_file => 1);
logins(from => '127.0.4.9', user => 'guest', tls => 1, cert => [qw(guest mail unit)]);

# Before 16, a name that begins with a slash is no regular expression.
if ($c->version >= 16) {
    rules('host "/^a.*e$" "/^(alice|bob)$" 127.0.4.10/32 scram-sha-256', 'host app /aro 127.0.4.10/32 password');
    logins(from => '127.0.4.10', user => [qw(alice bob carol)], database => [qw(app alice)]);
}

# Replication: "all" does not cover physical replication, and logical replication goes by its database.
rules('host replication all 127.0.5.1/32 scram-sha-256', 'host app all 127.0.5.2/32 scram-sha-256');
logins(from => [qw(127.0.5.1 127.0.5.2 127.0.1.1)], user => 'replicator', replication => [qw(true database false)]);
logins(from => '127.0.5.1', user => [qw(replicator alice)], replication => 'true', password => [qw(wrong right)]);

# Client certificates.
rules('hostssl all all 127.0.6.1/32 cert', 'hostssl all all 127.0.6.2/32 cert map=certs',
    'hostssl all all 127.0.6.4/32 scram-sha-256 clientcert=verify-ca', 'hostssl all all 127.0.6.5/32 scram-sha-256 clientcert=verify-full',
    'hostssl all all 127.0.6.6/32 trust clientcert=verify-full');
logins(from => [ map { "127.0.6.$_" } 1, 2, 6 ], user => 'guest', tls => 1, cert => [ undef, qw(guest alice mail unit stranger) ]);
logins(from => '127.0.6.1', user => $_, tls => 1, cert => $_) for qw(guest_nologin guest_unknown);
logins(from => '127.0.6.2', user => 'guest_expired', tls => 1, cert => [qw(alice mail)]);
logins(from => [qw(127.0.6.4 127.0.6.5)], user => 'alice', tls => 1, cert => [ undef, qw(alice guest) ], password => [qw(right wrong)]);
logins(from => [qw(127.0.1.1 127.0.1.4)], user => 'guest', tls => 1, cert => [qw(alice stranger)]);
logins(from => '127.0.6.1', user => 'guest', tls => [ 0, 1 ], cert => 'guest', proxy => 1);

# The Unix socket. Database postgres stays open for the test itself.
rules('local postgres postgres trust', 'local app ' . join(',', @guests) . ' peer map=system', 'local alice all peer', 'local all bob reject',
    'local app all scram-sha-256');
logins(from => 'local', user => \@guests, database => [qw(app alice)]);
logins(from => 'local', user => [qw(alice bob expired)], password => [qw(right wrong)]);
logins(from => 'local', user => 'alice', database => 'staff');
logins(from => 'local', user => $os_user, database => 'alice');
splice @rules, $own_rule++, 0, qq(host alice "$os_user" 127.0.0.1/32 trust);
$c->sql('pg1', qq(CREATE ROLE "$os_user" LOGIN)) if $os_user ne 'postgres';

my $data = $pg->data_dir;
append_to_file("$data/names", "carol, alice\n");
append_to_file("$data/pg_ident.conf", join('', map { "tanist tanist $_\n" } @guests) . <<"END");
certs /^(.*)\@example\\.com\$ \\1
certs alice guest_expired
certs OU=sales guest
system "$os_user" guest
system /^$os_user\$ guest_nologin
system "$os_user" guest_unknown
other "$os_user" guest_expired
END

sub load_rules
{
    my $loaded = $c->sql('pg1', 'SELECT pg_conf_load_time()');
    unlink "$data/pg_hba.conf";
    append_to_file("$data/pg_hba.conf", join '', map { "$_\n" } @rules);
    $pg->reload;
    $c->poll_sql('pg1', "SELECT pg_conf_load_time() > '$loaded'");
    return is($c->sql('pg1', 'SELECT line_number, error FROM pg_hba_file_rules WHERE error IS NOT NULL'), '', 'PostgreSQL takes the rules');
}

# ---- One login ----

sub describe { my ($l) = @_; return join ' ', map { $l->{$_} ? "$_=$l->{$_}" : () } qw(from proxy tls cert user database replication password) }

sub password
{
    my ($l) = @_;
    return { right => "$l->{user}-secret", ldap => "$l->{user}-ldap", wrong => 'wrong', empty => '' }->{ $l->{password} };
}

# Returns the SQLSTATE, or for a success what the client was asked for and who it then is.
sub verdict
{
    my ($l, %port) = @_;
    my $w = Login::attempt(%$l, password => password($l), cert => $l->{cert} && "$dir/$l->{cert}", %port);
    note(describe($l), ": $w->{error}{M}") if $w->{error};
    return $w->{error}{C} if $w->{error};
    my ($asked) = grep { defined } @{ { 3 => 'password', 5 => 'md5', 10 => 'SCRAM' } }{ keys %{ $w->{auth} } };
    my $who = $w->value(($l->{replication} // '') eq 'true' ? 'SHOW session_authorization' : 'SELECT current_user');
    $w->terminate;
    return 'ok: asked for ' . ($asked // 'nothing') . ", is $who";
}

load_rules();
for my $l (@logins) {
    my $mark = -s $pg->logfile;
    $l->{direct} = verdict($l, port => $pg->port, socket_dir => $pg->host, proxy => 0);
    my $log = slurp_file($pg->logfile, $mark);
    ($l->{line}) = $log =~ /(?:Connection matched .*?pg_hba\.conf"? line |authenticated: .*pg_hba\.conf:)(\d+)/;
    $l->{line} = 'none' if $log =~ /no pg_hba\.conf entry/;
}
cmp_ok(scalar @logins, '>=', 200, 'there are enough logins');
my %least = ('ok: asked for nothing' => 10, 'ok: asked for SCRAM' => 30, 'ok: asked for md5' => 2, 'ok: asked for password' => 15,
    '28P01' => 30, '28000' => 80, '3D000' => 1, '42501' => 2, '55000' => 1, TLS => 4);
for my $kind (sort keys %least) {
    cmp_ok(scalar(grep { index($_->{direct}, $kind) == 0 } @logins), '>=', $least{$kind}, "PostgreSQL often says: $kind");
}

# ---- Through tanist ----

my %tls = (tls => 'allow', tls_cert_file => "$dir/server.crt", tls_key_file => "$dir/server.key", tls_ca_file => "$dir/ca.crt");
my $t = Tanist->new(cluster => $c, settings => { tanist => { unix_socket_dir => $dir }, 'listen main' => { %tls, proxy_protocol_from => $Login::proxy },
        server_tls => { cert_file => "$dir/tanist.crt", key_file => "$dir/tanist.key" }, auth => { auth_failure_delay => 'off' } });
my $port6 = PostgreSQL::Test::Cluster::get_free_port();
$t->set('listen six', address => '::1', port => $port6) if $ipv6;

sub through_tanist
{
    my ($l) = @_;
    return verdict($l, port => $l->{from} eq '::1' && !$l->{proxy} ? $port6 : $t->port, socket_dir => $dir);
}

sub same_verdicts
{
    my ($name, @some) = @_;
    my @differ = map { my $got = through_tanist($_); $got eq $_->{direct} ? () : describe($_) . ": $got, but directly $_->{direct}" } @some;
    return is(scalar @differ, 0, "$name: " . @some . " logins get PostgreSQL's verdict") || diag(join "\n", @differ);
}

sub same_lines
{
    my ($name, @some) = @_;
    my $console = Wire->connect(host => $t->dir, port => $t->port, user => $os_user, database => 'tanist');
    my @named = grep { $_->{line} } @some;
    my @differ;
    for my $l (@named) {
        my $r = $console->query(sprintf q(EXPLAIN LOGIN (USER '%s', DATABASE '%s', ADDRESS '%s'%s%s)), @$l{qw(user database)},
            $l->{from} =~ s/local/unix/r, $l->{tls} ? ', TLS' : '', ($l->{replication} // '') eq 'true' ? ', REPLICATION' : '');
        my %row = map { $_->[0] => $_->[1] // 'none' } @{ $r->{rows} };
        my $got = $r->{error} ? $r->{error}{M} : "$row{file}:$row{line}" =~ s{.*/}{}r;
        my $expected = $l->{line} eq 'none' ? 'none:none' : "pg_hba.conf:$l->{line}";
        push @differ, describe($l) . ": $got, but directly $expected" if $got ne $expected;
    }
    $console->terminate;
    cmp_ok(scalar @named, '>=', 150, "$name: PostgreSQL's log names the line of most logins");
    return is(scalar @differ, 0, "$name: EXPLAIN LOGIN names the same line") || diag(join "\n", @differ);
}

# psql chooses the mechanism itself, with channel binding where it is offered, and with sslmode=prefer it tries a second time without TLS.
sub same_for_psql
{
    my ($name) = @_;
    for my $o (
        [ 0, user => 'near', sslmode => 'verify-full', channel_binding => 'require' ],
        [ 0, user => 'near', sslmode => 'disable' ],
        [ 2, user => 'near', sslmode => 'prefer', password => 'wrong' ],
        [ 0, user => 'dir', sslmode => 'require', password => 'dir-ldap' ],
        [ 2, user => 'dir', sslmode => 'require' ],
        [ 0, user => 'guest', local => 1 ],
        [ 2, user => 'guest_expired', local => 1 ])
    {
        my ($rc, %o) = @$o;
        my $local = delete $o{local};
        my @said = map { join ' ', ($t->psql('app', 'SELECT current_user', %o, sslrootcert => "$dir/ca.crt", %$_))[ 0, 1 ] }
            { port => $pg->port, $local ? (host => $pg->host) : () }, { $local ? (host => $dir) : () };
        is_deeply(\@said, [ ("$rc " . ($rc ? '' : $o{user})) x 2 ], "$name: psql with @$o[ 1 .. $#$o ]");
    }
    return;
}

$t->set('auth', auth_hba => 'server');
$t->start;
my @in_view = grep { !$_->{needs_file} } @logins;
same_verdicts('auth_hba = server', @in_view);
same_lines('auth_hba = server', @in_view);
same_for_psql('auth_hba = server');

system_or_bail('cp', "$data/pg_hba.conf", "$data/pg_ident.conf", "$data/names", $dir);
$t->set('auth', auth_hba => undef, auth_hba_file => "$dir/pg_hba.conf", auth_ident_file => "$dir/pg_ident.conf");
$t->restart;
same_verdicts('auth_hba_file', @logins);
same_lines('auth_hba_file', @logins);

# Where the node trusts tanist's address, it catches none of tanist's mistakes.
$t->stop;
$rules[$own_rule] =~ s/md5$/trust/ or die "tanist's own rule has moved\n";
load_rules();
$t->set('auth', auth_hba => 'server', auth_hba_file => undef, auth_ident_file => undef);
$t->start;
same_verdicts('a node that trusts tanist', grep { $_->{from} =~ /^127\.0\.1\.[123]$/ && !$_->{tls} } @logins);

$t->stop;
done_testing();
