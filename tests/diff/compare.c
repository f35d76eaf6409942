#include "compare.h"

#include <stdio.h>
#include <string.h>

#include "proxy/wire/decode.h"
#include "proxy/wire/frame.h"
#include "tests/unit/wire_readers.h"

enum { FIRST_NORMAL_OID = 16384, FIELDS = 18 /* of a column in RowDescription, behind its name */ };

const char compare_new_columns[] = "what was prepared again returns other columns";
const char compare_stranded[] = "a transaction must run again on the primary";
const char compare_undescribed[] = "a Describe has kept a failed transaction from ending";
const char compare_lent[] = "currval() is not known any more";

static bool same_oid(struct oids *o, uint32_t d, uint32_t p)
{
    if (d < FIRST_NORMAL_OID || p < FIRST_NORMAL_OID)
        return d == p;
    for (int i = 0; i < o->n; i++)
        if (o->direct[i] == d || o->proxied[i] == p)
            return o->direct[i] == d && o->proxied[i] == p;
    if (o->n == OIDS_MAX)
        o->n = 0;
    o->direct[o->n] = d;
    o->proxied[o->n++] = p;
    return true;
}

static bool same_columns(struct oids *o, struct reader d, struct reader p)
{
    const unsigned n = read_u16(&d);
    if (read_u16(&p) != n)
        return false;
    for (unsigned i = 0; i < n; i++) {
        const char *a = read_cstr(&d), *b = read_cstr(&p);
        const uint8_t *x = read_bytes(&d, FIELDS), *y = read_bytes(&p, FIELDS);
        if (!a || !b || !x || !y || strcmp(a, b) != 0 || !same_oid(o, be32(x), be32(y)) ||
            be16(x + 4) != be16(y + 4) || !same_oid(o, be32(x + 6), be32(y + 6)) ||
            memcmp(x + 10, y + 10, FIELDS - 10) != 0)
            return false;
    }
    return reader_done(&d) && reader_done(&p);
}

static bool same_types(struct oids *o, struct reader d, struct reader p)
{
    const unsigned n = read_u16(&d);
    if (read_u16(&p) != n)
        return false;
    for (unsigned i = 0; i < n; i++)
        if (!same_oid(o, read_u32(&d), read_u32(&p)))
            return false;
    return reader_done(&d) && reader_done(&p);
}

/* Empty if it is no error, or has not got it. */
static struct slice error_field(const uint8_t *m, char field)
{
    struct slice s;
    const bool has =
        m[0] == 'E' && decode_error_field(m + FRAME_HEADER, be32(m + 1) - 4, field, &s);
    return has ? s : (struct slice){0};
}

static bool has_code(const uint8_t *m, const char *sqlstate)
{
    struct slice code;
    return (m[0] == 'E' || m[0] == 'N') &&
           decode_error_field(m + FRAME_HEADER, be32(m + 1) - 4, 'C', &code) &&
           slice_eq(code, sqlstate);
}

static bool is_fatal(const uint8_t *m)
{
    return slice_eq(error_field(m, 'V'), "FATAL");
}

/* A Describe of a statement that returns nothing, in a failed transaction: a server that has not got it cannot be given it
 * there, and says 25P02 to the hidden Parse (tests/diff/README). */
static bool is_undescribed(const uint8_t *d, const uint8_t *p)
{
    return d[0] == 't' && has_code(p, "25P02") &&
           slice_eq(error_field(p, 'R'), "exec_parse_message");
}

/* What tanist says in place of a server that cannot: the place in PostgreSQL's source is another one, or missing. */
static bool is_placeless(const uint8_t *m)
{
    return has_code(m, "25P02") || has_code(m, "0A000") || has_code(m, "57P01") ||
           slice_eq(error_field(m, 'M'), "canceling statement due to user request") ||
           slice_eq(error_field(m, 'M'), "canceling statement due to statement timeout");
}

/* The next field that is not among those. */
static const char *field(const char *at, const char *without)
{
    while (*at && strchr(without, *at))
        at += strlen(at) + 1;
    return at;
}

/* Up to the name of a function in "PL/pgSQL function s.f() line 1": its schema is told if the server's search_path did not
 * have it when the server compiled it, whoever's call that was for. */
