# major.pl OLD-TREE, run by check-upgrade: the previous release begins a major upgrade of PostgreSQL and is killed. This one takes that
# back before the new primary's first start, and finishes it afterwards.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use MajorUpgrade qw(set_up versions);
use Machines qw(@hosts as_root machine sql succeeds type wait_well);
use MachineLoad qw(acknowledged missing start_load stop_loads wait_commits);
use Test::More;

my $upgrade = 'sudo tanist postgres upgrade 18';

sub kill_old_command
{
    my ($title, $stage) = @_;
    machine(install => $_, $ARGV[0]) for @hosts;
    as_root('pg3', 'cat >/run/upgrade', <<"END");
sh -c 'echo \$\$ >/run/upgrade.pid; exec tanist postgres upgrade 18 --yes' |
    while read -r line; do case \$line in [[]*"$title"*) kill -KILL \$(cat /run/upgrade.pid) ;; esac; echo "\$line"; done
END
    type('pg3', 'sudo sh /run/upgrade');
    is(as_root('pg1', 'cat ~postgres/.tanist-upgrade-5432/stage'), $stage, "the previous release has left the primary $stage");
    machine(install => $_) for @hosts;
    return;
}

machine(install => $_, $ARGV[0]) for @hosts;
my $old = set_up();
sql('pg1', q(CREATE EXTENSION amcheck; CREATE SUBSCRIPTION prices CONNECTION '' PUBLICATION prices WITH (connect = false)), 'app');
my @loads = map { start_load($_, rate => 4) } @hosts;
wait_commits(@loads);

kill_old_command('rsync', 'converted');
like((type('pg2', $upgrade))[1], qr/The old version serves again/, 'this release goes back');
is(wait_well(@hosts), 'pg1', 'to the same primary');
is(versions(), "$old $old $old", 'and the old version');
wait_commits(@loads);

kill_old_command('start the new replica', 'switched');
like(succeeds('pg2', $upgrade), qr/after the new primary's first start.*DO NOT ENABLE the subscription prices/s, 'this release goes on, and warns of a subscription without tables');
succeeds($_, 'sudo tanist restart') for @hosts;
succeeds('pg2', $upgrade);
is(wait_well(@hosts), 'pg1', 'the cluster is well');
is(versions(), '18 18 18', 'with the new version');
wait_commits(@loads);
stop_loads(@loads);
is(missing('pg1', acknowledged(@loads)), 0, 'and every commit');
is(as_root($_, 'runuser -u postgres -- /usr/lib/postgresql/18/bin/pg_amcheck --heapallindexed app'), '', "$_ passes pg_amcheck") for @hosts;
done_testing();
