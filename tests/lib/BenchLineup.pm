# The targets of a benchmark, and the Markdown table that compares them.
#
#   my $lineup = BenchLineup->new(conf => $lines, fill => sub { my ($c) = @_; ... }, tanists => { name => \%options });
#   $lineup->compare(name => 'selects', targets => [qw(pgbouncer defaults)], clients => 16, options => ['-S']);
#
# Each target has a primary and two replicas of its own, because two sets of tanists would disturb each other. Its proxies keep running from
# row to row. Ratios are to a row's first target.
#
# BENCH_OLD names other binaries, which become the targets old, old2 and so on. BENCH_WITH has the settings of the target `other`. With
# either, these targets and `defaults` replace those of each row. BENCH_TARGETS replaces them by any list.
package BenchLineup;

use strict;
use warnings;
use TanistCluster;
use Bench qw(pgbouncer_command server_pids);
use BenchSlices;
use BenchTarget;
use List::Util qw(any sum0);
use Test::More ();

my $CONF = <<'CONF';
max_connections = 200
shared_preload_libraries = pg_stat_statements
huge_pages = off
full_page_writes = off
wal_log_hints = off
checkpoint_timeout = 1h
max_wal_size = 16GB
jit = off
max_parallel_workers_per_gather = 0
CONF

# The usual password of the role app with one iteration, so that many logins take little time.
my $VERIFIER = 'SCRAM-SHA-256$1:c2FsdA==$DRchsLXGbzJfVqCcjAYnheNQI36cFrGCzh5d80th41k=:u7s0l4/akaJE9S8AYOBDfZrc3Si91X5qOeunXGvyOF0=';

my @HEADS = ('workload', 'target', 'a second', 'ratio', 'mean time', 'ratio', 'p99', 'reads on replicas', 'statements, primary + replicas',
    'CPU of proxies', "the primary's CPU", 'ratio', 'all CPU', 'ratio', 'cores of waiting targets', 'rounds');

