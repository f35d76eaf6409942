# The steps by which init verifies the links of running servers, without the machines: it issues certificates, and tightens a stream.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($top eventually_ok);
use IPC::Run ();
use PostgreSQL::Test::Utils qw(slurp_file system_or_bail);
use Test::More;

my $c     = TanistCluster->new(replicas => 1);
my $etc   = PostgreSQL::Test::Utils::tempdir_short();
my $owner = getpwuid $>;
$c->sql('pg1', qq{CREATE ROLE "$owner" LOGIN SUPERUSER}) if $owner ne 'postgres';
$c->wait_catchup;
my $place = '127.0.0.1 ' . $c->node('pg1')->port;

# Returns what an action reports, and its exit code as `status`.
sub setup
{
    my ($action, $node, %more) = @_;
    my %given = (ACTION => $action, CONF_FILE => "$etc/tanist.conf", OWNER => $owner, SSH_FROM => '127.0.0.1', PROGRAM => $TestEnv::binary,
        $node ? (PORT => $c->node($node)->port, map { $_ => '127.0.0.1' } qw(HOST NODE_HOST ADDRESS)) : (), %more);
    local @ENV{ map {"TANIST_$_"} keys %given } = values %given;
    IPC::Run::run([ "$top/contrib/hooks/setup" ], \undef, '>&', \my $said);
    note $said;
    return { $said =~ /^tanist: (\w+)=(.*)$/mg, status => $? >> 8 };
}

sub stream { return $c->sql('pg2', q(SELECT conninfo FROM pg_stat_wal_receiver WHERE status = 'streaming')) }

is(setup('inspect', 'pg1')->{tls}, 'none', 'the server has no certificate');
is(setup('nodes_found')->{status}, 0, 'an authority is made');
my $before = $c->sql('pg2', 'SHOW primary_conninfo');
like(setup('stream', 'pg2', TEXT => $place)->{warning}, qr/stays as it is/, 'a stream that could not be verified is named');
is($c->sql('pg2', 'SHOW primary_conninfo'), $before, 'and kept');

is(setup('issue', 'pg1')->{status}, 0, 'the primary gets a certificate');
$c->poll_sql('pg1', 'SHOW ssl', 'on');
is(setup('inspect', 'pg1')->{tls}, 'issued', 'which verifies');
is(setup('inspect', 'pg1', NODE_HOST => 'other.test')->{tls}, 'outdated', 'but not for another name');
my $config = slurp_file($c->node('pg1')->data_dir . '/postgresql.conf');
setup('issue', 'pg1');
is(slurp_file($c->node('pg1')->data_dir . '/postgresql.conf'), $config, 'a new one needs no other settings');

for my $conninfo ('postgresql://replicator:replicator-secret@' . $place =~ s/ /:/r . '?application_name=uri', "$before application_name='it\\'s'") {
    $c->sql('pg2', 'ALTER SYSTEM SET primary_conninfo = $q$' . $conninfo . '$q$');
    $c->node('pg2')->reload;
    eventually_ok(sub { stream() =~ /application_name=(?:uri|'?it)/ && stream() !~ /verify-full/ }, "the replica streams with $conninfo");
    ok(setup('inspect', 'pg2')->{streams_unverified}, 'init sees that');
    setup('stream', 'pg2', TEXT => $place);
    eventually_ok(sub { stream() =~ /sslmode=verify-full/ }, 'it verifies afterwards');
    ok(!setup('inspect', 'pg2')->{streams_unverified}, 'and the step is done');
}

system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=127.0.0.1), '-keyout', "$etc/own.key", '-out', "$etc/own.crt");
$c->sql('pg2', $_) for 'ALTER SYSTEM SET ssl = on', "ALTER SYSTEM SET ssl_cert_file = '$etc/own.crt'", "ALTER SYSTEM SET ssl_key_file = '$etc/own.key'";
is(setup('inspect', 'pg2')->{tls}, 'foreign', "the operator's certificate");
is(setup('issue', 'pg2')->{status}, 77, 'is not replaced');
is(setup('inspect', 'pg2', NAMED_CA => "$etc/own.crt")->{tls}, 'signed', 'and counts once its authority is named');
done_testing();
