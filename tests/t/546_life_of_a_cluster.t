# doc/hosts.md under pgbench, from a server with a past to a cluster whose hosts come and go, and back to one ordinary server.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Machines qw(@hosts address as_root commands interrupt machine make_primary plan_in power read_file sql status succeeds type wait_until wait_well);
use MachineLoad qw(acknowledged missing start_load stop_loads wait_commits);
use IPC::Run ();
use Test::More;

my (undef, %section) = split /^## (.*)\n/m, read_file('doc/hosts.md');
# On each host its own name means 127.0.1.1.
my ($init, $members) = map { s/10\.0\.0\.1(\d)/pg$1/gr } read_file('doc/first-cluster.md') =~ /^(sudo tanist init .*)/mg;
my (%load, @ended);

sub command { my ($heading) = @_; return (commands($section{$heading}))[0] }
sub has_plan_of { my ($heading, $screen) = @_; return is(plan_in($screen), plan_in($section{$heading}), 'its plan is the one on the page') }

# Lets pgbench run on that port of exactly these hosts.
sub load_on
{
    my ($port, @on) = @_;
    my %wanted = map { ("$_:$port" => delete $load{"$_:$port"} // start_load($_, port => $port, rate => 10)) } @on;
    push @ended, values %load;
    stop_loads(values %load);
    %load = %wanted;
    return wait_commits(values %load);
}

sub logs_in
{
    my ($conninfo, @place) = @_;
    return IPC::Run::run([ @place, qw(psql -Xw -c), 'SELECT 1', $conninfo ], \undef, '>&', \my $ignored);
}

# Returns the logins that get in, of 24 from the application's address and from an office.
sub admitted
{
    my ($host, $port) = @_;
    return join ', ', grep {
        my ($from, $user, $database, $tls) = split m{/};
        logs_in('host=' . address($host) . " port=$port user=$user password=$user-secret dbname=$database sslmode=$tls",
            $from eq 'office' ? qw(ip netns exec office) : ());
    } glob '{application,office}/{app,report,postgres}/{app,postgres}/{disable,require}';
}

sub equip
{
    my ($host) = @_;
    return as_root($host, 'cp -r /usr/lib/locale/{C,de_DE}.utf8; install -d -o postgres /srv/archive; cd /usr/lib/postgresql/*/lib;'
            . 'cp auto_explain.so audit.so; cp fuzzystrmatch.so phonetic.so');
}

sub logs { return join '', map { as_root($_, 'journalctl -q -u tanist -u etcd -u ssh; grep -hvE "checkpoint|restart ?point|DETAIL:  Last" /var/log/postgresql/*.log') } @hosts }

# ---- init ----

system('sh', '-ec', 'ip netns add office; ip link add office up master lan type veth peer eth0 netns office;'
        . 'ip -n office address add 10.0.0.6/24 dev eth0; ip -n office link set eth0 up') == 0 or die "the office has no network\n";
as_root('pg1', read_file('tests/hosts/lived-in'));
my $hba    = as_root('pg1', 'cat /etc/postgresql/*/main/pg_hba.conf');
my $logins = 'application/app/app/require, office/app/app/require, office/report/app/require';
is(admitted('pg1', 5432), $logins, 'the server admits three logins');
load_on(5432, 'pg1');

as_root('pg3', 'ip route add prohibit 10.0.0.12');
my ($code, $screen) = type('pg1', $init);
is($code, 4, 'init refuses hosts that could not run a copy');
for my $lack ('locale de_DE', 'library audit', 'library phonetic', 'folder /srv/archive') {
    is(join(' ', $screen =~ /^tanist: (pg\d) lacks the $lack/mg), 'pg2 pg3', "one run names the $lack");
}
like($screen, qr/^tanist: pg3 gets no answer from port 5432 of 10\.0\.0\.12/m, 'and a closed way between two hosts');
as_root('pg3', 'ip route delete prohibit 10.0.0.12');

equip($_) for qw(pg2 pg3);
like(succeeds('pg1', $init), qr/--clients adds none.*the server's certificate, for pg1\./s, 'init tells of the rules and the certificate');
ok(logs_in('host=pg1 hostaddr=10.0.0.11 port=6432 user=app password=app-secret sslmode=verify-full sslrootcert=/run/hosts/pg1/root/srv/tls/company.crt'),
    "a client that verifies the server's certificate accepts tanist");
load_on(6432, 'pg1');
succeeds('pg1', $members);
is(admitted(@$_), $logins, "@$_ admits the same logins") for [ pg1 => 5432 ], [ pg1 => 6432 ], [ pg2 => 5432 ], [ pg2 => 6432 ];
is(as_root('pg2', 'psql -XAt -c "SELECT 1" postgresql://report:report-secret@127.0.0.1:6432/postgres'), 1, 'a local client gets through too');

# The slowest poller has a period of 10 s.
load_on(6432);
wait_well(@hosts);
my ($logged, $since) = ('', 0);
ok(wait_until('the logs are quiet', sub { my $now = logs(); ($logged, $since) = ($now, time) if $now ne $logged; time > $since + 12 }), 'an idle cluster logs nothing');
load_on(6432, @hosts);

# ---- Settings ----

succeeds('pg2', $_) for commands($section{"PostgreSQL's configuration"});
as_root('pg2', q(printf '[routing]\nmax_lag = soon\n' >>/etc/tanist/tanist.conf));
is((type('pg2', command('Change tanist.conf')))[0], 4, 'a file with an error reaches no member');
as_root('pg2', 'sed -i s/soon/2s/ /etc/tanist/tanist.conf; sed -i "s/^mode = automatic/&\\nquorum_yield = 10s/" /etc/tanist/tanist.conf');
has_plan_of('Change tanist.conf', succeeds('pg2', command('Change tanist.conf')));
like(as_root($_, 'psql -XAt -h /var/lib/tanist -p 6432 tanist -c "SHOW CONFIG"'), qr/quorum_yield\|10s/, "$_ has loaded it") for @hosts;

# ---- Hosts come and go ----

machine(create => 'pg4');
equip('pg4');
my ($follower) = grep { $_ ne 'pg1' } map { $_->{decides} ? () : $_->{member} } @{ status('pg1')->{members} };
succeeds($follower, command('Add a host'));
push @hosts, 'pg4';
load_on(6432, @hosts);
is(wait_well(@hosts), 'pg1', 'a member that does not lead has added a fourth host');

power(off => shift @hosts);
load_on(6432, @hosts);
machine(create => 'pg5');
equip('pg5');
wait_well(@hosts);
has_plan_of('Replace a dead host', interrupt('pg2', command('Replace a dead host'), "add it to etcd's members"));
succeeds('pg3', command('Replace a dead host'));
push @hosts, 'pg5';
load_on(6432, @hosts);

make_primary('pg3');
wait_well(@hosts);
@hosts = grep { $_ ne 'pg3' } @hosts;
has_plan_of('Remove a host', interrupt('pg2', command('Remove a host'), 'stop etcd'));
succeeds('pg2', command('Remove a host'));
load_on(6432, @hosts);
my $victim = wait_well(@hosts);
ok(wait_until('status is content', sub { as_root('pg5', 'tanist status') =~ /survives the loss of any one host/ }), 'the three that remain are complete');
ok(wait_until('two slots are gone', sub { !sql($victim, q(SELECT 1 FROM pg_replication_slots WHERE slot_name ~ 'pg[13]$')) }), 'no slot keeps WAL for the two others');
is(admitted('pg5', 6432), $logins, 'the newest tanist admits the same logins');

power(off => $victim);
load_on(6432, grep { $_ ne $victim } @hosts);
power(on => $victim);
isnt(wait_well(@hosts), $victim, 'they survive the loss of the primary');
is(sql($_, 'SHOW work_mem'), '32MB', "$_ has the setting") for @hosts;
ok(wait_until('no node differs', sub { as_root('pg2', 'tanist status') !~ /differs/ }), 'no node differs');

# ---- Undo ----

make_primary('pg4');
wait_well(@hosts);
load_on(5432, 'pg4');
has_plan_of('Undo', interrupt('pg2', command('Undo'), 'STOP THE REPLICA'));
succeeds('pg2', command('Undo'));
ok(wait_commits(values %load), 'commits wait for no replica');
is(sql('pg4', q(SELECT count(*) FROM pg_roles WHERE rolname = 'tanist'; SELECT count(*) FROM pg_replication_slots)), "0\n0", 'role and slots are gone');
is(as_root($_, 'cat /etc/postgresql/*/main/pg_hba.conf'), $hba, "pg_hba.conf of $_ is as at the start") for @hosts;
my $remains = <<'END';
grep -rl tanist /etc/sudoers.d /etc/needrestart ~postgres/.ssh || true
grep -rls 'PRIVATE KEY' /etc/etcd /etc/tanist ~tanist || true
find /etc/tanist /var/lib/postgresql -name pgpass
grep -sxE 'tanist|etcd' /proc/[0-9]*/comm || true
END
for my $host ('pg3', @hosts) {
    is(as_root($host, $remains), '', "$host has no key, password, rule or daemon");
    ok(as_root($host, 'ls /var/lib/postgresql/*/main/global/pg_control'), 'but its data');
}
power($_ => 'pg4') for qw(off on);
ok(wait_commits(values %load), 'the server starts at boot');
is(admitted('pg4', 5432), $logins, 'and admits the logins of the start');
load_on(5432);
is(missing('pg4', acknowledged(@ended)), 0, 'none of ' . acknowledged(@ended) . ' acknowledged commits is lost');
done_testing();
