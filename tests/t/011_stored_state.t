# Journals, etcd keys and other state that earlier releases wrote (tests/release/data) open, and nothing of them is lost when this
# version writes them again. No PostgreSQL runs here, so all that the daemon knows comes from the stored state.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Tanist;
use TestEnv qw($top eventually_ok poll_until);
use File::Path qw(make_path);
use JSON::PP ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils qw(slurp_file append_to_file run_command);
use Test::More;

my $data  = "$top/tests/release/data";
my %nodes = map { ("node $_" => { host => '127.0.0.1', port => PostgreSQL::Test::Cluster::get_free_port() }) } qw(pg1 pg2 pg3);

sub daemon
{
    my (%settings) = @_;
    my $t = Tanist->new(settings => { %nodes, 'cluster prod' => { monitor => 'dbname=postgres' }, failover => { synchronous => 'quorum' }, %settings });
    return $t->set('tanist', state_dir => $t->dir, workers => 1)->set('listen main', port => $t->port);
}

sub status { my ($t) = @_; return JSON::PP::decode_json(($t->cli('status', '--format', 'json'))[1]) }

# The lines of a journal that must outlast a restart. Its counters only have to grow.
sub facts { my ($text) = @_; return grep { !/^(?:epoch|version|reign|revision|end|tanist-journal) / } split /\n/, $text }

sub keeps
{
    my ($old, $new) = @_;
    my %new = map { $_ => 1 } facts($new);
    return is_deeply([ grep { !$new{$_} } facts($old) ], [], 'every fact is written again') || diag($new);
}

my @journals = glob "$data/*/*.journal";
cmp_ok(scalar @journals, '>=', 4, 'there are journals of two releases');
for my $file (@journals) {
    subtest substr($file, length "$data/") => sub {
        my $old = slurp_file($file);
        my %old = $old =~ /^(\w+) (.*)$/mg;
        my $t   = daemon();
        append_to_file($t->dir . '/prod.journal', $old);
        $t->start;
        ok($t->find_event('journal.read', 0, epoch => $old{epoch}, writer => $old{writer}), "it names $old{writer} as the primary");
        cmp_ok(status($t)->{clusters}[0]{epoch}, '>=', $old{epoch}, 'the epoch does not go back');
        is(($t->cli('drain', 'pg1'))[0], 0, 'a command changes the state');
        my $new = slurp_file($t->dir . '/prod.journal');
        like($new, qr/^drained pg1$/m, 'the journal was written again');
        keeps($old, $new);
        $t->stop;
    };
}

my @losses = glob "$data/*/*.loss";
cmp_ok(scalar @losses, '>=', 1, 'there is a record of lost commits');
for my $file (@losses) {
    subtest substr($file, length "$data/") => sub {
        my (undef, $from, $to) = split ' ', slurp_file($file);
        my $t = daemon();
        # A loss is reported for a day, so its time becomes three hours ago, in microseconds.
        append_to_file($t->dir . '/prod.loss', slurp_file($file) =~ s/^\d{16}\b/(time - 3 * 3600) . '000000'/er);
        $t->start;
        my $bytes = $to - $from;
        like(poll_until(sub { status($t)->{clusters}[0]{lost_commits} }), qr/lost commits 3 hours ago: .* $bytes bytes/, 'the loss is reported');
        $t->stop;
    };
}

# Returns a new etcd with the keys of the file, and those keys.
sub etcd_with
{
    my ($file) = @_;
    plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();
    my $keys = JSON::PP::decode_json(slurp_file($file));
    my $etcd = EtcdCluster->new(members => 1);
    $etcd->put($_, $keys->{$_}) for sort keys %$keys;
    return ($etcd, $keys);
}

# An etcd with a lower revision than the journal's would count as restored from a backup.
sub reach_revision
{
    my ($etcd, $keys, $journal) = @_;
    $etcd->put('/tanist/prod/state', $keys->{'/tanist/prod/state'}) for 1 .. ($journal =~ /^revision (\d+)$/m)[0];
    return;
}

