# The settings of doc/tls.md encrypt and verify every connection, and the examples of doc/applications.md do what the page says.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($top eventually_ok);
use File::Copy qw(copy);
use PostgreSQL::Test::Utils qw(slurp_file append_to_file run_log);
use Test::More;

sub blocks { my ($page, $kind) = @_; return slurp_file("$top/doc/$page") =~ /^```$kind\n(.*?)^```$/gms }

# One self-signed certificate stands for the CA, the nodes and tanist.
my $dir = PostgreSQL::Test::Utils::tempdir_short();
run_log([ qw(openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=test -addext subjectAltName=IP:127.0.0.1),
        '-keyout', "$dir/server.key", '-out', "$dir/server.crt" ]) or die "openssl failed\n";
copy("$dir/server.crt", "$dir/ca.crt") or die "copy: $!\n";
append_to_file("$dir/pgpass", "*:*:*:tanist:tanist-secret\n");
chmod 0600, "$dir/server.key", "$dir/pgpass";

my $c = TanistCluster->new(replicas => 1, conf => "ssl = on\nssl_cert_file = '$dir/server.crt'\nssl_key_file = '$dir/server.key'");
my $t = Tanist->new(cluster => $c);
for my $ini (blocks('tls.md', 'ini'), blocks('applications.md', 'ini')) {
    my %sections = $ini =~ s{/etc/tanist}{$dir}gr =~ /^\[(.*)\]\n((?:\w.*\n)+)/mg;
    $t->set($_, $sections{$_} =~ /^(\w+) = (.*)$/mg) for keys %sections;
}

# The library's own waits log in without TLS, which this listener refuses.
$t->start(wait => 0);
eventually_ok(sub { ($t->cli('status'))[0] == 0 }, 'tanist serves with the settings of both pages');
my %tls = (sslmode => 'verify-full', sslrootcert => "$dir/ca.crt");
sub sql { my ($sql, %o) = @_; return $t->safe_psql('app', $sql, %tls, %o) }

isnt(($t->psql('app', 'SELECT 1', sslmode => 'disable'))[0], 0, 'a client without TLS is refused');
is(sql('SHOW tanist.consistency'), 'session', 'the pool section sets the level');
sql('CREATE TABLE t ()');
is($c->sql('pg1', q{SELECT string_agg(DISTINCT usename || ' ' || ssl, ', ') FROM pg_stat_activity JOIN pg_stat_ssl USING (pid) WHERE usename IN ('app', 'tanist')}),
    'app true, tanist true', 'server connections and probes are encrypted');

my ($transaction, $settings, $hints) = blocks('applications.md', 'sql');
sql('CREATE TABLE orders (id int); CREATE TABLE offers (until timestamptz)');
eventually_ok(sub { sql($transaction =~ s/.*offers.*//r . 'SHOW tanist.node') eq "7\npg2" }, 'a READ ONLY transaction lends its read');
is(sql("${transaction}SHOW tanist.node"), "7\npg1", 'but not one with now()');

is(($t->psql('app', $_, %tls))[0], 0, $_) for map { s/;.*/;/r } split /\n/, $settings . $hints;
is(sql("SELECT /* tanist: primary */ 1;\nSHOW tanist.node"), "1\npg1", 'the hint primary');
eventually_ok(sub { sql("SELECT /* tanist: replica */ random();\nSHOW tanist.node") =~ /\npg2$/ }, 'the hint replica');

my $eventual = q{SET tanist.consistency = 'eventual';};
is(sql("BEGIN; $eventual $_; SHOW tanist.consistency"), $_ eq 'COMMIT' ? 'eventual' : 'session', "a setting after $_") for qw(COMMIT ROLLBACK);
is(sql("$eventual $_; SHOW tanist.consistency"), 'session', "$_ undoes it") for 'RESET ALL', 'DISCARD ALL';
is(sql('SHOW tanist.consistency', options => '-c tanist.consistency=eventual'), 'eventual', 'options come before the pool section');

sql('CREATE FUNCTION price(int) RETURNS int LANGUAGE plpgsql AS $$BEGIN INSERT INTO orders VALUES ($1); RETURN 1; END$$');
eventually_ok(sub { ($t->cli(qw(explain --database app), 'SELECT price(7)'))[1] =~ /volatile-function.*\ndecided by\s+price/ }, 'explain names the function');
$c->sql('pg1', slurp_file("$top/doc/applications.md") =~ s/.*^ALTER ROLE reports (.*?;).*/ALTER ROLE app $1/msr);
eventually_ok(sub { sql('SHOW tanist.consistency') eq 'eventual' }, 'a default of the role sets the level');
$t->stop;
done_testing();
