# The steps of doc/cloudnativepg.md on a stand-in of CloudNativePG, and then the life of that cluster under load.
# Two tanists run from the image, with all that their manifest gives them.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Pods qw($logs $top add_network attempt read_file wait_until write_file);
use CloudNativePG;
use Deployment;
use PodLoad;
use HTTP::Tiny;
use List::Util qw(all any);
use Test::More;
use Time::HiRes qw(time);
use Time::Piece ();

my $folder = "$top/contrib/kubernetes/cloudnativepg";
my $page = read_file("$top/doc/cloudnativepg.md");
my %secret = (username => 'tanist', password => 'first:password', token => 'the-token-of-this-test');
my %secrets = ('cluster-example-tanist' => \%secret);
my $d = Deployment->new("$folder/tanist.yaml", secrets => \%secrets);
my $c = CloudNativePG->new("$folder/cluster.yaml", secrets => \%secrets);
my $ca_file = $c->certificate('ca.crt');
my $port = $d->port('postgres');

# Runs psql with libpq's keywords. `from` names a pod to run it in. Returns the exit code and the output.
sub psql
{
    my ($sql, %o) = @_;
    my @prefix = map { (qw(ip netns exec), $_) } delete $o{from} // ();
    %o = (host => $d->service, user => 'app', dbname => 'app', sslmode => 'verify-full', sslrootcert => $ca_file, %o);
    $o{password} //= "$o{user}-secret";
    return attempt(@prefix, $c->program('psql'), '-XAtqw', '-d', join(' ', map { "$_='$o{$_}'" } keys %o), map { ('-c', $_) } split /\n/, $sql);
}

sub at { my ($pod) = @_; return (hostaddr => $pod->{address}, port => $port) }
sub node_of { my ($instance) = @_; return "pg\@$instance->{address}" }
sub events { my ($pod, $event) = @_; return scalar(() = $d->log_of($pod) =~ /event=\Q$event\E\s/g) }

# Runs `$code`, and waits until each pod has logged the event once more.
sub await_event
{
    my ($event, $code) = @_;
    my %before = map { $_ => events($_, $event) } $d->pods;
    $code->();
    wait_until("$_->{name} logs $event", sub { events($_, $event) > $before{$_} }) for $d->pods;
    return;
}

sub wait_replicas_read
{
    for my $pod ($d->pods) {
        my %idle = map { node_of($_) => 1 } $c->replicas;
        wait_until("each replica answers reads of $pod->{name}", sub {
            delete @idle{ split /\n/, (psql("SELECT count(*) FROM pg_class\nSHOW tanist.node\n" x 5, at($pod)))[1] };
            return !%idle;
        });
    }
    return;
}

