#!/usr/bin/perl
# What a feature costs through each of its interfaces, at the usual size and at ten times that size. The figures are microseconds for one
# item, so a ratio well above 1 shows a cost that grows faster than the job. The time includes this script's work as the client.
#
#   make bench-features ONLY='logins|resets|pins|notifications|activity|locks|statements|changes'
#
# The limit of open files must be above 4,000.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Bench qw(cpu server_cpu);
use EtcdCluster;
use IO::Socket::SSL ();
use List::Util qw(pairs);
use Members;
use TanistCluster;
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use TestEnv qw(poll_until);
use Test::More;
use Time::HiRes qw(time);
use TlsWire;
use Wire;

my $SECONDS  = 0.4;
my $SETTINGS = { tanist => { log_level => 'info' } };

# The searches for deadlocks in a long queue would count as the cost of a table.
my $c = TanistCluster->new(replicas => 0, conf => "max_connections = 400\ndeadlock_timeout = 1h");
my (@running, @rows, %figures, $feature, $scale);

# Repeats a job that handles a number of items. Its first run is not counted. The size is a text such as '20 sessions'.
sub measure
{
    my ($interface, $size, $item, $items, $job) = @_;
    my $clocks = sub { return cpu(map { $_->pid } @running), server_cpu($c->node('pg1')) };
    $job->();
    my ($done, @before) = (0, $clocks->());
    my $began = time;
    do { $job->(); $done += $items } while time < $began + $SECONDS;
    my ($took, @after) = (time - $began, $clocks->());
    my ($count, $unit) = split ' ', $size, 2;
    my $row = "$feature | $interface | " . $count / $scale . " $unit | $item";
    push @rows, $row if $scale == 1;
    $figures{$row}{$scale} = [ map { 1e6 * $_ / $done } $took, $after[0] - $before[0], $after[1] - $before[1] ];
    return;
}

sub answer { my ($r) = @_; die "$r->{error}{M}\n" if $r->{error}; return $r }
sub command { my ($t, @args) = @_; my ($rc, undef, $err) = $t->cli(@args); die "@args: $err\n" if $rc; return }

# Measures a table of the console through all interfaces. The answers are not decoded, which would take longer than to fetch them.
sub measure_table
{
    my ($name, $size, @command) = @_;
    my $t       = $running[0];
    my $rows    = () = $t->console("SHOW $name");
    my $console = $t->wire('tanist', user => 'tanist');
    my @request = ("http://127.0.0.1:$t->{http}{port}/api/v1/$name", { headers => { Authorization => "Bearer $Members::TOKEN" } });
    cmp_ok($rows, '>=', (split ' ', $size)[0], "SHOW $name lists $size");
    measure('console', $size, 'row', $rows, sub { $console->send_message('Q', "SHOW $name\0"); $console->read_until('Z') });
    measure('command line', $size, 'row', $rows, sub { command($t, @command) });
    measure('command line, JSON', $size, 'row', $rows, sub { command($t, @command, '--format', 'json') });
    measure('HTTP', $size, 'row', $rows, sub { $t->{http}{ua}->get(@request)->{success} or die "GET $name has failed\n" });
    is_deeply($console->{notices}, [], 'and no member or node was missing');
    return;
}

sub stop_all { $_->stop(signal => 'INT') for splice @running; return }

sub start_one
{
    my (%settings) = @_;
    stop_all();
    my $t = Members::daemon(cluster => $c, settings => { %$SETTINGS, %settings });
    $t->start;
    $t->wait_ready(catalog => 'app');
    @running = ($t);
    return $t;
}

sub start_members
{
    return @running if @running > 1;
    stop_all();
    $c->add_replica;
    $c->wait_streaming;
    @running = Members::start(cluster => $c, etcd => EtcdCluster->new(members => 1),
        settings => { %$SETTINGS, 'pool *' => { query_wait_timeout => 0 }, failover => { demote => 'sql', min_interval => 0, synchronous => 'off' } });
    return @running;
}

