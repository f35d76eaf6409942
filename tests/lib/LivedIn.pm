# A server as it is after some years: settings, a locale, a strict pg_hba.conf, and earlier timelines with a restore. A seed draws them.
#
#   my $l = LivedIn->new(seed => LivedIn::seed_of_test(), fresh => ['full_page_writes']);    # those traits stay as initdb has them
#   system('initdb', $l->initdb_options, ...);    $l->make_past($data);                      # the server is stopped
#   $l->conf;    $l->sql;    $l->hba('127.0.0.1/32');    $l->timeline
#
# Seed 1 has the first value of every trait, and seed 0 has none. LIVED_IN=N gives the seed, and LIVED_IN=new draws one.
package LivedIn;

use strict;
use warnings;
use TestEnv qw($top);
use Digest::MD5 qw(md5);
use File::Path qw(remove_tree);
use File::Temp ();
use IPC::Run ();
use Test::Builder ();

# name => values. Another seed than 1 may also leave a trait out.
my %of_server = (
    default_transaction_isolation       => [ 'serializable', 'repeatable read' ],
    statement_timeout                   => [ '10min', '1h' ],
    lock_timeout                        => ['10min'],
    idle_in_transaction_session_timeout => [ '20min', '1h' ],
    idle_session_timeout                => ['1h'],
    transaction_timeout                 => ['2h'],
    search_path                         => [ '"$user", public, extensions', 'public' ],
    DateStyle                           => [ 'German, DMY', 'SQL, DMY', 'ISO, DMY' ],
    IntervalStyle                       => [ 'iso_8601', 'sql_standard', 'postgres_verbose' ],
    TimeZone                            => [ 'Asia/Kathmandu', 'America/St_Johns', 'Europe/Berlin' ],
    bytea_output                        => ['escape'],
    extra_float_digits                  => [ 0, 3 ],
    full_page_writes                    => ['off'],
    wal_compression                     => ['on'],
    track_commit_timestamp              => ['on'],
    shared_preload_libraries            => [ 'pg_stat_statements,auto_explain', 'pg_stat_statements' ],
);
# Of the role tanist. For `fresh`, their names begin with "monitor.", and "monitor" stands for all of them.
my %of_monitor = (
    default_transaction_read_only       => ['on'],
    statement_timeout                   => ['10s'],
    lock_timeout                        => ['100ms'],
    idle_in_transaction_session_timeout => ['5s'],
    idle_session_timeout                => ['10s'],
    transaction_timeout                 => ['10s'],
    synchronous_commit                  => [ 'local', 'remote_apply' ],
    search_path                         => [ 'monitoring', 'public' ],
    client_encoding                     => [ 'LATIN1', 'SQL_ASCII' ],
    quote_all_identifiers               => ['on'],
    row_security                        => ['off'],
);
my %of_cluster = (
    encoding  => [ 'LATIN1', 'SQL_ASCII' ],
    locale    => [ 'de-DE', 'en-US', 'tr-TR' ],
    checksums => [1],
    pg_hba    => ['strict'],
    # The numbers of failovers before and after the restore. Nine give a timeline whose number has a letter.
    timelines => [ '1 0', '1 1', '2 1', '9 1' ],
);
my %since = (idle_session_timeout => 14, transaction_timeout => 17, locale => 15);

my $printed;

sub _given_seed
{
    my ($default) = @_;
    my $seed = length $ENV{LIVED_IN} ? $ENV{LIVED_IN} : $default;
    $seed = $ENV{LIVED_IN} = 2 + unpack('N', md5(time, $$)) % 1_000_000 if $seed eq 'new';
    die "LIVED_IN must be a number, or new\n" if $seed !~ /^\d+$/;
    return $seed;
}

# A long run draws its seed anew.
sub seed_of_run { return _given_seed('new') }

# LIVED_IN counts only for the group versions of tests/schedule.
sub seed_of_test
{
    my $name = TestEnv::test_name();
    open my $in, '<', "$top/tests/schedule" or die "tests/schedule: $!\n";
    my %words = map { $_ => 1 } map { split ' ' } grep { /^\Q$name\E / } <$in>;
    close $in;
    return $words{versions} ? _given_seed(0) : 0;
}

