# Server connections that an expired token or a changed password cannot replace stay open, and the status says so.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Slapd;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

# Sessions that ask for their backend are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid' });

my $ldap = Slapd->new(cloud => 'first') or plan skip_all => $Slapd::missing;
my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE ROLE cloud LOGIN');
my $node = $c->node('pg1');
my $rules = slurp_file($node->data_dir . '/pg_hba.conf');
unlink $node->data_dir . '/pg_hba.conf';
$node->append_conf('pg_hba.conf', 'host app cloud 127.0.0.1/32 ' . $ldap->hba_method . "\n$rules");
$node->reload;

# The defaults of the two times are minutes.
my $t = Tanist->new(cluster => $c, settings => { auth => { method => 'server', cleartext_passwords => 'allow' }, 'pool *' => { server_idle_timeout => '2s' } });
$t->start;
sub lifetime { my ($time) = @_; return $t->set('pool *', server_lifetime => $time)->reload }
sub backends { my ($user) = @_; return split /\n/, $c->sql('pg1', "SELECT pid FROM pg_stat_activity WHERE usename = '$user' ORDER BY 1") }
sub status { return ($t->cli('status'))[1] }

sub all_write_at_once
{
    my (@sessions) = @_;
    my %pids = map { $_->value('BEGIN; SELECT pg_backend_pid() FROM txid_current()') => 1 } @sessions;
    $_->value('COMMIT') for @sessions;
    return keys %pids == @sessions;
}

my @sessions = map { $t->wire('app', user => 'cloud', password => 'first') } 1 .. 5;
eventually_ok(sub { backends('cloud') == 5 }, 'five sessions get five server connections while their token is valid');
my @before = backends('cloud');
$ldap->set(cloud => 'second');
$t->wire->terminate;
eventually_ok(sub { !backends('app') }, 'server_idle_timeout closes a younger connection of another user');
is_deeply([ backends('cloud') ], \@before, 'but not theirs');

lifetime('1s');
eventually_ok(sub { status() =~ /check server_login of database app.*user "cloud" has 5 server connections/s }, 'the status says that they cannot be replaced');
is_deeply([ backends('cloud') ], \@before, 'they outlast server_lifetime');
ok(all_write_at_once(@sessions), 'and serve five transactions at once');

$t->wire('app', user => 'cloud', password => 'second')->terminate;
$c->poll_sql('pg1', 'SELECT count(*) = 0 FROM pg_stat_activity WHERE pid IN (' . join(',', @before) . ')');
eventually_ok(sub { status() !~ /server_login/ }, 'a new token replaces them, and clears the status');
my @second = backends('cloud');
eventually_ok(sub { my %now = map { $_ => 1 } backends('cloud'); !grep { $now{$_} } @second }, 'server_lifetime applies while the token is valid');
$_->terminate for @sessions;
eventually_ok(sub { !backends('cloud') }, 'nothing is kept without clients');

# One worker makes both sessions meet the same connection.
$t->set(auth => method => undef)->set('pool *', server_lifetime => undef, server_idle_timeout => undef)->set(tanist => workers => 1)->restart;
my ($tenant, $plain) = map { $t->wire } 1, 2;
$tenant->value($_) for q(SET my.tenant = '1'), 'SELECT txid_current()';
my $mark = $t->log_offset;
$c->sql('pg1', q(ALTER ROLE app PASSWORD 'new'));
$t->wait_for_event('roles.changed', $mark, user => 'app');
lifetime('1s');
eventually_ok(sub { status() =~ /user "app" has 1 server connections/ }, 'the status also shows a changed password');
is($plain->query(q(SELECT current_setting('my.tenant', true)))->{error}{C}, '57P01', 'a session that the connection does not suit must reconnect');
is($tenant->value('SELECT 1 FROM txid_current()'), '1', 'and the other one keeps it');
$t->stop;
done_testing();