# Waits until the page's command for the status succeeds in each pod, and shows each running instance with its role.
sub wait_status
{
    my @command = split ' ', ($page =~ /kubectl exec deployment\S+ -- (.*)/)[0];
    for my $pod ($d->pods) {
        wait_until("the status of $pod->{name} is content", sub {
            my ($code, $status) = $d->exec_in($pod, @command);
            write_file("$logs/status.log", $status);
            my %role = $status =~ /^(\S+) +(primary|replica) +ok /mg;
            return !$code && all { ($role{ node_of($_) } // '') eq ($_ == $c->primary ? 'primary' : 'replica') } $c->instances;
        });
    }
    return;
}

# ---- The steps of the page ----

$c->sql($c->primary, 'SET ROLE app; CREATE TABLE written (client text, n int, PRIMARY KEY (client, n))', 'app');
$d->add_pod for 1 .. $d->replicas;
for my $pod ($d->pods) {
    wait_until("$pod->{name} names the right that it lacks", sub { $d->log_of($pod) =~ /GRANT EXECUTE.*pg_hba_file_rules/ });
    ok(!$d->passes($pod, 'readinessProbe'), "before the grants, $pod->{name} is not ready");
    isnt((psql('SELECT 1', at($pod)))[0], 0, 'and admits no client');
}
my ($grants) = $page =~ /<<'SQL'\n(.*?)^ *SQL$/ms;
$c->sql($c->primary, $grants =~ s/.*pg_authid.*//r);
$d->wait_ready($_) for $d->pods;
is((psql('SELECT 1'))[1], '1', 'without the right to pg_authid, a node checks the password');
like((psql('SELECT 1', password => 'wrong'))[1], qr/password authentication failed/, 'and refuses a wrong one');
isnt((psql('SELECT 1', @$_))[0], 0, "and @$_ is not possible") for [ sslmode => 'disable' ], [ channel_binding => 'require' ];
$c->sql($c->primary, $grants);
for my $pod ($d->pods) {
    wait_until("$pod->{name} checks passwords by SCRAM", sub { !(psql('SELECT 1', at($pod), channel_binding => 'require'))[0] });
}
wait_replicas_read();

my ($first_pod) = $d->pods;
wait_until('both pods read the WAL stream',
    sub { $c->sql($c->primary, q(SELECT count(*) FROM pg_stat_replication WHERE usename = 'tanist' AND state = 'streaming')) == 2 });
is(($d->exec_in($first_pod, qw(grep -rlF), (split /\n/, $secrets{'cluster-example-ca'}{'ca.key'})[1], '/etc/tanist'))[0], 1, 'the key of the CA is not in the pod');

my $metrics = "http://$first_pod->{address}:" . $d->port('http') . '/metrics';
my $http = HTTP::Tiny->new(http_proxy => undef, proxy => undef);
is($http->get($metrics)->{status}, 401, 'metrics need the token');
is($http->get($metrics, { headers => { Authorization => "Bearer $secret{token}" } })->{status}, 200, 'of the secret');

# ---- Who can log in ----

add_network('outside', '10.250.0.2');
$c->sql($c->primary, "CREATE ROLE $_ LOGIN PASSWORD '$_-secret'") for qw(inside encrypted certified barred expired locked);
$c->sql($c->primary, q(ALTER ROLE expired VALID UNTIL '2000-01-01'; ALTER ROLE locked NOLOGIN));
push @{ $c->spec->{postgresql}{pg_hba} }, 'host all inside 10.244.0.0/24 scram-sha-256', 'host all inside all reject', 'hostnossl all encrypted all reject',
    'hostssl all certified all cert', 'host app barred all reject';
await_event('hba.loaded', sub { $c->reconfigure });

my @logins = (
    [ 1, 'the application' ],
    [ 1, 'the application, from outside', from => 'outside' ],
    [ 1, 'the application, without TLS', sslmode => 'disable' ],
    [ 0, 'the application, with TLS 1.2', ssl_max_protocol_version => 'TLSv1.2' ],
    [ 0, 'a wrong password', password => 'wrong' ],
    [ 0, 'an expired password', user => 'expired' ],
    [ 0, 'a role without LOGIN', user => 'locked' ],
    [ 0, 'postgres, which has no password', user => 'postgres' ],
    [ 0, 'the role of the replicas, without a certificate', user => 'streaming_replica', dbname => 'postgres' ],
    [ 0, 'the application, for replication', replication => 'true' ],
    [ 1, 'a role of one network, from there', user => 'inside' ],
    [ 0, 'a role of one network, from outside', user => 'inside', from => 'outside' ],
    [ 1, 'a role that needs TLS, with it', user => 'encrypted' ],
    [ 0, 'a role that needs TLS, without it', user => 'encrypted', sslmode => 'disable' ],
    [ 0, 'a role that needs a certificate, with its password', user => 'certified' ],
    [ 1, 'a role in a database that admits it', user => 'barred', dbname => 'postgres' ],
    [ 0, 'a role in a database that rejects it', user => 'barred' ],
);

sub compare_logins
{
    my ($when) = @_;
    for my $login (@logins) {
        my ($admitted, $name, @keywords) = @$login;
        my @answers = map { (psql('SHOW port', @keywords, host => $_))[0] ? 0 : 1 } 'cluster-example-rw', $d->service;
        is("@answers", "$admitted $admitted", "$when, the cluster and tanist " . ($admitted ? 'admit' : 'refuse') . " $name");
    }
    return;
}
compare_logins('with the grants');

# ---- Under load ----

my %in_manual = map { $_ => 1 } map { /\b([0-9A-Z]{5})\b/g } read_file("$top/doc/applications.md") =~ /^\| ([0-9][0-9A-Z]{4}\b[^|]*)\|/mg;
$in_manual{closed} = $in_manual{'08006'};
my $load = PodLoad->start($d->service, $ca_file);

# Writes a row in the first session while no replica replays. Returns how often each other session finds it.
sub read_unreplayed_row
{
    my ($writing, @reading) = @_;
    $c->sql($_, 'SELECT pg_wal_replay_pause()') for $c->replicas;
    my $n = $writing->value(q(INSERT INTO written SELECT 'unreplayed', count(*) FROM written RETURNING n));
    my @counts = map { $_->value("SELECT count(*) FROM written WHERE client = 'unreplayed' AND n = $n") } @reading;
    $c->sql($_, 'SELECT pg_wal_replay_resume()') for $c->replicas;
    return @counts;
}

# Returns when the session sleeps on the primary or on a replica.
sub start_sleep
{
    my ($session, $where) = @_;
    $session->send_message('Q', Wire::cstr("SELECT /* tanist: $where */ pg_sleep(3600) AS awaits_cancel"));
    my $sleeps = q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND query LIKE '%awaits_cancel');
    return wait_until("a statement sleeps on the $where", sub { any { $c->sql($_, $sleeps) } $where eq 'primary' ? $c->primary : $c->replicas });
}

# Sends the session's cancel request to that pod, and returns the SQLSTATE with which its statement ends.
sub cancel_at
{
    my ($session, $pod) = @_;
    local $session->{host} = $pod->{address};
    $session->cancel;
    return $session->result->{error}{C};
}

# The load cannot choose its pods, and its replicas seldom lag. So this repeats its checks across the two pods.
sub check_across_pods
{
    my ($when) = @_;
    for my $pair ([ $d->pods ], [ reverse $d->pods ]) {
        my ($one, $other) = @$pair;
        my ($session, $fresh, $eventual) = map { $load->session($_->{address}, $port) } $one, $other, $other;
        $eventual->query(q(SET tanist.consistency = 'eventual'));
        my @missed;
        wait_until('a replica lacks a row', sub {
            my ($found, $control) = read_unreplayed_row($session, $fresh, $eventual);
            push @missed, $when if !$found;
            return !$control;
        });
        is(scalar @missed, 0, "$when: $other->{name} finds a row that $one->{name} has written and the replicas lack");
        start_sleep($session, 'replica');
        is(cancel_at($session, $other), '57014', "$when: a cancel request to $other->{name} ends a read of $one->{name}");
        $_->terminate for $session, $fresh, $eventual;
    }
    return;
}

# Causes an event under load, and judges all that the clients have seen since the last one. Options:
#   errors   the SQLSTATEs that clients may get
#   loses    the event may lose the last commits, because replication is asynchronous
sub under_load
{
    my ($event, $cause, %may) = @_;
    my $began = time;
    $cause->();
    note(sprintf '%s: took %.1f s', $event, time - $began);
    $load->wait_rounds(3);
    wait_replicas_read();
    wait_status();
    $load->wait_rounds(10);

    my (%seen, %errors);
    my %is_replica = map { node_of($_) => 1 } $c->replicas;
    wait_until('a replica answers a read of the load', sub {
        push @{ $seen{ $_->{what} } }, $_ for $load->news;
        return any { $is_replica{ $_->{detail} } } @{ $seen{found} };
    });
    note(join ', ', map { @{ $seen{$_} } . " $_" } sort keys %seen);
    $errors{ $_->{detail} }++ for @{ $seen{error} };
    note("$errors{$_} x $_") for sort keys %errors;
    my %allowed = map { $_ => $in_manual{$_} } @{ $may{errors} };
    is(join("\n", grep { !$allowed{ (split ' ')[0] } } sort keys %errors), '', "$event: no error" . (%allowed ? " but @{ $may{errors} }" : ''));
    my %kept = map { $_ => 1 } split /\n/, $c->sql($c->primary, q(SELECT client || ' ' || n FROM written), 'app');
    is(join(', ', grep { $kept{$_} } map { "$_->{client} $_->{n}" } @{ $seen{missed} }), '', "$event: reads are fresh");
    is(join(', ', grep { !$kept{$_} } map { "$_->{client} $_->{n}" } @{ $seen{wrote} }), '', "$event: no commit is lost") unless $may{loses};
    return check_across_pods($event);
}

# The stand-in dies if a smart shutdown does not end by itself.
my @lost_transaction = (errors => [qw(08006 08007 57P01)]);
under_load('the start', sub { });
under_load('the replicas get new pods', sub { $c->replace_pod($_) for reverse $c->replicas });
under_load('the primary restarts', sub { $c->restart_primary }, @lost_transaction);
under_load('the primary gets a new pod', sub { $c->replace_pod($c->primary) }, @lost_transaction);
under_load('a switchover', sub { $c->switch_over }, @lost_transaction);

for my $what (qw(processes machine)) {
    my $killed;
    under_load("the primary loses its $what", sub { $killed = $c->kill_primary($what) }, @lost_transaction, loses => 1);
    under_load('the former primary returns', sub { $c->rejoin($killed) });
}

my %seconds = $d->config_map->{'tanist.conf'} =~ /^(stop_\w+) = (\d+)s$/mg;
cmp_ok($seconds{stop_delay} + $seconds{stop_timeout}, '<', $d->grace_period, 'the grace period outlasts the longest stop');

# Returns the time at which the pod has logged the event.
sub time_of
{
    my ($pod, $event) = @_;
    my ($whole, $fraction) = $d->log_of($pod) =~ /^ts=(\S+)(\.\d+)Z \S+ event=\Q$event\E /m or die "$pod->{name} has not logged $event\n";
    return Time::Piece->strptime($whole, '%Y-%m-%dT%T')->epoch + $fraction;
}

# A rolling update. The old pod has a statement that only a cancel request ends, and an idle session.
sub replace_tanist
{
    my ($old) = @_;
    my $new = $d->add_pod;
    $d->wait_ready($new);
    my ($busy, $idle) = map { $load->session($old->{address}, $port) } 1, 2;
    start_sleep($busy, 'primary');
    $d->terminate($old);
    is($idle->result->{error}{C}, '57P01', "$old->{name} ends an idle session");
    ok(!$d->is_ready($old), 'after it has left the service');
    is(cancel_at($busy, $new), '57014', 'it still takes a cancel request from the new pod');
    is($d->wait_ended($old), 0, 'it ends by itself');
    cmp_ok(time_of($old, 'daemon.stopping') - time_of($old, 'daemon.leaving'), '<', $seconds{stop_timeout} - 1, 'and not by stop_timeout');
    return;
}
under_load('both tanists are replaced', sub { replace_tanist($_) for $d->pods }, errors => [qw(57P01 closed)]);

# The operator is quicker than the kubelet. A new pod of a replica then needs new connections.
under_load('the password changes', sub {
    $secret{password} = 'second:password';
    $c->reconcile_roles;
    my $log = "$logs/" . $c->primary->{name} . '.log';
    wait_until('the primary refuses the old password', sub { read_file($log) =~ /authentication failed for user "tanist"/ });
    $load->wait_rounds(20);
    await_event('config.reloaded', sub { $d->update_volumes });
    $c->replace_pod(($c->replicas)[0]);
});

under_load('the certificate changes', sub {
    $c->renew_certificates;
    $load->wait_rounds(10);
    $d->update_volumes;
    my $renewed = $secrets{'cluster-example-server'}{'tls.crt'};
    my $presented = sub { my ($pod) = @_; Net::SSLeay::PEM_get_string_X509($load->session($pod->{address}, $port)->{socket}->peer_certificate) };
    wait_until("$_->{name} presents the new certificate", sub { $presented->($_) eq $renewed }) for $d->pods;
    $c->replace_pod(($c->replicas)[1]);
});

under_load('the configuration changes', sub {
    my $file = \$d->config_map->{'tanist.conf'};
    $$file .= "[routing]\nconsistency = globl\n";
    await_event('config.refused', sub { $d->update_volumes });
    is((psql('SHOW tanist.consistency', at($_)))[1], 'acknowledged', "a file with an error changes nothing in $_->{name}") for $d->pods;
    $$file =~ s/globl/global/;
    await_event('config.reloaded', sub { $d->update_volumes });
    is((psql('SHOW tanist.consistency', at($_)))[1], 'global', 'the corrected file is in force') for $d->pods;
});
$load->stop;

# ---- A role with only declared rights ----

$c->sql($c->primary, 'DROP OWNED BY tanist');
$c->spec->{managed}{roles}[0]{superuser} = 1;
$c->reconcile_roles;
$d->terminate($_) for my @old = $d->pods;
is($d->wait_ended($_), 0, "$_->{name} ends") for @old;
$d->wait_ready($d->add_pod);
compare_logins('as a superuser');
done_testing();
