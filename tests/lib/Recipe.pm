# Runs a recipe of doc/runbook.md as it stands there, with a test's places in it.
#
#   my $recipe = Recipe->new('Remove a node', tanist => $t, cluster => $c, nodes => { pg1 => 'pg3' }, replace => { 'text' => 'other' });
#   $recipe->run_block;      # the next block of commands; one assertion for each
#   $recipe->done;           # one assertion: no block is left
#
# `nodes` says which node of the test plays a node of the page. A comment "# on pg1" chooses the node of a command, for which `pgbackrest`
# returns options. `on` has what the test does for a line that is only a comment. `page` names another page than the runbook.
package Recipe;

use strict;
use warnings;
use TestEnv qw($top $binary);
use File::Basename qw(dirname);
use IPC::Run ();
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

sub new
{
    my ($class, $title, %o) = @_;
    my $page = $o{page} // 'runbook';
    my ($text) = slurp_file("$top/doc/$page.md") =~ /^### \Q$title\E\n(.*?)^##/ms or die "doc/$page.md has no recipe '$title'\n";
    return bless { %o, blocks => [ $text =~ /^```sh\n(.*?)^```$/gms ], variables => '' }, $class;
}

sub _name { my ($self, $name) = @_; return $self->{nodes}{$name} // $name }

sub _shell
{
    my ($self, $line) = @_;
    local %ENV = (%ENV, PATH => dirname($binary) . ":$ENV{PATH}", TANIST_CONF => $self->{tanist}->conf_file);
    delete @ENV{qw(PGHOST PGPORT)};
    $self->{output} = '';
    return IPC::Run::run([ 'bash', '-c', "$self->{variables}$line" ], '<', \undef, '>&', \$self->{output}, IPC::Run::timeout(2 * $TestEnv::timeout))
        || diag("$line: $self->{output}");
}

sub _on_node
{
    my ($self, $line, $name) = @_;
    my $node = $self->{cluster}->node($name);
    $line =~ s/^pgbackrest /'pgbackrest ' . $self->{pgbackrest}->($name) . ' '/e;
    return $self->_shell(sprintf q(PGHOST='%s' PGPORT=%d %s), $node->host, $node->port, $line) if $line !~ /^pg_ctlcluster 15 main (start|stop)$/;
    my $action = $1;
    $node->_update_pid(-1);
    # Debian has the settings outside of the data directory, where a restore does not change the port.
    $node->append_conf('postgresql.conf', sprintf "port = %d\nunix_socket_directories = '%s'", $node->port, $node->host) if $action eq 'start';
    return $node->$action || $action eq 'stop';
}

sub _run_line
{
    my ($self, $line) = @_;
    return ($self->{on}{$line} // die "the test does not know what to do for: $line\n")->() if $line =~ /^#/;
    my @nodes = $line =~ s/\s+# on (.*)// ? map { $self->_name($_) } $1 =~ /pg\d/g : ();
    $line =~ s/^sudo (?:-u \w+ )?//;
    $line =~ s/\b(pg\d)\b(?!-)/$self->_name($1)/ge;
    $line =~ s/host=10\.0\.0\.1(\d)/'host=127.0.0.1 port=' . $self->{cluster}->node($self->_name("pg$1"))->port/ge;
    $line =~ s{/usr/lib/postgresql/15/bin}{$TestEnv::server_bindir}g;
    $line =~ s/\Q$_\E/$self->{replace}{$_}/g for keys %{ $self->{replace} // {} };
    $line .= ' --yes' if $line =~ /^tanist rebuild/;
    return $self->{variables} .= "$line\n" if $line =~ /^\w+=\S+$/;
    return @nodes ? !grep { !$self->_on_node($line, $_) } @nodes : $self->_shell($line);
}

# Returns the output of the last command.
sub run_block
{
    my ($self) = @_;
    local $Test::Builder::Level = $Test::Builder::Level + 1;    ## no critic (ProhibitPackageVars)
    ok($self->_run_line($_), s/\s+#.*//r =~ s/^# //r) or BAIL_OUT('the recipe does not work') for split /\n/, shift @{ $self->{blocks} };
    return $self->{output};
}

sub done { my ($self) = @_; return is(scalar @{ $self->{blocks} }, 0, 'that was the whole recipe') }

1;
