# The clients of one story, on new tables: those of client.c, whose answers ChaosJudge checks, those of ChaosLocks, and one that writes
# WAL in bulk.
#
#   my $load = PowerLoad->new($cluster, $number);   # the clients of client.c run
#   $load->start_bulk;  $load->pause;  $load->resume;  $load->stop;
#   $load->locks;  $load->release_locks;  $load->take_locks;
#   my @times = $load->commit_times;                # before the next call
#   my @faults = $load->faults;
package PowerLoad;

use strict;
use warnings;
use ChaosJudge;
use ChaosLocks;
use List::Util qw(uniq);
use PowerCluster;
use PowerWorld qw($top spawn within);
use Time::HiRes qw(sleep);
use Wire;

my ($CLIENTS, $PACE_MS, $BACKLOG_ROWS) = (6, 100, 1_500_000);
# Each update of the bulk client writes 40 rows of 6 kB, which makes about 1 MB of WAL a second.
my $BULK_PAUSE = 0.25;
# A replica that replays a truncation updates its control file, which would hide what the aimed story looks for.
my $bulk_ddl = <<'END';
CREATE TABLE bulk (id int, filler text) WITH (vacuum_truncate = off);
ALTER TABLE bulk ALTER filler SET STORAGE PLAIN;
INSERT INTO bulk SELECT generate_series(1, 200), '';
GRANT ALL ON bulk TO app;
END
my $digest = 'SELECT ' . join ', ', map { "(SELECT count(*) || '/' || coalesce(sum(hashtext(t::text)), 0) FROM $_ t)" } qw(acct keyed plain bulk);

# A client lists all hosts, and gives up a silent one after a few seconds.
sub _conninfo
{
    my (@hosts) = @_;
    return 'host=' . join(',', map { $_->address } @hosts) . " port=$PowerCluster::PORT dbname=postgres user=app password=$PowerCluster::PASSWORD"
        . ' sslmode=disable connect_timeout=2 tcp_user_timeout=3000 keepalives_idle=1 keepalives_interval=1 keepalives_count=3';
}

# Without this, a server would replay an earlier story's backlog at each start.
sub _checkpoint
{
    my ($cluster, $primary) = @_;
    my $lsn = $cluster->must_sql($primary, 'CHECKPOINT; SELECT pg_current_wal_lsn()');
    for my $replica (grep { $_ != $primary } $cluster->servers) {
        within(60, sub { $cluster->must_sql($replica, "SELECT pg_last_wal_replay_lsn() >= '$lsn'") eq 't' }) or die $replica->name . " does not replay\n";
        $cluster->must_sql($replica, 'CHECKPOINT');
    }
    return;
}

