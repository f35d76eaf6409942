# Ends a server connection behind each message of short scripts, and has every run judged (tests/t/README).
#
#   Cuts->new->run(hows => [qw(close fatal cancel)]);       # one assertion for each script
#
# CutScripts.pm has the scripts, CutRelay.pm strikes, and CutJudge.pm judges. Several processes play scripts side by side, each with a
# role, a pool of one connection for each node, and a table of its own. CUT_SCRIPTS and CUT_HOWS are patterns that narrow a run.
package Cuts;

use strict;
use warnings;
use TanistCluster;
use Tanist;
use CutJudge;
use CutRelay;
use CutScripts;
use List::Util qw(any sum0);
use POSIX ();
use Storable qw(retrieve store);
use TestEnv qw(poll_until true_within);
use Test::More;
use Wire;

my $messages_max = 500;
my $leftovers = q(SELECT (SELECT count(*) FROM pg_cursors), (SELECT count(*) FROM pg_listening_channels()), to_regclass('scratch'),
    (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()), now() = statement_timestamp());

# Options: players (6).
sub new
{
    my ($class, %o) = @_;
    my $self = bless { players => 6, %o }, $class;
    my $c = $self->{cluster} = TanistCluster->new(replicas => 1, conf => 'restart_after_crash = on');
    $c->sql('pg1', $CutScripts::schema . join('', map { <<"SQL" } 1 .. $self->{players}), 'app');
CREATE ROLE cut$_ LOGIN NOINHERIT PASSWORD 'cut$_-secret' IN ROLE tenant;
CREATE TABLE written$_ (a int, EXCLUDE (a WITH =) WHERE (a < 0) DEFERRABLE INITIALLY DEFERRED);
GRANT ALL ON written$_, costly TO cut$_;
SQL
    $c->wait_catchup;
    my $relay = $self->{relay} = CutRelay->new(map { $_ => $c->node($_)->port } $c->names);
    # The nodes keep their roles, and the replica its reads, however many connections fail and however busy the machine is.
    # Only the clients of one worker share reads. Each cut would take away the credit that a statement needs for that.
    $self->{tanist} = Tanist->new(
        cluster  => $c,
        env      => { TANIST_SHARE_AT_ONCE => 1 },
        settings => {
            (map { ("node $_" => { port => $relay->port($_) }) } $c->names),
            tanist         => { workers => 1 },
            'cluster prod' => { check_timeout => '30s' },
            # The judge follows each session beyond its lost transaction.
            'pool *'       => { pool_size => 1, lost_transaction => 'error' },
            routing        => { max_lag => 'off', eject_after => 'off', freshness_wait => '10s' },
            failover       => { mode => 'manual' } });
    $self->{tanist}->start;
    $self->{tanist}->wait_current;
    return $self;
}

# ---- One player ----

sub _direct
{
    my ($self, $user) = @_;
    my $n = $self->{cluster}->node('pg1');
    return Wire->connect(host => $n->host, port => $n->port, user => $user, database => 'app');
}

sub _take_rows
{
    my ($self) = @_;
    $self->{admin} //= $self->_direct('postgres');
    return $self->{admin}->value("WITH gone AS (DELETE FROM $self->{table} RETURNING a) SELECT coalesce(string_agg(a::text, ',' ORDER BY a), '') FROM gone");
}

sub _play_directly
{
    my ($self, $requests) = @_;
    my $w = $self->_direct($self->{role});
    my @answers = map { CutJudge::ask($w, $_) } @$requests;
    $w->terminate;
    return { answers => \@answers, rows => $self->_take_rows };
}

# Returns what a new session finds on the replica and on the primary.
sub _next_client
{
    my ($self, $w) = @_;
    my @answers = map { CutJudge::ask($w, CutScripts::request($_, $self->{table})) } $CutScripts::state, "/* tanist: primary */ $CutScripts::state", $leftovers;
    $w->terminate;
    return CutJudge::text(@answers);
}

