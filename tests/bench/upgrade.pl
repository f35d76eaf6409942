#!/usr/bin/perl
# How long `tanist postgres upgrade` holds the writes, on three hosts in containers with a light load through each member.
#
#   make bench-upgrade TABLES=100 MEGABYTES=50 OBJECTS=0
#
# Each table has a key, a sequence and a TOAST table. One more has the data. OBJECTS counts large objects.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
BEGIN { $ENV{PG_TEST_TIMEOUT_DEFAULT} //= 1800 }
use MajorUpgrade qw(set_up);
use Machines qw(@hosts sql succeeds);
use MachineLoad qw(acknowledged missing start_load stop_loads wait_commits);
use Test::More;

my ($tables, $megabytes, $objects) = @ARGV;
sql('pg1', <<"END", 'app');
SELECT format('CREATE TABLE t%s (id serial PRIMARY KEY, note text)', i) FROM generate_series(1, $tables) i \\gexec
CREATE TABLE bulk AS SELECT repeat('x', 980) FROM generate_series(1, 1024 * $megabytes);
SET ROLE app;
SELECT count(lo_from_bytea(0, 'x')) FROM generate_series(1, $objects);
END
set_up();
my @loads = map { start_load($_, rate => 4) } @hosts;
wait_commits(@loads);
my ($planned, $held) = succeeds('pg1', 'sudo tanist postgres upgrade 18') =~ /wait for about (\d+) s.*held for (\S+) s/s;
wait_commits(@loads);
stop_loads(@loads);
is(missing('pg1', acknowledged(@loads)), 0, 'no commit is lost');
note "$tables tables, $megabytes MB, $objects large objects: writes were held for $held s; the plan said $planned s";
done_testing();
