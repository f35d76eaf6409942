/* Random texts in every client encoding that libpq knows. A server converts a text before it reads
 * it. So the lexer and the quoting must treat it like a copy in which no byte of a multibyte
 * character looks like ASCII. libpq tells where the characters end. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <libpq-fe.h>
#include <string.h>

#include "proxy/core/sql/mentions.h"
#include "proxy/core/sql/sqllex.h"
#include "replication/base/prng.h"

enum { ROUNDS = 1500, PIECES_MAX = 12, TEXT_ROOM = 512, ENCODINGS_MIN = 41 };

/* Only in an encoding that no server has can a later byte be below 128. */
static void add_character(struct prng *r, int encoding, struct strbuf *text)
{
    static const char leads[] = "\x81\x83\x95\xa1\xb1\xdf\xe0\xf0", trails[] = "\\\\\\_`{[^Ee9";
    const bool may_be_ascii = !pg_valid_server_encoding_id(encoding);
    char c[8] = {leads[prng_below(r, sizeof(leads) - 1)]};
    for (size_t i = 1; i < 4; i++)
        c[i] = may_be_ascii ? trails[prng_below(r, sizeof(trails) - 1)] : '\xa5';
    /* The third byte of a long character of GB18030 is above 127. */
    if (PQmblen(c, encoding) == 4)
        c[2] = '\x81';
    strbuf_add(text, c, (size_t)PQmblen(c, encoding));
}

static void make_text(struct prng *r, int encoding, char text[TEXT_ROOM])
{
    static const char *const pieces[] = {"'",  "'",  "E'", "\\", "\"", "$q$", "$",  "q", "$qq",
                                         "/*", "*/", "--", "\n", ";",  " ",   "U&", "1", "_"};
    struct strbuf b;
    strbuf_init(&b, text, TEXT_ROOM);
    for (unsigned n = prng_below(r, PIECES_MAX); n > 0; n--) {
        if (prng_below(r, 3) == 0)
            add_character(r, encoding, &b);
        else
            strbuf_adds(&b, pieces[prng_below(r, ARRAY_LEN(pieces))]);
    }
}

static void convert(const char *text, int encoding, char out[TEXT_ROOM])
{
    while (*text) {
        const int n = PQmblenBounded(text, encoding);
        for (int i = 0; i < n; i++, text++)
            *out++ = (char)(*text | (n > 1 ? 0x80 : 0));
    }
    *out = '\0';
}

static void check_tokens(const char *text, int encoding, enum lex_syntax backslash)
{
    char converted[TEXT_ROOM];
    struct lexer lx, server;
    convert(text, encoding, converted);
    lex_init(&lx, slice_of(text), lex_syntax_of(pg_encoding_to_char(encoding), NULL) | backslash);
    lex_init(&server, slice_of(converted), backslash);
    for (enum lex_kind kind = LEX_IDENT; kind > LEX_ERROR;) {
        const struct lex_token got = lex_next_raw(&lx), want = lex_next_raw(&server);
        if (got.kind != want.kind || got.text.n != want.text.n)
            fail_msg("%s: %s", pg_encoding_to_char(encoding), text);
        kind = got.kind;
    }
}

static void check_literal(const char *text, int encoding, enum lex_syntax backslash)
{
    char literal[TEXT_ROOM], converted[TEXT_ROOM], value[TEXT_ROOM], want[TEXT_ROOM];
    struct strbuf b;
    struct lexer lx;
    strbuf_init(&b, literal, sizeof(literal));
    strbuf_add_sql_literal(&b, text);
    convert(literal, encoding, converted);
    lex_init(&lx, slice_of(converted), backslash);
    const struct lex_token t = lex_next_raw(&lx);
    assert_true(lex_is_string(&t));
    assert_int_equal(t.text.n, b.n);

    const bool dollar = t.kind == LEX_DOLLAR, escapes = t.kind == LEX_ESTRING || backslash;
    const char *p = (dollar ? strchr(converted + 1, '$') : strchr(converted, '\'')) + 1;
    const char *const end = converted + t.text.n - (dollar ? (size_t)(p - converted) : 1);
    for (strbuf_init(&b, value, sizeof(value)); p < end; p++) {
        p += !dollar && (*p == '\'' || (escapes && *p == '\\'));
        strbuf_addc(&b, *p);
    }
    convert(text, encoding, want);
    assert_string_equal(value, want);
}

static void test_all_encodings(void **state)
{
    (void)state;
    struct prng r;
    int encoding = 0;
    prng_init(&r, 1);
    for (; encoding < ENCODINGS_MIN || *pg_encoding_to_char(encoding); encoding++) {
        for (unsigned round = 0; round < ROUNDS; round++) {
            const enum lex_syntax backslash = round % 2 ? LEX_BACKSLASH : LEX_STANDARD;
            char text[TEXT_ROOM];
            make_text(&r, encoding, text);
            check_tokens(text, encoding, backslash);
            check_literal(text, encoding, backslash);
        }
    }
}

static enum lex_kind first_kind(const char *sql, const char *encoding, const char *server_encoding)
{
    struct lexer lx;
    lex_init(&lx, slice_of(sql), lex_syntax_of(encoding, server_encoding));
    return lex_next(&lx).kind;
}

static void test_character_that_becomes_a_backslash(void **state)
{
    (void)state;
    assert_int_equal(first_kind("E'\x81_'", "SHIFT_JIS_2004", "UTF8"), LEX_ERROR);
    assert_int_equal(first_kind("E'\x81_''", "SHIFT_JIS_2004", "UTF8"), LEX_ESTRING);
    assert_int_equal(first_kind("E'\x81_'", "SHIFT_JIS_2004", "EUC_JIS_2004"), LEX_ESTRING);
    assert_int_equal(first_kind("E'\x81_'", "SJIS", "UTF8"), LEX_ESTRING);
}

static void test_name_that_depends_on_the_encoding(void **state)
{
    (void)state;
    char buf[LEX_NAME_MAX + 1];
    struct slice name;
    assert_false(lex_name_written(slice_of("\x83Z"), buf, &name));
    assert_false(lex_name_written(slice_of("\x95\\"), buf, &name));
    assert_true(lex_name_written(slice_of("\"\x83Z\""), buf, &name));
    assert_true(slice_eq(name, "\x83Z"));
    assert_true(lex_name_written(slice_of("Z\xc3\xa9z"), buf, &name));
    assert_true(slice_eq(name, "z\xc3\xa9z"));
}

static void on_target(void *arg, const struct mention *m)
{
    if (m->roles & MENTION_TARGET)
        *(uint64_t *)arg = m->key;
}

static void test_key_of_a_table(void **state)
{
    (void)state;
    uint64_t key = 0;
    (void)mentions_scan(slice_of("DELETE FROM a\x83Z\x95\\z"), MENTIONS_STATEMENTS,
                        lex_syntax_of("SJIS", "UTF8"), (struct mentions_sink){on_target, &key});
    assert_int_equal(key, mentions_key(slice_of("a\xe3\x82\xbb\xe8\xa1\xa8z")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_encodings),
        cmocka_unit_test(test_character_that_becomes_a_backslash),
        cmocka_unit_test(test_name_that_depends_on_the_encoding),
        cmocka_unit_test(test_key_of_a_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
