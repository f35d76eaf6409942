/* A remembered verdict is that of classify_sql, whatever the values are: over the corpus, with values that matter somewhere put
 * in at random, so that most texts meet an entry that another text has made. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proxy/core/sql/classify_memo.h"
#include "proxy/core/sql/sqllex.h"
#include "replication/base/attrs.h"
#include "replication/base/prng.h"
#include "classify_catalog.h"

enum { TEXT_MAX = 16 * 1024, VARIANTS = 8 };

static const char *const numbers[] = {"1", "42", "007", "3.14", "1.", ".5", "1e5", "1e-7", "0"};
static const char *const strings[] = {
    "''",
    "'x'",
    "'it''s'",
    "''''",
    "'my.var'",
    "'work_mem'",
    "'synchronous_commit'",
    "'SET Synchronous_Commit = off'",
    "'it''s synchronous_commit'",
    "'off'",
    "'true'",
    "'\"'",
    "'--'",
    "'/* tanist: primary */'",
    "'$$'",
    "';'",
    "'\\'",
    "'a'\n'b'",
    "E'a\\'b'",
    "N'x'",
    "$$it's$$",
    "'\xc3\xa9'",
    "'synchronous_commit is named in a string that is longer than the longest name of a setting, "
    "so it "
    "is data'",
};

static const char *const texts[] = {
    "select 1",
    "select abalance from pgbench_accounts where aid = 5",
    "SELECT a1, \"b'2\", t.c3 FROM t1 WHERE x1 = 5 AND y = 'z' AND $1 = 6",
    "select set_config('a', 'b', true)",
    "select current_setting('a')",
    "insert into t select set_config('a', 'b', true)",
    "insert into t values (1, 'a')",
    "insert into t values (1, 'a'); alter role x set synchronous_commit = 'on'",
    "insert into t values (1, 'a'); set a.b = 'x'; set work_mem = 5",
    "insert into t values (1, 'a'); set time zone 'x'",
    "insert into t values (1, 'a'); set synchronous_commit = 0",
    "insert into t values (1, 'a'); prepare a1 as select 1; execute a1(1); savepoint b1",
    "insert into t values (1, 'a'); select 'x' 5 (",
    "update pg_settings set setting = 'x' where name = 'y'",
    "update t set a = -1, b = a - 1, c = a/2 where d = 'x'",
    "select nextval('a'), pg_advisory_xact_lock(1), pg_notify('a', 'b')",
    "select pg_advisory_lock(1)",
    "select currval('a')",
    "select 1 from t where a = 'x' for update",
    "select 'a' 'b'",
    "select 1else 2",
    "select case when 1then'x'end",
    "select lower ( 'a' ) , unknown(1, 'x')",
    "begin",
    "BEGIN ISOLATION LEVEL REPEATABLE READ",
    "start transaction read only",
    "commit",
    "end;",
    "rollback",
    "prepare transaction 'x'",
    "commit prepared 'x'",
    "set application_name to 'x'",
    "set local a.b = 'x'",
    "set synchronous_commit = 0",
    "listen x1",
    "savepoint a1",
    "execute a1(1)",
    "call p(1, 'x')",
    "do 'begin end'",
    "select 1 /* tanist: primary */",
    "select 1 -- it's",
    "select a - -1",
    "select U&'x'",
    "select 5&'3'",
    "select $1, $2, a$1",
    "copy t from stdin",
    "explain select 1",
    "select 'not closed",
    "select \"not closed",
    "select $1$",
};

static struct classify_memo memo;
static unsigned n_looked, n_remembered;

static void look(struct slice sql, const struct catalog *cat, const struct classify_opts *opts)
{
    struct classification plain, fresh;
    classify_sql(sql, cat, opts, &plain);
    const struct classification *k = classify_again(&memo, sql, cat, opts, &fresh);
    n_looked++;
    n_remembered += k != &fresh;
    struct classification got = *k;
    if (got.token.n != plain.token.n ||
        (plain.token.n && memcmp(got.token.p, plain.token.p, plain.token.n) != 0))
        fail_msg("token differs: %.*s", (int)sql.n, sql.p);
    got.token = plain.token;
    got.shape = plain.shape = 0; /* of the memo alone */
    /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): both were zeroed as a whole */
    if (memcmp(&got, &plain, sizeof(got)) != 0)
        fail_msg("verdict differs: %.*s", (int)sql.n, sql.p);
}

/* The same text with other values, in memory that ends with it. */
static void look_at_variant(struct prng *r, struct slice sql, const struct catalog *cat,
                            const struct classify_opts *opts)
{
    char buf[TEXT_MAX];
    struct strbuf b;
    struct lexer lx;
    const char *at = sql.p;
    strbuf_init(&b, buf, sizeof(buf));
    lex_init(&lx, sql, false);
    for (struct lex_token t = lex_next_raw(&lx); t.kind != LEX_END && t.kind != LEX_ERROR;
         t = lex_next_raw(&lx)) {
        strbuf_add(&b, at, (size_t)(t.text.p - at));
        at = t.text.p + t.text.n;
        if (t.kind == LEX_NUMBER)
            strbuf_adds(&b, numbers[prng_below(r, ARRAY_LEN(numbers))]);
        else if (t.kind == LEX_STRING)
            strbuf_adds(&b, strings[prng_below(r, ARRAY_LEN(strings))]);
        else
            strbuf_add(&b, t.text.p, t.text.n);
    }
    strbuf_add(&b, at, (size_t)(sql.p + sql.n - at));
    char *exact = malloc(b.n + 1);
    assert_non_null(exact);
    memcpy(exact, buf, b.n);
    look((struct slice){exact, b.n}, cat, opts);
    free(exact);
}

