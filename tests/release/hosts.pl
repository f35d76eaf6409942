# hosts.pl OLD-TREE, run by check-upgrade: init of the previous release makes a cluster. The upgrade removes quorum_yield from its files,
# and `tanist keys renew` brings verified links.
# Then the host on which it ran dies for good and is replaced, and an undo leaves the server's rules as they were.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Machines qw(@hosts as_root machine power sql succeeds wait_well);
use MachineKeys qw(copy_keys opened_by);
use MachineLoad qw(acknowledged errors_of missing start_load stop_loads wait_commits);
use Test::More;

my $hba = as_root('pg1', 'cat /etc/postgresql/*/main/pg_hba.conf');
sql('pg1', 'SET ROLE app; CREATE TABLE written (id bigint PRIMARY KEY)', 'app');
machine(install => $_, $ARGV[0]) for @hosts;
succeeds('pg1', "sudo tanist init @hosts --clients 10.0.0.0/24 --members");
for my $host (reverse @hosts) {
    machine(install => $host);
    succeeds($host, 'sudo tanist restart');
    wait_well(@hosts);
}
succeeds('pg1', 'sudo tanist check --live');

my @loads = map { start_load($_, rate => 20) } qw(pg2 pg3);
wait_commits(@loads);
as_root('pg1', 'sed -i /^quorum_yield/d /etc/tanist/tanist.conf');
succeeds('pg1', 'sudo tanist config push');
unlike(as_root($_, 'cat /etc/tanist/tanist.conf'), qr/^quorum_yield/m, "$_ has the new file") for @hosts;
wait_well(@hosts);
my $old = copy_keys('pg1');
like(opened_by($old), qr/pg2:etcd pg2:peer pg2:password pg2:ssh/, "a copy of a host's keys opens the others");
like(succeeds('pg3', 'sudo tanist keys renew'), qr/open nothing.*lacks a part of what init sets up/s, 'the renewal has a second plan');
is(opened_by($old), '', 'the copy opens nothing');
for my $host (@hosts) {
    like(as_root($host, 'cat /etc/tanist/tanist.conf'), qr/^monitor = .*sslmode=verify-full/m, "the tanist of $host verifies the servers");
    like(as_root($host, 'cat ~postgres/.ssh/authorized_keys'), qr/\Arestrict,from=.*,command=.* tanist\z/, 'its ssh key is limited');
}
is(errors_of($_), '', "no client of $_->{host} has had an error") for @loads;
like(succeeds('pg2', "sudo tanist init @hosts --members"), qr/Nothing to do/, 'init accepts what the previous release has made');
wait_well(@hosts);
wait_commits(@loads);
power(off => shift @hosts);
machine(create => 'pg4');
wait_well(@hosts);
succeeds('pg2', 'sudo tanist host replace pg1 pg4');
push @hosts, 'pg4';
my $environment = q(tr '\0' '\n' </proc/$(systemctl show -p MainPID --value etcd)/environ);
like(as_root($_, $environment), qr/^ETCD_PRE_VOTE=true$/m, "the etcd of $_ runs with pre-vote") for @hosts;
succeeds('pg4', 'sudo tanist postgres set work_mem 32MB');
succeeds('pg3', 'sudo tanist config push');
my $primary = wait_well(@hosts);
wait_commits(@loads);

succeeds('pg3', 'sudo tanist undo');
stop_loads(@loads);
is(missing($primary, acknowledged(@loads)), 0, 'none of ' . acknowledged(@loads) . ' acknowledged commits is lost');
is(as_root($primary, 'cat /etc/postgresql/*/main/pg_hba.conf'), $hba, 'pg_hba.conf is as at the start');
done_testing();
