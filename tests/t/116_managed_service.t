# doc/managed.md, followed to the letter: from a writer and a reader endpoint to split reads, with no superuser.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use ManagedService;
use TestEnv qw(eventually_ok);
use JSON::PP qw(decode_json);
use Test::More;

my $service = ManagedService->new(replicas => 1);
my $t       = $service->tanist;
{
    local %ENV = (%ENV, %{ $service->env });
    my ($rc, $out, $err) = $t->cli('check', '--live');
    is($rc, 0, 'check --live passes') or diag($out, $err);
    unlike($out . $err, qr/lacks|pg_authid|grant/i, 'and asks for no right');
}
$t->start;
sub status { return decode_json(($t->cli('status', '--format', 'json'))[1]) }
eventually_ok(sub { 2 == grep { $_->{readable} } @{ status()->{nodes} } }, 'both endpoints serve');

my %tls = (sslmode => 'require');
is($t->safe_psql('app', "CREATE TABLE t AS SELECT 1 AS n;\nSHOW tanist.node", %tls), 'writer', 'a write goes to the writer');
eventually_ok(sub { ($t->psql('app', "SELECT n FROM t;\nSHOW tanist.node", %tls))[1] eq "1\nreader\@127.0.0.3" }, 'a read goes to the reader');
is($t->safe_psql('app', "UPDATE t SET n = 2;\nSELECT n FROM t", %tls), '2', 'a session reads its own write');
like(($t->psql('app', 'SELECT 1', %tls, password => 'wrong'))[2], qr/password authentication failed for user "app"/, 'a wrong password is refused');

my ($rc, $out) = $t->cli('status');
is($rc, 0, 'status is good') or diag($out);
is_deeply(status()->{failed_checks}, [], 'no check fails');
is(join(' ', map { $_->{event} } grep { $_->{level} =~ /warn|error/ && $_->{event} !~ /^(?:roles\.partly|client\.auth\.failed)$/ } $t->events(undef, 0)),
    '', 'the log has no other warning');
$t->stop;
done_testing();
