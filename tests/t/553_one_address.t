# The last part of doc/first-cluster.md, and the HAProxy of doc/address.md. An application on node-postgres uses each of the two addresses
# while the hosts fail and restart. Then the commands for hosts, and undo, keep the virtual address right.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Machines qw(@hosts address append_to_file as_root commands machine make_primary network plan_in power read_file sql succeeds type wait_until wait_well);
use MachineLoad qw(missing);
use IPC::Run ();
use JSON::PP qw(decode_json encode_json);
use List::Util qw(max);
use Test::More;
use Time::HiRes qw(time);

my $modules = "$ENV{TANIST_BUILD}/page/node_modules";
my ($haproxy) = grep { -x } map { "$_/haproxy" } split(/:/, $ENV{PATH}), '/usr/sbin';
plan skip_all => 'node-postgres is missing (make deps-page installs it)' if !-d "$modules/pg";
plan skip_all => 'haproxy is not installed (make deps installs it)'      if !$haproxy;

my $virtual = '10.0.0.100';
my ($guide) = read_file('doc/first-cluster.md') =~ /^## One address\n(.*?)^## /ms or die "the page has no such part\n";
my $init    = 'sudo tanist init 10.0.0.11 10.0.0.12 10.0.0.13';

sub holders { my (@on) = @_; return grep { as_root($_, "ip -o address show to $virtual") } @on ? @on : @hosts }
sub holder { my (@on) = @_; return wait_until('one host has the address', sub { my @all = holders(@on); @all == 1 && $all[0] }) }
sub psql_line { return "PGPASSWORD=app-secret psql -XAt 'host=$virtual port=6432 user=app $_[0]'" }

# The balancer connects from 10.0.0.5, so the virtual address must see another one.
system('ip address add 10.0.0.6/24 dev lan') == 0 and system("ip route add $virtual dev lan src 10.0.0.6") == 0 or die "ip has failed\n";
sql('pg1', 'SET ROLE app; CREATE TABLE written (id bigint PRIMARY KEY); CREATE TABLE locked ()', 'app');
succeeds('pg1', "$init --clients 10.0.0.0/24 --members");
wait_well(@hosts);

subtest 'addresses that cannot work' => sub {
    for ([ '10.0.0.6', 'is in use' ], [ '192.0.2.1', 'only within the network' ], [ 'fd00::1', 'IPv4' ]) {
        my ($code, $screen) = type('pg1', "$init --address $_->[0]");
        ok($code != 0 && $screen =~ /$_->[1]/, "$_->[0]: $_->[1]") or diag($screen);
    }
};

subtest 'the guide' => sub {
    for my $line (grep { !/^sudo apt/ } commands($guide)) {
        my $screen = succeeds('pg1', $line);
        next if $line !~ /tanist init/;
        is(plan_in($screen), plan_in($guide), 'its plan is the one on the page');
        like($screen, qr/certificate does not name $virtual/, 'it says what the certificate lacks');
    }
    like(succeeds('pg2', $init), qr/Nothing to do/, 'another member finds the work done');
    succeeds('pg1', 'sudo tanist keys renew --all');
    is(as_root(holder(), psql_line('sslmode=verify-full sslrootcert=/etc/tanist/server.crt') . ' -c "SELECT 1"'), 1, 'a new certificate names the address');
};

as_root('pg1', q(sed -i '/^\[listen main\]/a proxy_protocol_from = 10.0.0.5' /etc/tanist/tanist.conf));
succeeds('pg1', 'sudo tanist config push');
my ($print) = read_file('doc/address.md') =~ /^ +(sudo tanist config haproxy.*)/m;
succeeds('pg1', $print);
append_to_file('/run/haproxy.cfg', as_root('pg1', 'cat ~admin/haproxy.cfg') . "\n");
my @processes = IPC::Run::start([ $haproxy, qw(-db -f /run/haproxy.cfg) ], \undef, '>&', '/run/haproxy.log');

my ($literal) = $guide =~ /new Pool\((\{.*?\})\)/s or die "the page makes no pool\n";
IPC::Run::run([ 'node', '--print', "JSON.stringify($literal)" ], \undef, \my $options) or die "node has failed\n";
my %ways = ('the virtual address' => $virtual, HAProxy => '10.0.0.5');
for my $host (values %ways) {
    local $ENV{DRV_NPM} = $modules;
    append_to_file("/run/$host.log", '');
    my $own = encode_json({ %{ decode_json($options) }, host => $host, password => 'app-secret' });
    push @processes, IPC::Run::start([ 'node', 'tests/drivers/one-address.js', $own, "/run/$host.log" ], \undef);
}

sub requests
{
    my ($way, $since) = @_;
    return grep { $_->{end} >= $since } map { my %r; @r{qw(kind start end result loop)} = split; \%r } read_file("/run/$ways{$way}.log") =~ /^(.+)\n/mg;
}

# Waits until each of the five loops has had requests that began from now on, and succeeded. No earlier request hangs then.
sub wait_served
{
    my $since = time;
    for my $way (keys %ways) {
        for my $loop (0 .. 4) {
            wait_until("$way serves loop $loop", sub { 3 <= grep { $_->{loop} == $loop && $_->{start} > $since && $_->{result} ne 'failed' } requests($way, $since) });
        }
    }
    return;
}

