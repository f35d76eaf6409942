# The commands of README.md and doc/by-hand.md for a cluster that init has not made run here in the order of the page, on a primary with two
# replicas. The reader's addresses, ports and files are replaced by those of this test. 544_guide_commands types the pages of the guide.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Sshd;
use TanistCluster;
use TestEnv qw($top $binary poll_until);
use File::Basename qw(dirname);
use IPC::Run ();
use JSON::PP qw(decode_json);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 2, slots => 0, conf => 'wal_log_hints = on');
my $dir = PostgreSQL::Test::Utils::tempdir_short();
my ($port, $http) = map { PostgreSQL::Test::Cluster::get_free_port() } 1, 2;
my @nodes = $c->names;
$c->sql('pg1', q{ALTER ROLE postgres PASSWORD 'postgres-secret'; CREATE ROLE dba LOGIN PASSWORD 'dba-secret'; ALTER ROLE tanist PASSWORD 'choose-one'});
write_file("$dir/pgpass", join '', map { "*:*:*:$_\n" } qw(postgres:postgres-secret tanist:choose-one dba:dba-secret app:app-secret));
chmod 0600, "$dir/pgpass";
delete @ENV{ grep { /^PG(?:HOST|PORT|USER|DATABASE)$/ } keys %ENV };
local %ENV = (%ENV, PATH => dirname($binary) . ":$ENV{PATH}", PGPASSFILE => "$dir/pgpass", TANIST_CONF => "$dir/tanist.conf");

# The servers are no clusters of Debian, and belong to the user of tanist: without a file, node_command would neither find them nor use ssh.
my $sshd = Sshd->new("$dir/tanist/.ssh/id_ed25519");
note("node_command runs without ssh: $Sshd::missing") unless $sshd;
local $ENV{PATH} = $sshd ? $sshd->bin . ":$ENV{PATH}" : $ENV{PATH};
local $ENV{RUNTIME_DIRECTORY} = $dir;
mkdir "$dir/tanist";
write_file("$dir/node.conf", join '', $sshd ? qq{SSH="ssh postgres\@\$TANIST_HOST"\n} : (), map { "DATADIR_$_='" . $c->node($_)->data_dir . "'\n" } @nodes);

sub write_file { my ($file, $text) = @_; open my $f, '>', $file or die "$file: $!\n"; print $f $text; return close $f }

