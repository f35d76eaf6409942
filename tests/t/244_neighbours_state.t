# Sessions that share backends make random use of every kind of state, beside migrations that bypass their tanist (tests/neighbours). Each
# answer must be that of a direct connection. The kinds play by themselves and then together: through one tanist, through two, and through
# one without the WAL stream.
#
# NEIGHBOURS_ROUNDS (make diff-neighbours: 200) and NEIGHBOURS_SEED choose the run. NEIGHBOURS_KINDS is a pattern for the names of the kinds.
# NEIGHBOURS_DIRECT=1 connects every session to the primary instead, which shows that one server gives both the same answers.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib", "$FindBin::RealBin/../neighbours";
use TanistCluster;
use Tanist;
use PlPerl;
use Routes qw(wait_catalog);
use States;
use TestEnv qw($top poll_until);
use Twins;
use WalStream qw(cluster_row);
use POSIX qw(ceil);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $rounds = $ENV{NEIGHBOURS_ROUNDS} || 4;
my $seed   = $ENV{NEIGHBOURS_SEED}   || 1;
my $wanted = $ENV{NEIGHBOURS_KINDS}  || '.';

my $c = TanistCluster->new(replicas => 1, conf => "max_connections = 200\ndatestyle = 'ISO, MDY'");
$c->sql('pg1', 'CREATE DATABASE twin');
$c->sql('pg1', slurp_file("$top/tests/neighbours/states.sql"), $_) for qw(app twin);
my $no_plperl = PlPerl::missing($c);
PlPerl::create_remember($c, $_) for $no_plperl ? () : qw(app twin);
SKIP: { skip $no_plperl, 1 if $no_plperl }

# Each stage has its own role, and so its own backends.
my @users = map {"user$_"} 1 .. 2 * @States::KINDS;
$c->sql('pg1', join ';', map {"CREATE ROLE $_ LOGIN PASSWORD '$_-secret'; ALTER ROLE $_ SET DateStyle = 'ISO, DMY'"} @users);
$c->wait_catchup;

my $twins = Twins->new(cluster => $c, seed => $seed, direct => $ENV{NEIGHBOURS_DIRECT});
my @kinds = grep { $_->{name} =~ /$wanted/ && !($no_plperl && $_->{needs_plperl}) } @States::KINDS;

sub stage
{
    my ($name, $tanists, $share, @cast) = @_;
    my ($user, $n) = (shift @users, ceil($rounds * $share));
    my @stories = map { $twins->round(name => $name, count => $_, kinds => \@cast, tanists => $tanists, user => $user) } 1 .. $n;
    is(scalar @stories, 0, "$name: no fault in $n rounds") or diag(join "\n", @{ $stories[0] });
    $_->console('RECONNECT') for @$tanists;
    return;
}

# Only one tanist may run failovers.
sub start_tanist
{
    my (%settings) = @_;
    my $t = Tanist->new(cluster => $c, settings => { tanist => { log_level => 'info' }, failover => { mode => 'manual' }, %settings });
    $t->start;
    wait_catalog($t, 'app');
    return $t;
}

my @tanists = start_tanist();
stage($_->{name}, \@tanists, $_->{rounds} // 1, $_) for @kinds;
stage('all kinds', \@tanists, 1, @kinds);

push @tanists, start_tanist();
poll_until(sub { !grep { cluster_row($_)->{peers} != 1 } @tanists });
stage('all kinds through two tanists', \@tanists, 1, @kinds);
$_->stop for @tanists;

@tanists = start_tanist(routing => { wal_stream => 'off' });
stage("$_->{name}, without the stream", \@tanists, $_->{rounds} // 1, $_) for grep { $_->{streamless} } @kinds;
stage('all kinds without the stream', \@tanists, 1, @kinds);
$tanists[0]->stop;
done_testing;
