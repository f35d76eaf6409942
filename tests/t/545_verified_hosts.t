# The links between hosts: init verifies them, also in a cluster that an earlier init has made, and limits its ssh key. A host then joins a
# cluster that follows doc/tls.md.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Machines qw(@hosts address as_root machine make_primary read_file sql succeeds type wait_until wait_well);
use MachineLoad qw(acknowledged missing start_load stop_loads wait_commits);
use File::Temp qw(tempdir);
use IPC::Run ();
use Test::More;

my $init = 'sudo tanist init 10.0.0.11 10.0.0.12 10.0.0.13 --clients 10.0.0.0/24 --members';
my $keys = tempdir(DIR => '/run');

sub certify
{
    my ($name, @options) = @_;
    IPC::Run::run([ qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj), "/CN=$name",
            '-keyout', "$keys/$name.key", '-out', "$keys/$name.crt", @options ], '>&', \my $said) or die "openssl has failed\n";
    return;
}

# Gives a host a key of its own and a certificate of the company, as PATH.key and PATH.crt.
sub equip
{
    my ($host, $path, $owner) = @_;
    certify($host, '-CA', "$keys/company.crt", '-CAkey', "$keys/company.key", qw(-addext basicConstraints=CA:FALSE -addext), 'subjectAltName=IP:' . address($host));
    as_root($host, "cat >/tmp/file; install -D -o $owner -m 600 /tmp/file $path.$_; rm /tmp/file", read_file("$keys/$host.$_")) for qw(key crt);
    return;
}

sub refusal { my ($line) = @_; my ($code, $screen) = type('pg1', $line); is($code, 4, "$line is refused"); return $screen }
sub ssh_from { my ($host, $to, $line) = @_; return as_root($host, "runuser -u tanist -- ssh -o BatchMode=yes postgres\@$to '$line' >&2 && echo 0 || echo \$?") }
sub private_keys { my ($host) = @_; return as_root($host, q(grep -rhs -A1 'BEGIN.*PRIVATE KEY' /etc/tanist/server.key /etc/postgresql /srv | grep -v '^-')) =~ /^\S+$/mg }

