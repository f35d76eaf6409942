# Three tanists are stopped and started one after the other, again and again (ROUNDS=20), while clients write through all of them with the
# retry that drivers have: who is told 57P01, or finds a host that takes no logins, goes on at the next one. No client has another error to show,
# and every row is there once. Then a new process takes over from each of them, and nobody has to go anywhere.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use POSIX ();
use Test::More;
use Time::HiRes qw(time sleep);

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $rounds    = $ENV{ROUNDS} || 2;
my $n_clients = 9;
my $etcd      = EtcdCluster->new(members => 1);
my $c         = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (client int, n int, PRIMARY KEY (client, n)); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;

my @t = map {
    my $t = Tanist->new(cluster => $c, settings => { coordination => { etcd => $etcd->urls, name => "t$_", patience => '60s' } });
    $t->set('coordination', address => $t->host . ':' . $t->port);
    $t
} 1 .. 3;
$_->start for @t;

# Writes rows 1, 2, ...; its last line says how many, or what a driver could not hide.
sub client
{
    my ($id) = @_;
    pipe(my $r, my $w) or die "pipe: $!\n";
    my $pid = fork() // die "fork: $!\n";
    return [ $pid, $r ] if $pid;
    srand $id;
    my ($stop, $n, $retries, $at, $wire, $shown) = (0, 0, 0, $id, undef, '');
    $SIG{TERM} = sub { $stop = 1 };
    $SIG{INT}  = 'DEFAULT';
    while (!$stop && !$shown) {
        $wire //= eval { $t[ $at++ % @t ]->wire('app', fail_ok => 1) };
        if (!$wire || $wire->{error}) {
            undef $wire;
            sleep 0.01;
            next;
        }
        my ($i, $a) = ($n + 1);
        for my $sql ($i % 2 ? "INSERT INTO t VALUES ($id, $i)" : ('BEGIN', "INSERT INTO t VALUES ($id, $i)", 'COMMIT')) {
            $a = eval { $wire->query($sql, 60) } // { closed => 1 };
            last if $a->{error} || $a->{closed};
            sleep rand 0.04;    # also within a transaction, so that each stop meets open ones
        }
        if (!$a->{error} && !$a->{closed}) {
            $n = $i;
        } elsif (($a->{error}{C} // '') eq '57P01') {
            undef $wire;
            $retries++;
        } else {
            $shown = $a->{error} ? "$a->{error}{C}: $a->{error}{M}" : 'the connection went without a word';
        }
    }
    print $w "$n $retries $shown\n";
    close $w;
    POSIX::_exit(0);
}

# Every client writes one more row. A restart is quicker than a first login on a busy machine, and would meet no session.
sub wait_for_writes
{
    my $last   = sub { return { split /[|\n]/, $c->sql('pg1', 'SELECT client, max(n) FROM t GROUP BY client', 'app') } };
    my $before = $last->();
    return poll_until(sub { my $now = $last->(); $n_clients == grep { $now->{$_} > ($before->{$_} // 0) } keys %$now });
}

# Returns how often clients moved to another tanist meanwhile.
my $rows = 0;

sub while_clients_write
{
    my ($first, $what) = @_;
    my @clients = map { client($first + $_) } 0 .. $n_clients - 1;
    ok(wait_for_writes(), 'all clients write');
    $what->();
    kill 'TERM', $_->[0] for @clients;
    my $retries = 0;
    for my $k (@clients) {
        my ($pid, $r) = @$k;
        my ($n, $again, $shown) = (<$r> // '0 0 it died') =~ /^(\d+) (\d+) (.*)$/;
        waitpid $pid, 0;
        is($shown, '', "a client wrote $n rows");
        $rows += $n;
        $retries += $again;
    }
    note("$rows rows, $retries retries");
    is($c->sql('pg1', 'SELECT count(*) FROM t', 'app'), $rows, 'every row is there');
    return $retries;
}

# All three serve, and one of them decides.
sub all_follow
{
    my ($t) = @_;
    my @members = grep { $_->{state} eq 'following' } $t->console('SHOW MEMBERS');
    return join(' ', sort map { $_->{member} } @members) eq 't1 t2 t3' && 1 == grep { $_->{decides} eq 't' } @members;
}

sub ok_again
{
    my ($t, $what) = @_;
    ok(poll_until(sub { all_follow($t) }) && wait_for_writes(), $what) or diag(explain($t->console('SHOW MEMBERS')));
    return;
}

my $moved = while_clients_write(1, sub {
    for my $round (1 .. $rounds) {
        for my $t (@t) {
            $t->stop;
            $t->start;
            ok_again($t, "round $round: $t->{name} is back");
        }
    }
});
cmp_ok($moved, '>=', $rounds * $n_clients, 'every client moved to another tanist in every round');

$moved = while_clients_write(11, sub {
    for my $round (1 .. $rounds) {
        for my $t (sort { $b->decides <=> $a->decides } @t) {
            my $decided = $t->decides ? ', which decided' : '';
            is($t->ended($t->takeover), 0, "round $round: another process goes on for $t->{name}$decided");
            ok_again($t, 'all follow');
        }
    }
});
is($moved, 0, 'no client had to move');

# Without etcd, and without a member to confirm its journal, a new process would know no primary.
my $idle = $t[0]->wire;
$etcd->kill9('m1');
pop(@t)->stop;
is($t[0]->takeover(fail_ok => 1, topology => 0), 0, 'nobody takes over while etcd is away');
is($idle->value('SELECT 1'), 1, 'the old process has its clients');
is($t[0]->safe_psql('app', 'SELECT 2'), 2, 'and takes new ones');
$etcd->start('m1');
$etcd->wait_ready;
is($idle->query('INSERT INTO t VALUES (0, 0)', 60)->{error}, undef, 'which write when etcd is back');
$_->stop for @t;
done_testing();
