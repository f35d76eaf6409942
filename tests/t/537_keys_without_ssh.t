# `tanist keys renew` where init has used only SQL: the password, the token, and the certificate for clients.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use PostgreSQL::Test::Utils qw(slurp_file slurp_dir append_to_file);
use Test::More;

my $c = TanistCluster->new(replicas => 1, log_statement => 'ddl');
$c->sql('pg1', q{DROP ROLE tanist; CREATE ROLE admin LOGIN CREATEROLE PASSWORD 'admin-secret'; GRANT pg_monitor TO admin WITH ADMIN OPTION});
$c->wait_catchup;
my ($primary, $replica) = map { '127.0.0.1:' . $c->node($_)->port } qw(pg1 pg2);
my $t   = Tanist->new(conf => '');
my $etc = $t->dir . '/etc';
mkdir $etc or die "$etc: $!\n";

sub cli
{
    my (@args) = @_;
    local $ENV{TANIST_TANIST_STATE_DIR} = $t->dir;
    my ($status, $out, $err) = Tanist::run_cli(@args, '-c', "$etc/tanist.conf");
    return ($status, $out . $err);
}

sub succeeds { my (@args) = @_; my ($status, $said) = cli(@args); is($status, 0, "tanist @args[0, 1]") or die "$said\n"; return $said }
sub passwords { return slurp_file("$etc/pgpass") =~ /^\*:\*:\*:tanist:(.*)/mg }
sub files { return join "\n", map { ($_, slurp_file("$etc/$_")) } sort grep { -f "$etc/$_" } slurp_dir($etc) }

sub opens
{
    my ($password) = @_;
    return join ' ', grep { IPC::Run::run([ qw(psql -Xw -c), 'SELECT', "postgresql://tanist:$password\@127.0.0.1:" . $c->node($_)->port . '/postgres' ], '>&', \my $out) } $c->names;
}

sub logs_in_anew
{
    my ($name) = @_;
    my $own  = q(FROM pg_stat_activity WHERE usename = 'tanist');
    my $pids = $c->sql('pg1', "SELECT array_agg(pid) $own");
    $c->sql('pg1', "SELECT pg_terminate_backend(pid) $own");
    return ok($c->poll_sql('pg1', "SELECT count(*) > 0 $own AND pid <> ALL ('$pids')"), $name);
}

{
    local $ENV{PGPASSWORD} = 'admin-secret';
    succeeds('init', "postgresql://admin\@$primary/postgres", $replica, '--yes');
}
append_to_file("$etc/tanist.conf", sprintf "[listen main]\naddress = 127.0.0.1\nport = %d\n[http]\nport = %d\n[tanist]\nstate_dir = %s\n",
    $t->port, PostgreSQL::Test::Cluster::get_free_port(), $t->dir);
append_to_file("$etc/pgpass", "*:*:*:operator:other\n");
$t->{conf} = slurp_file("$etc/tanist.conf");
$t->start;

subtest 'nothing changes without consent' => sub {
    my $before = files();
    like(succeeds(qw(keys renew --dry-run)), qr/new tokens.*new random password.*--all renews it too/s, 'a dry run prints the plan');
    is((cli(qw(keys renew)))[0], 4, 'without a terminal it needs --yes');
    is(files(), $before, 'all files stay');
};

subtest 'a renewal' => sub {
    my ($old) = passwords();
    my ($token, $certificate) = map { slurp_file($_) } $t->dir . '/http.token', "$etc/server.crt";
    my $said = succeeds(qw(keys renew --yes));
    my @new  = passwords();
    is(opens($old), '', 'the old password opens no node');
    is(join('|', map { opens($_) } @new), 'pg1 pg2', 'the file has one password, which opens both');
    like(slurp_file("$etc/pgpass"), qr/^\*:\*:\*:operator:other$/m, "the operator's line stays");
    unlike($said . $t->log_text(0) . slurp_file($c->node('pg1')->logfile), qr/$new[0]/, 'no log has it');
    isnt(slurp_file($t->dir . '/http.token'), $token, 'the token is new');
    is(slurp_file("$etc/server.crt"), $certificate, 'the certificate stays');
    logs_in_anew('the daemon logs in');
};

subtest 'after an interruption before the role has got its password' => sub {
    my ($old) = passwords();
    my $certificate = slurp_file("$etc/server.crt");
    append_to_file("$etc/next", "*:*:*:tanist:unused\n" . slurp_file("$etc/pgpass"));
    chmod 0600, "$etc/next";
    rename "$etc/next", "$etc/pgpass" or die "pgpass: $!\n";
    logs_in_anew('the daemon logs in with the second line');
    succeeds(qw(keys renew --all --yes));
    is(join('|', map { opens($_) } $old, passwords()), '|pg1 pg2', 'a further run leaves one password, which is new');
    isnt(slurp_file("$etc/server.crt"), $certificate, '--all renews the certificate');
    ok(IPC::Run::run([ qw(psql -Xw -c SELECT), 'postgresql://app:app-secret@127.0.0.1:' . $t->port . "/app?sslmode=verify-full&sslrootcert=$etc/server.crt" ], '>&', \my $out),
        'and a client can verify it');
};

$t->stop;
done_testing();
