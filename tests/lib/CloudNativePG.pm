# A stand-in for CloudNativePG: real servers in pods, which get the operator's settings, roles, rules, certificates and services, and
# are stopped and promoted in its ways. Its pods keep their names and data, and get a new address whenever they are made again.
#
#   my $c = CloudNativePG->new($file, secrets => \%secrets);    # the file has a Cluster; the operator adds its two secrets
#   $c->sql($c->primary, 'SELECT 1');                           # as postgres
#   $c->replace_pod($_) for $c->replicas;
#   $c->switch_over;
#
# Left out: the CSV log, the archive, and the copies of slots on replicas. A pod is ready as soon as its server is, and DNS has no cache.
package CloudNativePG;

use strict;
use warnings;
use Pods qw($scratch $top add_network add_service attempt publish read_file remove_network run spawn wait_until withdraw write_file);
use Digest::SHA qw(sha256_hex);
use POSIX qw(WNOHANG);
use YAML::XS qw(LoadFile);

my $certificates = "$scratch/certificates";
my @as_postgres = qw(setpriv --reuid=postgres --regid=postgres --clear-groups env -C /);
my $bindir = run("$top/contrib/demo/pg-bindir");

my %settings = (
    archive_command => 'true', archive_mode => 'on', archive_timeout => '5min', dynamic_shared_memory_type => 'posix',
    full_page_writes => 'on', hot_standby => 'true', listen_addresses => '*', max_parallel_workers => 32, max_replication_slots => 32,
    max_worker_processes => 32, port => 5432, restart_after_crash => 'false', shared_memory_type => 'mmap', ssl => 'on',
    ssl_ca_file => "$certificates/ca.crt", ssl_cert_file => "$certificates/server.crt", ssl_key_file => "$certificates/server.key",
    ssl_max_protocol_version => 'TLSv1.3', ssl_min_protocol_version => 'TLSv1.3', wal_keep_size => '512MB', wal_level => 'logical',
    wal_log_hints => 'on', wal_receiver_timeout => '5s', wal_sender_timeout => '5s');

# The Cluster's own rules stand between these.
my @first_rules = ('local all cnpg_metrics_exporter peer map=cnpg_metrics_exporter', 'local all all peer map=local',
    (map { "hostssl $_ streaming_replica all cert map=cnpg_streaming_replica" } qw(postgres replication)),
    'hostssl all cnpg_pooler_pgbouncer all cert map=cnpg_pooler_pgbouncer');
my $last_rule = 'host all all all scram-sha-256';
my @maps = ('local postgres postgres', 'cnpg_streaming_replica streaming_replica streaming_replica', join(' ', ('cnpg_pooler_pgbouncer') x 3),
    'cnpg_metrics_exporter postgres cnpg_metrics_exporter');

sub lines { my @lines = @_; return join '', map { "$_\n" } @lines }
sub spec { my ($self) = @_; return $self->{spec} }
sub primary { my ($self) = @_; return $self->{primary} }
sub instances { my ($self) = @_; return grep { $_->{pid} } @{ $self->{instances} } }
sub replicas { my ($self) = @_; return grep { $_ != $self->primary } $self->instances }
sub program { my ($self, $name) = @_; return "$bindir/$name" }

sub psql
{
    my ($self, $instance, $database) = @_;
    return (@as_postgres, "$bindir/psql", qw(-XAtq -v ON_ERROR_STOP=1 -h), $instance->{home}, '-d', $database // 'postgres');
}

sub sql { my ($self, $instance, $sql, $database) = @_; return run($self->psql($instance, $database), '-c', $sql) }

# ---- Certificates ----

sub services { my ($self) = @_; return map { $_->{serviceTemplate} } @{ $self->{spec}{managed}{services}{additional} } }

sub sign
{
    my ($file, $name, @extensions) = @_;
    run(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90), '-subj', "/CN=$name",
        '-CA', "$certificates/ca.crt", '-CAkey', "$certificates/ca.key", '-keyout', "$certificates/$file.key", '-out', "$certificates/$file.crt",
        map { ('-addext', $_) } 'basicConstraints=CA:FALSE', @extensions);
    run('chown', 'postgres', "$certificates/$file.key");
    return;
}

