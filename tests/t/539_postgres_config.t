# tanist postgres set, reset and copy-hba: what they change, refuse and restore, and what status says of a node that missed them.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeRepair;
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use Test::More;

my $c = TanistCluster->new(replicas => 2, fresh => ['full_page_writes']);
$c->sql('pg1', q{CREATE ROLE watcher LOGIN PASSWORD 'watcher-secret' IN ROLE pg_monitor});
my $t = Tanist->new(cluster => $c);
$t->start;

sub postgres { my @words = @_; my $said = join ' ', $t->cli('postgres', @words); note "@words: $said"; return $said }
sub done { my ($words, $pattern) = @_; return like(postgres(@$words, '--yes'), qr/^0 .*$pattern/s, "@$words") }
sub refused { my ($words, $pattern) = @_; return like(postgres(@$words, '--yes'), qr/^4 .*$pattern/s, "refused: @$words") }
sub shown { my ($name) = @_; return join '|', map { $c->sql($_, "SHOW $name") } $c->names }
sub path { my ($node, $name) = @_; return $c->node($node)->data_dir . "/$name" }
sub files { my ($name) = @_; return [ map { -e path($_, $name) ? slurp_file(path($_, $name)) : undef } $c->names ] }
sub put { my ($node, $name, $text) = @_; truncate path($node, $name), 0; return append_to_file(path($node, $name), $text) }
sub column { my ($name) = @_; return join '; ', map {"$_->{node}: $_->{$name}"} grep { $_->{$name} } $t->console('SHOW NODES') }
sub differs { my ($text, $name) = @_; return eventually_ok(sub { column('differs') eq $text }, $name) || diag(column('differs')) }

subtest 'set and reset' => sub {
    like(postgres(qw(set work_mem 32MB --dry-run)), qr/^0 .*pg3: from 4MB to 32MB/s, 'a dry run prints the plan');
    like(postgres(qw(set work_mem 32MB)), qr/^4 .*without --yes/s, 'the command asks');
    is(shown('work_mem'), '4MB|4MB|4MB', 'neither changes anything');
    for ([ work_mem => '32MB' ], [ search_path => '"$user", public, "A b"' ], [ 'app.text' => q{it's \ $x} ], [ log_temp_files => -1 ]) {
        done([ 'set', @$_ ], 'Done on 3 of 3 nodes. No restart');
        is(shown($_->[0]), join('|', ($_->[1]) x 3), 'all nodes have the value');
    }
    done([qw(reset app.text)], 'Done');
    unlike("@{ files('postgresql.auto.conf') }", qr/app\.text/, 'no file has it');
    done([ qw(set shared_preload_libraries), 'auto_explain,pg_stat_statements' ], 'tanist roll');
    done([qw(set max_files_per_process 900)], 'after a restart.*tanist roll');
    poll_until(sub { column('pending_restart') =~ /pg1: max_files/ });
    done([qw(reset max_files_per_process)], 'No restart');
    eventually_ok(sub { column('pending_restart') !~ /max_files/ }, 'a change that was taken back waits for no restart');
};

subtest 'warnings' => sub {
    for (
        [ synchronous_commit => 'false',                              'a failover can lose' ],
        [ archive_command    => 'test -f %p && absent-program %p',    'pg3 could not archive: it lacks the program absent-program' ],
        [ archive_command    => 'gzip <%p >/nonexistent/wal/%f.gz', 'cannot write in /nonexistent/wal' ])
    {
        like(postgres('set', @$_[ 0, 1 ], '--dry-run'), qr/^0 .*Warning: [^\n]*$_->[2]/s, "$_->[0] = $_->[1]");
    }
    my $harmless = postgres(qw(set archive_command), q(LANG=C gzip <%p 2>&1 | sh -c 'far; away >/there/%f'), '--dry-run');
    like($harmless, qr/^0 (?!.*Warning)/s, 'a command that may work gets none');

    my $conf = files('postgresql.conf')->[1];
    system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pg2),
        '-keyout', path('pg2', '../server.key'), '-out', path('pg2', '../server.crt'));
    put('pg2', 'postgresql.conf', "${conf}ssl = on\nssl_cert_file = '../server.crt'\nssl_key_file = '../server.key'\n");
    like(postgres(qw(set max_files_per_process 800 --dry-run)), qr/^0 /, 'a certificate may lie beside the data directory');
    put('pg2', 'postgresql.conf', $conf);
};

