# The client of the store that several tanists share, against a real etcd of three members: comparisons, members that are gone, frozen
# or behind, the bell, authentication, TLS, and a store that was restored.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Relay;
use TestEnv qw($build eventually_ok poll_until);
use IO::Select;
use IO::Socket::INET;
use IPC::Run ();
use PostgreSQL::Test::Utils;
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# ---- tests/store/client.c ----

my $questions = 0;

# A list in front of the arguments is a command that starts the program.
sub client
{
    my (@args) = @_;
    my @starter = ref $args[0] ? @{ shift @args } : ();
    my %c = (in => '', out => '');
    $c{run} = IPC::Run::start([ @starter, "$build/store", @args ], '<', \$c{in}, '>', \$c{out}, '2>&1', IPC::Run::timeout($TestEnv::test_max));
    return \%c;
}

# Waits for a line that matches; returns what it captured, or the whole line.
sub line
{
    my ($c, $re) = @_;
    my $found;
    poll_until(sub { $c->{run}->pump_nb; $c->{out} =~ /^$re/m && ($found = $1 // $&) }) // die "no $re in: $c->{out}\n";
    return $found;
}

sub ask
{
    my ($c, $text) = @_;
    my $id = 'q' . ++$questions;
    $c->{in} .= "txn $id $text\n";
    return $id;
}

# outcome, ms, revision, store, rows => { key => [ revision, value ] }, text.
sub answer
{
    my ($c, $id) = @_;
    my $text = line($c, qr/$id (.*)\n/);
    my %a = (text => $text, $text =~ /\b(ms|revision|store)=(\d+)/g);
    ($a{outcome}) = $text =~ /^(\w+)/;
    $a{rows}{$1} = [ $2, $3 ] while $text =~ /(\S+)@(\d+)=(\S*)/g;
    return \%a;
}

sub txn { my ($c, $text) = @_; return answer($c, ask($c, $text)) }

sub close_client
{
    my ($c) = @_;
    $c->{run}->finish;
    return $c->{out} =~ /^closed$/m && $c->{run}->result == 0;
}

# ---- Comparisons ----

my $e = EtcdCluster->new(members => 3);

# A follower first: what is frozen is not to cost an election.
sub order
{
    my $leader = poll_until(sub { $e->leader });
    my ($first, $last) = grep { $_ ne $leader } $e->names;
    return ($first, $leader, $last);
}
my @m = order();
my $c = client($e->urls(@m));
my $r = txn($c, 'prod = state 0 + state one + member/a x');
is($r->{outcome}, 'done', 'a register that must not be there yet is made');
is_deeply([ map { $r->{rows}{$_}[1] } 'state', 'member/a' ], [qw(one x)], 'the answer shows all registers as they are now');
is($r->{rows}{state}[0], $r->{revision}, 'with the revision of this change');
my $first = $r->{rows}{state}[0];
$r = txn($c, 'prod = state 0 + state two');
is("$r->{outcome} $r->{rows}{state}[1]", 'refused one', 'a comparison says no, and the answer shows why');
$r = txn($c, "prod = state $first + state two - member/a");
is("$r->{outcome} $r->{rows}{state}[1]", 'done two', 'compared with its revision, it is changed');
ok(!$r->{rows}{'member/a'}, 'and another is deleted at once');
is(txn($c, "prod = state $first + state three")->{outcome}, 'refused', 'an old revision is refused');
my @ids = (ask($c, 'prod'), ask($c, 'production + state other'));
is_deeply([ keys %{ answer($c, $ids[0])->{rows} } ], ['state'], 'a reading sees its own cluster');
is(answer($c, $ids[1])->{rows}{state}[1], 'other', 'while another one has a name that begins the same');

# ---- The bell ----

$c->{in} .= "bell prod\n";
line($c, qr/ring prod\n/);
$c->{out} = '';
$e->put('/tanist/prod/state', 'three');
ok(line($c, qr/ring prod\n/), 'the bell rings for a change by somebody else');

# ---- Members that do not answer ----

my $three = txn($c, 'prod')->{rows}{state}[0];
$e->freeze($m[0]);
$r = txn($c, "prod = state $three + state four");
is($r->{outcome}, 'done', 'a change at a frozen member is also sent to the next');
cmp_ok($r->{ms}, '<', 1000, "... which answers after $r->{ms} ms");
$c->{out} = '';
is(txn($c, "prod = state $r->{revision} + state five")->{outcome}, 'done', 'the next one is asked at the next member');
ok(line($c, qr/ring prod\n/), 'and the bell has moved there');
$c->{in} .= "status\n";
is(line($c, qr/status (\S+) \n/), $e->url($m[1]), 'which is shown');
$e->thaw($m[0]);

my @o = order();
my $other = client($e->urls(@o));
txn($other, 'prod');
$e->freeze($o[0]);
$r = txn($other, 'prod');
like($r->{text}, qr/^done.*=five/, 'a reading at a frozen member is repeated at the next');
$e->thaw($o[0]);
$e->wait_ready;

my $relay = Relay->new(port => $e->url($m[0]) =~ /(\d+)$/);
my $via = 'http://127.0.0.1:' . $relay->port;
my $slow = client($via);
$relay->set(delay => 0.9, way => 's2c');
is(txn($slow, 'slow = a 0 + a x')->{outcome}, 'done', 'a slow answer counts');
is(txn($slow, 'slow = a 0 + a x')->{outcome}, 'refused', 'and so does a slow refusal');
close_client($slow);
$relay->set(mode => 'drop', way => 's2c');
$slow = client("$via," . $e->url($m[1]));
$r = txn($slow, 'slow = b 0 + b x');
is($r->{outcome} . ' ' . $e->get('/tanist/slow/b'), 'unknown x', 'a change whose answer is lost is not reported as refused');
cmp_ok($r->{ms}, '<', 1000, "... which is said after $r->{ms} ms");
close_client($slow);
$relay->stop;

$e->kill9($m[1]);
$c->{out} = '';
poll_until(sub { txn($c, 'prod + state six')->{outcome} eq 'done' }) or die;
ok(line($c, qr/ring prod\n/), 'a member is killed: another one serves, and rings');
$e->kill9($m[2]);
$r = txn($c, 'prod + state seven');
is($r->{outcome}, 'unknown', 'one of three alone cannot say');
cmp_ok($r->{ms}, '<', 2500, "... and does not keep anybody waiting: $r->{ms} ms");
$r = txn($c, 'prod');
is($r->{outcome} . keys %{ $r->{rows} }, 'unknown0', 'nor does it show what it has');
$e->start($_) for @m[ 1, 2 ];
eventually_ok(sub { txn($c, 'prod + state eight')->{outcome} eq 'done' }, 'two of three serve again');
$e->wait_ready;
ok(close_client($other), 'a client ends');

# ---- A kept connection ends without an answer: the request is not sent again by itself ----

my $mock = IO::Socket::INET->new(Listen => 5, LocalAddr => '127.0.0.1') or die;
my $m = client('http://127.0.0.1:' . $mock->sockport);

sub read_request
{
    my ($from) = @_;
    my $text = '';
    sysread $from, $text, 65536, length $text or return until $text =~ /^Content-Length: (\d+).*?\r\n\r\n(.*)/msi && length $2 >= $1;
    return $text;
}
my $id = ask($m, 'prod + state x');
$m->{run}->pump_nb;
my $peer = $mock->accept;
like(read_request($peer), qr{^POST /v3/kv/txn HTTP/1\.1\r.*"request_put"}s, 'a request as etcd gets it');
my $body = '{"header":{"cluster_id":"5","revision":"9","raft_term":"1"},"succeeded":true,"responses":[{"response_range":{}}]}';
print $peer "HTTP/1.1 200 OK\r\nContent-Length: " . length($body) . "\r\n\r\n$body";
$peer->flush;
is(answer($m, $id)->{outcome}, 'done', 'is answered');
$id = ask($m, 'prod + state y');
$m->{run}->pump_nb;
ok(read_request($peer), 'the next one comes over the same connection');
close $peer;
is(answer($m, $id)->{outcome}, 'unknown', 'which ends: nobody knows what was done');
is(IO::Select->new($mock)->can_read(0) ? read_request($mock->accept) : undef, undef, 'and nobody asked again');
ok(close_client($m), 'a client ends');
close $mock;

# ---- The whole store restarts, and comes back from a backup ----

my $seen = txn($c, 'prod + state nine');
$e->stop($_) for $e->names;
is(txn($c, 'prod')->{outcome}, 'unknown', 'no member is there');
system_or_bail('cp', '-a', $e->member($_)->{dir} . '/data', $e->member($_)->{dir} . '/backup') for $e->names;
$e->start($_) for $e->names;
eventually_ok(sub { $r = txn($c, 'prod'); $r->{outcome} eq 'done' }, 'the store is back');
$e->wait_ready;
is("$r->{store} $r->{rows}{state}[1]", "$seen->{store} nine", 'it is the same, with all that it had');
$seen = txn($c, 'prod + state ten');
$e->stop($_) for $e->names;
for my $dir (map { $e->member($_)->{dir} } $e->names) {
    system_or_bail('rm', '-r', "$dir/data");
    system_or_bail('mv', "$dir/backup", "$dir/data");
}
$e->start($_) for $e->names;
$e->wait_ready;
$r = txn($c, 'prod');
like($r->{text}, qr/^unknown .*behind/, 'a store from a backup: a reading that shows less than was there counts for nothing');
$r = txn($c, 'prod = state 0 + state x');
is($r->{outcome}, 'refused', 'but a transaction that could have changed something is true');
cmp_ok($r->{revision}, '<', $seen->{revision}, 'and its revision says that the store went back');
is(txn($c, 'prod')->{rows}{state}[1], 'nine', 'from now on readings count again');

# ---- Authentication ----

my $dir = PostgreSQL::Test::Utils::tempdir_short();
append_to_file("$dir/password", "secret\n");
append_to_file("$dir/wrong", "wrong\n");
my $a = client($e->urls, 'user=tanist', "password_file=$dir/password");
like(txn($a, 'prod')->{text}, qr/^done/, 'user and password do no harm where nobody asks for them');
$e->auth('tanist', 'secret', '/tanist/');
$r = txn($c, 'prod');
like($r->{text}, qr/^unknown .*user name/, 'authentication is on: without a user nothing is to be had');
like(txn($a, 'prod + state auth')->{text}, qr/^done/, 'user and password of a file');
$a->{in} .= "bell prod\n";
line($a, qr/ring prod\n/);
$e->stop($_) for $e->names;
$e->start($_) for $e->names;
eventually_ok(sub { txn($a, 'prod + state again')->{outcome} eq 'done' }, 'its members have forgotten the login: there is another');
$e->wait_ready;
$a->{out} = '';
is(txn($a, 'prod + state bell')->{outcome}, 'done', 'a change');
ok(line($a, qr/ring prod\n/), 'and the bell rings again');
my $w = client($e->urls, 'user=tanist', "password_file=$dir/wrong");
like(txn($w, 'prod')->{text}, qr/^unknown .*authentication failed/, 'a wrong password is named');
ok(close_client($_), 'a client ends') for $a, $w, $c;

# ---- Settings that cannot be used ----

for ([ [ $e->urls, 'user=tanist', 'password_file=/nowhere' ], qr/^\[coordination\]: password_file.*No such file/ ],
    [ [ $e->urls, 'user=tanist' ], qr/^\[coordination\]: password_file.*user/ ],
    [ ['10.0.0.1:2379'], qr/^\[coordination\]: etcd.*http/ ]) {
    my $bad = client(@{ $_->[0] });
    $bad->{run}->finish;
    like($bad->{out}, $_->[1], 'an error with the name of the setting');
}

# ---- TLS ----

SKIP: {
    skip 'no openssl command', 4 if system('openssl version >/dev/null 2>&1') != 0;
    my $key = sub { "-newkey rsa:2048 -nodes -subj /CN=$_[0] -keyout $dir/$_[0].key" };
    my $openssl = sub { system("openssl $_[0] >>$dir/log 2>&1") == 0 or die "openssl $_[0]: see $dir/log\n" };
    append_to_file("$dir/ext", "subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n");
    $openssl->('req -x509 -days 2 ' . $key->('ca') . " -out $dir/ca.crt");
    for my $name ('member', 'tanist') {
        $openssl->('req ' . $key->($name) . " -out $dir/$name.csr");
        $openssl->("x509 -req -days 2 -in $dir/$name.csr -CA $dir/ca.crt -CAkey $dir/ca.key -CAcreateserial -extfile $dir/ext -out $dir/$name.crt");
    }
    my $s = EtcdCluster->new(members => 1, tls => { ca => "$dir/ca.crt", cert => "$dir/member.crt", key => "$dir/member.key" });
    my @own = ("cert_file=$dir/tanist.crt", "key_file=$dir/tanist.key");
    my %tls = (good => client($s->tls_urls, "ca_file=$dir/ca.crt", @own), stranger => client($s->tls_urls, @own), nobody => client($s->tls_urls, "ca_file=$dir/ca.crt"));
    # On a busy machine a handshake may take longer than a request waits.
    eventually_ok(sub { txn($tls{good}, 'prod')->{outcome} eq 'done' }, 'TLS with a certificate on both sides');
    poll_until(sub { $r = txn($tls{stranger}, 'prod'); $r->{text} !~ /timed out|timeout/i });
    like($r->{text}, qr/^unknown .*certificate/, 'a member whose authority is not known');
    is(txn($tls{nobody}, 'prod')->{outcome}, 'unknown', 'a client without a certificate');

    SKIP: {
        skip 'this user may not make namespaces', 2 if system('unshare -Urm true 2>/dev/null') != 0;
        mkdir "$dir/system";
        append_to_file("$dir/system/ca-certificates.crt", slurp_file("$dir/ca.crt"));
        $openssl->("rehash $dir/system");
        $openssl->('req -x509 -days 2 ' . $key->('other') . " -out $dir/other.crt");
        my $trusts_ca = [ qw(unshare -Urm sh -c), 'mount --bind "$0" /etc/ssl/certs && exec "$@"', "$dir/system" ];
        $tls{system} = client($trusts_ca, $s->tls_urls, @own);
        $tls{named}  = client($trusts_ca, $s->tls_urls, "ca_file=$dir/other.crt", @own);
        eventually_ok(sub { txn($tls{system}, 'prod')->{outcome} eq 'done' }, "without ca_file the system's authorities count");
        poll_until(sub { $r = txn($tls{named}, 'prod'); $r->{text} !~ /timed out|timeout/i });
        like($r->{text}, qr/^unknown .*certificate/, 'but not beside it');
    }

    # A distant etcd: the watch takes the kept connection, and the next handshake takes longer than an answer did.
    my $link = Relay->new(port => $s->tls_urls =~ /(\d+)$/);
    $link->set(delay => 0.35, way => 's2c');
    $tls{distant} = client('https://127.0.0.1:' . $link->port, "ca_file=$dir/ca.crt", @own);
    poll_until(sub { txn($tls{distant}, 'prod')->{outcome} eq 'done' }) or die for 1, 2;
    $tls{distant}{in} .= "bell prod\n";
    line($tls{distant}, qr/ring prod\n/);
    $link->set(delay => 0.5, way => 's2c');
    like(txn($tls{distant}, 'prod')->{text}, qr/^done/, 'a new connection gets the time that the last answer calls for');
    # The relay's process has inherited the input of the earlier clients, which would never see its end.
    $link->stop;
    close_client($_) for values %tls;
}
done_testing();
