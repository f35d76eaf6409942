# The shipped alerts against the metrics of real stories: promtool gets the scrape of each state for
# twenty minutes, and says which alerts fire after twelve.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use TestEnv qw($top poll_until);
use JSON::PP ();
use PostgreSQL::Test::Utils;
use Test::More;

my ($MINUTES, $JUDGED_AFTER) = (20, 12);

chomp(my $promtool = `$top/tests/tools/promtool 2>&1`);
plan skip_all => "no promtool: $promtool" if $?;

my $c = TanistCluster->new(replicas => 2);
my $t = Readiness::daemon(cluster => $c);
$t->start;
my @states;

sub scrape { return { $t->{http}->get('/metrics', token => undef)->{content} =~ /^([^#].*) (\S+)$/mg } }

# Waits until these samples have these values, and keeps that scrape with the alerts that it shall cause.
sub state_is
{
    my ($name, $awaited, @alerts) = @_;
    my $samples;
    poll_until(
        sub {
            $samples = scrape();
            return !grep { ($samples->{$_} // '') ne $awaited->{$_} } keys %$awaited;
        });
    push @states, { name => $name, samples => $samples, alerts => \@alerts };
}

sub cluster { my (%values) = @_; return map { (qq(tanist_cluster_$_\{cluster="prod"}) => $values{$_}) } keys %values }
sub node { my ($node, %values) = @_; return map { (qq(tanist_node_$_\{cluster="prod",node="$node"}) => $values{$_}) } keys %values }

# ---- The stories ----

my %safe = cluster(healthy => 1, failover_possible => 1, failover_safe => 1);
my %well = (%safe, map { node($_, readable => 1) } $c->names);
$t->safe_psql('app', 'CREATE TABLE t ()');
state_is('all is well', \%well);

$c->stop('pg3');
state_is('a replica is stopped', { node('pg3', up => 0), %safe },
    qw(NodeDown));

$c->start('pg3');
$t->wait_candidates(qw(pg2 pg3));
state_is('it is back', \%well);

$c->kill9('pg1');
my $promoted = 'tanist_failovers_total{cluster="prod",kind="failover",result="done"}';
state_is('a failover has ended, and the old primary stays dead',
    { $promoted => 1, %safe, map { node($_, readable => 1) } qw(pg2 pg3) },
    qw(Failover NodeDown));

my $primary = Readiness::cluster($t)->{writer};
$c->start('pg1');
state_is('the old primary runs as a primary again', { node('pg1', primary => 1), %safe },
    qw(TwoPrimaries));

$c->kill9($_) for 'pg1', grep { $_ ne $primary } qw(pg2 pg3);
state_is('no replica is left', { node('pg1', up => 0), cluster(ready => 0, failover_possible => 0) }, qw(CommitsWait NodeDown FailoverImpossible));

# ---- What Prometheus makes of them ----

# A sample that a scrape lacks is stale at once.
sub series
{
    my ($key) = @_;
    my $labels = 'job="tanist",instance="a"';
    my @values = map { defined $_->{samples}{$key} ? ($_->{samples}{$key}) x $MINUTES : ('stale', ('_') x ($MINUTES - 1)) } @states;
    return { series => $key =~ /\{/ ? $key =~ s/\{/{$labels,/r : "$key\{$labels}", values => "@values" };
}

$_->{samples}{up} = 1 for @states;
my %keys   = map { %{ $_->{samples} } } @states;
my @series = map { series($_) } sort keys %keys;
my $dir    = PostgreSQL::Test::Utils::tempdir();
for my $i (0 .. $#states) {
    # All nodes of a test are on one host, so the alert about its loss always has a reason.
    my $question = {
        expr        => 'group by (alertname) (ALERTS{alertstate="firing", alertname!="TanistHostLossStopsWrites"})',
        eval_time   => ($i * $MINUTES + $JUDGED_AFTER) . 'm',
        exp_samples => [ map { { labels => qq({alertname="Tanist$_"}), value => 1 } } @{ $states[$i]{alerts} } ]
    };
    # JSON is also YAML.
    append_to_file("$dir/$i.yml",
        JSON::PP::encode_json(
            {   rule_files => ["$top/contrib/prometheus/tanist.rules.yml"],
                tests      => [ { interval => '1m', input_series => \@series, promql_expr_test => [$question] } ]
            }));
    my $out = `$promtool test rules $dir/$i.yml 2>&1`;
    is($?, 0, "$states[$i]{name}: " . ("@{ $states[$i]{alerts} }" || 'no alert')) or diag($out);
}
done_testing();
