# upgrade.pl OLD-BINARY, run by check-upgrade: this version takes over from the previous release, alone and in a rolling upgrade of
# three members. Sessions go on, clients under load see no error, and old and new members follow each other's switchovers.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Load;
use TanistCluster;
use Tanist;
use TestEnv qw($binary poll_until);
use PostgreSQL::Test::Utils qw(run_command);
use Test::More;

my ($old, $new) = ($ARGV[0], $binary);
my ($old_version, $new_version) = map { (run_command([ $_, 'version' ]))[0] } $old, $new;
isnt($new_version, $old_version, 'the versions differ');

my $c = TanistCluster->new(replicas => 2, conf => 'wal_log_hints = on');
$c->sql('pg1', 'CREATE TABLE t (n serial); GRANT ALL ON t, t_n_seq TO app', 'app');
Load->prepare($c);
my %settings = (tanist => { stop_timeout => '60s' }, failover => { synchronous => 'quorum', demote => 'sql' });
my $rows = 0;

sub cluster { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0] }
sub version { my ($t) = @_; return ($t->console('SHOW VERSION'))[0]{version} }

sub open_session
{
    my ($t) = @_;
    my $s = $t->wire;
    for my $sql (q{SET my.tenant = 'seven'}, q{SET tanist.consistency = 'global'}, 'PREPARE put AS INSERT INTO t DEFAULT VALUES') {
        die "$sql failed\n" if $s->query($sql)->{error};
    }
    return $s;
}

sub session_works
{
    my ($s, $when) = @_;
    is($s->query('EXECUTE put', 60)->{error}, undef, "$when: the prepared statement writes");
    is($s->value(q{SELECT current_setting('my.tenant') || count(*) FROM t}), 'seven' . ++$rows, "$when: the setting and every row are there");
    return;
}

# Clients write, read and run transactions through each daemon while the code runs. None of them ever connects again.
sub under_load
{
    my ($daemons, $code) = @_;
    my @loads = map { Load->new(tanist => $_, writers => 2, readers => 2, txns => 2, pace => 0.001) } @$daemons;
    $_->wait_acks(10) for @loads;
    $code->();
    my $primary = $c->node(cluster($daemons->[0])->{writer});
    for my $load (@loads) {
        ok($load->wait_acks(10), 'every client of the load goes on');
        my $seen = $load->stop;
        is(Load::describe(map { @$_ } @$seen{qw(errors closed died)}), '', 'none saw an error in ' . @{ $seen->{ok} } . ' requests');
        is(join(', ', $load->missing($seen, $primary)), '', 'every acknowledged row is there');
    }
    return;
}

# The new command line also has to work with an old daemon.
sub switchover
{
    my ($t, $to, $leader) = @_;
    $leader //= $t;
    poll_until(sub { (cluster($leader)->{quorum} // '') =~ /,/ && cluster($leader)->{failover_safe} eq 't' });
    $leader->wait_candidates($to);
    my ($rc, $out, $err) = $t->cli('switchover', '--to', $to, '--yes');
    is($rc, 0, "switchover to $to") or diag($out, $err);
    return;
}

subtest 'alone, as a package is upgraded' => sub {
    my $t = Tanist->new(cluster => $c, settings => \%settings);
    my $installed = $t->dir . '/tanist';
    system('install', $old, $installed) == 0 or die "install: $?\n";
    $t->{program} = $installed;
    $t->start;
    my ($idle, $busy) = map { open_session($t) } 1, 2;
    switchover($t, 'pg2');
    session_works($idle, 'before');
    is(($t->cli('drain', 'pg3'))[0], 0, 'pg3 is drained');
    is($busy->query('BEGIN; EXECUTE put')->{status}, 'T', 'a transaction is open');

    system('install', $new, $installed) == 0 or die "install: $?\n";
    under_load([$t], sub {
        is(($t->cli('restart'))[0], 0, 'tanist restart');
        is($busy->query('COMMIT')->{tags}[0], 'COMMIT', 'the open transaction commits');
        $rows++;
        is($t->wait_exit, 0, 'the old process ends');
    });
    is(version($t), $new_version, 'the new version serves');
    session_works($_, 'after') for $idle, $busy;
    is($idle->value('SHOW tanist.consistency'), 'global', 'the session has its level');
    is(join(' ', map { $_->{node} } grep { $_->{drained} eq 't' } $t->console('SHOW NODES')), 'pg3', 'pg3 is still drained');
    is(($t->cli('undrain', 'pg3'))[0], 0, 'pg3 is back');
    switchover($t, 'pg1');
    session_works($idle, 'after a switchover by the new version');
    is(($t->cli('stop', '--yes'))[0], 0, 'tanist stop');
};

subtest 'one of three members after the other' => sub {
    my $etcd = EtcdCluster->new(members => 1);
    my @t = map { Tanist->new(cluster => $c, settings => { %settings, coordination => { etcd => $etcd->urls, name => "t$_", patience => '60s' } }) } 1 .. 3;
    $_->set('coordination', address => $_->host . ':' . $_->port) for @t;
    $_->{program} = $old for @t;
    $_->start for @t;
    my @sessions = map { open_session($_) } @t;

    # Every member sees three that follow, and one leader; returns the leader.
    my $leader = sub {
        return poll_until(sub {
                for my $t (@t) {
                    my @members = grep { $_->{state} eq 'following' } $t->console('SHOW MEMBERS');
                    return if join(' ', sort map { $_->{member} } @members) ne 't1 t2 t3' || 1 != grep { $_->{decides} eq 't' } @members;
                }
                return (grep { $_->decides } @t)[0];
        });
    };
    my $last = $leader->();
    my ($upgraded, $other) = grep { $_ != $last } @t;
    $upgraded->{program} = $new;
    under_load(\@t, sub { is($upgraded->ended($upgraded->takeover), 0, 'a follower is taken over') });
    is(version($leader->()), $old_version, 'an old member leads');
    switchover($upgraded, 'pg2', $last);
    session_works($_, 'old leader, command from the new member') for @sessions;

    # The old members return as followers only, so that the new one has to lead them.
    for my $t ($other, $last) {
        $t->set('coordination', decide => 'off');
        is($t->ended($t->takeover), 0, 'an old member may not lead any more');
    }
    is(version($leader->()), $new_version, 'the new member leads');
    switchover($other, 'pg3', $upgraded);
    session_works($_, 'new leader, command from an old member') for @sessions;

    for my $t ($other, $last) {
        $t->set('coordination', decide => undef);
        $t->{program} = $new;
        under_load([$t], sub { is($t->ended($t->takeover), 0, 'the next member is taken over') });
        $leader->();
    }
    is(version($_), $new_version, 'the new version serves') for @t;
    session_works($_, 'all are new') for @sessions;
    $_->stop for @t;
};
done_testing();
