# Three times as many clients as max_connections, in two pools, beside direct programs. One loop drives them all.
#
#   my $c = Crowd::cluster();
#   my $crowd = Crowd->new(cluster => $c, tanists => [$t]);
#   $crowd->all_kinds(rounds => 3);
#   $crowd->long_readers('at the defaults');
package Crowd;

use strict;
use warnings;
use TanistCluster;
use TestEnv ();
use IO::Select;
use List::Util qw(all max min);
use Test::More;
use Time::HiRes qw(time);
use Wire;

my $MAX_CONNECTIONS = 100;
my $LONG_READERS    = 200;
my @USERS           = qw(app other);

my $READ  = 'SELECT ends FROM offers WHERE id = 3';
my $NOW   = 'SELECT count(*) FROM offers WHERE ends > now()';
my $WRITE = 'INSERT INTO orders VALUES (1)';
my @KINDS = (
    [ 'BEGIN READ ONLY', $READ, $NOW, 'COMMIT' ],
    [ 'BEGIN READ ONLY', q(SET LOCAL lock_timeout = '1min'), 'SAVEPOINT a', $READ, 'RELEASE a', $NOW, 'COMMIT' ],
    [ 'BEGIN READ ONLY', 'SELECT count(*) FROM orders', $NOW, 'ROLLBACK' ],
    [ 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', $READ, $NOW, 'COMMIT' ],
    [ 'BEGIN ISOLATION LEVEL REPEATABLE READ', $READ, $WRITE, 'COMMIT' ],
    [ 'BEGIN ISOLATION LEVEL SERIALIZABLE', $READ, $NOW, 'COMMIT' ],
    [ 'BEGIN', $READ, $NOW, $WRITE, 'COMMIT' ],
    [$READ],
    [$WRITE]);

sub cluster
{
    my $c = TanistCluster->new(replicas => 1, conf => "max_connections = $MAX_CONNECTIONS");
    $c->sql('pg1', <<'SQL', 'app');
CREATE TABLE offers AS SELECT generate_series(1, 10) AS id, timestamptz 'infinity' AS ends;
CREATE TABLE orders (id int);
GRANT ALL ON offers, orders TO PUBLIC;
SQL
    $c->wait_catchup;
    return $c;
}

# The old primary of a switchover still runs, so tanist must say which node counts. The node may have no room for a login.
sub _orders
{
    my ($self) = @_;
    my ($row) = $self->{tanists}[0]->console('SHOW CLUSTERS');
    return $self->{on_node}{ $row->{writer} }->value('SELECT count(*) FROM orders');
}

# Options: cluster, tanists. The direct programs take a quarter of each node's connections.
sub new
{
    my ($class, %o) = @_;
    my $self = bless {%o}, $class;
    for my $name ($o{cluster}->names) {
        my $port = $o{cluster}->node($name)->port;
        push @{ $self->{direct} }, Wire->connect(port => $port, database => 'app', user => 'app', password => 'app-secret') for 1 .. $MAX_CONNECTIONS / 4;
        $self->{on_node}{$name} = $self->{direct}[-1];
    }
    $self->{written} = $self->_orders;
    for my $i (0 .. 3 * $MAX_CONNECTIONS - 1) {
        my $t = $o{tanists}[ int($i / @USERS) % @{ $o{tanists} } ];
        push @{ $self->{clients} }, { number => $i, wire => $t->wire('app', user => $USERS[ $i % @USERS ]), texts => [], done => 0 };
    }
    return $self;
}

# Disconnects everybody, and stops the tanists.
sub finish
{
    my ($self) = @_;
    $_->terminate for map { $_->{wire} } @{ $self->{clients} };
    $_->close     for @{ $self->{direct} };
    $_->stop      for @{ $self->{tanists} };
    return;
}

# A client's `plan` returns the texts of its next job, or nothing while it has none.
sub _send
{
    my ($client, $is_ending) = @_;
    return if $client->{sent};
    @{ $client->{texts} } = $client->{plan}->($client) if !@{ $client->{texts} } && !$is_ending && $client->{plan};
    $client->{sent} = shift @{ $client->{texts} } // return;
    $client->{wire}->send_message('Q', Wire::cstr($client->{sent}));
    return;
}

sub _receive
{
    my ($self, $client) = @_;
    my $wire = $client->{wire};
    $wire->fill(length($wire->{in}) + 1) or die "a client was disconnected at $client->{sent}: $wire->{in}\n";
    return if $wire->{in} !~ /Z\0\0\0\x05[ITE]\z/;
    my ($text, $error) = (delete $client->{sent}, $wire->result->{error});
    if ($error) {
        $self->{errors}{"$text: $error->{C} $error->{M}"}++;
        $client->{texts} = ['ROLLBACK'];
    }
    $self->{written}++ if $text eq $WRITE && !$error;
    $client->{done}++ unless @{ $client->{texts} };
    return;
}

# Runs jobs until the function returns true, and then to their end. It is called ten times a second.
sub _run
{
    my ($self, $is_enough) = @_;
    my ($deadline, $asked_at, $is_ending) = (time + $TestEnv::timeout, 0, 0);
    $_->{done} = 0 for @{ $self->{clients} };
    while (time < $deadline) {
        _send($_, $is_ending) for @{ $self->{clients} };
        my @waiting = grep { $_->{sent} } @{ $self->{clients} };
        return if $is_ending && !@waiting;
        $self->_receive($_->[1]) for IO::Select->new(map { [ $_->{wire}{socket}, $_ ] } @waiting)->can_read(0.05);
        ($is_ending, $asked_at) = ($is_ending || $is_enough->() || 0, time) if time > $asked_at + 0.1;
    }
    die "the crowd is not served: @{[ %{ $self->{errors} // {} } ]}\n";
}

sub _judge
{
    my ($self, $name) = @_;
    my $errors = delete $self->{errors} // {};
    is(join("\n", map {"$errors->{$_} times $_"} sort keys %$errors), '', "$name: no client gets an error");
    is($self->_orders, $self->{written}, "$name: each write is there once");
    return;
}

# Returns the most connections that any pool has in use on one node.
sub _most_in_use
{
    my ($self) = @_;
    my %in_use;
    for my $t (@{ $self->{tanists} }) {
        $in_use{"$t $_->{user} $_->{port}"}++ for grep { $_->{state} eq 'active' } $t->console('SHOW SERVERS');
    }
    return max(0, values %in_use);
}

# Every client runs `rounds` short transactions, and as many again after a switchover to pg2. The tanists need
# TANIST_STRETCH, or a slow machine would make long transactions of them.
sub all_kinds
{
    my ($self, %o) = @_;
    my @clients = @{ $self->{clients} };
    my $console = $self->{tanists}[0]->wire('tanist', user => 'tanist');
    my ($most, $is_asked, $outcome) = (0, 0);
    $_->{plan} = sub { @{ $KINDS[ ($_[0]{number} + $_[0]{done}) % @KINDS ] } } for @clients;
    $self->_run(sub {
        $most = max($most, $self->_most_in_use);
        return 0 if min(map { $_->{done} } @clients) < $o{rounds};
        return 1 if $outcome;
        $console->send_message('Q', Wire::cstr('SWITCHOVER TO pg2')) unless $is_asked++;
        return 0 if $console->silent_for(0);
        $console->fill(length($console->{in}) + 1);
        return 0 if $console->{in} !~ /Z\0\0\0\x05I\z/;
        $outcome = $console->result;
        $_->{done} = 0 for @clients;
        return 0;
    });
    is($outcome->{error}{M}, undef, 'the switchover succeeds');
    $self->_judge('all kinds of transaction');
    cmp_ok($most, '<=', 20, 'no pool exceeds pool_size');
    return;
}

# 200 READ ONLY transactions are open at once. A quarter of them go on reading, and clients of both pools write.
sub long_readers
{
    my ($self, $name) = @_;
    my @clients = @{ $self->{clients} };
    my @readers = @clients[ 0 .. $LONG_READERS - 1 ];
    my @writers = @clients[ $LONG_READERS .. $LONG_READERS + 11 ];
    my $paced   = sub { my ($client, @texts) = @_; return if time < ($client->{due} // 0); $client->{due} = time + 0.2; return @texts };
    delete $_->{plan} for @clients;
    $_->{texts} = [ 'BEGIN READ ONLY', $READ ] for @readers;
    $_->{plan}  = sub { $paced->($_[0], $READ) } for grep { $_->{number} % 8 < 2 } @readers;
    $_->{plan}  = sub { $paced->($_[0], 'BEGIN', $WRITE, 'COMMIT') } for @writers;
    $self->_run(sub { all { $_->{done} } @readers });
    $self->_run(sub { all { $_->{done} >= 3 } grep { $_->{plan} } @clients });
    is(scalar(grep { $_->{wire}{status} eq 'T' } @readers), $LONG_READERS, "$name: all readers are open while writes go on");
    delete $_->{plan} for @clients;
    $_->{texts} = [ $READ, 'COMMIT' ] for @readers;
    $self->_run(sub {1});
    $self->_judge($name);
    return;
}

1;
