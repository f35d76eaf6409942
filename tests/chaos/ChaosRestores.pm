# Faults that operators make: snapshots that are restored, a replica that is promoted for a rehearsal, a restart of everything.
# They need a cluster whose tanist has node_command.
#
#   push @ChaosFaults::menu, @ChaosRestores::menu;
#   my $x = ChaosRestores->new($r);
#   my %do = $x->faults($f, $replica);    # kind => what makes it
#   $x->operate($t);                      # again and again, until all is well: what status asks an operator to do
#   $x->check($i);                        # then
package ChaosRestores;

use strict;
use warnings;
use TestEnv qw(poll_until);
use Fcntl qw(LOCK_EX);
use File::Path qw(remove_tree);
use Test::More;

# As in ChaosFaults.
our @menu = (
    [ 'set-back-primary', 45, 0, 6 ],
    [ 'set-back-replica', 20, 0, 6 ],
    [ 'promote-copy',     35, 0, 6 ],
    [ 'restart-all',      20, 0, 4 ],
);

sub new { my ($class, $r) = @_; return bless { run => $r, cluster => $r->{cluster}, did => [] }, $class }

sub faults
{
    my ($self, $f, $replica) = @_;
    return (
        'set-back-primary' => sub { $self->_set_back($f, $self->{run}{writer}) },
        'set-back-replica' => sub { $self->_set_back($f, $replica) },
        'promote-copy'     => sub { $self->_promote_copy($f, $replica) },
        'restart-all'      => sub { $self->_restart($f, $self->{cluster}->names) },
    );
}

sub _note { my ($self, $text) = @_; push @{ $self->{did} }, $text; return }

# ---- Machines ----

# Kills every process of a node. Returns a handle that keeps node_command off the node until it is closed.
sub _halt
{
    my ($self, $name) = @_;
    my $c = $self->{cluster};
    my $work = $c->node($name)->data_dir . '.tanist';
    mkdir $work;
    open my $lock, '>>', "$work/lock" or die "$work/lock: $!\n";
    flock $lock, LOCK_EX or die "flock: $!\n";
    $c->freeze($name);
    my @pids = $c->pids($name);
    kill 'KILL', @pids;
    $c->thaw($name);
    poll_until(sub { !grep { -e "/proc/$_/cwd" } @pids });
    return $lock;
}

# The machine starts its server as it finds it, whatever tanist has decided meanwhile.
sub _boot
{
    my ($self, $name, $lock) = @_;
    my $c = $self->{cluster};
    $c->start_node($c->node($name));
    $self->{run}->later(0.3, sub { close $lock });
    return;
}

# These nodes and every tanist go down together, and come back one by one.
sub _restart
{
    my ($self, $f, @names) = @_;
    my $r = $self->{run};
    $r->kill_tanist($_, $f->{tanist_down} * $f->{seconds}) for @{ $r->{t} };
    for my $name (@names) {
        my $lock = $self->_halt($name);
        $r->later(rand $f->{seconds}, sub { $self->_boot($name, $lock) });
    }
    return;
}

# ---- Snapshots ----

# A snapshot is what a crash would leave. One time in three it is that of an earlier fault, so perhaps of another role and timeline.
sub _set_back
{
    my ($self, $f, $name) = @_;
    my ($r, $c) = @$self{qw(run cluster)};
    my $data = $c->node($name)->data_dir;
    my $old = $f->{way} eq 'to' && -d "$data.snapshot";
    if (!$old) {
        # A long freeze would cause a failover, so it is only for the files that have changed since a first copy.
        remove_tree("$data.snapshot");
        system('sh', '-c', 'cp -a "$0" "$1" 2>/dev/null', $data, "$data.snapshot");
        $c->freeze($name);
        my $copied = system('cp', '-auT', $data, "$data.snapshot") == 0;
        $c->thaw($name);
        $copied or die "no snapshot of $name\n";
        unlink "$data.snapshot/postmaster.pid";
    }
    system('cp', '-aT', "$data.snapshot", "$data.restored") == 0 or die "no copy of the snapshot of $name\n";

    # Half of the nodes are back before a failover can begin.
    my $away = $f->{restart_after} < 2 ? 0 : 2 * ($f->{restart_after} - 2);
    my $unseen = $f->{way} eq 'both';
    $self->_note(sprintf '%s snapshot, away for %.1f s%s', $old ? 'an earlier' : 'a new', $away, $unseen ? ' while tanist is down' : '');
    $r->later($f->{seconds}, sub {
        $r->kill_tanist($_, $away + 1 + 2 * $f->{tanist_down}) for $unseen ? @{ $r->{t} } : ();
        my $lock = $self->_halt($name);
        rename $data, "$data.gone" and rename "$data.restored", $data or die "$data: $!\n";
        $away ? $r->later($away, sub { $self->_boot($name, $lock) }) : $self->_boot($name, $lock);
        $r->later($away, sub { remove_tree("$data.gone") });
    });
    return;
}

