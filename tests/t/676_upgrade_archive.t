# After a major upgrade, the command says whether archiving works. With pgBackRest, the steps that it prints make it work.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv;
use PostgreSQL::Test::Utils;
use Test::More;
use UpgradeSteps;

plan skip_all => 'pgbackrest is missing' if system('pgbackrest version >/dev/null 2>&1') != 0;
my $repo = PostgreSQL::Test::Utils::tempdir_short();
my $u = UpgradeSteps->new('archive_mode = on', "archive_command = 'pgbackrest --config=$repo/conf --stanza=main archive-push %p'");

sub configure
{
    my ($data) = @_;
    unlink "$repo/conf";
    return append_to_file("$repo/conf", join "\n", '[global]', (map {"$_-path=$repo/$_"} qw(repo1 lock spool)), 'log-level-file=off', 'start-fast=y', 'compress-type=none',
        '[main]', "pg1-path=$data", "pg1-port=$u->{port}", "pg1-socket-path=$u->{dir}", '');
}

sub pgbackrest { my (@words) = @_; return run_log([ 'pgbackrest', "--config=$repo/conf", @words ]) }

# Returns the output of the last step.
sub upgrade
{
    ($u->step($_))[0] or BAIL_OUT("the step $_ has failed") for qw(begin convert);
    $u->start_new;
    return ($u->step('analyze'))[1];
}

configure("$u->{dir}/old");
plan skip_all => 'this pgBackRest is older than the server'
  if join('', run_command([ 'pgbackrest', "--config=$repo/conf", qw(--stanza=main stanza-create) ])) =~ /VersionNotSupportedError/;
my ($path, $words) = upgrade() =~ /todo=ARCHIVING FAILS until you set pg1-path=(\S+) .* then run: sudo -u \S+ pgbackrest (.*)/;
is($words, '--stanza=main stanza-upgrade', 'the output names stanza-upgrade');
ok(!pgbackrest(split ' ', $words), 'which fails with the old path');
configure($path);
ok(pgbackrest(split ' ', $words), 'and works with the printed one');
ok(pgbackrest(qw(--stanza=main check)), 'then WAL is archived');

$u = UpgradeSteps->new('archive_mode = on', q(archive_command = 'pwd | grep -q /old$'));
like(upgrade(), qr/todo=archiving has not worked/, 'another command that fails is reported');
done_testing();