static const char *past_schema(const char *at, const char *begin)
{
    static const char before[] = "PL/pgSQL function ";
    const size_t n = sizeof(before) - 1;
    if (at < begin + n || memcmp(at - n, before, n) != 0)
        return at;
    const size_t word = strcspn(at, ".( \n\"");
    return at[word] == '.' ? at + word + 1 : at;
}

static bool same_field(const char *a, const char *b)
{
    const char *const begins[] = {a, b};
    if (*a != 'W')
        return strcmp(a, b) == 0;
    for (;; a++, b++) {
        a = past_schema(a, begins[0]);
        b = past_schema(b, begins[1]);
        if (*a != *b || !*a)
            return *a == *b;
    }
}

static bool same_error(const uint8_t *d, const uint8_t *p)
{
    /* Who waits for a lock tells the place of the row, too. */
    const char *without = is_placeless(d) && is_placeless(p)             ? "FLR"
                          : has_code(d, "55P03") && has_code(p, "55P03") ? "W"
                                                                         : "";
    const char *a = field((const char *)d + FRAME_HEADER, without);
    const char *b = field((const char *)p + FRAME_HEADER, without);
    while (*a && same_field(a, b)) {
        a = field(a + strlen(a) + 1, without);
        b = field(b + strlen(b) + 1, without);
    }
    return !*a && !*b;
}

/* An EXECUTE or a Bind gives a wrong number of values, or one that cannot be read, which PostgreSQL tells first; a server that could not
 * be given the statement, because it cannot be analysed any more, returns other columns, a lock is in the way, or the transaction has
 * failed, says that. */
static bool not_analysed(const uint8_t *d, const uint8_t *p)
{
    const struct slice code = error_field(p, 'C'), where = error_field(d, 'W');
    const bool of_values =
        (has_code(d, "42601") && slice_eq(error_field(d, 'R'), "EvaluateParams")) ||
        (has_code(d, "08P01") && slice_eq(error_field(d, 'R'), "exec_bind_message")) ||
        (where.n > 0 && strstr(where.p, " parameter $"));
    return of_values && code.n == 5 &&
           (memcmp(code.p, "42", 2) == 0 || memcmp(code.p, "3F", 2) == 0 ||
            memcmp(code.p, "55P03", 5) == 0 || memcmp(code.p, "0A000", 5) == 0 ||
            memcmp(code.p, "25P02", 5) == 0);
}

/* A Describe of a statement that cannot be analysed any more tells its parameters before the error; a server that could not be given it
 * tells the error only. */
static bool is_told_early(const struct buf *direct, size_t at, const uint8_t *p)
{
    const size_t next = at + be32(direct->p + at + 1) + 1;
    return direct->p[at] == 't' && p[0] == 'E' && next < direct->n && direct->p[next] == 'E' &&
           same_error(direct->p + next, p);
}

/* A Describe of such an EXECUTE finds no statement that could return something; then comes the error. */
static bool is_told_late(const uint8_t *d, const struct buf *proxied, size_t at)
{
    const size_t next = at + be32(proxied->p + at + 1) + 1;
    return d[0] == 'E' && proxied->p[at] == 'n' && next < proxied->n && proxied->p[next] == 'E' &&
           same_error(d, proxied->p + next);
}

/* A backend sends what precedes its first row only together with the error that terminates it. */
static bool is_cut_off(const uint8_t *d, const uint8_t *p)
{
    return strchr("12T", d[0]) && has_code(p, "57P01");
}

/* The snapshot of a READ ONLY transaction is a replica's, and the statement needs the primary: documented. */
static bool is_stranded(const uint8_t *m)
{
    static const char text[] = "this statement needs the primary";
    const struct slice message = error_field(m, 'M');
    return has_code(m, "40001") && message.n >= sizeof(text) - 1 &&
           memcmp(message.p, text, sizeof(text) - 1) == 0;
}

/* The server of a session that had not asked for 50 ms was lent to others: documented. */
static bool is_lent(const uint8_t *m)
{
    static const char text[] = " is not yet defined in this session";
    const struct slice message = error_field(m, 'M');
    return has_code(m, "55000") && message.n >= sizeof(text) - 1 &&
           memcmp(message.p + message.n - (sizeof(text) - 1), text, sizeof(text) - 1) == 0;
}