sub _is_notified
{
    my ($self, $w) = @_;
    return true_within(
        sub {
            $self->{admin}->value("NOTIFY $self->{table}");
            return !$w->silent_for(0.05) && any { $_->[0] eq 'A' || $_->[0] eq 'E' && Wire::fields($_->[1])->{M} =~ /notifications/ } $w->read_until('AE');
        });
}

sub _wait_for_restart
{
    my ($self) = @_;
    my $admin = delete $self->{admin};
    $admin->closed_in;
    poll_until(sub { $self->{admin} = eval { $self->_direct('postgres') } });
    $self->{cluster}->wait_streaming(1);
    poll_until(sub { my $up = grep { $_->{readable} =~ /^(?:t|yes|1)/ } $self->{tanist}->console('SHOW NODES'); $up == 2 });
    return;
}

# A failed loan keeps its statement on the primary for many calls. So the costly read gets a new name, and runs until it is lent.
sub _teach_gate
{
    my ($self, $judge) = @_;
    my $name = 'total' . ++$self->{names};
    $_->{steps}[0] =~ s/ AS total\d*/ AS $name/ for @{ $judge->{requests} };
    my ($read) = grep {/ AS total/} map { $_->{steps}[0] } @{ $judge->{requests} };
    my $w = $self->{tanist}->wire('app', user => $self->{role});
    poll_until(
        sub {
            $self->{relay}->arm($self->{role});
            $w->value($_) for 'BEGIN', $read, 'ROLLBACK';
            return $self->{relay}->disarm($self->{role})->{'pg2 c2s'};
        });
    $w->terminate;
    return;
}

sub _shared_reads { my ($self) = @_; return sum0 map { $_->{total_shared_reads} } $self->{tanist}->console('SHOW STATS') }

# Plays the script through tanist with this strike. Returns the relay's counts, and what is wrong.
sub _play
{
    my ($self, $judge, %strike) = @_;
    my ($t, $relay) = @$self{qw(tanist relay)};
    $self->_teach_gate($judge) if $judge->{gated};
    my $shared = $judge->{clients} && $self->_shared_reads;
    my @clients = map { +{ wire => $t->wire('app', user => $self->{role}), answers => [] } } 1 .. $judge->{clients} // 1;
    my $last = $clients[-1]{wire};
    my $seen;
    $relay->arm($self->{role}, %strike, port => $t->port, key => unpack 'H*', pack('N', $last->{backend_pid}) . $last->{secret});
    for my $request (@{ $judge->{requests} }) {
        $seen = $relay->disarm($self->{role}) if $request == $judge->{requests}[-1];
        my @open = grep { !@{ $_->{answers} } || $_->{answers}[-1]{status} ne 'closed' } @clients;
        TestEnv::suspend($t->pid) if @clients > 1;
        push @{ $_->{answers} }, CutJudge::send_request($_->{wire}, $request) for @open;
        kill 'CONT', $t->pid if @clients > 1;
        CutJudge::read_answer($_->{wire}, $_->{answers}[-1]) for @open;
    }
    $self->_wait_for_restart if $seen->{struck} && $strike{how} eq 'crash';
    $self->{struck_shared}++ if $judge->{clients} && $seen->{struck} && $self->_shared_reads > $shared;
    my @wrong;
    my @answers = @{ $clients[-1]{answers} };
    my $listens = $judge->{listens} && $answers[-1]{status} ne 'closed' && any { $_ eq 'D1' } @{ $answers[-2]{messages} };
    push @wrong, 'it gets no notification' if $listens && !$self->_is_notified($last);
    $_->{wire}->terminate for @clients;
    my $found = $self->_next_client($t->wire('app', user => $self->{role}));
    push @wrong, "the next client finds\n$found" if $found ne $self->{fresh};
    my $rows = $self->_take_rows;
    for my $answers (map { $_->{answers} } @clients) {
        push @wrong, map { "$_\n" . CutJudge::text(@$answers) . "\nrows: $rows" } $judge->judge({ answers => $answers, rows => $rows }, $seen->{struck} && $strike{how});
    }
    return ($seen, @wrong);
}

