# With the configuration of doc/managed.md, clients outlast a failover of two minutes, in which the writer endpoint is silent.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use ManagedService;
use TestEnv qw(poll_until);
use JSON::PP qw(decode_json);
use Test::More;

my $FAILOVER_SECONDS = 120;

# pg3 is the standby that the service hides.
my $service = ManagedService->new(replicas => 2);
my $c       = $service->cluster;
$c->sql('pg1', 'SET ROLE app; CREATE TABLE t (who text)', 'app');
my %t = (
    pair    => $service->tanist,
    single  => $service->tanist(edit => sub { s/^\[node reader\].*//ms }),
    default => $service->tanist(edit => sub { s/^client_hold.*//m }),
);

sub status { my ($t) = @_; return decode_json(($t->cli('status', '--format', 'json'))[1]) }

# Returns a psql that has logged in.
sub session
{
    my ($t, @more) = @_;
    my $s = { in => "\\echo logged in\n", out => '' };
    $s->{run} = IPC::Run::start([ 'psql', '-XAtw', '-v', 'VERBOSITY=verbose', join ' ', $t->conninfo('app', sslmode => 'require'), @more ],
        '<', \$s->{in}, '>&', \$s->{out}, IPC::Run::timeout(5 * $FAILOVER_SECONDS));
    $s->{run}->pump while $s->{out} !~ s/^logged in\n//;
    return $s;
}

sub write_row
{
    my ($s, $who) = @_;
    $s->{in} .= "INSERT INTO t VALUES ('$who');\n\\q\n";
    $s->{run}->pump while length $s->{in};
    return $s;
}

sub answer { my ($s) = @_; $s->{run}->finish; return $s->{out} }

$_->start for values %t;
for my $t (values %t) { poll_until(sub { status($t)->{clusters}[0]{can_write} }) }
poll_until(sub { 2 == grep { $_->{readable} } @{ status($t{pair})->{nodes} } });
my %sessions = map { $_ => session($t{$_}) } keys %t;
$c->wait_catchup;

# On a busy machine, the first probes may have timed out.
my %offset = map { $_ => $t{$_}->log_offset } keys %t;
$service->relay('pg1')->set(mode => 'drop');
$c->kill9('pg1');
$t{$_}->wait_for_event('epoch.published', $offset{$_}, writer => 'none') for keys %t;
write_row($sessions{$_}, $_) for qw(default single pair);
my $held_since = time;
like(answer(delete $sessions{default}), qr/57P03: there is no primary now/, 'the default hold ends during the failover');

# No accepted password is believed any more, and these start-up parameters were never verified.
poll_until(sub { time > $held_since + 35 });
$sessions{late} = write_row(session($t{pair}, 'options=-cwork_mem=5MB'), 'late');
like(($t{single}->psql('app', 'SELECT 1', sslmode => 'require'))[2], qr/no node has checked the password in time/, 'without any node, a login fails');

poll_until(sub { time > $held_since + $FAILOVER_SECONDS }, 2 * $FAILOVER_SECONDS);
$c->promote('pg3');
$service->point('db-rw.example.com', 'pg3');
like(answer($sessions{$_}), qr/^INSERT 0 1$/m, "the write of the session '$_' succeeds") for sort keys %sessions;
is($c->sql('pg3', q(SELECT string_agg(who, ' ' ORDER BY who) FROM t), 'app'), 'late pair single', 'the new primary has each of them once');
$_->stop for values %t;
done_testing();
