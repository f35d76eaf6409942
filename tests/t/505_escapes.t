# Control characters in the names and statements of clients are shown as escapes: by every command, in every format, and in the log.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Encode qw(decode encode);
use JSON::PP qw(decode_json);
use Test::More;

# ESC and BEL, a carriage return, and CSI as a C1 character in UTF-8.
my $name = "a\e]2;t\a\r\xc2\x9b2Jb";
my $shown = 'a\x1b]2;t\x07\r\xc2\x9b2Jb';
# CSI as a single byte, which is not UTF-8.
my $broken = "c\x9b2Jd";

sub is_plain
{
    my ($bytes, $what) = @_;
    my $text = eval { decode('UTF-8', $bytes, Encode::FB_CROAK | Encode::LEAVE_SRC) } // "\0";
    ok($text !~ /[^\P{Cc}\n\t]/, "$what is UTF-8 without control characters") or diag($bytes =~ s/([^ -~\n])/sprintf '<%02x>', ord $1/ger);
}

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', q{SELECT format('CREATE ROLE %I LOGIN PASSWORD ''secret''', E'a\033]2;t\007\r\302\2332Jb') \gexec});
my $t = Tanist->new(cluster => $c)->set('database *', dbname => 'app');
$t->start;
my $client = $t->wire($name, user => $name, password => 'secret', parameters => { application_name => $name });
is($client->value(qq{SELECT 1 AS "$name"}), 1, 'a client with such a name, database and statement');
ok(!eval { $t->wire($broken, user => $_, password => 'wrong')->value('SELECT 1') }, 'a failed login is logged') for $name, $broken;
is(($t->cli('pause', $name))[0], 0, 'its database is paused');

for my $command (qw(status pools events)) {
    for my $format (qw(table tsv json)) {
        my (undef, $out, $err) = $t->cli($command, '-f', $format);
        is_plain("$out$err", "$command as $format");
        like($out, qr/\Q$shown\E/, "$command as $format shows the name") if $format ne 'json' && $command ne 'events';
        ok(eval { decode_json($out) }, "$command is valid JSON") if $format eq 'json';
    }
}
my @users = map { encode('UTF-8', $_->{user}) } @{ decode_json(($t->cli('pools', '-f', 'json'))[1]) };
ok((grep { $_ eq $name } @users), 'JSON has the exact name');
is_plain(join('', ($t->cli('resume', $name))[ 1, 2 ]), 'the answer of resume');

for my $args ([ 'drain', $name ], [ 'drain', $broken ], [$name]) {
    my ($rc, $out, $err) = $t->cli(@$args);
    like($err, qr/\Q$shown\E|c\\x9b2Jd/, 'an error message shows the name');
    is_plain("$out$err", 'the error message');
}

$t->set('tanist', log_format => 'text')->write_conf;
my $mark = $t->log_offset;
is(($t->cli('reload'))[0], 0, 'the log is switched to text');
eventually_ok(sub { eval { $t->wire('app', user => $name, password => 'wrong') }; $t->log_text($mark) =~ /client\.auth\.failed: .*\Q$shown\E/ },
    'the text log shows the name');
is_plain($t->log_text(0), 'the log');
done_testing();
