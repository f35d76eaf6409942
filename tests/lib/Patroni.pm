# Real Patroni, which takes over the running servers of a TanistCluster without restarting them.
#
#   plan skip_all => Patroni::missing() if Patroni::missing();
#   my $p = Patroni->new(cluster => $c);      # starts etcd
#   $p->start_all;                            # or $p->start('pg1')
#   $p->url('pg1');  $p->leader;  $p->switchover('pg1', 'pg2');  $p->kill9('pg1');
package Patroni;

use strict;
use warnings;
use TestEnv qw(poll_until);
use EtcdCluster;
use HTTP::Tiny;
use JSON::PP qw(decode_json encode_json);
use POSIX ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;

my @all;

# Why Patroni cannot run here; empty if it can.
sub missing
{
    return 'Patroni is not installed: run make deps' unless grep { -x "$_/patroni" } split /:/, $ENV{PATH};
    return EtcdCluster::missing();
}

sub new
{
    my ($class, %o) = @_;
    my $self = bless {
        cluster => $o{cluster},
        etcd    => EtcdCluster->new(members => 1),
        dir     => PostgreSQL::Test::Utils::tempdir_short(),
        ports   => { map { $_ => PostgreSQL::Test::Cluster::get_free_port() } $o{cluster}->names },
        pids    => {},
        owner   => $$,
    }, $class;
    push @all, $self;
    return $self;
}

sub url { my ($self, $name) = @_; return "http://127.0.0.1:$self->{ports}{$name}" }

# JSON is YAML. The sslmode differs from the replicas' own, because Patroni 4 keeps a primary_conninfo that suits it, and
# _streams_from waits for a new one.
sub _configuration
{
    my ($self, $name) = @_;
    my $node = $self->{cluster}->node($name);
    my %address = map { $_ => '127.0.0.1:' . $node->port } qw(listen connect_address);
    return encode_json({
        scope     => 'test',
        name      => $name,
        restapi   => { map { $_ => "127.0.0.1:$self->{ports}{$name}" } qw(listen connect_address) },
        etcd3     => { hosts => $self->{etcd}->url('m1') =~ s{^http://}{}r },
        watchdog  => { mode  => 'off' },
        bootstrap => { dcs   => { ttl => 12 * $TestEnv::slow, loop_wait => 1, retry_timeout => 5 } },
        postgresql => {
            %address,
            data_dir       => $node->data_dir,
            pgpass         => "$self->{dir}/$name.pgpass",
            authentication => {
                superuser   => { username => 'tanist',     password => 'tanist-secret' },
                replication => { username => 'replicator', password => 'replicator-secret', sslmode => 'disable' },
            },
        },
    });
}

sub _get
{
    my ($self, $name, $path) = @_;
    return HTTP::Tiny->new(timeout => 10, no_proxy => '127.0.0.1')->get($self->url($name) . $path);
}

# Starts the Patroni of a node, without waiting for it.
sub start
{
    my ($self, $name) = @_;
    my $file = "$self->{dir}/$name.yml";
    append_to_file($file, $self->_configuration($name)) unless -e $file;
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        delete @ENV{ grep { /^(?:PG|PATRONI_)/ } keys %ENV };
        open STDIN,  '<',  '/dev/null';
        open STDOUT, '>>', "$PostgreSQL::Test::Utils::log_path/patroni_$name.log";
        open STDERR, '>&', \*STDOUT;
        POSIX::close($_) for 3 .. 255;
        { exec 'setpriv', '--pdeathsig', 'KILL', 'patroni', $file }
        POSIX::_exit(127);
    }
    $self->{pids}{$name} = $pid;
    return;
}

# The primary first. Returns when the leader knows every replica.
sub start_all
{
    my ($self) = @_;
    my $c = $self->{cluster};
    my $primary = $c->name_of($c->primary);
    $self->start($primary);
    poll_until(sub { $self->leader eq $primary && $self->_get($primary, '/config')->{success} });
    $self->start($_) for grep { $_ ne $primary } $c->names;
    $self->wait_members;
    return;
}

# Returns true if the replica streams with the settings that its Patroni has written.
sub _streams_from
{
    my ($self, $name, $leader) = @_;
    my $c = $self->{cluster};
    my $port = $c->node($leader)->port;
    return eval { $c->sql($name, <<"SQL") };
SELECT count(*) FROM pg_stat_wal_receiver WHERE status = 'streaming' AND sender_port = $port AND strpos(conninfo, '$self->{dir}') > 0
SQL
}

# Waits until every member runs on the timeline of the leader, and the replicas stream. What etcd says is not enough: the leader may
# drop the slot of a replica that reconnects before it is a member, and creates it again only in a later loop.
sub wait_members
{
    my ($self) = @_;
    return poll_until(sub {
        my $leader = $self->leader or return;
        return if grep { $_ ne $leader && !$self->_streams_from($_, $leader) } keys %{ $self->{pids} };
        my $answer = $self->_get($leader, '/cluster');
        my @members = $answer->{success} ? @{ decode_json($answer->{content})->{members} } : return;
        my %timelines = map { $_->{timeline} // 0 => 1 } @members;
        return keys %timelines == 1 && keys %{ $self->{pids} } == grep { $_->{state} =~ /^(?:running|streaming)$/ } @members;
    });
}

# The node whose Patroni says that it leads, or the empty string.
sub leader
{
    my ($self) = @_;
    return (grep { $self->_get($_, '/leader')->{success} } sort keys %{ $self->{pids} })[0] // '';
}

# Requests a switchover, and waits until `$to` leads. Patroni's own wait for the result is only two loops long.
sub switchover
{
    my ($self, $from, $to) = @_;
    my $answer = HTTP::Tiny->new(timeout => $TestEnv::timeout, no_proxy => '127.0.0.1')
        ->post($self->url($from) . '/switchover', { content => encode_json({ leader => $from, candidate => $to }) });
    die "switchover: $answer->{status} $answer->{content}\n" unless $answer->{success} || $answer->{content} =~ /status unknown/;
    return poll_until(sub { $self->leader eq $to });
}

# Kills Patroni alone. PostgreSQL goes on running.
sub kill9
{
    my ($self, $name) = @_;
    my $pid = delete $self->{pids}{$name} // die "Patroni of $name does not run\n";
    kill 'KILL', $pid;
    waitpid $pid, 0;
    return;
}

# Runs before the END of PostgreSQL::Test::Cluster, which stops the servers. Patroni may have stopped or restarted them.
END {
    local $? = $?;
    for my $self (grep { $_->{owner} == $$ } @all) {
        $self->kill9($_) for keys %{ $self->{pids} };
        $_->_update_pid(-1) for $self->{cluster}->nodes;
    }
}

1;
