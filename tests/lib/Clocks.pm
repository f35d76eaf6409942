# Gives replicas other clocks than the primary's, by libfaketime.
package Clocks;

use strict;
use warnings;
use TestEnv qw(poll_until);
use Time::HiRes qw(time);

my ($library) = glob '/usr/lib/*/faketime/libfaketime.so.1';

# Returns why clocks cannot be set on this machine, or nothing.
sub missing { return $library ? undef : 'libfaketime is not there' }

# Restarts each of these replicas with a clock that is so many seconds ahead, or behind if negative. Dies unless the server then shows that time.
# recovery_min_apply_delay compares this clock with the primary's, and so would make up for the offset.
sub set_offsets
{
    my ($c, %seconds) = @_;
    for my $name (sort keys %seconds) {
        my $offset = $seconds{$name};
        $c->stop($name);
        {
            local %ENV = (%ENV, $offset ? (LD_PRELOAD => $library, FAKETIME => sprintf('%+f', $offset), FAKETIME_DONT_FAKE_MONOTONIC => 1) : ());
            $c->start($name);
        }
        my ($before, $shown) = (time, $c->sql($name, 'SELECT extract(epoch FROM now())'));
        die "the clock of $name is not off by $offset s\n" if $shown - $offset < $before || $shown - $offset > time;
        $c->wait_follows($name, $c->primary);
    }
    return;
}

# Waits until these tanists let every replica serve reads again.
sub wait_readable
{
    my (@tanists) = @_;
    return poll_until(sub { !grep { $_->{node} ne 'pg1' && $_->{readable} ne 't' } map { $_->console('SHOW NODES') } @tanists });
}

1;
