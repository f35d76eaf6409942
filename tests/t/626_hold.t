# HOLD on all members: writes wait for longer than any time limit, reads go on, and nothing fails over, also under a new leader.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my %settings = (failover => { mode => 'automatic', synchronous => 'quorum', client_hold => '4s' }, 'pool *' => { query_wait_timeout => '10min' });
my @t = map { Tanist->new(cluster => $c, name => "t$_", settings => { %settings, coordination => { etcd => $etcd->urls, name => "t$_" } }) } 1 .. 2;
$_->start(topology => 0) for @t;
$_->wait_ready(at_start => 1) for @t;

sub cluster { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0] }

# Waits until so many requests have outlasted client_hold.
sub wait_long
{
    my ($t, $n) = @_;
    return poll_until(sub { $n == grep { $_->{state} =~ /wait/ && $_->{wait} >= 5 } $t->console('SHOW CLIENTS') });
}

my $leader = poll_until(sub { (grep { $_->decides && cluster($_)->{failover_safe} eq 't' } @t)[0] });
my ($other) = grep { $_ != $leader } @t;
$other->wait_current;
my ($writer, $report, $reader) = map { $other->wire } 1 .. 3;
$reader->query('INSERT INTO t VALUES (1)');
like(($other->cli('hold', 'on'))[1], qr/until tanist hold off/, 'any member takes the command');
for my $t (@t) {
    my ($status, $text) = $t->cli('status');
    like("$status $text", qr/^6 .*on\s+hold.*tanist\s+hold\s+off/s, "the status of $t->{name} shows the hold, and how to end it");
}
like(($other->cli($_, '--yes'))[2], qr/on hold/, "$_ is refused") for qw(switchover failover);
$other->cli('maintenance', $_) for qw(on off);
$c->stop('pg1');
$writer->send_message('Q', Wire::cstr('INSERT INTO t VALUES (2)'));
$report->send_message('Q', Wire::cstr('BEGIN READ ONLY'));
is($reader->value('SELECT count(*) FROM t'), 1, 'a read of the last write goes on');

$leader->stop;
poll_until(sub { $other->decides });
$leader->start(topology => 0);
eventually_ok(sub { cluster($leader)->{write_reason} eq 'hold' }, 'the hold outlasts a restart and a change of the leader');
ok(wait_long($other, 2), 'the write and the transaction wait');
is($c->sql($_, 'SELECT pg_is_in_recovery()'), 't', "$_ is not promoted") for qw(pg2 pg3);
$c->start('pg1');
$c->sql($_, 'SELECT pg_reload_conf()') for qw(pg2 pg3);
is(($leader->cli('hold', 'off'))[0], 0, 'hold off');
is($_->result->{error}, undef, 'a waiting request goes on') for $writer, $report;
is($report->query('SELECT now(); COMMIT')->{error}, undef, 'the transaction has its backend');

like(($other->cli('pause'))[2], qr/only this member.*tanist hold on/s, 'a pause says what it does not prevent');
$c->stop('pg1');
$writer->send_message('Q', Wire::cstr('INSERT INTO t VALUES (3)'));
ok(wait_long($other, 1), 'client_hold does not apply to a paused request');
$c->start('pg1');
$c->sql($_, 'SELECT pg_reload_conf()') for qw(pg2 pg3);
$other->cli('resume');
is($writer->result->{error}, undef, 'which goes on after the pause');
is($reader->value('SELECT count(*) FROM t'), 3, 'all writes are there');

$_->stop for @t;
done_testing();
