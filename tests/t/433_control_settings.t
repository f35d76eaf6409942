# No setting of a server, database or role changes what tanist's own sessions do: a failover, the fence and a rewind work as ever.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use NodeRepair;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
my @timeouts = (qw(lock_timeout idle_in_transaction_session_timeout), ('idle_session_timeout') x ($c->version >= 14), ('transaction_timeout') x ($c->version >= 17));
my $none_is_set = join ' AND ', map { "current_setting('$_') = '0'" } @timeouts;
my @of_role = ('default_transaction_read_only = on', 'role = other', 'search_path = own, pg_catalog', 'client_encoding = LATIN1', 'DateStyle = German',
    'IntervalStyle = iso_8601', 'bytea_output = escape', 'quote_all_identifiers = on', 'array_nulls = off', 'exit_on_error = on', 'row_security = off',
    'synchronous_commit = local', map { "$_ = '10min'" } 'statement_timeout', @timeouts);
$c->sql('pg1', join '', <<"END", map { "ALTER ROLE tanist SET $_;" } @of_role);
ALTER ROLE postgres SET default_transaction_isolation = 'read committed';
CREATE SCHEMA own;
GRANT USAGE ON SCHEMA own TO PUBLIC;
CREATE FUNCTION own.pg_is_in_recovery() RETURNS boolean LANGUAGE sql AS 'SELECT true';
CREATE VIEW own.logins AS SELECT rolname, rolpassword FROM pg_authid WHERE $none_is_set;
END
$c->wait_catchup;
for my $name ($c->names) {
    $c->node($name)->append_conf('postgresql.conf', 'default_transaction_isolation = serializable');
    $c->node($name)->reload;
    $c->poll_sql($name, q(SELECT count(*) = 1 FROM pg_file_settings WHERE setting = 'serializable' AND applied));
}

my $r = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { auth => { auth_query => q('SELECT * FROM logins WHERE rolname = $1') },
        failover => { mode => 'automatic', synchronous => 'quorum', weak_commits => 'refuse', node_command => $r->command } });
$t->start;
$t->wait_ready;
my ($rc, $out, $err) = $t->cli('check', '--live');
is($rc, 0, 'check --live lacks nothing') or diag($out, $err);
is(($t->psql('app', 'CREATE TABLE t AS SELECT 1 AS a'))[2], '', "auth_query has the role's search_path and no timeout, and the role's commits are not the clients'");

my $mark = $t->log_offset;
$r->hold($_) for qw(start rewind);
$c->kill9('pg1');
my $new = $t->wait_for_event('failover.done', $mark);
ok($new, 'a replica takes over');
is($t->safe_psql('app', 'INSERT INTO t VALUES (2); SELECT sum(a) FROM t'), 3, 'clients write there');
$c->start('pg1');
eventually_ok(sub { (eval { $c->sql('pg1', 'SHOW default_transaction_read_only') } // '') eq 'on' }, 'the old primary is fenced, though it is read-only for the role anyway');
$r->release($_) for qw(start rewind);
$r->whole($t, 'it is rewound');
is(join("\n", map { $_->{line} } grep { ($_->{sqlstate} // '') =~ /^(?:0A|25|42)/ } $t->events(qr/^(?!server[.])/, 0)), '', 'no statement of tanist was refused, even in a session that is used again');
is(join(' ', map { values %$_ } $t->console('SHOW FAILED_CHECKS')), '', 'no background query fails');

$t->stop;
# contrib/hooks also runs without tanist, so it has its own list. It keeps the read-only default, which shows a fence.
my %ours = PostgreSQL::Test::Utils::slurp_file("$TestEnv::top/replication/core/control_session.c") =~ /^ +\{"(\w+)", "(.*)", \d+\},$/mg;
my ($options) = PostgreSQL::Test::Utils::run_command([ 'bash', '-c', '. "$0"; session_options 99; echo "$REPLY"', "$TestEnv::top/contrib/hooks/node.d/base.sh" ]);
delete $ours{default_transaction_read_only};
is_deeply({ map { split /=/, tr/\\ //dr } split /-c /, $options }, { map { tr/' //dr } %ours }, 'the hooks have the same settings');

done_testing();
