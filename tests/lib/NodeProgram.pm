# Runs contrib/hooks/node as tanist does, without tanist.
#
#   my $program = NodeProgram->new(config => $file, monitor => '...', ports => { pg1 => 5432, ... });
#   my $r = $program->run('rewind', 'pg1', from => 'pg2', SLOT => 'x');     # further words in capitals are TANIST_ variables
#   $r->{status}, $r->{wal_kept}, ...     # the last value of each key; $r->{text} is all of the output
package NodeProgram;

use strict;
use warnings;
use TestEnv qw($top);
use IPC::Run ();
use Test::More;

sub new { my ($class, %o) = @_; return bless {%o}, $class }

# Returns the running call, which leads a process group as a hook does.
sub start
{
    my ($self, $action, $node, %o) = @_;
    my $from = delete $o{from};
    my %env = (ACTION => $action, NODE => $node, HOST => '127.0.0.1', PORT => $self->{ports}{$node}, MONITOR => $self->{monitor},
        $from ? (NEW_HOST => '127.0.0.1', NEW_PORT => $self->{ports}{$from}) : (), %o);
    local %ENV = (%ENV, map { ("TANIST_$_" => $env{$_}) } keys %env);
    my $call = { out => '', err => '' };
    $call->{process} = IPC::Run::start([ 'setsid', "$top/contrib/hooks/node", $self->{config} ],
        '<', \undef, '>', \$call->{out}, '2>', \$call->{err}, IPC::Run::timeout($TestEnv::timeout));
    return $call;
}

sub finish
{
    my ($self, $call) = @_;
    $call->{process}->finish;
    return { status => $? >> 8, text => "$call->{out}$call->{err}", $call->{out} =~ /^tanist: (\w+)=(.*)$/mg };
}

sub signal { my ($self, $call, $signal) = @_; return kill "-$signal", $call->{process}{KIDS}[0]{PID} }
sub run { my ($self, @call) = @_; return $self->finish($self->start(@call)) }

# One assertion: the call ends with that status. Returns its result.
sub ends
{
    my ($self, $status, $name, @call) = @_;
    local $Test::Builder::Level = $Test::Builder::Level + 1;    ## no critic (ProhibitPackageVars)
    my $r = $self->run(@call);
    is($r->{status}, $status, $name) or diag($r->{text});
    return $r;
}

1;
