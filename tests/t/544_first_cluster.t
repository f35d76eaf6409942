# doc/first-cluster.md on three hosts with Debian's defaults. Each command is typed on pg1 as it stands on the page. After each half of
# the page, the primary's host loses its power under pgbench. At the end, each host is cut off from the others in turn.
# The runbook's hunt for slow queries is typed on that cluster too.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Machines qw(@hosts address as_root commands could_switch make_primary network plan_in power read_file sql status type wait_until wait_well append_to_file);
use MachineLoad qw(acknowledged missing start_load start_pgbench stop_loads wait_commits);
use File::Temp qw(tempdir);
use List::Util qw(max);
use Test::More;
use Time::HiRes qw(sleep time);

my (undef, %section) = split /^## (.*)\n/m, read_file('doc/first-cluster.md');
my @tanists;

# Types the commands below that heading. `tanist init` must leave a tanist on each of the named hosts.
sub follow
{
    my ($heading, @after_init) = @_;
    my @commands = commands($section{$heading});
    ok(@commands > 0 && @commands <= 10, "$heading: " . @commands . ' commands, of ten at most');
    is_deeply([ grep { /[;|&`]|\$\(/ } @commands ], [], 'no line holds a second command');
    unlike($section{$heading}, qr/^```ini/m, 'no file is edited');
    for my $line (@commands) {
        could_switch($1) if $line =~ /switchover --to (\w+)/;
        my ($code, $screen) = type('pg1', $line);
        is($code, 0, $line) or die "$screen\n";
        if ($line =~ /tanist init/) {
            is(plan_in($screen), plan_in($section{$heading}), 'its plan is the one on the page');
            @tanists = @after_init;
        }
        # A reader is slower than replicas are in coming to a new primary.
        wait_well(@tanists) if $line =~ /tanist (?:init|switchover)/;
    }
    return;
}

# No setting that init writes for one host may keep reads off its replica. With that hint, a read runs on the primary otherwise.
sub replicas_serve
{
    my $primary = wait_well(@tanists);
    for my $host (@tanists) {
        my $psql = "PGPASSWORD=app-secret psql -XAt 'postgresql://app\@" . address($host) . ":6432/app?sslmode=require'";
        for my $replica (grep { $_ ne $primary } @hosts) {
            my $read = "$psql -c 'SELECT /* tanist: node=$replica */ count(*) FROM old' -c 'SHOW tanist.node'";
            ok(wait_until("$replica serves a read", sub { as_root($host, $read) eq "1000\n$replica" }), "$replica serves reads for the tanist of $host");
        }
        unlike(as_root($host, 'psql -XAt -h /var/lib/tanist -p 6432 tanist -c "SHOW FAILED_CHECKS"'), qr/replica_settings/, "the tanist of $host names no setting");
    }
    return;
}

sub cut_power
{
    my ($victim) = @_;
    my @loads = map { start_load($_) } @tanists;
    my @survivors = grep { $_->{host} ne $victim } @loads;
    wait_commits(@loads);
    is(wait_well(@tanists), $victim, "$victim is the primary, under pgbench");

    power(off => $victim);
    ok(wait_commits(@survivors), 'without its power, commits go on');
    my @primaries = grep { $_ ne $victim && sql($_, 'SELECT pg_is_in_recovery()') eq 'f' } @hosts;
    is(scalar @primaries, 1, 'on one new primary');

    power(on => $victim);
    is(wait_well(@tanists), $primaries[0], "with its power, $victim becomes a replica by itself");
    like(as_root($victim, 'cat /proc/$(head -1 /var/lib/postgresql/*/main/postmaster.pid)/cgroup'), qr/postgresql\@/, "in Debian's unit");
    push @loads, start_load($victim) if @loads > @survivors;
    ok(wait_commits($loads[-1]), "the tanist of $loads[-1]{host} serves");
    stop_loads(@loads);

    my @ids = acknowledged(@loads);
    is(missing($primaries[0], @ids), 0, 'none of ' . @ids . ' acknowledged commits is lost') or die "commits are lost\n";
    for my $host (grep { $_ ne $primaries[0] } @hosts) {
        ok(wait_until("$host has all rows", sub { missing($host, @ids) == 0 }), "$host has them, too");
    }
    return;
}

# Starts a writer and a reader with the page's connection string, in which that host comes first. The reader looks for the row that any
# writer has been told of last, which is the last line of the file $newest.
sub start_application
{
    my ($host, $newest) = @_;
    my $dir = tempdir(DIR => '/run');
    my ($list, $rest) = $section{'A tanist on each host'} =~ /^psql 'host=(\S+) ([^']+)'/m or die "the page has no connection string\n";
    my $conninfo = 'host=' . join(',', address($host), grep { $_ ne address($host) } split /,/, $list) . " $rest password=app-secret";
    append_to_file("$dir/$_", '') for qw(acknowledged found missed);
    append_to_file("$dir/write", <<"END");
\\set id random(1, 2000000000)
INSERT INTO written VALUES (:id);
\\shell echo :id >>$dir/acknowledged && echo :id >>$newest
END
    append_to_file("$dir/read", <<"END");
\\setshell id tail -n 1 $newest
SELECT count(*) FROM written WHERE id = :id \\gset
\\if :count = 0
\\shell echo :id at \$(date +%T.%N) for $host >>$dir/missed
\\endif
\\shell echo :count >>$dir/found
END
    return { processes => [ map { start_pgbench("$dir/$_", qw(-R 25), $conninfo) } qw(write read) ], dir => $dir, host => $host };
}

sub found { my (@applications) = @_; return map { read_file("$_->{dir}/found") =~ /^(\d+)\n/mg } @applications }

# Returns a line for each read that has missed its row. A reader that finds the last line of $newest half written looks for a row that
# never existed, so only acknowledged rows count.
sub stale_reads
{
    my (@applications) = @_;
    my %exists = map { $_ => 1 } 0, acknowledged(@applications);
    return grep { $exists{ (split ' ')[0] } } map { read_file("$_->{dir}/missed") =~ /^(.+)\n/mg } @applications;
}

# Watches the files for so long, and returns the longest time in which one of them did not grow.
sub longest_pause
{
    my ($seconds, @files) = @_;
    my ($began, $longest, %size) = (time, 0);
    my %grown_at = map { $_ => $began } @files;
    while (time < $began + $seconds) {
        for my $file (@files) {
            $longest = max($longest, time - $grown_at{$file});
            $grown_at{$file} = time if -s $file > ($size{$file} // 0);
            $size{$file} = -s $file;
        }
        sleep 0.05;
    }
    return $longest;
}

sub cut_network
{
    my ($victim) = @_;
    my $role = wait_well(@hosts) eq $victim ? 'the primary' : 'a replica';
    my $newest = tempdir(DIR => '/run') . '/newest';
    append_to_file($newest, "0\n");
    my @applications = map { start_application($_, $newest) } @hosts;
    wait_until("$_->{host} serves its application", sub { acknowledged($_) >= 10 && found($_) >= 10 }) for @applications;

    network(cut => $victim);
    my $pause = longest_pause(15, map { ("$_->{dir}/acknowledged", "$_->{dir}/found") } @applications);
    cmp_ok($pause, '<', 10, sprintf "$victim is cut off with $role: applications write and read again after %.1f s", $pause);
    network(join => $victim);
    my $primary = wait_well(@hosts);
    isnt($primary, $victim, "$victim serves again, and has a replica");
    $_->signal('KILL') for map { @{ $_->{processes} } } @applications;
    $_->finish for map { @{ $_->{processes} } } @applications;

    is(join("\n", stale_reads(@applications)), '', 'none of ' . found(@applications) . ' reads is stale');
    is(missing($primary, acknowledged(@applications)), 0, 'no acknowledged commit is lost');
    return $primary;
}

# The hosts have the page's packages already, and tanist from this tree.
my @packages = grep { !/\.deb$/ } map { /^sudo apt install (.*)/ ? split ' ', $1 : die "$_ installs no package\n" } commands($section{'What you need'});
ok(as_root('pg1', "dpkg-query --show @packages"), "the packages: @packages");

# A server in use has data, and settings without which a replica would not start.
sql('pg1', 'SET ROLE app; CREATE TABLE written (id bigint PRIMARY KEY); CREATE TABLE old AS SELECT generate_series(1, 1000)', 'app');
as_root('pg1', 'cd /etc/postgresql/*/main; echo "max_connections = 150" >conf.d/own.conf; systemctl restart "postgresql@*"');
is(sql('pg1', 'SHOW listen_addresses'), 'localhost', "pg1 listens as Debian's package left it");

# Types the runbook's hunt on pg1, while a client of pg2 holds a lock and one of pg3 waits for it.
sub hunt_for_a_lock
{
    my ($hunt) = read_file('doc/runbook.md') =~ /^## Queries are slow\n(.*?)^## /ms or die "the runbook has no hunt\n";
    my $psql = sub { "PGPASSWORD=app-secret psql -X 'host=" . address($_[0]) . " port=6432 user=app application_name=$_[1]'" };
    my $listed = sub { my ($pattern) = @_; wait_until("$pattern is listed", sub { as_root('pg1', 'tanist activity') =~ $pattern }) };
    as_root('pg3', $psql->('pg3', 'report') . " -c 'SELECT pg_sleep(2) AS slow_report'");
    as_root('pg2', "setsid -f sh -c \"(echo 'BEGIN; LOCK old;'; sleep 300) | " . $psql->('pg2', 'shop') . '" >/dev/null 2>&1');
    $listed->(qr/idle in transaction/);
    as_root('pg3', 'setsid -f env ' . $psql->('pg3', 'waiter') . " -c 'DELETE FROM old WHERE false' >/tmp/waiter 2>&1");
    $listed->(qr/BLOCKS/);

    my (%said, $holder);
    for my $line (commands($hunt)) {
        my ($code, $screen) = type('pg1', $line =~ s/pg2:576/$holder/r);
        is($code, 0, $line) or diag($screen);
        $said{$line} = $screen;
        ($holder) = $screen =~ /^(pg2:\d+) .*\n.*application shop.*\n  BLOCKS 1,/m if $line eq 'sudo tanist activity';
    }
    like($said{'sudo tanist show statements'}, qr/AS slow_report/, 'the hunt finds the slow statement of another member');
    ok(wait_until('the waiter goes on', sub { as_root('pg3', 'cat /tmp/waiter') eq 'DELETE 0' }), 'and ends the holder of the lock');
    like((type('pg1', 'tanist status'))[1], qr/no (?:access|right) to .* as root/, 'without sudo, status says that access is missing');
    return;
}

follow('A cluster that heals itself', 'pg1');
is(sql($_, 'SELECT count(*) FROM old; SHOW max_connections', 'app'), "1000\n150", "$_ has the data and the settings") for @hosts;
replicas_serve();
cut_power('pg2');

follow('A tanist on each host', @hosts);
replicas_serve();
hunt_for_a_lock();
# The worst case is that the primary and the leader of the tanists end together.
my ($leader) = map { $_->{member} } grep { $_->{decides} } @{ status('pg1')->{members} };
make_primary($leader);
cut_power($leader);

# Two hosts are cut off with the primary, and one with a replica.
my $first = wait_well(@hosts);
sql($first, 'INSERT INTO written VALUES (0)', 'app');
my $second = cut_network($first);
cut_network(grep { $_ ne $first && $_ ne $second } @hosts);
make_primary($second);
cut_network($second);
done_testing();
