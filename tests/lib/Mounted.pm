# A folder as Kubernetes mounts a Secret or ConfigMap: each name is a link through ..data, which an update swaps.
#
#   my $m = Mounted->new(password => 'secret');      # mode 0440
#   $m->path('password');
#   $m->update(password => 'another');               # the other files keep their text; undef removes one
package Mounted;

use strict;
use warnings;
use TestEnv ();
use File::Path qw(remove_tree);
use PostgreSQL::Test::Utils ();

sub new
{
    my ($class, %files) = @_;
    my $self = bless { dir => PostgreSQL::Test::Utils::tempdir_short(), files => {}, version => 0 }, $class;
    return $self->update(%files);
}

sub dir { my ($self) = @_; return $self->{dir} }
sub path { my ($self, $name) = @_; return "$self->{dir}/$name" }

sub update
{
    my ($self, %changes) = @_;
    my ($dir, $files, $old) = ($self->{dir}, $self->{files}, '..' . $self->{version});
    my $new = '..' . ++$self->{version};
    my @removed = grep { !defined $changes{$_} } keys %changes;
    @{$files}{ keys %changes } = values %changes;
    delete @{$files}{@removed};
    mkdir "$dir/$new" or die "$new: $!\n";
    for my $name (keys %$files) {
        PostgreSQL::Test::Utils::append_to_file("$dir/$new/$name", $files->{$name});
        chmod 0440, "$dir/$new/$name" or die "$name: $!\n";
    }
    symlink $new, "$dir/..data_tmp" and rename "$dir/..data_tmp", "$dir/..data" or die "..data: $!\n";
    -l "$dir/$_" or symlink "..data/$_", "$dir/$_" or die "$_: $!\n" for keys %$files;
    unlink map { "$dir/$_" } @removed;
    remove_tree("$dir/$old");
    return $self;
}

1;
