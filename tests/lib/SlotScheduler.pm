# A scheduler for TAP::Harness that starts tests in their order, while their slots fit. A file never
# runs beside itself. The harness passes its `rules` on:
#
#   rules => { slots => 3, takes => { DESCRIPTION => 0.5, ... } }
package SlotScheduler;

use strict;
use warnings;
use List::Util qw(first sum0);
use TAP::Parser::Scheduler::Job;

sub new
{
    my ($class, %o) = @_;
    my @jobs = map { TAP::Parser::Scheduler::Job->new(@$_) } @{ $o{tests} };
    return bless { %{ $o{rules} }, waiting => \@jobs, running => {} }, $class;
}

sub get_all { my ($self) = @_; return @{ $self->{waiting} } }

# Returns the next job, or nothing if a running one must end first.
sub get_job
{
    my ($self) = @_;
    my ($waiting, $running) = @$self{qw(waiting running)};
    my $job = first { !$running->{ $_->filename } } @$waiting or return;
    my $takes = $self->{takes}{ $job->description };
    return if %$running && sum0($takes, values %$running) > $self->{slots};
    @$waiting = grep { $_ != $job } @$waiting;
    $running->{ $job->filename } = $takes;
    $job->on_finish(sub { delete $running->{ $_[0]->filename } });
    return $job;
}

1;
