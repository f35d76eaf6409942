# Does with contrib/container/compose.yaml what `docker compose` would, on the containers of Containers.pm. Volumes are in memory.
#
#   my $project = Compose->new(MONITOR_PASSWORD => 'secret');     # the variables of the caller's shell
#   $project->up;
#   my ($code, $output) = $project->container('tanist')->run('tanist', 'status');
#
# A key of the file that this module does not carry out is an error. Ports are not published: clients use the container's address.
package Compose;

use strict;
use warnings;
use Containers qw($top expect_only image_of wait_until);
use Cwd qw(abs_path);
use File::Path qw(make_path remove_tree);
use YAML::XS ();

my $FOLDER = "$top/contrib/container";
my $VOLUMES = '/run/containers/volumes';

# Returns a copy of the value with the variables filled in, and with YAML's merge keys resolved.
sub expand
{
    my ($value, $variables) = @_;
    return [ map { expand($_, $variables) } @$value ] if ref $value eq 'ARRAY';
    if (ref $value eq 'HASH') {
        my %all = (%{ $value->{'<<'} // {} }, %$value);
        delete $all{'<<'};
        return { map { $_ => expand($all{$_}, $variables) } keys %all };
    }
    return $value if !defined $value;
    return $value =~ s{\$(?:(\$)|\{(\w+):-([^\}]*)\}|(.*))}
        {$1 // (defined $4 ? die "# died: a variable has no default: \$$4\n" : length $variables->{$2} ? $variables->{$2} : $3)}ger;
}

sub new
{
    my ($class, %variables) = @_;
    my $file = expect_only('compose.yaml', expand(YAML::XS::LoadFile("$FOLDER/compose.yaml"), \%variables), qw(x-node services volumes));
    expect_only("the service $_", $file->{services}{$_}, qw(build cap_drop depends_on entrypoint environment healthcheck network_mode ports),
        qw(read_only security_opt stop_grace_period tmpfs user volumes)) for keys %{ $file->{services} };
    return bless { %$file, containers => {} }, $class;
}

sub services  { my ($self) = @_; return $self->{services} }
sub container { my ($self, $name) = @_; return $self->{containers}{$name} // die "# died: $name was not started\n" }

# Returns the folder of a named volume.
sub volume
{
    my ($self, $name) = @_;
    exists $self->{volumes}{$name} or die "# died: compose.yaml declares no volume $name\n";
    make_path("$VOLUMES/$name", { chmod => oct 755 });
    return "$VOLUMES/$name";
}

sub mount_option
{
    my ($self, $entry) = @_;
    my ($source, $rest) = split /:/, $entry, 2;
    return $source =~ m{^\./} ? ('--mount', "$FOLDER/$source:$rest") : ('--volume', $self->volume($source) . ":$rest");
}

# Returns the image and the options of `image run` for a service.
sub options_of
{
    my ($self, $service) = @_;
    my $build = expect_only('build', $service->{build}, qw(context dockerfile));
    my $dockerfile = abs_path("$FOLDER/$build->{context}/" . ($build->{dockerfile} // 'Dockerfile'));
    my %flag = (ALL => '--cap-drop-all', 'no-new-privileges:true' => '--no-new-privileges');
    my ($program, @arguments) = @{ $service->{entrypoint} // [] };
    my $environment = $service->{environment} // {};
    return (
        image_of($dockerfile =~ s{^\Q$top\E/}{}r),
        ($service->{user} ? ('--user', $service->{user}) : ()),
        ($service->{read_only} ? '--read-only' : ()),
        (map { $flag{$_} // die "# died: the test does not know $_\n" } map { @{ $service->{$_} // [] } } qw(cap_drop security_opt)),
        (map { ('--env', "$_=$environment->{$_}") } sort keys %$environment),
        (map { ('--tmpfs', $_) } @{ $service->{tmpfs} // [] }),
        (map { $self->mount_option($_) } @{ $service->{volumes} // [] }),
        ($program ? ('--entrypoint', $program, '--', @arguments) : ()));
}

sub is_healthy
{
    my ($self, $name) = @_;
    my ($kind, @command) = @{ $self->{services}{$name}{healthcheck}{test} };
    return ($self->container($name)->run($kind eq 'CMD-SHELL' ? ('/bin/sh', '-c') : (), @command))[0] == 0;
}

sub await_healthy { my ($self, $name) = @_; return wait_until("$name is healthy", sub { $self->is_healthy($name) }) }

sub await_condition
{
    my ($self, $name, $condition) = @_;
    return $self->await_healthy($name) if $condition eq 'service_healthy';
    die "# died: the test does not know $condition\n" if $condition ne 'service_completed_successfully';
    return $self->container($name)->await_end == 0 || die "# died: $name has failed:\n" . $self->container($name)->output . "\n";
}

# Returns these services and those that they depend on, each after its dependencies.
sub in_order
{
    my ($self, @names) = @_;
    my %seen;
    return grep { !$seen{$_}++ } map { ($self->in_order(sort keys %{ $self->{services}{$_}{depends_on} // {} }), $_) } @names;
}

# Starts these services, or all, after their dependencies. It does not wait until they are healthy themselves.
sub start
{
    my ($self, @names) = @_;
    for my $name ($self->in_order(@names ? @names : sort keys %{ $self->{services} })) {
        my $service = $self->{services}{$name};
        next if $self->{containers}{$name} && $self->{containers}{$name}->runs;
        $self->await_condition($_, $service->{depends_on}{$_}{condition}) for sort keys %{ $service->{depends_on} // {} };
        $self->{containers}{$name} = Containers->start($name, $self->options_of($service));
    }
    return;
}

# `up --wait`
sub up
{
    my ($self, @names) = @_;
    $self->start(@names);
    $self->await_healthy($_) for grep { $self->{services}{$_}{healthcheck} } @names ? @names : sort keys %{ $self->{services} };
    return;
}

sub kill_container
{
    my ($self, $name) = @_;
    $self->container($name)->signal('KILL');
    return $self->container($name)->await_end;
}

# Returns the exit code. Dies if the service needs more than its grace period.
sub stop
{
    my ($self, $name) = @_;
    my ($grace) = ($self->{services}{$name}{stop_grace_period} // '10s') =~ /^(\d+)s$/ or die "# died: $name: a grace period in seconds is needed\n";
    return $self->container($name)->stop($grace);
}

# Stops all services before their dependencies. Returns a hash of their exit codes.
sub down
{
    my ($self) = @_;
    return { map { $_ => $self->stop($_) } grep { $self->{containers}{$_} } reverse $self->in_order(sort keys %{ $self->{services} }) };
}

# Removes these volumes, or all.
sub remove_volumes
{
    my ($self, @names) = @_;
    remove_tree($self->volume($_)) for @names ? @names : keys %{ $self->{volumes} };
    return;
}

1;
