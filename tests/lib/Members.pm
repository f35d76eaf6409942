# Members named t1, t2, ... in front of one cluster, each with HTTP and the same token.
#
#   my @t = Members::start(cluster => $c, etcd => $etcd, settings => { ... });
#   my ($leader, @others) = Members::by_lead(@t);
package Members;

use strict;
use warnings;
use Http;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Tanist;
use TestEnv qw(poll_until);

our $TOKEN = 'a-token-of-these-members-0123456789';

# Returns a daemon with HTTP, which is not started. It takes the options of Tanist->new.
sub daemon
{
    my (%options) = @_;
    my $t = Tanist->new(%options);
    my $file = $t->dir . '/given.token';
    append_to_file($file, "$TOKEN\n");
    chmod 0600, $file;
    $t->{http} = Http->new(port => PostgreSQL::Test::Cluster::get_free_port(), token => $TOKEN);
    $t->set(http => port => $t->{http}{port}, token_file => $file);
    return $t;
}

# Options: cluster, etcd, settings, count (3), and prepare, which gets each daemon before its start.
sub start
{
    my (%options) = @_;
    my @t = map { daemon(name => "t$_", cluster => $options{cluster}, settings => $options{settings}) } 1 .. $options{count} // 3;
    for my $t (@t) {
        $t->set(coordination => etcd => $options{etcd}->urls, name => $t->{name}, address => '127.0.0.1:' . $t->port);
        $options{prepare}->($t) if $options{prepare};
        $t->start(wait => 0);
    }
    $_->wait_topology(0) for @t;
    $_->wait_ready(at_start => 1) for @t;
    wait_together(@t);
    return @t;
}

# Waits until each of them knows that all the others follow.
sub wait_together
{
    my (@t) = @_;
    for my $t (@t) {
        poll_until(
            sub {
                my %state = map { $_->{member} => $_->{state} } $t->console('SHOW MEMBERS');
                !grep { ($state{ $_->{name} } // '') ne 'following' } @t;
            });
    }
    return;
}

# Waits until one of them leads, and returns that one first.
sub by_lead
{
    my (@t) = @_;
    my $leader;
    poll_until(sub { ($leader) = grep { ($_->console('SHOW CLUSTERS'))[0]{authority} eq 'held' } @t; $leader });
    return $leader, grep { $_ != $leader } @t;
}

1;