# Runs the code under the load, and judges what the applications have met meanwhile.
sub survives
{
    my ($what, $code, %o) = @_;
    wait_served();
    my $since = time;
    $code->();
    wait_served();
    for my $way (sort keys %ways) {
        my @all    = requests($way, $since);
        my @logins = ($since, map { $_->{end} } grep { $_->{kind} eq 'login' && $_->{result} ne 'failed' } @all);
        my ($gap, $hang) = (max(map { $logins[$_] - $logins[ $_ - 1 ] } 1 .. $#logins), max(map { $_->{end} - $_->{start} } @all));
        cmp_ok($gap,  '<', 5,  sprintf '%s: %s serves again after %.1f s', $what, $way, $gap);
        cmp_ok($hang, '<', 10, sprintf 'and its longest request takes %.1f s', $hang);
        is(scalar(grep { $_->{result} eq 'failed' } @all), 0, 'and none fails') if $o{unnoticed};
    }
    return;
}

# Each host fails with the address, or after it has had it. The first one is also the primary.
make_primary(holder());
my %spared = map { $_ => 1 } @hosts;
while (%spared) {
    my ($victim) = grep { $spared{$_} } holder(), @hosts;
    delete $spared{$victim};
    survives("$victim loses its power", sub { power(off => $victim) });
    my $next = holder(grep { $_ ne $victim } @hosts);
    survives("$victim boots", sub { power(on => $victim); wait_well(@hosts) }, unnoticed => 1);
    is(holder(), $next, 'the address stays where it is');
}

my $cut = holder();
survives("$cut is cut off", sub { network(cut => $cut); wait_until('it gives the address up', sub { !holders($cut) }) });
survives("$cut is back", sub { network(join => $cut); wait_well(@hosts) });
my ($replica) = grep { $_ ne wait_well(@hosts) } @hosts;
survives('a switchover', sub { make_primary($replica); wait_well(@hosts) }, unnoticed => 1);

my $keeper = holder();
survives("tanist restart on $_", sub { succeeds($_, 'sudo tanist restart'); wait_well(@hosts) }) for @hosts;
is(holder(), $keeper, 'the address has stayed during the restarts');

# Returns a psql beside the hosts, in a transaction that has the lock.
sub lock_holder
{
    my %s = (in => "BEGIN; LOCK locked;\n", out => '');
    $s{process} = IPC::Run::start([ 'sh', '-c', psql_line('') ], \$s{in}, '>&', \$s{out}, IPC::Run::timeout(300));
    $s{process}->pump until $s{out} =~ /LOCK TABLE/;
    return \%s;
}

subtest 'a member loses the address' => sub {
    my ($old, $session) = (holder(), lock_holder());
    as_root($old, 'systemctl stop keepalived');
    is(sql(wait_well(@hosts), q(SET lock_timeout = '10s'; BEGIN; LOCK locked; SELECT 'free'), 'app'), 'free', 'the lock of its client is released');
    $session->{process}->kill_kill;
    like(succeeds('pg1', $init), qr/$old: bring keepalived up to date/, 'init starts keepalived again');
};

subtest 'a planned stop, of a process that tanist restart has started' => sub {
    my ($old, $session) = (holder(), lock_holder());
    as_root($old, 'systemctl --no-block stop tanist');
    my $stopping = wait_until('the stop begins', sub { as_root($old, 'journalctl -u tanist') =~ /event=daemon\.leaving/ && time });
    # keepalived gives up after two checks, one second apart.
    wait_until('keepalived has seen the stop', sub { !holders($old) || time > $stopping + 3 });
    $session->{in} = "COMMIT;\n";
    $session->{process}->finish;
    like($session->{out}, qr/^COMMIT$/m, 'a transaction ends normally');
    wait_until('the address leaves', sub { !holders($old) });
    isnt(holder(), $old, 'and the address moves afterwards');
    as_root($old, 'systemctl start tanist');
};

wait_served();
$_->kill_kill for @processes;
my @ids = grep { /^[1-9]/ } map { $_->{result} } map { requests($_, 0) } keys %ways;
is(missing(wait_well(@hosts), @ids), 0, 'none of ' . @ids . ' acknowledged commits is lost');

subtest 'the commands for hosts' => sub {
    my $old = holder();
    machine(create => 'pg4');
    succeeds($old, 'sudo tanist host add 10.0.0.14');
    push @hosts, 'pg4';
    wait_well(@hosts);
    is(holder(), $old, 'a new host leaves the address alone');
    succeeds('pg4', 'sudo tanist host remove ' . address($old));
    @hosts = grep { $_ ne $old } @hosts;
    isnt(holder($old, @hosts), $old, 'a removed host gives it up');
    unlike(as_root($_, 'cat /etc/keepalived/keepalived.conf'), qr/\Q@{[ address($old) ]} /, "$_ no longer listens to that host") for @hosts;
    as_root($_, 'systemctl stop keepalived') for grep { $_ ne 'pg4' } @hosts;
    is(holder(), 'pg4', 'the new host can have the address');
    is(as_root('pg4', psql_line('sslmode=verify-full sslrootcert=/etc/tanist/server.crt') . ' -c "SELECT 1"'), 1, 'and its certificate names it');

    my $lost = shift @hosts;
    power(off => $lost);
    machine(create => 'pg5');
    wait_well(@hosts);
    succeeds('pg4', "sudo tanist host replace $lost 10.0.0.15");
    push @hosts, 'pg5';
    wait_well(@hosts);
    is(holder(), 'pg4', 'a replacement leaves the address alone');
    unlike(as_root($_, 'cat /etc/keepalived/keepalived.conf'), qr/\Q@{[ address($lost) ]} /, "$_ does not listen to the lost host") for @hosts;
    as_root($_, 'systemctl stop keepalived') for grep { $_ ne 'pg5' } @hosts;
    is(holder(), 'pg5', 'the replacement can have the address');

    succeeds('pg4', 'sudo tanist undo');
    is(as_root($_, "ip -o address show to $virtual; find /etc/keepalived /etc/systemd/system/keepalived* -name keepalived.conf -o -name tanist.conf"),
        '', "undo leaves nothing of it on $_") for $old, @hosts;
};
done_testing();
