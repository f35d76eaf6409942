# contrib/container/compose.yaml without an engine: the images are built from their Dockerfiles, and the commands of doc/install.md are
# carried out on containers with the file's users, mounts, checks and signals. tests/examples/postgres.Dockerfile stands in for postgres:17.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Compose;
use Containers qw($top capture read_file wait_until);
use HTTP::Tiny;
use IPC::Run ();
use JSON::PP qw(decode_json);
use List::Util qw(first uniq);
use Text::ParseWords qw(shellwords);
use Test::More;

my @NODES = qw(pg1 pg2 pg3);
my ($section) = read_file("$top/doc/install.md") =~ /^## Container\n(.*?)^## /ms;
my %untyped = map { s/\s+#.*//r => 1 } $section =~ /^docker compose (.*)/mg;
my $project = Compose->new;

# Carries out a command of the manual, given without `docker compose`. Returns the output of exec, and the exit codes of down.
sub compose
{
    my ($line) = @_;
    my ($verb, $name, @command) = shellwords($line);
    delete $untyped{$line};
    return $project->up if $line eq 'up --detach --wait';
    return $project->start($name) if $verb eq 'start';
    return $project->kill_container($name) if $verb eq 'kill';
    if ($verb eq 'down') {
        my $codes = $project->down;
        $project->remove_volumes if $line eq 'down --volumes';
        return $codes;
    }
    my ($code, $output) = $project->container($name)->run(@command);
    return $code == 0 ? $output : die "# died: $line has ended with $code: $output\n";
}

sub on_node { my ($node, $sql) = @_; return ($project->container($node)->run(qw(psql -XAtc), $sql))[1] }

# The command of a client on the machine.
sub psql
{
    my ($password, @arguments) = @_;
    return ('env', "PGPASSWORD=$password", qw(psql -XAtqw -U postgres -p 6432 -h), $project->container('tanist')->address, @arguments);
}

# Waits until these nodes serve, and a failover would lose nothing. Returns the primary.
sub wait_well
{
    my (@nodes) = @_;
    my $is_well = sub {
        my ($code, $json) = $project->container('tanist')->run(qw(tanist status --format json));
        my $status = $code == 0 && decode_json($json) or return;
        my ($cluster) = @{ $status->{clusters} };
        my @well = map { $_->{node} } grep { $_->{state} eq 'ok' && ($_->{node} eq $cluster->{writer} || $_->{readable}) } @{ $status->{nodes} };
        return if "@well" ne "@nodes" || !$cluster->{failover_possible} || !$cluster->{failover_safe};
        my $quorum = on_node($cluster->{writer}, q(SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum' AND state = 'streaming'));
        return $quorum eq @nodes - 1 && $cluster->{writer};
    };
    return wait_until("@nodes are well", $is_well);
}

sub passwords { return map { compose("exec pg1 cat /secrets/node/$_-password") } qw(postgres monitor replication) }

my @ports = map { @{ $_->{ports} // [] } } values %{ $project->services };
is_deeply([ sort @ports ], [qw(127.0.0.1:6432:6432 127.0.0.1:8432:8432)], 'only two ports are published, and only on loopback');

# ---- The first start, without a variable ----

# pg1 is killed while it makes its cluster. A FIFO in place of a password holds it there, after initdb.
$project->start('secrets');
is($project->container('secrets')->await_end, 0, 'the secrets are made');
my $held = $project->volume('secrets') . '/node/monitor-password';
rename $held, "$held.kept" or die "$held: $!\n";
system('mkfifo', '-m', '644', $held) == 0 or die "mkfifo\n";
my $interrupted = Containers->start('pg1', $project->options_of($project->services->{pg1}));
wait_until('pg1 is about to make the roles', sub { $interrupted->output =~ /ready to accept connections/ });
$interrupted->signal('KILL');
$interrupted->await_end;
rename "$held.kept", $held or die "$held: $!\n";

compose('up --detach --wait');
is(wait_well(@NODES), 'pg1', 'after an interrupted first start, the next one makes a primary and two replicas');
like(compose('exec tanist tanist status'), qr/\bpg3\b/, 'status shows them');
note(compose('exec tanist tanist status'));
my $findings = compose('exec tanist tanist check --live');
note($findings);
unlike($findings, qr/^\s*(warning|error)/mi, 'check --live finds nothing');
is(HTTP::Tiny->new(no_proxy => '10.0.0', proxy => undef, http_proxy => undef)->get('http://' . $project->container('tanist')->address . ':8432/')->{status},
    200, 'the dashboard answers');

my @passwords = passwords();
my ($password) = @passwords;
is(scalar(uniq grep { /^[0-9a-f]{32}$/ } @passwords), 3, 'there are three random passwords');
is_deeply([ capture(psql($password, '-c', 'SELECT 1')) ], [ 0, 1 ], 'a client logs in with that of postgres');
like((capture(psql('wrong', '-c', 'SELECT 1')))[1], qr/password authentication failed/, 'and not with another');
like((capture(qw(psql -Xw -U postgres -h), $project->container($_)->address))[1], qr/no password supplied/, "$_ asks for a password") for @NODES;
is(compose(q(exec pg2 psql -h tanist -p 6432 -Atc 'SELECT 1')), 1, 'psql in a node needs none');
isnt(($project->container('tanist')->run(qw(cat /secrets/node/postgres-password)))[0], 0, 'tanist cannot read the secrets of the nodes');
isnt(($project->container('pg1')->run(qw(cat /secrets/tanist/id_ed25519)))[0], 0, 'and they cannot read its key');

# ---- A failover ----

my ($input, $answers) = ('', '');
my $session = IPC::Run::start([ psql($password) ], \$input, '>&', \$answers, IPC::Run::timeout(600));

sub ask
{
    my ($sql) = @_;
    ($input, $answers) = ("$sql;\n\\echo .\n", '');
    $session->pump until $answers =~ s/\n?^\.\n\z//m;
    return $answers;
}

is(ask('CREATE TABLE t AS SELECT generate_series(1, 1000) AS n'), '', 'a session writes');
compose('kill pg1');
my $primary = wait_well(qw(pg2 pg3));
is(ask('INSERT INTO t VALUES (0); SELECT count(*) FROM t'), 1001, "pg1 is killed, and that session goes on at $primary with all its rows");
compose('start pg1');
is(wait_well(@NODES), $primary, 'pg1 returns as a replica');
is(on_node('pg1', 'SELECT count(*), pg_is_in_recovery() FROM t'), '1001|t', 'with the new rows');

wait_until('pg1 can take over', sub { ($project->container('tanist')->run(qw(tanist switchover --to pg1 --dry-run)))[0] == 0 });
compose('exec tanist tanist switchover --to pg1 --yes');
is(wait_well(@NODES), 'pg1', 'a switchover makes it the primary again');

is($project->stop('pg1'), 0, 'a node ends at its stop signal');
like($project->container('pg1')->output, qr/received fast shutdown request/, 'by a fast shutdown, which its log shows');
$primary = wait_well(qw(pg2 pg3));
compose('start pg1');
is(wait_well(@NODES), $primary, 'that is a failover too');
compose('exec tanist tanist rebuild pg1 --yes');
is(wait_well(@NODES), $primary, 'tanist rebuild copies a node');
is(ask('INSERT INTO t VALUES (0); SELECT count(*) FROM t'), 1002, 'the session has outlasted all that');
$input = "\\q\n";
$session->finish;

# ---- The second start ----

my $logs = join '', map { $project->container($_)->output } keys %{ $project->services };
is(scalar(grep { index($logs, $_) >= 0 } @passwords), 0, 'no log has a password');
is_deeply(compose('down'), { map { $_ => 0 } @NODES, qw(secrets tanist) }, 'all containers end within their grace periods');
compose('up --detach --wait');
is(wait_well(@NODES), $primary, 'the next start keeps the primary');
is_deeply([ passwords() ], \@passwords, 'the passwords');
is_deeply([ capture(psql($password, '-c', 'SELECT count(*) FROM t')) ], [ 0, 1002 ], 'and the rows');

compose('down --volumes');
$project->up('pg1');
isnt((passwords())[0], $password, 'without the volumes, the passwords are new');
$project->down;
is_deeply([ sort keys %untyped ], [], 'each command of the manual was carried out');

# ---- Compose's own reading of the file ----

SKIP: {
    my $program = first { (capture('env', @$_, qw(config --help)))[1] =~ /--no-normalize/ } [qw(docker compose)], ['docker-compose'];
    skip 'Debian 12 has no Compose of version 2 or later', 2 if !$program;
    IPC::Run::run([ 'env', '-i', "PATH=$ENV{PATH}", @$program, '-f', "$top/contrib/container/compose.yaml", qw(config --format json) ], \undef, \my $json, \my $errors);
    is($errors, '', 'Compose reads the file without a variable and without a warning');
    my $essence = sub {
        my ($services, $mount) = @_;
        return { map { my $s = $services->{$_}; $_ => [ @$s{qw(user entrypoint environment tmpfs cap_drop security_opt)}, !!$s->{read_only},
            [ sort keys %{ $s->{depends_on} // {} } ], [ map { $mount->($_) } @{ $s->{volumes} } ] ] } keys %$services };
    };
    is_deeply(
        $essence->($project->services, sub { $_[0] =~ s{^\.}{$top/contrib/container}r }),
        $essence->(decode_json($json)->{services}, sub { join ':', @{ $_[0] }{qw(source target)}, $_[0]{read_only} ? 'ro' : () }),
        'and as this test does');
}
done_testing();
