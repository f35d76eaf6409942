# An application that holds two locks and then stays idle: a row lock in an open transaction, and an advisory lock in another session.
# Its sessions are psql processes, so a test can kill or stop them, or run them in a network namespace.
#
#   my $h = LockHolder->new(conninfo => $t->conninfo('app'), run => $place->{run});    # returns when it has both locks
#   $h->locks_seen_by($wire);       # 'row advisory', 'row', 'advisory' or ''
#   kill 'STOP', $h->pids;
#   $h->finish;                     # the sessions that could go on, in the same words
package LockHolder;

use strict;
use warnings;
use IO::Select ();
use IPC::Open3 qw(open3);
use TestEnv;

our $ddl = 'CREATE TABLE held AS SELECT generate_series(1, 100) AS id, 0 AS n; GRANT ALL ON held TO app';

my @KINDS = qw(row advisory);
my $last_key = 0;

# Returns whether the statements succeed. psql ends at an error.
sub _run
{
    my ($session, $sql) = @_;
    local $SIG{PIPE} = 'IGNORE';
    syswrite $session->{in}, "$sql;\n\\echo succeeded\n";
    $session->{said} = '';
    while (IO::Select->new($session->{out})->can_read($TestEnv::timeout)) {
        sysread $session->{out}, $session->{said}, 4096, length $session->{said} or return 0;
        return 1 if $session->{said} =~ /^succeeded$/m;
    }
    die "psql gets no answer to $sql\n";
}

# Options: conninfo, run (what the command of psql begins with), first (statements that both sessions begin with).
sub new
{
    my ($class, %o) = @_;
    my $key = ++$last_key;
    my $self = bless { key => $key }, $class;
    my %take = (row => "BEGIN; UPDATE held SET n = 1 WHERE id = $key", advisory => "SELECT pg_advisory_lock($key)");
    for my $kind (@KINDS) {
        my $session = $self->{$kind} = {};
        # In the test's process group, a stopped process would get SIGHUP when the test's caller ends.
        $session->{pid} = open3($session->{in}, $session->{out}, undef, qw(setsid setpriv --pdeathsig KILL), @{ $o{run} // [] },
            qw(psql -XAtq -v ON_ERROR_STOP=1 -d), $o{conninfo});
        _run($session, join '; ', $o{first} // (), $take{$kind}) or die "no $kind lock: $session->{said}\n";
    }
    return $self;
}

sub pids { my ($self) = @_; return map { $self->{$_}{pid} } @KINDS }

# Returns the locks that the other session cannot take. That session keeps none.
sub locks_seen_by
{
    my ($self, $wire) = @_;
    my $key = $self->{key};
    my %try = (row => "SELECT true FROM held WHERE id = $key FOR UPDATE SKIP LOCKED", advisory => "SELECT pg_try_advisory_xact_lock($key)");
    return join ' ', grep { ($wire->value($try{$_}) // 'f') ne 't' } @KINDS;
}

# Commits and unlocks, and ends the processes. Returns the locks whose sessions got no error, and so believed that they had them.
sub finish
{
    my ($self) = @_;
    my %release = (row => 'COMMIT', advisory => "SELECT pg_advisory_unlock($self->{key})");
    my @alive = grep { _run($self->{$_}, $release{$_}) } @KINDS;
    kill 'KILL', $self->pids;
    waitpid $_, 0 for $self->pids;
    return "@alive";
}

1;
