# Shared catalogs hold names and settings in the encoding of the database that wrote them. The probe must read them all.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', "CREATE DATABASE \L$_\E ENCODING '$_' TEMPLATE template0") for qw(UTF8 LATIN1 SQL_ASCII EUC_JP);
{
    local $ENV{PGCLIENTENCODING} = 'LATIN1';
    $c->sql('pg1', qq{CREATE ROLE "m\xfcller\xf0"; ALTER ROLE "m\xfcller\xf0" SET synchronous_commit = off;
        ALTER ROLE other SET search_path = "gr\xf6\xdfe\xf0"}, 'latin1');
}

for my $database (qw(utf8 latin1 sql_ascii euc_jp)) {
    my $t = Tanist->new(cluster => $c);
    $t->set('cluster prod', monitor => $t->{sets}{'cluster prod'}{monitor} =~ s/dbname=postgres/dbname=$database/r);
    $t->start(wait => 0);
    my $probe = $t->wait_for_event(qr/^(?:node\.up|probe\.failed)$/, 0);
    is($probe->{event}, 'node.up', "a probe in a database of encoding $database") or diag($probe->{line});
    $t->stop;
}

done_testing();