sub verified_ok
{
    my ($file) = @_;
    my $primary = wait_well(@hosts);
    like(as_root($_, 'cat /etc/tanist/tanist.conf'), qr/^monitor = .* sslmode=verify-full sslrootcert=\Q$file\E'$/m, "the tanist of $_ verifies") for @hosts;
    for my $host (grep { $_ ne $primary } @hosts) {
        ok(wait_until("$host verifies", sub { sql($host, 'SELECT conninfo FROM pg_stat_wal_receiver') =~ /sslmode=verify-full/ }), "so does the stream of $host");
    }
    return;
}

certify('company');
equip('pg1', '/srv/tls/server', 'postgres');
as_root('pg1', 'cat >/srv/company.crt', read_file("$keys/company.crt"));
my $use_own = q(printf "ssl_%s_file = '/srv/tls/server.%s'\n" cert crt key key >>/etc/postgresql/15/main/postgresql.conf; systemctl reload 'postgresql@*');
as_root('pg1', $use_own);
sql('pg1', 'SET ROLE app; CREATE TABLE written (id bigint PRIMARY KEY)', 'app');

# ---- init ----

as_root('pg1', 'echo "host all all 0.0.0.0/0 trust" >>/etc/postgresql/15/main/pg_hba.conf');
like(refusal($init), qr/listens only on 'localhost'.*"host all all 0\.0\.0\.0\/0 trust"/, 'it would have opened the server to strangers');
as_root('pg1', q(sed -i '$d' /etc/postgresql/15/main/pg_hba.conf));
like(succeeds('pg1', "$init --dry-run"), qr/the links to pg1 stay unverified/, 'a certificate of an unknown authority stays');
succeeds('pg1', "$init --ca /srv/company.crt");
verified_ok('/etc/tanist/nodes-ca.crt');
is(join(' ', map { sql($_, 'SHOW ssl_cert_file') =~ s{.*/}{}r } @hosts), 'server.crt tanist-server.pem tanist-server.pem', 'only the empty hosts got certificates');

is(ssh_from('pg2', '10.0.0.13', 'true'), 0,  "tanist's key logs in from a member");
is(ssh_from('pg2', '10.0.0.13', 'id'),   77, 'but gets no shell');
IPC::Run::run([ qw(ssh -F none -i /run/hosts/pg1/root/var/lib/tanist/.ssh/id_ed25519 -o IdentitiesOnly=yes -o BatchMode=yes),
        qw(-o UserKnownHostsFile=/run/hosts/known_hosts postgres@10.0.0.13 true) ], \undef, '>&', \my $said);
like($said, qr/Permission denied/, 'and is refused from another machine');

# ---- A cluster as 0.6.0 has left it ----

for my $host (@hosts) {
    as_root($host, q(sed -i 's/ sslmode=verify-full sslrootcert=.*crt//' /etc/tanist/tanist.conf; tanist reload));
}
for my $host (@hosts) {
    as_root($host, <<'END');
sed -i -E "/^primary_conninfo/s/ssl(mode|rootcert)=('')?[^ ']+('')?//g" /var/lib/postgresql/15/main/postgresql.auto.conf
sed -i 's/^ssl.* # tanist init, before: //' /etc/postgresql/15/main/postgresql.conf
sed -i 's/^restrict.* ssh-ed25519/restrict ssh-ed25519/' ~postgres/.ssh/authorized_keys
rm -rf /etc/tanist/nodes-ca.* /etc/postgresql/15/main/tanist-server.pem ~postgres/.tanist
systemctl reload 'postgresql@*'
END
}
wait_well(@hosts);
my @loads = map { start_load($_, rate => 10) } @hosts;
wait_commits(@loads);
like(succeeds('pg1', "$init --ca /srv/company.crt"), qr/pg2, pg3: let the replica verify.*pg1, pg2, pg3: limit tanist's ssh key/s, 'init adds what is missing');
verified_ok('/etc/tanist/nodes-ca.crt');
is(ssh_from('pg2', '10.0.0.11', 'id'), 77, 'the key gets no shell any more');
like(succeeds('pg1', $init), qr/Nothing to do/, 'a second run has nothing to do');
make_primary('pg2');
verified_ok('/etc/tanist/nodes-ca.crt');
ok(wait_commits(@loads), 'commits go on');
stop_loads(@loads);
is(missing('pg2', acknowledged(@loads)), 0, 'and none is lost');

# ---- The operator's own files ----

for my $host (@hosts) {
    equip($host, '/etc/tanist/server', 'tanist');
    as_root($host, 'cat >/etc/tanist/ca.crt', read_file("$keys/company.crt"));
    as_root($host, q(printf '[routing]\nmax_lag = 2s\n' >/etc/tanist/more.conf; install /bin/true /usr/local/bin/page));
    next if $host eq 'pg1';
    equip($host, '/srv/tls/server', 'postgres');
    as_root($host, $use_own);
}
as_root('pg1', q(sed -i s/nodes-ca.crt/ca.crt/ /etc/tanist/tanist.conf; cat >>/etc/tanist/tanist.conf), <<'END');
[server_tls]
mode = verify-full
ca_file = /etc/tanist/ca.crt
[failover]
notify_command = /usr/local/bin/page
include = /etc/tanist/more.conf
END
succeeds('pg1', 'sudo tanist config push');
machine(create => 'pg4');
my $add    = 'sudo tanist host add 10.0.0.14';
my $screen = refusal($add);
like($screen, qr/^tanist: 10\.0\.0\.14 lacks \Q$_\E,/m, "one run demands $_") for qw(/etc/tanist/server.key /etc/tanist/server.crt /usr/local/bin/page);
like($screen, qr/the server on 10\.0\.0\.14 lacks a certificate/, "and the server's certificate");
equip('pg4', '/etc/tanist/server', 'tanist');
equip('pg4', '/srv/tls/server',    'postgres');
as_root('pg4', 'install /bin/true /usr/local/bin/page');
like(succeeds('pg1', $add), qr{pg4: copy files that the configuration names\n +/etc/tanist/ca\.crt\n +/etc/tanist/more\.conf\n}, 'the second brings the rest');
push @hosts, 'pg4';
verified_ok('/etc/tanist/ca.crt');
my %theirs = map { $_ => 1 } map { private_keys($_) } qw(pg1 pg2 pg3);
is_deeply([ map { $theirs{$_} // 0 } private_keys('pg4') ], [ 0, 0 ], 'the new host has only its own two keys');
is(ssh_from('pg4', '10.0.0.11', 'id'), 0, 'its tanist may log in, and run the hook');
done_testing();