subtest 'refused settings' => sub {
    my $before = files('postgresql.auto.conf');
    for (
        [ work_men                       => 1,           'has no setting' ],
        [ work_mem                       => 'much',      'pg1: invalid value.*pg3: invalid value' ],
        [ port                           => 1,           'belongs to one node' ],
        [ ssl                            => 'off',       'logins may depend on it' ],
        [ lc_messages                    => 'xx_XX',     'invalid value' ],
        [ shared_preload_libraries       => 'absent',    'would not start.*absent' ],
        [ session_preload_libraries      => 'absent',    'could not access file' ],
        [ shared_buffers                 => '7TB',       'MB of shared memory' ],
        [ superuser_reserved_connections => 100,         'would not start.*less than' ],
        [ min_wal_size                   => '2MB',       'would not start.*twice' ],
        [ wal_level                      => 'minimal',   'would not start' ],
        [ hot_standby                    => 'false',     'could not log in' ],
        [ max_wal_senders                => 2,           'at least 5' ],
        [ 'pg_stat_statements.track'     => 'sometimes', 'invalid value' ])
    {
        refused([ 'set', @$_[ 0, 1 ] ], $_->[2]);
    }
    my $conf = files('postgresql.conf')->[1];
    put('pg2', 'postgresql.conf', "${conf}max_connections = 50\n");
    refused([qw(reset max_connections)], 'pg2: a replica does not start');
    put('pg2', 'postgresql.conf', $conf);
    my @set = qw(set work_mem 1MB);
    refused([ @set, qw(--set failover.mode=follow) ], 'only follows');
    append_to_file($t->dir . '/watcher.conf', $t->conf_text =~ s/user=tanist/user=watcher password=watcher-secret/r);
    refused([ @set, '-c', $t->dir . '/watcher.conf' ], 'no superuser');
    # ALTER SYSTEM writes this file first.
    mkdir path('pg1', 'postgresql.auto.conf.tmp');
    refused(\@set, 'pg3: reloaded.*pg1: could not open.*pg3: restored');
    rmdir path('pg1', 'postgresql.auto.conf.tmp');
    my $lines = sub { [ map { [ sort grep { !/wal_receiver_timeout/ } split /\n/ ] } @{ $_[0] } ] };
    is_deeply($lines->(files('postgresql.auto.conf')), $lines->($before), 'no node is changed');
    is_deeply([ map { glob path($_, 'base/pgsql_tmp/*') } $c->names ], [], 'and no trial is left');
};

my $hba = files('pg_hba.conf')->[0];

