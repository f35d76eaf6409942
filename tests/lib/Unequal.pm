# Makes nodes differ in settings that change answers, while those of the primary stay the same.
package Unequal;

use strict;
use warnings;
use TestEnv qw(poll_until);

my %OTHER_VALUES = (TimeZone => 'Pacific/Chatham', search_path => 'pg_catalog', extra_float_digits => -3, array_nulls => 'off', transform_null_equals => 'on');

# Gives a replica another value of one such setting, which the seed draws among `names` or all.
# Options: cluster, tanists, seed, names. Returns when the tanists have seen that.
sub new
{
    my ($class, %o) = @_;
    my $c     = $o{cluster};
    my @names = $o{names} ? @{ $o{names} } : sort keys %OTHER_VALUES;
    my $self  = bless { %o, node => 'pg' . (2 + $o{seed} % 2), name => $names[ $o{seed} % @names ] }, $class;
    $c->sql($self->{node}, $_) for "ALTER SYSTEM SET $self->{name} = '$OTHER_VALUES{ $self->{name} }'", 'SELECT pg_reload_conf()';
    for my $t (@{ $o{tanists} }) {
        poll_until(sub { grep { $_->{node} eq $self->{node} && ($_->{differs} // '') =~ /$self->{name}/i } $t->console('SHOW NODES') });
    }
    return $self;
}

# Gives the role the primary's value as its default, or takes that away again. The replica's connections then differ or
# not, by what it had replayed at their login.
sub alter_role
{
    my ($self, $role) = @_;
    my $change = ($self->{altered}{$role} ^= 1) ? "SET $self->{name} FROM CURRENT" : "RESET $self->{name}";
    $self->{cluster}->sql('pg1', "ALTER ROLE $role IN DATABASE app $change", 'app');
    return;
}

sub finish
{
    my ($self) = @_;
    $self->alter_role($_) for grep { $self->{altered}{$_} } keys %{ $self->{altered} };
    $self->{cluster}->sql($self->{node}, $_) for "ALTER SYSTEM RESET $self->{name}", 'SELECT pg_reload_conf()';
    return;
}

1;
