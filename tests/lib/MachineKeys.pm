# The keys that a host of Machines.pm has, and what a copy of them opens.
package MachineKeys;

use strict;
use warnings;
use Exporter 'import';
use IPC::Run ();
use Machines qw(@hosts address as_root);

our @EXPORT_OK = qw(copy_keys opened_by);

my $copies = 0;

# Copies the keys into a folder of that host, and returns its path outside of the host.
sub copy_keys
{
    my ($host) = @_;
    my $folder = '/root/keys' . ++$copies;
    as_root($host, <<"END");
mkdir $folder
shopt -s nullglob
cp /etc/tanist/{pgpass,etcd-client.*} /etc/etcd/tanist/member.pem ~tanist/.ssh/id_ed25519 ~tanist/http.toke[n] /etc/postgresql/*/main/tanist-server.pem $folder
END
    return "/run/hosts/$host/root$folder";
}

# Tries the copy from its host, whose address all rules admit. Returns HOST:etcd, HOST:peer, HOST:password and HOST:ssh for each login that
# works, HOST:trust if that host would accept the server's certificate, and `token` if the copy's own host accepts that.
sub opened_by
{
    my ($copy) = @_;
    my ($from, $folder) = $copy =~ m{^/run/hosts/(\w+)/root(.*)};
    my @opened;
    for my $host (@hosts) {
        my $address = address($host);
        push @opened, map { "$host:$_" } split ' ', as_root($from, <<"END");
cd $folder
! curl -fsk --http1.1 -m 30 -o /dev/null --cert etcd-client.crt --key etcd-client.key https://$address:2379/version || echo etcd
! curl -fsk --http1.1 -m 30 -o /dev/null --cert member.pem https://$address:2380/version || echo peer
for password in \$(cut -d : -f 5 pgpass); do PGPASSWORD=\$password psql -XAtw -h $address -U tanist postgres -c "SELECT 'password'" || true; done
! ssh -F none -i id_ed25519 -o BatchMode=yes -o UserKnownHostsFile=~tanist/.ssh/known_hosts postgres\@$address true || echo ssh
END
        my $authorities = "/run/hosts/$host/root/etc/tanist/nodes-ca.crt";
        push @opened, "$host:trust"
            if IPC::Run::run([ qw(openssl verify -no-CApath -no-CAstore -CAfile), $authorities, "$copy/tanist-server.pem" ], \undef, '>&', \my $ignored);
    }
    my $request = qq(curl -fs -o /dev/null -H "Authorization: Bearer \$(cat $folder/http.token)" http://127.0.0.1:8432/api/v1);
    return join ' ', @opened, as_root($from, "! $request || echo token") || ();
}

1;
