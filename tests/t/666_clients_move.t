# Clients move to another member. Their long READ ONLY transactions keep their backends, because the first member's connections are idle.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $READERS = 60;
my $etcd    = EtcdCluster->new(members => 1);
my $c       = TanistCluster->new(replicas => 1, conf => 'max_connections = 100');
$c->sql('pg1', 'CREATE TABLE t AS SELECT 1 AS a; GRANT ALL ON t TO app', 'app');
my @t = map { Tanist->new(cluster => $c, settings => { coordination => { etcd => $etcd->urls, name => "t$_" } }) } 1, 2;
$_->start(wait => 0) for @t;
$_->wait_topology(0) for @t;
$_->wait_ready       for @t;

# Sends the text to all sessions at once, and returns the number of errors.
sub all_run
{
    my ($text, @sessions) = @_;
    $_->send_message('Q', Wire::cstr($text)) for @sessions;
    return scalar grep { $_->result->{error} } @sessions;
}

sub begin { my (@sessions) = @_; return all_run('BEGIN READ ONLY', @sessions) + all_run('TABLE t', @sessions) }

my @sessions = map { my $t = $_; [ map { $t->wire } 1 .. $READERS ] } @t;
for my $move (0 .. 3) {
    my ($old, $new) = @sessions[ 1 - $move % 2, $move % 2 ];
    my ($early, $late) = ([ @$new[ 0 .. 4 ] ], [ @$new[ 5 .. $#$new ] ]);

    # The first ones are long transactions by the time that the others come.
    is(begin(@$early), 0, "move $move: some transactions begin at the other member");
    $c->poll_sql('pg1', q(SELECT max(xact_start) < now() - interval '1 s' FROM pg_stat_activity WHERE usename = 'app'));
    is(all_run('COMMIT', @$old), 0, 'those at the first member end');
    is(begin(@$late), 0, 'and their clients follow');
    is(all_run('SELECT now()', @$new), 0, 'no transaction has lost its backend');
    all_run('ROLLBACK', @$new);
    begin(@$new);
}

$_->terminate for map {@$_} @sessions;
$_->stop      for @t;
done_testing;
