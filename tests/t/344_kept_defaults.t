# After ALTER ROLE or ALTER DATABASE ... SET, an open session keeps the defaults of its login, as its twin on a direct connection
# does. A session that cannot keep one is closed.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(true_within);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => "timezone = 'Asia/Tokyo'");
$c->sql('pg1', <<'SQL', 'app');
CREATE ROLE worker;
GRANT worker TO app;
SET ROLE app;
CREATE TABLE t AS SELECT 'public' AS owner;
CREATE SCHEMA next CREATE TABLE t (owner text);
INSERT INTO next.t VALUES ('next');
GRANT USAGE ON SCHEMA next TO worker;
GRANT SELECT ON t, next.t TO worker;
SQL
$c->sql('pg1', q{ALTER ROLE app SET app.tenant = 'first'; ALTER ROLE app SET lock_timeout = '7s'});
$c->wait_catchup;
my $t = Tanist->new(cluster => $c);
$t->start;
$t->wait_current;

my $VALUES = 'SELECT owner, current_user, '
  . join(', ', map { "current_setting('$_')" } qw(app.tenant TimeZone lock_timeout work_mem transaction_isolation)) . ' FROM t';

sub twins { return [ map { $t->wire('app', port => $_) } $c->node('pg1')->port, $t->port ] }

sub answers
{
    my ($w) = @_;
    my @texts = ($VALUES, "$VALUES WHERE txid_current() > 0", 'BEGIN', $VALUES, 'COMMIT', 'SET search_path = pg_catalog', "RESET ALL; $VALUES",
        'DISCARD ALL', $VALUES);
    return [ map { [ $_->{rows}, $_->{error}{M} ] } map { $w->query($_) } @texts ];
}

sub are_alike { my ($twins, $name) = @_; return is_deeply(answers($twins->[1]), answers($twins->[0]), $name) }

# The value of work_mem tells the changes apart.
my $changes = 0;

sub alter
{
    my ($how, $sql) = @_;
    my $mark = (5 + $changes++) . 'MB';
    $sql .= "; ALTER DATABASE app SET work_mem = '$mark'";
    $how eq 'directly' ? $c->sql('pg1', $sql) : $t->safe_psql('app', $sql, user => 'tanist');
    is($t->wire->value('SELECT current_setting($$work_mem$$) WHERE txid_current() > 0'), $mark, "a new session gets the defaults that were changed $how");
    $c->wait_catchup;
    return;
}

my @open = (twins());
my $unused = twins();
are_alike($open[0], 'before any change');
for my $step (
    [ 'through tanist', q{ALTER ROLE app SET search_path = next; ALTER ROLE app SET app.tenant = 'second'; ALTER ROLE app RESET lock_timeout} ],
    [ 'directly', q{ALTER DATABASE app SET TimeZone = 'Europe/Paris'; ALTER ROLE app IN DATABASE app SET role = worker} ],
    [ 'directly', q{ALTER ROLE app SET default_transaction_isolation = 'repeatable read'; ALTER ROLE app SET log_statement = 'ddl'} ])
{
    alter(@$step);
    push @open, twins();
    are_alike($open[$_], "session $_ after change $changes") for 0 .. $#open;
}

is($t->ended($t->takeover), 0, 'tanist restarts');
$t->wait_current;
are_alike($unused, 'a session that has run nothing since its login');
alter('directly', 'ALTER ROLE app IN DATABASE app RESET ALL; ALTER ROLE app RESET search_path; ALTER DATABASE app RESET ALL');
are_alike($open[$_], "session $_ after the restart and another change") for 0 .. $#open;

