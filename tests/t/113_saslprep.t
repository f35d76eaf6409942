# Wherever tanist derives SCRAM keys from a password, they are those that the server has stored.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Encode qw(encode_utf8);
use PostgreSQL::Test::Utils;
use Test::More;

my %passwords = (
    compatible        => "m\x{b2}\x{b5}",
    no_break_space    => "a\x{a0}b",
    zero_width_space  => "a\x{200b}b",
    soft_hyphen       => "a\x{ad}b",
    nothing_left      => "\x{ad}",
    combining         => "e\x{301}",
    control           => "\x{b2}\x{7}",
    unassigned        => "\x{b2}\x{1f600}",
    prohibited_before => "a\x{340}",
    right_to_left     => "\x{5d0}\x{b2}\x{5d1}",
    mixed_directions  => "\x{5d0}a\x{b2}\x{5d1}",
    corrected         => "\x{2f868}",
    longest           => "\x{fdfa}" x 20);
$_ = encode_utf8($_) for values %passwords;
$passwords{latin1} = "m\xb2\xb5";
my @roles = sort keys %passwords;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', q(CREATE DATABASE raw ENCODING 'SQL_ASCII' LOCALE 'C' TEMPLATE template0));
my $admin = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'raw');
$admin->value("CREATE ROLE $_ LOGIN PASSWORD '$passwords{$_}'") for @roles;

for my $method ('password', 'server', 'scram-sha-256') {
    my $t = Tanist->new(cluster => $c, settings => { auth => { method => $method, cleartext_passwords => 'allow' } });
    if ($method eq 'scram-sha-256') {
        append_to_file($t->dir . '/users', join '', map { qq("$_" "$passwords{$_}"\n) } @roles);
        chmod 0600, $t->dir . '/users';
        $t->set(auth => auth_file => $t->dir . '/users');
    }
    $t->start;
    my $login = sub { my ($role, $password) = @_; return join '', ($t->psql('app', 'SELECT current_user', user => $role, password => $password))[ 1, 2 ] };
    is($login->($_, $passwords{$_}), $_, "$method: $_") for @roles;
    is($login->('no_break_space', 'a b'), 'no_break_space', "$method: an equivalent password");
    like($login->('control', "2\x07"), qr/password authentication failed/, "$method: a prohibited one has no equivalent");
    $t->stop;
}
done_testing();