sub etcd_keeps
{
    my ($t, $etcd, $keys) = @_;
    is(($t->cli('drain', 'pg1'))[0], 0, 'a command changes the state');
    my $new = poll_until(sub { my $state = $etcd->get('/tanist/prod/state'); $state =~ /^drained pg1$/m && $state });
    return keeps(map { s/\A.*?^(?=tanist-journal )//msr } $keys->{'/tanist/prod/state'}, $new);
}

my @dumps = glob "$data/*/etcd.json";
cmp_ok(scalar @dumps, '>=', 1, 'there are etcd keys of a release');
for my $file (@dumps) {
    subtest substr($file, length "$data/") => sub {
        my ($etcd, $keys) = etcd_with($file);
        my $t = daemon(coordination => { etcd => $etcd->urls, name => 'new' });
        $t->start;
        ok($t->wait_for_event('office.taken', 0, term => 2), 'the new member succeeds the old leader, in the next term');
        is(join(' ', sort map { $_->{member} } @{ status($t)->{members} }), 'new old', 'it knows the old member');
        etcd_keeps($t, $etcd, $keys);
        $t->stop;
    };
}

my @positions = map { s/\.json$//r } glob "$data/*/positions.json";
cmp_ok(scalar @positions, '>=', 1, 'there are a minimum LSN and reused positions');
for my $stem (@positions) {
    for my $source ('etcd', 'state_dir') {
        subtest substr($stem, length "$data/") . " in $source" => sub {
            # That cluster had two nodes.
            delete local $nodes{'node pg3'};
            my ($etcd, $keys) = etcd_with("$stem.json");
            my $lease = $keys->{'/tanist/prod/decider'};
            my %old   = $lease =~ /^note\.(minimum|reused) (.*)$/mg;
            my $t     = daemon(coordination => { etcd => $etcd->urls, name => 'new' });
            if ($source eq 'state_dir') {
                $etcd->put('/tanist/prod/decider', $lease =~ s/^note\.(?:minimum|reused) .*\n//mgr);
                append_to_file($t->dir . "/prod.$_", $old{$_} = slurp_file("$stem-$_")) for qw(minimum reused);
                append_to_file($t->dir . '/prod.journal', my $journal = slurp_file("$stem-journal"));
                reach_revision($etcd, $keys, $journal);
            }
            $t->start;
            eventually_ok(sub { $etcd->get('/tanist/prod/decider') =~ /\Adecider new\n.*^note\.$_ \Q$old{$_}\E$/ms }, "the new leader passes on: $_")
              for qw(minimum reused);
            $t->stop;
        };
    }
}

my @takeovers = map { s/-main\.json$//r } glob "$data/*/sites-main.json";
cmp_ok(scalar @takeovers, '>=', 1, 'there is a takeover of a site');
for my $stem (@takeovers) {
    subtest substr($stem, length "$data/") => sub {
        my ($main) = etcd_with("$stem-main.json");
        my ($west, $keys) = etcd_with("$stem-west.json");
        my $t = daemon(
            coordination => { etcd => $main->urls, name => 'old_west', zone => 'west' },
            'site west'  => { etcd => $west->urls },
            failover     => { standby_zones => 'west' },
            map { ($_ => { %{ $nodes{$_} }, zone => 'west' }) } 'node pg2', 'node pg3');
        my $journal = slurp_file("$stem-west-journal");
        append_to_file($t->dir . "/prod.$_", slurp_file("$stem-west-$_")) for qw(journal failsafe);
        reach_revision($west, $keys, $journal);
        $t->start;
        ok($t->find_event('journal.read', 0, writer => $journal =~ /^writer (.*)$/m), 'the journal names the primary of the takeover');
        ok($t->wait_for_event('office.taken', 0), 'the member leads again');
        etcd_keeps($t, $west, $keys);
        keeps($keys->{'/tanist/prod/location'}, poll_until(sub { $main->get('/tanist/prod/location') }));
        $t->stop;
        my $new = slurp_file($t->dir . '/prod.journal');
        keeps($journal, $new);
        cmp_ok(($new =~ /^reign (\d+)$/m)[0], '>=', ($journal =~ /^reign (\d+)$/m)[0], 'the generation does not go back');
    };
}

# The folders of both clusters are moved below the test's own, and have no data.
my @upgrades = glob "$data/*/upgrade-*.json";
cmp_ok(scalar @upgrades, '>=', 2, 'there are stages of a major upgrade');
for my $file (@upgrades) {
    subtest substr($file, length "$data/") => sub {
        my $home  = PostgreSQL::Test::Utils::tempdir();
        my $files = JSON::PP::decode_json(slurp_file($file) =~ s{/(?:etc|var/lib)/postgresql}{$home$&}gr);
        my ($stage, $old) = ($file =~ /upgrade-(\w+)\.json$/, $files->{places} =~ /old_major="(\d+)"/);
        my ($state, $control, $new) = map {"$home/$_"} '.tanist-upgrade-5432', "var/lib/postgresql/$old/main/global/pg_control", 'var/lib/postgresql/18/main';
        make_path($state, $control =~ s{/[^/]*$}{}r, $new);
        append_to_file("$state/$_", $files->{$_}) for keys %$files;
        append_to_file("$control.old", '');
        my $step = sub {
            local @ENV{qw(HOME PG_CLUSTER_CONF_ROOT)} = ($home, "$home/etc/postgresql");
            local @ENV{ map {"TANIST_$_"} qw(ACTION CONF_FILE OWNER PORT TEXT) } = ('upgrade', "$home/tanist.conf", 'tanist', 5432, "step $_[0]\nversion 18");
            return { (run_command(["$top/contrib/hooks/setup"]))[0] =~ /^tanist: (\w+)=(.*)$/mg };
        };
        my $forward = $stage eq 'switched';
        is(join(' ', @{ $step->('look') }{qw(stage leads cluster old_major major)}), "$stage yes main $old " . ($forward ? 18 : $old), 'the stage is known');
        like($step->('forget')->{error} // '', $forward ? qr/the new version has started/ : qr/^$/, 'the way back is open only before the new primary has started');
        is(join(' ', grep { -e } $state, $new, $control), $forward ? "$state $new" : $control, 'only the right cluster can start');
    };
}
done_testing();
