# The file of `tanist config haproxy`: clients keep their addresses and their idle sessions, a planned stop cuts no transaction, and
# neither a lost member nor a lost balancer leaves anything hanging.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Silence;
use EtcdCluster;
use IPC::Run ();
use Members;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Wire;

my ($haproxy) = grep { -x } map { "$_/haproxy" } split(/:/, $ENV{PATH}), '/usr/sbin';
plan skip_all => 'haproxy is not installed (make deps installs it)' if !$haproxy;
plan skip_all => EtcdCluster::missing()                             if EtcdCluster::missing();

my $c = TanistCluster->new(replicas => 0, clients => ['127.0.0.0/8']);
$c->sql('pg1', 'CREATE TABLE t AS SELECT a, 0 AS b FROM generate_series(1, 9) a; GRANT ALL ON t TO app', 'app');
# The test copies the sockets of the daemon that it loses.
my @t = Members::start(cluster => $c, etcd => EtcdCluster->new(members => 1), settings => { tanist => { core_dumps => 'on' } });
like(($t[0]->cli('config', 'haproxy'))[2], qr/to \[listen main\].*\n +proxy_protocol_from = /, 'the command says what the members need');

# HAProxy connects from an address of its own, so that the test can still reach the members directly.
is(($_->set('listen main', proxy_protocol_from => '127.0.0.2')->reload)[0], 0, "$_->{name} trusts the balancer") for @t;

my $balancers = 0;

# Starts HAProxy with the printed file, apart from its port and what needs root. Returns the port and the process, once so many
# members are `down` for it: a new HAProxy takes all for up.
sub start_balancer
{
    my (%o) = @_;
    my $port = PostgreSQL::Test::Cluster::get_free_port();
    my $file = $t[0]->dir . '/haproxy' . ++$balancers;
    my $text = ($t[0]->cli('config', 'haproxy'))[1];
    append_to_file("$file.printed", $text);
    IPC::Run::run([ $haproxy, '-c', '-f', "$file.printed" ], '>&', \my $said);
    like($said, qr/\AConfiguration file is valid\n\z|\A\z/, 'HAProxy takes the file without a warning');
    $text =~ s/^ +(?:chroot|user|group) .*\n//mg;
    $text =~ s/^ +log \S+ local0 .*/    log stderr format raw local0 notice/m;
    append_to_file($file, $text =~ s/^ +bind .*/    bind 127.0.0.1:$port\n    source 127.0.0.2/mr);
    my $process = IPC::Run::start([ 'setpriv', '--pdeathsig', 'KILL', $haproxy, '-db', '-f', $file ], '<', \undef, '>&', "$file.log");
    poll_until(sub { eval { Wire->open('127.0.0.1', $port) } });
    poll_until(sub { $o{down} == (() = slurp_file("$file.log") =~ m{^Server tanist/t[23] is DOWN}mg) });
    return { port => $port, process => $process, pid => $process->{KIDS}[0]{PID}, log => "$file.log" };
}

my $balancer = start_balancer(down => 0);

sub client { return Wire->connect(port => $balancer->{port}, from => '127.0.0.7', user => 'app', password => 'app-secret', @_) }
sub row_is_free { my ($row) = @_; return $c->sql('pg1', "SELECT a FROM t WHERE a = $row FOR UPDATE SKIP LOCKED", 'app') }

# Returns a client of that member, which has locked this row.
sub holder
{
    my ($t, $row) = @_;
    my ($w, @others);
    poll_until(
        sub {
            push @others, $w = client(parameters => { application_name => "row $row " . @others });
            grep { $_->{application_name} eq "row $row $#others" } $t->console('SHOW CLIENTS');
        });
    $_->terminate for @others[ 0 .. $#others - 1 ];
    is($w->query("BEGIN; UPDATE t SET b = b + 1 WHERE a = $row")->{error}, undef, "a client of $t->{name} locks row $row");
    return $w;
}

subtest 'a planned stop' => sub {
    my $w = holder($t[2], 1);
    is(($t[0]->console('SHOW ACTIVITY'))[0]{addr}, '127.0.0.7', 'it has its own address');
    kill TERM => $t[2]->pid;
    poll_until(sub { slurp_file($balancer->{log}) =~ m{tanist/t3 is DOWN} && $t[2]->find_event('daemon.leaving') });
    is($w->query('COMMIT')->{error}, undef, 'its transaction ends normally after HAProxy has taken the member out');
    is($t[2]->wait_exit, 0, 'and the member stops');
};

subtest 'a lost member' => sub {
    my ($idle, $asks) = (holder($t[1], 2), holder($t[1], 3));
    my @kept = Silence::lose_host($t[1], $c->node('pg1')->port);
    is($asks->query('SELECT 1')->{error}{C}, 'closed', 'a request to it does not hang');
    ok($idle->closed_in($TestEnv::timeout), 'an idle session ends too');
    is(client()->value('SELECT 1'), 1, 'and a new one is served');
};

subtest 'a lost balancer' => sub {
    my @lost = map { holder($t[0], $_) } 4, 5;
    my $gate = $c->node('pg1')->background_psql('app');
    $gate->query_safe('SELECT pg_advisory_lock(1)');
    $lost[1]->send_message('Q', Wire::cstr('SELECT pg_advisory_xact_lock(1)'));
    poll_until(sub { grep { $_->{blocked_by} } $t[0]->console('SHOW ACTIVITY') });
    my $vanishing = bless { %$balancer }, 'Balancer';
    $balancer = start_balancer(down => 2);
    my $living = holder($t[0], 6);
    my @kept   = Silence::lose_host($vanishing, $t[0]->port);
    $gate->quit;
    eventually_ok(sub { row_is_free(4) }, 'the lock of an idle session is released');
    eventually_ok(sub { row_is_free(5) }, 'so is that of a session whose answer is not acknowledged');
    is($living->query('COMMIT')->{error}, undef, 'a session of another balancer has outlasted that time');
};

subtest 'members that demand TLS' => sub {
    my $dir = $t[0]->dir;
    PostgreSQL::Test::Utils::system_or_bail('sh', '-c',
        "cd $dir && umask 077 && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=t -keyout own.key -out own.crt 2>/dev/null");
    $balancer->{process}->kill_kill;
    is(($t[0]->set('listen main', tls => 'require', tls_cert_file => "$dir/own.crt", tls_key_file => "$dir/own.key")->reload)[0], 0, 'the port requires TLS');
    $balancer = start_balancer(down => 2);
    is($t[0]->safe_psql('app', 'SELECT 1', port => $balancer->{port}, sslmode => 'require'), 1, 'a client is served');
    unlike(slurp_file($balancer->{log}), qr{t1 is DOWN}, 'and the check passes');
    $balancer->{process}->kill_kill;
};

$t[0]->stop;
done_testing();

# What Silence::lose_host needs of a process.
sub Balancer::pid { my ($self) = @_; return $self->{pid} }
sub Balancer::kill9 { my ($self) = @_; return $self->{process}->signal('KILL') }
