# Servers that speak other languages (lc_messages) are understood by SQLSTATE: one that starts up is alive.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use File::Path qw(remove_tree);
use POSIX ();
use Test::More;

# PostgreSQL brings its translations, and selects them by the name of the locale alone. So both are the locale C, which compiles quickly.
my @languages = qw(ru_RU de_DE);
my $locales   = "$ENV{TESTDIR}/locales";
remove_tree($locales);
mkdir $locales;
system('localedef', '-i', 'C', '-f', 'UTF-8', "$locales/any") <= 256 && -e "$locales/any/LC_MESSAGES" or BAIL_OUT("no locale: run 'make deps'");
symlink 'any', "$locales/$_.UTF-8" or die "symlink: $!\n" for @languages;
$ENV{LOCPATH} = $locales;

my $c = TanistCluster->new(replicas => 1);
plan skip_all => "before 15 the start-up process reads no statistics file, by which this test holds it" if $c->version < 15;
my $t = Tanist->new(cluster => $c);
$t->start;

# While the primary starts up, nobody logs in.
my $console = $t->wire('tanist', user => 'tanist');

sub node_row
{
    my $r = $console->query('SHOW NODES');
    my %c = map { $r->{names}[$_] => $_ } 0 .. $#{ $r->{names} };
    my ($row) = grep { $_->[ $c{node} ] eq 'pg1' } @{ $r->{rows} };
    return { map { $_ => $row->[ $c{$_} ] } keys %c };
}

for my $l (@languages) {
    $c->sql('pg1', "ALTER SYSTEM SET lc_messages = '$l.UTF-8'");
    is(($t->cli('maintenance', 'on'))[0], 0, "$l: maintenance");
    $c->stop('pg1');
    # The shutdown has the same SQLSTATE, and only a change of the reason is logged.
    eventually_ok(sub { node_row()->{reason} =~ /refuses connections/ }, "$l: the server is stopped") or diag(explain(node_row()));

    # The start-up process reads the statistics of the last run. From a pipe it waits for them, until somebody writes.
    my $held = $c->node('pg1')->data_dir . '/pg_stat/pgstat.stat';
    unlink $held;
    POSIX::mkfifo($held, 0600) or die "$held: $!\n";
    my $mark = $t->log_offset;
    my $pid  = fork() // die "fork: $!\n";
    if ($pid == 0) {
        local $ENV{LC_CTYPE} = "$l.UTF-8";
        $SIG{$_} = 'DEFAULT' for qw(TERM INT ALRM);
        open STDOUT, '>', '/dev/null';
        exec 'pg_ctl', '-w', '-D', $c->node('pg1')->data_dir, '-l', $c->node('pg1')->logfile, 'start';
    }
    my $e = $t->wait_for_event('probe.failed', $mark, node => 'pg1', sqlstate => '57P03');
    ok($e, "$l: it is the SQLSTATE that tells");
    eventually_ok(sub { node_row()->{reason} =~ /starting up/ }, "$l: the server starts up") or diag(explain(node_row()));
    unlike($e->{msg}, qr/starting up/, "$l: and says so in its language") or diag($e->{line});
    is(($t->cli('maintenance', 'off'))[0], 0, "$l: no maintenance any more");
    my $asked = node_row()->{probes};
    eventually_ok(sub { node_row()->{probes} > $asked + 10 }, "$l: for long");
    like(node_row()->{reason}, qr/starting up/, "$l: the reason is known") or diag(explain(node_row()));
    is(scalar $t->events('failover.detected', $mark), 0, "$l: the primary is not given up");

    open my $pipe, '>', $held or die "$held: $!\n";
    close $pipe;
    waitpid $pid, 0;
    is($?, 0, "$l: it has started");
    $c->node('pg1')->_update_pid(1);
    eventually_ok(sub { (node_row()->{state} // '') eq 'ok' }, "$l: and serves");
    my ($rc, $out) = $t->psql('app', 'CREATE TABLE t (); DROP TABLE t; SELECT 1');
    is($out, '1', "$l: clients write");

    # Whoever is refused hears the server's words with its SQLSTATE.
    my $none = $t->wire('nowhere', fail_ok => 1);
    is($none->{error}{C}, '3D000', "$l: a database that does not exist") or diag(explain($none->{error}));
}

$t->stop;
done_testing();
