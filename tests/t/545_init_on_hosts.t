# `tanist init` on three hosts with Debian's defaults, when not all goes well: what it refuses changes nothing, and it can run again after
# an interruption.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Machines qw(@hosts as_root read_file sql type wait_well append_to_file);
use Test::More;

my ($init) = read_file('doc/first-cluster.md') =~ /^(sudo tanist init .*)/m;
my $major = as_root('pg1', 'ls /usr/lib/postgresql');

# All that init could change on a host. A running server writes to its data directory by itself, so the server is asked about that.
my $inventory = <<'END';
find /etc /home /root /var/lib/postgresql /var/lib/tanist -path '/var/lib/postgresql/[0-9]*/main' -prune -o -path '/var/lib/tanist/[!.]*' -prune \
    -o -type d -printf '%p %u %m\n' -o -printf '%p %u %m %s %T@\n' | sort
ls /var/lib/etcd
systemctl show --property=MainPID tanist etcd
[ ! -S /run/postgresql/.s.PGSQL.5432 ] || runuser -u postgres -- psql -XAt -c 'SELECT * FROM pg_authid ORDER BY 1' -c 'TABLE pg_file_settings' \
    -c 'SELECT slot_name FROM pg_replication_slots ORDER BY 1' -c 'SELECT pg_postmaster_start_time(), pg_conf_load_time()'
END

sub inventory { return { map { $_ => [ split /\n/, as_root($_, $inventory) ] } @hosts } }

# Types a command that must leave all hosts as they are. Returns its exit code and output.
sub changes_nothing
{
    my ($name, $line, %o) = @_;
    my $before = inventory();
    my @result = type('pg1', $line, %o);
    is_deeply(inventory(), $before, "$name changes nothing");
    return @result;
}

sub is_refused
{
    my ($name, $line, $message, %o) = @_;
    my ($code, $screen) = changes_nothing($name, $line, %o);
    is($code, 4, 'it is refused');
    is(scalar(() = $screen =~ /^tanist: /mg), 1, 'with one message');
    return like($screen =~ s/\s+/ /gr, qr/tanist: .*$message.* Nothing was changed\. $/, 'which names the cause');
}

# Presses Ctrl-C when init has called a program on a host with that argument. That call waits while the host has the file /srv/held, so
# the moment is always the same.
sub interrupt_at
{
    my ($line, $host, $program, $argument) = @_;
    my $root = "/run/hosts/$host/root";
    as_root($host, "mv $program $program.real; install /dev/null $program; install -m 666 /dev/null /srv/held");
    append_to_file("$root$program", <<"END");
#!/bin/sh
case "\$*" in *$argument*) echo >/srv/held; while [ -e /srv/held ]; do sleep 0.1; done ;; esac
exec $program.real "\$@"
END
    my $pressed = 0;
    my ($code, $screen) = type('pg1', $line, watch => sub { -s "$root/srv/held" && !$pressed++ ? "\cC" : '' });
    ok($code != 0 && $pressed, "init is interrupted in $program on $host") or die "$screen\n";
    return as_root($host, "ln -f $program.real $program");
}

my ($code, $screen) = changes_nothing('--dry-run', "$init --dry-run");
is($code, 0, 'it succeeds');
like($screen, qr/^Plan:.*pg_hba\.conf.*copy the primary/ms, 'and prints the plan');
(undef, $screen) = changes_nothing('the answer no', $init, answer => 'n');
like($screen, qr{\[y/N\] n$}m, 'the question was asked');

sql('pg1', q(ALTER ROLE postgres PASSWORD 'right'));
is_refused('a wrong password', 'sudo tanist init postgresql://postgres@localhost', qr/password/, password => 'wrong');
is_refused('an unreachable host', $init =~ s/10\.0\.0\.13/10.0.0.14/r, qr/10\.0\.0\.14 cannot be reached/);

as_root('pg2', 'echo AllowUsers admin >/etc/ssh/sshd_config.d/few.conf');
is_refused('an sshd that admits only some users', $init, qr/10\.0\.0\.12 would refuse postgres.* AllowUsers/);
as_root('pg2', 'echo "AllowUsers admin post*@10.0.0.0/24" >/etc/ssh/sshd_config.d/few.conf');

sql('pg3', 'CREATE TABLE precious AS SELECT 42');
is_refused('a host with data', $init, qr/10\.0\.0\.13 has data/);
is(sql('pg3', 'TABLE precious'), 42, 'the data is there');

# A release of Debian has one major version. Without a cluster, only the name of the programs' folder tells which.
my ($programs, $other) = map { "/usr/lib/postgresql/$_" } $major, $major + 1;
as_root('pg3', "pg_dropcluster --stop $major main; mv $programs $other");
is_refused('another major version', $init, qr/10\.0\.0\.13.* major version/);
as_root('pg3', "mv $other $programs");

# From here on pg3 has no cluster at all, and the hosts go by their names. On each host the own name means 127.0.1.1.
$init =~ s/10\.0\.0\.1(\d)/pg$1/g;
interrupt_at($init, 'pg1', '/usr/bin/ssh-keygen', 'ed25519');
my $started = sql('pg1', 'SELECT pg_postmaster_start_time()');
interrupt_at($init, 'pg2', "$programs/bin/pg_basebackup", '-D');
# The daemon goes on with that copy. It lasts until the next run reports on it.
my $let_copy_end = sub { my ($shown) = @_; unlink '/run/hosts/pg2/root/srv/held' if $shown =~ /^pg2 is still getting its copy/m; return '' };
($code, $screen) = type('pg1', $init, watch => $let_copy_end);
is($code, 0, 'the third run comes to its end') or die "$screen\n";
is(wait_well('pg1'), 'pg1', 'the cluster is well');
is(sql('pg1', 'SELECT pg_postmaster_start_time()'), $started, 'the primary was not restarted again');
is(as_root($_, q(cat /etc/postgresql/*/main/pg_hba.conf ~postgres/.ssh/authorized_keys | grep '^[a-z]' | sort | uniq -d)), '', "$_ has no line twice") for @hosts;

($code, $screen) = type('pg1', $init);
is($code, 0, 'a fourth run succeeds');
like($screen, qr/Nothing to do/, 'and has nothing to do');
done_testing();