sub _pg_config { my ($what) = @_; return _run("$TestEnv::server_bindir/pg_config", "--$what") =~ s/\n//r }

sub _run
{
    my (@command) = @_;
    my $out = '';
    IPC::Run::run(\@command, '<', \undef, '>&', \$out) or die "@command: $out\n";
    return $out;
}

# Each trait is drawn by its name, so a new one does not change what a seed gives the others.
sub _draw
{
    my ($seed, $name, $values) = @_;
    return $seed == 0 ? undef : $values->[0] if $seed <= 1;
    my ($wanted, $which) = unpack 'NN', md5("$seed $name");
    return $wanted % 4 ? $values->[ $which % @$values ] : undef;
}

# Options: seed, fresh (names of traits).
sub new
{
    my ($class, %o) = @_;
    my $self = bless { seed => $o{seed}, has => {} }, $class;
    my %values = (%of_server, %of_cluster, map { ("monitor.$_" => $of_monitor{$_}) } keys %of_monitor);
    my @fresh = map { $_ eq 'monitor' ? grep { /^monitor\./ } keys %values : $_ } @{ $o{fresh} // [] };
    delete $values{$_} // die "a lived-in server has no trait $_\n" for @fresh;
    return $self unless $self->{seed};

    my $has = $self->{has};
    my $major = TestEnv::major_of($TestEnv::server_bindir);
    for my $name (grep { $major >= ($since{s/^monitor\.//r} // 0) } keys %values) {
        $has->{$name} = _draw($self->{seed}, $name, $values{$name}) // next;
    }
    # What this build of the server cannot have is left out.
    my $icu = _pg_config('configure') =~ /--with-icu/;
    delete $has->{locale} if !$icu || ($has->{encoding} // '') eq 'SQL_ASCII';
    delete $has->{shared_preload_libraries} if !-e _pg_config('pkglibdir') . '/pg_stat_statements.so';

    $printed = $self->{seed};
    Test::Builder->new->note("LIVED_IN=$self->{seed}: " . join '; ', map { "$_ = $has->{$_}" } sort keys %$has);
    return $self;
}

sub seed { my ($self) = @_; return $self->{seed} }
sub has { my ($self, $name) = @_; return $self->{has}{$name} }

sub initdb_options
{
    my ($self) = @_;
    return ('-E', $self->has('encoding') // 'UTF8', '--locale=C', $self->has('checksums') ? '-k' : (),
        $self->has('locale') ? ('--locale-provider=icu', '--icu-locale=' . $self->has('locale')) : ());
}

# Lines for postgresql.conf.
sub conf
{
    my ($self) = @_;
    return join '', map { "$_ = '$self->{has}{$_}'\n" } grep { defined $self->has($_) } sort keys %of_server;
}

# Statements for the primary, once it has the role tanist; its settings hold in that database, or in all. The tests' own role must be able
# to query a replica.
sub sql
{
    my ($self, $database) = @_;
    my $role = 'ROLE tanist' . ($database ? " IN DATABASE $database" : '');
    my @sql = map { "ALTER $role SET $_ = '" . $self->has("monitor.$_") . "'" } grep { $self->has("monitor.$_") } sort keys %of_monitor;
    return @sql, $self->has('default_transaction_isolation') ? q(ALTER ROLE postgres SET default_transaction_isolation = 'read committed') : ();
}

# The text of pg_hba.conf. In a strict one, the roles of every test get only what they need; roles that a test adds get in.
sub hba
{
    my ($self, @networks) = @_;
    my $in = 'scram-sha-256';
    my @rules = ([ 'all all', $in ], [ 'replication all', $in ]);
    @rules = ([ 'replication replicator,tanist', $in ], map({ [ $_, 'reject' ] } 'all postgres,replicator', 'template1 all', 'postgres app,other'), $rules[0])
        if $self->has('pg_hba');
    my $text = "local all all trust\nlocal replication all trust\n";
    for my $network (@networks) {
        $text .= "host $_->[0] $network $_->[1]\n" for @rules;
    }
    return $text;
}

# ---- The past ----

sub _failovers { my ($self) = @_; return split ' ', $self->has('timelines') // '' }

# The timeline on which make_past leaves a server.
sub timeline
{
    my ($self) = @_;
    my ($before, $after) = $self->_failovers;
    return $before ? 2 + $before + $after : 1;
}

# Takes a stopped server through its failovers, and through a restore to a point before the first of them. The positions in its history
# file then go down.
sub make_past
{
    my ($self, $data) = @_;
    my ($before, $after) = $self->_failovers or return;
    my $dir = File::Temp->newdir('tanist-past-XXXXXX', DIR => '/tmp');
    my $sql = sub { return _run('psql', '-XAtq', '-v', 'ON_ERROR_STOP=1', '-h', "$dir", qw(-p 5432 -U postgres -d postgres), map { ('-c', $_) } @_) };
    # Starts the server with a signal file and options, and stops it after the code.
    my $with = sub {
        my ($signal, $options, $code) = @_;
        _run('touch', "$data/$signal") if $signal;
        _run(qw(pg_ctl start -D), $data, '-l', "$dir/log", '-o',
            "-p 5432 -k $dir -c listen_addresses= -c fsync=off -c shared_buffers=16MB -c wal_keep_size=1GB $options");
        my $ok = eval { $code->(); 1 };
        my $why = $@;
        _run(qw(pg_ctl stop -D), $data);
        die $why, _run('cat', "$dir/log") unless $ok;
    };
    my $fail_over = sub { $with->('standby.signal', '', sub { $sql->('SELECT pg_promote()') }) };

    _run('cp', '-aL', $data, "$dir/backup");
    $with->('', '', sub { $sql->(q(SELECT pg_create_restore_point('early')), 'SELECT pg_switch_wal()') });
    $fail_over->() for 1 .. $before;
    _run('cp', '-aL', "$data/pg_wal", "$dir/archive");
    # pg_wal may be a link to another disk, which stays.
    remove_tree(glob "$data/pg_wal/*");
    remove_tree(grep { !m{/pg_wal$} } glob "$data/*");
    _run('cp', '-a', glob("$dir/backup/pg_wal/*"), "$data/pg_wal/");
    _run('cp', '-a', (grep { !m{/pg_wal$} } glob "$dir/backup/*"), $data);
    $with->('recovery.signal', "-c restore_command='cp $dir/archive/%f %p' -c recovery_target_name=early -c recovery_target_action=promote",
        sub { TestEnv::poll_until(sub { $sql->('SELECT pg_is_in_recovery()') eq "f\n" }) });
    $fail_over->() for 1 .. $after;

    # Checkpoints would have removed the old segments by now, and each copy of the server would be slower with them.
    my ($needed) = do { local $ENV{LC_ALL} = 'C'; _run('pg_controldata', $data) } =~ /REDO WAL file:\s+(\w+)/ or die "$data has no checkpoint\n";
    unlink grep { m{/([0-9A-F]{24})} && $1 ne $needed } glob "$data/pg_wal/* $data/pg_wal/archive_status/*";
    return;
}

END {
    my $builder = Test::Builder->new;
    $builder->diag("the servers were those of LIVED_IN=$printed") if $printed && ($? || !$builder->is_passing);
}

1;
