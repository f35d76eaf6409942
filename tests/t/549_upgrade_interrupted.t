# `tanist postgres upgrade` and the leader are killed at each step, under load. Then the way back of doc/major-upgrade.md.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use MajorUpgrade qw(set_up versions);
use Machines qw(@hosts as_root commands interrupt power read_file sql succeeds type wait_until wait_well);
use JSON::PP qw(decode_json);
use MachineLoad qw(acknowledged missing start_load stop_loads wait_commits);
use Test::More;

my $old     = set_up();
my @loads   = map { start_load($_, rate => 4) } @hosts;
my $upgrade = 'sudo sh /run/upgrade';
as_root($_, 'cat >/run/upgrade', 'echo $$ >/run/upgrade.pid; exec tanist postgres upgrade 18 "$@"') for @hosts;
# The kills come faster than systemd allows restarts.
as_root($_, 'mkdir -p /etc/systemd/system/tanist.service.d; printf "[Unit]\nStartLimitBurst=99\n" >$_/often.conf; systemctl daemon-reload') for @hosts;

sub leader
{
    my $find = sub {
        my $status = decode_json(as_root('pg3', 'tanist status --format json || true') || '{}');
        return (map { $_->{member} } grep { $_->{decides} && $_->{state} eq 'following' } @{ $status->{members} })[0];
    };
    return wait_until('a member leads', $find);
}

# The kill comes when the step with that title has begun, and that file exists on pg1.
sub kill_at
{
    my ($title, $file) = @_;
    my ($leader, $killed) = (leader(), 0);
    my $watch = sub {
        my ($shown) = @_;
        return '' if $killed || $shown !~ /^\[\d.*\Q$title/m || ($file && !-e "/run/hosts/pg1/root$file");
        $killed = 1;
        as_root('pg3',   'kill -KILL $(</run/upgrade.pid) || true');
        as_root($leader, 'systemctl kill --kill-whom=main --signal=KILL tanist');
        return '';
    };
    # A short step would be over before the test has read its title.
    my $freeze = qq{while read -r line; do case \$line in [[]*"$title"*) kill -STOP \$(cat /run/upgrade.pid) ;; esac; echo "\$line"; done};
    my $line   = $title =~ /adopt|go on|statistics|folders/ ? "sudo sh -c 'sh /run/upgrade --yes | $freeze'" : $upgrade;
    my (undef, $screen) = type('pg3', $line, watch => $watch);
    wait_until("$leader runs again", sub { as_root($leader, 'tanist status 2>/dev/null || true') });
    return ok($killed, "killed at: $title") || die "$screen\n";
}

# During the hold, a tanist that starts cannot read the rules for logins.
sub restart_tanist
{
    my ($host) = @_;
    as_root($host, 'systemctl restart tanist');
    return wait_until("$host refuses logins", sub { as_root($host, 'tanist status --format json || true') =~ /no-rules"/ });
}

sub serves_ok
{
    my ($versions) = @_;
    wait_commits(@loads);
    is(versions(), $versions, "the servers have the versions $versions");
    my @primaries = grep { sql($_, 'SELECT pg_is_in_recovery()') eq 'f' } @hosts;
    is("@primaries", 'pg1', 'there is one primary');
    return is(missing('pg1', acknowledged(@loads)), 0, 'with every commit');
}

# ---- Before the new primary's start ----

like(interrupt('pg3', $upgrade, 'rsync'), qr/The old version serves again/, 'Ctrl-C goes back at once');
serves_ok("$old $old $old");
for (['make a checkpoint'], ['HOLD ALL'], [ 'run pg_upgrade', '/var/lib/postgresql/18/main/postmaster.pid' ], ['rsync']) {
    wait_well(@hosts);
    kill_at($_->[0], $_->[1] // ($_->[0] =~ /checkpoint/ && '/var/lib/postgresql/.tanist-upgrade-5432/leads'));
    restart_tanist('pg2') if $_->[0] eq 'rsync';
    like((type('pg2', $upgrade))[1], qr/The old version serves again/, 'the same command goes back, also on another host');
    serves_ok("$old $old $old");
}

# ---- After it ----

wait_well(@hosts);
my @before = acknowledged(@loads);
kill_at('start the new primary', '/etc/postgresql/18/main/postgresql.conf');
restart_tanist('pg3');
kill_at($_) for 'start the new replica', 'adopt', 'let the writes go on', 'statistics', 'folders';
like(succeeds('pg2', $upgrade), qr/after the new primary's first start/, 'the same command goes on');
serves_ok("18 18 $old");

# ---- The way back ----

stop_loads(pop @loads);
power($_ => 'pg3') for qw(off on);
my ($recipe) = read_file('doc/major-upgrade.md') =~ /^## The way back(.*?)^## /ms;
for my $line (commands($recipe)) {
    my ($command, $places) = split /\s+# on /, $line;
    succeeds($_, $command =~ s/\b15\b/$old/r) for ($places // 'pg3') =~ /pg\d/g;
}
is(wait_well(@hosts), 'pg3', 'the spared replica is the primary');
is(versions(), "$old $old $old", 'of a whole cluster of the old version');
is(missing('pg3', @before), 0, 'with the commits of before the upgrade');
ok(wait_commits(@loads), 'and clients write');
stop_loads(@loads);
done_testing();
