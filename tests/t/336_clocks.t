# A read that uses the time, on a replica whose clock differs from the primary's.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Clocks;
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => Clocks::missing() if Clocks::missing();

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'SET ROLE app; CREATE TABLE tokens (id int, since timestamptz DEFAULT now()); CREATE VIEW valid AS SELECT * FROM tokens WHERE since <= now()', 'app');
# A read may wait for the clock however busy the machine is.
my $t = Tanist->new(cluster => $c, settings => { routing => { freshness_wait => '10s' } });
$t->start;
my ($w, $id) = ($t->wire, 0);

# Each of these returns the number of valid tokens with that id, and the node that has counted them.
sub counted { my ($sql) = @_; return $w->value($sql) . ' ' . $w->value('SHOW tanist.node') }
my %reads = (
    'now()'                 => sub { counted("SELECT count(*) FROM tokens WHERE id = $id AND since <= now()") },
    'statement_timestamp()' => sub { counted("SELECT count(*) FROM tokens WHERE id = $id AND since <= statement_timestamp()") },
    'a view'                => sub { counted("SELECT count(*) FROM valid WHERE id = $id") },
    'a parameter'           => sub {
        $w->extended("SELECT count(*) FROM tokens WHERE id = $id AND since <= \$1", 'now')->{rows}[0][0] . ' ' . $w->value('SHOW tanist.node');
    },
    'a later statement of a report' => sub {
        $w->value($_) for 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', 'SELECT count(*) FROM tokens';
        my $answer = counted("SELECT count(*) FROM valid WHERE id = $id");
        $w->value('COMMIT');
        return $answer;
    });

sub set_clock
{
    my ($seconds) = @_;
    Clocks::set_offsets($c, pg2 => $seconds);
    Clocks::wait_readable($t);
    $t->wait_ready;
    $t->wait_current;
    return;
}

sub new_tokens_ok
{
    my ($node, $name) = @_;
    for my $read (sort keys %reads) {
        my @answers = map { $w->value('INSERT INTO tokens VALUES (' . ++$id . ')'); $reads{$read}->() } 1 .. 3;
        is("@answers", "1 $node 1 $node 1 $node", "$name: $read finds a new token, on $node");
    }
    return;
}

sub clock_note { return (grep { $_->{node} eq 'pg2' } $t->console('SHOW NODES'))[0]{clock} }

$t->wait_current;
new_tokens_ok('pg2', 'equal clocks');

set_clock(-0.05);
new_tokens_ok('pg2', '50 ms behind');
is(clock_note(), undef, 'which is not far off');

for ([ -60, 'behind' ], [ 60, 'ahead of' ]) {
    my ($seconds, $direction) = @$_;
    set_clock($seconds);
    like(($t->cli('status'))[1], qr/clock: \d{5} ms $direction the primary's/, "status names a clock that is a minute $direction the primary's");
    new_tokens_ok('pg1', "a minute $direction it");
    is(counted('SELECT 1 FROM tokens LIMIT 1'), '1 pg2', 'other reads use the replica');
}
ok((grep { $_->{reason} eq 'clock' && $_->{count} } $t->console('SHOW ROUTES')), 'SHOW ROUTES gives the reason');
like(($t->cli('explain', '--database', 'app', 'TABLE valid'))[1], qr/node pg2\s+clock/, 'and so does explain');

$t->stop;
done_testing();
