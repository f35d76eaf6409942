#include "carried.h"

enum { MAGIC = 0x74616e73 /* "tans" */, CHANNEL_MAX = 63 };

/* The values of enum route_mode are 1 to this. */
enum { ROUTE_MODE_MAX = 3 };

/* One description of the form serves both ways: it is written to w or, if that is NULL, read from r. */
struct form {
    struct writer *w;
    struct reader *r;
};

static void u8(const struct form *f, uint8_t *v)
{
    if (f->w)
        write_u8(f->w, *v);
    else if (f->r)
        *v = read_u8(f->r);
}

/* Anything but 0 and 1 is no bool. */
static void flag(const struct form *f, bool *v)
{
    uint8_t byte = *v;
    u8(f, &byte);
    if (f->r)
        f->r->bad |= byte > 1;
    *v = byte == 1;
}

static void u32(const struct form *f, uint32_t *v)
{
    if (f->w)
        write_u32(f->w, *v);
    else if (f->r)
        *v = read_u32(f->r);
}

static void u64(const struct form *f, uint64_t *v)
{
    uint32_t high = (uint32_t)(*v >> 32), low = (uint32_t)*v;
    u32(f, &high);
    u32(f, &low);
    *v = (uint64_t)high << 32 | low;
}

static void i64(const struct form *f, int64_t *v)
{
    uint64_t bits = (uint64_t)*v;
    u64(f, &bits);
    *v = (int64_t)bits;
}

/* Its length, the text, and a NUL, so that it can be used where it lies. */
static void text(const struct form *f, struct slice *s)
{
    uint32_t n = (uint32_t)s->n;
    uint8_t end = 0;
    u32(f, &n);
    if (f->w)
        write_bytes(f->w, s->p, s->n);
    else if (f->r)
        *s = (struct slice){(const char *)read_bytes(f->r, n), n};
    u8(f, &end);
    if (f->r && (f->r->bad || end != 0)) {
        f->r->bad = true;
        *s = (struct slice){"", 0};
    }
}

static void min_lsn_form(const struct form *f, struct freshness *v)
{
    u64(f, &v->lsn);
    u32(f, &v->timeline);
    flag(f, &v->async_commit);
    flag(f, &v->dirty);
    flag(f, &v->dirty_async);
    flag(f, &v->open);
    i64(f, &v->incarnation);
    i64(f, &v->dirty_since);
    i64(f, &v->read_at);
    u64(f, &v->seen);
    i64(f, &v->seen_at);
    u64(f, &v->seen_upto);
    u64(f, &v->lost);
    u32(f, &v->lost_timeline);
    u64(f, &v->xid);
    i64(f, &v->xid_at);
    u64(f, &v->lost_xid);
    u64(f, &v->system_identifier);
}

static void session_form(const struct form *f, struct carried *c)
{
    uint32_t magic = MAGIC, version = CARRIED_VERSION;
    u32(f, &magic);
    u32(f, &version);
    if (f->r)
        f->r->bad |= magic != MAGIC || version != CARRIED_VERSION;
    text(f, &c->user);
    text(f, &c->database);
    text(f, &c->application);
    text(f, &c->peer);
    u32(f, &c->pid);
    u8(f, &c->key_len);
    for (size_t i = 0; i < sizeof(c->key); i++)
        u8(f, &c->key[i]);
    u8(f, &c->minor);
    u8(f, &c->route_mode);
    u32(f, &c->role);
    i64(f, &c->connected_at);
    u8(f, &c->level);
    u8(f, &c->route);
    flag(f, &c->has_max_lag);
    i64(f, &c->max_lag);
    text(f, &c->params);
    text(f, &c->base);
    text(f, &c->told);
    min_lsn_form(f, &c->floor);
    text(f, &c->min_lsn_node);
    u32(f, &c->touches);
    u32(f, &c->releases);
    u32(f, &c->facts);
    u8(f, &c->defines);
    flag(f, &c->wrote);
    text(f, &c->secret);
    u32(f, &c->n_named);
    u32(f, &c->n_made);
    u32(f, &c->n_unnamed);
    u32(f, &c->n_channels);
}

static void statement_form(const struct form *f, struct carried_statement *s)
{
    text(f, &s->name);
    text(f, &s->sql);
    text(f, &s->types);
    text(f, &s->takes);
    u64(f, &s->settings);
    u64(f, &s->result);
    flag(f, &s->own);
    flag(f, &s->backslash);
}

void carried_write(struct writer *w, const struct carried *c)
{
    struct carried copy = *c;
    session_form(&(struct form){.w = w}, &copy);
}

void carried_read(struct reader *r, struct carried *c)
{
    *c = (struct carried){.pid = 0};
    session_form(&(struct form){.r = r}, c);
}

void carried_write_statement(struct writer *w, const struct carried_statement *s)
{
    struct carried_statement copy = *s;
    statement_form(&(struct form){.w = w}, &copy);
}

void carried_read_statement(struct reader *r, struct carried_statement *s)
{
    *s = (struct carried_statement){.own = false};
    statement_form(&(struct form){.r = r}, s);
}

void carried_write_channel(struct writer *w, const char *name)
{
    struct slice s = slice_of(name);
    text(&(struct form){.w = w}, &s);
}

struct slice carried_read_channel(struct reader *r)
{
    struct slice s = {0};
    text(&(struct form){.r = r}, &s);
    return s;
}

