# The daemon's part of a virtual address. The test adds and removes the address, as keepalived does.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Silence;
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(append_to_file system_or_bail);
use Test::More;
use Wire;

my $virtual = '192.0.2.100';
sub address { my ($verb) = @_; return system_or_bail(qw(ip address), $verb, "$virtual/32", qw(dev lo)) }

my $c = TanistCluster->new(replicas => 0, clients => ['0.0.0.0/0']);
$c->sql('pg1', 'CREATE TABLE t AS SELECT generate_series(1, 9) a; GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(cluster => $c)->set(coordination => virtual_address => $virtual);
$t->write_conf;
like(($t->cli('check'))[2], qr/virtual_address.*reaches no listener/, 'the address needs a listener');
$t->set('listen main', address => '*')->start;

sub check { return ($t->cli('address', 'check', $_[0] // $virtual))[0] }
sub is_free { my ($row) = @_; return $c->sql('pg1', "SELECT a FROM t WHERE a = $row FOR UPDATE SKIP LOCKED", 'app') }

sub holder
{
    my ($host, $row) = @_;
    my $w = Wire->connect(host => $host, port => $t->port, from => '127.0.0.7', user => 'app', password => 'app-secret');
    is($w->query("BEGIN; SELECT FROM t WHERE a = $row FOR UPDATE")->{error}, undef, "a client of $host locks row $row");
    return $w;
}

subtest 'the address leaves' => sub {
    address('add');
    my ($moved, $stays) = (holder($virtual, 1), holder('127.0.0.1', 2));
    address('delete');
    eventually_ok(sub { is_free(1) }, 'the lock of its client is released');
    is($stays->query('COMMIT')->{error}, undef, "a client of the host's own address goes on");
};

address('add');
subtest 'a client has gone while another member had the address too' => sub {
    my $w = holder($virtual, 3);
    # In repair mode, a socket closes without a packet.
    use constant { IPPROTO_TCP => 6, TCP_REPAIR => 19 };
    poll_until(sub { Silence::all_acknowledged($t->port, $w->{socket}->sockport) });
    setsockopt $w->{socket}, IPPROTO_TCP, TCP_REPAIR, 1 or die "TCP_REPAIR: $!\n";
    close $w->{socket};
    eventually_ok(sub { is_free(3) }, 'a probe finds that out');
};

subtest 'the check of keepalived' => sub {
    is(check(), 0, 'a tanist that serves may have the address');
    append_to_file($t->conf_file, "[half edited\n");
    is(check(), 0, 'also while its file has an error');
    my $w = holder($virtual, 4);
    kill TERM => $t->pid;
    poll_until(sub { $t->find_event('daemon.leaving') });
    is(check(),                      0,     'one that stops keeps it');
    is(check('192.0.2.101'),         6,     'but takes no other');
    is($w->query('COMMIT')->{error}, undef, 'until the transaction has ended');
    is($t->wait_exit,                0,     'then it stops');
    isnt(check(), 0, 'and gives the address up');
};
done_testing();
