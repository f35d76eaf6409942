# auth_hba_file and auth_ident_file as `tanist check` reads them. No server runs.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Tanist;
use PostgreSQL::Test::Utils;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir();

sub file
{
    my ($name, $text) = @_;
    unlink "$dir/$name";
    append_to_file("$dir/$name", $text);
    return "$dir/$name";
}

# Returns the exit code, a space, and all output.
sub check
{
    my ($rules, $settings) = @_;
    my $conf = "[auth]\nauth_hba_file = " . file('hba', $rules) . "\n" . ($settings // '');
    return join ' ', Tanist::run_cli('check', '-c', file('tanist.conf', $conf));
}

my $said = check("host all all all gss\nhost all all db.example md5\nhost all all all ldap ldapbindpasswd=hidden\n");
like($said, qr{\A0 .*warning: .*/hba:1 refuses its logins: method gss}s, 'a method that cannot be honoured is a warning');
like($said, qr{/hba:2 refuses its logins: host names}, 'so is a host name');
unlike($said, qr/hba:3|hidden/, 'ldap is honoured, and its options are not shown');
like(check("hostssl all all all cert\n"), qr{\A0 .*/hba:1 .*tls_ca_file}s, 'cert needs a listener that verifies');
like(check("local all all peer map=m\n"), qr{\A0 .*/hba:1 .*auth_ident_file}s, 'a map needs its file');
like(check("\nhost all all 10.0.0.0/88 md5\n"), qr{\A1 .*/hba:2:14: invalid CIDR mask}s, 'an error has its file, line and column');
like(check("# none\n"), qr/\A1 .*has no rules/s, 'a file without rules is an error');
like(check("local all all peer\n", 'auth_hba = server'), qr/\A1 .*cannot be used with auth_hba = server/s, 'so are two sources');
like(check("local all all peer\n", 'auth_ident_file = ' . file('ident', "m alice\n")), qr{\A1 .*/ident:1:3: the line ends}s, 'and a broken map');

mkdir "$dir/d" or die "mkdir: $!\n";
file("d/$_", "host all all all gss\n") for qw(b.conf B.conf a.conf .hidden.conf c.txt);
is(join(' ', check("include_if_exists none\ninclude_dir d\n") =~ m{/d/(\S+):1 }g), 'B.conf a.conf b.conf', 'include_dir takes *.conf in byte order');
like(check("include d\n"), qr{\A1 .*/hba:1:9: .*not a regular file}s, 'a directory is no file');
done_testing();
