# auto_reload: changed files take effect without a command. The monitoring role's password changes in its file and on the server at
# different moments, in either order.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Mounted;
use Tanist;
use TanistCluster;
use TlsWire;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir_short();
TlsWire::self_signed("$dir/$_") for qw(one two three);
sub pair { my ($name) = @_; return map { ("tls.$_" => slurp_file("$dir/$name.$_")) } qw(crt key) }

my $c = TanistCluster->new(replicas => 1);
my $secret = Mounted->new(password => 'tanist-secret');
my $tls = Mounted->new(pair('one'));
my $clock = Mounted->new(pair('one'));
my $rules = Mounted->new(hba => "local all all trust\ninclude more\n", more => "host all all all scram-sha-256\n");
my $conf = Mounted->new('a.conf' => "[routing]\nmax_lag = 2s\n");
my $t = Tanist->new(cluster => $c, settings => {
    tanist         => { auto_reload => 'on', group_readable_secrets => 'on', include_dir => $conf->dir },
    'cluster prod' => { monitor => "'user=tanist dbname=postgres sslrootcert=${\ $clock->path('tls.crt')}'", password_file => $secret->path('password') },
    'listen main'  => { tls => 'prefer', tls_cert_file => $tls->path('tls.crt'), tls_key_file => $tls->path('tls.key') },
    auth           => { auth_hba_file => $rules->path('hba') },
    failover       => { mode => 'follow' },
});
$t->start;
$t->safe_psql('app', 'CREATE TABLE t (i int)');
$t->wait_current;

# Returns the first such event after the change, which is code.
sub after { my ($change, $event) = @_; my $mark = $t->log_offset; $change->(); return $t->wait_for_event($event, $mark) }
sub max_lag { return (grep { $_->{key} =~ /^(?:routing[.])?max_lag$/ } $t->console('SHOW CONFIG'))[0]{value} }

# The timer that checks the files also warns of each new certificate that ends soon. A reload needs two of its ticks.
sub let_it_look
{
    after(sub { $clock->update(pair('one')) }, 'tls.expiring') for 1 .. 3;
    return;
}

sub set_password { my ($to) = @_; $c->sql('pg1', "ALTER ROLE tanist PASSWORD '$to'"); $c->wait_catchup; return }
sub sessions { my ($name) = @_; return split /\n/, $c->sql($name, q(SELECT pid FROM pg_stat_activity WHERE application_name LIKE 'tanist-peer %')) }

# A role that tanist has not seen logs in, writes and reads.
my $roles = 0;
sub serves
{
    my ($name) = @_;
    my $role = 'role' . ++$roles;
    $c->sql('pg1', "CREATE ROLE $role LOGIN PASSWORD '$role-secret' IN ROLE app");
    my (undef, $out, $err) = $t->psql('app', "INSERT INTO t VALUES ($roles); SELECT max(i) FROM t;", user => $role);
    return is("$out$err", $roles, $name);
}

sub logs_in_anew
{
    my ($name) = @_;
    my ($old) = sessions('pg1');
    $c->sql($_, q(SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'tanist')) for $c->names;
    eventually_ok(sub { grep { $_ != $old } sessions('pg1') }, $name);
    $t->wait_ready(at_start => 1);
    return;
}

subtest 'the configuration' => sub {
    ok(after(sub { $conf->update('a.conf' => "[routing]\nmax_lag = 3s\n") }, 'config.reloaded'), 'a swapped link is noticed');
    is(max_lag(), '3s', 'its value is in force');
    ok(after(sub { $conf->update('b.conf' => "[routing]\nmax_lag_bytes = 1MB\n") }, 'config.reloaded'), 'so is a new file of include_dir');
    ok(after(sub { $t->set(routing => slow_start => '1s')->write_conf }, 'config.reloaded'), 'and the main file, written in place');
    after(sub { $rules->update(more => "host all other all reject\nhost all all all scram-sha-256\n") }, 'config.reloaded');
    like(($t->psql('app', 'SELECT 1', user => 'other'))[2], qr/rejects/, 'a file that the rules include takes effect');
    my $mark = $t->log_offset;
    after(sub { $tls->update(pair('two')) }, 'tls.renewed');
    let_it_look();
    is(scalar $t->events('config.reloaded', $mark), 0, 'a certificate is renewed without a reload');
};

subtest 'a file with an error' => sub {
    my $mark = $t->log_offset;
    my $refusal = after(sub { $conf->update('a.conf' => "[routing]\nmax_lag = 4s\nmax_lagg = 1\n") }, 'config.refused');
    like($refusal->{line}, qr/a\.conf:3:1/, 'the log has its place');
    is(max_lag(), '3s', 'nothing changes');
    let_it_look();
    is(scalar(grep { $_->{line} =~ /stays in force/ } $t->events('config.refused', $mark)), 1, 'it is reported once');
    after(sub { $conf->update('a.conf' => "[routing]\nmax_lag = 4s\n") }, 'config.reloaded');
    is(max_lag(), '4s', 'the corrected file takes effect');
};

subtest 'a reload that failed for want of a certificate' => sub {
    $tls->update('tls.key' => slurp_file("$dir/three.key"));
    like(after(sub { $conf->update('a.conf' => "[routing]\nmax_lag = 5s\n") }, 'config.refused')->{line}, qr/tls\.(?:key|crt)/, 'is refused');
    after(sub { $tls->update(pair('three')) }, 'config.reloaded');
    is(max_lag(), '5s', 'and is repeated when that arrives');
};

subtest 'the server first' => sub {
    my ($mark, $log) = ($t->log_offset, -s $c->node('pg1')->logfile);
    my @before = sessions('pg1');
    set_password('second');
    $c->node('pg1')->wait_for_log(qr/(?:password authentication failed for user "tanist".*){2}/s, $log);
    serves('clients are served while the nodes refuse the old password');
    after(sub { $secret->update(password => "second\n") }, 'config.reloaded');
    is_deeply([ sessions('pg1') ], \@before, 'the reload ends no session');
    is(join(' ', map { $_->{event} } $t->events(qr/^(?:node\.down|epoch\.published|password\.previous)$/, $mark)), '', 'no node was given up');
    logs_in_anew('new sessions use the new password');
    serves('clients are served');
};

subtest 'the file first' => sub {
    my $mark = $t->log_offset;
    after(sub { $secret->update(password => 'a mistake') }, 'password.previous');
    after(sub { $secret->update(password => q(it's the: \third)) }, 'password.previous');
    logs_in_anew('new sessions use the last password that was accepted');
    serves('clients are served');
    is(scalar $t->events('password.previous', $mark), 2, 'each password gets one warning');
    set_password(q(it''s the: \third));
    logs_in_anew('then they use the new one');
    serves('clients are served');
    is(($t->cli('check', '--live'))[0], 0, 'check --live uses the file');
};

subtest 'an empty password file' => sub {
    like(after(sub { $secret->update(password => '') }, 'config.refused')->{line}, qr/password_file .* is empty/, 'is refused');
    logs_in_anew('the password stays');
    unlike($t->log_text(0), qr/tanist-secret|a mistake|third/, 'no password is in the log');
};

$t->stop;
done_testing();
