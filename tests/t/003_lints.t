# The lints of the folders find violations that are planted in a small tree.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TestEnv qw($top $binary);
use File::Basename qw(dirname);
use File::Path qw(make_path);
use IPC::Run ();
use Test::More;

my $tree = "$ENV{TESTDIR}/tmp_check/tree";
make_path($tree);
chdir $tree or die "$tree: $!\n";

sub put
{
    my ($file, $text) = @_;
    make_path(dirname($file));
    open my $out, '>', $file or die "$file: $!\n";
    print $out $text;
    return close $out;
}

# Writes and compiles STEM.c, which defines one function and calls the others.
sub unit
{
    my ($stem, $name, @callees) = @_;
    put("$stem.c", join('', map { "void $_(void);\n" } @callees) . "void $name(void) {" . join('', map { "$_();" } @callees) . "}\n");
    make_path(dirname("build/$stem"));
    return system('cc', '-c', '-o', "build/$stem.o", "$stem.c") == 0 || die "cc $stem.c failed\n";
}

# Returns the exit code and the complaints.
sub lint
{
    my ($name, @args) = @_;
    IPC::Run::run([ "$top/tests/tools/lint-$name", @args ], '>', \my $out, '2>', \my $err);
    return ($? >> 8) . " $err";
}

# ---- lint-calls ----

put('tests/folders', "# bottom first\nreplication  low\nproxy  high\n");
unit('replication/low', 'low');
unit("proxy/f$_", "f$_", 'low', 'f' . ($_ + 1) % 10) for 0 .. 9;
is(lint('calls', 'build'), '0 ', 'calls downwards and a circle of ten files pass');

unit('replication/up', 'up', 'f0');
is(lint('calls', 'build'), "1 replication/up.c: uses f0 of proxy/f0.c, but replication is below proxy\n", 'a call upwards');
unlink 'replication/up.c';
is(lint('calls', 'build'), '0 ', 'an object without its source does not count');

unit('replication/pgconn', 'pgconn_new');
unit('proxy/owner', 'owner', 'pgconn_new');
like(lint('calls', 'build'), qr{^1 proxy/owner\.c: uses pgconn_new; use a control connection}, 'a connection outside of the control connection');
unlink 'proxy/owner.c';

unit('proxy/new/x', 'x');
is(lint('calls', 'build'), "1 tests/folders: proxy/new has sources, but is not listed\n", 'a folder that is not listed');
unlink 'proxy/new/x.c';

unit('proxy/f9', 'f9', 'f10');
unit('proxy/f10', 'f10', 'f0');
like(lint('calls', 'build'), qr{^1 11 files call each other in a circle.* proxy/f10\.c }, 'a circle of eleven files');

unlink 'build/proxy/f10.o';
like(lint('calls', 'build'), qr{^[1-9].*run 'make' first}s, 'a missing object');

# ---- lint-includes ----

