# The differential tester with statements that are hidden in functions, defaults, triggers, views and DO blocks (tests/diff/wrap.h).
# `make diff-wrapped` is the long run.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Differential;
use Test::More;

my $statements = $ENV{DIFF_STATEMENTS} // 5_000;
my $lagging    = $ENV{DIFF_LAGGING}    // $statements;
my $seed       = $ENV{DIFF_SEED}       // 1;
my @wrapped    = ('--wrap', '--steps', 400);

my $d = Differential->new;
$d->run("wrapped statements, seed $seed", $statements, '--seed', $seed, @wrapped);
$d->run("the same with seed @{[$seed + 1]}, replicas lag", $lagging, '--seed', $seed + 1, '--lag', 'pause', @wrapped);

$d->tanist->stop;
done_testing;