# Renews the CA, which keeps its key, and the server's certificate. The servers get them at once, and so do the two secrets.
sub renew_certificates
{
    my ($self) = @_;
    my @services = map { "$self->{name}-$_" } qw(rw r ro);
    my @names = map { ($_, "$_.default", "$_.default.svc", "$_.default.svc.cluster.local") } @services;
    push @names, @{ $self->{spec}{certificates}{serverAltDNSNames} };
    run(qw(openssl req -x509 -days 90), '-subj', "/OU=default/CN=$self->{name}", '-key', "$certificates/ca.key", '-out', "$certificates/ca.crt");
    sign('server', "$self->{name}-rw", 'extendedKeyUsage=serverAuth', 'subjectAltName=' . join ',', map { "DNS:$_" } @names);
    $self->{secrets}{"$self->{name}-ca"} = { map { ("ca.$_" => read_file("$certificates/ca.$_")) } qw(crt key) };
    $self->{secrets}{"$self->{name}-server"} = { map { ("tls.$_" => read_file("$certificates/server.$_")) } qw(crt key) };
    kill 'HUP', map { $_->{pid} } $self->instances;
    return;
}

sub certificate { my ($self, $file) = @_; return "$certificates/$file" }

# ---- One instance ----

sub slot_of { my ($instance) = @_; return "_cnpg_$instance->{name}" =~ tr/-/_/r }

sub conninfo
{
    my ($self, $instance) = @_;
    return "host=$self->{name}-rw user=streaming_replica application_name=$instance->{name} sslmode=verify-ca "
        . "sslrootcert=$certificates/ca.crt sslcert=$certificates/replication.crt sslkey=$certificates/replication.key";
}

sub write_configuration
{
    my ($self, $instance) = @_;
    my %all = (%settings, %{ $self->{spec}{postgresql}{parameters} }, cluster_name => $self->{name});
    $all{'cnpg.config_sha256'} = sha256_hex(map { "$_=$all{$_}" } sort keys %all);
    @all{qw(unix_socket_directories primary_conninfo primary_slot_name)} = ($instance->{home}, $self->conninfo($instance), slot_of($instance));
    write_file("$instance->{data}/custom.conf", lines(map { "$_ = '$all{$_}'" } sort keys %all));
    write_file("$instance->{data}/pg_hba.conf", lines(@first_rules, @{ $self->{spec}{postgresql}{pg_hba} }, $last_rule));
    write_file("$instance->{data}/pg_ident.conf", lines(@maps));
    write_file("$instance->{data}/standby.signal", '') if $instance != $self->primary;
    run(qw(chown -R postgres:), $instance->{home});
    return;
}

# Applies a change of the spec that needs no restart.
sub reconfigure
{
    my ($self) = @_;
    $self->write_configuration($_) for $self->instances;
    kill 'HUP', map { $_->{pid} } $self->instances;
    return;
}

# Returns the names of the services that select the instance.
sub services_of
{
    my ($self, $instance) = @_;
    my %selects = (r => 1, rw => $instance == $self->primary, ro => $instance != $self->primary);
    return ($selects{rw} ? "$self->{name}-rw" : (),
        map { $_->{serviceTemplate}{metadata}{name} } grep { $selects{ $_->{selectorType} } } @{ $self->{spec}{managed}{services}{additional} });
}

sub mark_ready { my ($self, $instance) = @_; publish($_, $instance->{address}, 5432) for $self->services_of($instance); return }
sub mark_not_ready { my ($self, $instance) = @_; withdraw($_, $instance->{address}) for $self->services_of($instance); return }

