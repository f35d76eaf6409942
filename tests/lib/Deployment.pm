# Runs the Deployment of a manifest from tanist's image, behind the manifest's Service. All that a pod gets is read from the manifest.
#
#   my $d = Deployment->new($file, secrets => \%secrets);    # name => { key => text }
#   my $pod = $d->add_pod;                                   # { name, address }
#   $d->wait_ready($pod);
#   $d->update_volumes;                                      # after a change of %secrets, or of $d->config_map
#   $d->terminate($pod);  $d->wait_ended($pod);
#
# Only the readiness probe takes a pod out of the Service. Kubernetes is quicker, because it also does that when the pod is deleted.
package Deployment;

use strict;
use warnings;
use Pods qw($logs $scratch $top add_network add_service attempt endpoints in_background mount_files publish read_file remove_network
    spawn wait_until withdraw);
use File::Path qw(make_path);
use HTTP::Tiny;
use List::Util qw(first);
use POSIX qw(WNOHANG);
use Time::HiRes qw(sleep);
use YAML::XS qw(LoadFile);

my $image_tool = "$top/tests/tools/image";

sub new
{
    my ($class, $file, %options) = @_;
    my %object = map { $_->{kind} => $_ } LoadFile($file);
    my $spec = $object{Deployment}{spec}{template}{spec};
    my $self = bless { %options, object => \%object, spec => $spec, container => $spec->{containers}[0], pods => [], made => 0 }, $class;
    add_service($self->service, $object{Service}{spec}{ports}[0]{port});
    return $self;
}

sub service { my ($self) = @_; return $self->{object}{Service}{metadata}{name} }
sub replicas { my ($self) = @_; return $self->{object}{Deployment}{spec}{replicas} }
sub config_map { my ($self) = @_; return $self->{object}{ConfigMap}{data} }
sub grace_period { my ($self) = @_; return $self->{spec}{terminationGracePeriodSeconds} }
sub pods { my ($self) = @_; return @{ $self->{pods} } }

# Returns the number of a port that the container names.
sub port { my ($self, $name) = @_; return (first { $_->{name} eq $name } @{ $self->{container}{ports} })->{containerPort} }

# Returns the files (path => text) of one source of a projected volume.
sub files_of
{
    my ($self, $source) = @_;
    my ($kind, $wanted) = %$source;
    my %known = (secret => $self->{secrets}, configMap => { $self->{object}{ConfigMap}{metadata}{name} => $self->config_map });
    my $data = $known{$kind}{ $wanted->{name} } or die "there is no $kind $wanted->{name}\n";
    return %$data unless $wanted->{items};
    return map { $_->{path} => $data->{ $_->{key} } // die "$wanted->{name} has no key $_->{key}\n" } @{ $wanted->{items} };
}

sub update_volumes
{
    my ($self, @pods) = @_;
    for my $pod (@pods ? @pods : $self->pods) {
        for my $volume (grep { $_->{projected} } @{ $self->{spec}{volumes} }) {
            mount_files("$scratch/$pod->{name}/$volume->{name}", $self->{spec}{securityContext}{fsGroup}, oct $volume->{projected}{defaultMode},
                map { $self->files_of($_) } @{ $volume->{projected}{sources} });
        }
    }
    return;
}

# Makes the pod's volumes, and returns the options of the image tool that mount them.
sub make_volumes
{
    my ($self, $pod) = @_;
    my @options = ('--mount', '/etc/resolv.conf:/etc/resolv.conf:ro');
    for my $mount (@{ $self->{container}{volumeMounts} }) {
        my $folder = "$scratch/$pod->{name}/$mount->{name}";
        make_path($folder);
        chown 0, $self->{spec}{securityContext}{fsGroup}, $folder;
        chmod oct 2777, $folder;
        push @options, '--mount', "$folder:$mount->{mountPath}" . ($mount->{readOnly} ? ':ro' : '');
    }
    $self->update_volumes($pod);
    return @options;
}

# Returns whether a probe of the container passes now.
sub passes
{
    my ($self, $pod, $name) = @_;
    my $probe = $self->{container}{$name};
    my $url = "http://$pod->{address}:" . $self->port($probe->{httpGet}{port}) . $probe->{httpGet}{path};
    return HTTP::Tiny->new(timeout => $probe->{timeoutSeconds} // 1, http_proxy => undef, proxy => undef)->get($url)->{success};
}

# Calls `$report` whenever the probe passes, or has failed often enough, until the pod is removed.
sub start_probe
{
    my ($self, $pod, $name, $report) = @_;
    my $probe = $self->{container}{$name};
    my $failures = 0;
    return in_background("$pod->{name}-probes", sub {
        while (-e "/run/netns/$pod->{name}") {
            sleep $probe->{periodSeconds};
            $failures = $self->passes($pod, $name) ? 0 : $failures + 1;
            $report->(!$failures) if !$failures || $failures == ($probe->{failureThreshold} // 3);
        }
    });
}

sub add_pod
{
    my ($self) = @_;
    my $name = 'tanist-' . ++$self->{made};
    my $pod = { name => $name, address => add_network($name) };
    my ($user, $limits) = ($self->{spec}{securityContext}, $self->{container}{securityContext});
    my $pidfile = "$scratch/$name.pid";
    $pod->{runner} = spawn($name, $image_tool, 'run', $ENV{PODS_IMAGE}, '--netns', $name, '--hostname', $name, '--pidfile', $pidfile,
        '--user', "$user->{runAsUser}:$user->{runAsGroup}", '--groups', $user->{fsGroup}, $self->make_volumes($pod),
        $limits->{readOnlyRootFilesystem} ? '--read-only' : (), $limits->{allowPrivilegeEscalation} ? () : '--no-new-privileges',
        "@{ $limits->{capabilities}{drop} }" eq 'ALL' ? '--cap-drop-all' : (), '--', @{ $self->{container}{args} });
    $pod->{pid} = wait_until("$name starts", sub { -s $pidfile && 0 + read_file($pidfile) });
    my $target = $self->port($self->{object}{Service}{spec}{ports}[0]{targetPort});
    $self->start_probe($pod, readinessProbe => sub {
        my ($passed) = @_;
        return if !$passed == !$self->is_ready($pod);
        return $passed ? publish($self->service, $pod->{address}, $target) : withdraw($self->service, $pod->{address});
    });
    $self->start_probe($pod, livenessProbe => sub { my ($passed) = @_; return $passed || kill 'KILL', $pod->{pid} });
    push @{ $self->{pods} }, $pod;
    return $pod;
}

sub is_ready { my ($self, $pod) = @_; return scalar grep { $_ eq $pod->{address} } endpoints($self->service) }
sub wait_ready { my ($self, $pod) = @_; return wait_until("$pod->{name} is ready", sub { $self->is_ready($pod) }) }

# As `kubectl logs` and `kubectl exec`.
sub log_of { my ($self, $pod) = @_; return read_file("$logs/$pod->{name}.log") }
sub exec_in { my ($self, $pod, @command) = @_; return attempt($image_tool, 'exec', $pod->{pid}, @command) }

sub terminate { my ($self, $pod) = @_; return kill 'TERM', $pod->{pid} }

# Waits until the container has ended by itself, removes the pod, and returns the wait status.
sub wait_ended
{
    my ($self, $pod) = @_;
    wait_until("$pod->{name} ends", sub { waitpid($pod->{runner}, WNOHANG) > 0 });
    my $status = $?;
    remove_network($pod->{name});
    withdraw($self->service, $pod->{address});
    $self->{pods} = [ grep { $_ != $pod } $self->pods ];
    return $status;
}

1;