/* It begins with 0, which no place does. */
void carried_write_defaults(struct writer *w, struct slice record)
{
    if (record.n == 0)
        return;
    write_u32(w, 0);
    text(&(struct form){.w = w}, &record);
}

struct slice carried_read_defaults(struct reader *r)
{
    struct slice record = {"", 0};
    struct reader ahead = *r;
    if (read_u32(&ahead) != 0 || ahead.bad)
        return record;
    *r = ahead;
    text(&(struct form){.r = r}, &record);
    r->bad |= record.n == 0;
    return record;
}

static void place_form(const struct form *f, struct carried_place *place)
{
    u32(f, &place->marker);
    u64(f, &place->skip);
    if (f->r)
        f->r->bad |= place->marker == 0;
}

void carried_write_place(struct writer *w, const struct carried_place *place)
{
    struct carried_place copy = *place;
    if (copy.marker)
        place_form(&(struct form){.w = w}, &copy);
}

struct carried_place carried_read_place(struct reader *r)
{
    struct carried_place place = {0};
    if (!reader_done(r))
        place_form(&(struct form){.r = r}, &place);
    return place;
}

/* -- checking ----------------------------------------------------------------------------------------------------------- */

static bool is_text(struct slice s, size_t min, size_t max)
{
    return s.n >= min && s.n <= max && !memchr(s.p, 0, s.n);
}

/* name NUL value NUL, as often as it likes. */
static bool is_pairs(struct slice s)
{
    size_t nuls = 0;
    for (size_t i = 0; i < s.n; i++)
        nuls += s.p[i] == 0;
    return nuls % 2 == 0 && (s.n == 0 || s.p[s.n - 1] == 0);
}

static const char *wrong_with(const struct carried *c)
{
    if (!is_text(c->user, 1, CARRIED_NAME_MAX) || !is_text(c->database, 1, CARRIED_NAME_MAX) ||
        !is_text(c->application, 0, CARRIED_NAME_MAX) || !is_text(c->peer, 0, CARRIED_NAME_MAX))
        return "a name";
    if (c->pid == 0 || c->key_len < 4 || c->key_len > CARRIED_KEY_MAX)
        return "the key for cancel requests";
    if (!is_pairs(c->params) || !is_pairs(c->base) || !is_pairs(c->told))
        return "the settings";
    if (c->route_mode < 1 || c->route_mode > ROUTE_MODE_MAX)
        return "the route of its listener";
    if (c->level >= CONSISTENCY_NR || c->route > ROUTE_MODE_MAX || c->max_lag < 0)
        return "a setting of tanist.*";
    if (!is_text(c->min_lsn_node, 0, CARRIED_NAME_MAX) || c->floor.dirty_since < 0 ||
        c->floor.read_at < 0 || c->floor.seen_at < 0 || c->floor.xid_at < 0 || c->connected_at < 0)
        return "the floor";
    if (c->secret.n > CARRIED_SECRET_MAX)
        return "the key of the role";
    if (c->n_named > CARRIED_STATEMENTS_MAX || c->n_made > CARRIED_STATEMENTS_MAX ||
        c->n_unnamed > 1 || c->n_channels > CARRIED_STATEMENTS_MAX)
        return "a number of statements or channels";
    return NULL;
}

static bool is_statement(const struct carried_statement *s, bool named)
{
    const size_t n = s->takes.n;
    const uint8_t *takes = (const uint8_t *)s->takes.p;
    return is_text(s->name, named, named ? CARRIED_NAME_MAX : 0) &&
           is_text(s->sql, 0, CARRIED_MAX) && s->types.n % 4 == 0 && s->types.n / 4 <= UINT16_MAX &&
           (n == 0 || (n >= 2 && n == 2 + 4u * be16(takes)));
}

int carried_check(const void *p, size_t n, struct err *e)
{
    struct reader r = reader_of(p, n);
    struct carried c;
    if (n > CARRIED_MAX)
        return err_set(e, ERR_PROTO, "a session of more than %d bytes", CARRIED_MAX);
    if (n >= 8 && be32(p) == MAGIC && be32((const uint8_t *)p + 4) != CARRIED_VERSION)
        return err_set(e, ERR_PROTO, "a session in format %u, and this version reads format %d",
                       be32((const uint8_t *)p + 4), CARRIED_VERSION);
    carried_read(&r, &c);
    const char *wrong = r.bad ? "its form" : wrong_with(&c);
    if (wrong)
        return err_set(e, ERR_PROTO, "invalid session state: %s is wrong", wrong);
    const uint32_t all = c.n_named + c.n_made + c.n_unnamed;
    for (uint32_t i = 0; i < all; i++) {
        struct carried_statement s;
        carried_read_statement(&r, &s);
        if (r.bad || !is_statement(&s, i < c.n_named + c.n_made))
            return err_set(e, ERR_PROTO, "invalid session state: statement %u is wrong", i);
    }
    for (uint32_t i = 0; i < c.n_channels; i++)
        if (!is_text(carried_read_channel(&r), 1, CHANNEL_MAX))
            return err_set(e, ERR_PROTO, "invalid session state: channel %u is wrong", i);
    if (!is_pairs(carried_read_defaults(&r)))
        return err_set(e, ERR_PROTO, "invalid session state: the defaults are wrong");
    (void)carried_read_place(&r);
    return reader_done(&r)
               ? 0
               : err_set(e, ERR_PROTO, "invalid session state: it is truncated or too long");
}
