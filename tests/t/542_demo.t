# The first minutes of a newcomer: make demo, its psql line, the dashboard in the browser, make demo-kill and make demo-stop, in a copy, so that a
# demo of the checkout is left alone. DEMO_KILLS is the number of kills in a row.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top $binary);
use HTTP::Tiny;
use IPC::Run ();
use JSON::PP;
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
system_or_bail('mkdir', '-p', "$dir/contrib");
system_or_bail('cp', '-rL', "$top/contrib/demo", "$top/contrib/hooks", "$dir/contrib/");

sub demo
{
    my ($command) = @_;
    my $out = '';
    my $timer = IPC::Run::timeout($TestEnv::timeout, exception => 'timed out');
    my $done = eval { IPC::Run::run([ "$dir/contrib/demo/demo", $command, $binary ], '<', \undef, '>&', \$out, $timer) };
    ok($done, "demo $command") or diag($out, $@ // '');
    return $out;
}

my $out = demo('start');
my ($line) = $out =~ /^\s+(psql '\S+')$/m;
is(`$line -XAtc "SELECT count(*) FROM orders"`, "1000\n", 'the psql line that it prints works');
my ($page, $token) = $out =~ m{^\s+(http://127\.0\.0\.1:\d+/)#token=(\w+)$}m;
my $http = HTTP::Tiny->new(timeout => 10, default_headers => { Authorization => "Bearer $token" });
my $r = $http->get($page, { headers => { Accept => 'text/html' } });
like($r->{content}, qr{<title>.*tanist}, 'the dashboard is at the address that it prints') or diag("$r->{status} $r->{content}");
sub cluster { return decode_json($http->get("${page}api/v1/clusters")->{content})->[0] }
sub writer { return cluster()->{writer} }
is(writer(), 'pg1', 'and knows the primary');
for my $round (1 .. $ENV{DEMO_KILLS} // 2) {
    my $old = writer();
    like(cluster()->{quorum}, qr/^any 1 of /, 'commits wait for a replica');
    $out = demo('kill');
    note $out;
    like($out, qr/^\s+commits lost\s+0$/m, 'no acknowledged commit is lost');
    like($out, qr/failover\.loss .* has every commit/, 'the log says so too');
    unlike($out, qr/^\s+client:/m, 'every client has counted its commits');
    like($out, qr/^demo\s+$old\s.*\breplica\b.*^$old is a replica now/ms, "make demo-kill kills $old, which returns as a replica");
    isnt(writer(), $old, 'another node leads');
    is(`$line -XAtc "SELECT count(*) >= 1000 FROM orders"`, "t\n", 'the same psql line');
}
is(scalar(() = demo('start') =~ /^demo\s+pg\d\s.*\breplica\b/mg), 2, 'make demo shows the running demo');
demo('stop');
ok(!-e "$dir/.demo", 'and nothing is left');
done_testing();
