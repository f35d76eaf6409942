# The decisions of the scripts, without a server: where two histories part, and what each step of a major upgrade does at each stage.
use strict;
use warnings;
use TestEnv qw($top);
use StubHost;
use List::Util qw(pairs uniq);
use PostgreSQL::Test::Utils;
use Test::More;

# ---- find_fork, with the rows that test_timeline.c gives to the C code ----

my $FIND_FORK = <<'END';
. "$1/base.sh"; . "$1/server.sh"; . "$1/rewind.sh"
data=$2 timeline=$3 primary_timeline=$4 answer=$5 streaming=''
query() { echo "$answer"; }
find_fork
if ((fork == 2 ** 62)); then position=none; else printf -v position %X/%X $((fork >> 32)) $((fork & 0xFFFFFFFF)); fi
echo "$fork_timeline $position${fork_hidden:+ hidden}"
END

sub history_file { my (@parents) = @_; return join "\n", map { s/=/\t/r . "\tno recovery target specified\n" } @parents }

# $own is the text of the node's history file, or undef if it has none.
sub find_fork
{
    my ($timeline, $own, $primary, @parents) = @_;
    my $data = PostgreSQL::Test::Utils::tempdir();
    mkdir "$data/pg_wal";
    append_to_file(sprintf('%s/pg_wal/%08X.history', $data, $timeline), $own) if defined $own;
    my @answer = run_command([ 'bash', '-c', $FIND_FORK, 'bash', "$top/contrib/hooks/node.d", $data, $timeline, $primary,
        sprintf('%08X.history|%s', $primary, history_file(@parents)) ]);
    return join '', @answer;
}

for my $row (grep { !/^(?:#|$)/ } split /\n/, slurp_file("$top/tests/unit/data/histories.txt")) {
    my ($node, $primary, $result) = map { [ split ' ' ] } split /\|/, $row;
    my ($timeline, @parents) = @$node;
    my $expected = join ' ', grep { $_ ne 'twin' } @$result;
    is(find_fork($timeline, @parents ? history_file(@parents) : undef, @$primary), $expected, "@$node beside @$primary");
    next if !@parents || $result->[0] != $timeline;
    is(find_fork($timeline, undef, @$primary), $expected, 'also as a copy without its history file');
}

# ---- Every stage meets every step ----

# A host is named by its role and stage. A cell has the stage after the step, or the status with which the step refuses and changes nothing.
my ($head, @rows) = map { [ split ' ' ] } split /\n/, <<'END';
host               look      rehearse  begin  convert    stop     link       start_primary  start_replica  analyze   empty    clean  back   forget
primary-none       none      prepared  75     75         75       75         75             75             none      75       75     none   none
primary-prepared   prepared  75        begun  75         75       75         75             75             prepared  77       75     prepared none
primary-begun      begun     75        75     converted  75       75         75             75             begun     75       75     begun  none
primary-stopped    stopped   75        75     75         75       75         75             75             stopped   75       75     begun  none
primary-converted  converted 75        75     75         75       converted  switched       75             converted 75       75     begun  none
primary-switched   switched  75        75     75         75       75         switched       75             switched  75       none   77     77
replica-none       none      prepared  75     75         75       75         75             75             none      75       75     none   none
replica-prepared   prepared  75        begun  75         75       75         75             75             prepared  emptied  75     prepared none
replica-begun      begun     75        75     75         stopped  75         75             75             begun     75       75     begun  none
replica-stopped    stopped   75        75     75         75       75         75             switched       stopped   75       75     begun  none
replica-switched   switched  75        75     75         75       75         75             switched       switched  75       none   77     77
replica-emptied    emptied   75        75     75         75       75         75             75             emptied   emptied  none   77     77
END
my @steps   = @$head[ 1 .. $#$head ];
my $scripts = join '', map { slurp_file($_) } glob "$top/contrib/hooks/setup.d/*.sh";
is_deeply([ sort @steps ], [ sort grep { $_ ne 'host' } $scripts =~ /^upgrade_(\w+)\(\)/mg ], 'the table has every step');
is_deeply([ uniq sort map { $_->[0] =~ /-(\w+)/ } @rows ], [ uniq sort 'none', $scripts =~ /\bset_stage (\w+)/g ], 'and every stage');

my $host = StubHost->new;
sub run_step { my ($step) = @_; return $host->run(StubHost::upgrade_step($step, 'held yes', $step eq 'link' ? 'replica pg2' : ())) }
sub stage { my $file = $host->path("home/postgres/.tanist-upgrade-$host->{port}/stage"); return -e $file ? slurp_file($file) =~ s/\n//r : 'none' }

# The clusters, without the folder of the upgrade, which each step makes for its lock, and without the rule for the new unit.
sub clusters
{
    my $files = $host->files;
    return { map { $_ => $files->{$_} } grep { m{^/(?:var/lib|etc)/postgresql/} } keys %$files };
}

sub saved_host
{
    my ($name) = @_;
    my ($role, $stage) = split /-/, $name;
    return $host->restore($name) if $stage ne 'none' && $name ne 'primary-stopped';
    if ($stage eq 'none') {
        $host->clear;
        $host->add_cluster($role);
    } else {
        $host->restore('primary-begun');
        $host->add('fails/pg_upgrade' => '');
        run_step('convert');
        unlink $host->path('fails/pg_upgrade');
    }
    return $host->save($name);
}

# A row's host is one that a step of an earlier row has left.
my %reached;
for my $row (@rows) {
    my ($name, @cells) = @$row;
    my ($role, $stage) = split /-/, $name;
    saved_host($name);
    is(stage(), $stage, "there is a host $name");
    my $before = clusters();
    for my $pair (pairs map { ($steps[$_], $cells[$_]) } keys @steps) {
        my ($step, $expected) = @$pair;
        my $r = run_step($step);
        is($r->{status} || stage(), $expected, "$name meets $step") or diag($r->{text});
        if ($r->{status} || $step eq 'look') {
            is_deeply([ stage(), clusters() ], [ $stage, $before ], 'and stays as it is') and next;
        } elsif ($step =~ /^(?:back|forget)$/) {
            ok(-e $host->path('DATA/postmaster.pid') && -e $host->path('DATA/global/pg_control'), 'and runs the old version');
        } elsif (stage() ne $stage && !$reached{ "$role-" . stage() }++) {
            $host->receive_new_cluster if $step eq 'stop';
            $host->save("$role-" . stage());
        }
        $host->restore($name);
    }
}

done_testing();
