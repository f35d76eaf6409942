# Types each command of doc/failover.md, operations.md, repair.md and runbook.md as it stands there, on the cluster of doc/first-cluster.md.
# 544_first_cluster types that page and the hunt for a lock. 546_life_of_a_cluster and 546_keys_renewal type the rest of the guide.
# An argument is a pattern that chooses headings.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Machines qw(@hosts address as_root commands could_switch make_primary read_file sql succeeds type wait_until wait_well);
use POSIX qw(strftime);
use Test::More;

my @tanists = ('pg1');
my $major = as_root('pg1', 'ls /usr/lib/postgresql');
my ($init, $members) = read_file('doc/first-cluster.md') =~ /^(sudo tanist init .*)/mg;

# Returns the sections of a page that have commands or settings, each with its heading and text.
sub sections_of
{
    my ($page) = @_;
    my @parts = split /^(?=#+ [A-Z])/m, read_file("doc/$page.md");
    unlike(join('', @parts), qr/^ {4}(?:sudo|tanist|psql|curl) /m, "$page.md: commands stand in ```sh blocks");
    return map { +{ page => $page, heading => /\A#+ (.*)/, text => $_ } } grep { /^```(?:sh|ini)$/m } @parts;
}

sub through
{
    my ($host, $text) = @_;
    return as_root($host, "PGPASSWORD=app-secret psql -XAtq -v ON_ERROR_STOP=1 'host=" . address($host) . " port=6432 user=app'", $text);
}

sub server { my ($action, $host) = @_; return succeeds($host, "sudo pg_ctlcluster $major main $action") }

sub return_to_pg1 { make_primary('pg1', @tanists); return wait_well(@tanists) }

# ---- What the reader has met before a command, or does beside it ----

sub crash_primary
{
    return_to_pg1();
    as_root('pg1', 'tanist maintenance on');
    server('stop -m immediate', 'pg1');
    return wait_until('pg1 is down', sub { as_root('pg1', 'tanist status || true') =~ /pg1 is down/ });
}

sub await_repair { as_root('pg1', 'tanist maintenance off'); return wait_well(@tanists) }

my %before = (
    'sudo tanist switchover --dry-run'        => sub { could_switch('pg2') },
    'sudo tanist failover --to pg2'           => \&crash_primary,
    'sudo tanist failover --accept-data-loss' => \&crash_primary,
);
my %after = (
    'sudo tanist switchover --to pg2'         => sub { is(wait_well(@tanists), 'pg2', 'pg2 is the primary') },
    'sudo tanist failover --to pg2'           => sub { is(await_repair(), 'pg2', 'pg2 has replaced pg1') },
    'sudo tanist failover --accept-data-loss' => sub { isnt(await_repair(), 'pg1', 'a replica has replaced pg1') },
);
my %comments = (
    '# restart PostgreSQL on pg3'                        => sub { server(restart => 'pg3') },
    '# restart PostgreSQL on the primary'                => sub { server(restart => 'pg1') },
    '# stop the primary, work on it, and start it again' => sub { server($_ => 'pg1') for qw(stop start) },
);

# The time just before the reader's mistake.
my $target;

sub make_mistake
{
    my ($statement) = @_;
    $target = through('pg1', 'SELECT clock_timestamp()');
    return through('pg1', $statement);
}

# The hosts share a folder, as by NFS.
sub set_up_backups
{
    as_root('pg1', 'install -d -o postgres /mnt/shared/backups');
    as_root($_, 'cat >/etc/pgbackrest.conf', <<"END") for @hosts;
[global]
repo1-path=/mnt/shared/backups
repo1-bundle=y
repo1-retention-full=9
compress-type=lz4
start-fast=y
[main]
pg1-path=/var/lib/postgresql/$major/main
END
    as_root('pg1', 'runuser -u postgres -- pgbackrest --stanza=main stanza-create');
    succeeds('pg1', "sudo tanist postgres set $_") for 'archive_mode on', q(archive_command 'pgbackrest --stanza=main archive-push %p');
    return;
}

sub stop_copy { return as_root('pg1', "runuser -u postgres -- /usr/lib/postgresql/$major/bin/pg_ctl stop -D /var/lib/postgresql/copy") }

# Each of these is called before the section, and returns what to check after it.
my %stories = (
    'Get a table back' => sub {
        through('pg1', 'CREATE TABLE orders (id serial PRIMARY KEY); INSERT INTO orders SELECT FROM generate_series(1, 100)');
        as_root('pg1', 'runuser -u postgres -- pgbackrest --stanza=main backup');
        # pgBackRest uses a backup only for a target in a later second.
        my $ended = time;
        wait_until('the next second', sub { time > $ended });
        through('pg1', 'INSERT INTO orders SELECT FROM generate_series(1, 20)');
        make_mistake('DROP TABLE orders');
        return sub { is(through('pg2', 'SELECT count(*) FROM orders'), 120, 'the table is back') };
    },
    'Restore to a point in time' => sub {
        make_mistake('DELETE FROM orders');
        return sub { is(sql($_, 'SELECT count(*) FROM orders', 'app'), 120, "$_ has the deleted rows again") for @hosts };
    },
    'Take a test copy' => sub { return sub { like($_[0], qr/^ f$/m, 'the copy is no standby'); stop_copy() } },
    TanistPaused       => sub { as_root('pg1', 'tanist pause');          return },
    TanistMaintenance  => sub { as_root('pg1', 'tanist maintenance on'); return },
);
$before{'sudo tanist maintenance off'} = sub {
    wait_until('pg1 is the primary', sub { as_root('pg1', 'tanist status || true') =~ /^main +pg1 /m }) if $target;
};

# ---- The reader ----

sub quoted { my ($text) = @_; return q(') . $text =~ s/'/'\\''/gr . q(') }

# Types a line with this test's times and version in it. `$state` has the section's earlier lines that set a variable or a directory.
sub type_line
{
    my ($line, $state) = @_;
    my @on = $line =~ /# on (.*)/ ? $1 =~ /pg\d/g : 'pg1';
    $line =~ s/\s+# .*//;
    my $typed = $state . $line =~ s/\b15(?= main|\/bin)/$major/gr;
    $typed =~ s/(?<=--target=')[^']+/$target/;
    $typed =~ s/(?<=--at ')[\d-]+/strftime('%F', gmtime(time + 2 * 86400))/e;
    # The recipes say that the user postgres makes their copies.
    $typed = 'cd / && sudo -Hu postgres bash -c ' . quoted($typed) if $state =~ /^copy=/;
    $before{$line}->() if $before{$line};
    my ($code, $screen);
    for my $host (@on) {
        ($code, $screen) = type($host, $typed, password => $line =~ /user=tanist/ ? as_root($host, 'sed -n "1s/.*://p" /etc/tanist/pgpass') : undef);
        # A search of the log finds nothing while all is well.
        my $has_no_match = $line =~ /\| grep / && $code == 1 && $screen eq '';
        ok($code == 0 || $has_no_match, "$host\$ $line") or die "$screen\n";
        unlike($screen, qr/insufficient permissions|not seeing messages/, 'with the right to read the log') if $line =~ /journalctl/;
    }
    $after{$line}->() if $after{$line};
    return $screen;
}

# Adds the settings to a copy of tanist.conf, unless that has them already.
sub check_settings
{
    my ($block) = @_;
    my $conf = as_root('pg1', 'cat /etc/tanist/tanist.conf') . "\n";
    for my $part (split /^(?=\[)/m, $block) {
        my ($header, @lines) = split /^/, $part;
        my ($present) = $conf =~ /^\Q$header\E(.*?)(?=^\[|\z)/ms;
        $conf .= $header if !defined $present;
        my $added = join '', grep { !/^(\w+) =/ || ($present // '') !~ /^$1 =/m } @lines;
        $conf =~ s/^\Q$header\E\K/$added/m;
    }
    as_root('pg1', 'cat >/etc/tanist/copy.conf', $conf);
    return succeeds('pg1', 'sudo tanist check -c /etc/tanist/copy.conf');
}

sub follow
{
    my ($section) = @_;
    note("$section->{page}.md: $section->{heading}");
    return_to_pg1();
    my $story = $stories{ $section->{heading} };
    my $check = $story && $story->();
    check_settings($_) for $section->{text} =~ /^```ini\n(.*?)^```$/gms;
    my ($state, $screen) = ('');
    for my $line (commands($section->{text})) {
        if ($line =~ /^#/) {
            ($comments{$line} // die "the test does not know what to do for: $line\n")->();
        } elsif ($line =~ /^(?:\w+=|cd )\S+$/) {
            $state .= "$line; ";
        } else {
            $screen = type_line($line, $state);
        }
    }
    wait_well(@tanists);
    $check->($screen) if $check;
    my $rows = through('pg1', 'INSERT INTO written DEFAULT VALUES; SELECT count(*) FROM written');
    return is_deeply([ map { through($_, 'SELECT count(*) FROM written') } @tanists ], [ ($rows) x @tanists ], "after '$section->{heading}', each tanist serves");
}

as_root($_, q(echo 'SYSTEMD_PAGER=' >>/etc/environment)) for @hosts;
sql('pg1', 'SET ROLE app; CREATE TABLE written (id serial)', 'app');
my @sections = map { sections_of($_) } qw(failover operations repair runbook);
# These recipes send a reader with this cluster elsewhere. 489_recipes and 446_monitor_password type them.
@sections = grep { $_->{text} !~ /^If `tanist init` made the cluster, use/m && $_->{heading} ne 'A lock blocks others' } @sections;
@sections = grep { $_->{heading} =~ $ARGV[0] } @sections if @ARGV;
my %needs_one_tanist = ('Restart a server' => 1);

succeeds('pg1', $init);
follow($_) for grep { $needs_one_tanist{ $_->{heading} } } @sections;

succeeds('pg1', $members);
@tanists = @hosts;
wait_well(@tanists);
# The archive begins with the roll of operations.md.
set_up_backups();
follow($_) for grep { !$needs_one_tanist{ $_->{heading} } } @sections;
done_testing();