# The text of a page with this test's places in it.
sub here
{
    my ($text) = @_;
    $text =~ s/^ssh-keyscan [\d. ]+/'ssh-keyscan -t ed25519 -p ' . $sshd->port . ' 127.0.0.1 '/e if $sshd;
    for my $i (0 .. 2) {
        my ($host, $p) = ('10.0.0.1' . ($i + 1), $c->node($nodes[$i])->port);
        $text =~ s/^host = \Q$host\E$/host = 127.0.0.1\nport = $p/mg;
        $text =~ s/(?<=-h )\Q$host\E/127.0.0.1 -p $p/g;
        $text =~ s/host=\Q$host\E/host=127.0.0.1 port=$p/g;
        $text =~ s/\Q$host\E/127.0.0.1:$p/g;
    }
    $text =~ s/0\.0\.0\.0|10\.0\.0\.5/127.0.0.1/g;
    $text =~ s/\b6432\b/$port/g;
    $text =~ s/\b8432\b/$http/g;
    $text =~ s{/etc/tanist}{$dir}g;
    $text =~ s{/var/lib/tanist/\.ssh/known_hosts}{$sshd->known_hosts}ge if $sshd;
    $text =~ s{/var/lib/postgresql/\.ssh/authorized_keys}{$sshd->authorized_keys}ge if $sshd;
    $text =~ s{/var/lib/(tanist|postgresql)/\.ssh}{$dir/$1/.ssh}g;
    $text =~ s{<id_ed25519}{<$dir/tanist/.ssh/id_ed25519}g;
    $text =~ s{= '?/usr/share/tanist/hooks/node\b.*}{= '$top/contrib/hooks/node $dir/node.conf'}g;
    return $text;
}

sub run
{
    my ($line) = @_;
    my ($out, $err) = ('', '');
    my $timer = IPC::Run::timeout($TestEnv::timeout, exception => 'timed out');
    eval { IPC::Run::run([ 'bash', '-c', $line ], '<', \undef, '>', \$out, '2>', \$err, $timer); 1 }
        or do { die $@ unless $@ =~ /timed out/; return (-1, "$out$err$@") };
    return ($? >> 8, "$out$err");
}

# ---- The daemon ----

my $daemon;
my $repairs = 0;    # the page sets node_command
sub serve
{
    my ($line) = @_;
    finish();
    $line .= ' --set failover.demote=sql' unless $repairs;
    write_file("$dir/log", '');
    $daemon = IPC::Run::start([ 'sh', '-c', "exec setpriv --pdeathsig KILL $line" ], '<', \undef, '>&', "$dir/log");
    return poll_until(sub { slurp_file("$dir/log") =~ /daemon\.ready/ }) && quorum_as_configured() && (all_well() || diag(slurp_file("$dir/log")));
}
# Replicas reconnect when quorum mode begins. Waits until both are in the quorum, or until the quorum of an earlier page is gone.
sub quorum_as_configured
{
    my $conf   = slurp_file("$dir/tanist.conf");
    my $wanted = $conf =~ /^\[node pg3\]/m && $conf !~ /^(?:mode = (?:manual|follow)|synchronous = off)/m;
    return poll_until(sub {
        my $cluster = eval { decode_json((run('tanist status --format json'))[1])->{clusters}[0] } or return 0;
        return $cluster->{failover_safe} && $cluster->{quorum} =~ /pg\d.*pg\d/ if $wanted;
        my $primary = $cluster->{writer} or return 0;
        # Nodes have other names only in the first start, which has no file.
        return $primary !~ /^pg\d$/ || $c->sql($primary, 'SHOW synchronous_standby_names') eq '';
    });
}
# That the replicas are known, too.
sub all_well { return poll_until(sub { (run('tanist status'))[0] == 0 && (run('tanist topology --format tsv'))[1] =~ /(?:\breplica\b.*){2}/s }) }
# A reader is slower than replicas are in coming to a new timeline.
sub could_switch { my @to = @_; return poll_until(sub { (run("tanist switchover --dry-run @to"))[0] == 0 }) }
# The page may have had it taken over by another process.
sub finish
{
    return unless $daemon;
    # After a `die` the local PATH is gone, and the command is not found.
    $daemon->signal('INT') if (run('tanist stop --yes'))[0] == 127;
    $daemon->finish;
    undef $daemon;
    return;
}
END { my $status = $?; finish(); $_->_update_pid(-1) for $c ? $c->nodes : (); $sshd->hang_up($dir) if $sshd; $? = $status }

# Settings of the page, over those that this test needs.
sub configure
{
    my ($ini) = @_;
    write_file("$dir/tanist.conf", here($ini) . "\n[tanist]\nstate_dir = $dir\n");
    return;
}

# A whole file, or some lines of one section. Of these, only a change of [failover] comes into force.
sub settings
{
    my ($page, $block) = @_;
    return configure($block) if $block =~ /^\[node /m;
    my ($section, $lines) = here($block) =~ /\A(\[[^\]]+\]\n)(.*)/s;
    my $text = slurp_file("$dir/tanist.conf");
    my ($old) = $text =~ /^\Q$section\E(.*?)(?=^\[|\z)/ms;
    my $new = $old // '';
    $new =~ s/^$_\s*=.*\n//mg for $lines =~ /^(\w+)/mg;
    $text = defined $old ? $text =~ s/^\Q$section$old\E/$section$lines$new/mr : "$text$section$lines";
    write_file("$dir/part.conf", $text);
    my ($rc, $out) = run("tanist check -c $dir/part.conf");
    is($rc, 0, "$page: $section") or diag($out);
    write_file("$dir/tanist.conf", $text) if $section =~ /failover/;
    return;
}

sub runs { my ($rc, $out) = run(here($_[0]) =~ s/\bsudo -u \w+ //r); diag($out) if $rc; return $rc == 0 }

# What the reader does outside of tanist. tests/package runs the lines about sudoers and systemd.
my @elsewhere = (
    [ qr/^systemctl restart tanist$/, sub { serve('tanist serve') } ],
    [ qr{/\.ssh\b}, sub { !$sshd || runs($_[0]) } ],
);

# The end of by-hand.md: its cluster repairs itself.
sub crash_primary
{
    my ($name) = @_;
    ok(all_well() && could_switch('--to pg1'), 'the old primary of the switchover is a replica');
    $c->sql($name, 'CREATE TABLE written AS SELECT g FROM generate_series(1, 300000) g');
    $c->wait_catchup;
    $c->node($name)->_update_pid(1);
    $c->kill9($name);
    poll_until(sub { slurp_file("$dir/log") =~ /failover\.detected/ });
    ok(could_switch("--to $name") && all_well(), "$name is killed, and returns as a replica") or diag(slurp_file("$dir/log"));
    $_->_update_pid(1) for $c->nodes;
    cmp_ok($sshd->logins, '>', 0, 'by way of sshd') if $sshd;
    return;
}

# ---- The pages ----

sub command
{
    my ($page, $line) = @_;
    my $real = here($line);
    if ($line =~ /^tanist serve/) {
        # Without a file; but the other commands look for the daemon by one.
        configure("[listen main]\nport = 6432\n[node pg1]\nhost = 10.0.0.11\n") if $line =~ /postgresql:/;
        $real =~ s/^tanist serve/env -u TANIST_CONF tanist serve --set tanist.state_dir=$dir --set listen.main.port=$port/ if $line =~ /postgresql:/;
        ok(serve($real), "$page: $line");
        return '';
    }
    could_switch($line =~ /(--to \w+)/) if $line =~ /^tanist switchover/;
    $real .= ' --yes' if $line =~ /^tanist switchover/;
    $real =~ s/^curl /curl -fsS /;
    my ($rc, $out) = run($real);
    is($rc, 0, "$page: $line") or diag($out);
    $c->wait_catchup if $line =~ /CREATE ROLE/;
    quorum_as_configured() if $page =~ /by-hand/ && $line eq 'tanist reload';
    # The page's last status needs a replica that tanist has seen on the new timeline.
    could_switch('--to pg3') if $page =~ /by-hand/ && $line eq 'tanist switchover --to pg2';
    return $out;
}

for my $page (qw(README.md doc/by-hand.md)) {
    my $text = slurp_file("$top/$page");
    $repairs = $page =~ /by-hand/;
    if ($text =~ /CREATE ROLE tanist LOGIN SUPERUSER/) {
        finish();
        $c->sql('pg1', 'DROP ROLE tanist');
    }
    unlike($text, qr/^ {4}(?:tanist|psql|curl) /m, "$page: commands stand in ```sh blocks");
    my $ran = 0;
    my %says;
    while ($text =~ /^```(sh|ini)\n(.*?)^```$/gms) {
        my ($kind, $block) = ($1, $2);
        if ($kind eq 'ini') {
            settings($page, $block);
            next;
        }
        for my $line (grep { /\S/ && !/^#/ } split /\n/, $block) {
            $line =~ s/\s+# .*//;
            $line =~ s/^sudo -u postgres psql /psql -h 10.0.0.11 -U postgres /;
            $line =~ s/^sudo (?:-u \w+ )?//;
            if (my ($do) = grep { $line =~ $_->[0] } @elsewhere) {
                ok($do->[1]->($line), "$page: $line");
            } elsif ($line =~ /^(?:tanist|psql|curl|openssl)\b/ && $line !~ /^tanist init /) {
                $says{$line} = command($page, $line);
                $ran++;
            }
        }
    }
    cmp_ok($ran, '>', $page eq 'README.md' ? 0 : 4, "$page: has commands");
    like($says{'tanist status'}, qr/^prod +pg2 .* automatic +yes/m, 'at its end automatic failover is on') if $page =~ /by-hand/;
    crash_primary('pg2') if $repairs;
}
is((run('tanist stop'))[0], 0, 'tanist stop');
done_testing();
