# The rules for needrestart on a stub host: which steps write and remove them, and which units they match. Also the version of etcd.
use strict;
use warnings;
use TestEnv;
use StubHost;
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my @PLACE = (ADDRESS => '10.0.0.11', ADDRESSES => '10.0.0.11 10.0.0.12', NODE_HOST => 'pg1');
my @UNITS = map { "$_.service" } qw(etcd etcd-other postgresql@15-main postgresql@15-main2 postgresql@18-main ssh);
my $host  = StubHost->new;

sub run_ok
{
    my (@step) = @_;
    my $r = $host->run(@step);
    die "@step: $r->{text}\n" if $r->{status};
    return $r;
}
sub setup { my ($action, @more) = @_; return run_ok('setup', ACTION => $action, @PLACE, @more) }
sub rules { return glob $host->path('etc/needrestart/conf.d/*.conf') }

# Reads the files as needrestart does.
sub exempt
{
    my %nrconf;
    eval slurp_file($_) or die "$_: $@\n" for rules();    ## no critic (ProhibitStringyEval)
    my @patterns = grep { !$nrconf{override_rc}{$_} } keys %{ $nrconf{override_rc} };
    return join ' ', map { s/\.service$//r } grep { my $unit = $_; grep { $unit =~ /$_/ } @patterns } @UNITS;
}

$host->add_cluster('primary');
my $facts = setup('look');
is($facts->{etcd_version}, '3.4.23', "look reports etcd's version");
ok(!$facts->{lacks_needrestart_rule}, 'a host that init has not taken over needs no rule');
setup('needrestart');
is(exempt(), '', 'and gets none');
$host->add('fails/etcd' => '');
is(setup('look')->{etcd_version}, undef, 'an etcd that fails has no version');
unlink $host->path('fails/etcd');

setup($_, HOST => '') for qw(key found);
setup('access');
is(exempt(), 'postgresql@15-main', 'access exempts only that server');
setup('etcd');
is(exempt(), 'etcd postgresql@15-main', 'and etcd its unit');
ok(!setup('look')->{lacks_needrestart_rule}, 'no rule is missing');

for my $file (rules()) {
    unlink $file;
    ok(setup('look')->{lacks_needrestart_rule}, 'look misses ' . $file =~ s{.*/}{}r);
    setup('needrestart');
    is(exempt(), 'etcd postgresql@15-main', 'and the step writes it again');
}

$host->save('managed');
truncate $_, 0 for rules();
setup($_) for qw(access needrestart);
is(join('', map { slurp_file($_) } rules()), '', 'files that the operator has emptied stay empty');

$host->restore('managed');
subtest "an authority of the operator in place of init's" => sub {
    $host->save('own');
    my $company = "-----BEGIN CERTIFICATE-----\nof the company\n-----END CERTIFICATE-----\n";
    my $replace = sub { my ($file) = @_; unlink $host->path($file) or die "$file: $!\n"; $host->add($file => $company) };
    ok(setup('look', HOST => '')->{own_authority}, "the etcd is init's");
    $replace->('etc/tanist/etcd-ca.crt');
    ok(!setup('look', HOST => '')->{own_authority}, 'one with another authority than that of this host is not');
    $replace->('etc/etcd/tanist/ca.crt');
    ok(setup('look', HOST => '')->{own_authority}, 'after a renewal by hand it is');
    $host->restore('own');
};

setup('erase');
is(exempt(), 'postgresql@15-main', "erase removes etcd's rule");
setup('revoke', ADDRESSES => '');
is(join(' ', rules()), '', 'and revoke that of the server');

$host->restore('managed');
run_ok(StubHost::upgrade_step($_)) for qw(rehearse begin convert start_primary);
is(exempt(), 'etcd postgresql@15-main postgresql@18-main', 'a major upgrade exempts the new unit');
run_ok(StubHost::upgrade_step('clean'));
is(exempt(), 'etcd postgresql@18-main', 'and in the end removes the old rule');
done_testing();
