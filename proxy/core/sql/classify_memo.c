#include "classify_memo.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "catalog_names.h"
#include "classify_scan.h"
#include "sqllex.h"

/* A text while its shape is made. */
struct shaping {
    const char *from, *p, *end;
    char *to, *limit;
};

#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
/* Sixteen bytes; a comparison sets those that it is true of to 255. */
typedef uint8_t bytes16 __attribute__((vector_size(16)));

/* The place of the first byte of v that needs inspection: a digit, a quote, a dollar, what may begin a comment, and a few more. 16:
 * there is none. */
static ALWAYS_INLINE size_t find_odd(bytes16 v)
{
    const bytes16 quotes = (bytes16)(v - '"' <= '\'' - '"'),
                  digits = (bytes16)(v - '-' <= '9' - '-');
    const bytes16 odd = quotes | (digits & (bytes16)(v != '.'));
    uint64_t w[2];
    memcpy(w, &odd, sizeof(w));
    if (LIKELY((w[0] | w[1]) == 0))
        return 16;
    return w[0] ? (size_t)__builtin_ctzll(w[0]) / 8 : 8 + (size_t)__builtin_ctzll(w[1]) / 8;
}

static bool is_class(char c, unsigned class)
{
    return (lex_classes[(uint8_t)c] & class) != 0;
}

static bool copy_until(struct shaping *s, const char *to)
{
    const size_t n = (size_t)(to - s->p);
    if (to - s->p > s->limit - s->to)
        return false;
    memcpy(s->to, s->p, n);
    s->to += n;
    s->p = to;
    return true;
}

/* A number, of which a zero is left; or digits of a name or a parameter, which stay. */
static bool shape_digits(struct shaping *s)
{
    const char *to = s->p + 1;
    while (to < s->end && is_class(*to, LEX_CLASS_DIGIT))
        to++;
    if (s->p > s->from && is_class(s->p[-1], LEX_CLASS_IDENT))
        return copy_until(s, to);
    *s->to++ = '0';
    s->p = to;
    return true;
}

/* A doubled quote makes two strings of one, always in the same places. Where a command names synchronous_commit in a string,
 * the value counts. */
static bool shape_string(struct shaping *s)
{
    const char *const open = s->p;
    const char *close = memchr(open + 1, '\'', (size_t)(s->end - open - 1));
    if (!close || (open > s->from && (is_class(open[-1], LEX_CLASS_IDENT) || open[-1] == '&')))
        return false;
    if (close - open < SCAN_SETTING_MAX &&
        scan_names_sync_commit((struct slice){open, (size_t)(close - open)}))
        return false;
    if (catalog_names_time_literal((struct slice){open, (size_t)(close + 1 - open)}))
        return false;
    *s->to++ = '\'';
    s->p = close + 1;
    return true;
}

/* The byte at p is odd. */
static bool shape_odd(struct shaping *s)
{
    const char next = s->end - s->p > 1 ? s->p[1] : '\0';
    const char *close;
    switch (*s->p) {
    case '\'':
        return shape_string(s);
    case '"':
        close = memchr(s->p + 1, '"', (size_t)(s->end - s->p - 1));
        return close && copy_until(s, close + 1);
    case '$':
        if (!is_class(next, LEX_CLASS_DIGIT))
            return false;
        break;
    case '-':
        if (next == '-')
            return false;
        break;
    case '/':
        if (next == '*')
            return false;
        break;
    default:
        if (is_class(*s->p, LEX_CLASS_DIGIT))
            return shape_digits(s);
        break;
    }
    *s->to++ = *s->p++;
    return true;
}

