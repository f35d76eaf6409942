# A logical subscription as a writer of the database app. Its commits bypass tanist, and by default they do not wait for the flush.
package Subscription;

use strict;
use warnings;
use TanistCluster;

# Starts a server that publishes the tables which this SQL creates, and subscribes pg1 of the cluster, where they must exist already.
# Returns the publisher, as a cluster of one node.
sub create
{
    my ($c, $tables) = @_;
    my $publisher = TanistCluster->new(name => 'publisher', replicas => 0, conf => 'wal_level = logical');
    $publisher->sql('pg1', "SET ROLE app; $tables; RESET ROLE; CREATE PUBLICATION everything FOR ALL TABLES", 'app');
    my $conninfo = $publisher->node('pg1')->connstr('app') =~ s/'//gr;
    $c->sql('pg1', "CREATE SUBSCRIPTION everything CONNECTION '$conninfo user=postgres' PUBLICATION everything WITH (copy_data = off)", 'app');
    $publisher->wait_streaming(1);
    return $publisher;
}

1;
