# The lived-in servers of the test library are what their seed says.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use LivedIn;
use Wire;
use PostgreSQL::Test::Utils;
use Test::More;

sub drawn { my ($seed, @fresh) = @_; my $l = LivedIn->new(seed => $seed, fresh => \@fresh); return join "\n", $l->conf, $l->sql, $l->initdb_options, $l->timeline }
is(drawn(7), drawn(7), 'a seed gives the same server again');
isnt(drawn(7), drawn(8), 'and another seed another one');
unlike(drawn(1, 'full_page_writes'), qr/full_page_writes/, 'a test can leave a trait out');

my $c = TanistCluster->new(replicas => 0, seed => 1);
my $node = $c->node('pg1');
is($c->sql('pg1', 'SHOW full_page_writes') . ' ' . $c->sql('pg1', 'SHOW server_encoding'), 'off LATIN1', 'the settings are in force');
is(hex $c->sql('pg1', 'SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)'), $c->first_timeline, 'the server is on a later timeline');
my ($failover, $restore) = slurp_file(sprintf '%s/pg_wal/%08X.history', $node->data_dir, $c->first_timeline) =~ /^\d+\s+(\S+)/mg;
is($c->sql('pg1', "SELECT '$restore'::pg_lsn < '$failover'"), 't', 'the positions of its history go down');
my $w = Wire->connect(port => $node->port, user => 'app', password => 'app-secret', database => 'postgres', fail_ok => 1);
is($w->{error}{C}, '28000', 'pg_hba.conf keeps an application out of other databases');

done_testing();
