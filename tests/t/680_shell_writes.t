# A write of the scripts that fails ends the step and leaves the old file, also where bash ignores `set -e`.
use strict;
use warnings;
use TestEnv qw($top);
use PostgreSQL::Test::Utils;
use Test::More;

my $dir   = Cwd::abs_path(PostgreSQL::Test::Utils::tempdir);
my @parts = map { "$top/contrib/hooks/$_.sh" } qw(node.d/base node.d/config setup.d/users setup.d/hba setup.d/member setup.d/versions);

# Runs the commands, in which `fill_disk` lets all further writes fail, on a file with the line "old". Returns the output.
sub fails_and_leaves
{
    my ($name, $commands, $text) = @_;
    unlink glob "$dir/* $dir/.tanist*";
    append_to_file("$dir/stage", "old\n");
    my $program = 'dir=$1 file=$1/stage; for part in "${@:2}"; do . "$part"; done; fill_disk() { trap "" XFSZ; ulimit -f 0; }';
    IPC::Run::run([ 'bash', '-c', "$program\n$commands\necho goes on", 'bash', $dir, @parts ], '<', \undef, '>&', \my $out);
    is($? >> 8, 1, "$name: the step fails");
    like($out, qr/^tanist: error=\Q$dir\E\/stage\S* cannot be written/m, "$name: it names the file");
    is(slurp_file("$dir/stage"), $text, "$name: the file is whole");
    is(join(' ', glob "$dir/*.tmp $dir/.tanist*"), '', "$name: no temporary file is left");
    return $out;
}

for my $call ('write_file "$file" <<<new', 'edit_file "$file" new', 'put_file "$file" nobody 600 new') {
    fails_and_leaves($_, "fill_disk; $_", "old\n") for $call, "$call && true", "$call || true", "if $call; then true; fi";
    ok(!-e "$dir/stage.before-tanist", 'no empty file passes for the first text');
}
fails_and_leaves('the stage of an upgrade', 'state=$dir; fill_disk; set_stage switched', "old\n");

# The disk fills between the change and its undoing.
like(fails_and_leaves('pg_hba.conf', <<'END', "new\n"), qr/cannot be restored\. Correct line 1\n\z/, 'the error says what to do');
hba=$file given[HOST]=pg1
hba_loads() { [[ $(<"$hba") == old ]] || { fill_disk; REPLY='line 1'; false; }; }
replace_hba new
END
like(fails_and_leaves('tanist.conf', <<'END', "new\n"), qr/cannot be restored\. Move \S+stage\.former back/, 'the error says what to do');
given=([HOST]=pg1 [CONF_FILE]=$file [CONF_IS_PUBLIC]=yes [TEXT]=new)
reload_tanist() { fill_disk; REPLY=refused; false; }
replace_conf
END
is(slurp_file("$dir/stage.former"), "old\n", 'that copy has the former text');

subtest 'root follows no link that another user can have made' => sub {
    plan skip_all => 'no user namespaces' if system('unshare -r true 2>/dev/null') != 0;
    mkdir "$dir/$_" or die "$_: $!\n" for qw(open private);
    chmod 0777, "$dir/open";
    symlink "$dir/private", "$dir/$_" or die "$_: $!\n" for qw(open/link link);
    my $as_root = sub {
        my ($commands) = @_;
        IPC::Run::run([ qw(unshare -r bash -c), qq(dir=\$1; for part in "\${\@:2}"; do . "\$part"; done; $commands), 'bash', $dir, @parts ], '>&', \my $out);
        return ($? >> 8) . " $out";
    };
    like($as_root->('put_file "$dir/open/link/new/key" root 600 x'), qr{\A1 root does not follow the link \Q$dir\E/open/link}, 'one in a folder of others');
    ok(!-e "$dir/private/new", 'nothing is made behind it');
    is($as_root->('put_file "$dir/link/new/key" root 640 x && stat -c %a "$dir/private/new/key"'), "0 640\n", 'but its own');
    like($as_root->('given=([HOST]= [OWNER]=tanist [DIR]=$dir/open [CONF_FILE]=$dir/open/tanist.conf); expect_folder_of_root'),
        qr/\A77 .*others than root may change/, 'it refuses a configuration in a folder of others');
};

done_testing();
