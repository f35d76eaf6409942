# Tests of an interpreter's state use PL/Perl, which `make deps` installs for the system's server.
package PlPerl;

use strict;
use warnings;
use TestEnv ();

# Returns the reason for a skip, or nothing. tests/skips accepts only the reason of a server that was unpacked elsewhere.
sub missing
{
    my ($c) = @_;
    return if $c->sql('pg1', q(SELECT count(*) FROM pg_available_extensions WHERE name = 'plperl'));
    return $TestEnv::server_bindir =~ m{^/usr/lib/postgresql/} ? 'PL/Perl is not installed' : 'this server has no PL/Perl';
}

# Creates the function remember(text), which returns all that its backend has been given.
sub create_remember
{
    my ($c, $database) = @_;
    $c->sql('pg1', q(CREATE EXTENSION plperl; CREATE FUNCTION remember(text) RETURNS text LANGUAGE plperl AS 'return $_SHARED{kept} .= $_[0]'), $database);
    return;
}

1;