put('tests/folders', "replication/base\nproxy/pool\nproxy\nproxy/net/deeper\n");
put($_, '') for qw(proxy/own.h replication/base/loop.h);
put('proxy/net/deeper/crypto.c', qq{#include <openssl/ssl.h>\n#include "proxy/own.h"\n});
put('proxy/core/quiet.c', qq{/* malloc(1) */\nchar q = '"', *s = "time(0)";\n});
is(lint('includes'), '0 ', 'an adapter in any folder, comments and strings pass');

for (
    [ 'proxy/core/sql/a.c',   'void *p = malloc(1);',               'proxy/core/sql may not call malloc' ],
    [ 'proxy/import/a.c',     'long t = time(0);',                  'proxy/import may not call time' ],
    [ 'replication/core/a.c', '#include <unistd.h>',                'replication/core may not include <unistd.h>' ],
    [ 'replication/base/a.c', '#include <uv.h>',                    'replication/base may not include <uv.h>' ],
    [ 'proxy/wire/a.h',       '#include "replication/base/loop.h"', 'proxy/wire may not include replication/base/loop.h' ],
    [ 'replication/a.c',      '#include "proxy/own.h"',             'replication may not include proxy/own.h' ],
    [ 'proxy/pool/a.h',       '#include "proxy/own.h"',             'includes proxy/own.h, but proxy/pool is below proxy' ],
    [ 'proxy/a.c',            '#include <libpq-fe.h>',              'only its adapter may include <libpq-fe.h>' ],
    [ 'proxy/own.c',          '#include <stdio.h>',                 'the first include must be "own.h"' ],
    [ 'proxy/client/a.c',     'void f(void) { c->session.tx = 1; }', 'only proxy/session may assign to a session' ],
    [ 'proxy/net/a.c',        '#include "../own.h"',                '"../own.h" is neither in this folder nor a path from the top' ],
) {
    my ($file, $line, $complaint) = @$_;
    put($file, "/* two\n * lines */\n$line\n");
    is(lint('includes'), "1 $file:3: $complaint\n", $complaint);
    unlink $file;
}

# ---- lint-owners ----

my $client = "    /* Owner: proxy/net. */\n    struct part a, b[2];\n\n    /* Owner: none. */\n    int free;\n";
put('proxy/client/state/client.h', "struct client {\n$client};\n");
put('proxy/context/worker.h', "struct worker {\n    /* Owner: proxy/net. */\n    struct list all;\n};\n");
put('replication/cluster/cluster_state.h', "struct cluster {\n    /* Owner: proxy/net. */\n    int a;\n\n    int b;\n};\n");
put('proxy/net/owner.c', "void f(struct client *c) { c->a.n = 1; }\n");
put('proxy/reader.c', <<'END');
void f(struct client *c) { const struct part *p = &c->a; c->free = c->a.n == 1; c->a.other->n++; /* c->a.n = 1 */ }
void g(struct config *c) { c->a.n = 1; }
void client_new(struct client *c) { c->a.n = 1; }
END
is(lint('owners'), '0 ', 'the owner, the constructor, readers and other structs pass');

for (
    [ 'head->a.n = 1;',                    'client.a' ],
    [ 'head->b[i].n |= 1;',                'client.b' ],
    [ '--k->c->a.n;',                      'client.a' ],
    [ 'client_of(l)->a.n++;',              'client.a' ],
    [ 'memset(&head->a, 0, 1);',           'client.a' ],
    [ 'struct part *p = &head->a;',        'client.a' ],
    [ 'list_push_back(&head->w->all, n);', 'worker.all' ],
    [ 'm->clusters[i]->b = 1;',            'cluster.b' ],
) {
    my ($line, $part) = @$_;
    put('proxy/writer.c', "void f(struct client *head)\n{\n    $line\n}\n");
    is(lint('owners'), "1 proxy/writer.c:3: only proxy/net may write $part\n", $line);
}
unlink 'proxy/writer.c';

put('proxy/client/state/client.h', "struct client {\n    int stray;\n$client};\n");
is(lint('owners'), "1 proxy/client/state/client.h: client.stray has no owner\n", 'a member without an owner');

# ---- lint-marks ----

put('replication/core/observe/mark.h', "enum node_history {\n    HISTORY_SHARED = 0,\n    HISTORY_DIVERGED\n};\n");
put("replication/$_.c", "bool b = n->history == HISTORY_DIVERGED;\n") for qw(core/decide/history_judge service/status);
put('replication/planner.c', <<'END');
bool b = view_may(n, MARK_READ) && mark_row(m->marks[i].history)->site_lost; /* HISTORY_DIVERGED */
lag_fresh_at(&c->view.history, c->history.saved_lsn + HISTORY_MAX);
to->history = from->history;
END
is(lint('marks'), '0 ', 'questions to the table, its own files, texts and other histories pass');

for my $line ('if (mark == HISTORY_DIVERGED)', 'if (ok && v->nodes[i].history)', 'b = x->history == y->history;', 'switch (n->history) {',
    'if (!view_is_refused(n))', 'if (history_mark_of(m, name))', 'enum node_history h = n->history;') {
    put('replication/planner.c', "/* two\n * lines */\n$line\n");
    like(lint('marks'), qr{\A1 replication/planner\.c:3: tests a mark.*\n\z}, $line);
}

# ---- lint-schedule ----

# 009_targets.t tests its rules for queues and subjects.
local @ENV{ map { "QUEUE_$_" } qw(CI SLOW HOSTS TOOLS ALL) } = ('all release') x 5;
put('tests/subjects', " none *\n");
put("tests/t/$_.t", '') for qw(timed packaged);
my $rows = "timed 3/1.5 check\npackaged 300 release\n";
put('tests/schedule', $rows);
is(lint('schedule'), '0 ', 'a file with both times, and a file of the release check with its wall time pass');

put('tests/t/new.t', '');
my $untimed = "1 tests/t/new.t: tests/schedule lacks its wall and CPU time; run 'make schedule'\n";
is(lint('schedule'), $untimed, 'a file without a row');
put('tests/schedule', "${rows}new 20\n");
is(lint('schedule'), $untimed, 'a row without a CPU time');
put('tests/schedule', "${rows}new 2/0.5\ngone 2/0.5\n");
like(lint('schedule'), qr{^[1-9]\d* tests/schedule:4: there is no tests/t/gone\.t}, 'a row without a file');

# ---- lint-tokens ----

put('proxy/logs.c', 'LOG_AT(LOG_INFO, "pool.full", LOG_KV({"user", name(u)}, {"node", n}), "x"); log_error("pool.new", "x");');
put('replication/base/events.txt', "[Pools]\npool.full; debug; user\n    It is full.\npool.gone; info\n");
my $complaints = lint('tokens');
like($complaints, qr/\A1 .*\Q$_/s, $_) for 'pool.full lacks the level info', 'pool.full lacks the key node', 'event pool.new is not in', 'no code logs pool.gone';

# ---- lint-reference ----

put('proxy/http/metrics_table.c', qq(metrics[] = {\n    /* Pools */\n    GAUGE("bare", POOLS, "user", .column = "n"),\n};\n));
put('proxy/admin/columns.txt', "[SHOW LISTS]\nlist, gone\n    a name\n[SHOW GONE]\n");
put('doc/events.md', "<!-- make sample: events Pools -->\n<!-- end -->\n");
put("doc/$_.md", '') for qw(http console);
put('doc/architecture.md', '`pool/moved.h`');
$complaints = lint('reference', $binary);
like($complaints, qr/\A1 .*\Q$_/s, $_)
    for 'its meaning: pool.gone', 'events.md is out of date', 'the metric bare has no help', 'needs the lines <!-- make sample: metrics Pools',
    'the column items of SHOW LISTS has no description', 'SHOW LISTS has no column gone', 'there is no command SHOW GONE',
    'there is no pool/moved.h';

# ---- lint-shell ----

for my $line ('write_file "$f" <<<"$1" && stage=$1', 'works || { put_file "$f" root 600 "$old" && fail 1 x; }', "mv a b &&\n    sync .",
    'own_sql "$q" | write_file "$f"', 'edit_file "$f" "$(grep x "$f")"', 'write_file "$f" < <(list)') {
    put('script.sh', "# a comment\n$line\n");
    like(lint('shell', 'script.sh'), qr/^1 script\.sh:2: /, 'a hidden failure: ' . $line =~ s/\s+/ /gr);
}
put('script.sh', qq(cp a b && sync b &&\n    mv b c || fail 1 x\n[[ -f \$f ]] || write_file "\$f" <<<"\$text"\n));
is(lint('shell', 'script.sh'), '0 ', 'a list that ends in fail hides none');

chdir $top or die "$top: $!\n";
done_testing();
