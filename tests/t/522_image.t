# The image of contrib/container/Dockerfile without an engine: as `docker run` starts it, and as the pod of contrib/kubernetes/tanist.yaml.
# The servers are two nodes of compose.yaml, with passwords from its variables.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Compose;
use Containers qw($top capture expect_only image_of read_file wait_until write_file);
use File::Path qw(make_path);
use HTTP::Tiny;
use IPC::Run ();
use JSON::PP qw(decode_json);
use List::Util qw(first);
use Test::More;
use YAML::XS ();

my $image = image_of('contrib/container/Dockerfile');
my %secret = (POSTGRES_PASSWORD => 'postgres $secret', MONITOR_PASSWORD => q{it's a "moni:tor"}, REPLICATION_PASSWORD => q{replication:it's\secret});
my $project = Compose->new(%secret);
my $http = HTTP::Tiny->new(proxy => undef, http_proxy => undef);

sub psql { my ($tanist, @arguments) = @_; return ('env', "PGPASSWORD=$secret{POSTGRES_PASSWORD}", qw(psql -XAtqw -U postgres -p 6432 -h), $tanist->address, @arguments) }
sub query { my ($tanist, $sql) = @_; return (capture(psql($tanist, '-c', $sql)))[1] }

sub wait_replicas
{
    my ($tanist, $count) = @_;
    my $are_read = sub {
        my ($code, $json) = $tanist->run(qw(tanist status --format json));
        return $code == 0 && $count == grep { $_->{role} eq 'replica' && $_->{readable} } @{ decode_json($json)->{nodes} };
    };
    return wait_until("tanist reads $count replicas", $are_read);
}

# Begins a transaction. Returns a function that commits it, and returns the session's output.
sub begin_transaction
{
    my ($tanist) = @_;
    my ($input, $output) = ("BEGIN; INSERT INTO t VALUES (1);\n\\echo begun\n", '');
    my $session = IPC::Run::start([ psql($tanist) ], \$input, '>&', \$output, IPC::Run::timeout(300));
    $session->pump until $output =~ /\n/;
    return sub { $input = "\\set QUIET off\nCOMMIT;\n\\q\n"; $session->finish; return $output };
}

$project->up('pg2');

# ---- docker run ----

my @run = ($image, '--env', "PGPASSWORD=$secret{MONITOR_PASSWORD}", '--volume', $project->volume('state') . ':/var/lib/tanist');
my $tanist = Containers->start('tanist', @run, '--env', 'PG1_HOST=' . $project->container('pg1')->address);
wait_replicas($tanist, 1);
is(query($tanist, 'CREATE TABLE t (n int); SELECT count(*) FROM t'), 0, 'the image serves with its own file and its variables');
is(($tanist->run(qw(stat -c %u:%g /proc/1)))[1] . ' ' . ($tanist->run(qw(cat /proc/1/comm)))[1], '6432:6432 tanist', 'tanist is process 1, as user 6432');
like(($tanist->run(qw(openssl verify /usr/share/ca-certificates/mozilla/ISRG_Root_X1.crt)))[1], qr/: OK$/, 'OpenSSL trusts the public authorities');
is(($tanist->run('sh', '-c', 'command -v gcc make systemctl'))[1], '', 'the image has no compiler and no systemd');

my ($code, $output) = $tanist->run(qw(tanist restart));
isnt($code, 0, 'tanist restart is refused');
note($output);
is(query($tanist, 'SELECT 1'), 1, 'and the container goes on');
my $before = length $tanist->output;
$tanist->signal('HUP');
ok(wait_until('a reload', sub { substr($tanist->output, $before) =~ /reload/ }), 'SIGHUP reloads');
$tanist->signal('INT');
is($tanist->await_end, 0, 'SIGINT ends it');

$tanist = Containers->start('tanist', @run, '--env', 'FAILOVER_MODE=sometimes');
isnt($tanist->await_end, 0, 'an error in the configuration ends the container');
like($tanist->output, qr{/etc/tanist/tanist\.conf:\d+:\d+}, 'and its log names the place');

# ---- The pod ----

my %object = map { $_->{kind} => $_ } YAML::XS::LoadFile("$top/contrib/kubernetes/tanist.yaml");
$object{Secret}{stringData}{'monitor-password'} = $secret{MONITOR_PASSWORD};
my $pod = expect_only('the pod', $object{StatefulSet}{spec}{template}{spec}, qw(automountServiceAccountToken containers securityContext volumes));
my $owner = expect_only('its context', $pod->{securityContext}, qw(fsGroup runAsGroup runAsNonRoot runAsUser seccompProfile));
my $container = expect_only('its container', $pod->{containers}[0], qw(args env image livenessProbe name ports readinessProbe resources),
    qw(securityContext volumeMounts));
my $rights = expect_only('its rights', $container->{securityContext}, qw(allowPrivilegeEscalation capabilities readOnlyRootFilesystem));