/* Copies up to an odd byte, the end of the text or that of the room. */
static void shape_plain(struct shaping *s)
{
    const char *p = s->p, *const end = s->end;
    char *to = s->to, *const limit = s->limit;
    size_t n = 16;
    bytes16 v;
    for (; end - p >= 16 && to <= limit && n == 16; p += n, to += n) {
        memcpy(&v, p, 16);
        memcpy(to, &v, 16);
        n = find_odd(v);
    }
    if (n == 16 && to <= limit) {
        const size_t left = (size_t)(end - p);
        v = (bytes16){0};
        memcpy(&v, p, left);
        memcpy(to, &v, 16);
        n = find_odd(v);
        n = n < left ? n : left;
        p += n;
        to += n;
    }
    s->p = p;
    s->to = to;
}

bool memo_shape_of(struct slice sql, struct memo_shape *out)
{
    char *const to = (char *)out->words;
    struct shaping s = {sql.p, sql.p, sql.p + sql.n, to, to + sizeof(out->words) - 16};
    for (;;) {
        shape_plain(&s);
        if (s.to > s.limit)
            return false;
        if (s.p == s.end)
            break;
        if (!shape_odd(&s))
            return false;
    }
    memset(s.to, 0, 8);
    out->n = (size_t)(s.to - to);
    return true;
}
#else
bool memo_shape_of(struct slice sql, struct memo_shape *out)
{
    (void)sql, (void)out;
    return false;
}
#endif

static uint64_t hash_of(const struct memo_shape *shape)
{
    return catalog_hash(shape->words, shape->n);
}

uint64_t memo_shape_hash(struct slice sql)
{
    struct memo_shape shape;
    return memo_shape_of(sql, &shape) ? hash_of(&shape) : 0;
}

/* The same for every text of its shape, and nothing in it but its token is borrowed, which is no value for these reasons. */
static bool is_lasting(const struct classification *k)
{
    const bool usual = k->reason == REASON_NONE || k->reason == REASON_DML ||
                       k->reason == REASON_LOCKING || k->reason == REASON_TRANSACTION ||
                       k->reason == REASON_VOLATILE_FUNCTION;
    const bool borrows = k->n_settings || k->prepared.n || k->hint.n || k->modules.n;
    return usual && !borrows && !(k->facts & (FACT_BY_VALUE | FACT_BY_PATH | FACT_SYNC_COMMIT));
}

static void remember(struct memo_entry *e, uint64_t key, const struct memo_shape *shape,
                     const struct classification *k)
{
    const char *text = (const char *)e->shape.words;
    e->key = key;
    e->cls = *k;
    memcpy(&e->shape, shape, sizeof(*shape));
    e->cls.token.p = k->token.n ? memmem(text, shape->n, k->token.p, k->token.n) : NULL;
    if (k->token.n && !e->cls.token.p) /* a value */
        e->key = 0;
}

const struct classification *classify_again(struct classify_memo *m, struct slice sql,
                                            const struct catalog *cat,
                                            const struct classify_opts *opts,
                                            struct classification *fresh)
{
    struct memo_shape shape;
    const uint64_t key = memo_key(cat, opts);
    if (!cat || (opts && opts->syntax != LEX_STANDARD) || !memo_shape_of(sql, &shape)) {
        classify_sql(sql, cat, opts, fresh);
        return fresh;
    }
    const size_t words = (shape.n + 7) / 8;
    const uint64_t plain = hash_of(&shape), hash = plain ^ key;
    const size_t set = (hash ^ hash >> 32) % MEMO_SETS;
    struct memo_entry *e = m->entries[set];
    for (uint8_t way = 0; way < MEMO_WAYS; way++, e++) {
        if (e->key == key && e->shape.n == shape.n &&
            memcmp(e->shape.words, shape.words, words * sizeof(*shape.words)) == 0) {
            m->last[set] = way;
            return &e->cls;
        }
    }
    classify_sql(sql, cat, opts, fresh);
    fresh->shape = plain;
    if (is_lasting(fresh)) {
        m->last[set] ^= 1;
        remember(&m->entries[set][m->last[set]], key, &shape, fresh);
    }
    return fresh;
}