/* It was executed by SQL: of a Bind, the error is the same. */
static bool has_new_columns(const uint8_t *d, const uint8_t *p)
{
    return has_code(d, "0A000") && (p[0] == 'T' || p[0] == 'D' || p[0] == 'C') &&
           slice_eq(error_field(d, 'R'), "RevalidateCachedQuery");
}

static size_t next_ready(const struct buf *b, size_t at)
{
    while (at < b->n && b->p[at] != 'Z')
        at += be32(b->p + at + 1) + 1;
    return at;
}

static bool same(struct oids *o, const uint8_t *d, const uint8_t *p)
{
    const uint32_t n = be32(d + 1), m = be32(p + 1);
    if (d[0] != p[0])
        return false;
    if (d[0] == 'T')
        return same_columns(o, reader_of(d + FRAME_HEADER, n - 4),
                            reader_of(p + FRAME_HEADER, m - 4));
    if (d[0] == 't')
        return same_types(o, reader_of(d + FRAME_HEADER, n - 4),
                          reader_of(p + FRAME_HEADER, m - 4));
    if (d[0] == 'E' || d[0] == 'N')
        return same_error(d, p);
    return n == m && memcmp(d + 1, p + 1, n) == 0;
}

/* tanist holds CommandComplete and CloseComplete back until the commit is known, so the notices of a
 * deferred trigger overtake them. Returns true, and moves `at` behind them all, if only that differs. */
static bool skip_commit_notices(struct oids *o, const struct buf *direct, const struct buf *proxied)
{
    size_t d = o->at[0], p = o->at[1];
    while (d < direct->n && (direct->p[d] == 'C' || direct->p[d] == '3'))
        d += be32(direct->p + d + 1) + 1;
    const size_t held = d - o->at[0];
    while (d < direct->n && p < proxied->n && direct->p[d] == 'N' &&
           same(o, direct->p + d, proxied->p + p)) {
        d += be32(direct->p + d + 1) + 1;
        p += be32(proxied->p + p + 1) + 1;
    }
    if (p + held > proxied->n || memcmp(direct->p + o->at[0], proxied->p + p, held) != 0)
        return false;
    o->at[0] = d;
    o->at[1] = p + held;
    return true;
}

/* "Error 42601", "ReadyForQuery T": enough to tell one bug from another. */
static void describe(const struct buf *b, size_t at, char *out, size_t cap)
{
    if (at >= b->n) {
        snprintf(out, cap, "nothing");
        return;
    }
    const uint8_t *m = b->p + at;
    const size_t n = be32(m + 1) - 4;
    struct slice code;
    if ((m[0] == 'E' || m[0] == 'N') && decode_error_field(m + FRAME_HEADER, n, 'C', &code))
        snprintf(out, cap, "%s %.*s", msgtype_name(FRAME_BACKEND, m[0]), (int)code.n, code.p);
    else if (m[0] == 'Z')
        snprintf(out, cap, "%s %c", msgtype_name(FRAME_BACKEND, m[0]), m[5]);
    else if (m[0] == 'S')
        snprintf(out, cap, "%s %s", msgtype_name(FRAME_BACKEND, m[0]),
                 (const char *)m + FRAME_HEADER);
    else
        snprintf(out, cap, "%s", msgtype_name(FRAME_BACKEND, m[0]));
}

static const char *differ(const struct buf *d, const struct buf *p, const size_t at[2], char *what,
                          size_t cap)
{
    char a[96], b[96];
    describe(d, at[0], a, sizeof(a));
    describe(p, at[1], b, sizeof(b));
    snprintf(what, cap, "directly: %s; through the port: %s", a, b);
    return what;
}

