# The public surface of the binary under test, as a list of facts, one a line:
#
#   setting pool.pool_size default 20
#   column SHOW POOLS cl_active
package Surface;

use strict;
use warnings;
use EtcdCluster;
use Http;
use TanistCluster;
use Tanist;
use TestEnv qw($top $binary poll_until);
use JSON::PP ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils qw(slurp_file);

# Tables in which the first column holds names that programs look for.
my @keyed = ('SHOW CONFIG', 'SHOW LISTS', 'SHOW MEM', 'SHOW STATE', 'SHOW TOTALS');
my @looks = ([ 'status' ], [ 'topology' ], [ 'events' ], [ 'pools' ], [ 'explain', 'SELECT 1' ], [qw(explain-login --user app)]);

sub output
{
    my @arguments = @_;
    my ($rc, $out, $err) = Tanist::run_cli(@arguments);
    die "tanist @arguments ended with $rc: $err\n" if $rc != 0;
    return $out;
}

sub settings
{
    my ($section, $comment, @facts) = ('', '');
    for (split /\n/, output('config', 'sample')) {
        if (/^#?\[(\w+)/) {
            $section = $1;
        } elsif (my ($name, $default) = /^#(\w+) = (.*)/) {
            my ($choices) = $comment =~ /\(((?:[\w.-]+ \| )+[\w.-]+)[^()]*\)$/;
            push @facts, map { "setting $section.$name $_" } "default $default", (map { "accepts $_" } split / \| /, $choices // ''),
                ($comment =~ /change needs a restart\)$/ ? () : 'is reloaded');
        }
        $comment = /^#( .*)/ ? $comment . $1 : '';
    }
    return @facts;
}

sub commands
{
    my @facts;
    for my $command (output('help') =~ /^  ([a-z-]+(?: [a-z-]+)?) /mg) {
        push @facts, "command $command";
        my $help = output('help', split / /, $command);
        while ($help =~ /^  (?:(-\w), | {4})(--[\w-]+)( [A-Za-z])?/mg) {
            my ($short, $long, $value) = ($1, $2, $3);
            push @facts, "flag $command $long" . ($value ? ' VALUE' : ''), $short ? "flag $command $short is $long" : ();
        }
    }
    return @facts;
}

# lint-tokens proves that doc/events.md lists what the code logs.
sub events
{
    my $code = slurp_file($binary);
    return map { "event $_" } grep { index($code, "$_\0") >= 0 } slurp_file("$top/doc/events.md") =~ /^\| *`([a-z][a-z0-9_.]*)` *\|/mg;
}

# The path of every key: .nodes[].role
sub json_keys
{
    my ($value, $path) = @_;
    return map { json_keys($_, $path . '[]') } @$value if ref $value eq 'ARRAY';
    return map { ("$path.$_", json_keys($value->{$_}, "$path.$_")) } keys %$value if ref $value eq 'HASH';
    return;
}

sub console
{
    my ($t) = @_;
    my $w = $t->wire('tanist', user => 'tanist');
    my @commands = map { $_->[0] =~ /^((?:SHOW |EXPLAIN )?[A-Z_]+)/ } @{ $w->query('SHOW HELP')->{rows} };
    my @facts = map { "console $_" } @commands;
    for my $sql ((grep { /^SHOW / } @commands), 'EXPLAIN ROUTE SELECT 1', 'SWITCHOVER DRY RUN') {
        my $r = $w->query($sql);
        die "$sql: $r->{error}{M}\n" if $r->{error};
        push @facts, map { "column $sql $_" } @{ $r->{names} };
        push @facts, map { "row $sql $_->[0]" } @{ $r->{rows} } if grep { $_ eq $sql } @keyed;
    }
    $w->terminate;
    return @facts;
}

sub session_settings
{
    my ($t) = @_;
    my $w = $t->wire;
    my %values = (consistency => 'global', route => 'primary', max_lag => '2s', floor => $w->value('SHOW tanist.floor'));
    my @facts = map { "session SHOW tanist.$_" } grep { !$w->query("SHOW tanist.$_")->{error} } qw(node pin), keys %values;
    push @facts, map { "session SET tanist.$_" } grep { !$w->query("SET tanist.$_ = '$values{$_}'")->{error} } keys %values;
    $w->terminate;
    return @facts;
}

