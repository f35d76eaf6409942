# A main site with pg1, pg2, one tanist and one etcd, and a standby site whose hosts pg3, pg4, ... each have a server, a tanist and etcd.
# The settings for failovers are those that `tanist init` writes, and only tanist starts servers.
#
#   my $s = TwoSites->new(west => 2);
#   $s->off('main', 'pg3');  $s->on('pg3');
#   $s->run('pg3', qw(site takeover west --yes));     # "EXIT_CODE OUTPUT"
package TwoSites;

use strict;
use warnings;
use EtcdCluster;
use JSON::PP ();
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use Test::More;

sub new
{
    my ($class, %o) = @_;
    my %etcd = (main => EtcdCluster->new(members => 1), west => EtcdCluster->new(members => $o{west}));
    my $c = TanistCluster->new(replicas => 1 + $o{west});
    my @west = map { 'pg' . (2 + $_) } 1 .. $o{west};
    my $self = bless { cluster => $c, repair => NodeRepair->new($c), etcd => \%etcd, west => \@west }, $class;
    $c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
    for my $host ('main', @west) {
        $self->{tanist}{$host} = Tanist->new(cluster => $c, name => "tanist_$host", settings => {
            coordination => { etcd => $etcd{main}->urls, name => $host, zone => $host eq 'main' ? undef : 'west' },
            'site west'  => { etcd => $etcd{west}->urls },
            failover     => { standby_zones => 'west', node_command => $self->{repair}->command, synchronous => 'quorum', quorum_yield => '5s' },
            map { ("node $_" => { zone => 'west' }) } @west });
        $self->{tanist}{$host}->start(topology => 0);
    }
    $self->wait_ready;
    return $self;
}

sub tanist { my ($self, $host) = @_; return $self->{tanist}{$host} }
sub run { my ($self, $host, @words) = @_; my ($rc, $out, $err) = $self->tanist($host)->cli(@words); note($out, $err); return "$rc $out$err" }

# Returns that part of `tanist status`, which works without a primary.
sub status
{
    my ($self, $host, $part) = @_;
    return @{ JSON::PP::decode_json(($self->tanist($host)->cli(qw(status --format json)))[1])->{$part} };
}

sub site { my ($self, $host, $name) = @_; return (grep { $_->{site} eq $name } $self->status($host, 'sites'))[0] }
sub cluster_row { my ($self, $host) = @_; return ($self->status($host, 'clusters'))[0] }
sub rows { my ($self, $node) = @_; return eval { $self->{cluster}->sql($node, q(SELECT string_agg(a::text, ' ' ORDER BY a) FROM t), 'app') } // '' }

# Inserts a row as soon as that tanist takes writes.
sub insert
{
    my ($self, $host, $value) = @_;
    poll_until(sub { $self->cluster_row($host)->{can_write} });
    return $self->tanist($host)->safe_psql('app', "INSERT INTO t VALUES ($value)");
}

# Waits until the main site leads with a quorum, and the west streams through one relay.
sub wait_ready
{
    my ($self) = @_;
    poll_until(sub { my $row = $self->cluster_row('main'); $row->{failover_safe} && $row->{authority} eq 'held' });
    $self->{cluster}->poll_sql($self->cluster_row('main')->{writer}, "SELECT count(*) = 2 FROM $TestEnv::senders");
    for my $host (@{ $self->{west} }) {
        $self->{cluster}->poll_sql($host, q(SELECT count(*) = 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'));
        poll_until(sub { my $row = $self->site($host, 'west'); $row->{can_take_over} && $row->{etcd} eq 'ready' });
    }
    return;
}

sub _etcd { my ($self, $host) = @_; return $host =~ /^pg(\d)/ ? ($self->{etcd}{west}, 'm' . ($1 - 2)) : ($self->{etcd}{main}, 'm1') }
sub _nodes { my ($host) = @_; return $host eq 'main' ? qw(pg1 pg2) : $host }

sub off
{
    my ($self, @hosts) = @_;
    $self->tanist($_)->stop(signal => 'KILL', check => 0) for @hosts;
    for my $host (@hosts) {
        my ($etcd, $member) = $self->_etcd($host);
        $etcd->kill9($member);
    }
    $self->{repair}->power_off($_) for map { _nodes($_) } @hosts;
    return;
}

sub on
{
    my ($self, @hosts) = @_;
    for my $host (@hosts) {
        my ($etcd, $member) = $self->_etcd($host);
        $self->{repair}->power_on($_) for _nodes($host);
        $etcd->start($member);
        $self->tanist($host)->start(topology => 0);
    }
    return;
}

sub restart_etcd
{
    my ($self, $host, %env) = @_;
    my ($etcd, $member) = $self->_etcd($host);
    $etcd->stop($member);
    return $etcd->start($member, %env);
}

1;
