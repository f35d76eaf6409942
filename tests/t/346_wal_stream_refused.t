# Status and `check --live` say what the WAL stream lacks. Their advice works, and a refusal is not repeated.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;
use WalStream qw(follows_ok reaches_state_ok streams);

# The test narrows pg_hba.conf itself.
my $c       = TanistCluster->new(replicas => 1, fresh => ['pg_hba']);
my $primary = $c->node('pg1');
my $dir     = $primary->data_dir;
$c->sql('pg1', 'ALTER ROLE tanist NOSUPERUSER; GRANT pg_monitor TO tanist; GRANT SELECT ON pg_authid TO tanist');
system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=pg1),
    '-keyout', "$dir/server.key", '-out', "$dir/server.crt");
system_or_bail('sed', '-i', 's/^host replication all/host replication replicator/', "$dir/pg_hba.conf");
$primary->append_conf('postgresql.conf', "ssl = on\nlog_statement = all");
$primary->restart;
$c->wait_streaming;

# The role may not change the cluster.
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'follow' } });
$t->start;

sub logged { my ($pattern) = @_; return scalar(() = slurp_file($primary->logfile) =~ /$pattern/g) }

sub advises_ok
{
    my ($state, $advice) = @_;
    like(reaches_state_ok($t, $state, $state)->{wal_stream_advice}, qr/: \Q$advice\E\z/, "the console advises: $advice");
    my ($rc, $out) = $t->cli('status');
    like("$rc $out" =~ s/\s+/ /gr, qr/\A0 .*no WAL stream: .*\Q$advice\E/, 'so does the status, which ends with 0');
    ($rc, undef, $out) = $t->cli('check', '--live');
    like("$rc\n$out", qr/\A0\n.*^note: node pg1 offers no WAL stream[^\n]*\Q$advice\E$/ms, 'and check --live');
    return like($t->wait_for_event('wal_stream.unavailable', 0, state => $state)->{msg}, qr/\Q$advice\E/, 'and the log');
}

my $grant = 'ALTER ROLE tanist REPLICATION';
advises_ok('no-privilege', $grant);
is(logged(qr/FATAL: .*(?:pg_hba.conf|to start)/), 0, 'no login was tried');
$c->sql('pg1', $grant);

my $line = 'hostssl replication tanist 127.0.0.1/32 scram-sha-256';
advises_ok('refused', $line);
my ($refusal, $check) = (qr/no pg_hba.conf entry for replication/, qr/Returns the room for WAL streams/);
my ($refusals, $checks) = map { logged($_) } $refusal, $check;
eventually_ok(sub { logged($check) >= $checks + 3 }, 'tanist goes on checking');
is(logged($refusal), $refusals, 'without another login');

$primary->append_conf('pg_hba.conf', $line);
$primary->reload;
follows_ok($t, 'pg1', 'the reload of the primary brings a stream over TLS');

my $old = $c->sql('pg1', 'SELECT now()');
$t->set('cluster prod', monitor => q('user=tanist dbname=postgres password=tanist-secret options=-cwork_mem=5MB'))->reload;
eventually_ok(sub { streams($c, 'pg1', "backend_start > '$old', state") eq 't|streaming' }, 'a new connection string replaces the stream');

$c->sql('pg1', 'ALTER ROLE tanist NOREPLICATION');
eventually_ok(sub { !streams($c, 'pg1', 'count(*)') }, 'the stream ends with the privilege');

done_testing();