sub wait_streaming
{
    my ($self, @replicas) = @_;
    my $senders = q(SELECT application_name FROM pg_stat_replication WHERE state = 'streaming');
    wait_until("$_->{name} streams", sub { $self->sql($self->primary, $senders) =~ /^$_->{name}$/m }) for @replicas;
    return;
}

sub start
{
    my ($self, $instance) = @_;
    $instance->{address} //= add_network($instance->{name});
    $self->write_configuration($instance);
    $instance->{pid} = spawn($instance->{name}, qw(ip netns exec), $instance->{name}, @as_postgres, "$bindir/postgres", '-D', $instance->{data});
    wait_until("$instance->{name} accepts connections", sub { !(attempt($self->psql($instance), '-c', 'SELECT'))[0] });
    $self->wait_streaming($instance) if $instance != $self->primary;
    return $self->mark_ready($instance);
}

# A smart shutdown has 180 s under the operator, which then ends all sessions. Here it must end by itself, and sooner.
sub stop
{
    my ($self, $instance, $mode) = @_;
    $self->sql($instance, 'CHECKPOINT');
    kill { smart => 'TERM', fast => 'INT' }->{$mode}, $instance->{pid};
    wait_until("the $mode shutdown of $instance->{name} ends", sub { waitpid($instance->{pid}, WNOHANG) > 0 });
    die "$instance->{name} ended with status $?\n" if $?;
    delete $instance->{pid};
    return;
}

sub remove_pod
{
    my ($instance) = @_;
    remove_network($instance->{name});
    delete $instance->{address};
    return;
}

# ---- What the operator does ----

# The role of a pod stays when it is deleted and made again, as for a new image.
sub replace_pod
{
    my ($self, $instance) = @_;
    $self->mark_not_ready($instance);
    $self->stop($instance, 'smart');
    remove_pod($instance);
    $self->start($instance);
    return $self->wait_streaming($self->replicas);
}

# The default way to apply a setting that needs a restart.
sub restart_primary
{
    my ($self) = @_;
    $self->stop($self->primary, 'smart');
    $self->start($self->primary);
    return $self->wait_streaming($self->replicas);
}

sub create_slots
{
    my ($self) = @_;
    $self->sql($self->primary, "SELECT pg_create_physical_replication_slot('${\ slot_of($_)}', true)")
        for grep { $_ != $self->primary } @{ $self->{instances} };
    return;
}

# Promotes the replica with the most WAL, once no replica receives any.
sub promote
{
    my ($self) = @_;
    my @replicas = $self->replicas;
    wait_until("$_->{name} receives no WAL", sub { !$self->sql($_, q(SELECT count(*) FROM pg_stat_wal_receiver WHERE status = 'streaming')) })
        for @replicas;
    my %received = map { $_ => $self->sql($_, q(SELECT pg_last_wal_receive_lsn() - '0/0')) } @replicas;
    ($self->{primary}) = sort { $received{$b} <=> $received{$a} } @replicas;
    $self->sql($self->primary, 'SELECT pg_promote()') eq 't' or die "the promotion did not end\n";
    $self->sql($self->primary, 'CHECKPOINT');
    # The operator sets the owner's password on each new primary, which gives it another salt.
    $self->sql($self->primary, q(ALTER ROLE app PASSWORD 'app-secret'));
    $self->create_slots;
    $self->mark_ready($self->primary);
    return $self->wait_streaming($self->replicas);
}

# A former primary returns as a replica.
sub rejoin
{
    my ($self, $instance) = @_;
    $instance->{address} //= add_network($instance->{name});
    unlink "$instance->{data}/postmaster.pid", glob "$instance->{home}/.s.PGSQL.*";
    run(qw(ip netns exec), $instance->{name}, @as_postgres, "$bindir/pg_rewind", '-D', $instance->{data},
        '--source-server', $self->conninfo($instance) . ' dbname=postgres');
    run('find', "$instance->{data}/pg_replslot", qw(-mindepth 1 -delete));
    return $self->start($instance);
}

