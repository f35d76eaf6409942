# The kinds of state that a session must keep, and must not get from another. Twins.pm describes a kind, and states.sql has the objects.
#
# A session may get a backend whose marks it could have made itself. Where a direct connection depends on what its session has done
# before a migration, only the sessions that log in afterwards are asked.
package States;

use strict;
use warnings;
use Routes qw(wait_catalog);
use TestEnv qw(poll_until);
use Transactions qw(chance one_of);
use Digest::MD5 qw(md5_hex);
use Twins;
use Wire;

# Returns an act that sends one of these requests.
sub _any { my (@requests) = @_; return sub { my ($twins, $session) = @_; $twins->ask($session, one_of(@requests)) } }

# The sessions get new backends.
sub _reconnect
{
    my ($twins) = @_;
    $twins->tell_of('the operator gives RECONNECT');
    $_->console('RECONNECT') for $twins->tanists;
    return;
}

sub _is_later { my ($twins, $session, $note) = @_; return $session->{number} > ($twins->{notes}{$note} // 0) }

sub _add_order   { my ($twins, $session) = @_; return $twins->ask($session, "INSERT INTO orders VALUES ($twins->{round})") }
sub _count_order { my ($twins, $session) = @_; return $twins->ask($session, "SELECT count(*) FROM orders WHERE round = $twins->{round}") }

our @KINDS;

# ---- State that pins ----

push @KINDS, {
    name => 'the state of an interpreter', needs_plperl => 1,
    acts => [ 1 => _any(map {"SELECT remember('$_')"} 'a' .. 'z') ] };

# Process ids are compared by the order in which the round first shows them.
push @KINDS, {
    name => 'pg_backend_pid()',
    acts => [
        1 => sub {
            my ($twins, $session) = @_;
            my $rank = sub { my ($side, $pid) = @_; $twins->{notes}{$side}{$pid} //= ++$twins->{notes}{"ranks $side"} };
            $twins->ask($session, 'SELECT pg_backend_pid()', shown => $rank);
        },
        1 => _any('SELECT count(*) FROM pg_stat_activity WHERE pid = pg_backend_pid()') ] };

push @KINDS, {
    name => 'EXECUTE of an unknown command',
    acts => [
        1 => sub {
            my ($twins, $session) = @_;
            $session->{is_seeded} = 1 if $twins->ask($session, one_of(map {"SELECT run_$_"} q(whole('seed')), q(rest('seed')), 'joined()'));
        },
        1 => _any(map {"SELECT run_$_('note')"} qw(whole rest)),
        3 => sub { my ($twins, $session) = @_; $twins->ask($session, 'SELECT random()' . ($session->{is_seeded} ? '' : ' < 1')) },
        2 => _any(q(SELECT coalesce(current_setting('stored.' || 'note', true), ''))) ] };

push @KINDS, {
    name => 'a setting by a SECURITY DEFINER function',
    acts => [ 3 => _any(map {"SELECT load_mode('$_')"} qw(replica local origin)), 5 => _any('SHOW session_replication_role'), 1 => _any('RESET ALL') ] };

push @KINDS, {
    name  => 'a temporary table by search_path',
    login => sub { chance(30) ? (search_path => 'pg_temp,public') : () },
    acts  => [
        2 => _any(q(SET search_path = 'pg_temp', public), q(SELECT set_config('search_path', 'pg_' || 'temp,public', false))),
        3 => _any('CREATE TABLE orders (round int)', 'SELECT 0 AS round INTO orders'),
        1 => _any('DISCARD TEMP', 'RESET search_path'),
        4 => \&_add_order, 4 => \&_count_order ] };

# ---- Marks that last in a backend ----

push @KINDS, {
    name => 'a custom setting that is not set',
    acts => [
        2 => _any((map { ("SET app.$_ = 'x'", "SELECT set_config('app.$_', 'y', true)") } qw(shop user_id)), 'RESET ALL'),
        4 => sub {
            my ($twins, $session) = @_;
            $twins->ask($session, [ 'BEGIN', 'INSERT INTO public.visits DEFAULT VALUES' ]) if $session->{directly}{status} eq 'I' && chance(50);
            $twins->ask($session, one_of('SELECT public.shop()', 'SHOW app.shop', q(SELECT current_setting('app.user_id', true))));
        },
        1 => sub { my ($twins, $session) = @_; $twins->replace($session) } ] };

push @KINDS, {
    name  => 'the types of PL/pgSQL variables', streamless => 1,
    login => sub { (search_path => one_of(qw(public acme whole))) },
    acts  => [
        6 => _any('SELECT public.due()'),
        8 => sub { my ($twins, $session) = @_; _is_later($twins, $session, 'retyped') ? $twins->ask($session, 'SELECT public.price(19.99)') : $twins->replace($session) },
        1 => sub {
            my ($twins) = @_;
            $twins->migrate('ALTER TABLE prices ALTER amount TYPE ' . one_of('int', 'numeric', 'numeric(9,1)'));
            $twins->{notes}{retyped} = $twins->{logins};
        } ] };

my $floor = 0;
push @KINDS, {
    name => 'cached numbers after setval()', streamless => 1,
    acts => [
        8 => sub { my ($twins, $session) = @_; $twins->ask($session, q(SELECT nextval('ids') > ) . (_is_later($twins, $session, 'moved') ? $floor : 0)) },
        2 => sub { my ($twins, $session) = @_; $twins->replace($session) },
        1 => sub {
            my ($twins) = @_;
            $floor += 1_000_000;
            $twins->migrate("SELECT setval('ids', $floor)");
            $twins->{notes}{moved} = $twins->{logins};
        } ] };

# ---- Code that a migration changes ----

# Each piece of code has the DDL that makes it evaluate an expression, and a statement that runs it.
my @FUNCTIONS = (
    [ 'CREATE OR REPLACE FUNCTION sign_in() RETURNS text LANGUAGE plpgsql AS $$BEGIN RETURN %s; END$$', 'SELECT public.sign_in()' ],
    [ 'CREATE OR REPLACE FUNCTION whoami() RETURNS text STABLE LANGUAGE sql AS $$SELECT %s$$',           'SELECT public.whoami()' ],
    [ 'CREATE OR REPLACE FUNCTION on_insert() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM %s; RETURN NEW; END$$', 'INSERT INTO public.triggered VALUES (1)' ]);
my @ATTACHED = (
    [ 'CREATE OR REPLACE VIEW profile AS SELECT %s AS note', 'TABLE public.profile' ],
    [ 'ALTER TABLE defaulted ALTER note SET DEFAULT %s',     'INSERT INTO public.defaulted DEFAULT VALUES' ],
    [ q(ALTER DOMAIN checked DROP CONSTRAINT IF EXISTS c; ALTER DOMAIN checked ADD CONSTRAINT c CHECK (%s <> '')), 'SELECT 1::public.checked' ]);
my @SETTINGS = map {"set_config($_, false)"} q('search_path', 'acme'), q('TimeZone', 'Asia/Tokyo'), q('work_mem', '5MB');
my @LASTING  = (q(set_config('app.changed', 'yes', false)), 'pg_try_advisory_lock_shared(7)::text');
my @TRACES   = ('TABLE letters', 'SHOW TimeZone', 'SHOW work_mem', q(SELECT current_setting('app.changed', true)),
    q(SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()));

# The caller of code that was attached to a view or the like may lose what that has set (doc/guarantees.md), so it leaves.
sub _change_code
{
    my ($twins, $session) = @_;
    my $is_attached = chance(35);
    my ($ddl, $call) = @{ one_of($is_attached ? @ATTACHED : @FUNCTIONS) };
    $twins->migrate(sprintf($ddl, one_of(@SETTINGS, $is_attached ? () : @LASTING)), via => undef);
    $twins->ask($session, $call, may_retry => 1);
    $twins->ask($_, [ grep { chance(70) } @TRACES ]) for grep { !$is_attached || $_ != $session } $twins->sessions;
    $twins->replace($session) if $is_attached;
    return;
}

push @KINDS, {
    name  => 'code that a direct migration changes', rounds => 0.75, streamless => 1,
    begin => sub {
        my ($twins) = @_;
        $twins->migrate(join('; ', map { sprintf $_->[0], q('harmless'::text) } @FUNCTIONS, @ATTACHED), via => $_) for $twins->tanists;
        wait_catalog($_, 'app') for $twins->tanists;
    },
    acts => [ 4 => _any(map { $_->[1] } @FUNCTIONS), 4 => _any(@TRACES), 1 => \&_change_code ] };

# ---- What a session keeps ----

# Each change has its own work_mem, so that a login shows whether tanist has noticed the last one.
my $work_mem = 1000;

sub _alter_role
{
    my ($twins) = @_;
    my @changes = ('SET work_mem = ' . ++$work_mem, one_of('RESET TimeZone', map {"SET TimeZone = '$_'"} qw(Asia/Tokyo America/Lima)));
    $twins->migrate(join '; ', map {"ALTER ROLE $twins->{user} $_"} @changes);
    $twins->note_role_changed;
    return;
}

push @KINDS, {
    name => 'defaults after ALTER ROLE', rounds => 0.5, streamless => 1,
    acts => [
        1 => \&_alter_role, 2 => \&_reconnect,
        8 => _any('SHOW work_mem', q(SELECT '2027-01-01 00:00+00'::timestamptz::text)),
        2 => _any('RESET ALL', 'RESET TimeZone', q(SET TimeZone = 'UTC')) ] };

# The roles have the order DMY, and the server has MDY.
push @KINDS, {
    name  => 'a partial DateStyle',
    login => sub { chance(70) ? (DateStyle => one_of(qw(ISO SQL German YMD))) : () },
    acts  => [
        6 => _any(q(SELECT to_char('01/02/03'::date, 'YYYY-MM-DD')), 'SHOW DateStyle'),
        2 => _any((map {"SET DateStyle = $_"} qw(ISO Postgres MDY DEFAULT)), 'RESET ALL'),
        1 => \&_reconnect ] };

push @KINDS, {
    name  => 'RESET among other statements',
    login => sub { chance(50) ? (search_path => 'acme') : (options => '-c search_path=acme -c work_mem=6MB') },
    acts  => [
        2 => _any('SET search_path = whole', q(SET work_mem = '7MB')),
        2 => _any(map { [ $_, 'TABLE letters', 'SHOW work_mem' ] } 'RESET search_path', 'RESET ALL', 'SET search_path TO DEFAULT'),
        1 => _any('TABLE letters') ] };

# PostgreSQL takes these settings for custom ones, which the start-up packet gives a default.
push @KINDS, {
    name  => 'the settings of tanist under ROLLBACK',
    login => sub { (options => '-c tanist.consistency=global -c tanist.route=auto') },
    acts  => [
        3 => _any((map {"SET tanist.consistency = '$_'"} qw(eventual session)), q(SET tanist.route = 'primary')),
        1 => _any('RESET ALL', 'RESET tanist.route', 'DISCARD ALL'),
        4 => _any('SHOW tanist.consistency', 'SHOW tanist.route') ] };

push @KINDS, {
    name => 'an error of tanist in a transaction',
    acts => [
        1 => sub {
            my ($twins, $session) = @_;
            $twins->ask($session, one_of(map {"SET tanist.$_ = 'wrong'"} qw(consistency route max_lag)), directly => q(SET work_mem = 'wrong'));
        },
        2 => \&_add_order, 1 => \&_count_order ] };

# The second byte of these characters is that of a backslash.
my @SHIFT_JIS = ("\x95\x5c", "\x83\x5c\x83\x74\x83\x67", "\x94\x5c\x97\xcd", "\\\x8f\x5c");
push @KINDS, {
    name  => 'values in Shift JIS',
    login => sub { chance(80) ? (client_encoding => 'SJIS') : () },
    acts  => [
        2 => sub {
            my ($twins, $session) = @_;
            my $value = $session->{directly}{parameters}{client_encoding} eq 'SJIS' ? one_of(@SHIFT_JIS) : 'a\\b';
            chance(50) ? $twins->ask($session, "SET app.name = '$value'") : $twins->ask($session, q(SELECT set_config('app.name', $1, false)), values => ["$value'"]);
        },
        5 => _any(q(SELECT coalesce(current_setting('app.name', true), ''))),
        1 => \&_reconnect ] };

sub _writes_running
{
    my ($twins, $text) = @_;
    return $twins->owner('directly')->value("SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'INSERT % -- $text'");
}

sub _leave_write
{
    my ($twins, $session) = @_;
    return _add_order($twins, $session) if $twins->{notes}{writes}++ % 10;
    my $sql = "INSERT INTO public.orders SELECT -$twins->{round} FROM pg_sleep(1.5) -- $session->{name}";
    $twins->ask($session, 'COMMIT');
    $twins->tell_of("$session->{name}, without waiting: $sql");
    $session->{$_}->send_message(Q => Wire::cstr($sql)) for @Twins::SIDES;
    # A write that has been answered has reached its server too.
    poll_until(sub { _writes_running($twins, $session->{name}) == grep { $session->{$_}->silent_for(0) } @Twins::SIDES });
    $twins->replace($session);
    return;
}

push @KINDS, {
    name => 'the write of a client that leaves', rounds => 0.25,
    acts => [ 1 => \&_leave_write ],
    end  => sub {
        my ($twins) = @_;
        poll_until(sub { !_writes_running($twins, 'session %') });
        $twins->tell_of('the rows of those who have left');
        $twins->compare(sub { $twins->owner($_[0])->value("SELECT count(*) FROM orders WHERE round = -$twins->{round}") });
    } };

# ---- Notifications ----

# Returns the session's notifications up to the payload "last", without the senders' process ids.
sub _notifications
{
    my ($session, $side) = @_;
    my $bodies = $session->{notifications}{$side};
    until (@$bodies && $bodies->[-1] =~ /\0last\0\z/) {
        my $m = $session->{$side}->read_message or last;
        push @$bodies, $m->[1] if $m->[0] eq 'A';
    }
    my @texts = map { substr($_, 4) =~ tr/\0/ /r } @$bodies;
    return @texts . ' notifications: ' . (@texts < 30 ? join '', @texts : md5_hex(@texts));
}

push @KINDS, {
    name  => 'notifications', rounds => 0.5,
    login => sub { (client_encoding => one_of(qw(UTF8 LATIN1))) },
    acts  => [
        20 => sub {
            my ($twins, $session) = @_;
            $session->{listens} ||= $session->{directly}{status} eq 'I' && $twins->ask($session, 'LISTEN news');
        },
        20 => sub { my ($twins, $session) = @_; $twins->ask($session, "SELECT pg_notify('news', chr(233) || " . int(rand 1000) . ')') },
        1  => sub {
            my ($twins) = @_;
            return if $twins->{notes}{bursts}++;
            $twins->tell_of('a burst on the primary');
            $twins->owner($_)->value(q(SELECT count(pg_notify('news', n::text)) FROM generate_series(1, 20000) n)) for @Twins::SIDES;
        } ],
    end => sub {
        my ($twins) = @_;
        $twins->owner($_)->value(q(NOTIFY news, 'last')) for @Twins::SIDES;
        for my $session (grep { $_->{listens} } $twins->sessions) {
            $twins->tell_of("what $session->{name} has heard");
            $twins->compare(sub { _notifications($session, $_[0]) });
        }
    } };

1;
