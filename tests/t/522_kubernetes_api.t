# A real API server of Kubernetes accepts the manifests. No pod runs, and the server does not know CloudNativePG's Cluster.
# kube-apiserver and kubectl must be in PATH; conda-forge has them in kubernetes-server and kubernetes-client.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top poll_until);
use EtcdCluster;
use IPC::Run ();
use JSON::PP qw(decode_json encode_json);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Test::More;
use YAML::XS qw(LoadFile);

for my $program (qw(kube-apiserver kubectl)) {
    plan skip_all => "$program is not installed" unless grep { -x "$_/$program" } split /:/, $ENV{PATH};
}
plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $dir = PostgreSQL::Test::Utils::tempdir();
my $port = PostgreSQL::Test::Cluster::get_free_port();
my $etcd = EtcdCluster->new(members => 1);
my $token = unpack 'H*', pack 'N*', map { int rand 2**32 } 1 .. 4;
append_to_file("$dir/tokens", "$token,admin,1,system:masters\n");
system(qw(openssl ecparam -name prime256v1 -genkey -noout -out), "$dir/accounts.key") == 0 or die "openssl: $?\n";

my $server = IPC::Run::start(
    [ 'kube-apiserver', '--etcd-servers=' . $etcd->urls, '--bind-address=127.0.0.1', '--advertise-address=127.0.0.1', "--secure-port=$port",
        '--endpoint-reconciler-type=none', "--cert-dir=$dir", "--token-auth-file=$dir/tokens", '--authorization-mode=RBAC',
        '--service-cluster-ip-range=10.96.0.0/16', '--service-account-issuer=https://127.0.0.1',
        "--service-account-key-file=$dir/accounts.key", "--service-account-signing-key-file=$dir/accounts.key" ],
    '<', \undef, '>&', "$PostgreSQL::Test::Utils::log_path/kube-apiserver.log");
END { local $? = $?; $server->kill_kill(grace => 0) if $server }

append_to_file("$dir/kubeconfig", encode_json({
    apiVersion => 'v1', kind => 'Config', 'current-context' => 'test',
    clusters => [ { name => 'test', cluster => { server => "https://127.0.0.1:$port", 'certificate-authority' => "$dir/apiserver.crt" } } ],
    users => [ { name => 'admin', user => { token => $token } } ],
    contexts => [ { name => 'test', context => { cluster => 'test', user => 'admin' } } ],
}));
local @ENV{qw(KUBECONFIG KUBECACHEDIR)} = ("$dir/kubeconfig", "$dir/cache");

# Returns the output of a shell command, with its stderr. $? is its status.
sub shell
{
    my ($command, $input) = @_;
    IPC::Run::run([ 'sh', '-ec', "cd \Q$top\E; $command" ], '<', \($input // ''), '>&', \my $output);
    return $output;
}

sub succeeds
{
    my ($name, @command) = @_;
    my $output = shell(@command);
    return is($?, 0, $name) || diag($output);
}

poll_until(sub { shell('kubectl get --raw /readyz; kubectl get namespace default'); $? == 0 }, 3 * $TestEnv::timeout);
note(shell('kubectl version'));
succeeds('the namespace warns of pods that are not restricted', 'kubectl label namespace default pod-security.kubernetes.io/warn=restricted');

my $apply = 'kubectl apply --validate=strict --warnings-as-errors -f';
my $folder = 'contrib/kubernetes/cloudnativepg';
my $manifest = slurp_file("$top/$folder/tanist.yaml");
like(shell("$apply - --dry-run=server", $manifest =~ s/fsGroup/fsgroup/r), qr/unknown field.*fsgroup/, 'a wrong field is refused');
like(shell("$apply - --dry-run=server", $manifest =~ s/runAsNonRoot: true//r), qr/would violate PodSecurity/, 'and so is a pod that may be root');

# Both stay in one namespace, as for somebody who moves from one to the other.
succeeds("$_ is accepted", "$apply $_") for 'contrib/kubernetes/tanist.yaml', "$folder/tanist.yaml";

succeeds('the commands of the page make the secret', slurp_file("$top/doc/cloudnativepg.md") =~ /^( *kubectl create secret.*?)^ *```/ms);
my $cluster = LoadFile("$top/$folder/cluster.yaml")->{spec};
my $secret = decode_json(shell("kubectl get secret $cluster->{managed}{roles}[0]{passwordSecret}{name} -o json"));
is(join(' ', sort keys %{ $secret->{data} }), 'password token username', 'which the Cluster names');

my $service = { apiVersion => 'v1', kind => 'Service', %{ $cluster->{managed}{services}{additional}[0]{serviceTemplate} } };
succeeds('the template of the headless service is accepted', "$apply -", encode_json($service));

my $pod = decode_json(shell('kubectl get deployment cluster-example-tanist -o json'))->{spec}{template}{spec};
is(sprintf('%o', $pod->{volumes}[0]{projected}{defaultMode}), '440', 'the server reads the mode of the secrets as an octal number');

# No controller runs, so the test makes one pod of each template.
succeeds('the pods have their account', 'kubectl create serviceaccount default');
for my $owner (@{ decode_json(shell('kubectl get deployments,statefulsets -o json'))->{items} }) {
    my ($name, $template) = ($owner->{metadata}{name}, $owner->{spec}{template});
    $template->{metadata}{name} = $name;
    push @{ $template->{spec}{volumes} }, map { { name => $_->{metadata}{name}, emptyDir => {} } } @{ $owner->{spec}{volumeClaimTemplates} // [] };
    succeeds("a pod of $name is accepted", "$apply -", encode_json({ apiVersion => 'v1', kind => 'Pod', %$template }));
}
for my $object (qw(service/tanist service/cluster-example-tanist poddisruptionbudget/cluster-example-tanist)) {
    my $selector = decode_json(shell("kubectl get $object -o json"))->{spec}{selector};
    my $labels = $selector->{matchLabels} // $selector;
    is(shell('kubectl get pods -o name -l ' . join ',', map { "$_=$labels->{$_}" } keys %$labels), $object =~ s{.*/(.*)}{pod/$1\n}r,
        "$object selects its own pods only");
}
done_testing();
