# The demo and the tests use the PostgreSQL that is installed, else the distribution's. Debian's
# package tools and sudo are fakes here, so nothing is installed.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top);
use File::Path qw(make_path);
use IPC::Run ();
use Test::More;

my $bin = "$ENV{TESTDATADIR}/bin";
make_path($bin);

sub fake
{
    my ($name, $body) = @_;
    open my $out, '>', "$bin/$name" or die "$bin/$name: $!\n";
    print $out "#!/bin/bash\n$body\n";
    close $out or die "$bin/$name: $!\n";
    return chmod 0755, "$bin/$name";
}

# Returns the exit code and the output.
sub outcome
{
    my (@command) = @_;
    local $ENV{PATH} = "$bin:$ENV{PATH}";
    IPC::Run::run(\@command, '<', \undef, '>&', \my $out);
    return ($? >> 8) . " $out";
}

fake('dpkg-query', 'for p in $INSTALLED; do if [ $# = 3 ]; then echo "installed $p"; elif [ "$4" = "$p" ]; then echo installed; fi; done');
# As on a bare system, apt knows no package before its first update.
fake('sudo', qq{echo "\$*" >&2; case "\$*" in tee*) cat ;; *update) touch "$bin/lists" ;; esac});
fake('apt-cache', qq{[ -e "$bin/lists" ] && printf 'postgresql\\n  Depends: postgresql-17\\n'});

sub deps_with
{
    my ($installed) = @_;
    local $ENV{INSTALLED} = $installed;
    unlink "$bin/lists";
    return outcome("$top/tests/tools/deps", qw(postgresql-MAJOR postgresql-MAJOR-hypopg));
}

like(deps_with(''), qr/\A0 .*tee \S+createcluster.*recommends postgresql-17 postgresql-17-hypopg$/ms,
    "a bare system gets the distribution's server, without a cluster");
like(deps_with('postgresql-15 postgresql-16 postgresql-client-18'), qr/\A0 .*recommends postgresql-16-hypopg$/ms,
    'the newest installed server decides');
like(deps_with('postgresql-14'), qr/\A0 .*recommends postgresql-17 /s, 'a server that is too old for the tests does not');
is(deps_with('postgresql-16 postgresql-16-hypopg'), '0 ', 'nothing is missing, and sudo is not called');
fake('apt-cache', 'exit 100');
like(deps_with(''), qr/\A1 .*apt knows no package postgresql/s, 'a distribution without PostgreSQL is an error');

local $ENV{PG_CONFIG} = "$bin/pg_config";
fake('pg_config', "echo '$bin'");
like(outcome("$top/contrib/demo/pg-bindir"), qr/\A1 No PostgreSQL server/, 'PG_CONFIG without a server has no fallback');
fake('initdb', 'echo "initdb (PostgreSQL) 12.9"');
like(outcome("$top/contrib/demo/pg-bindir"), qr/\A1 .*13 or later/, 'a server of 12 is refused');
fake('initdb', 'echo "initdb (PostgreSQL) 19beta1"');
is(outcome("$top/contrib/demo/pg-bindir"), "0 $bin\n", 'PG_CONFIG chooses the server');

done_testing();
