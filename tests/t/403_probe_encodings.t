# Shared catalogs hold names and settings in the encoding of the database that wrote them. The probe must read them all.
# Nor may text that has no form in UTF-8 stop the catalog of a database.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Routes qw(role_of);
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', "CREATE DATABASE \L$_\E ENCODING '$_' TEMPLATE template0") for qw(UTF8 LATIN1 SQL_ASCII EUC_JP WIN1252);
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

# The byte 0x81 is no UTF-8, and WIN1252 has no character for it. Each view shows what only the primary knows.
my %view = (sql_ascii => "z\xc3\xa4hler", win1252 => "z\xe4hler");
for my $database (sort keys %view) {
    local $ENV{PGCLIENTENCODING} = 'SQL_ASCII';
    $c->sql('pg1', <<"SQL", $database);
CREATE FUNCTION one() RETURNS int STABLE LANGUAGE sql AS 'SELECT 1 /* \x81 */';
CREATE TABLE "t\x81" (i int);
CREATE SEQUENCE s;
CREATE VIEW "$view{$database}" AS SELECT last_value FROM s;
GRANT SELECT ON "$view{$database}" TO app;
SELECT nextval('s');
SQL
}
$c->wait_catchup;
my $t = Tanist->new(cluster => $c);
$t->start;
for my $database (sort keys %view) {
    my $w = $t->wire($database, parameters => { client_encoding => 'UTF8' });
    eventually_ok(sub { role_of($w, 'SELECT one()') eq 'replica' }, "$database: the replica serves reads");
    is($w->value(qq(TABLE "z\xc3\xa4hler")), 1, "$database: a name beyond ASCII is still routed by what it reaches");
    $w->terminate;
}
$t->stop;

done_testing();
