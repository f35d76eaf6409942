# Each write and each program of the scripts that change data fails once. The step must then fail and say so, and must not damage a file.
#
# A story is a list of steps on a stub host. Each step runs once to list its calls, and then again for each of them, from the same files.
# A call to which an earlier step has come through the same functions is not repeated. Arguments choose stories by their names.
use strict;
use warnings;
use TestEnv qw($top);
use StubHost;
use List::Util qw(any first uniq);
use PostgreSQL::Test::Utils;
use Test::More;

my $host = StubHost->new;
my (%tried, @tolerated);
my %covered = (upgrade => 1, host => 1);
for (grep { !/^(?:#|$)/ } split /\n/, slurp_file("$top/tests/tolerated-failures")) {
    my ($function, $what, $files, $reason) = split ' ', $_, 4;
    die "tests/tolerated-failures: $_\n" if $files !~ /^(?:same|other)$/ || !$reason;
    push @tolerated, { function => $function, what => $what, same => $files eq 'same' };
}

# Each start of a replica removes the overrides of a recovery target, and makes those that are still needed.
my $DERIVED = qr/^(?:a pid$|-> |recovery_target\w* = '(?:latest)?'$)/;
# The files that a story's steps remove on purpose before they make them anew.
my $rebuilt;

sub lines_of { my ($files) = @_; return { map { $_ => 1 } map { split /\n/ } values %$files } }

sub differences
{
    my ($these, $those) = @_;
    my %names = (%$these, %$those);
    return grep { ($these->{$_} // 'none') ne ($those->{$_} // 'none') } sort keys %names;
}

# A line that the clean step keeps must survive somewhere. A file that it fills must not be left empty, unless a rewind has saved it.
sub damage
{
    my ($before, $clean, $now) = @_;
    $before = { %$before{ grep { !/$rebuilt/ } keys %$before } };
    my ($old, $kept, $left) = map { lines_of($_) } $before, $clean, $now;
    my @emptied = grep { $now->{$_} !~ /\S/ && ($before->{$_} // '') =~ /\S/ && ($clean->{$_} // '') =~ /\S/ } sort keys %$now;
    @emptied = () if any { m{\.tanist/rewinding$} } keys %$now;
    return (map { "empties $_" } @emptied), map { "loses the line '$_'" } grep { $kept->{$_} && !$left->{$_} && !/$DERIVED/ } sort keys %$old;
}

# Returns what is wrong with the run in which that call has failed.
sub complaints
{
    my ($call, $r, $before, $clean) = @_;
    return 'is not reached' if !$r->{reached};
    my $now = $host->files;
    # Only bash can report what fails before a script has read its library, and rejoin has none.
    my $reported = $r->{error} || $r->{problem} || $call->{functions} =~ /^(?:run main)?$/ && $r->{text};
    return ($reported ? () : 'is not reported', damage($before, $clean, $now)) if $r->{status} || $r->{problem};
    my $entry = first { $_->{what} eq $call->{what} && " $call->{functions} " =~ / \Q$_->{function}\E / } @tolerated;
    my @changed = differences($clean, $now);
    return 'is ignored' . (@changed ? ", and changes @changed[0 .. ($#changed > 2 ? 2 : $#changed)]" : '') if !$entry;
    $entry->{used}++;
    return $entry->{same} ? map { "changes $_" } @changed : damage($before, $clean, $now);
}

sub step
{
    my ($name, @step) = @_;
    $covered{ $name =~ s/.* //r } = 1;
    $host->save('before');
    my $before = $host->files;
    my $r      = $host->run_traced(undef, @step);
    is($r->{status} . ($r->{problem} // ''), 0, "$name works") or BAIL_OUT($r->{text});
    my $clean = $host->files;
    $host->save('after');
    my @calls = grep { !$tried{"$_->{count} $_->{line}"}++ } @{ $r->{calls} };
    my @wrong;
    for my $call (@calls) {
        $host->restore('before');
        push @wrong, map { "$call->{what} in $call->{functions} [" . substr($call->{command}, 0, 60) . "] $_" }
            complaints($call, $host->run_traced($call, @step), $before, $clean);
    }
    ok(!@wrong, sprintf '%s: %d of its %d calls fail in turn', $name, scalar @calls, scalar @{ $r->{calls} }) or diag(join "\n", @wrong);
    return $host->restore('after');
}

sub story
{
    my ($name, $cluster, $steps) = @_;
    return if @ARGV && !any { $name =~ /$_/ } @ARGV;
    # The time limit of a file applies to each story.
    alarm $TestEnv::test_max;
    $host->clear;
    $rebuilt = qr{^/etc/postgresql/18/|/18/main/postgresql\.auto\.conf$};
    $host->add_cluster($cluster) if $cluster;
    return subtest $name => $steps;
}

# Lets the first call of that program in that function fail, so that the next step finds unfinished work.
sub interrupt
{
    my ($what, $function, @step) = @_;
    $host->save('before');
    my $call = first { $_->{what} eq $what && $_->{functions} =~ /^$function / } @{ $host->run_traced(undef, @step)->{calls} };
    $host->restore('before');
    return is($host->run_traced($call, @step)->{status}, 1, "$function is interrupted");
}

sub node    { my ($action, @variables) = @_; return step("node $action",  'node',  ACTION => $action, @variables) }
sub setup   { my ($action, @variables) = @_; return step("setup $action", 'setup', ACTION => $action, @variables) }
sub upgrade { my ($step,   @facts)     = @_; return step("upgrade $step", StubHost::upgrade_step($step, @facts)) }

sub add_archive
{
    return $host->add('CONF/postgresql.conf' => "archive_mode = on\narchive_command = 'true'\n", 'DATA/pg_wal/archive_status/000000010000000000000002.ready' => '');
}

# The WAL and a tablespace get disks of their own.
sub add_disks
{
    $host->add('space/PG_15_1/5/16501' => "rows of the tablespace\n");
    rename $host->path('DATA/pg_wal'), $host->path('wal') or die "wal: $!\n";
    symlink $host->path('wal'),   $host->path('DATA/pg_wal');
    symlink $host->path('space'), $host->path('DATA/pg_tblspc/16500');
    return;
}

# ---- node and rejoin ----

story 'node: a switchover', 'primary', sub {
    add_archive();
    $host->add('DATA/postgresql.auto.conf' => "recovery_target_time = 'noon'\n", 'CONF/postgresql.conf' => "recovery_target_name = 'x'\n");
    node('stop');
    node('start', ROLE => 'primary', TIMELINE => 1);
    node('stop');
    $host->add('CONF/postgresql.conf' => "promote_trigger_file = 'server.key'\nrecovery_target_timeline = '1'\n");
    node('start', ROLE => 'replica', TIMELINE => 2);
    $host->add('DATA/postgresql.auto.conf' => "primary_slot_name = 'tanist_pg3'\n");
    node('restart');
    node('password', MONITOR => 'user=tanist password=new');
};

story 'node: a rewind', 'primary', sub {
    add_archive();
    $host->add(diverged => '');
    node('rewind');
};

story 'node: a rewind within the data directory', 'crashed', sub {
    add_disks();
    $host->add(diverged => '', 'DATA/lost+found/file' => "found\n");
    node('rewind');
};

story 'node: an interrupted rewind', 'crashed', sub {
    $host->add(diverged => '', 'DATA/lost+found/file' => "found\n");
    interrupt('chmod', 'settle_rewind', 'node', ACTION => 'rewind');
    unlink $host->path('diverged');
    node('rewind');
};

story 'node: an interrupted copy', 'crashed', sub {
    interrupt('sync', 'swap', 'node', ACTION => 'clone');
    node('clone');
};

# The second time, the replica follows the primary already.
story 'node: a replica that has not diverged, over ssh', 'replica', sub { node('rewind', HOST => 'pg1') for 1, 2 };

story 'node: a copy beside the data', 'crashed', sub {
    add_disks();
    node('clone', COPY => 'beside');
    node('discard');
};

story 'node: a copy in place', 'replica', sub {
    $rebuilt = qr{/15/main/(?:global|base|pg_wal)/};
    node('stop',  COPY => 'in-place');
    node('clone', COPY => 'in-place');
};

story 'node: a new host', undef, sub { node('clone', COPY => 'beside') };

story 'node: rejoin', 'stopped', sub {
    $host->add('etc/tanist/rejoin.conf' => sprintf "DATADIR_pg1=%s\nCONFIG_pg1=%s\nSOURCE=user=postgres\n", map { $host->path($_) } qw(DATA CONF/postgresql.conf));
    step('rejoin', 'rejoin');
};

# ---- setup ----

my @HBA = (HBA => "0\thost\tall\ttanist\t10.0.0.12/32\tmd5\t");
my @PLACE = (ADDRESS => '10.0.0.11', ADDRESSES => '10.0.0.11 10.0.0.12', NODE_HOST => 'pg1');

story 'setup: the server', 'primary', sub {
    $host->add('CONF/postgresql.conf' => "ssl = on\nssl_cert_file = 'server.crt'\nssl_key_file = 'server.key'\n",
        'DATA/server.crt' => "-----BEGIN CERTIFICATE-----\nof the server\n-----END CERTIFICATE-----\n",
        'home/postgres/.ssh/authorized_keys' => "ssh-ed25519 OTHER operator\n",
        'DATA/postgresql.auto.conf' => "synchronous_standby_names = 'ANY 1 (tanist_pg2)'\n");
    setup('sql', TEXT => 'ALTER SYSTEM SET wal_log_hints = on');
    setup('hba', @HBA);
    setup($_, @PLACE) for qw(restart borrow key access);
    setup($_, @PLACE) for qw(reset slots);
    setup('unhba', TEXT => 'host all tanist 10.0.0.12/32 md5');
    setup('revoke', @PLACE, ADDRESSES => '');
};

story 'setup: a replica leaves, over ssh', 'replica', sub {
    $host->add('DATA/postgresql.auto.conf' => "primary_slot_name = 'tanist_pg1'\n");
    setup('halt', HOST => 'pg2');
};

story 'setup: the links of a replica', 'replica', sub {
    my ($authority, $included) = map { $host->path("etc/tanist/$_") } qw(company.crt more.conf);
    $host->add('etc/tanist/company.crt' => "-----BEGIN CERTIFICATE-----\nof the company\n-----END CERTIFICATE-----\n", 'etc/tanist/more.conf' => "[routing]\n",
        'DATA/postgresql.auto.conf' => "primary_conninfo = 'host=pg2 user=tanist'\n");
    setup($_, @PLACE, HOST => '', NAMED_CA => $authority) for qw(key nodes_found);
    setup($_, @PLACE) for qw(nodes_share issue restrict);
    setup('stream', TEXT => 'pg2 5432');
    setup('files', FILES => "shared $included", TEXT => $included);
    setup('halt');
    setup('revoke', @PLACE, ADDRESSES => '');
};

story 'setup: a new host', undef, sub { setup('vacate', MAJOR => 15, @HBA) };

story 'setup: a member', undef, sub {
    $host->add('etc/tanist/pgpass' => "*:*:*:tanist:secret\n*:*:*:operator:other\n", 'var/lib/tanist/main.journal' => "the journal\n");
    setup($_, @PLACE, HOST => '') for qw(certificate key found start);
    setup($_, @PLACE) for qw(etcd trust);
    $host->add('etc/tanist/etcd-ca.crt' => "-----BEGIN CERTIFICATE-----\nanother authority\n-----END CERTIFICATE-----\n");
    setup('authority');
    setup('member', TEXT => "[coordination]\nname = pg1");
    setup($_, TEXT => "[coordination]\nname = pg1\nttl = 20s") for qw(try conf);
    setup('forget', TEXT => 'pg2');
    setup('erase');
    setup('purge', STATE_DIR => $host->path('var/lib/tanist'), NAME => 'main');
};

story 'setup: a virtual address', undef, sub {
    my @member = (@PLACE, LISTEN_PORT => 6432, VIRTUAL => '10.0.0.100', RUNS_TANIST => 'yes');
    setup('address', @member, PEERS => '10.0.0.11 10.0.0.12');
    setup('address', @member, PEERS => '10.0.0.11 10.0.0.12 10.0.0.13');
    like($host->files->{'/etc/keepalived/keepalived.conf'}, qr/10\.0\.0\.13 min_ttl/, 'keepalived knows the new member');
    setup('address', @member, RUNS_TANIST => '');
    is($host->files->{'/etc/keepalived/keepalived.conf'}, undef, 'a host without a member loses the file');
};

story 'setup: a renewal', 'replica', sub {
    my $facts = "run 1\nrole tanist\nrole server\nserver pg1\nformer ssh-ed25519 AAAA tanist\npassword new\npresent secret";
    $host->add('etc/tanist/pgpass' => "*:*:*:tanist:secret\n*:*:*:operator:other\n", 'DATA.tanist/pgpass' => "*:*:*:*:secret\n",
        'home/postgres/.ssh/authorized_keys' => "ssh-ed25519 OTHER operator\n");
    $host->run('setup', ACTION => $_, @PLACE, HOST => '') for qw(certificate key found nodes_found);
    $host->run('setup', ACTION => $_, @PLACE) for qw(etcd issue restrict);
    setup('renew', @PLACE, TEXT => "step $_\n$facts") for qw(begin make_folder make_etcd make_nodes make_ssh make_certificate accept_ssh accept_nodes
        accept_etcd use_ssh use_nodes_key use_nodes use_etcd use_tokens use_certificate store_password copy_password refuse_ssh refuse_nodes
        refuse_etcd drop_password end);
    my $files = $host->files;
    like($files->{'/home/postgres/.ssh/authorized_keys'}, qr/\Assh-ed25519 OTHER operator\nrestrict,from=.* BBBB tanist\n\z/, 'the new ssh key has the limits of the old one');
    is($files->{'/etc/tanist/pgpass'}, "*:*:*:tanist:new\n*:*:*:operator:other\n", 'the password is replaced');
    $host->run('setup', ACTION => 'renew', TEXT => "step begin\nrun 2");
    like($host->run('setup', ACTION => 'renew', TEXT => "step drop_password\n$facts")->{error}, qr/another renewal has begun/, 'an overtaken run stops');
};

# ---- The major upgrade ----

my @SETTINGS = ('set work_mem=6MB', 'set restore_command=false');

story 'upgrade: the primary', 'primary', sub {
    $host->add('home/tanist/.ssh/id_ed25519' => "a key of ssh\n", 'DATA.tanist/pgpass' => "*:*:*:*:secret\n", 'space/PG_15_1/5/16501' => "rows of the tablespace\n");
    $host->add('usr/lib/postgresql/18/lib/plpgsql.so' => '');
    symlink $host->path('space'), $host->path('DATA/pg_tblspc/16500');
    upgrade('rehearse', 'replica pg2', 'library plpgsql', @SETTINGS);
    upgrade($_) for qw(begin convert);
    $host->add('space/PG_18_1/5/16501' => "rows of the tablespace\n");
    upgrade('link', 'replica pg2');
    $host->save('converted');
    upgrade('back', 'held yes');
    upgrade('forget');
    $host->restore('converted');
    upgrade($_) for qw(start_primary analyze clean);
};

story 'upgrade: a linked replica', 'replica', sub {
    upgrade('rehearse', 'linked yes', @SETTINGS);
    upgrade($_) for qw(begin stop);
    $host->receive_new_cluster;
    upgrade('start_replica');
};

story 'upgrade: a replica that gets a copy', 'replica', sub {
    add_disks();
    upgrade($_) for qw(rehearse empty);
};

note "tolerated $_->{used} times: $_->{function} $_->{what}" for grep { $_->{used} } @tolerated;
if (!@ARGV) {
    my @actions = map { slurp_file($_) =~ /^(?:action|upgrade)_(\w+)\(\)/mg } glob "$top/contrib/hooks/{setup,*.d/*}";
    is(join(' ', uniq sort grep { !$covered{$_} } @actions), 'check inspect lines look needs status tls verify', 'only what changes nothing has no story');
    is(join(', ', map { "$_->{function} $_->{what}" } grep { !$_->{used} } @tolerated), '', 'each tolerated failure has occurred');
}
done_testing();
