#include "str.h"

#include <stdio.h>
#include <string.h>
#include <unistr.h>

#include "bug.h"

struct slice slice_of(const char *cstr)
{
    return (struct slice){.p = cstr ? cstr : "", .n = cstr ? strlen(cstr) : 0};
}

struct slice slice_trim(struct slice s)
{
    while (s.n && str_is_space(s.p[0])) {
        s.p++;
        s.n--;
    }
    while (s.n && str_is_space(s.p[s.n - 1]))
        s.n--;
    return s;
}

bool slice_same(struct slice a, struct slice b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

bool slice_eq(struct slice s, const char *cstr)
{
    return strlen(cstr) == s.n && (s.n == 0 || memcmp(s.p, cstr, s.n) == 0);
}

bool slice_starts(struct slice s, const char *cstr)
{
    const size_t n = strlen(cstr);
    return s.n >= n && memcmp(s.p, cstr, n) == 0;
}

bool slice_ieq(struct slice s, const char *cstr)
{
    if (strlen(cstr) != s.n)
        return false;
    for (size_t i = 0; i < s.n; i++) {
        if (str_lower(s.p[i]) != str_lower(cstr[i]))
            return false;
    }
    return true;
}

bool slice_eq_any(struct slice s, const char *const *words, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (slice_eq(s, words[i]))
            return true;
    return false;
}

bool slice_ieq_any(struct slice s, const char *const *words, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (slice_ieq(s, words[i]))
            return true;
    return false;
}

bool slice_is_ascii(struct slice s)
{
    for (size_t i = 0; i < s.n; i++)
        if ((uint8_t)s.p[i] > 127)
            return false;
    return true;
}

/* Eight bytes for each multiplication; statement texts are hashed on the hot path. */
uint64_t slice_hash(struct slice s)
{
    const uint64_t k = UINT64_C(0x9e3779b97f4a7c15);
    uint64_t h = k ^ (s.n * UINT64_C(0xff51afd7ed558ccd));
    while (s.n >= 8) {
        uint64_t v;
        memcpy(&v, s.p, 8);
        h = (h ^ v) * k;
        h ^= h >> 32;
        s.p += 8;
        s.n -= 8;
    }
    uint64_t tail = 0;
    if (s.n)
        memcpy(&tail, s.p, s.n);
    h = (h ^ tail) * k;
    h ^= h >> 29;
    h *= UINT64_C(0xc4ceb9fe1a85ec53);
    return h ^ (h >> 32);
}

void strbuf_init(struct strbuf *b, char *p, size_t cap)
{
    BUG_ON(cap == 0);
    b->p = p;
    b->cap = cap;
    strbuf_reset(b);
}

void strbuf_reset(struct strbuf *b)
{
    b->n = 0;
    b->truncated = false;
    b->p[0] = '\0';
}

void strbuf_add(struct strbuf *b, const char *p, size_t n)
{
    const size_t room = b->cap - 1 - b->n;
    if (n > room) {
        n = room;
        b->truncated = true;
    }
    if (n)
        memcpy(b->p + b->n, p, n);
    b->n += n;
    b->p[b->n] = '\0';
}

void strbuf_addc(struct strbuf *b, char c)
{
    strbuf_add(b, &c, 1);
}

void strbuf_adds(struct strbuf *b, const char *cstr)
{
    strbuf_add(b, cstr, strlen(cstr));
}

void strbuf_vaddf(struct strbuf *b, const char *fmt, va_list ap)
{
    const size_t room = b->cap - b->n;
    const int n = vsnprintf(b->p + b->n, room, fmt, ap);
    BUG_ON(n < 0);
    if ((size_t)n >= room) {
        b->n = b->cap - 1;
        b->truncated = true;
    } else {
        b->n += (size_t)n;
    }
}

void strbuf_vadd_line(struct strbuf *b, const char *fmt, va_list ap)
{
    const size_t start = b->n;
    strbuf_vaddf(b, fmt, ap);
    for (size_t i = start; i < b->n; i++)
        if (b->p[i] == '\n')
            b->p[i] = ' ';
    strbuf_addc(b, '\n');
}

void strbuf_addf(struct strbuf *b, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    strbuf_vaddf(b, fmt, ap);
    va_end(ap);
}

/* In Shift JIS and its like, the second byte of a character can be that of a backslash. One character
 * of SHIFT_JIS_2004 becomes a backslash when it is converted. */
static bool escapes_by_encoding(const char *cstr)
{
    for (const unsigned char *p = (const unsigned char *)cstr; *p; p++)
        if ((p[0] >= 0x80 && p[1] == '\\') || (p[0] == 0x81 && p[1] == '_'))
            return true;
    return false;
}

/* The tag is longer than any that the text has or begins. */
static void add_dollar_quoted(struct strbuf *b, const char *cstr)
{
    size_t length = 1;
    for (const char *p = strchr(cstr, '$'); p; p = strchr(p + 1, '$')) {
        const size_t taken = strspn(p + 1, "q");
        length = taken >= length ? taken + 1 : length;
    }
    for (int side = 0; side < 2; side++) {
        strbuf_addc(b, '$');
        for (size_t i = 0; i < length; i++)
            strbuf_addc(b, 'q');
        strbuf_addc(b, '$');
        strbuf_adds(b, side == 0 ? cstr : "");
    }
}

void strbuf_add_sql_literal(struct strbuf *b, const char *cstr)
{
    if (escapes_by_encoding(cstr)) {
        add_dollar_quoted(b, cstr);
        return;
    }
    if (strchr(cstr, '\\'))
        strbuf_addc(b, 'E');
    strbuf_addc(b, '\'');
    for (; *cstr; cstr++) {
        if (*cstr == '\'' || *cstr == '\\')
            strbuf_addc(b, *cstr);
        strbuf_addc(b, *cstr);
    }
    strbuf_addc(b, '\'');
}

void strbuf_add_sql_ident(struct strbuf *b, const char *cstr)
{
    strbuf_addc(b, '"');
    for (; *cstr; cstr++) {
        if (*cstr == '"')
            strbuf_addc(b, '"');
        strbuf_addc(b, *cstr);
    }
    strbuf_addc(b, '"');
}

size_t str_utf8_len(const char *p, size_t n)
{
    if (n == 0)
        return 0;
    const int len = (unsigned char)*p < 0x80 ? 1 : u8_mblen((const uint8_t *)p, n);
    return len > 0 ? (size_t)len : 0;
}

bool str_is_control(const char *p, size_t len)
{
    const unsigned char *u = (const unsigned char *)p;
    return len == 0 || u[0] < 0x20 || u[0] == 0x7f || (u[0] == 0xc2 && u[1] < 0xa0);
}

/* The letter behind the backslash that stands for c; 0 if there is none. */
static char escape_letter(char c)
{
    return c == '\n' ? 'n' : c == '\r' ? 'r' : c == '\t' ? 't' : '\0';
}

void strbuf_add_visible_char(struct strbuf *b, const char *p, size_t len)
{
    if (!str_is_control(p, len))
        strbuf_add(b, p, len);
    else if (escape_letter(*p))
        strbuf_addf(b, "\\%c", escape_letter(*p));
    else
        for (size_t i = 0; i < (len ? len : 1); i++)
            strbuf_addf(b, "\\x%02x", (unsigned char)p[i]);
}

void strbuf_add_json_char(struct strbuf *b, const char *p, size_t len)
{
    if (len == 0)
        strbuf_adds(b, "\\ufffd");
    else if (*p == '"' || *p == '\\')
        strbuf_addf(b, "\\%c", *p);
    else if (!str_is_control(p, len))
        strbuf_add(b, p, len);
    else if (escape_letter(*p))
        strbuf_addf(b, "\\%c", escape_letter(*p));
    else
        /* The last byte of a C1 character in UTF-8 is its code point. */
        strbuf_addf(b, "\\u%04x", (unsigned char)p[len - 1]);
}

void strbuf_add_conninfo(struct strbuf *b, const char *keyword, const char *value)
{
    strbuf_addf(b, "%s%s='", b->n ? " " : "", keyword);
    for (; *value; value++) {
        if (*value == '\'' || *value == '\\')
            strbuf_addc(b, '\\');
        strbuf_addc(b, *value);
    }
    strbuf_addc(b, '\'');
}

void strbuf_add_json(struct strbuf *b, const char *p, size_t n)
{
    strbuf_addc(b, '"');
    for (size_t i = 0; i < n;) {
        const size_t len = str_utf8_len(p + i, n - i);
        strbuf_add_json_char(b, p + i, len);
        i += len ? len : 1;
    }
    strbuf_addc(b, '"');
}

bool slice_copy(char *dst, size_t cap, struct slice s)
{
    if (s.n >= cap)
        return false;
    if (s.n)
        memcpy(dst, s.p, s.n);
    dst[s.n] = '\0';
    return true;
}

bool str_copy(char *dst, size_t cap, const char *src)
{
    BUG_ON(cap == 0);
    const size_t n = strlen(src);
    const size_t take = n < cap ? n : cap - 1;
    memmove(dst, src, take);
    dst[take] = '\0';
    return take == n;
}

int str_hex_digit(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    if (c >= 'a' && c <= 'f')
        return c - 'a' + 10;
    if (c >= 'A' && c <= 'F')
        return c - 'A' + 10;
    return -1;
}

bool slice_to_u64(struct slice s, uint64_t *out)
{
    uint64_t v = 0;
    if (s.n == 0)
        return false;
    for (size_t i = 0; i < s.n; i++) {
        if (!str_is_digit(s.p[i]))
            return false;
        const uint64_t digit = (uint64_t)(s.p[i] - '0');
        if (v > (UINT64_MAX - digit) / 10)
            return false;
        v = v * 10 + digit;
    }
    *out = v;
    return true;
}

bool str_to_u64(const char *s, uint64_t *out)
{
    return slice_to_u64(slice_of(s), out);
}

bool str_to_u64s(const char *text, uint64_t *out, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char word[24];
        const size_t n = strcspn(text, " \n");
        if (!slice_copy(word, sizeof(word), (struct slice){text, n}) || !str_to_u64(word, &out[i]))
            return false;
        text += n + (text[n] != '\0');
    }
    return true;
}

