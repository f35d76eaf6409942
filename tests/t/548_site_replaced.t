# The main site is lost for good. After the takeover, the command of doc/hosts.md gives it new hosts, and the primary moves back there.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
BEGIN { $ENV{PG_TEST_TIMEOUT_DEFAULT} //= 600 }
use Machines qw(@hosts as_root machines read_file sql status succeeds wait_until);
use MachineLoad qw(acknowledged missing start_load stop_loads wait_commits);
use Test::More;

sub when_possible
{
    my ($command) = @_;
    wait_until("$command is possible", sub { as_root('pg4', "$command --dry-run >&2 && echo yes || true") });
    return succeeds('pg4', "sudo $command");
}

machines(create => qw(pg4 pg5));
sql('pg1', 'ALTER SYSTEM SET max_wal_senders = 14');
sql('pg1', 'SET ROLE app; CREATE TABLE written (id bigint PRIMARY KEY)', 'app');
succeeds('pg1', 'sudo tanist init pg1 pg2 --witness pg3 --clients 10.0.0.0/24');
succeeds('pg1', 'sudo tanist host add --site west pg4 pg5');
wait_until('the west is ready', sub { scalar grep { $_->{site} eq 'west' && $_->{can_take_over} } @{ (status('pg4') // {})->{sites} // [] } });
machines(off => @hosts);
when_possible('tanist site takeover west');
my @loads = start_load('pg5', rate => 5);

machines(create => qw(pg7 pg8 pg9));
succeeds('pg4', read_file('doc/hosts.md') =~ /^(sudo tanist host replace --site .*)/m);
push @loads, start_load('pg9', rate => 5);
ok(wait_commits(@loads), 'clients write at both sites');

when_possible('tanist site move main');
my ($primary) = grep { sql($_, 'SELECT pg_is_in_recovery()') eq 'f' } qw(pg7 pg8);
ok($primary && wait_commits(@loads), 'a new host is the primary');
stop_loads(@loads);
is(missing($primary, acknowledged(@loads)), 0, 'none of ' . acknowledged(@loads) . ' acknowledged commits is lost');
done_testing();
