# Two servers and a witness survive the loss of each of the three hosts. Then two hosts come back empty at their old addresses.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Machines qw(@hosts as_root machine power read_file sql succeeds type wait_until wait_well);
use MachineLoad qw(acknowledged missing start_load stop_loads wait_commits);
use Test::More;

my @tanists = @hosts;
my $witness = pop @hosts;
as_root($witness, 'pg_dropcluster --stop "$(ls /usr/lib/postgresql)" main; rm -r /usr/lib/postgresql; userdel postgres');
sql('pg1', 'SET ROLE app; CREATE TABLE written (id bigint PRIMARY KEY)', 'app');
succeeds('pg1', read_file('doc/hosts.md') =~ /^(sudo tanist init .*--witness.*)/m);
my @loads = map { start_load($_, rate => 20) } @tanists;

sub lose
{
    my ($victim) = @_;
    my $role = wait_well(@tanists) eq $victim ? 'primary' : $victim eq $witness ? 'witness' : 'replica';
    wait_until('status is content', sub { as_root($victim, 'tanist status') =~ /survives the loss of any one host/ });
    power(off => $victim);
    return ok(wait_commits(grep { $_->{host} ne $victim } @loads), "commits go on without the $role");
}

lose('pg2');
power(on => 'pg2');

lose('pg1');
machine(create => 'pg1');
succeeds($witness, 'sudo tanist host replace pg1');

lose($witness);
machine(create => $witness);
succeeds('pg1', 'sudo tanist host replace 10.0.0.13');

lose('pg2');
power(on => 'pg2');
is(wait_well(@tanists), 'pg1', 'the two new hosts have done a failover');
like((type('pg1', 'sudo tanist host remove pg2'))[1], qr/no replica would be left/, 'the last replica is not removed');
like(succeeds($witness, 'sudo tanist host remove 10.0.0.13'), qr/Add a host or a witness/, 'a member removes its own host, with a warning');
is(wait_well(@hosts), 'pg1', 'the others have a leader');

stop_loads(@loads);
is(missing('pg1', acknowledged(@loads)), 0, 'none of ' . acknowledged(@loads) . ' acknowledged commits is lost');
done_testing();
