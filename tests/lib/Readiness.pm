# What one daemon says of its cluster's health, on every surface at once.
#
#   my $t = Readiness::daemon(cluster => $c);    # a Tanist with HTTP and a listener for reads
#   Readiness::says($t, 'no-quorum: status 6, readyz 503, login ok, metric 0', 'a name');
package Readiness;

use strict;
use warnings;
use Http;
use Scalar::Util qw(weaken);
use Tanist;
use TestEnv qw(true_within);
use PostgreSQL::Test::Cluster;
use Test::More;

our $WELL = 'ok: status 0, readyz 200, login ok, metric 1';

# Takes the options of Tanist->new. The daemon is not started.
sub daemon
{
    my (%options) = @_;
    my $t = Tanist->new(%options);
    $t->{http}  = Http->new(port => PostgreSQL::Test::Cluster::get_free_port(), daemon => $t);
    weaken($t->{http}{daemon});
    $t->{reads} = PostgreSQL::Test::Cluster::get_free_port();
    # login() polls with a wrong password.
    $t->set(auth => auth_failure_delay => 'off');
    # A member whose health is polled would delay each stop by 7 s; 465 and 466 test that delay.
    $t->set(tanist => stop_delay => 0);
    $t->set(http => port => $t->{http}{port});
    $t->set('listen reads', address => '127.0.0.1', port => $t->{reads}, route => 'replica');
    return $t;
}

sub cluster { my ($t) = @_; return $t->{http}->get('/api/v1/clusters')->{json}[0] }

# Returns what `tanist status` prints, as one line.
sub text { my ($t) = @_; return ($t->cli('status'))[1] =~ s/\s+/ /gr }

# A test that `tanist status` comes to print this.
sub prints
{
    my ($t, $want, $name) = @_;
    my $got;
    local $Test::Builder::Level = $Test::Builder::Level + 1;
    true_within(sub { ($got = text($t)) =~ $want });
    return like($got, $want, $name);
}

sub metric
{
    my ($t, $name) = @_;
    return $t->{http}->get('/metrics')->{content} =~ /^\Q$name\E\{.*\} (\S+)$/m ? $1 : 'none';
}

# A login is refused before the password is checked. So one with a wrong password shows whether
# logins are accepted, and is never held for a server.
sub login
{
    my ($t, %options) = @_;
    my $code = $t->wire('app', fail_ok => 1, password => 'wrong', %options)->{error}{C};
    return $code eq '28P01' ? 'ok' : $code;
}

sub summary
{
    my ($t) = @_;
    return sprintf '%s: status %d, readyz %d, login %s, metric %s', cluster($t)->{write_reason} // 'no reason',
        ($t->cli('status'))[0], $t->{http}->get('/readyz')->{status}, login($t), metric($t, 'tanist_cluster_can_write');
}

# A test that the daemon comes to this summary.
sub says
{
    my ($t, $want, $name) = @_;
    my $got;
    local $Test::Builder::Level = $Test::Builder::Level + 1;
    true_within(sub { ($got = summary($t)) eq $want });
    return is($got, $want, $name);
}

1;