subtest 'copy-hba' => sub {
    my %files = ('pg_ident.conf' => "staff anna app\n", 'lists/barred' => 'other');
    my $first = "# caf\xe9 \\. '\r\nhost all \@lists/barred 127.0.0.1/32 reject\n";
    mkdir path('pg1', 'lists');
    if ($c->version >= 16) {
        mkdir path($_, 'hba.d') for qw(pg1 pg2);
        put('pg2', 'hba.d/old.conf', "host all all 127.0.0.8/32 trust\n");
        $files{'hba.d/new.conf'} = "host all app 127.0.0.9/32 md5\n";
        $first .= "include_dir hba.d\ninclude_if_exists absent.conf\n";
    }
    $files{'pg_hba.conf'} = $hba = $first . $hba;
    put('pg1', $_, $files{$_}) for reverse sort keys %files;
    chmod 0640, path('pg2', 'pg_hba.conf');
    unlink path('pg3', 'pg_ident.conf');
    $c->sql('pg2', "ALTER SYSTEM SET $_") for 'work_mem = 32768', 'enable_sort = true';
    $_->reload for $c->nodes;
    differs('pg2: pg_hba.conf, pg_ident.conf; pg3: pg_hba.conf, pg_ident.conf', 'status names both files, but no other spelling of a value');
    done(['copy-hba'], '\+ host all other .*reject.*Done on 3');
    is_deeply(files($_), [ ($files{$_}) x 3 ], "$_ is the same, byte for byte") for sort keys %files;
    ok(!-e path('pg2', 'hba.d/old.conf'), 'no other file is included');
    is(sprintf('%o', (stat path('pg2', 'pg_hba.conf'))[2]), 100640, 'a file keeps its mode');
    like((run_command([ qw(psql -Xwl -h 127.0.0.1 -U other -p), $c->node('pg3')->port ]))[1], qr/rejects/, 'the rules are loaded');
    done(['copy-hba'], 'pg3: has these files already');
};

subtest 'refused rules' => sub {
    for (
        [ 'host all all nonsense',                      'would not load' ],
        [ 'host replication replicator all reject',     'lock out replicator from 127.0.0.1' ],
        [ 'host all tanist all ident',                  'more than a password' ],
        [ 'host all tanist samehost reject',            'tanist cannot log in:.*pg3: restored' ],
        [ 'host replication tanist samehost reject',    'tanist cannot log in for replication.*pg3: restored' ],
        [ 'host replication replicator samenet reject', 'pg2 cannot log in for replication.*pg3: restored' ],
        [ 'host all tanist all reject',                 'lock out tanist' ])
    {
        put('pg1', 'pg_hba.conf', "$_->[0]\n$hba");
        refused(['copy-hba'], $_->[1]);
    }
    refused([qw(set work_mem 1MB)], 'pg_hba.conf of pg1 would lock out');
    put('pg1', 'pg_hba.conf', $hba);
    if ($c->version >= 16) {
        # A link to nowhere is no file, but the server stumbles over it.
        symlink 'nowhere', path('pg2', 'hba.d/link.conf');
        put('pg1', 'pg_hba.conf', "$hba# more\n");
        refused(['copy-hba'], 'pg2: PostgreSQL would not load.*pg2: restored\npg3: restored');
        unlink path('pg2', 'hba.d/link.conf');
        put('pg1', 'pg_hba.conf', $hba);
    }
    is_deeply(files('pg_hba.conf'), [ ($hba) x 3 ], 'the replicas have their rules');
    differs('', 'no node differs');
};

subtest 'a node is away' => sub {
    $c->stop('pg3');
    done([qw(set work_mem 48MB)],       'pg3 is left out.*Done on 2 of 3');
    done([qw(set max_connections 120)], 'tanist roll.*no node by hand');
    differs('pg3: max_connections (default, primary: 120), work_mem (32MB, primary: 48MB)', 'status names what it has missed');
    $c->start('pg3');
    done([qw(set work_mem 48MB)],       'pg2: keeps 48MB\n  pg3: from 32MB to 48MB');
    done([qw(set max_connections 120)], 'Done on 3 of 3');
};

subtest 'a roll and a rebuild' => sub {
    my $nodes = NodeRepair->new($c);
    $t->set(failover => node_command => $nodes->command)->reload;
    $t->wait_ready;
    like(join(' ', $t->cli(@$_, '--yes')), qr/^0 /, "@$_") for ['roll'], [qw(rebuild pg1)];
    is(shown('max_connections') . ' ' . shown('work_mem'), '120|120|120 48MB|48MB|48MB', 'all nodes have the values');
    differs('', 'no node differs');
};

$t->stop;
done_testing();
