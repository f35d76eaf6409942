# doc/sites.md under pgbench, on two sites of three hosts with a round trip of 30 ms, and of 200 ms for the moves and the takeover.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
# One command makes three copies across the link, and checks six members.
BEGIN { $ENV{PG_TEST_TIMEOUT_DEFAULT} //= 600 }
use Machines qw(@hosts address append_to_file as_root commands machines power read_file sql status succeeds type wait_until);
use MachineLoad qw(acknowledged missing start_load start_pgbench stop_loads wait_commits);
use POSIX qw(strftime);
use Test::More;

my %site = (main => [@hosts], west => [qw(pg4 pg5 pg6)]);
my @all  = map {@$_} @site{qw(main west)};

sub command
{
    my ($words) = @_;
    return (grep { /tanist \Q$words/ } commands(read_file('doc/sites.md')))[0] // die "the page lacks tanist $words\n";
}

sub cut_link  { return append_to_file('/run/hosts/link-is-cut', '') }
sub mend_link { return unlink '/run/hosts/link-is-cut' }

# Waits until these hosts serve, and the active site could fail over. Returns the primary.
sub wait_active
{
    my ($active, @up) = @_;
    my $is_well = sub {
        my $primary;
        for my $host (@up) {
            my $status = status($host) or return;
            my ($cluster) = @{ $status->{clusters} };
            return if !$cluster->{failover_possible} || !$cluster->{failover_safe} || $cluster->{writer} ne ($primary //= $cluster->{writer});
            return if @up - 1 != grep { $_->{role} eq 'replica' && $_->{state} eq 'ok' && !$_->{repair} } @{ $status->{nodes} };
            return if @up != grep { $_->{state} eq 'following' } @{ $status->{members} };
            return if !grep { $_->{decides} && "@{ $site{$active} }" =~ /$_->{member}/ } @{ $status->{members} };
            return if grep { $_->{site} eq $active ? $_->{etcd} ne 'active' : @up == @all && $_->{etcd} ne 'ready' } @{ $status->{sites} };
        }
        my $quorum = sql($primary, q(SELECT client_addr FROM pg_stat_replication WHERE sync_state = 'quorum' ORDER BY 1));
        return $quorum eq join("\n", map { address($_) } grep { $_ ne $primary } @{ $site{$active} }) && $primary;
    };
    return wait_until("site $active is active and well", $is_well);
}

# Counts the WAL senders of a site whose receiver, a replica or a tanist, is at the other one.
sub streams_from
{
    my ($name) = @_;
    my $own = join ',', map { address($_) } @{ $site{$name} };
    return length join '', map { sql($_, "SELECT string_agg('x', '') FROM pg_stat_replication WHERE client_addr <> ALL ('{$own}')") } @{ $site{$name} };
}

sub is_complete
{
    my ($active, $after) = @_;
    my $primary = wait_active($active, @all);
    wait_until('one stream crosses the link', sub { streams_from('main') + streams_from('west') == 1 });
    pass("after $after, $active has the quorum, and one stream crosses the link");
    return $primary;
}

# ---- The site is added ----

system('far-site', @{ $site{west} }) == 0 or die "there is no link\n";
machines(create => @{ $site{west} });
# This spares a roll.
sql('pg1', 'ALTER SYSTEM SET max_wal_senders = 14');
sql('pg1', 'SET ROLE app; CREATE TABLE written (id bigint PRIMARY KEY)', 'app');
succeeds('pg1', "sudo tanist init @hosts --members --clients 10.0.0.0/24");
my %load = (main => start_load('pg3', rate => 10));
succeeds('pg2', command('host add'));
$load{west} = start_load('pg6', rate => 10);
my $primary = is_complete('main', 'host add');
succeeds('pg4', 'sudo tanist status');
for my $name (sort keys %site) {
    my $host = $site{$name}[0];
    like(as_root($host, 'tanist config dump'), qr/^zones = '?$name\b/m, "$host prefers the replicas of $name");
}

# ---- A failover, and a cut link ----

power(off => $primary);
ok(wait_commits($load{west}), 'the west writes after a failover at the main site');
power(on => $primary);
isnt(is_complete('main', 'the failover'), $primary, 'which has a new primary');

cut_link();
wait_active('main', @hosts);
ok(wait_commits($load{main}), 'the main site works without the link');
mend_link();
is_complete('main', 'the cut');

# ---- A move and back ----

append_to_file('/run/hosts/link-is-long', '');
my @steady = map { start_load($_, rate => 10) } qw(pg1 pg4);
wait_commits(@steady);
for my $to (qw(west main)) {
    wait_until("$to is ready", sub { as_root('pg1', "tanist site move $to --dry-run >&2 && echo yes || true") });
    succeeds('pg1', command('site move') =~ s/west/$to/r);
    $primary = is_complete($to, 'a move');
    wait_commits(@steady);
}
stop_loads(@steady);
unlike(read_file("$_->{dir}/script.log"), qr/error|abort/i, "the clients of $_->{host} have stayed connected") for @steady;
is(missing($primary, acknowledged(@steady, values %load)), 0, 'no acknowledged commit is lost so far');

# ---- The main site loses the link, and then its power ----

# Each commit gets a time by which it was acknowledged.
my %known_at;

sub note_commits
{
    my @ids = acknowledged(values %load);
    $known_at{$_} //= strftime('%F %T', gmtime) for @ids;
    return scalar @ids;
}
sub watch_commits { my ($more) = @_; $more += note_commits(); return wait_until('commits go on', sub { note_commits() >= $more }) }

watch_commits(60);
like((type('pg4', command('site takeover')))[1], qr/site main is not lost/, 'no site takes over from a living one');
watch_commits(40);
cut_link();
sql($primary, 'INSERT INTO written VALUES (-1)', 'app');
watch_commits(10);
machines(off => @hosts);
stop_loads(values %load);
note_commits();

wait_until('the west misses the main site', sub { as_root('pg4', 'tanist site takeover west --dry-run >&2 && echo yes || true') });
my ($kept_until) = succeeds('pg4', command('site takeover')) =~ /those before (.*) UTC/ or die "the takeover names no time\n";
my @later = map { start_load($_, rate => 10) } qw(pg5 pg6);
$primary = wait_active('west', @{ $site{west} });
my @kept = grep { $known_at{$_} lt $kept_until } keys %known_at;
ok(@kept && !missing($primary, @kept), 'the takeover keeps the ' . @kept . ' commits that it has promised');
note(missing($primary, keys %known_at) . ' commits are lost');
sql($primary, 'INSERT INTO written VALUES (-2)', 'app');

power(off => $primary);
ok(wait_commits(grep { $_->{host} ne $primary } @later), 'the west fails over by itself');
power(on => $primary);
isnt(wait_active('west', @{ $site{west} }), $primary, 'and repairs its node');

# ---- The main site returns ----

my $marks = 'SELECT sum(id) FROM written WHERE id < 0';

# Reads through the host's tanist from its first moment on, and notes each answer.
sub start_reader
{
    my ($host) = @_;
    append_to_file("/run/$host.read",   '');
    append_to_file("/run/$host.script", "$marks \\gset\n\\shell echo :sum >>/run/$host.read\n");
    return { process => start_pgbench("/run/$host.script", qw(-R 5), 'postgresql://app:app-secret@' . address($host) . ':6432/app?connect_timeout=2') };
}

unlink '/run/hosts/link-is-long';
my @readers = map { start_reader($_) } @hosts;
push @later, start_load('pg1', rate => 10);
mend_link();
machines(on => @hosts);
for my $host (@hosts) {
    wait_until("$host answers", sub { -s "/run/$host.read" });
}
sql($_, 'ALTER SYSTEM SET log_replication_commands = on') for @{ $site{west} };
sql($_, 'SELECT pg_reload_conf()') for @{ $site{west} };
like(succeeds('pg1', command('site rejoin')), qr/may have commits that the primary lacks/, 'site rejoin says what it discards');
$primary = is_complete('west', 'the return');
is(as_root($primary, 'cat /var/log/postgresql/*.log | grep -c "command: BASE_BACKUP"') + 0, 1, 'one copy has crossed the link');
is(sql($_, $marks, 'app'), -2, "$_ has the new history") for @hosts;
wait_commits(@later);
stop_loads(@later, @readers);
unlike(read_file("/run/$_.read"), qr/^(?!-2$)/m, "the tanist of $_ has served nothing old") for @hosts;
is(missing($primary, acknowledged(@later)), 0, 'none of ' . acknowledged(@later) . ' commits since the takeover is lost');
done_testing();