sub logins
{
    my $n = 200 * $scale;
    my ($file, $dir) = ($c->node('pg1')->data_dir . '/pg_hba.conf', PostgreSQL::Test::Utils::tempdir());
    my $original = slurp_file($file);
    my $rules    = join '', map { sprintf "host app user$_ 10.%d.%d.0/24 scram-sha-256\n", $_ / 256, $_ % 256 } 1 .. $n;
    my $load     = sub { unlink $file; append_to_file($file, @_); $c->sql('pg1', 'SELECT pg_reload_conf()') };
    my $context  = IO::Socket::SSL::SSL_Context->new(SSL_verify_mode => 0);
    my $log_in   = sub { my $w = TlsWire->handshake($running[0]->port, SSL_reuse_ctx => $context); $w->log_in eq 'ok' or die "login refused\n"; $w->terminate };
    my %tls      = ('listen main' => { tls_cert_file => "$dir/own.crt", tls_key_file => "$dir/own.key" });
    TlsWire::self_signed("$dir/own");
    append_to_file("$dir/hba.conf", "${rules}host all all 127.0.0.1/32 scram-sha-256\n");
    start_one(%tls, auth => { auth_hba_file => "$dir/hba.conf" });
    measure('TLS, auth_hba_file', "$n rules", 'login', 1, $log_in);
    measure('reload of auth_hba_file', "$n rules", 'rule', $n, sub { command($running[0], 'reload') });

    my $t = start_one(%tls, auth => { auth_hba => 'server' });
    my $reload = sub { my $mark = $t->log_offset; $load->($rules . $original); $t->wait_for_event('hba.loaded', $mark); return };
    $reload->();
    measure('TLS, pg_hba.conf', "$n rules", 'login', 1, $log_in);
    measure('reload of pg_hba.conf', "$n rules", 'rule', $n, $reload);
    measure('check --live', "$n rules", 'rule', $n, sub { $t->cli('check', '--live') });
    $load->($original);
    return;
}

# The sessions take turns on one server connection, so each statement follows a reset.
sub resets
{
    my $t = start_one(routing => { wal_stream => 'off' }, 'pool *' => { pool_size => 1 });
    for my $case ([ 20 * $scale, 1, 20 * $scale . ' sessions' ], [ 20, 3 * $scale, 3 * $scale . ' settings' ]) {
        my ($sessions, $settings, $size) = @$case;
        my @w = map { $t->wire } 1 .. $sessions;
        for my $i (0 .. $#w) {
            answer($w[$i]->query(join ';', map { "SET app.setting$_ = $i" } 1 .. $settings));
            $w[$i]->send_raw(Wire::parse('one', 'SELECT 1') . Wire::sync());
            answer($w[$i]->result);
        }
        my $run = Wire::bind('', 'one') . Wire::execute('') . Wire::sync();
        measure('simple query', $size, 'statement', $sessions, sub { $_->value('SELECT 1') for @w });
        measure('prepared statement', $size, 'statement', $sessions, sub { for (@w) { $_->send_raw($run); answer($_->result) } });
        $_->terminate for @w;
    }
    return;
}

sub pins
{
    my $n = 20 * $scale;
    my $t = start_one('pool *' => { pool_size => 2 * $n });
    my ($free, @w) = map { $t->wire } 0 .. $n;
    $_->value('SELECT pg_backend_pid()') for @w;
    measure('pinned session', "$n sessions", 'statement', $n, sub { $_->value('SELECT 1') for @w });
    measure('session beside them', "$n sessions", 'statement', 1, sub { $free->value('SELECT 1') });
    measure_table('pins', "$n sessions", 'show', 'pins');
    $_->terminate for $free, @w;
    return;
}

# One transaction sends all notifications, in turn to each channel. The listeners then read one after the other.
sub notifications
{
    my $t = start_one();
    my $n = 100 * $scale;
    for my $case ([ 'one listener', 100 * $n . ' notifications', 1, 1, 100 * $n ], [ 'one channel', "$n listeners", $n, 1, 100 ],
        [ 'a channel each', "$n listeners", $n, $n, 20 ])
    {
        my ($interface, $size, $listeners, $channels, $each) = @$case;
        my @w = map { $t->wire } 1 .. $listeners;
        answer($w[$_]->query(sprintf 'LISTEN c%04d', $_ % $channels)) for 0 .. $#w;
        my $bytes = $each * length Wire::message('A', pack 'N Z* Z*', 0, 'c0000', 'x' x 100);
        my $send  = "SELECT count(pg_notify('c' || lpad((i % $channels)::text, 4, '0'), lpad(i::text, 100))) FROM generate_series(1, $channels * $each) i";
        my $job   = sub { $c->sql('pg1', $send, 'app'); for (@w) { $_->fill($bytes) or die "a listener was closed\n"; $_->take($bytes) } };
        measure($interface, $size, 'delivery', $listeners * $each, $job);
        $_->terminate for @w;
    }
    return;
}