# ---- A test copy ----

sub _tanist
{
    my ($self, @command) = @_;
    my $t = $self->{run}{t}[0];
    return $t->alive && ($t->cli(@command))[0] == 0;
}

# The copy writes more WAL than the primary does meanwhile.
sub _promote_copy
{
    my ($self, $f, $name) = @_;
    my ($r, $c) = @$self{qw(run cluster)};
    $self->_tanist('drain', $name) or return $self->_note('the drain was refused');
    $self->{drained} = $name;
    $c->must($name, 'SELECT pg_promote()', 'postgres', 70);

    # tanist may fence the copy, and end this session.
    my $rows = 'SET synchronous_commit = local; BEGIN READ WRITE; CREATE TABLE rehearsal AS SELECT generate_series(1, 100000); COMMIT';
    $self->_note('the copy took no write') unless defined $c->sql($name, $rows, 'app');
    my @restarted = $f->{way} eq 'both' ? $c->names : $r->{writer};
    $self->_note("then tanist and @restarted restart");
    $r->later($f->{seconds}, sub { $self->_restart($f, @restarted) });
    return;
}

# ---- The operator ----

# The rehearsal ends when clients are served again. A node is rebuilt only where tanist has a primary and asks for that. A node whose
# data is removed keeps its configuration.
sub operate
{
    my ($self, $t) = @_;
    my $r = $self->{run};
    my ($cluster) = $r->over ? $r->console($t, 'SHOW CLUSTERS') : ();
    return unless $cluster && $cluster->{writer} && $cluster->{write_reason} eq 'ok';
    delete $self->{drained} if $self->{drained} && $self->_tanist('undrain', $self->{drained});
    for my $n (grep { $_->{repair} } $r->console($t, 'SHOW NODES')) {
        my $name = $n->{node};
        my $error = $n->{repair} eq 'retrying' ? $n->{repair_error} // '' : '';
        if ($error =~ /stop it and move \S+ away/) {
            my $lock = $self->_halt($name);
            remove_tree(grep { !/(?:\.conf|PG_VERSION)$/ } glob $self->{cluster}->node($name)->data_dir . '/*');
            $self->_note("the data of $name is removed");
        } elsif ($error =~ /the server does not start/) {
            $self->_note("$name does not start");
        } elsif ($n->{repair} !~ /^(?:needs-rebuild|protected)$/) {
            next;
        }
        $self->_note("tanist rebuild $name ($n->{repair})") if $self->_tanist('rebuild', $name, '--yes');
    }
    return;
}

# Returns what was done since the last time, for people.
sub story { my ($self) = @_; return join '', map { "$_; " } splice @{ $self->{did} } }

# A node with another history may stream and serve as if it were a replica. Its rows show that it is none.
sub check
{
    my ($self, $i) = @_;
    my ($r, $c) = @$self{qw(run cluster)};
    my $judged = 'seq <= (ARRAY[' . join(',', @{ $r->{judge}{upto} }) . '])[client + 1]';
    my $sql = "SELECT to_regclass('rehearsal') IS NULL, count(*), sum(seq) FROM (TABLE keyed UNION ALL TABLE plain) r WHERE $judged";
    for my $name (grep { $_ ne $r->{writer} } $c->names) {
        my ($has, $should);
        my $same = sub { ($has, $should) = map { $c->sql($_, $sql, 'app') // $_ } $name, $r->{writer}; $has eq $should && $has =~ /^t/ };
        $r->until_true(30, $same) or fail("$i: $name has ($has), and the primary ($should)");
    }
    return;
}

1;
