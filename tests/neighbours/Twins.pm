# Plays rounds in which several sessions take turns, one request at a time. Each session has two connections: one through a tanist to the
# database app, and one to the primary's database twin. Both get the same requests and migrations, and must give the same answers.
#
# A kind of state (States.pm) is a hash:
#   name
#   acts     pairs of a weight and a function of the Twins and a session
#   login    returns the start-up parameters of a session
#   begin    runs before the first login of a round, and `end` behind its last act
#   rounds   the share of the usual number that it plays by itself; with `streamless`, it also does so without the WAL stream
package Twins;

use strict;
use warnings;
use TestEnv qw(poll_until);
use Transactions qw(chance one_of weighted);
use Digest::MD5 qw(md5);
use List::Util qw(all uniq);
use Wire;

our @SIDES = qw(through directly);

my ($SESSIONS, $ACTS) = (4, 60);
my @REPORTED = qw(DateStyle TimeZone client_encoding);
my $LOOK     = 'SELECT ' . join ', ', map {"current_setting('$_')"} qw(search_path TimeZone work_mem session_replication_role);

# Options: cluster, seed, direct (both connections go to the primary, which tests the kinds).
sub new
{
    my ($class, %o) = @_;
    my $self = bless { %o, round => 0, logins => 0 }, $class;
    $self->{owner} = { through => $self->_directly(app => 'postgres'), directly => $self->_directly(twin => 'postgres') };
    return $self;
}

sub _directly
{
    my ($self, $database, $user, @more) = @_;
    my $node = $self->{cluster}->node('pg1');
    return Wire->connect(host => $node->host, port => $node->port, database => $database, user => $user, @more);
}

sub sessions { my ($self) = @_; return @{ $self->{sessions} } }
sub tanists  { my ($self) = @_; return @{ $self->{tanists} } }

# Returns a superuser's direct connection to the database of that side.
sub owner { my ($self, $side) = @_; return $self->{owner}{$side} }

sub tell_of { my ($self, $line) = @_; push @{ $self->{story} }, $line =~ s/([^ -~])/sprintf '\\x%02x', ord $1/ger; return }

# Ends the round unless the function gives the same text for both sides.
sub compare
{
    my ($self, $text_of) = @_;
    my ($through, $directly) = map { $text_of->($_) } @SIDES;
    $self->tell_of("    $directly");
    return if $through eq $directly;
    $self->tell_of("    but through tanist: $through");
    die "the answers differ\n";
}

# ---- Requests ----

sub _packet
{
    my ($statements, $values, $is_simple) = @_;
    return Wire::message(Q => Wire::cstr(join '; ', @$statements)) if $is_simple;
    return join('', map { Wire::parse('', $_) . Wire::bind('', '', @$values) . Wire::execute('') } @$statements) . Wire::sync();
}

