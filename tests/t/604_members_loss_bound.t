# Asynchronous mode: a member that is cut off together with the primary acknowledges no more than failover_max_lag.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use MIME::Base64 qw(decode_base64 encode_base64);
use Relay;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Time::HiRes qw(sleep);

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $MAX_LAG = 4 << 20;
my $etcd    = EtcdCluster->new(members => 1);
my $c       = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a text); ALTER TABLE t ALTER a SET STORAGE EXTERNAL; GRANT ALL ON t TO app', 'app');

# The member "island" is beside pg1. Everything between these two and the rest goes through relays.
my %to = map { $_ => Relay->new(port => $c->node($_)->port) } $c->names;
$to{etcd} = Relay->new(port => $etcd->member('m1')->{client});
my $port = $to{pg1}->port;
for my $name ('pg2', 'pg3') {
    $c->sql($name, "SELECT format('ALTER SYSTEM SET primary_conninfo = %L', current_setting('primary_conninfo') || ' host=127.0.0.1 port=$port') \\gexec\nSELECT pg_reload_conf()");
    poll_until(sub { $c->sql($name, "SELECT sender_port FROM pg_stat_wal_receiver WHERE status = 'streaming'") eq $port });
}

sub member
{
    my ($name, $url, @relayed) = @_;
    my $t = Tanist->new(cluster => $c, name => $name,
        settings => { failover => { synchronous => 'off', failover_max_lag => $MAX_LAG }, coordination => { etcd => $url, name => $name, decide => $name eq 'leader' ? 'on' : 'off' } });
    $t->set("node $_", port => $to{$_}->port) for @relayed;
    $t->start;
    return $t;
}
my $leader = member('leader', $etcd->urls, 'pg1');
my $island = member('island', 'http://127.0.0.1:' . $to{etcd}->port, 'pg2', 'pg3');
my $wire   = $island->wire;

sub insert_sql { my ($bytes) = @_; return "INSERT INTO t VALUES (repeat('x', $bytes)) RETURNING pg_current_wal_insert_lsn()" }
sub bytes_between { my ($from, $to) = @_; return $c->sql('pg1', "SELECT '$to'::pg_lsn - '$from'") }
sub own { return ($island->console('SHOW MEMBERS'))[0] }

# Writes at most 2 MB a second until the write lease has ended. Returns the position of the last acknowledged row.
sub write_while_permitted
{
    my $acknowledged;
    for (1 .. 1000) {
        $wire->send_message('Q', Wire::cstr(insert_sql(40_000)));
        while ($wire->silent_for(0.2)) {
            return $acknowledged if $leader->find_event('failover.promote.sent', 0);
        }
        my $r = $wire->result;
        return $acknowledged if $r->{error} || $r->{closed};
        $acknowledged = $r->{rows}[0][0];
        sleep 0.02;
    }
    die "writes do not stop\n";
}

subtest 'replicas that lag do not stop a member that reaches etcd' => sub {
    my @receivers = map { $c->sql($_, 'SELECT pid FROM pg_stat_wal_receiver') } 'pg2', 'pg3';
    kill 'STOP', @receivers;
    my $lsn = eval { $wire->value(insert_sql($MAX_LAG + 100_000)) };
    my $reported = sub {
        my $keys = $etcd->ask('m1', '/v3/kv/range', { key => encode_base64('/tanist/prod/member/island.', ''), range_end => encode_base64('/tanist/prod/member/island/', '') });
        return decode_base64($keys->{kvs}[0]{value}) =~ /^note\.lsn (\d+)$/m && $1 >= bytes_between('0/0', $lsn);
    };
    eventually_ok($reported, 'the member reports how far the primary is', 20);
    ok(eval { $wire->value(insert_sql(1)) }, 'writes go on');
    kill 'CONT', @receivers;
    $c->wait_catchup;
};

$leader->wait_candidates('pg2', 'pg3');
poll_until(sub { 2 == grep { $_->{role} eq 'replica' && ($_->{lag_bytes} // $MAX_LAG) < 100_000 } $island->console('SHOW NODES') });
poll_until(sub { own()->{may_write} eq 't' });
$to{$_}->set(mode => 'drop') for 'etcd', 'pg2', 'pg3';
$to{pg1}->set(mode => 'reset');
$to{pg1}->set(mode => 'refuse');
my $acknowledged = write_while_permitted();

my $loss = $leader->wait_for_event('failover.loss', 0) or die "no failover\n";
my $lost = bytes_between($loss->{lsn_from}, $acknowledged);
cmp_ok($lost, '>', 0, 'acknowledged writes are lost');
cmp_ok($lost, '<=', $MAX_LAG, "no more than failover_max_lag: $lost bytes");
is($loss->{bytes}, 'unknown', 'the leader does not claim to know how many');
is($loss->{level}, 'warning', 'it warns');
like($loss->{msg}, qr/a member that does not answer may have acknowledged more/, 'it says why');
$_->stop for $island, $leader;
done_testing();