bool str_to_i64(const char *s, int64_t *out)
{
    const bool negative = *s == '-';
    uint64_t v;
    if (!str_to_u64(s + (negative || *s == '+'), &v))
        return false;
    if (v > (uint64_t)INT64_MAX + negative)
        return false;
    /* INT64_MIN has no positive twin, so it is made from -(v - 1) - 1. */
    *out = negative && v ? -(int64_t)(v - 1) - 1 : (int64_t)v;
    return true;
}

static unsigned min3(unsigned a, unsigned b, unsigned c)
{
    const unsigned ab = a < b ? a : b;
    return ab < c ? ab : c;
}

/* Insertions, deletions, substitutions, and swaps of two neighbours (the commonest slip) count one each. */
unsigned str_distance(const char *a, const char *b, unsigned max)
{
    enum { LEN_MAX = 64 };
    const size_t na = strlen(a), nb = strlen(b);
    unsigned rows[3][LEN_MAX + 1];
    if (na > LEN_MAX || nb > LEN_MAX)
        return max + 1;

    unsigned *before = rows[0], *last = rows[1], *row = rows[2];
    for (size_t j = 0; j <= nb; j++) {
        last[j] = (unsigned)j;
        before[j] = 0;
    }
    for (size_t i = 1; i <= na; i++) {
        row[0] = (unsigned)i;
        for (size_t j = 1; j <= nb; j++) {
            row[j] = min3(last[j] + 1, row[j - 1] + 1, last[j - 1] + (a[i - 1] != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] &&
                before[j - 2] + 1 < row[j])
                row[j] = before[j - 2] + 1;
        }
        unsigned *spare = before;
        before = last;
        last = row;
        row = spare;
    }
    return last[nb] > max ? max + 1 : last[nb];
}

struct slice str_list_next(const char **list)
{
    const struct slice item = {*list, strcspn(*list, ",")};
    *list += item.n + (item.p[item.n] == ',');
    return slice_trim(item);
}

int str_list_index(const char *list, const char *item)
{
    for (int at = 0; *list; at++)
        if (slice_eq(str_list_next(&list), item))
            return at;
    return -1;
}