# A start-up packet hides the default of a setting. Such a login may be the latest, and the only one since a change.
subtest 'a default changes back and forth beside a client that has its own value' => sub {
    my $owner  = $t->wire('app', user => 'tanist', port => $c->node('pg1')->port);
    my $hiding = $t->wire('app', parameters => { TimeZone => 'America/Lima' });
    my $zone   = q(SELECT current_setting('TimeZone') WHERE txid_current() > 0);
    my $change = sub {
        $owner->value("ALTER ROLE app $_[0]");
        $t->console('RECONNECT');
        $hiding->value($_) for 'BEGIN', $zone, 'COMMIT';
    };
    my @got;
    for (1 .. 10) {
        $change->($_) for 'RESET TimeZone', q(SET TimeZone = 'UTC'), 'RESET TimeZone';
        my $w = $t->wire;
        $change->($_) for q(SET TimeZone = 'UTC'), 'RESET TimeZone';
        my $later = $t->wire;
        $change->(q(SET TimeZone = 'UTC'));
        push @got, map { eval { $_->value($zone) } // 'closed' } $w, $later;
    }
    $owner->value('ALTER ROLE app RESET TimeZone');
    is("@got", join(' ', ('Asia/Tokyo') x 20), 'each session keeps the value of the file');
};

my $idle = $t->wire;
alter('directly', q{ALTER ROLE app SET TimeZone = 'UTC'});
is($idle->query('BEGIN')->{error}, undef, 'a transaction begins');
is($idle->value('SELECT current_setting($$TimeZone$$) WHERE txid_current() > 0'), 'Asia/Tokyo', 'and has the value of the file');
alter('directly', q{ALTER ROLE app SET session_replication_role = replica});
is($idle->value('SHOW session_replication_role'), 'origin', 'a transaction goes on with its backend');
$idle->query('COMMIT');

# The session goes on for as long as it finds a backend with its own defaults.
sub is_closed
{
    my ($w, $setting, $value, $named) = @_;
    my ($error, @wrong);
    true_within(sub {
        $w->send_message('Q', Wire::cstr("SELECT coalesce(current_setting('$setting', true), 'unset'), txid_current()"));
        for my $m ($w->read_until('Z')) {
            push @wrong, grep { $_ ne $value } Wire::row($m->[1])->[0] if $m->[0] eq 'D';
            $error = join ' ', @{ Wire::fields($m->[1]) }{qw(S C M)} if $m->[0] eq 'E';
        }
        return $error;
    });
    is_deeply(\@wrong, [], "the session never gets the new $setting");
    return like($error, qr/\AFATAL 57P01 .* has changed \Q$named\E,/, 'and is closed');
}
is_closed($idle, 'session_replication_role', 'origin', 'session_replication_role');

$idle = $t->wire;
my $with_own = $t->wire('app', parameters => { options => '-c app.region=own' });
alter('directly', q{ALTER ROLE app SET app.region = 'north'});
is_closed($idle, 'app.region', 'unset', 'app.region');
is($with_own->value('SELECT current_setting($$app.region$$) WHERE txid_current() > 0'), 'own', 'a session with its own value stays');

alter('directly', 'ALTER ROLE app SET role = worker');
$idle = $t->wire;
alter('directly', 'ALTER ROLE app RESET role; REVOKE worker FROM app');
is_closed($idle, 'role', 'worker', 'a setting');

# A login reads the verifier of its role, or with another auth_query only the OID.
my $admin = $t->wire('app', user => 'tanist', port => $c->node('pg1')->port);
$t->set(routing => wal_stream => 'off');
for my $query (undef, q('SELECT rolname, rolpassword FROM pg_authid WHERE rolname = $1')) {
    $t->set(auth => auth_query => $query)->reload;
    my @sizes = map { (5 + $changes++) . 'MB' } 1 .. 4;
    my @seen  = map { $admin->value("ALTER DATABASE app SET work_mem = '$_'"); $t->wire->value('SHOW work_mem') } @sizes;
    is("@seen", "@sizes", 'without the stream, the very next login gets a new default' . ($query ? ', also by another auth_query' : ''));
}

$t->stop;
done_testing();
