# A stand-in for a managed service, set up as doc/managed.md says: servers with TLS behind endpoints, and no superuser for tanist.
#
#   my $s = ManagedService->new(replicas => 1);     # db-rw.example.com leads to pg1, db-ro.example.com to pg2
#   my $t = $s->tanist;                             # with the page's configuration; not started
#   $s->point('db-rw.example.com', 'pg3');
package ManagedService;

use strict;
use warnings;
use TestEnv qw($top);
use File::Copy qw(copy);
use Hosts;
use PostgreSQL::Test::Utils qw(slurp_file append_to_file system_or_bail);
use Relay;
use Tanist;
use TanistCluster;

sub new
{
    my ($class, %o) = @_;
    my $page = slurp_file("$top/doc/managed.md");
    my ($sql) = $page =~ /^```sql\n(.*?)^```$/ms;
    my ($ini) = $page =~ /^```ini\n(.*?)^```$/ms;

    # One self-signed certificate stands for the provider's CA, its servers and tanist.
    my $etc = PostgreSQL::Test::Utils::tempdir_short();
    system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=test),
        '-addext', 'subjectAltName=DNS:db-rw.example.com,DNS:db-ro.example.com', '-keyout', "$etc/server.key", '-out', "$etc/server.crt");
    copy("$etc/server.crt", "$etc/provider.crt") or die "copy: $!\n";
    append_to_file("$etc/pgpass", "*:*:*:tanist:secret\n");
    chmod 0600, "$etc/server.key", "$etc/pgpass";

    my $c = TanistCluster->new(%o, conf => "ssl = on\nssl_cert_file = '$etc/server.crt'\nssl_key_file = '$etc/server.key'");
    $c->sql('pg1', 'DROP ROLE tanist; CREATE ROLE admin LOGIN CREATEROLE CREATEDB; GRANT pg_monitor TO admin WITH ADMIN OPTION');
    $c->sql('pg1', "SET ROLE admin; $sql");
    $c->wait_catchup;

    my $port = PostgreSQL::Test::Cluster::get_free_port();
    $ini =~ s{/etc/tanist}{$etc}g;
    $ini =~ s/^(host = .*)/$1\nport = $port/mg;
    my $self = bless { cluster => $c, hosts => Hosts->new, ini => $ini }, $class;
    $self->{relays}{$_} = Relay->new(listen_host => _address($_), listen_port => $port, port => $c->node($_)->port) for $c->names;
    $self->point('db-rw.example.com', 'pg1');
    $self->point('db-ro.example.com', 'pg2');
    return $self;
}

sub _address { my ($node) = @_; return '127.0.0.' . (1 + $node =~ s/^pg//r) }

sub cluster { my ($self) = @_; return $self->{cluster} }
sub env     { my ($self) = @_; return $self->{hosts}->env }
sub relay   { my ($self, $node) = @_; return $self->{relays}{$node} }
sub point   { my ($self, $name, $node) = @_; return $self->{hosts}->set($name, _address($node)) }

# `edit` may change the page's text in $_.
sub tanist
{
    my ($self, %o) = @_;
    my $t = Tanist->new(env => $self->env, conf => '');
    local $_ = $self->{ini} =~ s/^(\[listen main\])/$1\naddress = 127.0.0.1\nport = ${\ $t->port}/mr;
    $o{edit}->() if $o{edit};
    $t->{conf} = "[tanist]\nstate_dir = ${\ $t->dir}\nlog_format = logfmt\nstop_timeout = 0\n$_";
    $t->write_conf;
    return $t;
}

1;
