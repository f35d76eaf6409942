# A logical subscriber of the clients' rows, which must follow every change of the primary. PostgreSQL 17 and later.
#
#   my $c = ChaosNodes->new(conf => $ChaosSubscriber::conf);
#   my $s = ChaosSubscriber->new($c, $conninfo);      # before the clients begin
#   $s->digest eq $c->must($primary, $ChaosSubscriber::digest, 'app')
package ChaosSubscriber;

use strict;
use warnings;
use PostgreSQL::Test::Cluster;
use ChaosJudge;

# The settings that PostgreSQL's manual asks of the nodes for slots with failover = true.
our $conf = "wal_level = logical\nhot_standby_feedback = on\nsync_replication_slots = on\n";

# A query whose result differs if a row is missing or is there twice.
our $digest = q{SELECT count(*) || ' rows, ' || coalesce(sum(hashtext(client || ' ' || seq)), 0) FROM (TABLE keyed UNION ALL TABLE plain) r};

# Starts a server that subscribes by $conninfo. The tables must be empty, and pg1 the primary.
sub new
{
    my ($class, $cluster, $conninfo) = @_;
    $cluster->must('pg1', 'CREATE PUBLICATION ledger FOR TABLE keyed, plain', 'app');
    my $server = PostgreSQL::Test::Cluster->new('subscriber');
    $server->init;
    $server->append_conf('postgresql.conf', "wal_receiver_timeout = 5s\nwal_retrieve_retry_interval = 500ms\nlog_statement = none");
    $server->start;
    $server->safe_psql('postgres', "CREATE ROLE app; $ChaosJudge::ddl");
    $server->safe_psql('postgres', "CREATE SUBSCRIPTION ledger CONNECTION \$\$$conninfo\$\$ PUBLICATION ledger WITH (failover, copy_data = off)");
    return bless { server => $server }, $class;
}

sub digest { my ($self) = @_; return $self->{server}->safe_psql('postgres', $digest) }

1;
