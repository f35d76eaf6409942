# Debian's needrestart, in the automatic mode that Ubuntu uses, leaves alone the servers and the etcd that init manages. Status asks for a roll.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";

BEGIN {
    if (!$^C && !($ENV{HOSTS_LAYER} ||= `'$FindBin::RealBin/../hosts/needrestart-layer'` =~ s/\n//r)) {
        print "1..0 # SKIP needrestart cannot be had: is a mirror in reach?\n";
        exit 0;
    }
}
use Machines qw(@hosts as_root status succeeds type wait_until wait_well);
use Test::More;

my $INIT = "sudo tanist init @hosts --members";
my $PIDS = q(for unit in 'postgresql@*' etcd; do systemctl show -p MainPID --value "$unit"; done);

# Replaces a library of PostgreSQL and the program of etcd as dpkg does, and runs needrestart. Returns the services that it has restarted.
sub update
{
    my ($host) = @_;
    my @before = split ' ', as_root($host, $PIDS);
    as_root($host, 'for f in $(realpath /usr/lib/*/libxml2.so.2 /usr/bin/etcd); do cp -p $f $f.dpkg-new; mv $f.dpkg-new $f; done');
    note as_root($host, 'DEBIAN_FRONTEND=noninteractive needrestart -l -r a 2>&1');
    my @after = split ' ', as_root($host, $PIDS);
    return join ' ', qw(postgresql etcd)[ grep { $before[$_] != $after[$_] } 0, 1 ];
}

sub due { return join ' ', map { $_->{node} } grep { $_->{replaced_files} } @{ (status('pg1') // {})->{nodes} // [] } }

is(update('pg1'), 'postgresql etcd', 'before init, needrestart restarts both services');

as_root('pg2', q(printf '#!/bin/sh\necho etcd Version: 3.3.25\n' >/usr/local/bin/etcd; chmod 755 /usr/local/bin/etcd));
like((type('pg1', $INIT))[1], qr/10\.0\.0\.12 has etcd 3\.3\.25\. Install version 3\.4 or later/, 'init refuses the etcd of Ubuntu 22.04');
as_root('pg2', 'rm /usr/local/bin/etcd');

succeeds('pg1', $INIT);
wait_well(@hosts);
is(update($_), '', "after init, it restarts neither on $_") for @hosts;
like(as_root('pg1', 'needrestart -l -b'), qr/etcd\.service.*postgresql\@\d+-main\.service/s, 'but it lists both');

succeeds('pg1', 'sudo tanist reload');
wait_until('all nodes need a roll', sub { due() eq "@hosts" });
like(succeeds('pg1', 'sudo tanist status'), qr/needs tanist roll, because an update has replaced: libxml2\.so/, 'status asks for a roll');
succeeds('pg1', 'sudo tanist roll');
wait_well(@hosts);
is(due(), '', 'the roll ends that');

my $primary = wait_well(@hosts);
succeeds('pg1', 'sudo tanist undo');
is(as_root($_, 'ls /etc/needrestart/conf.d'), 'README.needrestart', "undo removes the rules of $_") for @hosts;
is(update($primary), 'postgresql', 'needrestart restarts the remaining server again');
done_testing();
