# Patroni's checks for synchronous replicas, tags, liveness and readiness.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use TestEnv qw(true_within);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
my $t = Readiness::daemon(cluster => $c, settings => { failover => { synchronous => 'off' },
    'node pg1' => { tags => 'dc=east' }, 'node pg2' => { tags => 'dc = east, tier=1' } });
$t->start;
my $h = $t->{http};

# A test that these nodes, and no others, come to pass the check. Any status but 200 and 503 shows.
sub passed_by
{
    my ($check, $want) = @_;
    my $got;
    true_within(sub {
            my %status = map { $_ => $h->get("/nodes/$_/$check")->{status} } $c->names;
            $got = join ' ', map { $status{$_} == 200 ? $_ : $status{$_} == 503 ? () : $status{$_} } $c->names;
            return $got eq $want;
        });
    local $Test::Builder::Level = $Test::Builder::Level + 1;
    return is($got, $want, "/$check: $want");
}

subtest 'asynchronous replication' => sub {
    passed_by($_, 'pg2 pg3')     for qw(async asynchronous);
    passed_by($_, '')            for qw(sync quorum standby-leader);
    passed_by($_, 'pg1 pg2 pg3') for qw(liveness readiness);
    is($h->get("/$_")->{status}, 200, "/$_ of the cluster") for qw(async liveness readiness read-only-sync read-only-quorum);
    is($h->get("/$_")->{status}, 503, "/$_ of the cluster") for qw(sync synchronous quorum standby-leader);
};

subtest 'tags' => sub {
    passed_by('replica?tag_dc=east',            'pg2');
    passed_by('read-only?tag_dc=east',          'pg1 pg2');
    passed_by('health?tag_dc=east&tag_tier=1',  'pg2');
    passed_by('replica?tag_dc=east&tag_tier=2', '');
    passed_by('replica?tag_unknown=1',          '');
    passed_by('primary?tag_dc=west',            'pg1');
    is($h->get('/replica?tag_tier=1')->{json}{patroni}{name}, 'pg2', 'the check of the cluster finds that node');
};

subtest 'a synchronous standby that an operator or Patroni has named' => sub {
    $c->sql('pg1', q{ALTER SYSTEM SET synchronous_standby_names = 'pg3'; SELECT pg_reload_conf()});
    passed_by($_,               'pg3') for qw(sync synchronous);
    passed_by('async',          'pg2');
    passed_by('quorum',         '');
    passed_by('read-only-sync', 'pg1 pg3');
    ok($h->get('/nodes/pg3/patroni')->{json}{sync_standby}, 'its JSON says so');
};

subtest 'quorum mode' => sub {
    $t->set(failover => synchronous => 'quorum');
    is(($t->reload)[0], 0, 'is switched on');
    passed_by('quorum',           'pg2 pg3');
    passed_by('read-only-quorum', 'pg1 pg2 pg3');
    passed_by($_,                 '') for qw(sync async);
};

subtest 'readiness' => sub {
    $c->pause_replay('pg2');
    $c->sql('pg1', 'CREATE TABLE behind AS SELECT generate_series(1, 20000)');
    passed_by('readiness?lag=256kB', 'pg1 pg3');
    $c->kill9('pg2');
    passed_by('readiness', 'pg1 pg3');
    passed_by('liveness',  'pg1 pg2 pg3');
};

$t->stop;
done_testing();
