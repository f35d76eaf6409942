# The differential tester with scripts for several clients (tests/diff/scene.h). DIFF_SCENES names kinds, DIFF_TIMES multiplies the
# number of their scenes, and DIFF_SEED is the seed.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Differential;
use Test::More;

# The number of scenes of each kind, and its settings of [routing].
my %kinds = (
    audited      => [8],
    buffers      => [4],
    bytes        => [2],
    extension    => [4],
    migration    => [ 4, wal_stream => 'off' ],
    late_buffers => [4],
    notices      => [30],
    numbers      => [6],
    pinned       => [2],
    resets       => [20],
    signals      => [12],
    vouched      => [ 80, transaction_reads => 'replica', read_functions => 'set_config, listed_set, listed_run, listed_claim, listed_open' ],
);

my $d = Differential->new(encoding => 'SQL_ASCII');
for my $kind ($ENV{DIFF_SCENES} ? split /,/, $ENV{DIFF_SCENES} : sort keys %kinds) {
    my ($scenes, %routing) = @{ $kinds{$kind} };
    $d->tanist->set('pool *', pool_size => $kind eq 'numbers' ? 20 : 2);
    $d->tanist->set('routing', %routing)->reload;
    $d->run_scenes($kind, $scenes * ($ENV{DIFF_TIMES} // 1), $ENV{DIFF_SEED} // 1);
    $d->tanist->set('routing', map { $_ => undef } keys %routing);
}

$d->tanist->stop;
done_testing;
