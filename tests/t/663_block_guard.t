# tanist fails a transaction rather than send one of its statements outside of its block. tanist-test plants the bug that needs this.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw($build sanitizer_reports);
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t AS SELECT 1 AS a; GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(cluster => $c, program => "$build/tanist-test", env => { TANIST_FAULT => 'no-begin' });
$t->start;

sub outcome { my ($r) = @_; return ($r->{error} ? $r->{error}{C} : $r->{tags}[0]) . " $r->{status}" }

for my $form (qw(query extended)) {
    my $w = $t->wire;
    is(outcome($w->$form('BEGIN')), 'BEGIN T', "$form: tanist answers the BEGIN, and then loses it");
    is(outcome($w->$form('DELETE FROM t')), '40001 E', 'the first statement fails the transaction');
    is(outcome($w->$form('DELETE FROM t')), '25P02 E', 'which stays failed');
    is(outcome($w->$form('COMMIT')), 'ROLLBACK I', 'until the client ends it');
    is($w->value('SELECT count(*) FROM t'), 1, 'nothing was deleted, and the session goes on');
    $w->terminate;
}

is($t->stop(check => 0), 0, 'the daemon ends well');
my @reports = sanitizer_reports($t->log_text(0));
is_deeply([ map { /event=client\.inconsistent .* is not in its transaction/ ? 'guard' : $_ } @reports ], [qw(guard guard)], 'it has logged each case as a bug');
# Such a log fails any other test at its end.
unlink $t->log_file;
done_testing();
