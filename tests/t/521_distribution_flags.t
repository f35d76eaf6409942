# The Debian package is built with the default flags of Ubuntu 24.04 and of Fedora, and its program serves. Arguments choose distributions.
#
# Fedora's files of specs are left out. They add -fPIE and -pie, as the Makefile does, and the plugin annobin, which Debian lacks.
use strict;
use warnings;
use Cwd qw(abs_path);
use File::Temp qw(tempdir);
use FindBin;
use Test::More;

my $X86    = '-fcf-protection -fno-omit-frame-pointer -mno-omit-leaf-frame-pointer';
my $LTO    = '-flto=auto -ffat-lto-objects';
my $COMMON = "-O2 -g $LTO -fstack-protector-strong -fstack-clash-protection -Werror=format-security $X86";
my %FLAGS  = (
    ubuntu => {
        CPPFLAGS => '-Wdate-time -D_FORTIFY_SOURCE=3',
        CFLAGS   => "$COMMON -Wformat",
        LDFLAGS  => "-Wl,-Bsymbolic-functions $LTO -Wl,-z,relro -Wl,-z,now",
    },
    fedora => {
        CPPFLAGS => '',
        CFLAGS   => "$COMMON -fexceptions -grecord-gcc-switches -pipe -Wall -Wp,-U_FORTIFY_SOURCE,-D_FORTIFY_SOURCE=3 -Wp,-D_GLIBCXX_ASSERTIONS"
            . ' -m64 -march=x86-64 -mtune=generic -fasynchronous-unwind-tables -mtls-dialect=gnu2',
        LDFLAGS => '-Wl,-z,relro -Wl,--as-needed -Wl,-z,pack-relative-relocs -Wl,-z,now -Wl,--build-id=sha1',
    },
);
# These need the embedded queries and pages, and pass much data through the checks of _FORTIFY_SOURCE=3.
my @SERVING = qw(100_wire 510_http);

sub output { my ($command) = @_; return scalar qx($command 2>&1) }

plan skip_all => 'only written for x86-64' if output('uname -m') ne "x86_64\n";
chdir "$FindBin::RealBin/../.." or die "chdir: $!\n";
my $build = abs_path($ENV{TANIST_BUILD} // 'build');

for my $name (@ARGV ? @ARGV : sort keys %FLAGS) {
    my $flags = $FLAGS{$name} or die "there are no flags of $name\n";
    local @ENV{ map { "DEB_${_}_SET" } keys %$flags } = values %$flags;
    # The folder is the same in each run, so that a compiler cache helps.
    my $said = output("make --no-print-directory deb B=\Q$build-$name\E");
    is($?, 0, "$name: make deb") or diag($said), next;
    unlike(output("cat \Q$build-$name\E/deb/log"), qr/warning: "?_FORTIFY_SOURCE/, "$name: its level of fortification is the only one");

    my $root = tempdir('tanist-flags-XXXXXX', DIR => '/var/tmp', CLEANUP => 1);
    system('dpkg-deb', '-x', $_, $root) == 0 or die "dpkg-deb: $?\n" for glob "$build-$name/deb/*.deb";
    chmod 0755, $root;
    like(output("readelf --decompress --string-dump=.debug_str $root/usr/lib/debug/.build-id/*/*.debug | grep 'GNU C'"),
        qr/-mno-omit-leaf-frame-pointer/, "$name: the flags have reached the compiler");

    local $ENV{TANIST_BUILD} = "$root/usr/bin";
    for my $test (@SERVING) {
        local $ENV{TESTDIR} = abs_path('.') . "/tmp_check/521_distribution_flags/$name-$test";
        $said = output("prove -I tests/lib tests/t/$test.t");
        is($?, 0, "$name: the program passes $test") or diag($said);
    }
}
done_testing();
