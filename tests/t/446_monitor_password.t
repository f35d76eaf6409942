# The runbook's recipe "Change tanist's password" runs as it stands there. Replicas that stream with a copy of that password get
# the new one, also one that was down meanwhile, so commits go on after the next failover.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeRepair;
use Tanist;
use TanistCluster;
use TestEnv qw($top $binary eventually_ok);
use File::Basename qw(dirname);
use IPC::Run ();
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my ($recipe) = slurp_file("$top/doc/runbook.md") =~ /^#+ Change tanist's password\n(.*?)(?=^#+ |\z)/ms or die "runbook.md: no recipe\n";
my ($change, $check) = $recipe =~ /^```sh\n(.*?)^```$/gms;

my $c = TanistCluster->new(replicas => 2, slots => 0);
my $r = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { node_command => $r->command, synchronous => 'quorum' } });
my $passfile = $t->dir . '/monitor.pgpass';

# Without a login of their own, node_command lets the replicas stream as tanist's monitor.
for my $name (qw(pg2 pg3)) {
    $c->sql($name, 'ALTER SYSTEM RESET primary_conninfo');
    $c->stop($name);
    my %call = (ACTION => 'start', ROLE => 'replica', NODE => $name, HOST => '127.0.0.1', PORT => $c->node($name)->port,
        NEW_HOST => '127.0.0.1', NEW_PORT => $c->node('pg1')->port, MONITOR => "user=tanist passfile=$passfile");
    local @ENV{ map { "TANIST_$_" } keys %call } = values %call;
    my $out;
    IPC::Run::run([ "$top/contrib/hooks/node", "$r->{dir}/node.conf" ], '<', \undef, '>&', \$out) or die "start of $name: $out\n";
}
$r->find_servers;
$c->wait_streaming(2);
$t->start;
$r->all_follow($t, 'pg1');

sub copy_on { my ($name) = @_; return slurp_file($c->node($name)->data_dir . '.tanist/pgpass') }

# Returns the exit status and the output of a block of the recipe, with this test's places in it.
sub run_block
{
    my ($block) = @_;
    my ($primary, $out) = ($c->node('pg1'));
    $block =~ s/\bpsql\b/'psql -U postgres -h ' . $primary->host . ' -p ' . $primary->port/ge;
    $block =~ s{/etc/tanist/pgpass}{$passfile}g;
    $block =~ s/\bsudo (?:-u \w+ )?//g;
    local @ENV{qw(PATH TANIST_CONF PGDATABASE)} = (dirname($binary) . ":$ENV{PATH}", $t->conf_file, 'postgres');
    IPC::Run::run([ 'bash', '-ec', $block ], '<', \undef, '>&', \$out);
    return ($? >> 8, $out);
}

subtest 'check --live tries the copy itself' => sub {
    like(copy_on($_), qr/:tanist-secret$/, "$_ streams with a copy") for qw(pg2 pg3);
    $t->wait_for_event('password.checked', 0, node => $_) for qw(pg2 pg3);
    is((run_block($check))[0], 0, 'all is right');
    $t->stop;
    open my $copy, '>', $c->node('pg2')->data_dir . '.tanist/pgpass' or die "pgpass: $!\n";
    print $copy "*:*:*:*:older\n";
    close $copy;
    my ($rc, $out) = run_block($check);
    isnt($rc, 0, 'an old copy is an error, although the replica still streams');
    like($out, qr/error: node_command on pg2: .*primary_conninfo cannot log in/, 'the node is named');
    $t->start;
    eventually_ok(sub { copy_on('pg2') =~ /:tanist-secret$/ }, 'tanist renews it after its start');
};

subtest 'the recipe' => sub {
    $t->wait_ready(writer => 'pg1');
    is(($t->cli('drain', 'pg3'))[0], 0, 'pg3 is drained');
    $c->stop('pg3');
    my ($rc, $out) = run_block($change);
    is($rc, 0, 'its commands run') or diag($out);
    eventually_ok(sub { copy_on('pg2') =~ /:choose-another$/ }, 'the replica gets the new password');
    $c->start('pg3');
    eventually_ok(sub { copy_on('pg3') =~ /:choose-another$/ }, 'so does one that was down, and refuses that password itself');
    is(($t->cli('undrain', 'pg3'))[0], 0, 'pg3 is undrained');
    $r->all_follow($t, 'pg1');
    ($rc, $out) = run_block($check);
    is($rc, 0, 'its check passes') or diag($out);
    unlike($t->log_text(0), qr/choose-another/, "the password is not in tanist's log");
};

subtest 'the next failover' => sub {
    $t->safe_psql('app', 'CREATE TABLE t (i int)');
    $r->hold($_) for qw(start rewind);
    my $mark = $t->log_offset;
    $c->kill9('pg1');
    ok($t->wait_for_event('failover.done', $mark), 'a replica takes over');
    is($t->safe_psql('app', 'INSERT INTO t VALUES (1) RETURNING i'), 1, 'commits go on');
    is(scalar $t->events('repair.started', $mark, node => $_), 0, "$_ needed no repair") for qw(pg2 pg3);
};

$t->stop;
done_testing();
