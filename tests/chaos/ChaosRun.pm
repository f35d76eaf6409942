# What a run of faults needs whoever stands in front of the cluster: the settings and the clients, init for servers and tanists that ended, what is to
# happen later, the consoles, and the report.
#
#   my $r = ChaosRun->new(options => \%o, cluster => $c);
#   my $t = $r->add_tanist(name => 't', settings => { ... });    $r->start_tanists;    $r->start_clients(@conninfos);
#   $r->later(3, sub { ... });    $r->until_true(60, sub { ... });      # init and what is due go on meanwhile
#   $r->console($t, 'SHOW NODES');    $r->{judge}    $r->{writer}
package ChaosRun;

use strict;
use warnings;
use TestEnv qw($top $build);
use ChaosJudge;
use ChaosLocks;
use Getopt::Long ();
use POSIX ();
use Tanist;
use Test::More;
use Time::HiRes qw(time sleep);
use Wire;

# Those that all runs have; `defaults` may have more, each with its type: bound => [ 60, 'i' ]. A flag has the type ''.
sub options
{
    my (%defaults) = @_;
    my %all = (
        seed => [ 1, 'i' ], mode => [ 'quorum', 's' ], pace => [ 15, 'i' ], first => [ 1, 'i' ], kinds => [ '', 's' ], settings => [ [], 's@' ],
        seconds => [ 0, 'i' ], %defaults);
    my %o = map { $_ => $all{$_}[0] } keys %all;
    Getopt::Long::GetOptions(\%o, map { $all{$_}[1] ? "$_=$all{$_}[1]" : $_ } keys %all) or die "see the head of $0\n";
    $o{kinds} = [ split /,/, $o{kinds} ];
    return %o;
}

# Options: options, cluster.
sub new
{
    my ($class, %r) = @_;
    my $self = bless {
        %r,
        quorum => $r{options}{mode} eq 'quorum',
        writer => 'pg1',
        t      => [],
        later  => [],    # [when, what]
        back   => {},    # name of a tanist => when it is started again
        because => '',
        by_kind => {},
    }, $class;
    my $c = $self->{cluster};
    my $hook = $c->{bare} ? undef : $c->write_hook("$top/contrib/hooks/rejoin");
    $self->{hooks} = $hook ? { rejoin_command => $hook, demote_command => $hook } : { node_command => $c->node_command, rebuild => 'automatic' };
    $self->{cluster}->must('pg1', $ChaosJudge::ddl, 'app');
    return $self;
}

