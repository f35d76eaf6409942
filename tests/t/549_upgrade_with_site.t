# A major upgrade of a cluster with a standby site, whose clients stay connected, and which can take over afterwards.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
BEGIN { $ENV{PG_TEST_TIMEOUT_DEFAULT} //= 600 }
use MajorUpgrade qw(set_up versions);
use Machines qw(@hosts as_root machines read_file sql status succeeds wait_until);
use MachineLoad qw(acknowledged missing start_load stop_loads wait_commits);
use Test::More;

my @main = @hosts;
my @west = qw(pg4 pg5);

sub west_is_ready
{
    my $status = status('pg4') or return;
    return if @hosts != grep { $_->{state} eq 'ok' && !$_->{repair} } @{ $status->{nodes} };
    return scalar grep { $_->{site} eq 'west' && $_->{can_take_over} && $_->{etcd} eq 'ready' } @{ $status->{sites} };
}

system('far-site', @west) == 0 or die "there is no link\n";
machines(create => @west);
sql('pg1', 'ALTER SYSTEM SET max_wal_senders = 14');
my $old = set_up();
succeeds('pg1', "sudo tanist host add --site west @west");
push @hosts, @west;
wait_until('the west is ready', \&west_is_ready);

my @loads = map { start_load($_, rate => 5) } qw(pg1 pg5);
wait_commits(@loads);
note succeeds('pg1', 'sudo tanist postgres upgrade 18');
is(versions(), "18 18 $old 18 18", 'the first command gives the standby site new copies');
succeeds('pg1', 'sudo tanist postgres upgrade 18');
ok(wait_until('the west is ready again', \&west_is_ready), 'which could take over');
wait_commits(@loads);
stop_loads(@loads);
unlike(read_file("$_->{dir}/script.log"), qr/error|abort/i, "no client of $_->{host} has got an error") for @loads;

for my $host (@west) {
    ok(wait_until('all commits have arrived', sub { !missing($host, acknowledged(@loads)) }), "$host has every commit");
}
machines(off => @main);
wait_until('the west misses the main site', sub { as_root('pg4', 'tanist site takeover west --dry-run >&2 && echo yes || true') });
succeeds('pg4', 'sudo tanist site takeover west');
my $later = start_load('pg5', rate => 5);
ok(wait_commits($later), 'the west takes writes on the new version');
stop_loads($later);
done_testing();
