# Hosts of Machines.pm with two major versions, and what the tests of `tanist postgres upgrade` share. Load it before that module.
package MajorUpgrade;

use strict;
use warnings;
use Exporter 'import';
use File::Basename qw(dirname);

BEGIN {
    my $tool = dirname(__FILE__) . '/../hosts/two-versions';
    if (!$^C && !($ENV{HOSTS_LAYER} ||= `'$tool'` =~ s/\n//r)) {
        print "1..0 # SKIP PostgreSQL 18 cannot be had: is a mirror in reach?\n";
        exit 0;
    }
}
use Machines qw(@hosts as_root read_file sql succeeds wait_well);
use Writer qw(build_writer);

our @EXPORT_OK = qw(install_writer set_up versions);

sub versions { return join ' ', map { sql($_, q(SELECT current_setting('server_version_num')::int / 10000)) } @hosts }

# Builds the library of Writer.pm for both versions, and installs it on all hosts.
sub install_writer
{
    my ($old) = @_;
    my %headers = ($old => '', 18 => "$ENV{HOSTS_LAYER}/../18");
    for my $major (keys %headers) {
        build_writer("$headers{$major}/usr/include/postgresql/$major/server", '/run/writer.so');
        as_root($_, "cat >/usr/lib/postgresql/$major/lib/writer.so", read_file('/run/writer.so')) for @hosts;
    }
    return;
}

# Makes a cluster of three members with the table of MachineLoad.pm. Returns its major version.
sub set_up
{
    sql('pg1', 'SET ROLE app; CREATE TABLE written (id bigint PRIMARY KEY)', 'app');
    succeeds('pg1', "sudo tanist init @hosts --members --clients 10.0.0.0/24");
    wait_well(@hosts);
    return as_root('pg1', 'ls /etc/postgresql');
}

1;
