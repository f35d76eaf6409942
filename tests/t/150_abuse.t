# One client that logs in and behaves as no driver does: it harms nobody else, and no byte of a value becomes a statement.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use IO::Select;
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 1, log_statement => 'all');
$c->sql('pg1', 'CREATE TABLE w (a text); GRANT ALL ON w TO app', 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, routing => { max_lag => 'off' }, failover => { mode => 'manual' } });
$t->start;
my $other = $t->wire;
ok($t->wait_for_event('catalog.loaded'), 'the catalog is loaded');
sub lives { my ($what) = @_; is($other->value('SELECT 1'), '1', "$what: another session goes on") }

# ---- Names of portals ----

my $w = $t->wire;
for my $n (63, 64, 1000, 40_000) {
    my $portal = 'p' x $n;
    $w->send_raw(Wire::parse('x', 'SELECT $1::text') . Wire::bind($portal, 'x', 'value') . ($n < 30_000 ? Wire::execute($portal) : '')
            . Wire::close_message('S', 'x') . Wire::sync());
    my $r = $w->result;
    is($r->{error}, undef, "a portal with a name of $n bytes") or diag(explain($r));
    is($r->{rows}[0][0], 'value', 'gives its row') if $n < 30_000;
}
lives('portals');

# ---- The rest of a message that is skipped ----

my $evil = Wire::message('Q', Wire::cstr("ROLLBACK; SELECT 'was a value'"));
my $value = 'v' x 100_000 . $evil;
$w = $t->wire;
is($w->query('BEGIN READ ONLY')->{error}, undef, 'a transaction on a replica');
my $bind = Wire::bind('', 'ins', $value);
my $cut = length($bind) - length($evil) - 2;
$w->send_raw(Wire::parse('', 'SELECT 1 / 0') . Wire::bind('', '') . Wire::execute('') . Wire::flush());
is((map { Wire::fields($_->[1])->{C} } grep { $_->[0] eq 'E' } $w->read_until('E'))[0], '22012', 'fails');
$w->send_raw(Wire::parse('ins', 'INSERT INTO w VALUES ($1)') . substr $bind, 0, $cut);
lives('half of a Bind');    # and has been read by then: one worker
$w->send_raw(substr($bind, $cut) . Wire::execute('') . Wire::sync());
is($w->result->{status}, 'E', 'what follows is skipped up to Sync');
is($w->query('ROLLBACK')->{tags}[0], 'ROLLBACK', 'and the transaction ends');
for my $n ($c->names) {
    unlike(slurp_file($c->node($n)->logfile), qr/(?:statement|execute [^:]*): ROLLBACK; SELECT 'was a value'/, "$n was not given a value as a statement");
}

# ---- Texts that nobody has prepared ----

$w = $t->wire;
$w->send_raw(Wire::parse('dup', 'SELECT 1') . Wire::sync());
is($w->result->{error}, undef, 'a name');
for my $i (1 .. 18) {    # more than the worker keeps of texts that nobody uses
    $w->send_raw(Wire::parse("big$i", "SELECT $i /*" . 'x' x 1_000_000 . '*/') . Wire::sync());
    $w->result;
}
my @codes;
for my $k (1 .. 4) {
    $w->send_raw(join('', map { Wire::parse("s${k}_$_", 'SELECT ' . (1000 * $k + $_)) } 1 .. 8)
            . Wire::parse('dup', "SELECT 'nine $k'" . ' ' x 32_800) . Wire::parse("t$k", "SELECT 77$k")
            . Wire::parse("u$k", "SELECT 88$k" . ' ' x 30_000) . Wire::sync());
    push @codes, ($w->result->{error} // {})->{C};
}
is("@codes", '42P05 42P05 42P05 42P05', 'a long text under a name that is taken is refused for that');
$w->close;

# ---- Who does not read ----

# Writes until the other side takes no more, or so many bytes; returns how many it took.
sub stuff
{
    my ($w, $piece, $max) = @_;
    my $sent = 0;
    $piece x= 1 + int(100_000 / length $piece);
    while ($sent < $max && IO::Select->new($w->{socket})->can_write(1)) {
        my $at = $sent % length $piece;
        $sent += syswrite($w->{socket}, $piece, length($piece) - $at, $at) // 0;
    }
    return $sent;
}

$w = $t->wire;
my $sent = stuff($w, Wire::sync(), 60_000_000);
cmp_ok($sent, '<', 60_000_000, 'answers that nobody reads are not made up for ever');
lives('many Syncs');
my $whole = int($sent / 5);
$w->send_raw(substr Wire::sync(), $sent % 5) if $sent % 5;
$whole++ if $sent % 5;
my $answer = Wire::message('Z', 'I');
ok($w->fill($whole * length $answer) && $w->take($whole * length $answer) eq $answer x $whole, 'each has its answer once they are read');
$w->close;

$w = $t->wire;
$w->send_raw(Wire::parse('', 'SELECT pg_sleep(5)') . Wire::bind('', '') . Wire::execute('')
        . Wire::parse('', 'DEALLOCATE ALL') . Wire::bind('', '') . Wire::execute('') . Wire::flush());
$sent = stuff($w, Wire::parse('', 'SELECT 1'), 60_000_000);
cmp_ok($sent, '<', 60_000_000, 'nor is any number of requests taken that have to wait');
$w->close;

$w = Wire->open($t->host, $t->port);
is(join('', map { $w->send_raw(Wire::request(80877104)); $w->fill(1) ? $w->take(1) : '-' } 1, 2), 'NN', 'encryption is refused twice');
$w->send_raw(Wire::request(80877104));
ok($w->closed_in(10), 'and not a third time');
lives('the end');

$t->stop;
done_testing();
