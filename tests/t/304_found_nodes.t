# A name with discover = on beside configured nodes: its addresses serve reads, come and go under load, and are never promoted, counted
# or changed.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Hosts;
use Load;
use Relay;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 4);
my $other = TanistCluster->new(name => 'other', replicas => 0, conf => "rds.extensions = ''");
Load->prepare($c);

# The certificate has the name, and none of its addresses.
my $dir = PostgreSQL::Test::Utils::tempdir_short();
system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=test),
    '-addext', 'subjectAltName=DNS:ro.test,IP:127.0.0.1', '-keyout', "$dir/server.key", '-out', "$dir/server.crt");
chmod 0600, "$dir/server.key";
for my $cluster ($c, $other) {
    $_->append_conf('postgresql.conf', "ssl = on\nssl_cert_file = '$dir/server.crt'\nssl_key_file = '$dir/server.key'") for $cluster->nodes;
    $_->reload for $cluster->nodes;
    $cluster->poll_sql($_, 'SHOW ssl', 'on') for $cluster->names;
}

my $port = PostgreSQL::Test::Cluster::get_free_port();
my %server = (1 => 'pg1', 4 => 'pg4', 5 => 'pg5', 6 => 'pg5');
my %relay = map { $_ => Relay->new(listen_host => "127.0.1.$_", listen_port => $port, port => $c->node($server{$_})->port) } keys %server;
my $hosts = Hosts->new;
sub answer { my (@last_bytes) = @_; return $hosts->set('ro.test', map {"127.0.1.$_"} @last_bytes) }
sub found { my ($last_byte) = @_; return "ro\@127.0.1.$last_byte" }

my $t = Tanist->new(cluster => $c, env => $hosts->env, settings => {
    failover   => { synchronous => 'quorum' },
    server_tls => { mode => 'verify-full', ca_file => "$dir/server.crt" },
    'node ro'  => { host => 'ro.test', port => $port, discover => 'on', weight => 7, zone => 'b', priority => 9, group => 'default,far' },
    'rule far' => { application_name => 'far', groups => 'far' },
});
$t->set('cluster prod', monitor => $t->{sets}{'cluster prod'}{monitor} =~ s/'$/ sslmode=verify-full sslrootcert=$dir\/server.crt'/r);
$t->drop_section("node $_") for qw(pg4 pg5);

sub nodes { return { map { $_->{node} => $_ } $t->console('SHOW NODES') } }
sub serving { my $nodes = nodes(); return join ' ', sort grep { /^ro@/ && $nodes->{$_}{readable} eq 't' } keys %$nodes }

sub serves
{
    my ($name, @last_bytes) = @_;
    return eventually_ok(sub { serving() eq join ' ', map { found($_) } @last_bytes }, $name);
}

sub reads_on
{
    my ($w) = @_;
    my $error = $w->query('SELECT count(*) FROM load.rows')->{error};
    return $error ? $error->{M} : $w->value('SHOW tanist.node');
}

# Returns a session of the group `far` with a transaction that cannot move, on the only found node that serves.
sub open_transaction
{
    my ($last_byte) = @_;
    my $w = $t->wire('app', parameters => { application_name => 'far' });
    poll_until(sub {
        $w->query('ROLLBACK') if $w->{status} ne 'I';
        $w->query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY');
        return reads_on($w) eq found($last_byte);
    });
    return $w;
}

my $conninfo = $c->sql('pg4', 'SHOW primary_conninfo');
answer(4);
$t->start(topology => 0);
serves('an address is a node, verified against the name', 4);
is("@{ nodes()->{ found(4) } }{qw(host port weight zone)}", "ro.test $port 7 b", 'it has the settings of its section');
$t->wait_ready(replicas => [qw(pg2 pg3)]);

