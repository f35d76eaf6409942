# Polls a program of IPC::Run that may end at any moment.
package Pump;

use strict;
use warnings;
use Exporter 'import';

our @EXPORT_OK = qw(pump_if_running);

# Exchanges the input and output that is ready, and returns whether the program still runs.
# pump_nb dies once the program has ended, and that can happen right after `pumpable` was true.
sub pump_if_running
{
    my ($run) = @_;
    return 0 unless $run->pumpable;
    my $error = eval { $run->pump_nb; 1 } ? undef : $@;
    die $error if $error && $error !~ /^process ended prematurely/;
    return $run->pumpable;
}

1;