# With default settings, but for those below and the caller's. Other options are those of Tanist->new.
sub add_tanist
{
    my ($self, %o) = @_;
    my ($c, $hooks, $settings) = (@$self{qw(cluster hooks)}, delete $o{settings} // {});
    my $t = Tanist->new(
        %o,
        cluster  => $c,
        settings => {
            tanist => { log_connections => 'on' },
            # The judge also checks what clients are told of a commit in doubt.
            failover => { ($self->{quorum} ? () : (synchronous => 'off')), commit_resolution => 'on', %$hooks },
            map { ("node $_" => { host => $c->node($_)->{host} }) } $c->names,
        });
    $t->set($_, %{ $settings->{$_} }) for keys %$settings;
    for (@{ $self->{options}{settings} }) {
        my ($section, $name, $value) = /^(.+)\.(\w+)=(.*)$/ or die "--settings $_: section.name=value\n";
        $t->set($section, $name => $value);
    }
    push @{ $self->{t} }, $t;
    return $t;
}

sub start_tanists { my ($self) = @_; $_->start(topology => 0) for @{ $self->{t} }; return }

# The clients are client.c.
sub start_clients
{
    my ($self, @conninfos) = @_;
    my $o = $self->{options};
    my $logs = "$ENV{TESTDIR}/clients";
    system('mkdir', '-p', $logs);
    $self->{clients} = _run_aside('setpriv', '--pdeathsig', 'KILL', "$build/chaos", $o->{clients}, $o->{pace}, $o->{seed} % 60000, $logs, @conninfos);
    $self->{judge} = ChaosJudge->new(
        folder => $logs, clients => $o->{clients}, asynchronous => !$self->{quorum},
        sql => sub { return $self->{cluster}->must($self->{writer}, $_[0], 'app', 600) });
    return;
}

# Returns when every member has idle clients that hold locks.
sub take_locks
{
    my ($self) = @_;
    my @members = map { { host => $_->host, port => $_->port, database => 'app', user => 'app', password => 'app-secret' } } @{ $self->{t} };
    my $locks = $self->{locks} = ChaosLocks->new(members => \@members);
    return $self->until_true(60, sub { $locks->all_held }) || fail('the clients take their locks');
}

sub judge_locks
{
    my ($self, $i) = @_;
    my $locks = delete $self->{locks} or return;
    $locks->stop;
    $self->until_true(90, sub { $locks->is_over }) or die "the holders of locks do not end\n";
    return is(join("\n", $locks->faults), '', "$i: no lock was left behind or held twice (" . $locks->summary . ')');
}

sub _run_aside
{
    my (@command) = @_;
    my $pid = fork() // die "fork: $!\n";
    return $pid if $pid;
    $SIG{$_} = 'DEFAULT' for qw(TERM INT ALRM);
    { exec @command }
    POSIX::_exit(127);
}

# ---- What goes on all the time ----

sub later { my ($self, $seconds, $what) = @_; push @{ $self->{later} }, [ time + $seconds, $what ]; return }

sub tick
{
    my ($self) = @_;
    $self->{cluster}->tick;
    my ($now, $back) = (time, $self->{back});
    my @due = grep { $_->[0] <= $now } @{ $self->{later} };
    $self->{later} = [ grep { $_->[0] > $now } @{ $self->{later} } ];
    $_->[1]->() for @due;
    for my $t (grep { !$_->alive } @{ $self->{t} }) {
        if (!defined $back->{ $t->{name} }) {
            fail("$t->{name} ended by itself: $t->{status}");
            $back->{ $t->{name} } = time + 0.5;
        }
        next if time < $back->{ $t->{name} };
        delete $back->{ $t->{name} };
        $t->start(wait => 0);
    }
    return;
}

sub until_true
{
    my ($self, $seconds, $what) = @_;
    my $end = time + $seconds;
    while (time < $end) {
        $self->tick;
        my $r = $what->();
        return $r if $r;
        sleep 0.2;
    }
    return;
}

# What a fault has begun is over: everything that ended was started again, and an operator's command has its answer.
sub over
{
    my ($self) = @_;
    undef $self->{switching} if $self->{switching} && waitpid($self->{switching}, POSIX::WNOHANG()) == $self->{switching};
    return !@{ $self->{later} } && !%{ $self->{back} } && !$self->{switching};
}

# Rows of a tanist's console as hashes, over a connection that is kept; nothing if it does not answer soon.
sub console
{
    my ($self, $t, $sql) = @_;
    my $kept = \$self->{console}{ $t->{name} };
    local $Wire::timeout = 3;
    my $r = eval { $$kept //= $t->wire('tanist', user => 'tanist'); $$kept->query($sql, 3) };
    if (!$r || $r->{closed} || $r->{error}) {
        undef $$kept;
        return;
    }
    return map { my $row = $_; +{ map { $r->{names}[$_] => $row->[$_] } 0 .. $#{ $r->{names} } } } @{ $r->{rows} };
}

# False, and why something is not yet as it should be.
sub because { my ($self, $text) = @_; $self->{because} = $text; return 0 }

# Learns the writer from a tanist: there is one, and it could be replaced.
sub has_writer
{
    my ($self, $t) = @_;
    my ($row) = $self->console($t, 'SHOW CLUSTERS') or return $self->because("$t->{name} does not answer");
    return $self->because('no writer') unless ($row->{writer} // '') ne '';
    $self->{writer} = $row->{writer};
    return $self->because("not safe: $row->{safe_because}") if $self->{quorum} && $row->{failover_safe} ne 't';
    return $self->because("no failover: $row->{because}") if $row->{failover_possible} ne 't';
    return $row;
}

# Returns the members that say themselves that they lead.
sub leaders
{
    my ($self) = @_;
    return grep { grep { $_->{here} eq 't' && $_->{decides} eq 't' } $self->console($_, 'SHOW MEMBERS') } @{ $self->{t} };
}

# Returns whether all members follow that leader and see every node well, all replicas stream, and a failover is possible.
sub members_are_whole
{
    my ($self, $leader) = @_;
    my ($c, @t) = ($self->{cluster}, @{ $self->{t} });
    $self->has_writer($leader) or return 0;
    my @members = $self->console($leader, 'SHOW MEMBERS');
    # Who was killed is shown for a while.
    my @odd = grep { $_->{state} !~ /^(?:following|silent|left)$/ } @members;
    return $self->because("$odd[0]{member} is $odd[0]{state}") if @odd;
    my $follow = grep { $_->{state} eq 'following' } @members;
    return $self->because("$follow tanists follow") if $follow != @t;
    for my $t (@t) {
        my %nodes = map { $_->{node} => $_ } $self->console($t, 'SHOW NODES');
        for my $n ($c->names) {
            my $s = $nodes{$n} or return $self->because("$t->{name} does not show $n");
            return $self->because("$t->{name}: $n is $s->{state}, $s->{role}") if $s->{state} ne 'ok' || $s->{role} ne ($n eq $self->{writer} ? 'primary' : 'replica');
        }
    }
    my $streaming = $c->sql($self->{writer}, qq{SELECT count(*) FROM $TestEnv::senders WHERE state = 'streaming' AND application_name <> 'ledger'}) // 0;
    return $self->because("$streaming replicas stream from $self->{writer}") if $streaming != $c->names - 1;
    return 1;
}

# ---- Faults ----

sub kill_tanist
{
    my ($self, $t, $down) = @_;
    return if defined $self->{back}{ $t->{name} };
    $t->kill9;
    $self->{locks}->member_lost(grep { $self->{t}[$_] == $t } 0 .. $#{ $self->{t} }) if $self->{locks};
    $self->{back}{ $t->{name} } = time + $down;
    return;
}

sub freeze_tanist { my ($self, $t, $seconds) = @_; my $pid = $t->pid; kill 'STOP', $pid; return $self->later($seconds, sub { kill 'CONT', $pid }) }
sub freeze_node { my ($self, $n, $seconds) = @_; $self->{cluster}->freeze($n); return $self->later($seconds, sub { $self->{cluster}->thaw($n) }) }

# Pairs of places; the fault's way says in which direction packets vanish.
sub cut
{
    my ($self, $f, @pairs) = @_;
    my $c = $self->{cluster};
    for (@pairs) {
        my ($x, $y) = @$_;
        $c->cut_one_way($x, $y) if $f->{way} ne 'from';
        $c->cut_one_way($y, $x) if $f->{way} ne 'to';
    }
    return $self->later($f->{seconds}, sub { $c->heal });
}

# The operator's command runs by itself; it may be refused.
sub switchover
{
    my ($self, $t, $to) = @_;
    $self->{switching} = _run_aside('sh', '-c', 'exec timeout 60 "$@" >>"$0" 2>&1', "$ENV{TESTDIR}/switchover.log",
        $TestEnv::binary, 'switchover', '--to', $to, '--yes', '-c', $t->conf_file);
    return;
}

# ---- The report ----

sub clock { my ($at) = @_; return POSIX::strftime('%H:%M:%S', gmtime $at) . sprintf '.%01d', ($at - int $at) * 10 }

# The faults of this run, one call after another; nothing when they are over.
sub next_fault
{
    my ($self, %net) = @_;
    my $o = $self->{options};
    $self->{begun} //= time;
    my $n = $self->{drawn}++ // 0;
    return if $n >= $o->{faults} || $o->{seconds} && time > $self->{begun} + $o->{seconds};
    $self->{before} = { %{ $self->{judge}{count} } };
    $self->{judge}{longest} = 0;
    my @kinds = @{ $o->{kinds} };
    return ChaosFaults::draw($o->{seed}, $o->{first} + $n, %net, kind => @kinds ? $kinds[ $n % @kinds ] : undef);
}

# What clients were told since the fault began.
sub told
{
    my ($self) = @_;
    my ($j, %n) = ($self->{judge});
    $n{$_} = $j->{count}{$_} - $self->{before}{$_} for keys %{ $self->{before} };
    return sprintf('longest wait %.1f s; committed %d, 40001 and such %d, 08007 %d, lost while committing %d, connections lost %d',
        $j->{longest}, @n{qw(committed refused unknown_08007 unknown_lost lost_connections)}) . ($self->{quorum} ? '' : ", lost $n{lost}");
}

# Violations since the last time. Asynchronous mode: what is lost is what was reported, and within the bound. Marks: of each log, by name.
sub check_told
{
    my ($self, $i, %mark) = @_;
    my $j = $self->{judge};
    is(join("\n", splice @{ $j->{bad} }), '', "$i: what was told is true") if @{ $j->{bad} };
    my $lost = @{ $j->{lost} } or return;
    my @reports = map { $_->events(qr/^rejoin\.(?:started|needed)$/, $mark{ $_->{name} }) } @{ $self->{t} };
    is($j->losses(@reports), '', "$i: $lost lost transactions, all in what was reported and within the bound");
    return;
}

# The clients end; well: the cluster can be asked.
sub finish
{
    my ($self, $well) = @_;
    my ($o, $j) = @$self{qw(options judge)};
    kill 'TERM', $self->{clients};
    waitpid $self->{clients}, 0;
    if ($well) {
        $j->final;
        is(join("\n", @{ $j->{bad} }), '', 'at the end: every acknowledged write is there once, and nothing that was refused');
    }
    my $n = $j->{count};
    is($n->{lost}, 0, 'no acknowledged write is lost') if $self->{quorum};
    note(sprintf 'seed %d, LIVED_IN=%d, %s mode, %d nodes, %d tanists, %d clients, %d faults, %.0f s', $o->{seed}, $self->{cluster}{lived}->seed, $o->{mode}, scalar($self->{cluster}->names),
        scalar @{ $self->{t} }, $o->{clients}, scalar(map { @$_ } values %{ $self->{by_kind} }), time - $self->{begun});
    note(sprintf '%-22s %d', $_, $n->{$_}) for sort keys %$n;
    note(sprintf '%-22s %d', "SQLSTATE $_", $j->{states}{$_}) for sort keys %{ $j->{states} // {} };
    note(sprintf 'unknown: %-30s %d', $_, $j->{kinds}{$_}) for sort keys %{ $j->{kinds} // {} };
    note(sprintf 'clients: %-30s %d', $_, $j->{notes}{$_}) for sort keys %{ $j->{notes} // {} };
    return;
}

1;
