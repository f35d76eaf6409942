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

# ---- What a session keeps ----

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