# Returns the option that mounts a volume as the kubelet does. The files of a ConfigMap are links through ..data. A claim is a new ext4
# of root. At each start, fsGroup gives all files to the group, and lets it write those of a claim.
sub mount_option
{
    my ($mount) = @_;
    my $folder = "/run/containers/pod/$mount->{name}";
    my $is_claim = grep { $_->{metadata}{name} eq $mount->{name} } @{ $object{StatefulSet}{spec}{volumeClaimTemplates} };
    if ($is_claim) {
        make_path("$folder/lost+found");
    } else {
        my $volume = first { $_->{name} eq $mount->{name} } @{ $pod->{volumes} };
        $volume->{configMap}{name} eq $object{ConfigMap}{metadata}{name} or die "# died: the volume $mount->{name} is not the ConfigMap\n";
        make_path("$folder/..1");
        symlink '..1', "$folder/..data";
        for my $name (keys %{ $object{ConfigMap}{data} }) {
            write_file("$folder/..1/$name", $object{ConfigMap}{data}{$name});
            symlink "..data/$name", "$folder/$name";
        }
    }
    system('chgrp', '-R', $owner->{fsGroup}, $folder) == 0 or die "chgrp\n";
    system('chmod', '-R', $is_claim ? 'ug+rwX' : 'ug+rX', $folder) == 0 or die "chmod\n";
    system('find', $folder, qw(-type d -exec chmod g+s {} +)) == 0 or die "find\n";
    return ('--mount', "$folder:$mount->{mountPath}" . ($is_claim ? '' : ':ro'));
}

# The variables that Kubernetes sets for the Service.
sub service_variables
{
    my $prefix = uc $object{Service}{metadata}{name};
    my ($name, $port) = @{ $object{Service}{spec}{ports}[0] }{qw(name port)};
    return map { "${prefix}_$_" } 'SERVICE_HOST=10.0.0.250', "SERVICE_PORT=$port", "SERVICE_PORT_\U$name\E=$port", "PORT=tcp://10.0.0.250:$port",
        map { "PORT_${port}_TCP$_" } "=tcp://10.0.0.250:$port", '_PROTO=tcp', "_PORT=$port", '_ADDR=10.0.0.250';
}

sub start_pod
{
    my @variables = map { "$_->{name}=$object{Secret}{stringData}{ $_->{valueFrom}{secretKeyRef}{key} }" } @{ $container->{env} };
    return Containers->start('tanist', $image, '--user', "$owner->{runAsUser}:$owner->{runAsGroup}", '--groups', $owner->{fsGroup},
        ($rights->{readOnlyRootFilesystem} ? '--read-only' : ()),
        ($rights->{allowPrivilegeEscalation} ? () : '--no-new-privileges'),
        ("@{ $rights->{capabilities}{drop} }" eq 'ALL' ? '--cap-drop-all' : ()),
        (map { ('--env', $_) } @variables, service_variables()),
        (map { mount_option($_) } @{ $container->{volumeMounts} }),
        '--', @{ $container->{args} });
}

sub port_named { my ($name) = @_; return (first { $_->{name} eq $name } @{ $container->{ports} })->{containerPort} }

sub probe
{
    my ($kind) = @_;
    my $get = $container->{"${kind}Probe"}{httpGet};
    return $http->get('http://' . $tanist->address . ':' . port_named($get->{port}) . $get->{path})->{status};
}

$tanist = start_pod();
wait_until('the pod is ready', sub { probe('readiness') == 200 });
is(probe('liveness'), 200, 'the pod is ready and alive');
is(port_named($object{Service}{spec}{ports}[0]{targetPort}), 6432, 'the Service leads to the port of the clients');
like(($tanist->run(qw(touch /tmp/x)))[1], qr/Read-only file system/, 'its root is read-only');
like(($tanist->run(qw(cat /proc/1/status)))[1], qr/^CapBnd:\s+0+$ .* ^NoNewPrivs:\s+1$/msx, 'and it can gain no rights');
wait_replicas($tanist, 1);

my $commit = begin_transaction($tanist);
$tanist->signal('TERM');
wait_until('the pod is not ready', sub { probe('readiness') == 503 });
is(probe('liveness'), 200, 'after SIGTERM it is not ready, but alive');
like($commit->(), qr/^COMMIT$/m, 'an open transaction commits');
is($tanist->await_end(30), 0, 'and the pod ends within the default grace period');

$tanist = start_pod();
wait_replicas($tanist, 1);
is(query($tanist, 'SELECT count(*) FROM t'), 1, 'the next pod starts on the same claim');
$tanist->signal('KILL');
$tanist->await_end;
$tanist = start_pod();
wait_replicas($tanist, 1);
is($project->stop('pg1'), 0, 'so does one after a kill. The primary stops');
wait_until('clients cannot write', sub { ($tanist->run(qw(tanist status)))[0] == 6 });
is(probe($_), 200, "the $_ probe passes without a primary") for qw(liveness readiness);
is($tanist->stop(30), 0, 'the pod ends');

# ---- Only the volumes that the compose.yaml of 0.5.0 had: two nodes, and the state of tanist ----

$project->down;
$project->remove_volumes(qw(secrets pg1-home pg2-home));
$project = Compose->new(%secret, FAILOVER_MODE => 'manual');
$project->up;
$tanist = $project->container('tanist');
wait_replicas($tanist, 2);
is(query($tanist, 'INSERT INTO t VALUES (2); SELECT count(*) FROM t'), 2, 'compose.yaml goes on with them and their variables, and adds pg3');
$project->kill_container('pg1');
wait_until('clients cannot write', sub { ($tanist->run(qw(tanist status)))[0] == 6 });
ok($project->is_healthy('tanist'), 'its tanist is healthy without a primary');
like(($tanist->run(qw(tanist status)))[1], qr/\bmanual\b/, 'and has the mode of FAILOVER_MODE');
$project->down;

$project = Compose->new;
$project->up;
wait_replicas($project->container('tanist'), 2);
is(query($project->container('tanist'), 'SELECT count(*) FROM t'), 2, 'later starts need no variable');
$project->down;
done_testing();