sub new
{
    my ($class, $cluster, $number) = @_;
    my $folder = $cluster->folder . "/clients-$number";
    mkdir $folder or die "$folder: $!\n";
    my $primary = $cluster->primary // die "the cluster has no primary before story $number\n";
    my $had_backlog = $cluster->must_sql($primary, "SELECT to_regclass('backlog')");
    $cluster->must_sql($primary, "DROP TABLE IF EXISTS acct, keyed, plain, bulk, backlog, locked; $ChaosJudge::ddl $ChaosLocks::ddl $bulk_ddl");
    _checkpoint($cluster, $primary) if $had_backlog;
    my @hosts = $cluster->hosts;
    my @conninfos = map { _conninfo(@hosts[ $_ .. $#hosts, 0 .. $_ - 1 ]) } 0 .. $#hosts;
    my $self = bless { cluster => $cluster, former_locks => [] }, $class;
    $self->{clients} = spawn(sub {
        open STDERR, '>', "$folder/notices" or die "$folder/notices: $!\n";
        exec "$top/build/chaos", $CLIENTS, $PACE_MS, $number, $folder, @conninfos or die "build/chaos: $!\n";
    });
    $self->{judge} = ChaosJudge->new(folder => $folder, clients => $CLIENTS,
        sql => sub { $cluster->must_sql($cluster->primary // die("the judge finds no primary\n"), $_[0]) });
    $self->take_locks;
    return $self;
}

# Returns the present holders of locks, or undef.
sub locks { my ($self) = @_; return $self->{locks} }

sub take_locks
{
    my ($self) = @_;
    my %login = (port => $PowerCluster::PORT, database => 'postgres', user => 'app', password => $PowerCluster::PASSWORD);
    $self->{locks} = ChaosLocks->new(members => [ map { +{ %login, host => $_->address } } $self->{cluster}->hosts ]);
    return;
}

sub release_locks
{
    my ($self) = @_;
    my $locks = delete $self->{locks} or return;
    $locks->stop;
    within(90, sub { $locks->is_over }) or die "the holders of locks do not end\n";
    push @{ $self->{former_locks} }, $locks;
    return;
}

sub lock_faults { my ($self) = @_; return map { $_->faults } @{ $self->{former_locks} } }
sub lock_summary { my ($self) = @_; return join '; ', map { $_->summary } @{ $self->{former_locks} } }

sub _write_bulk
{
    my (@hosts) = @_;
    local $Wire::timeout = 3;
    my $session;
    for (my $turn = 0; sleep $BULK_PAUSE; $turn++) {
        eval {
            $session //= Wire->connect(host => $hosts[ $turn % @hosts ]->address, port => $PowerCluster::PORT, database => 'postgres',
                user => 'app', password => $PowerCluster::PASSWORD);
            $session->value("UPDATE bulk SET filler = repeat(md5('$turn'), 190) WHERE id % 5 = $turn % 5 RETURNING 1");
        } or undef $session;
    }
    return;
}

sub write_backlog
{
    my ($self) = @_;
    my $cluster = $self->{cluster};
    return $cluster->must_sql($cluster->primary // die("there is no primary to write a backlog\n"),
        "CREATE TABLE IF NOT EXISTS backlog (n int) WITH (autovacuum_enabled = off); INSERT INTO backlog SELECT generate_series(1, $BACKLOG_ROWS)");
}

sub start_bulk { my ($self) = @_; $self->{bulk} = spawn(sub { _write_bulk($self->{cluster}->hosts) }); return }
sub pause { my ($self) = @_; kill 'USR1', $self->{clients}; $_->pause for $self->{locks} // (); return }
sub resume { my ($self) = @_; kill 'USR2', $self->{clients}; $_->resume for $self->{locks} // (); return }

sub stop
{
    my ($self) = @_;
    my @pids = grep { defined } delete @$self{qw(clients bulk)};
    kill 'TERM', @pids;
    waitpid $_, 0 for @pids;
    return $self->release_locks;
}

# Returns how many clients have committed a transaction that they began after that time.
sub writers_since
{
    my ($self, $when) = @_;
    return scalar uniq map { $_->{client} } grep { $_->{t0} > $when } $self->{judge}->new_commits;
}

sub all_write_since { my ($self, $when) = @_; return $self->writers_since($when) == $CLIENTS }

# Returns the times of all acknowledgements in their order.
sub commit_times
{
    my ($self) = @_;
    my @times = sort { $a <=> $b } map { $_->{t1} } $self->{judge}->new_commits;
    return @times;
}

sub _rows_are_equal
{
    my ($cluster) = @_;
    my @digests = uniq map { $cluster->sql($_, $digest) // 'no answer from ' . $_->name } $cluster->servers;
    return @digests == 1;
}

# Returns a sentence for each way in which the rows contradict the clients' answers, or differ between the nodes.
sub faults
{
    my ($self) = @_;
    my $judge = $self->{judge};
    $judge->final;
    my ($lost, $committed) = @{ $judge->{count} }{qw(lost committed)};
    return (
        $lost ? "$lost of $committed acknowledged commits are lost" : (),
        @{ $judge->{bad} },
        within(30, sub { _rows_are_equal($self->{cluster}) }) ? () : 'the nodes have unequal rows',
    );
}

1;
