# Beside another tanist, a Parse without a Bind sends no position query, and yet no statement rests on an outdated catalog
# (proxy/client/route/lone_parse.h).
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use History;
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 1, log_statement => 'all', conf => 'autovacuum = off');
$c->sql('pg1', 'SET ROLE app; CREATE TABLE t AS SELECT 7 AS a', 'app');
$c->wait_catchup;

# The other tanist has no WAL stream, so the primary's only one is that of the reader.
my %settings = (tanist => { workers => 1 }, failover => { mode => 'follow' }, 'cluster prod' => { check_timeout => '1min' });
my ($t, $other) = map { Tanist->new(cluster => $c, env => { TANIST_CURRENT_CATALOG => 1 }, settings => \%settings)->set('routing', max_lag => 'off') } 1, 2;
$other->set('routing', wal_stream => 'off');
$_->start for $t, $other;
$t->wait_current;
my $writer = $other->wire;
my ($scenes, @stopped, @wrong) = (0);
my $POSITION_QUERY = qr/LOG: .*AS SELECT pg_catalog[.]pg_current_wal_flush_lsn/;
END { kill 'CONT', @stopped }

sub exchange { my ($w, @messages) = @_; $w->send_raw(join '', @messages, Wire::sync()); return $w->result }
sub outcome { my ($r) = @_; return $r->{error} ? $r->{error}{C} : join ' ', map { @$_ } @{ $r->{rows} } }
sub run { my ($w, $name, @values) = @_; return outcome(exchange($w, Wire::bind('', $name, @values), Wire::execute(''))) }

# Returns how many position queries the primary has run for a scene.
sub position_queries
{
    my ($scene) = @_;
    my $log     = $c->node('pg1')->logfile;
    my $mark    = -s $log;
    $scene->();
    return scalar(() = slurp_file($log, $mark) =~ /$POSITION_QUERY/g);
}

my $w = $t->wire;

sub read_like_pdo
{
    exchange($w, Wire::parse('s', 'SELECT a FROM t WHERE a = $1'));
    push @wrong, 'a row is missing' if run($w, 's', 7) ne '7';
    return $w->query('DEALLOCATE s');
}

eventually_ok(sub { position_queries(sub { read_like_pdo() for 1 .. 5 }) == 5 && $w->value('SHOW tanist.node') eq 'pg2' },
    'a Parse and its Bind share one position query');
eventually_ok(sub { position_queries(sub { exchange($w, Wire::parse('s', 'TABLE t'), Wire::describe('S', 's')); $w->query('DEALLOCATE s') }) == 1 },
    'a Parse with a Describe has its own');

sub refuted { return (map { $_->{count} } grep { $_->{reason} eq 'unconfirmed read' } $t->console('SHOW ROUTES'))[0] // 0 }

# Returns true if a Parse whose backend stands still gets its position query in time. It needs none if a probe brings the position first.
sub slow_parse_is_confirmed
{
    my $before = refuted();
    kill 'STOP', @stopped = split ' ', $c->sql('pg2', q(SELECT pid FROM pg_stat_activity WHERE usename = 'app'));
    my $log  = $c->node('pg1')->logfile;
    my $mark = -s $log;
    $w->send_raw(Wire::parse('s', 'TABLE t') . Wire::sync());
    my $asked;
    poll_until(sub { my $new = slurp_file($log, $mark); ($asked = $new =~ $POSITION_QUERY) || (() = $new =~ /pg_stat_replication/g) >= 8 });
    kill 'CONT', splice @stopped;
    push @wrong, 'a slow Parse has failed' if $w->result->{error};
    $w->query('DEALLOCATE s');
    return $asked && refuted() == $before;
}

eventually_ok(\&slow_parse_is_confirmed, 'a slow Parse is confirmed like a read');

# Parses a text after DDL through the other tanist that neither the replica nor the stream has brought. Each % stands for a new name.
# Returns true if the replica has got the Parse; a probe can show earlier that the stream stands still.
sub after_ddl
{
    my (%scene) = @_;
    $scenes++;
    s/%/n$scenes/g for @scene{qw(setup ddl text)};
    $writer->query($scene{setup});
    $t->wait_current;
    my $session = $t->wire;
    poll_until(sub { $session->value('TABLE t'); $session->value('SHOW tanist.node') eq 'pg2' });
    $c->pause_replay('pg2');
    kill 'STOP', @stopped = History::stream_pids($c);
    my $mark = -s $c->node('pg2')->logfile;
    $writer->query($scene{ddl});
    my $parsed = outcome(exchange($session, Wire::parse('s', $scene{text})));
    my $met    = $scene{error} ? slurp_file($c->node('pg2')->logfile, $mark) =~ $scene{error} : $session->value('SHOW tanist.node') eq 'pg2';
    kill 'CONT', splice @stopped;
    $c->resume_replay('pg2');
    $scene{then}->($session) if $scene{then};
    my $got = $parsed . run($session, 's', 'new');
    push @wrong, "$scene{text}: $got" if $got ne $scene{rows} && $parsed ne $scene{rows};
    $session->terminate;
    return $met;
}

my %created = (setup => 'SELECT', ddl => q(CREATE TABLE % AS SELECT text 'new' AS a), text => 'SELECT a FROM % WHERE a = $1');
eventually_ok(sub { after_ddl(%created, rows => 'new', error => qr/does not exist/) }, 'a Parse meets a replica that lacks its table');

my %label = (setup => q(CREATE TYPE % AS ENUM ('old')), ddl => q(ALTER TYPE % ADD VALUE 'new'), text => q(SELECT 1 WHERE 'new'::%::text = $1));
eventually_ok(sub { after_ddl(%label, rows => '1', error => qr/invalid input value/) }, 'or a label of its type');

my %altered = (
    setup => 'CREATE TABLE % AS SELECT 0 AS a',
    ddl   => q(ALTER TABLE % ALTER a TYPE text USING 'new', ADD b int DEFAULT 2),
    text  => 'SELECT * FROM % WHERE a = $1',
    rows  => 'new 2');
eventually_ok(sub { after_ddl(%altered) }, 'a Parse succeeds on a replica that has other types');
eventually_ok(sub { after_ddl(%altered, then => sub { $t->wait_current }) }, 'the replica catches up before the Bind');
eventually_ok(sub { after_ddl(%altered, then => sub { $_[0]->query($_) for 'BEGIN', 'LOCK t' }) }, 'the Bind comes in a transaction');
eventually_ok(sub { after_ddl(%altered, ddl => 'DROP TABLE %', rows => '42P01') }, 'a Parse succeeds on a replica that has a dropped table');
is_deeply(\@wrong, [], 'each statement gives the rows that it gives on the primary');

$_->stop for $t, $other;
done_testing();
