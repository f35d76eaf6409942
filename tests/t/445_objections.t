# A failover passes over a replica that would not work as the primary, whatever its priority.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use PostgreSQL::Test::Utils;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 2, conf => 'autovacuum = off');
$c->sql('pg1', 'CREATE TABLE orders AS SELECT 1 AS id; GRANT ALL ON orders TO app', 'app');
$c->wait_catchup;
my @t = map { Tanist->new(cluster => $c, name => $_, settings => { coordination => { etcd => $etcd->urls, name => $_ }, 'node pg2' => { priority => 10 } }) } qw(t1 t2);
$_->start(topology => 0) for @t;
$_->wait_ready(at_start => 1) for @t;
my ($leader) = grep { $_->decides } @t;
my ($other)  = grep { $_ != $leader } @t;
my $pg2 = $c->node('pg2');

sub warning { return (grep { $_->{node} eq 'pg2' } $leader->console('SHOW NODES'))[0]{warning} // '' }
sub successor { return (($leader->cli('status'))[1] =~ /(pg\d) can take over/)[0] // '' }

# Only the member that does not lead has clients.
sub after_a_read { $other->safe_psql('app', 'SELECT count(*) FROM orders'); return warning() }

eventually_ok(sub { successor() eq 'pg2' }, 'the priority decides at first');

$c->pause_replay('pg2');
eventually_ok(sub { ($leader->cli('status'))[1] =~ s/\s+/ /gr =~ /replay is paused/ }, 'status names a paused replay');
$c->resume_replay('pg2');

$pg2->append_conf('postgresql.conf', 'default_transaction_read_only = on');
$pg2->reload;
eventually_ok(sub { warning() =~ /default_transaction_read_only/ && successor() eq 'pg3' }, 'a read-only replica gives way');
$pg2->append_conf('postgresql.conf', 'default_transaction_read_only = off');
$pg2->reload;

my $hba   = $pg2->data_dir . '/pg_hba.conf';
my $rules = slurp_file($hba);
sub set_rules { unlink $hba; append_to_file($hba, $_[0]); $pg2->reload; return }
set_rules("host all app all reject\nlocal all app reject\n$rules");
eventually_ok(sub { $c->sql('pg2', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app')); after_a_read() =~ /pg_hba\.conf/ },
    'the leader learns of a refused login');
eventually_ok(sub { successor() eq 'pg3' }, 'that replica gives way');
set_rules($rules);
eventually_ok(sub { !after_a_read() && successor() eq 'pg2' }, 'until it accepts the login');

my $file = $c->sql('pg1', q(SELECT pg_relation_filepath('orders')), 'app');
# The replay after the restart must not write the file again.
$c->sql('pg1', $_, 'app') for 'VACUUM FREEZE orders', 'CHECKPOINT';
$c->wait_catchup;
$c->sql('pg2', 'CHECKPOINT');
$c->stop('pg2');
unlink $pg2->data_dir . "/$file" or die "cannot remove $file: $!";
$c->start('pg2');
eventually_ok(sub { after_a_read() =~ /damaged file/ }, 'the leader learns of a missing file');
$leader->wait_ready;

# The member that knows of the damage fails with the primary.
$other->kill9;
$c->kill9('pg1');
is($leader->wait_for_event('failover.announced')->{node}, 'pg3', 'the sound replica is promoted');
is($leader->safe_psql('app', 'UPDATE orders SET id = 2 RETURNING id'), 2, 'and has the table');

$leader->stop;
done_testing();
