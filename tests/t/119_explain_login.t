# `tanist explain-login` says which line decides, and `tanist check --live` says what is wrong with the servers' rules.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Slapd;
use TestEnv qw(eventually_ok);
use JSON::PP qw(decode_json);
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
my $t = Tanist->new(cluster => $c);

# The lines of a node's pg_hba.conf from the third on.
sub load_rules
{
    my ($name, @lines) = @_;
    my $file = $c->node($name)->data_dir . '/pg_hba.conf';
    my $loaded = $c->sql($name, 'SELECT pg_conf_load_time()');
    unlink $file;
    append_to_file($file, join '', map { "$_\n" } 'local all all trust', 'host all,replication all 127.0.0.1/32 scram-sha-256', @lines);
    $c->node($name)->reload;
    return $c->poll_sql($name, "SELECT pg_conf_load_time() > '$loaded'");
}

# The exit code of check --live, and what it says about rules.
sub live
{
    my @sets = @_;
    my ($rc, undef, $err) = $t->cli('check', '--live', map { ('--set', $_) } @sets);
    return join "\n", $rc, grep { /hba|rules/ } split /\n/, $err;
}

subtest 'check --live by default, and without rules' => sub {
    my ($open, $off) = ('listen main.address=0.0.0.0', 'auth.auth_hba=off');
    my $only_local = qr/^0\nwarning: by pg_hba.conf of node pg1, tanist refuses all clients on other hosts: .*auth_hba = off/;
    is(live(), '0', 'lines for the loopback make no difference while tanist listens only there');
    like(live($open), $only_local, 'on all addresses they admit nobody else');
    like(live('listen main.proxy_protocol_from=127.0.0.2'), $only_local, 'nor behind a proxy');
    like(live($open, $off), qr/^0\nwarning: node pg1 has rules by address .* line 3, 4\): set auth_hba = server/, 'auth_hba = off ignores them');
    load_rules($_, 'host all all 192.0.2.0/24 md5', 'host all tanist 10.0.0.0/8 md5') for $c->names;
    like(live($open), qr{^0\nnote: .* only from 192.0.2.0/255.255.255.0$}, 'the networks of other clients are named');
    load_rules($_, 'host all all all scram-sha-256') for $c->names;
    is(live($open), '0', 'but not if everybody is admitted from everywhere');
    is(live($open, $off), '0', 'which needs no rules either');
    load_rules('pg1', 'host all app 127.0.0.9/32 reject', 'host all all 0.0.0.0/0 scram-sha-256');
    like(live(), qr/rules by address .* line 3\)/, 'a line for another address is named');
    is(live('auth.auth_hba_file=' . $c->node('pg2')->data_dir . '/pg_hba.conf'), '0', 'not if tanist has a file of its own');
    is(live('failover.mode=follow', 'cluster prod.monitor=user=app password=app-secret dbname=postgres'), '0', 'nor if the rules cannot be read');
};

my ($external, $options) = Slapd::server_has_ldap()
  ? (ldap   => 'ldapserver=127.0.0.1 ldapbasedn="dc=example" ldapbinddn="cn=a" ldapbindpasswd=hidden')
  : (radius => 'radiusservers=127.0.0.1 radiussecrets=hidden');
my @rules = ('host all app 127.0.0.9/32 reject', 'host all +other 127.0.0.0/24 md5', 'host all other db.example.com trust',
    "host all app 127.0.0.0/8 $external $options");

subtest 'check --live with auth_hba = server' => sub {
    my $server = 'auth.auth_hba=server';
    load_rules('pg1', @rules[ 0, 1 ]);
    like(live($server), qr/^0\nwarning: node pg2 has other rules than the primary[^\n]*$/, 'a replica with other rules');
    load_rules('pg2', '# The same rules on other lines.', @rules[ 0, 1 ]);
    is(live($server), '0', 'and with the same');
    like(live($server, 'failover.mode=follow', 'cluster prod.monitor=user=app password=app-secret dbname=postgres'),
        qr/^1\nerror: node pg1.*GRANT EXECUTE ON FUNCTION pg_hba_file_rules\(\).* TO app/, 'a missing right, with its GRANT');
    load_rules('pg1', 'host all all 127.0.0.9/99 trust');
    like(live($server), qr/^1\nerror: node pg1.*line 3 of pg_hba.conf .* is invalid/, 'an error in the file');
    load_rules('pg1', @rules, 'host all "all" 127.0.0.7/32 md5');
    my $said = live($server);
    like($said, qr/^warning: node pg1, \S*pg_hba.conf:5 refuses the logins that reach it: .*host name/m, 'a line that cannot be honoured');
    like($said, qr/^warning: node pg1, \S*pg_hba.conf:7 refuses .*quotes/m, 'a line that the view does not show as it is');
};

# The exit code, and the values of line, method and verdict. In list context also all that was printed.
sub explained
{
    my @options = @_;
    my ($rc, $out, $err) = $t->cli('explain-login', '--format', 'json', @options);
    my %value = map { $_->{item} => $_->{value} // '-' } @{ decode_json($out || '[]') };
    my $summary = join ' ', $rc, grep { defined } @value{qw(line method verdict)};
    return wantarray ? ($summary, "$out$err") : $summary;
}

sub explains
{
    my ($options, $summary, $words, $name) = @_;
    my @said = explained(split ' ', $options);
    return ok($said[0] eq $summary && $said[1] =~ $words, $name) || diag("@said");
}

explains('-U app', '3', qr/not running/, 'explain-login needs the daemon');
$t->set('listen main', tls => 'off')->start;
explains('-U app', '0 - scram-sha-256 authenticate', qr/\[auth\] method/, 'without rules, [auth] method applies');
explains('-U app --tls', '4 - scram-sha-256 refuse', qr/listener has no TLS/, 'the listener counts');
explains('', '1', qr/needs --user/, 'the user is required');
explains('-U app --address db.example.com', '1', qr/address is invalid/, 'the address is a number');
explains('-U app --listener absent', '1', qr/no such listener/, 'the listener must exist');

$t->set('auth', auth_hba => 'server')->reload;
eventually_ok(sub { explained(qw(-U app)) eq '0 2 scram-sha-256 authenticate' }, "a reload brings the primary's rules");
explains('-U app --address unix', '0 1 trust authenticate', qr/local +all +all +trust/, 'the Unix socket');
explains('-U app --address 127.0.0.9', '4 3 reject refuse', qr/rejects/, 'a line that rejects');
explains('-U other --address 127.0.0.9', '0 4 md5 authenticate', qr/needs the password/, 'a group');
explains('-U other --address 127.0.1.1', '4 5 trust refuse', qr/host name/, 'a line that cannot be honoured');
explains('-U app --address 127.0.1.1', "4 6 $external refuse", qr/\A(?!.*hidden).*without TLS/s, "$external needs TLS, and the line's password is not shown");
explains('-U app --address 127.0.1.1 --replication', '4 - - refuse', qr/no line matches/, 'replication has lines of its own');
like(($t->cli(qw(explain-login -U app)))[1], qr/^line +2 +host +all,replication /m, 'people get a table');

my $w = $t->wire('tanist', user => 'app');
is($w->query('EXPLAIN LOGIN (USER other)')->{error}{C}, '42501', 'stats_users do not see the rules');
$w = $t->wire('tanist', user => 'tanist');
is_deeply([ map { $_->[0] } @{ $w->extended('EXPLAIN LOGIN (USER other)')->{rows} } ], [qw(file line method verdict)], 'admin_users do');

$t->stop;
done_testing();
