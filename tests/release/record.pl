# record.pl FOLDER [PART...]: what the script `record` runs. tests/t/011_stored_state.t knows the situations that are recorded here.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw(poll_until);
use Snapshot;
use Surface;
use JSON::PP ();
use MIME::Base64 qw(encode_base64 decode_base64);
use PostgreSQL::Test::Utils qw(slurp_file append_to_file);
use Test::More;

my ($out, @parts) = @ARGV;
my %quorum = (failover => { synchronous => 'quorum' }, tanist => { stop_timeout => undef });

sub run
{
    my ($t, @command) = @_;
    my ($rc, undef, $err) = $t->cli(@command);
    is($rc, 0, "tanist @command") or diag($err);
    return;
}

sub wait_safe
{
    my ($t) = @_;
    return poll_until(sub { ($t->console('SHOW CLUSTERS'))[0]{failover_safe} eq 't' });
}

# Quorum mode, pg2 is the primary after a switchover, pg1 is fenced, pg3 is drained, and maintenance is on.
sub after_switchover
{
    my (%settings) = @_;
    my $t = Tanist->new(cluster => TanistCluster->new(replicas => 2, name => 'c' . keys %settings), settings => { %quorum, %settings });
    $t->start;
    wait_safe($t);
    $t->wait_candidates('pg2');
    run($t, qw(switchover --to pg2 --yes));
    $t->wait_candidates('pg3');
    run($t, qw(switchover --to pg3 --yes --at), '2099-01-01 00:00') if Surface::output('help', 'switchover') =~ /--at/;
    run($t, qw(drain pg3));
    run($t, qw(maintenance on));
    return $t;
}

sub write_keys
{
    my ($etcd, $file) = @_;
    my $range = $etcd->ask('m1', '/v3/kv/range', { key => encode_base64('/tanist/', ''), range_end => encode_base64('/tanist0', '') });
    my %keys = map { decode_base64($_->{key}) => decode_base64($_->{value}) } @{ $range->{kvs} };
    return append_to_file("$out/$file", JSON::PP->new->canonical->pretty->encode(\%keys));
}