# Returns the names and options of the tanists that the environment adds.
sub _tanists_to_beat
{
    my @programs = split ' ', $ENV{BENCH_OLD} // '';
    my %settings;
    for my $setting (split ' ', $ENV{BENCH_WITH} // '') {
        my ($section, $name, $value) = $setting =~ /^(\w+)\.(\w+)=(.*)/ or die "WITH: $setting is not SECTION.SETTING=VALUE\n";
        $settings{$section}{$name} = $value;
    }
    return ((map { [ 'old' . ($_ ? $_ + 1 : ''), { program => $programs[$_] } ] } 0 .. $#programs), %settings ? [ other => { settings => \%settings } ] : ());
}

# Options: conf (further lines for the servers), fill (code that gets each new cluster), tanists (options of BenchTarget->tanist by name).
sub new
{
    my ($class, %o) = @_;
    my @added   = _tanists_to_beat();
    my %tanists = (defaults => {}, %{ $o{tanists} // {} }, map { @$_ } @added);
    my @chosen  = split /[, ]+/, $ENV{BENCH_TARGETS} // '';
    @chosen = ((map { $_->[0] } @added), 'defaults') if @added && !@chosen;
    my @known = (qw(pgbouncer direct), sort keys %tanists);
    for my $name (@chosen) {
        any { $_ eq $name } @known or die "TARGETS: $name is none of @known\n";
    }
    return bless { %o, tanists => \%tanists, chosen => \@chosen, clusters => {}, running => {}, groups => 0 }, $class;
}

# Returns the cluster of a target, which is made at its first use.
sub cluster
{
    my ($self, $name) = @_;
    return $self->{clusters}{$name} //= do {
        my $c = TanistCluster->new(name => $name, replicas => 2, conf => $CONF . $self->{conf});
        $c->sql('pg1', $_) for "ALTER ROLE app PASSWORD '$VERIFIER'", 'CREATE EXTENSION pg_stat_statements';
        $self->{fill}->($c);
        $c->wait_catchup;
        BenchTarget::prepare($c) unless $self->{tanists}{$name};
        $c;
    };
}

# Returns the names of the targets that run in place of a row's own.
sub names { my ($self, @own) = @_; return @{ $self->{chosen} } ? @{ $self->{chosen} } : @own }

# Returns the running targets of these names, and stops all others. Options: round_trip_us, auth_query.
sub targets
{
    my ($self, $names, %o) = @_;
    my $running = $self->{running};
    my $set_up  = join ',', map { $_ // '' } @o{qw(round_trip_us auth_query)};
    my %wanted  = map { ("$_ $set_up" => 1) } @$names;
    delete($running->{$_})->stop for grep { !$wanted{$_} } keys %$running;
    $self->cluster($_) for @$names;
    return map { $running->{"$_ $set_up"} //= $self->_start($_, %o) } @$names;
}

sub _start
{
    my ($self, $name, %o) = @_;
    my ($c, $options) = ($self->cluster($name), $self->{tanists}{$name});
    my $network = BenchTarget::start_network($c, $o{round_trip_us});
    my $target  = $options ? BenchTarget->tanist($c, $network->{ports}, %$options) : BenchTarget->$name($c, $network->{ports}, %o{auth_query});
    return $target->owning($network);
}

# Gives each node a quarter of a core from now on (tests/bench/with-cpu-groups).
sub _limit_cpu
{
    my ($self, $c) = @_;
    return if $self->{limited}{ $c->{name} }++;
    for my $node ($c->names) {
        my $file = "$ENV{BENCH_CPU_GROUPS}/node" . ++$self->{groups} . '/cgroup.procs';
        open my $group, '>', $file or die "$file: $!\n";
        syswrite $group, $_ or $!{ESRCH} or die "$file: $!\n" for server_pids($c->node($node));
        close $group;
    }
    return;
}

# ---- The table ----

# A line goes out without the mark of a TAP comment, so that it can be pasted.
sub print_line { my ($line) = @_; print { Test::More->builder->output } "$line\n"; return }
sub print_row { my @cells = @_; return print_line('| ' . join(' | ', @cells) . ' |') }

sub print_heads { my @heads = @_; print_line(''); print_row(@heads); return print_line('|---' x @heads . '|') }

sub _print_title
{
    my ($c) = @_;
    my ($version) = (PostgreSQL::Test::Utils::run_command([ pgbouncer_command(), '--version' ]))[0] =~ /^(.*)/;
    print_line("$version, PostgreSQL " . $c->node('pg1')->pg_version . ', ' . BenchTarget::description() . '. Statements and CPU are for one request.');
    return print_heads(@HEADS);
}

sub _whole_number { my ($n) = @_; return sprintf('%.0f', $n) =~ s/(?<=\d)(?=(?:\d{3})+$)/,/gr }

# Returns the cells for the reads on replicas, and for the statements of a request.
sub _statement_cells
{
    my ($c, $requests) = @_;
    my ($primary, @replicas) = map { [ split /\|/, $c->sql($_, <<'SQL') ] } $c->names;
SELECT coalesce(sum(calls), 0), coalesce(sum(calls) FILTER (WHERE query ~ '^SELECT .* FROM ' AND query !~ 'pg_catalog' AND userid <> 'tanist'::regrole), 0)
FROM pg_stat_statements WHERE userid <> 'postgres'::regrole
SQL
    my ($statements, $reads) = map { my $i = $_; sum0(map { $_->[$i] } @replicas) } 0, 1;
    my $all_reads = $reads + $primary->[1];
    return $all_reads ? sprintf('%.0f %%', 100 * $reads / $all_reads) : '', sprintf '%.2f + %.2f', map { $_ / $requests } $primary->[0], $statements;
}

# The log of the benchmark gets the routes of each tanist since its start, and the statements that each node ran most often, with their
# calls and microseconds for a request.
sub _log_counts
{
    my ($target, $requests) = @_;
    my $c = $target->cluster;
    print "$c->{name}: ", join(', ', map { "$_->{reason} $_->{count}" } grep { $_->{count} } $_->console('SHOW ROUTES')), "\n" for $target->tanists;
    print "$c->{name} $_:\n", $c->sql($_, <<"SQL"), "\n" for $c->names;
SELECT round(calls / $requests.0, 3), round(1000 * total_exec_time / $requests), left(regexp_replace(query, '\\s+', ' ', 'g'), 120)
FROM pg_stat_statements ORDER BY calls DESC LIMIT 20
SQL
    return;
}

sub _cells
{
    my ($c, $own, $base, $with_p99) = @_;
    my $ratio = sub { $own == $base ? '' : sprintf '%.2f (%.2f-%.2f)', BenchSlices::ratio($own, $base, @_) };
    my $cpu   = sub { _whole_number(1e6 * BenchSlices::figure($own, @_)) . ' us' };
    return (
        _whole_number(BenchSlices::figure($own, 'rate')),          $ratio->('rate'),
        sprintf('%.2f ms', 1e3 * BenchSlices::figure($own, 'time')), $ratio->('time'),
        $with_p99 ? sprintf('%.1f ms', 1e3 * BenchSlices::p99($own)) : '',
        _statement_cells($c, BenchSlices::total($own, 'requests')),
        $cpu->('proxy'), (map { $cpu->($_), $ratio->($_) } qw(primary cpu)),
        sprintf('%.2f', BenchSlices::figure($own, 'beside')), scalar @$own);
}

# Measures a workload, and prints a line for each target.
#
# Options: name, targets, limited (the nodes have a quarter of a core each), prepare (code that gets each cluster first), and those of
# targets() and BenchSlices::alternate(). Rows with limited nodes must come last.
sub compare
{
    my ($self, %row) = @_;
    return print_row($row{name}, 'not measured without root and cgroups') if $row{limited} && !$ENV{BENCH_CPU_GROUPS};
    my @names    = $self->names(@{ $row{targets} });
    my @targets  = $self->targets(\@names, %row{qw(round_trip_us auth_query)});
    my @clusters = map { $_->cluster } @targets;
    _print_title($clusters[0]) unless $self->{has_title}++;
    for my $c (@clusters) {
        $row{prepare}->($c) if $row{prepare};
        $self->_limit_cpu($c) if $row{limited};
    }
    my $reset  = sub { for my $c (@clusters) { $c->sql($_, 'SELECT pg_stat_statements_reset()') for $c->names } };
    my @slices = BenchSlices::alternate(\@targets, %row, on_warm => $reset);
    print_row($row{name}, $names[$_], _cells($clusters[$_], $slices[$_], $slices[0], $row{p99})) for 0 .. $#names;
    _log_counts($targets[$_], BenchSlices::total($slices[$_], 'requests')) for 0 .. $#names;
    return;
}

sub stop { my ($self) = @_; $self->targets([]); return }

1;