# Returns the number of strikes on each node, and what was wrong.
sub _cut_script
{
    my ($self, $name, %o) = @_;
    my $judge = CutJudge->new(CutScripts::get($name, $self->{table}), sub { $self->_play_directly(@_) });
    my (%usual, %struck, @wrong);
    # tanist learns from the first runs, and then sends other messages.
    for (1 .. 3) {
        my ($seen, @faults) = $self->_play($judge);
        push @wrong, map {"without a strike: $_"} @faults;
        %usual = %$seen;
    }
    for my $how (@{ $o{hows} }) {
        for my $place (grep { !$o{node} || /^$o{node} / } sort keys %usual) {
            my ($node, $way) = split ' ', $place;
            # The connection that replaces a lost one needs more messages than the usual ones.
            for my $after (1 .. $messages_max) {
                my ($seen, @faults) = $self->_play($judge, node => $node, way => $way, after => $after, how => $how);
                $struck{$node} += $seen->{struck} // 0;
                push @wrong, map {"$how behind message $after of $place: $_"} @faults;
                last if !$seen->{struck} && $after >= $usual{$place};
            }
        }
    }
    push @wrong, 'no strike has met shared reads' if $judge->{clients} && !delete $self->{struck_shared};
    return { struck => \%struck, wrong => \@wrong };
}

sub _player
{
    my ($self, $number, $dir, $names, %o) = @_;
    @$self{qw(role table)} = ("cut$number", "written$number");
    $self->{fresh} = $self->_next_client($self->_direct($self->{role}));
    for my $i (0 .. $#$names) {
        mkdir "$dir/$i" or next;
        store(eval { $self->_cut_script($names->[$i], %o) } // { wrong => ["died: $@"] }, "$dir/$i/result");
    }
    return;
}

# ---- The whole ----

# Options: hows (of CutRelay.pm), scripts (all), node (both).
# Returns the number of strikes on each node.
sub run
{
    my ($self, %o) = @_;
    my @names = grep { $_ =~ ($ENV{CUT_SCRIPTS} // '.') } @{ $o{scripts} // [ CutScripts::names() ] };
    $o{hows} = [ grep { $_ =~ ($ENV{CUT_HOWS} // '.') } @{ $o{hows} } ];
    return {} if !@{ $o{hows} };
    my $dir = PostgreSQL::Test::Utils::tempdir();
    my (@players, %struck);
    for my $number (1 .. $self->{players}) {
        push @players, fork() // die "fork: $!\n";
        next if $players[-1];
        $SIG{$_} = 'DEFAULT' for qw(TERM INT ALRM);
        eval { $self->_player($number, $dir, \@names, %o); 1 } or print STDERR "player $number: $@";
        POSIX::_exit(0);
    }
    waitpid $_, 0 for @players;
    for my $i (0 .. $#names) {
        my $result = retrieve("$dir/$i/result");
        my $strikes = sum0 values %{ $result->{struck} };
        $struck{$_} += $result->{struck}{$_} for keys %{ $result->{struck} };
        my @wrong = @{ $result->{wrong} };
        ok($strikes && !@wrong, "$names[$i]: @{ $o{hows} } at $strikes points, " . ($result->{struck}{pg2} // 0) . ' of them on the replica')
            or diag(@wrong . ' wrong runs, such as this one: ' . ($wrong[0] // ''));
        note("$names[$i]: $_") for @wrong;
    }
    note("strikes on $_: $struck{$_}") for sort keys %struck;
    return \%struck;
}

sub tanist { my ($self) = @_; return $self->{tanist} }

1;
