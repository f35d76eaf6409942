# The daemon under test.
#
#   my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => '200ms' } });
#   $t->start;
#   $t->wait_current;                                      # catalog, WAL stream, samples and peers
#   $t->safe_psql('app', 'SELECT 1');                      # through the port, as role app
#   my $mark = $t->log_offset;
#   my $e = $t->wait_for_event('failover.promote.sent', $mark, node => 'pg2');   # hash of the line's pairs
#   my ($rc, $out, $err) = $t->cli('status');
#   $t->stop;
#
# The log is logfmt in $t->log_file. A daemon that a test leaves running is stopped at its end; what a sanitizer
# reported fails the test, and so does a crash that the test did not look for.
package Tanist;

use strict;
use warnings;
use TestEnv qw($binary $build sanitizer_reports true_within);
use Carp ();
use Current ();
use File::Temp ();
use IPC::Run ();
use JSON::PP qw(decode_json);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;
use Time::HiRes qw(time sleep);

# The event that says: every listener accepts.
our $ready_event = 'daemon.ready';

my @all;
my $count = 0;
my %of_file;

# Gives each later daemon of this test file these settings (section => { name => value }), below its own. Say why beside the call.
sub always
{
    my ($class, %settings) = @_;
    $of_file{$_} = { %{ $of_file{$_} // {} }, %{ $settings{$_} } } for keys %settings;
    return;
}

# Options: cluster (a TanistCluster; its nodes are configured), settings (section => { name => value }, over the
# base settings below; undef as value takes a line out), conf (the whole file as text, instead), conninfo (no file at all),
# args (more arguments of serve), env, program (the path of the binary), name, host (127.0.0.1), run (what its command begins with, as for a network namespace).
sub new
{
    my ($class, %o) = @_;
    my $name = $o{name} // 'tanist' . ($count++ || '');
    my $self = bless {
        host => '127.0.0.1',
        run  => [],
        %o,
        name => $name,
        port => $o{port} // PostgreSQL::Test::Cluster::get_free_port(),
        dir  => PostgreSQL::Test::Utils::tempdir_short(),
        log  => "$PostgreSQL::Test::Utils::log_path/$name.log",
        sets => {},
    }, $class;
    unlink $self->{log};
    if ($o{cluster}) {
        my $pass = "$self->{dir}/monitor.pgpass";
        _write($pass, "*:*:*:tanist:tanist-secret\n", 0600);
        $self->{sets} = $self->_base_settings($pass);
    }
    $self->set($_, %{ $of_file{$_} }) for keys %of_file;
    $self->set($_, %{ $o{settings}{$_} }) for keys %{ $o{settings} // {} };
    $self->write_conf;
    push @all, $self;
    return $self;
}

# The settings of every test: where things are and who may use the console. All else is at its
# default, as users get it; a test that needs another value sets it and says why.
sub _base_settings
{
    my ($self, $passfile) = @_;
    my $c = $self->{cluster};
    my %s = (
        # Two workers are the default on four cores; a single one would hide what crosses threads.
        # The debug log has events that tests wait for.
        tanist         => { workers => 2, log_level => 'debug', state_dir => $self->{dir} },
        'listen main'  => { address => $self->{host}, port => $self->{port} },
        'cluster prod' => { monitor => "'user=tanist dbname=postgres passfile=$passfile'" },
        'database *'   => { cluster => 'prod' },
        admin          => { admin_users => 'postgres,tanist', stats_users => 'app' },
    );
    # A daemon under a sanitizer or valgrind would take its own slowness for that of a node.
    $s{'cluster prod'}{check_timeout} = $s{routing}{eject_after} = "${TestEnv::slow}s" if $TestEnv::slow > 1;
    for my $n ($c->names) {
        $s{"node $n"} = { cluster => 'prod', host => '127.0.0.1', port => $c->node($n)->port };
    }
    return \%s;
}

# Changes settings in memory; write_conf (start, reload) puts them into the file.
sub set
{
    my ($self, $section, %values) = @_;
    for my $k (keys %values) {
        if (defined $values{$k}) {
            $self->{sets}{$section}{$k} = $values{$k};
        } else {
            delete $self->{sets}{$section}{$k};
        }
    }
    return $self;
}

sub drop_section { my ($self, $section) = @_; delete $self->{sets}{$section}; return $self }

sub conf_text
{
    my ($self) = @_;
    return $self->{conf} if defined $self->{conf};
    my $s = $self->{sets};
    return join '', map {
        my $section = $_;
        "[$section]\n" . join('', map { "$_ = $s->{$section}{$_}\n" } sort keys %{ $s->{$section} }) . "\n";
    } sort keys %$s;
}

sub write_conf { my ($self) = @_; _write($self->conf_file, $self->conf_text, 0600) }

sub _write
{
    my ($file, $text, $mode) = @_;
    open my $out, '>', $file or die "$file: $!\n";
    print $out $text;
    close $out or die "$file: $!\n";
    chmod $mode, $file;
}

sub port { $_[0]{port} }
sub host { $_[0]{host} }
sub dir { $_[0]{dir} }
sub pid { $_[0]{pid} }
sub conf_file { "$_[0]{dir}/tanist.conf" }
sub log_file { $_[0]{log} }

sub _command
{
    my ($self) = @_;
    my @wrapper = split ' ', $ENV{TANIST_WRAPPER} // '';
    my @conf = ('-c', $self->conf_file);
    @conf = ('--set', "tanist.state_dir=$self->{dir}", '--set', "listen.main.port=$self->{port}", $self->{conninfo})
        if defined $self->{conninfo};
    # Only tanist-test obeys the switches of tests/switches.
    my %env = (%ENV, %{ $self->{env} // {} });
    my $switches = grep { $env{"TANIST_$_"} } qw(BRIEF_CATALOGS CHECK_LABELS CURRENT_CATALOG NO_WRITE_LEASE SHARE_AT_ONCE STRETCH UNTIMED);
    my $program = $self->{program} // ($switches ? "$build/tanist-test" : $binary);
    die "$program is missing or stale: run 'make build-tests'\n" if $program =~ m{^\Q$build\E/} && !TestEnv::is_current($program);
    # The daemon must not outlive a test that was killed.
    return ('setpriv', '--pdeathsig', 'KILL', @{ $self->{run} }, @wrapper, $program, 'serve', @{ $self->{args} // [] }, @conf);
}

# Options: wait (1): until it listens; topology (1): with a cluster, also until it has seen every node that runs and is ready (wait_ready)
# with the replicas that stream; fail_ok: return 0 instead of failing the test.
sub start
{
    my ($self, %o) = @_;
    die "$self->{name} runs already\n" if $self->{pid};
    $self->_check_unnoticed_end;
    $self->write_conf unless defined $self->{conninfo};
    my $mark = $self->log_offset;
    my @command = $self->_command;
    # A replica stops streaming for a moment when it gets its quorum name.
    my $c = ($o{topology} // 1) && ($o{wait} // 1) && $self->{cluster};
    my %sources = map { $_ => $c->replays_from($_) } $c && $c->names > 1 ? $c->names : ();
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        TestEnv::own_session();
        %ENV = (%ENV, %{ $self->{env} // {} });
        delete @ENV{ grep { /^PG(?:HOST|PORT|USER|DATABASE|APPNAME)$/ } keys %ENV };
        open STDIN,  '<',  '/dev/null';
        open STDOUT, '>>', $self->{log} or POSIX::_exit(126);
        open STDERR, '>&', \*STDOUT;
        chdir $self->{dir};
        exec @command or POSIX::_exit(127);
    }
    $self->{pid} = $pid;
    return 1 if exists $o{wait} && !$o{wait};
    my $e = true_within(sub { !$self->_runs || $self->find_event($ready_event, $mark) });
    my $topology = $self->{cluster} && ($o{topology} // 1);
    $e &&= $self->wait_topology($mark) if $topology && $self->_runs;
    if ($e && $self->alive) {
        $self->wait_ready(at_start => \%sources) if $topology && grep { $self->{cluster}->running($_) } $self->{cluster}->names;
        return 1;
    }
    my $text = $self->log_text($mark);
    $self->stop(signal => 'KILL', check => 0) if $self->alive;
    return 0 if $o{fail_ok};
    die "tanist does not start; its log:\n$text";
}

# Until a topology with a writer is published and every node that runs has been seen.
sub wait_topology
{
    my ($self, $mark) = @_;
    my $c = $self->{cluster};
    my @up = grep { $c->running($_) } $c->names;
    return 1 unless @up;
    return true_within(
        sub {
            my %seen = map { $_->{node} => 1 } $self->events('node.up', $mark);
            return !$self->_runs
                || (!(grep { !$seen{$_} } @up) && grep { $_->{writer} ne 'none' } $self->events('epoch.published', $mark));
        });
}

# The one definition of "ready", for the start and after each change of the primary: the cluster has a writer and no failover runs, the
# replicas serve reads and could be promoted, and in quorum mode they are in the quorum and a failover would lose nothing. Dies with what
# is missing. Of several members, ask the leader: only it can tell the candidates.
#
# Options: writer (any node); replicas (all other nodes that run and are configured); catalog (a database whose reads must be known as
# reads). at_start leaves out what a test may have prevented on purpose: replicas that do not replay the writer's WAL or are drained,
# and promotion. Its value may name the port from which each node replayed before the start.
sub wait_ready
{
    my ($self, %o) = @_;
    my $missing;
    true_within(sub { !($missing = $self->_not_ready(%o)) })
        or Carp::croak("$self->{name} is not ready: $missing (if that is intended: start(topology => 0), or wait_ready(replicas => [...]))");
    return 1;
}

# The previous release, which tests of upgrades run, prints t or f.
sub _is_drained { my ($node) = @_; return $node->{drained} && $node->{drained} ne 'f' }

# What keeps it from being ready, or nothing.
sub _not_ready
{
    my ($self, %o) = @_;
    die "$self->{name} has ended; see $self->{log}\n" unless $self->_runs;
    my (undef, $json, $err) = $self->cli('status', '--format', 'json');
    my $status = eval { decode_json($json) } or return "status: $err";
    my $c = $self->{cluster};
    my %ours = map { $_ => 1 } $c->names;
    my @nodes = grep { $ours{ $_->{node} } } @{ $status->{nodes} } or return;
    my ($cluster) = grep { $_->{cluster} eq $nodes[0]{cluster} } @{ $status->{clusters} };
    my $writer = $cluster->{writer} // return 'no writer';
    return "the writer is $writer" if $o{writer} && $writer ne $o{writer};
    return 'a failover runs' if $cluster->{verdict} eq 'failover';
    return 'it has not taken over yet' if ($cluster->{advice} // '') =~ /is about to take over/;
    my $log = $self->log_text(0);
    return 'it is still joining its peers' if rindex($log, 'event=peers.joining') > rindex($log, 'event=peers.joined');

    my %wanted = map { $_ => 1 } @{ $o{replicas} // [ grep { $c->running($_) } $c->names ] };
    my @replicas = grep { $wanted{ $_->{node} } && $_->{node} ne $writer } @nodes;
    my $replays = sub { (ref $o{at_start} && $o{at_start}{ $_[0] } || 0) == $c->node($writer)->port || $c->replays($_[0], $writer) };
    @replicas = grep { !_is_drained($_) && $ours{$writer} && $replays->($_->{node}) } @replicas if $o{at_start};
    return "$_->{node} $_->{reason}" for grep { !$_->{readable} } @replicas;
    return 'the WAL stream is starting' if ($cluster->{wal_stream} // '') eq 'starting';

    # A follower without etcd neither knows the quorum nor runs a dry run.
    @replicas = () if grep { ($_ // '') =~ /is the leader, and only it changes/ } @$cluster{qw(because advice)};
    my $lack = $self->_quorum_lacks($cluster, @replicas);
    return $lack if $lack;
    return if $o{at_start};

    for my $name (map { $_->{node} } @replicas) {
        my ($rc, $out, $why) = $self->_try_switchover('--cluster', $cluster->{cluster}, '--to', $name);
        return "$name is no candidate: $out$why" if $rc != 0;
    }
    return unless $o{catalog};
    $self->psql($o{catalog}, 'SELECT now()');
    return ($self->cli('explain', '-d', $o{catalog}, 'SELECT now()'))[1] =~ /^class\s+read/m ? undef : 'the catalog is not loaded';
}

# A dry run that no loss of slots or unlogged rows refuses. The previous release, which tests of upgrades run, lacks that option.
sub _try_switchover
{
    my ($self, @options) = @_;
    my @said = $self->cli('switchover', @options, '--dry-run');
    return $said[0] && $said[2] =~ /--accept-data-loss/ ? $self->cli('switchover', @options, '--dry-run', '--accept-data-loss') : @said;
}

# What the quorum still lacks of these replicas (rows of status), or nothing. When quorum mode begins they reconnect one after the other,
# and a failover is safe before the last one has.
sub _quorum_lacks
{
    my ($self, $cluster, @replicas) = @_;
    my @names = $self->_may_confirm($cluster, map { $_->{node} } grep { !_is_drained($_) } @replicas);
    my $forms = $cluster->{safe_because} !~ /asynchronous|has synchronous standbys|operator's own|lacks rights|has not reported/
        && ($cluster->{because} // '') !~ /by command only: maintenance/;
    return if !$forms || @names < (($self->{sets}{failover} // {})->{quorum} // 1);
    my %members = map { $_ => 1 } split /[ ,]+/, $cluster->{quorum} // '';
    return "$_ is not in the quorum" for grep { !$members{$_} } @names;
    return $cluster->{failover_safe} || $cluster->{safe_because} =~ /synchronous_commit below on/ ? undef : $cluster->{safe_because};
}

sub _may_confirm
{
    my ($self, $cluster, @names) = @_;
    my ($sets, $writer) = ($self->{sets}, $cluster->{writer});
    # The replicas stream from the primary's real address, and tanist must know that one.
    my $primary = $sets->{"node $writer"} // return;
    return if $primary->{host} =~ m{/} || ($primary->{port} // 0) != $self->{cluster}->node($writer)->port;
    my @may = grep { $sets->{"node $_"} && ($sets->{"node $_"}{promotable} // 'on') eq 'on' } @names;
    @may = grep { $sets->{"node $_"}{zone} ne $sets->{"node $writer"}{zone} } @may if ($sets->{failover}{quorum_zone} // '') eq 'other';
    my %standby = map { $_ => $_ } split /[ ,]+/, $sets->{failover}{standby_zones} // '';
    my $site = sub { $standby{ ($sets->{"node $_[0]"} // {})->{zone} // '' } // '' };
    return grep { $site->($_) eq $site->($writer) } @may;
}

# Waits until tanist's background work has caught up with all that was committed before the call (Current.pm). Dies with what is missing.
sub wait_current
{
    my ($self, $db) = @_;
    return Current::wait_for($self, $db // 'app', grep { $_ != $self && ($_->{cluster} // 0) == $self->{cluster} && $_->_runs } @all);
}

# Only a part of wait_ready: until these nodes could be promoted. After a change of the primary that is later than they stream or serve
# reads: tanist must have seen them on the new timeline.
sub wait_candidates
{
    my ($self, @names) = @_;
    for my $name (@names) {
        my @said;
        true_within(sub { @said = $self->_try_switchover('--to', $name); $said[0] == 0 }) or die "$name is no candidate: @said\n";
    }
}

# Whether the process runs. A test that was told "no" knows of its end; any other end must be a good one (_check_unnoticed_end).
sub alive
{
    my ($self) = @_;
    return 1 if $self->_runs;
    delete $self->{unnoticed};
    return 0;
}

# Fails the test if the daemon has ended badly and the test never looked. SIGKILL can only have come from the test.
sub _check_unnoticed_end
{
    my ($self) = @_;
    $self->check_end($self->{status}) if delete $self->{unnoticed} && $self->{status} != POSIX::SIGKILL();
}

# Reaps the process if it ended.
sub _runs
{
    my ($self) = @_;
    return 0 unless $self->{pid};
    if (waitpid($self->{pid}, POSIX::WNOHANG()) == $self->{pid}) {
        $self->{status} = $?;
        $self->{unnoticed} = 1;
        delete $self->{pid};
        return 0;
    }
    return 1;
}

# Waits until the daemon has ended by itself; returns its wait status.
sub wait_exit
{
    my ($self, $seconds) = @_;
    true_within(sub { !$self->alive }, $seconds);
    return $self->{pid} ? undef : $self->{status};
}

# Options: signal (TERM; INT does not wait for open transactions), check (1: a test that it ended well).
sub stop
{
    my ($self, %o) = @_;
    if (!$self->_runs) {
        $self->_check_unnoticed_end;
        return;
    }
    kill $o{signal} // 'TERM', $self->{pid};
    my $status = $self->wait_exit;
    if (!defined $status) {
        kill 'KILL', $self->{pid};
        $status = $self->wait_exit;
        $status = 'it did not end in time' if ($o{signal} // 'TERM') ne 'KILL';
    }
    $self->check_end($status) if $o{check} // 1;
    return $status;
}

sub check_end
{
    my ($self, $status) = @_;
    my @reports = sanitizer_reports($self->log_text(0));
    local $Test::Builder::Level = $Test::Builder::Level + 2;
    is($status, 0, "$self->{name} ended with status 0");
    is(join("\n", @reports), '', "$self->{name}: nothing reported by sanitizers") or diag("see $self->{log}");
}

# A new process takes over; its log is the same file. Returns the pid of the old one, which `ended` waits for; 0 if the new one failed, and
# then the old one is still ours.
sub takeover
{
    my ($self, %o) = @_;
    my $old = delete $self->{pid};
    my $mark = $self->log_offset;
    my $args = $self->{args};
    $self->{args} = [@{ $args // [] }, '--takeover'];
    my $ok = $self->start(%o);
    $self->{args} = $args;
    $ok &&= true_within(sub { !$self->_runs || $self->find_event('takeover.serves', $mark) }) && $self->alive;
    $self->{pid} = $old unless $ok;
    return $ok ? $old : 0;
}

# The wait status of a process that was taken over, when it has ended; undef: it has not.
sub ended
{
    my ($self, $pid, $seconds) = @_;
    my $status;
    true_within(sub { return 0 unless waitpid($pid, POSIX::WNOHANG()) == $pid; $status = $?; return 1 }, $seconds);
    return $status;
}

sub kill9 { my ($self) = @_; $self->stop(signal => 'KILL', check => 0) }
sub restart { my ($self, %o) = @_; $self->stop; $self->start(%o) }

# Writes the configuration anew and has the daemon read it.
sub reload
{
    my ($self) = @_;
    $self->write_conf;
    return $self->cli('reload');
}

# ---- The log ----

sub log_offset { my ($self) = @_; return -s $self->{log} // 0 }

sub log_text
{
    my ($self, $from) = @_;
    open my $in, '<', $self->{log} or return '';
    seek $in, $from // 0, 0;
    local $/;
    return <$in> // '';
}

# One logfmt line as a hash.
sub parse_line
{
    my ($line) = @_;
    my %h = (line => $line);
    while ($line =~ /(\S+?)=(?:"((?:[^"\\]|\\.)*)"|(\S*))/g) {
        my ($k, $v) = ($1, $2 // $3);
        $v =~ s/\\(.)/$1/g;
        $h{$k} = $v;
    }
    return \%h;
}

# All events from an offset on; `$event` is a token, a regular expression or undef.
sub events
{
    my ($self, $event, $from, %kv) = @_;
    my $text = $self->log_text($from);
    # The last line may still be in the writing.
    my @lines = split /\n/, substr($text, 0, rindex($text, "\n") + 1);
    my @found;
    for my $line (@lines) {
        my ($token) = $line =~ /\bevent=(\S+)/ or next;
        next if defined $event && !(ref $event ? $token =~ $event : $token eq $event);
        my $e = parse_line($line);
        next if grep { ($e->{$_} // '') ne $kv{$_} } keys %kv;
        push @found, $e;
    }
    return @found;
}

# Several tanists: it is the leader.
sub decides
{
    my ($self) = @_;
    my ($last) = reverse $self->events(qr/^(?:office\.(?:taken|lost)|daemon\.ready)$/, 0);
    return $self->_runs && $last && $last->{event} eq 'office.taken';
}

sub find_event { my ($self, @a) = @_; return ($self->events(@a))[0] }

# The first such event from an offset on, waited for. If none comes it returns nothing, or dies if the caller ignores the result.
sub wait_for_event
{
    my ($self, $event, $from, %kv) = @_;
    my $e = true_within(sub { $self->find_event($event, $from, %kv) || ($self->_runs ? undef : { gone => 1 }) });
    if (!$e || $e->{gone}) {
        my @tail = split /\n/, $self->log_text($from);
        splice @tail, 0, @tail - 30 if @tail > 30;
        diag("no event $event (", join(' ', %kv), ') in time; the log ends with:', "\n", join "\n", @tail);
        die "no event $event\n" unless defined wantarray;
        return;
    }
    return $e;
}

# ---- Clients ----

# Options: user (app), password, port, host, and any libpq keyword.
sub conninfo
{
    my ($self, $db, %o) = @_;
    my $user = delete $o{user} // 'app';
    my %c = (
        host            => $self->host,
        port            => $self->port,
        dbname          => $db // 'app',
        user            => $user,
        password        => "$user-secret",
        connect_timeout => 20,
        sslmode         => 'disable',
        %o);
    return join ' ', map { my $v = $c{$_}; $v =~ s/([\\'])/\\$1/g; "$_='$v'" } grep { defined $c{$_} } sort keys %c;
}

# (exit code, stdout, stderr) of psql -XAtq through the port. Options of conninfo, and: args, stdin_file.
sub psql
{
    my ($self, $db, $sql, %o) = @_;
    my @args = @{ delete $o{args} // [] };
    my ($out, $err) = ('', '');
    my @command = ('psql', '-XAtq', '-v', 'ON_ERROR_STOP=1', '-d', $self->conninfo($db, %o), @args, '-f', '-');
    my $timer = IPC::Run::timeout($TestEnv::timeout, exception => 'psql timed out');
    # Not a pipe: psql ends without reading it if it is refused.
    my $file = File::Temp->new;
    print $file $sql;
    close $file;
    eval { IPC::Run::run(\@command, '<', "$file", '>', \$out, '2>', \$err, $timer); 1 }
        or do { die $@ unless $@ =~ /psql timed out/; $err .= 'psql timed out'; return (-1, $out, $err) };
    my $rc = $? & 127 ? -($? & 127) : $? >> 8;
    chomp $out;
    chomp $err;
    return ($rc, $out, $err);
}

sub safe_psql
{
    my ($self, $db, $sql, %o) = @_;
    my ($rc, $out, $err) = $self->psql($db, $sql, %o);
    die "psql failed ($rc) on: $sql\n$err\n" if $rc != 0;
    return $out;
}

sub background_psql
{
    my ($self, $db, %o) = @_;
    require PostgreSQL::Test::BackgroundPsql;
    return PostgreSQL::Test::BackgroundPsql->new(0,
        [ 'psql', '-XAtq', '-d', $self->conninfo($db, %o), '-f', '-' ], $TestEnv::timeout, 1);
}

# A byte-level client, logged in.
sub wire
{
    my ($self, $db, %o) = @_;
    require Wire;
    my $user = delete $o{user} // 'app';
    return Wire->connect(host => $self->host, port => $self->port, database => $db // 'app', user => $user,
        password => "$user-secret", %o);
}

# Rows of the console as hashes: console('SHOW NODES').
sub console
{
    my ($self, $sql, %o) = @_;
    my $w = $self->wire('tanist', user => 'tanist', %o);
    my $r = $w->query($sql);
    $w->terminate;
    die "console: $sql: $r->{error}{M}\n" if $r->{error};
    return map { my $row = $_; +{ map { $r->{names}[$_] => $row->[$_] } 0 .. $#{ $r->{names} } } } @{ $r->{rows} };
}

# (exit code, stdout, stderr) of a command of the binary, with -c where the daemon has a file.
sub cli
{
    my ($self, $command, @args) = @_;
    push @args, '-c', $self->conf_file if !defined $self->{conninfo} && !grep { $_ eq '-c' } @args;
    return run_cli($command, @args);
}

sub run_cli
{
    my @command = ($binary, @_);
    my ($in, $out, $err) = ('', '', '');
    my $timer = IPC::Run::timeout($TestEnv::timeout, exception => 'cli timed out');
    eval { IPC::Run::run(\@command, '<', \$in, '>', \$out, '2>', \$err, $timer); 1 }
        or do { die $@ unless $@ =~ /cli timed out/; return (-1, $out, $err . 'timed out') };
    return ($? & 127 ? -($? & 127) : $? >> 8, $out, $err);
}

# Open descriptors and resident kilobytes: for tests that look for leaks.
sub fds { my ($self) = @_; my @f = glob "/proc/$self->{pid}/fd/*"; return scalar @f }

sub rss_kb
{
    my ($self) = @_;
    open my $in, '<', "/proc/$self->{pid}/status" or return 0;
    my ($kb) = join('', <$in>) =~ /^VmRSS:\s+(\d+)/m;
    return $kb;
}

END {
    my $status = $?;
    for my $t (@all) {
        my $end = $t->_runs ? $t->stop(signal => 'INT', check => 0) : $t->{unnoticed} && $t->{status} != POSIX::SIGKILL() ? $t->{status} : 0;
        my @reports = sanitizer_reports($t->log_text(0));
        next if $end eq '0' && !@reports;
        diag("$t->{name} ended with status $end; ", join("\n", @reports), "\nsee $t->{log}");
        $status ||= 99;
    }
    $? = $status;
}

1;