subtest 'nodes come and go under load' => sub {
    my $load = Load->new(tanist => $t, writers => 1, readers => 3, txns => 1);
    my $on_first = open_transaction(4);
    my $mark = $t->log_offset;
    answer(4, 5);
    serves('a second address comes', 4, 5);
    answer(4, 5, 6, 1);
    is($t->wait_for_event('node.duplicate', $mark, node => found($_))->{level}, 'info', "a second address of $server{$_} is left out") for 6, 1;
    ok($load->wait_acks(5), 'clients go on');

    $mark = $t->log_offset;
    answer(5, 6, 1);
    $t->wait_for_event('node.leaving', $mark, node => found(4));
    serves('an address that the name has lost gets no new reads', 5);
    is(reads_on($on_first), found(4), 'its transaction goes on');
    ok(!$on_first->query('COMMIT')->{error}, 'and ends well');

    my $on_second = open_transaction(5);
    $relay{4}->stop;
    $t->wait_for_event('node.gone', $mark, node => found(4));
    is(join(' ', sort keys %{ nodes() }), 'pg1 pg2 pg3 ' . found(5), 'it is gone when it does not answer');
    is(reads_on($on_second), found(5), 'a transaction on the node that took its index goes on');
    ok(!$on_second->query('COMMIT')->{error}, 'and ends well');

    $relay{4} = Relay->new(listen_host => '127.0.1.4', listen_port => $port, port => $other->node('pg1')->port);
    answer(4, 5);
    eventually_ok(sub { (nodes()->{ found(4) }{reason} // '') =~ /another cluster/ }, 'an address of another cluster serves nothing');
    is(($t->console('SHOW CLUSTERS'))[0]{mode}, 'automatic', 'the manager of that cluster does not matter');
    ok($load->wait_acks(5), 'clients go on');
    my $s = $load->stop;
    is(Load::describe(map { @{ $s->{$_} } } qw(errors closed died)), '', 'no client had an error');
};

subtest 'check --live' => sub {
    local %ENV = (%ENV, %{ $hosts->env });
    my ($rc, $out, $err) = $t->cli('check', '--live');
    like($out, qr/ro\@127\.0\.1\.5\s+replica\s.*\sok$/m, 'each address has a row');
    like($err, qr/pg1 and ro\@127\.0\.1\.4 of cluster prod are not copies/, 'the other cluster is named');
    isnt($rc, 0, 'which is an error');
};

subtest 'drain, reload, restart, and a name server that fails' => sub {
    $relay{4}->set(to => $c->node('pg4')->port);
    $relay{4}->set(mode => $_) for qw(reset pass);
    serves('the address leads to this cluster again', 4, 5);
    is(($t->cli('drain', found(5)))[0], 0, 'drain');
    serves('the drained node serves no reads', 4);
    ok($t->ended($t->takeover(topology => 0)) == 0, 'a new process takes over');
    serves('it finds the nodes again', 4);
    is(nodes()->{ found(5) }{drained}, 't', 'and knows which is drained');
    is(($t->cli('undrain', found(5)))[0], 0, 'undrain');

    my $mark = $t->log_offset;
    $hosts->set('ro.test', 'fail');
    $t->wait_for_event('node.unresolved', $mark, node => 'ro');
    $t->set('node ro', weight => 2);
    is(($t->reload)[0], 0, 'reload');
    is(nodes()->{ found(4) }{weight}, 2, 'found nodes take the new settings');
    $hosts->wait_lookups('ro.test', 4);
    serves('they stay while the name has no answer', 4, 5);
};

subtest 'never promoted, counted or changed' => sub {
    my ($rc, $out, $err) = $t->cli('switchover', '--to', found(4), '--dry-run');
    isnt($rc, 0, 'a switchover to a found node is refused');
    like("$out$err", qr/was found by a name/, 'with the reason');
    $t->wait_ready(replicas => [qw(pg2 pg3)]);
    is(($t->console('SHOW CLUSTERS'))[0]{quorum}, 'any 1 of pg2, pg3', 'the quorum has only configured nodes');
    my $mark = $t->log_offset;
    $c->kill9('pg1');
    eventually_ok(sub { (($t->console('SHOW CLUSTERS'))[0]{writer} // '') =~ /^pg[23]$/ }, 'a configured node takes over');
    $t->safe_psql('app', q(INSERT INTO load.rows VALUES ('after', 1)));
    serves('found nodes on the old timeline serve nothing');
    is($c->sql('pg4', 'SHOW primary_conninfo'), $conninfo, 'they were not repointed');
    is($c->sql($_, q(SELECT count(*) FROM pg_file_settings WHERE name = 'wal_receiver_timeout')), 0, "nor was another setting of $_ changed") for qw(pg4 pg5);

    $t->drop_section($_) for 'node ro', 'rule far';
    poll_until(sub { ($t->reload)[0] == 0 });
    is(join(' ', sort keys %{ nodes() }), 'pg1 pg2 pg3', 'they go with their section');
};

$t->stop;
done_testing();
