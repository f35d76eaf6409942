# Servers whose libc or ICU is not that of the others, as while hosts move to a newer system.
#
#   my $libs = Collations->new;           # before the cluster: its servers get the locale en_US.UTF-8
#   $libs->make_shop($c);                 # a database with that locale, and an index whose order depends on it
#   $libs->start($c, 'pg2', 'libc');      # restarts the node with libc 2.99, with ICU 199.1 ('icu'), or as it was (undef)
#   $libs->missing($t);                   # how many of 100 existing rows a lookup does not find
package Collations;

use strict;
use warnings;
use TestEnv qw($top poll_until);
use PostgreSQL::Test::Utils;

sub new
{
    my ($class) = @_;
    my $dir = PostgreSQL::Test::Utils::tempdir_short();
    my ($icu) = `ldd $TestEnv::server_bindir/postgres` =~ /libicui18n\.so\.(\d+)/;
    my @compile = (qw(cc -D_GNU_SOURCE -shared -fPIC), "$top/tests/lib/other_collations.c", '-o');
    system_or_bail(@compile, "$dir/libc.so");
    system_or_bail(@compile, "$dir/icu.so", "-DICU_GET_VERSION=ucol_getVersion_$icu") if $icu;
    system_or_bail(@compile, "$dir/tailored.so", "-DICU_GET_VERSION=ucol_getVersion_$icu", '-DONLY_TAILORED') if $icu;
    system_or_bail(qw(localedef -i en_US -f UTF-8), "$dir/en_US.UTF-8");
    $ENV{LOCPATH} = "$dir:/usr/lib/locale";    ## no critic (RequireLocalizedPunctuationVars)
    return bless { dir => $dir }, $class;
}

# The version of libc that the primary reports. A server of another major version may have brought its own.
sub libc
{
    my ($c) = @_;
    return $c->sql($c->primary, q(BEGIN; CREATE COLLATION probe (locale = 'en_US.UTF-8'); SELECT collversion FROM pg_collation WHERE collname = 'probe'; ROLLBACK))
      =~ /^(\d[\d.]*)$/m ? $1 : die "the server reports no version of libc\n";
}

sub make_shop
{
    my ($self, $c) = @_;
    my $primary = $c->primary;
    my $provider = $c->version >= 15 ? 'LOCALE_PROVIDER libc' : '';
    $c->sql($primary, "CREATE DATABASE shop OWNER app ENCODING 'UTF8' LOCALE 'en_US.UTF-8' $provider TEMPLATE template0");
    # initdb makes such a collation if the host has the locale by then.
    $c->sql($primary, q(CREATE COLLATION en_us (locale = 'en_US.UTF-8'))) if $c->version < 15;
    $c->sql($primary, q(SET ROLE app; CREATE TABLE users (email text PRIMARY KEY);
        INSERT INTO users SELECT substr(md5(g::text), 1, 1 + g % 3) || '.' || g FROM generate_series(1, 5000) g; ANALYZE users), 'shop');
    $self->{emails} = [ split /\n/, $c->sql($primary, 'SELECT email FROM users ORDER BY md5(email) LIMIT 100', 'shop') ];
    return $c->wait_catchup;
}

sub start
{
    my ($self, $c, $name, $library) = @_;
    $c->node($name)->_update_pid(-1);
    $c->stop($name) if $c->running($name);
    local %ENV = (%ENV, $library ? (LD_PRELOAD => "$self->{dir}/$library.so") : ());
    return $c->node($name)->start;
}

sub lookups { my ($self) = @_; return join '', map { "SELECT email FROM users WHERE email = '$_';\n" } @{ $self->{emails} } }

# $where is a daemon or a node.
sub missing
{
    my ($self, $where) = @_;
    my (undef, $out) = $where->psql('shop', $self->lookups);
    return @{ $self->{emails} } - (my @found = split /\n/, $out);
}

# The column `collation` of a node, and `reindex` of the cluster; empty for NULL.
sub note_of { my ($t, $name) = @_; return (grep { $_->{node} eq $name } $t->console('SHOW NODES'))[0]{collation} // '' }
sub reindex { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0]{reindex} // '' }

# True if one of twenty reads of the database runs on that node.
sub reads_on
{
    my ($t, $c, $name, $database) = @_;
    my (undef, $ports) = $t->psql($database, "SELECT /* tanist: replica node=$name */ inet_server_port();\n" x 20);
    return scalar grep { $_ == $c->node($name)->port } split /\n/, $ports;
}

1;
