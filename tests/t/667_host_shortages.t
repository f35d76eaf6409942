# A log that nobody reads, a full state_dir and a lack of descriptors stop neither clients nor a failover.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Fcntl qw(O_NONBLOCK O_RDWR);
use HTTP::Tiny;
use POSIX qw(mkfifo);
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(append_to_file);
use Test::More;
use Wire;

my $INSERT = 'INSERT INTO t VALUES (1)';

sub new_cluster
{
    my ($name) = @_;
    my $c = TanistCluster->new(replicas => 2, name => $name);
    $c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
    return $c;
}

sub cluster_row { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0] }
sub wait_protected { my ($t) = @_; return poll_until(sub { cluster_row($t)->{failover_safe} eq 't' && cluster_row($t)->{failover_possible} eq 't' }) }

sub fails_over
{
    my ($c, $w, $why) = @_;
    my ($primary, @replicas) = $c->names;
    local $Test::Builder::Level = $Test::Builder::Level + 1;
    $c->kill9($primary);
    eventually_ok(sub { grep { $c->sql($_, 'SELECT pg_is_in_recovery()') eq 'f' } @replicas }, $why);
    return eventually_ok(sub { !$w->query($INSERT)->{error} }, 'a connected client writes again');
}

subtest 'a log that nobody reads' => sub {
    my $c = new_cluster('log');
    my $t = Tanist->new(cluster => $c, settings => { tanist => { log_routes => 'on' }, failover => { pre_promote_command => q('echo promoting') } });
    my $pipe = $t->dir . '/pipe';
    mkfifo($pipe, 0600) or die "$pipe: $!\n";
    sysopen my $reader, $pipe, O_RDWR | O_NONBLOCK or die "$pipe: $!\n";
    my $read = sub { while (sysread $reader, my $text, 65536) { append_to_file($t->{log}, $text) } };
    $t->{run} = [ 'sh', '-c', 'exec "$@" 2>"$0"', $pipe ];
    $t->start(wait => 0);
    poll_until(sub { $read->(); $t->find_event('daemon.ready') });
    wait_protected($t);
    my $w = $t->wire;
    my @errors;
    for (1 .. 100) {
        $w->send_message('Q', Wire::cstr('SELECT 1')) for 1 .. 100;
        push @errors, map { $w->result->{error} // () } 1 .. 100;
    }
    is_deeply(\@errors, [], 'requests are answered, although each is logged');
    fails_over($c, $w, 'a failover happens, although its command prints');
    eventually_ok(sub { $read->(); $t->log_text(0) =~ /event=log.dropped msg="[1-9]\d* lines/ }, 'the log then says how many lines it lacks');
    $t->stop;
    $read->();
    ok($t->find_event('daemon.stopping'), 'the last lines are written before the exit');
};

sub full_disk
{
    my ($etcd) = @_;
    plan skip_all => 'this user may not make namespaces' if system('unshare -Urm true 2>/dev/null') != 0;
    my $c = new_cluster($etcd ? 'member' : 'disk');
    my $t = Tanist->new(cluster => $c, settings => $etcd ? { coordination => { etcd => $etcd->urls } } : {});
    my $state = $t->dir . '/state';
    mkdir $state or die "$state: $!\n";
    $t->set(tanist => state_dir => $state);
    $t->{run} = [ qw(unshare -Urm sh -c), 'mount -t tmpfs -o size=256k,mode=700 small "$0" && exec "$@"', $state ];
    # The control socket is on that disk, where the command line cannot see it.
    $t->start(topology => 0);
    wait_protected($t);
    my $inside = '/proc/' . $t->pid . "/root$state";
    isnt(system("dd if=/dev/zero of=$inside/other bs=1k count=512 2>/dev/null"), 0, 'the disk is full');
    fails_over($c, $t->wire, 'a failover happens');
    is($t->find_event('journal.failed'), undef, 'no write of the journal has failed');
    $t->stop(signal => 'INT');
    return;
}

subtest 'a full state_dir'   => \&full_disk;
subtest 'the same with etcd' => \&full_disk, EtcdCluster->new(members => 1);

subtest 'a journal that cannot be written' => sub {
    my $c = new_cluster('broken');
    my $t = Tanist->new(cluster => $c);
    $t->start;
    wait_protected($t);
    my $w     = $t->wire;
    my $spare = $t->dir . '/prod.journal.new';
    poll_until(sub { unlink $spare; mkdir $spare });
    $c->kill9('pg1');
    $t->wait_for_event('failover.aborted');
    like(($t->cli('status'))[1], qr/check journal fails since .*\n  error: \Q$spare\E: .*\n  effect: no failover starts/, 'status names it');
    $t->wait_for_event('decide.verdict', 0, verdict => 'down-too-soon');
    cmp_ok(scalar(() = $t->events('failover.aborted')), '<', 10, 'the attempts have pauses');
    rmdir $spare or die "$spare: $!\n";
    is($w->query($INSERT)->{error}, undef, 'then the failover happens without a command');
    is_deeply([ grep { $_->{check} eq 'journal' } $t->console('SHOW FAILED_CHECKS') ], [], 'and status has forgotten it');
    $t->stop(signal => 'INT');
};

subtest 'few descriptors' => sub {
    plan skip_all => 'valgrind has its own limit of open files' if $ENV{TANIST_WRAPPER};
    my $c = new_cluster('files');
    my $t = Tanist->new(cluster => $c, run => [qw(prlimit --nofile=200 --)], settings => { 'pool *' => { pool_size => 80, query_wait_timeout => '10min' } });
    my $http = PostgreSQL::Test::Cluster::get_free_port();
    $t->set(http => port => $http);
    $t->start;
    wait_protected($t);
    my (@clients, $w);
    push @clients, $w until ($w = $t->wire('app', fail_ok => 1))->{error} || @clients > 200;
    is($w->{error}{C}, '53300', 'clients take what they may');
    my @busy = @clients[ 1 .. 60 ];
    $_->send_message('Q', Wire::cstr("$INSERT RETURNING pg_sleep(0.3)")) for @busy;
    my $most = 0;
    is_deeply([ map { $most = $t->fds if $t->fds > $most; $_->result->{error} // () } @busy ], [], 'they share the connections that the pools can open');
    cmp_ok($most, '<=', 180, 'which leave a reserve');
    my @idle = map { Wire->open('127.0.0.1', $http) } 1 .. 100;
    is(HTTP::Tiny->new->get("http://127.0.0.1:$http/livez")->{status}, 200, 'a health check passes a crowd of idle HTTP clients');
    fails_over($c, $clients[0], 'a failover happens');
    unlike($t->log_text(0), qr/too many open files/i, 'nothing has lacked a descriptor');
    $t->stop(signal => 'INT');
};

done_testing;
