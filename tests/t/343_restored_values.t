# A restored setting has the value that it has on a direct connection: in every client encoding, for a role that may not call
# set_config(), and after a RESET amid other statements. One server connection on each node serves all sessions.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => "log_statement = all\nlog_parameter_max_length = 0\ndatestyle = 'iso, mdy'");
for my $db (qw(wide hardened europe)) {
    $c->sql('pg1', "CREATE DATABASE $db OWNER app ENCODING 'UTF8' LOCALE 'C' TEMPLATE template0");
    $c->sql('pg1', <<'SQL', $db);
SET ROLE app;
CREATE SCHEMA tenant CREATE TABLE t (owner text DEFAULT 'tenant');
CREATE TABLE t (owner text DEFAULT 'public');
CREATE FUNCTION path_after_reset() RETURNS text LANGUAGE plpgsql AS $$BEGIN RESET search_path; RETURN current_setting('search_path'); END$$;
SQL
}
$c->sql('pg1', 'REVOKE EXECUTE ON FUNCTION set_config(text, text, boolean) FROM PUBLIC', 'hardened');
$c->sql('pg1', q{ALTER DATABASE europe SET DateStyle = 'ISO, DMY'; ALTER DATABASE hardened SET app.tenant = 'default'});
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, 'pool *' => { pool_size => 1 } });
$t->start;

my %neighbour = map { $_ => $t->wire($_) } qw(wide hardened europe);

# Runs the texts in a direct session and through tanist, where a neighbour takes the backend between two transactions. An array is a
# statement with its parameters.
sub as_directly
{
    my ($name, $db, $startup, @texts) = @_;
    my @answers;
    for my $port ($c->node('pg1')->port, $t->port) {
        my $w = $t->wire($db, port => $port, parameters => $startup);
        my @got;
        for my $text (@texts) {
            my $r = ref $text ? $w->extended(@$text) : $w->query($text);
            die "$name: a direct session gets $r->{error}{M}\n" if $r->{error} && $port != $t->port;
            push @got, [ $text, $r->{rows}, $r->{error}{M} ];
            $neighbour{$db}->value(q{SET app.tenant = 'neighbour'; SELECT txid_current()}) if $port == $t->port && $r->{status} eq 'I';
        }
        $w->terminate;
        push @answers, \@got;
    }
    return is_deeply($answers[1], $answers[0], $name);
}

sub bytes_of { my ($name) = @_; return "SELECT encode(convert_to(current_setting('$name'), 'UTF8'), 'hex'), txid_current() > 0" }

# Each encoding gets the characters of one or two bytes that end like an ASCII character of SQL, and a few others.
$c->sql('pg1', <<'SQL', 'wide');
CREATE FUNCTION survives(b bytea, e name) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN RETURN length(b, e) = 1 AND convert_to(convert_from(b, e), e) = b; EXCEPTION WHEN OTHERS THEN RETURN false; END$$;
SQL
my %characters = map { split /[|]/ } split /\n/, $c->sql('pg1', <<'SQL', 'wide');
SELECT e, string_agg(encode(b, 'hex'), ' ')
FROM (SELECT pg_encoding_to_char(conforencoding) FROM pg_conversion WHERE pg_encoding_to_char(contoencoding) = 'UTF8' UNION SELECT 'UTF8') c(e),
    unnest('{81,83,89,95,a4,b1,b3,c3,e0}'::text[]) lead, unnest('{"",5c,5a,60,7b,a1,a9,308130}'::text[]) trail, decode(lead || trail, 'hex') b
WHERE survives(b, e) GROUP BY e
SQL
cmp_ok(scalar keys %characters, '>=', 39, 'every encoding that converts to UTF8 has characters');

srand 1;
sub pick { return $_[ rand @_ ] }

for my $db (qw(wide hardened)) {
    for my $encoding (sort keys %characters) {
        my @all    = map { pack 'H*', $_ } split ' ', $characters{$encoding};
        my @tricky = grep { /\\\z/ } @all;
        my $char   = sub { pick(@tricky && rand() < 0.7 ? @tricky : @all) };
        my $text   = sub { join '', map { pick($char->(), $char->(), q{''}, '\\\\', '$q$', '"', ';', '1') } 1 .. 6 };
        my @texts  = ("SET client_encoding = '$encoding'");
        for my $round (1 .. 2) {
            push @texts, "SELECT E'" . $char->() . q{' AS } . $char->() . "; SET app.v$round = E'" . $text->() . $char->() . q{'; SELECT 'x'},
              bytes_of("app.v$round");
        }
        push @texts, [ q{SELECT set_config('app.v1', $1, false)}, $text->() ], bytes_of('app.v1') if $db eq 'wide';
        push @texts, 'SET search_path = ' . $char->() . q{, 'A, "b'}, bytes_of('search_path'), 'SET client_encoding = UTF8', bytes_of('app.v2');
        as_directly("$db, $encoding", $db, {}, @texts);
    }
    as_directly("$db: a start-up parameter is not converted", $db, { client_encoding => 'LATIN1', options => "-c app.v1=\xc3\xa9" },
        bytes_of('app.v1'), "SET app.v2 = '\xe9'", bytes_of('app.v1'), bytes_of('app.v2'), 'RESET ALL', bytes_of('app.v1'));
}

as_directly('a bound secret', 'wide', { options => '-c app.first=secret-of-login' },
    [ q{SELECT set_config('app.key', $1, false)}, 'secret-of-session' ], 'SET ROLE app', (bytes_of('app.key'), 'SHOW app.first') x 2);
unlike(PostgreSQL::Test::Utils::slurp_file($c->node($_)->logfile), qr/secret-of-/, "the log of $_ lacks the secrets") for $c->names;

as_directly('without set_config()', 'hardened', { application_name => 'shop', options => '-c search_path=Tenant,public -c work_mem=7MB' },
    'INSERT INTO t DEFAULT VALUES RETURNING owner', q{SET app.tenant = ''}, 'SET ROLE app', bytes_of('app.tenant'), bytes_of('role'),
    'BEGIN', 'RESET ALL', (map { bytes_of($_) } qw(application_name work_mem app.tenant)), 'COMMIT', bytes_of('application_name'),
    'BEGIN READ ONLY', ('SELECT DISTINCT owner FROM t') x 3, 'SELECT txid_current_if_assigned()', 'COMMIT');

my $INSERT = 'INSERT INTO t DEFAULT VALUES RETURNING owner';
as_directly('a RESET amid other statements', 'wide', { options => '-c search_path=tenant', TimeZone => 'Asia/Tokyo' },
    (map { ('SET search_path = public', $_) } "RESET search_path; $INSERT", 'RESET ALL; SHOW TimeZone', 'SELECT public.path_after_reset()'),
    'BEGIN', 'SET search_path = public', "SET LOCAL search_path TO DEFAULT; $INSERT", 'COMMIT', $INSERT);

for my $style ('ISO', 'German', 'YMD') {
    as_directly("DateStyle=$style at the login", 'europe', { DateStyle => $style },
        q{SELECT '01/02/03'::date, txid_current() > 0}, 'SET DateStyle = SQL', 'SHOW DateStyle', 'RESET DateStyle; SHOW DateStyle');
}

$t->stop;
done_testing();