static void look_at_variants(struct prng *r, struct slice sql)
{
    const struct catalog *cat = classify_test_catalog();
    const struct classify_opts plain = {.path = slice_of("public")},
                               old = {.syntax = LEX_BACKSLASH};
    look(sql, cat, &plain);
    for (int i = 0; i < VARIANTS; i++)
        look_at_variant(r, sql, cat, &plain);
    look_at_variant(r, sql, cat, &old);
    look_at_variant(r, sql, NULL, &plain);
    look_at_variant(r, sql, cat, NULL);
}

static void test_same_verdict(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 15);
    for (int round = 0; round < 200; round++)
        for (size_t i = 0; i < ARRAY_LEN(texts); i++)
            look_at_variants(&r, slice_of(texts[i]));
    assert_true(n_remembered > n_looked / 4);
}

static void look_at_file(struct prng *r, const char *path)
{
    char *line = NULL;
    size_t cap = 0;
    ssize_t n;
    FILE *f = fopen(path, "rb");
    assert_non_null(f);
    while ((n = getline(&line, &cap, f)) > 0)
        if (n < TEXT_MAX)
            look_at_variants(r, (struct slice){line, (size_t)n - 1});
    free(line);
    fclose(f);
}

static void test_same_verdict_for_corpus(void **state)
{
    (void)state;
    struct prng r;
    glob_t g;
    prng_init(&r, 16);
    assert_int_equal(glob("tests/unit/data/corpus/*.sql", 0, NULL, &g), 0);
    n_looked = n_remembered = 0;
    for (size_t i = 0; i < g.gl_pathc; i++)
        look_at_file(&r, g.gl_pathv[i]);
    globfree(&g);
    assert_true(n_remembered > n_looked / 10);
}

static void test_other_catalog(void **state)
{
    (void)state;
    static uint64_t mem[64 * 1024];
    struct catalog writers;
    const size_t cap = catalog_size(1, 8);
    assert_true(cap <= sizeof(mem));
    assert_int_equal(catalog_init_plain(&writers, mem, cap), 0);
    assert_int_equal(catalog_add_function(&writers, slice_of("lower"), true), 0);
    catalog_seal(&writers);
    const struct classify_opts writes = {.override = &writers};
    n_remembered = 0;
    for (int i = 0; i < 3; i++) {
        look(slice_of("select lower('a')"), classify_test_catalog(), NULL);
        look(slice_of("select lower('a')"), classify_test_catalog(), &writes);
    }
    assert_int_equal(n_remembered, 4);
}

/* -- shapes ----------------------------------------------------------------------------------------------------------- */

static void assert_shape(const char *sql, const char *expected)
{
    struct memo_shape s;
    if (!memo_shape_of(slice_of(sql), &s)) {
        if (expected)
            fail_msg("no shape: %s", sql);
        return;
    }
    if (!expected || strcmp((const char *)s.words, expected) != 0 || s.n != strlen(expected))
        fail_msg("%s: %s", sql, (const char *)s.words);
}

static void test_shape(void **state)
{
    (void)state;
    assert_shape("", "");
    assert_shape("end", "end");
    assert_shape("select 12345", "select 0");
    assert_shape("SELECT abalance FROM pgbench_accounts WHERE aid = 12345;",
                 "SELECT abalance FROM pgbench_accounts WHERE aid = 0;");
    assert_shape("a = 'x' and b='it''s' and c1=1.5", "a = ' and b='' and c1=0.0");
    assert_shape("\"a'1\".\"b--\" = $12", "\"a'1\".\"b--\" = $12");
    assert_shape("a -- b", NULL);
    assert_shape("a /* b */", NULL);
    assert_shape("$$a$$", NULL);
    assert_shape("e'a'", NULL);
    assert_shape("'a", NULL);
}

static void test_shape_is_bounded(void **state)
{
    (void)state;
    static char sql[4 * sizeof(struct memo_shape)];
    struct {
        struct memo_shape shape;
        char guard[16];
    } out;
    static const char *const pieces[] = {"abcdefg ", "a1", "5,", "\"abcdefghijklm\" ",
                                         "''",       "-",  ".$1"};
    for (size_t i = 0; i < ARRAY_LEN(pieces); i++) {
        for (size_t n = 0; n < sizeof(sql); n++) {
            sql[n] = pieces[i][n % strlen(pieces[i])];
            memset(out.guard, 'x', sizeof(out.guard));
            const bool ok = memo_shape_of((struct slice){sql, n}, &out.shape);
            assert_true(!ok || out.shape.n <= sizeof(out.shape.words) - 8);
            for (size_t k = 0; k < sizeof(out.guard); k++)
                assert_int_equal(out.guard[k], 'x');
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_same_verdict),     cmocka_unit_test(test_same_verdict_for_corpus),
        cmocka_unit_test(test_other_catalog),    cmocka_unit_test(test_shape),
        cmocka_unit_test(test_shape_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