sub command_output
{
    my ($t) = @_;
    my @facts;
    for my $look (@looks) {
        my $json = ($t->cli(@$look, '--format', 'json'))[1];
        push @facts, map { "json tanist $look->[0] $_" } json_keys(JSON::PP::decode_json($json), '');
        my @tables = split /\n\n/, ($t->cli(@$look, '--format', 'tsv'))[1];
        push @facts, map { "tsv tanist $look->[0] column $_" } map { split /\t/, s/\n.*//sr } @tables;
    }
    return @facts;
}

sub routes
{
    my ($http) = @_;
    my @facts;
    for my $route (@{ $http->get('/api/v1')->{json} }) {
        my ($method, $path) = @$route{qw(method path)};
        push @facts, "route $method $path", map { "route $method $path takes " . (ref ? $_->{name} : $_) } @{ $route->{arguments} };
        next if $method ne 'GET' || $path eq '/api/v1/stream';
        my $r = $http->get($path eq '/nodes/' ? '/nodes/pg1/primary' : $path);
        push @facts, "route GET $path answers $r->{status}", map { "json GET $path $_" } json_keys($r->{json}, '');
    }
    return @facts, map { "json error $_" } json_keys($http->get('/api/v1/no-such-table')->{json}, '');
}

sub metrics
{
    my ($http) = @_;
    my $text = $http->get('/metrics')->{content};
    my @facts = map { "metric $_" } $text =~ /^# TYPE (\w+ \w+)$/mg;
    while ($text =~ /^(\w+)\{(.*)\} /mg) {
        my ($name, $labels) = ($1, $2);
        push @facts, map { "metric $name has label $_" } $labels =~ /(\w+)="(?:[^"\\]|\\.)*"/g;
    }
    return @facts;
}

# Each code is observed in the situation that it stands for. Ends the daemon.
sub exit_codes
{
    my ($t) = @_;
    my @facts;
    my $observe = sub { my ($when, @command) = @_; push @facts, 'exit ' . ($t->cli(@command))[0] . " $command[0]: $when" };
    $observe->('a healthy cluster',    'status');
    $observe->('an unknown option',    'status', '--no-such-option');
    $observe->('a correct file',       'check');
    $observe->('a wrong value',        'check',    '--set', 'tanist.workers=many');
    $observe->('the primary is alive', 'failover', '--yes');
    $observe->('an unknown node',      'drain',    'no-such-node');

    my $open = $t->wire;
    $open->query('BEGIN; SELECT txid_current()');
    $observe->('a transaction does not end', 'pause', '--timeout', 1);
    $open->terminate;
    poll_until(sub { !$t->console('SHOW PAUSES') });
    $observe->('no transaction is open', 'pause');
    $observe->('everything is paused',   'status');
    push @facts, command_output($t);

    TestEnv::suspend($t->pid);
    $observe->('the daemon is frozen', 'status', '--timeout', 1);
    kill 'CONT', $t->pid;
    $t->stop;
    $observe->('no daemon runs', 'status');
    return @facts;
}

# Starts a cluster, etcd and the daemon; returns the facts, sorted.
sub observe
{
    my $etcd = EtcdCluster->new(members => 1);
    my $c    = TanistCluster->new(replicas => 1);
    my $port = PostgreSQL::Test::Cluster::get_free_port();
    # The output is compared with a record, so a stall of the machine must not change any state.
    my $t    = Tanist->new(cluster => $c, settings => { http => { port => $port }, coordination => { etcd => $etcd->urls, name => 't1', patience => '60s' },
            failover => { synchronous => 'off' }, routing => { max_lag => '1h' }, 'cluster prod' => { check_timeout => '30s' } });
    $t->start;
    $t->wait_candidates('pg2');

    # A table without rows has no JSON keys, and a metric without samples has no labels.
    my $pinned = $t->wire;
    $pinned->query('CREATE TEMP TABLE pin ()');
    # Until the catalog is loaded, a read has another reason, and no object.
    poll_until(sub { $pinned->query('SELECT 1'); grep { $_->{object} } $t->console('SHOW PRIMARY_READS') });
    my $http = Http->new(port => $port, daemon => $t);
    poll_until(sub { $http->get('/replica')->{status} == 200 && $t->console('SHOW STATEMENTS') });
    my @facts = (settings(), commands(), events(), session_settings($t), console($t), routes($http), metrics($http));
    $pinned->terminate;

    my %seen = map { $_ => 1 } @facts, exit_codes($t);
    my @sorted = sort keys %seen;
    return @sorted;
}

# Returns the facts that the manual shows to users. A column, a row or a key is shown if the manual has its name.
sub shown
{
    my @facts = @_;
    my @pages = grep { !m{/(?:architecture|contributing|testing)\.md$} } "$top/README.md", glob "$top/doc/*.{md,scd}";
    my %words = map { $_ => 1 } map { slurp_file($_) =~ /([[:alnum:]]\w*)/g } @pages;
    return grep { !/^(?:column|row|json|tsv) / || $words{ (/(\w+)\W*$/)[0] } } @facts;
}

1;
