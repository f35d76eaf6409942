# Beside another tanist, a read needs the primary's position. Without a primary, the default level goes on and says so; global waits.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Wire;

my $c = TanistCluster->new(replicas => 1, conf => 'autovacuum = off');
$c->sql('pg1', 'SET ROLE app; CREATE TABLE t AS SELECT 1 AS i', 'app');
$c->wait_catchup;
my ($t, $other) = map { Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off' }, failover => { mode => 'follow' } }) } 1, 2;
$_->start for $t, $other;

sub fallbacks { return (map { $_->{count} } grep { $_->{reason} eq 'local fallback' } $t->console('SHOW ROUTES'))[0] }

my ($probe, $default, $global) = map { $t->wire } 1 .. 3;
$global->value('SET tanist.consistency = global');
poll_until(sub { $probe->value('TABLE t'); $probe->value('SHOW tanist.node') eq 'pg2' });
my $before = fallbacks();

$c->node('pg1')->stop('fast');
poll_until(sub { $t->log_text =~ /node\.down/ });
is($default->value('TABLE t'), 1, 'the default level reads without the primary');
cmp_ok(fallbacks(), '>', $before, 'that is counted');
eventually_ok(sub { $t->log_text =~ /consistency\.fallback/ }, 'and reported');

$global->send_message('Q', Wire::cstr('TABLE t'));
eventually_ok(sub { grep { ($_->{waits_for} // '') eq 'no-writer' } $t->console('SHOW CLIENTS') }, 'level global waits');
$c->node('pg1')->start;
is($global->result->{rows}[0][0], 1, 'until the primary is back');

$_->stop for $t, $other;
done_testing();
