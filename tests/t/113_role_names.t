# Names of roles and databases are bytes. A name that is not valid in the monitor's database does not stop the watch on roles.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', "CREATE DATABASE $_ ENCODING '$_' TEMPLATE template0") for qw(latin1 sql_ascii);
$c->sql('pg1', "CREATE DATABASE \"b\xfccher\" ENCODING 'LATIN1' TEMPLATE template0", 'latin1');

# SQL_ASCII stores names as they are sent.
my $admin = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'sql_ascii');
sub run { my $r = $admin->query($_[0]); die "$r->{error}{M}\n" if $r->{error}; return }

my %roles = (ASCII => 'plain', 'Latin-1' => "m\xfcller", 'UTF-8' => "m\xc3\xbcller", backslash => 'back\\101');
run(qq(CREATE ROLE "$_")) for values %roles;

for my $monitor (qw(postgres latin1 sql_ascii)) {
    subtest "the monitor uses database $monitor" => sub {
        run(qq(ALTER ROLE "$_" LOGIN)) for values %roles;
        run(qq(GRANT CONNECT ON DATABASE "b\xfccher" TO PUBLIC));
        my $t = Tanist->new(cluster => $c, name => $monitor, settings => { auth => { method => 'trust' }, failover => { mode => 'follow' } });
        $t->set('cluster prod', monitor => "'user=tanist dbname=$monitor'");
        $t->set('node pg1', host => "'" . $c->node('pg1')->host . "'");
        $t->start;
        my %sessions = map { $_ => $t->wire('latin1', user => $roles{$_}) } keys %roles;
        my $reader = $t->wire("b\xfccher");
        for my $kind (sort keys %roles) {
            is($sessions{$kind}->value('SELECT 1'), 1, "a role with a name in $kind works");
            run(qq(ALTER ROLE "$roles{$kind}" NOLOGIN));
            is($sessions{$kind}->result->{error}{C}, '28000', "NOLOGIN disconnects the role with a name in $kind");
        }
        run(qq(REVOKE CONNECT ON DATABASE "b\xfccher" FROM PUBLIC));
        is($reader->result->{error}{C}, '42501', 'REVOKE CONNECT disconnects the clients of a database with a name in Latin-1');
        is_deeply([ $t->events('check.failed') ], [], 'no background check failed');
        $t->stop;
    };
}

done_testing();