my %record = (
    surface => sub { append_to_file("$out/surface.txt", join '', map { "$_\n" } Surface::shown(Surface::observe())) },
    steady  => sub {
        my $t = after_switchover();
        $t->stop;
        append_to_file("$out/steady.journal", slurp_file($t->dir . '/prod.journal'));
    },

    # The daemon died in a switchover from pg1 to pg2, at the promotion.
    promoting => sub {
        my $t = Tanist->new(cluster => TanistCluster->new(replicas => 2, name => 'crash'), settings => {%quorum}, args => [qw(--crash-at promote)]);
        $t->start;
        wait_safe($t);
        $t->wait_candidates('pg2');
        $t->cli(qw(switchover --to pg2 --yes));
        ok($t->wait_exit, 'the daemon has died');
        append_to_file("$out/promoting.journal", slurp_file($t->dir . '/prod.journal'));
    },

    # pg2 is down while the primary restarts, so it may have WAL that the primary lacks.
    marked => sub {
        my $c = TanistCluster->new(replicas => 2, name => 'marked');
        my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'manual' } });
        $t->start;
        $c->stop('pg2');
        $c->node('pg1')->restart;
        my $journal = $t->dir . '/prod.journal';
        poll_until(sub { slurp_file($journal) =~ /^marked pg2$/m });
        $t->stop;
        append_to_file("$out/marked.journal", slurp_file($journal));
    },

    # All writes are on hold.
    held => sub {
        my $t = Tanist->new(cluster => TanistCluster->new(replicas => 1, name => 'held'), settings => {%quorum});
        $t->start;
        wait_safe($t);
        run($t, qw(hold on));
        $t->stop;
        append_to_file("$out/held.journal", slurp_file($t->dir . '/prod.journal'));
    },

    # Both nodes were set back to snapshots, and pg1 was adopted. The quorum has replayed new WAL since.
    positions => sub {
        my $etcd = EtcdCluster->new(members => 1);
        my $c    = TanistCluster->new(replicas => 1, name => 'positions');
        my @snapshots = map { Snapshot->new($c, $_) } qw(pg2 pg1);
        my $t = Tanist->new(cluster => $c, settings => { %quorum, coordination => { etcd => $etcd->urls, name => 'old', address => '127.0.0.1:1' } });
        my $commit = sub {
            wait_safe($t);
            $c->sql('pg1', 'CREATE TABLE ledger AS SELECT generate_series(1, 1000)');
            my $end = $c->sql('pg1', q(SELECT pg_current_wal_flush_lsn() - '0/0'));
            poll_until(sub { $etcd->get('/tanist/prod/decider') =~ /^note.minimum \d+ \d+ (\d+)$/m && $1 >= $end });
        };
        $t->start;
        $commit->();
        $c->stop($_) for qw(pg2 pg1);
        $_->restore for @snapshots;
        poll_until(sub { slurp_file($t->dir . '/prod.journal') =~ /^marked pg1$/m && ($t->cli(qw(adopt pg1 --yes)))[0] == 0 });
        $commit->();
        write_keys($etcd, 'positions.json');
        $t->stop;
        append_to_file("$out/positions-$_", slurp_file($t->dir . "/prod.$_")) for qw(journal minimum reused);
    },

    # A failover has lost a commit.
    loss => sub {
        my $c = TanistCluster->new(replicas => 1, name => 'loss');
        my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'manual' } });
        $t->start;
        $c->stop('pg2');
        $c->sql('pg1', 'CREATE TABLE lost (a int)');
        my $end = $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()');
        poll_until(sub { $c->sql('pg1', sprintf q(SELECT '%s'::pg_lsn >= '%s'), ($t->console('SHOW LAG'))[0]{writer_lsn}, $end) eq 't' });
        $c->stop('pg1', 'immediate');
        $c->start('pg2');
        my @failover = qw(failover --accept-data-loss --force);
        poll_until(sub { ($t->console('SHOW CLUSTERS'))[0]{verdict} eq 'down-manual' && ($t->cli(@failover, '--dry-run'))[1] =~ /would promote/ });
        run($t, @failover, '--yes');
        poll_until(sub { -s $t->dir . '/prod.loss' });
        $t->stop;
        append_to_file("$out/failover.loss", slurp_file($t->dir . '/prod.loss'));
    },

    # The keys are read while the member is the leader.
    etcd => sub {
        my $etcd = EtcdCluster->new(members => 1);
        my $t = after_switchover(coordination => { etcd => $etcd->urls, name => 'old', address => '127.0.0.1:1' });
        poll_until(sub { $etcd->get('/tanist/prod/state') =~ /^maintenance 1$/m });
        write_keys($etcd, 'etcd.json');
        $t->stop;
    },

    # The site west, with pg2 and pg3, has taken over from the main site. The etcd of that site has not seen it.
    sites => sub {
        my %etcd = map { $_ => EtcdCluster->new(members => 1) } qw(main west);
        my $c    = TanistCluster->new(replicas => 2, name => 'sites');
        my ($main, $west) = map {
            Tanist->new(cluster => $c, settings => {
                coordination => { etcd => $etcd{main}->urls, name => "old_$_", address => '127.0.0.1:1', $_ eq 'west' ? (zone => $_) : () },
                'site west'  => { etcd => $etcd{west}->urls },
                failover     => { standby_zones => 'west' },
                map { ("node $_" => { zone => 'west' }) } qw(pg2 pg3) })
        } qw(main west);
        $_->start for $main, $west;
        poll_until(sub { $main->decides && grep { $_->{etcd} eq 'ready' && $_->{relay} } $west->console('SHOW SITES') });
        write_keys($etcd{main}, 'sites-main.json');
        $etcd{main}->stop('m1');
        $_->stop(signal => 'INT') for $main, $west;
        $c->stop('pg1', 'immediate');
        $west->start(topology => 0);
        poll_until(sub { ($west->cli(qw(site takeover west --dry-run)))[0] == 0 });
        run($west, qw(site takeover west --yes));
        poll_until(sub { $etcd{west}->get('/tanist/prod/state') =~ /^step 0$/m });
        write_keys($etcd{west}, 'sites-west.json');
        append_to_file("$out/sites-west-$_", slurp_file($west->dir . "/prod.$_")) for qw(journal failsafe);
        $west->stop;
    },
);
for my $part (@parts ? @parts : sort keys %record) {
    $record{$part}->();
    pass("$part is recorded");
}
done_testing();