# Sends one statement or a list, as one Query or as a pipeline, and compares the answers. Returns true if there was no error.
#
# Options: values (of the parameters); directly (another statement for that side, of which only the failure must be the same); shown (a
# function of a side and a value, which returns what is compared in its place); may_retry (tanist may answer 40001 once).
sub ask
{
    my ($self, $session, $sql, %o) = @_;
    $sql = $o{directly} if $o{directly} && $self->{direct};
    my %statements = (through => ref $sql ? $sql : [$sql]);
    $statements{directly} = $o{directly} ? [ $o{directly} ] : $statements{through};
    my $is_simple = !$o{values} && chance(60);
    $self->tell_of("$session->{name}, " . ($is_simple ? 'simple' : 'extended') . ': ' . join '; ', @{ $statements{through} }, @{ $o{values} // [] });
    my %packets = map { $_ => _packet($statements{$_}, $o{values} // [], $is_simple) } @SIDES;
    $session->{$_}->send_raw($packets{$_}) for @SIDES;
    my $error;
    $self->compare(sub {
        my ($side) = @_;
        my $r = $session->{$side}->result;
        if ($o{may_retry} && $side eq 'through' && $r->{error} && $r->{error}{C} eq '40001') {
            $self->tell_of("    again after: $r->{error}{M}");
            $session->{through}->send_raw($packets{through});
            $r = $session->{through}->result;
        }
        push @{ $session->{notifications}{$side} }, @{ $r->{notifications} };
        $error = $r->{error};
        $self->tell_of("    $side: $error->{M}") if $error;
        my @rows = map { join ',', map { $o{shown} ? $o{shown}->($side, $_) : $_ // 'NULL' } @$_ } @{ $r->{rows} };
        return join ' | ', @rows, @{ $r->{tags} }, $error ? 'error' . ($o{directly} ? '' : " $error->{C}") : (), $r->{status} // 'closed',
            @{ $session->{$side}{parameters} }{@REPORTED};
    });
    $session->{has_savepoint} = $session->{directly}{status} ne 'I' && ($session->{has_savepoint} || (!$error && $sql eq 'SAVEPOINT s'));
    return !$error;
}

sub end_transactions
{
    my ($self) = @_;
    $self->ask($_, 'COMMIT') for grep { $_->{directly}{status} ne 'I' } $self->sessions;
    return;
}

# Runs SQL in both databases. Most migrations bypass every tanist, unless `via` names one. A transaction could block a migration, and sees
# changed code at no certain time, so all end first.
sub migrate
{
    my ($self, $sql, %o) = @_;
    my $via = exists $o{via} ? $o{via} : chance(25) && one_of($self->tanists);
    $self->end_transactions;
    $self->tell_of('a migration ' . ($via ? "through $via->{name}" : 'on the primary') . ": $sql");
    $self->owner('directly')->value($sql);
    my $w = $via ? $via->wire('app', user => 'tanist') : $self->owner('through');
    $w->value($sql);
    $w->terminate if $via;
    return;
}

# ---- Sessions ----

# A change of a role reaches the logins of a tanist within a second. The next login waits until each worker shows it.
sub note_role_changed { my ($self) = @_; $self->{role_changed} = 1; return }

sub _await_role
{
    my ($self) = @_;
    my $look = sub { my ($w) = @_; my $row = $w->query($LOOK)->{rows}[0]; $w->terminate; "@{ $row // [] }" };
    my $wanted = $look->($self->_directly(twin => $self->{user}));
    for my $t ($self->tanists) {
        poll_until(sub { all { $look->($_) eq $wanted } map { $t->wire('app', user => $self->{user}) } 0 .. $SESSIONS + 1 });
    }
    return;
}

# A session's `number` counts the logins.
sub _login
{
    my ($self, $kind) = @_;
    $self->_await_role if delete $self->{role_changed};
    my ($tanist, $number) = (one_of($self->tanists), ++$self->{logins});
    my %parameters = $kind->{login} ? $kind->{login}->() : ();
    $self->tell_of("session $number logs in to $tanist->{name}: " . join ', ', map {"$_=$parameters{$_}"} sort keys %parameters);
    my @with = (parameters => \%parameters);
    return {
        name     => "session $number", number => $number, kind => $kind,
        through  => $self->{direct} ? $self->_directly(app => $self->{user}, @with) : $tanist->wire('app', user => $self->{user}, @with),
        directly => $self->_directly(twin => $self->{user}, @with) };
}

# Closes the session's connections, with or without a Terminate, and logs in another session of its kind.
sub replace
{
    my ($self, $session) = @_;
    my $how = one_of(qw(terminate close));
    $self->tell_of("$session->{name} leaves by $how");
    $session->{$_}->$how for @SIDES;
    %$session = %{ $self->_login($session->{kind}) };
    return;
}

# Open writes keep backends, so that the other sessions get different ones.
sub _act
{
    my ($self, $session) = @_;
    my $status = $session->{directly}{status};
    my @back = $session->{has_savepoint} ? 'ROLLBACK TO s' : ();
    return $self->ask($session, one_of('COMMIT', 'ROLLBACK', @back, @back)) if $status eq 'E' && chance(80);
    my $common = weighted(
        60 => 'own', 6 => 'leave', 8 => $LOOK, 4 => 'INSERT INTO public.visits DEFAULT VALUES', 4 => 'TABLE public.letters',
        $status eq 'I' ? (6 => 'BEGIN', 2 => 'BEGIN READ ONLY', 10 => [ 'BEGIN', 'INSERT INTO public.visits DEFAULT VALUES' ])
        : (14 => 'COMMIT', 10 => 'ROLLBACK', 8 => 'SAVEPOINT s', map { (8 => $_) } @back));
    return weighted(@{ $session->{kind}{acts} })->($self, $session) if $common eq 'own';
    return $common eq 'leave' ? $self->replace($session) : $self->ask($session, $common);
}

sub _play
{
    my ($self, @kinds) = @_;
    my @distinct = uniq @kinds;
    $_->{begin}->($self) for grep { $_->{begin} } @distinct;
    push @{ $self->{sessions} }, $self->_login($_) for @kinds;
    $self->_act(one_of($self->sessions)) for 1 .. $ACTS;
    $self->end_transactions;
    $_->{end}->($self) for grep { $_->{end} } @distinct;
    return 1;
}

# Plays one round, in which each session has one of the kinds. The seed, the name and the count decide every request. Returns nothing, or
# the story of a round that has failed. A kind may keep what it likes in `notes` for that round.
#
# Options: name, count, kinds, tanists, user.
sub round
{
    my ($self, %o) = @_;
    my $name = "seed $self->{seed}, $o{name}, round $o{count}";
    srand unpack 'N', md5($name);
    @$self{qw(tanists user story sessions notes)} = (@o{qw(tanists user)}, [$name], [], {});
    $self->{round}++;
    my $is_clean = eval { $self->_play(map { one_of(@{ $o{kinds} }) } 1 .. $SESSIONS) };
    push @{ $self->{story} }, $@ unless $is_clean;
    $_->terminate for grep { $_->{socket} } map { @$_{@SIDES} } $self->sessions;
    return $is_clean ? () : $self->{story};
}

1;
