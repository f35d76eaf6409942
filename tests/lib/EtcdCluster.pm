# N members of etcd on free loopback ports, with their data in the test's folder.
#
#   plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();
#   my $e = EtcdCluster->new(members => 3);
#   $e->urls;                          # for [coordination] etcd; $e->urls('m2', 'm1') in another order
#   $e->put('/a', 'x');  $e->get('/a');  $e->leader;
#   $e->kill9('m1');  $e->stop('m1');  $e->freeze('m1');  $e->thaw('m1');  $e->start('m1');  $e->wait_ready;
#   $e->auth('tanist', 'secret', '/tanist/');      # on, with a user who may read and write what begins so
package EtcdCluster;

use strict;
use warnings;
use TestEnv qw(poll_until);
use HTTP::Tiny;
use JSON::PP ();
use MIME::Base64 qw(encode_base64 decode_base64);
use POSIX ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;

my %pids;    # all that run, of all clusters
my $count = 0;

# Why there can be none here; empty if there can.
sub missing
{
    return '' if grep { -x "$_/etcd" } split /:/, $ENV{PATH};
    return 'etcd is not installed: run make deps';
}

# Options: members (3); args => [ more arguments of etcd ]; places => { m1 => { host => ..., run => [ what its command begins with ] }, ... }; tls => { ca, cert, key } (files): another port of each speaks TLS, and wants a client's certificate.
sub new
{
    my ($class, %o) = @_;
    my $self = bless { members => {}, order => [], tls => $o{tls}, args => $o{args} // [], number => ++$count }, $class;
    for my $i (1 .. $o{members} // 3) {
        my $name = "m$i";
        push @{ $self->{order} }, $name;
        $self->{members}{$name} = {
            host   => '127.0.0.1',
            run    => [],
            %{ $o{places}{$name} // {} },
            client => PostgreSQL::Test::Cluster::get_free_port(),
            peer   => PostgreSQL::Test::Cluster::get_free_port(),
            tls    => $o{tls} && PostgreSQL::Test::Cluster::get_free_port(),
            dir    => PostgreSQL::Test::Utils::tempdir("etcd_$name"),
            log    => "$PostgreSQL::Test::Utils::log_path/etcd" . ($count > 1 ? $count : '') . "_$name.log",
        };
    }
    $self->start($_) for $self->names;
    $self->wait_ready;
    return $self;
}

sub names { return @{ $_[0]{order} } }
sub member { my ($self, $name) = @_; return $self->{members}{$name} // die "no member $name\n" }
sub url { my ($self, $name) = @_; my $m = $self->member($name); return "http://$m->{host}:$m->{client}" }
sub urls { my ($self, @names) = @_; return join ',', map { $self->url($_) } @names ? @names : $self->names }
sub tls_urls { my ($self) = @_; return join ',', map { 'https://127.0.0.1:' . $self->member($_)->{tls} } $self->names }
sub running { my ($self, $name) = @_; return defined $self->member($name)->{pid} }

# %env: variables of etcd for this start.
sub start
{
    my ($self, $name, %env) = @_;
    my $m = $self->member($name);
    die "$name runs\n" if $m->{pid};
    my $tls = $self->{tls};
    my @tls = $tls ? ('--cert-file', $tls->{cert}, '--key-file', $tls->{key}, '--trusted-ca-file', $tls->{ca}, '--client-cert-auth') : ();
    my $peer = sub { my $p = $self->member($_[0]); return "http://$p->{host}:$p->{peer}" };
    my @command = (
        @{ $m->{run} }, 'etcd', '--name', $name, '--data-dir', "$m->{dir}/data",
        '--listen-client-urls', $self->url($name) . ($tls ? ",https://127.0.0.1:$m->{tls}" : ''), '--advertise-client-urls', $self->url($name),
        '--listen-peer-urls', $peer->($name), '--initial-advertise-peer-urls', $peer->($name),
        '--initial-cluster', join(',', map { "$_=" . $peer->($_) } $self->names),
        '--initial-cluster-token', "test-$$-$self->{number}", '--logger', 'zap', '--bcrypt-cost', 4, @tls, @{ $self->{args} });
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        TestEnv::own_session();
        $SIG{$_} = 'DEFAULT' for qw(TERM INT ALRM);
        alarm 0;
        delete @ENV{ grep { /^ETCD_/ } keys %ENV };
        local @ENV{ keys %env } = values %env;
        open STDIN,  '<',  '/dev/null';
        open STDOUT, '>>', $m->{log};
        open STDERR, '>&', \*STDOUT;
        POSIX::close($_) for 3 .. 255;    # pipes of IPC::Run, whose other ends wait for their end
        { exec @command }
        POSIX::_exit(127);
    }
    $pids{$pid} = 1;
    $m->{pid} = $pid;
    return;
}

sub _end
{
    my ($self, $name, $signal) = @_;
    my $pid = delete $self->member($name)->{pid} // return;
    kill 'CONT', $pid;
    kill $signal, $pid;
    waitpid $pid, 0;
    delete $pids{$pid};
    return;
}

sub stop { my ($self, $name) = @_; return $self->_end($name, 'TERM') }
sub kill9 { my ($self, $name) = @_; return $self->_end($name, 'KILL') }
sub freeze { my ($self, $name) = @_; return TestEnv::suspend($self->member($name)->{pid} // die "$name does not run\n") }
sub thaw { my ($self, $name) = @_; return kill 'CONT', $self->member($name)->{pid} // return }

# One request to a member; the answer's object, or nothing if it was an error ($self->{error} then has its text).
sub ask
{
    my ($self, $name, $path, $body, $seconds) = @_;
    my %headers = ('Content-Type' => 'application/json');
    $headers{Authorization} = $self->{token} if $self->{token};
    my $r = HTTP::Tiny->new(timeout => $seconds // 5, proxy => undef, http_proxy => undef)
        ->post($self->url($name) . $path, { headers => \%headers, content => JSON::PP::encode_json($body) });
    $self->{error} = $r->{success} ? '' : $r->{content};
    return $r->{success} ? JSON::PP::decode_json($r->{content}) : undef;
}

# The first answer of any member that runs.
sub _ask_any
{
    my ($self, $path, $body) = @_;
    for my $name (grep { $self->running($_) } $self->names) {
        my $r = $self->ask($name, $path, $body);
        return $r if $r;
    }
    die "$path: no member answers: $self->{error}\n";
}

sub put
{
    my ($self, $key, $value) = @_;
    return $self->_ask_any('/v3/kv/put', { key => encode_base64($key, ''), value => encode_base64($value, '') });
}

sub get
{
    my ($self, $key) = @_;
    my $r = $self->_ask_any('/v3/kv/range', { key => encode_base64($key, '') });
    return $r->{kvs} ? decode_base64($r->{kvs}[0]{value} // '') : undef;
}

# Name of the member that leads, if the one that is asked knows of one.
sub leader
{
    my ($self) = @_;
    my (%name_of, $leader);
    for my $name (grep { $self->running($_) } $self->names) {
        my $r = $self->ask($name, '/v3/maintenance/status', {}, 1) or next;
        $name_of{ $r->{header}{member_id} } = $name;
        $leader = $r->{leader} if $r->{leader};
    }
    return defined $leader ? $name_of{$leader} : undef;
}

# Returns true if root could log in at that member. The methods above use the new token.
sub _log_in
{
    my ($self, $name) = @_;
    # etcd refuses even a login that carries a void token.
    my $r = do { local $self->{token} = undef; $self->ask($name, '/v3/auth/authenticate', { name => 'root', password => 'root' }, 1) } or return 0;
    $self->{token} = $r->{token};
    return 1;
}

# Every member that runs answers a request that needs the majority. With authentication that is a login, because a restart voids tokens.
sub wait_ready
{
    my ($self) = @_;
    for my $name (grep { $self->running($_) } $self->names) {
        poll_until(sub { $self->{token} ? $self->_log_in($name) : $self->ask($name, '/v3/kv/range', { key => 'eA==' }, 1) });
    }
    return;
}

# Switches authentication on, for good; the methods above then ask as root.
sub auth
{
    my ($self, $user, $password, $prefix) = @_;
    my $end = substr($prefix, 0, -1) . chr(ord(substr $prefix, -1) + 1);
    my @steps = (
        [ 'role/add', { name => 'root' } ], [ 'user/add', { name => 'root', password => 'root' } ],
        [ 'user/grant', { user => 'root', role => 'root' } ],
        [ 'role/add', { name => 'test' } ], [ 'user/add', { name => $user, password => $password } ],
        [ 'role/grant', { name => 'test',
                perm => { permType => 'READWRITE', key => encode_base64($prefix, ''), range_end => encode_base64($end, '') } } ],
        [ 'user/grant', { user => $user, role => 'test' } ], [ 'enable', {} ]);
    $self->_ask_any("/v3/auth/$_->[0]", $_->[1]) for @steps;
    poll_until(sub { $self->_log_in($_) }) for grep { $self->running($_) } $self->names;
    return;
}

END {
    my $status = $?;
    kill 'KILL', $_ for keys %pids;
    waitpid $_, 0 for keys %pids;
    $? = $status;
}

1;