sub switch_over
{
    my ($self) = @_;
    my $old = $self->primary;
    $self->stop($old, 'fast');
    $self->mark_not_ready($old);
    $self->promote;
    return $self->rejoin($old);
}

# Kills the primary's processes, and fails over. With `machine`, its pod vanishes first, so no connection is reset. Returns the instance.
sub kill_primary
{
    my ($self, $what) = @_;
    my $old = $self->primary;
    my $pids = sub { split ' ', run(qw(ip netns pids), $old->{name}) };
    run(qw(ip -n), $old->{name}, qw(route delete default)) if $what eq 'machine';
    wait_until("the processes of $old->{name} have ended", sub { !kill 'KILL', $pids->() });
    waitpid delete $old->{pid}, 0;
    $self->mark_not_ready($old);
    remove_pod($old) if $what eq 'machine';
    $self->promote;
    return $old;
}

# Makes the managed roles agree with the spec and their secrets.
sub reconcile_roles
{
    my ($self) = @_;
    for my $role (@{ $self->{spec}{managed}{roles} }) {
        my $secret = $self->{secrets}{ $role->{passwordSecret}{name} };
        die "the secret of $role->{name} is for another role\n" if $secret->{username} ne $role->{name};
        my $verb = $self->sql($self->primary, "SELECT count(*) FROM pg_roles WHERE rolname = '$role->{name}'") ? 'ALTER' : 'CREATE';
        my @rights = map { $role->{$_} ? $_ : "no$_" } qw(login replication superuser);
        $self->sql($self->primary, "$verb ROLE $role->{name} @rights PASSWORD '$secret->{password}'");
        $self->sql($self->primary, "GRANT $_ TO $role->{name}") for @{ $role->{inRoles} };
    }
    return;
}

sub bootstrap
{
    my ($self) = @_;
    my ($first, @others) = @{ $self->{instances} };
    run(qw(install -d -o postgres), map { $_->{home} } $first, @others);
    run(@as_postgres, "$bindir/initdb", qw(--no-sync --encoding=UTF8 --locale=C -D), $first->{data});
    write_file("$first->{data}/postgresql.conf", read_file("$first->{data}/postgresql.conf") . "include 'custom.conf'\n");
    $self->start($self->{primary} = $first);
    $self->sql($first, $_) for q(CREATE ROLE app LOGIN PASSWORD 'app-secret'), 'CREATE DATABASE app OWNER app',
        'CREATE USER cnpg_metrics_exporter IN ROLE pg_monitor', 'CREATE USER streaming_replica REPLICATION',
        'GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), '
        . 'pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) TO streaming_replica';
    $self->create_slots;
    for my $instance (@others) {
        run(@as_postgres, "$bindir/pg_basebackup", qw(--no-sync --checkpoint=fast -D), $instance->{data}, '-d', $self->conninfo($instance));
        $self->start($instance);
    }
    return $self->reconcile_roles;
}

sub new
{
    my ($class, $file, %options) = @_;
    my $cluster = LoadFile($file);
    my $self = bless { %options, name => $cluster->{metadata}{name}, spec => $cluster->{spec} }, $class;
    my @names = map { "$self->{name}-$_" } 1 .. $self->{spec}{instances};
    $self->{instances} = [ map { { name => $_, home => "$scratch/$_", data => "$scratch/$_/pgdata" } } @names ];
    add_service("$self->{name}-rw", 5432);
    add_service($_->{metadata}{name}, ($_->{spec}{clusterIP} // '') eq 'None' ? () : 5432) for $self->services;
    mkdir $certificates;
    run(qw(openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:P-256 -out), "$certificates/ca.key");
    $self->renew_certificates;
    sign('replication', 'streaming_replica', 'extendedKeyUsage=clientAuth');
    $self->bootstrap;
    return $self;
}

1;
