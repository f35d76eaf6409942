# `tanist keys renew` on three hosts under pgbench: once as on its page, and once with a kill within each step. Then a host is replaced,
# another one loses its power, and init is undone.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use MachineKeys qw(copy_keys opened_by);
use MachineLoad qw(acknowledged errors_of missing start_load stop_loads wait_commits);
use Machines qw(@hosts as_root commands machine plan_in power read_file sql succeeds type wait_until wait_well);
use Test::More;

my $page = read_file('doc/keys.md');
my ($renew) = commands($page);

sub file_of { my ($host, $path) = @_; return read_file("/run/hosts/$host/root$path") }

sql('pg1', q(SET ROLE app; CREATE TABLE written (id bigint PRIMARY KEY); RESET ROLE; ALTER SYSTEM SET log_statement = 'ddl'; SELECT pg_reload_conf()), 'app');
succeeds('pg1', 'sudo tanist init 10.0.0.11 10.0.0.12 10.0.0.13 --clients 10.0.0.0/24 --members --yes');
wait_well(@hosts);
my @loads = (start_load('pg1', rate => 5), start_load('pg2', rate => 5), start_load('pg3', rate => 2, options => ['--connect']));
wait_commits(@loads);

my $everything = join ' ', map { ("$_:etcd", "$_:peer", "$_:password", "$_:ssh", "$_:trust") } @hosts;
my @old = copy_keys('pg2');
is(opened_by($old[0]), "$everything token", "a copy of a host's keys opens everything");
my $certificate = file_of('pg2', '/etc/tanist/server.crt');

is(plan_in(succeeds('pg2', $renew)), plan_in($page), 'the plan is the one on the page');
is(opened_by($old[0]), '', 'now the copy opens nothing');
is(file_of('pg2', '/etc/tanist/server.crt'), $certificate, 'the certificate for clients stays');

# ---- Kills ----

# Each kill comes when the step has changed this file of pg1, and so before it has reached the other hosts.
my @changed = (undef, '/etc/etcd/tanist/ca.crt', '/etc/etcd/tanist/member.pem', '/etc/tanist/pgpass', '/etc/tanist/etcd-ca.crt');
for my $step (1 .. @changed) {
    my ($host, $file) = ($hosts[ $step % @hosts ], $changed[ $step - 1 ]);
    my $before = $file && file_of('pg1', $file);
    my $group  = as_root($host, ': >/root/said; SUDO_USER=admin setsid tanist keys renew --yes >>/root/said 2>&1 & echo $!');
    wait_until("step $step is under way", sub {
        my $said = file_of($host, '/root/said');
        die "$said\n" if $said =~ /^tanist: /m;
        return if $said !~ /^\[$step\//m;
        return 1 if !$file;
        my $now = file_of('pg1', $file);
        return $step < @changed ? $now ne $before : $now !~ /BEGIN.*BEGIN/s;
    });
    as_root($host, "kill -KILL -- -$group");
    unlike(file_of($host, '/root/said'), qr/^Checking the result/m, "$host: the command is killed in step $step");
    ok(wait_commits(@loads) && wait_well(@hosts), 'the cluster is well');
    push @old, copy_keys('pg1');
}
like(succeeds('pg3', "$renew --all"), qr/THOSE THAT VERIFY THE OLD ONE/, 'another host completes the work, and renews the certificate for clients');
is(opened_by($old[$_]), '', "the keys of the time after kill $_ open nothing") for 1 .. $#old;
push @old, copy_keys('pg2');
is(opened_by($old[-1]), "$everything token", 'but the new ones do');
isnt(file_of('pg2', '/etc/tanist/server.crt'), $certificate, 'clients see a new certificate');
is(as_root($_, 'grep -c " tanist$" ~postgres/.ssh/authorized_keys; grep -c . /etc/tanist/pgpass; find /etc/tanist -name ".renewal*"'),
    "1\n1", "$_ has one ssh key, one password, and no key of an interrupted run") for @hosts;

wait_commits(@loads);
is(errors_of($_), '', "no client of $_->{host} has had an error") for @loads;
my $logs = join '', map { as_root($_, 'journalctl -q; cat /var/log/postgresql/*.log') } @hosts;
like($logs, qr/ALTER ROLE tanist PASSWORD 'SCRAM-SHA-256\$/, 'the server has logged the change of the role');
is(join(' ', grep { index($logs, $_) >= 0 } map { read_file("$_/pgpass") =~ /:(\w+)$/mg } @old), '', 'no log has a password');
is(wait_well(@hosts), 'pg1', 'there was no failover');

# ---- The commands for hosts ----

stop_loads($loads[0]);
power(off => shift @hosts);
machine(create => 'pg4');
wait_well(@hosts);
my ($code, $screen) = type('pg2', $renew);
is($code, 4, 'a lost host prevents a renewal');
like($screen, qr/If pg1 is lost, first run tanist host replace/, 'the message says what to do');
like(succeeds('pg2', 'sudo tanist host replace pg1 10.0.0.14'), qr/add it to etcd's members.*Left for you.*tanist keys renew/s,
    "host replace knows init's etcd, and recommends a renewal");
push @hosts, 'pg4';

my $victim = wait_well(@hosts);
power(off => $victim);
wait_commits(grep { $_->{host} ne $victim } @loads[ 1, 2 ]);
power(on => $victim);
my $primary = wait_well(@hosts);
isnt($primary, $victim, 'after a failover, the old primary is a replica');

succeeds('pg4', 'sudo tanist undo');
stop_loads(@loads[ 1, 2 ]);
is(as_root($_, <<'END'), '', "undo leaves no key, password or daemon on $_") for @hosts;
grep -rl tanist ~postgres/.ssh || true
grep -rls 'PRIVATE KEY' /etc/etcd /etc/tanist ~tanist || true
find /etc/tanist /var/lib/postgresql -name pgpass
grep -sxE 'tanist|etcd' /proc/[0-9]*/comm || true
END
is(missing($primary, acknowledged(@loads)), 0, 'none of ' . acknowledged(@loads) . ' acknowledged commits is lost');
done_testing();