const char *compare_messages(struct oids *o, const struct buf *direct, const struct buf *proxied,
                             char *what, size_t cap)
{
    size_t *at = o->at;
    at[0] = at[1] = 0;
    while (at[0] < direct->n && at[1] < proxied->n) {
        const uint8_t *d = direct->p + at[0], *p = proxied->p + at[1];
        if (d[0] == 'N' && has_code(d, "22P06") &&
            p[0] == 'E') { /* told of a Parse that was ours */
            at[0] += be32(d + 1) + 1;
            continue;
        }
        if (d[0] == 'C' && p[0] == 'N' && skip_commit_notices(o, direct, proxied))
            continue;
        if (is_told_late(d, proxied, at[1])) {
            at[1] += be32(p + 1) + 1;
            continue;
        }
        if (is_told_early(direct, at[0], p) || is_cut_off(d, p)) {
            at[0] += be32(d + 1) + 1;
            continue;
        }
        if (is_undescribed(d, p)) {
            at[0] = next_ready(direct, at[0]);
            at[1] = next_ready(proxied, at[1]);
            if (at[0] < direct->n && direct->p[at[0] + FRAME_HEADER] != 'E')
                return compare_undescribed;
            continue;
        }
        if (!same(o, d, p) && !not_analysed(d, p)) {
            if (has_new_columns(d, p))
                return compare_new_columns;
            return is_stranded(p) ? compare_stranded
                   : is_lent(p)   ? compare_lent
                                  : differ(direct, proxied, at, what, cap);
        }
        at[0] += be32(d + 1) + 1;
        at[1] += be32(p + 1) + 1;
        if (is_fatal(d))
            return NULL;
    }
    if (at[0] < direct->n || at[1] < proxied->n)
        return differ(direct, proxied, at, what, cap);
    return NULL;
}

const char *compare_notes(const struct buf *direct, const struct buf *proxied)
{
    size_t i = 0, j = 0;
    while (i < direct->n && j < proxied->n) {
        const uint8_t *d = direct->p + i, *p = proxied->p + j;
        const uint32_t n = be32(d + 1);
        /* Behind the process id. */
        if (n != be32(p + 1) || memcmp(d + FRAME_HEADER + 4, p + FRAME_HEADER + 4, n - 8) != 0)
            return "another notification";
        i += n + 1;
        j += n + 1;
    }
    return i < direct->n    ? "a notification is missing"
           : j < proxied->n ? "a notification too many"
                            : NULL;
}

/* The value of a parameter: the last one counts, as it does for every client. NULL: not there. */
static const char *parameter(const struct buf *b, const char *name)
{
    const char *value = NULL;
    for (size_t i = 0; i < b->n; i += be32(b->p + i + 1) + 1) {
        const char *at = (const char *)b->p + i + FRAME_HEADER;
        if (b->p[i] == 'S' && strcmp(at, name) == 0)
            value = at + strlen(at) + 1;
    }
    return value;
}

const char *compare_hello(const struct buf *direct, const struct buf *proxied, char *what,
                          size_t cap)
{
    const struct buf *both[2] = {direct, proxied};
    for (int k = 0; k < 2; k++) {
        for (size_t i = 0; i < both[k]->n; i += be32(both[k]->p + i + 1) + 1) {
            const char *name = (const char *)both[k]->p + i + FRAME_HEADER;
            const char *a = parameter(direct, name), *b = parameter(proxied, name);
            if (both[k]->p[i] == 'S' && a && b && strcmp(a, b) == 0)
                continue;
            /* PostgreSQL 13 does not report it; tanist does, for target_session_attrs. */
            if (!a && b && strcmp(name, "in_hot_standby") == 0 && strcmp(b, "off") == 0)
                continue;
            snprintf(what, cap, "login: %s is %s directly, %s through the port", name,
                     a ? a : "missing", b ? b : "missing");
            return what;
        }
    }
    return NULL;
}

static bool refusal(const struct buf *b, struct msg_error *e)
{
    for (size_t i = 0; i < b->n; i += be32(b->p + i + 1) + 1)
        if (b->p[i] == 'E')
            return decode_error(b->p + i + FRAME_HEADER, be32(b->p + i + 1) - 4, e) == 0;
    return false;
}

static bool same_slice(struct slice a, struct slice b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

const char *compare_refusal(const struct buf *direct, const struct buf *proxied)
{
    struct msg_error d, p;
    if (!refusal(direct, &d) || !refusal(proxied, &p))
        return "login: an error on one side only";
    if (!same_slice(d.severity, p.severity) || !same_slice(d.sqlstate, p.sqlstate) ||
        !same_slice(d.message, p.message) || !same_slice(d.detail, p.detail) ||
        !same_slice(d.hint, p.hint))
        return "login: another error";
    return NULL;
}