sub activity
{
    my @t = start_members();
    my $n = 300 * $scale;
    my @w = map { $t[ $_ % @t ]->wire } 1 .. $n;
    $_->console('PAUSE app') for @t;
    $_->send_message('Q', 'SELECT ' . join(', ', map { "$_ AS attribute$_" } 1 .. 30) . "\0") for @w;
    poll_until(sub { $n == grep { $_->{statement} } $t[0]->console('SHOW ACTIVITY') });
    measure_table('activity', "$n clients", 'activity');
    $_->console('RESUME app') for @t;
    for (@w) { $_->result; $_->terminate }
    return;
}

# Direct sessions wait for one lock.
sub locks
{
    start_members();
    my ($n, $node) = (30 * $scale, $c->node('pg1'));
    my @w = map { Wire->connect(host => $node->host, port => $node->port, user => 'postgres') } 0 .. $n;
    $_->send_message('Q', "SELECT pg_advisory_lock(1)\0") for @w;
    $c->poll_sql('pg1', "SELECT count(*) = $n FROM pg_locks WHERE NOT granted");
    measure_table('activity', "$n waiters", 'activity');
    $_->terminate for @w;
    $c->poll_sql('pg1', "SELECT count(*) = 0 FROM pg_locks WHERE locktype = 'advisory' AND (classid, objid) = (0, 1)");
    return;
}

sub statements
{
    my @w = map { $_->wire } start_members();
    my $n = 100 * $scale;
    for my $i (1 .. $n) {
        $w[ $i % @w ]->value('SELECT ' . join ', ', map { "$_ AS attribute${i}_$_" } 1 .. 30);
    }
    measure_table('statements', 0.9 * $n . ' texts', 'show', 'statements');
    $_->terminate for @w;
    return;
}

# Each change is a switchover that waits for its replica until it is cancelled.
sub changes
{
    my ($t) = Members::by_lead(start_members());
    my $n = 3 * $scale;
    $t->wait_candidates('pg2');
    $c->pause_replay('pg2');
    $c->sql('pg1', "CREATE TABLE changes$n ()");
    my $w = $t->wire('tanist', user => 'tanist');
    while ((my $had = () = $t->console('SHOW CHANGES')) < $n) {
        $w->send_message('Q', "SWITCHOVER TO pg2\0");
        poll_until(sub { $had < (() = $t->console('SHOW CHANGES')) });
        $t->console('CANCEL');
        $w->result;
    }
    $c->resume_replay('pg2');
    measure_table('changes', "$n changes", 'show', 'changes');
    return;
}

for my $part (pairs logins => \&logins, resets => \&resets, pins => \&pins, notifications => \&notifications,
    activity => \&activity, locks => \&locks, statements => \&statements, changes => \&changes)
{
    $feature = $part->key;
    next if $ENV{BENCH_ONLY} && $feature !~ $ENV{BENCH_ONLY};
    for my $factor (1, 10) {
        $scale = $factor;
        $part->value->();
    }
}
stop_all();

sub figure_text
{
    my ($row, $i) = @_;
    my ($usual, $tenfold) = map { $figures{$row}{$_}[$i] } 1, 10;
    return sprintf '%s, %s (%s)', (map { sprintf $_ < 10 ? '%.2f' : '%.0f', $_ } $usual, $tenfold), $usual > 0 ? sprintf '%.1f', $tenfold / $usual : '-';
}

diag("\nMicroseconds for an item: at the usual size, at ten times that size (ratio).\n\n");
diag("| feature | interface | usual size | item | time | tanist's CPU | the primary's CPU |\n", '|---' x 7, '|');
for my $row (@rows) {
    diag("| $row | ", join(' | ', map { figure_text($row, $_) } 0 .. 2), ' |');
}
done_testing();
