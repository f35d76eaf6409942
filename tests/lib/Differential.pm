# The two worlds of the differential tester (tests/diff): a cluster behind tanist, and a lone server.
#
#   my $d = Differential->new;
#   $d->run('random sessions', 10_000, '--seed', 1);
#   $d->tanist->stop;
package Differential;

use strict;
use warnings;
use Pump qw(pump_if_running);
use TestEnv qw($build);
use TanistCluster;
use Tanist;
use Unequal;
use Time::HiRes qw(sleep);
use IPC::Run ();
use List::Util qw(sum0);
use Test::More;

# A lock that is waited for makes an error soon, and the same one on both sides: no vacuum may hold one.
my $conf = "autovacuum = off\nmax_prepared_transactions = 20\nlock_timeout = 250ms\nmax_standby_streaming_delay = -1\nlog_min_messages = fatal\n";

my @UNPINNED = ('--without', 'ddl,temp,long,code,call,seq,seed,advisory,hold,sqlprep');

# The option `encoding` is that of the database.
sub new
{
    my ($class, %o) = @_;
    my $c = TanistCluster->new(replicas => 2, conf => $conf);
    my $twin = TanistCluster->new(name => 'twin', replicas => 0, conf => $conf)->node('pg1');
    my $locale = q(LOCALE 'C') . ($c->version >= 15 ? ' LOCALE_PROVIDER libc' : '');
    for my $node ($o{encoding} ? ($c->node('pg1'), $twin) : ()) {
        $node->safe_psql('postgres', "DROP DATABASE app (FORCE); CREATE DATABASE app OWNER app ENCODING '$o{encoding}' $locale TEMPLATE template0");
        $c->wait_catchup;
    }
    # Six clients share two connections, so that these change hands. Paused replicas stay eligible, so that a read can be stale.
    my $t = Tanist->new(
        cluster  => $c,
        settings => {
            tanist   => { log_level => 'info' },
            'pool *' => { pool_size => 2, query_wait_timeout => '60s', query_wait_notify => 0 },
            # Replay is paused for many statements at a time, so a wait for it is in vain. Functions that are given a part of their
            # command are to run in pooled sessions.
            routing  => { max_lag => '1h', max_lag_bytes => '10GB', stateless_functions => 'plpgsql' },
            failover => { mode => 'manual', client_hold => '1s' },
        });
    $t->start;
    my @options = (
        '--host', $c->node('pg1')->host, '--primary', $c->node('pg1')->port,
        (map { ('--replica', $c->node($_)->port) } qw(pg2 pg3)),
        '--twin-host', $twin->host, '--twin', $twin->port, '--port', $t->port);
    push @options, '--only', $ENV{DIFF_FEATURES} if $ENV{DIFF_FEATURES};
    # 13 takes any name for a custom setting, and tanist tracks only those that later versions take.
    push @options, '--without', 'custom' if $c->version < 14;
    return bless { cluster => $c, tanist => $t, options => \@options }, $class;
}

sub tanist { my ($self) = @_; return $self->{tanist} }

# By tanist's count: the transactions that the replicas count include the tester's own.
sub _replica_reads
{
    my ($self) = @_;
    return sum0 map { $_->{reads} } grep { $_->{role} eq 'replica' } $self->tanist->console('SHOW NODES');
}

# Asserts that no answer differs. Output goes to the test's log as it comes.
sub _compare
{
    my ($self, $what, $statements, @options) = @_;
    # In case it hangs: 50 statements a second are a tenth of the usual.
    my $seconds = $ENV{DIFF_SECONDS} // (600 + $statements / 50) * $TestEnv::slow;
    alarm 240 + $seconds;
    my $out = '';
    my $show = sub { $out .= $_[0]; (my $text = $_[0]) =~ s/^(?!#)/# /mg; print STDERR $text };
    my @command = ("$build/diff", @{ $self->{options} }, '--statements', $statements, @options, split ' ', $ENV{DIFF_OPTIONS} // '');
    my $tester = IPC::Run::start(\@command, '<', '/dev/null', '>', $show, '2>', $show, IPC::Run::timeout($seconds));
    while ($self->{meanwhile} && $tester->pumpable) {
        $self->{meanwhile}->();
        sleep 0.3;
        pump_if_running($tester);
    }
    ok($tester->finish, $what) or diag($out);
    note($1) if $out =~ /(\d+ statements in .*)/;
    return;
}

# Asserts that no answer differs, and that replicas took part. DDL and pins keep nearly all reads on the primary, so half of the
# statements come without them. With --wrap, each round has few features anyway.
sub run
{
    my ($self, $what, $statements, @options) = @_;
    my $before = $self->_replica_reads;
    my $unpinned = grep({ $_ eq '--wrap' } @options) ? 0 : int($statements / 2);
    $self->_compare($what, $statements - $unpinned, @options);
    $self->_compare("$what, without DDL and pins", $unpinned, @options, @UNPINNED) if $unpinned;
    my $reads = $self->_replica_reads - $before;
    return cmp_ok($reads, '>', 0, "$what: replicas took part, with $reads reads");
}

# The same beside a replica that has other settings, while the defaults of a role change.
sub run_unequal
{
    my ($self, $statements, $seed) = @_;
    my $before  = $self->_replica_reads;
    my $unequal = Unequal->new(cluster => $self->{cluster}, tanists => [ $self->tanist ], seed => $seed);
    local $self->{meanwhile} = sub { $unequal->alter_role('app') };
    $self->_compare("$unequal->{node} has another $unequal->{name}, seed $seed", $statements, '--seed', $seed, '--lag', 'pause', @UNPINNED);
    $unequal->finish;
    return cmp_ok($self->_replica_reads, '>', $before, 'replicas took part');
}

# Asserts that no answer differs in so many scenes of a kind.
sub run_scenes
{
    my ($self, $kind, $scenes, $seed) = @_;
    return $self->_compare("scenes of the kind $kind, seed $seed", $scenes, '--scene', $kind, '--steps', $scenes, '--round', 0, '--seed', $seed);
}

1;
