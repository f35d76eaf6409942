#!/usr/bin/perl
# How long the first login to a small database waits, how long the catalog of a large one takes, and
# how long the console waits for the manager meanwhile. Each round starts a new daemon.
#
#   make bench-catalog ROUNDS=5 COUNT=10000
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Bench qw(median);
use List::Util qw(max);
use Test::More;
use Time::HiRes qw(sleep time);

my $rounds = $ENV{BENCH_ROUNDS} || 5;
my %tables = (small => 20, large => $ENV{BENCH_COUNT} || 10_000);

my $c = TanistCluster->new(replicas => 1);
for my $db (sort keys %tables) {
    $c->sql('pg1', "CREATE DATABASE $db OWNER app");
    for (my $first = 1; $first <= $tables{$db}; $first += 1000) {
        $c->sql('pg1', join('', map { <<"SQL" } grep { $_ <= $tables{$db} } $first .. $first + 999), $db);
CREATE TABLE t$_ (id serial PRIMARY KEY, name varchar(40), at timestamptz DEFAULT now());
CREATE VIEW v$_ AS SELECT id, lower(name) FROM t$_ WHERE id > 0;
SQL
    }
    $c->sql('pg1', 'VACUUM ANALYZE', $db);
}
$c->wait_catchup;

my (@login, @load, @stall);
for (1 .. $rounds) {
    my $t = Tanist->new(cluster => $c);
    $t->start;
    my ($began, $mark) = (time, $t->log_offset);
    $t->wire('small')->value('SELECT 1');
    push @login, time - $began;
    $t->wait_for_event('catalog.loaded', $mark);

    # EXPLAIN ROUTE asks for the catalog, as a login does.
    my ($asking, $console, $longest) = ($t->wire('tanist', user => 'tanist'), $t->wire('tanist', user => 'tanist'), 0);
    ($began, $mark) = (time, $t->log_offset);
    $asking->send_message('Q', "EXPLAIN ROUTE (DATABASE large) SELECT 1\0");
    while (!$t->find_event('catalog.loaded', $mark) && time < $began + 60) {
        my $sent = time;
        $console->query('SHOW VERSION');
        $longest = max($longest, time - $sent);
        sleep 0.005;
    }
    push @load, time - $began;
    push @stall, $longest;
    ok($t->find_event('catalog.loaded', $mark), 'the catalog is loaded');
    $_->close for $asking, $console;
    $t->stop;
}
diag sprintf 'first login and statement, %d tables with views: %.3f s', $tables{small}, median(@login);
diag sprintf 'catalog of %d tables with views: %.3f s', $tables{large}, median(@load);
diag sprintf 'longest wait of the console meanwhile: %.3f s', median(@stall);
done_testing();
