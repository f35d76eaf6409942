#include "workload.h"

#include <string.h>

#include "replication/base/bug.h"

enum { ROWS = 20, OWN_ROWS = 4, FLOOD_READS = 80, VALUE_MAX = 32 };

/* clang-format off */
static const struct {
    const char *name, *value;
} groups[GROUP_NR] = {
    [GROUP_DEFAULT] = {"work_mem", "DEFAULT"},
    [GROUP_TIME_ZONE] = {"TimeZone", "'Asia/Kathmandu'"},
    [GROUP_DATE_STYLE] = {"DateStyle", "'German'"},
    [GROUP_SEARCH_PATH] = {"search_path", "other, public"},
    [GROUP_ROLE] = {"role", "reader"},
    [GROUP_FLOAT_DIGITS] = {"extra_float_digits", "-3"},
    [GROUP_CUSTOM] = {"my.tenant", "'acme'"},
    [GROUP_LOCK_TIMEOUT] = {"lock_timeout", "'50ms'"},
    [GROUP_STATEMENT_TIMEOUT] = {"statement_timeout", "'100ms'"},
};

/* A shape is one of these lists with one of the hazards. The two counts have no common divisor, so all pairs occur. */
static const char *const columns[] = {
    "at, x, place, current_user",
    "at::text, x::text, place, current_setting('my.tenant')",
    "at::date, x * 3, upper(place), current_user, tenant()",
    "ARRAY[at, at + '1 day']::text, id, nullif(id % 3, 0), place",
    "to_char(at, 'HH24:MI TZ'), x::numeric, current_schema, current_user",
    "row(at, x, place, current_user, current_setting('my.tenant'))::text",
    "json_build_object('at', at, 'x', x, 'in', place), at::timestamp",
};

/* The third value meets the column `one`, so the planner cannot fold it: an error comes at Execute, whichever plan the backend has. */
enum hazard { HAZARD_ERROR = 0, HAZARD_NOTICE, HAZARD_LARGE, HAZARD_SLOW, HAZARD_LATE_ERROR, HAZARD_NR };
static const struct {
    const char *text;
    unsigned rare;
} hazards[HAZARD_NR] = {
    [HAZARD_ERROR] = {"100 / (one * $3)", 0},
    [HAZARD_NOTICE] = {"noisy(one * $3)", 0},
    [HAZARD_LARGE] = {"repeat('x', one * $3)", 100000},
    [HAZARD_SLOW] = {"(SELECT count(*) FROM generate_series(one, $3))", 200000},
    [HAZARD_LATE_ERROR] = {"100 / (generate_series(one, 3) + 10 - $3)", 13},
};

static const char objects[] =
    "CREATE ROLE reader; GRANT reader TO app; CREATE SCHEMA other; GRANT USAGE ON SCHEMA public, other TO PUBLIC;"
    "ALTER DATABASE app SET my.tenant = 'none';"
    "CREATE FUNCTION tenant() RETURNS text LANGUAGE sql STABLE AS $$SELECT current_setting('my.tenant')$$;"
    "CREATE FUNCTION noisy(n int) RETURNS int LANGUAGE plpgsql STABLE AS $$BEGIN"
    " IF n = 0 THEN RAISE NOTICE 'a rare value'; END IF; RETURN n; END$$;"
    "CREATE TABLE own (owner int, k int, n int, v text, PRIMARY KEY (owner, k)); GRANT ALL ON own TO PUBLIC;";

static const char own_read[] = "SELECT $1::text, k, n, v FROM own WHERE owner = $2 AND k <> $3 ORDER BY k";
/* The column n counts the writes, so one that ran twice or not at all shows. */
static const char own_write[] =
    "INSERT INTO own VALUES ($2, $3, 1, $1::text || current_user)"
    " ON CONFLICT (owner, k) DO UPDATE SET n = own.n + 1, v = excluded.v";
/* clang-format on */

static_assert(ARRAY_LEN(columns) * HAZARD_NR == WORKLOAD_SHAPES, "a shape for each pair");

/* How a statement is sent. */
enum form {
    FORM_SIMPLE = 0,
    FORM_UNNAMED,
    /* By a name, which is prepared first if the session has none for the shape. */
    FORM_NAMED,
    /* By a name if the session has one for the shape, else as FORM_UNNAMED. */
    FORM_NAMED_IF_PREPARED
};

/* The three values of a statement, as text. */
struct values {
    char of[3][VALUE_MAX];
};

void workload_schema(struct buf *sql)
{
    static const char *const schemas[] = {"public", "other"};
    buf_adds(sql, objects);
    for (int shape = 0; shape < WORKLOAD_SHAPES; shape++)
        for (size_t i = 0; i < ARRAY_LEN(schemas); i++)
            buf_addf(sql,
                     "CREATE TABLE %s.t%d AS SELECT id, 1 AS one, '%s.t%d'::text AS place,"
                     " '2024-02-03 20:05:06+00'::timestamptz + id * interval '31 hours' AS at,"
                     " id / 7::float8 AS x FROM generate_series(1, %d) id;",
                     schemas[i], shape, schemas[i], shape, ROWS);
    buf_adds(sql, "GRANT SELECT ON ALL TABLES IN SCHEMA public, other TO PUBLIC");
}

/* Returns the text with $1 to $3, borrowed for the rest of the run. */
static const char *shape_text(int shape)
{
    static struct buf texts[WORKLOAD_SHAPES];
    BUG_ON(shape < 0 || shape > SHAPE_OWN_ROWS);
    if (shape == SHAPE_OWN_ROWS)
        return own_read;
    struct buf *text = &texts[shape];
    if (text->n == 0) {
        buf_addf(text, "SELECT $1::text, %s, %s FROM t%d WHERE id = $2",
                 columns[(size_t)shape % ARRAY_LEN(columns)], hazards[shape % HAZARD_NR].text,
                 shape);
        buf_u8(text, 0);
    }
    return (const char *)text->p;
}

static void add_with_literals(struct buf *sql, const char *text, const struct values *v)
{
    for (const char *c = text; *c; c++) {
        if (*c != '$')
            buf_u8(sql, (uint8_t)*c);
        else if (*++c == '1')
            buf_addf(sql, "'%s'", v->of[0]);
        else
            buf_adds(sql, v->of[*c - '1']);
    }
}

void workload_sample(struct buf *sql, int shape)
{
    add_with_literals(sql, shape_text(shape), &(struct values){{"", "1", "1"}});
}

int workload_favourite(const struct workload *w)
{
    return (int)(w->period % WORKLOAD_SHAPES);
}

void workload_login(struct workload_session *s, unsigned owner)
{
    *s = (struct workload_session){.owner = owner, .unnamed = SHAPE_NONE};
    for (int i = 0; i < WORKLOAD_NAMES; i++)
        s->named[i] = SHAPE_NONE;
}

void workload_print(FILE *out, const struct workload_session *s)
{
    fprintf(out, "  owner %u, %s = %s\n", s->owner, groups[s->group].name, groups[s->group].value);
    for (int i = 0; i < WORKLOAD_NAMES; i++)
        if (s->named[i] != SHAPE_NONE)
            fprintf(out, "  st%d is %s\n", i, shape_text(s->named[i]));
}

/* -- messages ------------------------------------------------------------------------------------------------------- */

static void add_query(struct workload_session *s, const char *text, const struct values *v,
                      struct step *out)
{
    const size_t at = buf_begin(&out->bytes, 'Q');
    add_with_literals(&out->bytes, text, v);
    buf_u8(&out->bytes, 0);
    buf_end(&out->bytes, at);
    out->n_ready++;
    out->n_statements++;
    /* A Query drops the unnamed statement. */
    s->unnamed = SHAPE_NONE;
}

static void add_parse(const char *name, const char *text, struct step *out)
{
    enum { TEXT_OID = 25, INT4_OID = 23 };
    const size_t at = buf_begin(&out->bytes, 'P');
    buf_cstr(&out->bytes, name);
    buf_cstr(&out->bytes, text);
    buf_u16(&out->bytes, 3);
    buf_u32(&out->bytes, TEXT_OID);
    buf_u32(&out->bytes, INT4_OID);
    buf_u32(&out->bytes, INT4_OID);
    buf_end(&out->bytes, at);
}

/* Describe or Close. target is 'S' or 'P', followed by the name. */
static void add_targeted(uint8_t type, const char *target, struct step *out)
{
    const size_t at = buf_begin(&out->bytes, type);
    buf_cstr(&out->bytes, target);
    buf_end(&out->bytes, at);
}

static void add_sync(struct step *out)
{
    buf_end(&out->bytes, buf_begin(&out->bytes, 'S'));
    out->n_ready++;
}

/* Bind for text or binary results, mostly a Describe, then Execute and Sync. */
static void add_execution(struct workload *w, const char *name, const struct values *v,
                          struct step *out)
{
    struct buf *b = &out->bytes;
    size_t at = buf_begin(b, 'B');
    buf_cstr(b, "");
    buf_cstr(b, name);
    buf_u16(b, 0);
    buf_u16(b, ARRAY_LEN(v->of));
    for (size_t i = 0; i < ARRAY_LEN(v->of); i++) {
        buf_u32(b, (uint32_t)strlen(v->of[i]));
        buf_adds(b, v->of[i]);
    }
    buf_u16(b, 1);
    buf_u16(b, prng_once(&w->prng, 3));
    buf_end(b, at);
    if (!prng_once(&w->prng, 3))
        add_targeted('D', "P", out);
    at = buf_begin(b, 'E');
    buf_cstr(b, "");
    buf_u32(b, 0);
    buf_end(b, at);
    add_sync(out);
    out->n_statements++;
}

/* -- requests ------------------------------------------------------------------------------------------------------- */

static struct values choose_values(struct workload *w, const struct workload_session *s, int shape,
                                   bool rare)
{
    struct values v;
    const bool own = shape == SHAPE_OWN_ROWS;
    /* One key in ROWS + 1 finds no row. */
    const unsigned key = own ? s->owner : 1 + prng_below(&w->prng, rare ? ROWS : ROWS + 1);
    const unsigned third = 1 + prng_below(&w->prng, own ? OWN_ROWS : 9);
    snprintf(v.of[0], VALUE_MAX, "owner %u round %u", s->owner, w->round);
    snprintf(v.of[1], VALUE_MAX, "%u", key);
    snprintf(v.of[2], VALUE_MAX, "%u", rare ? hazards[shape % HAZARD_NR].rare : third);
    return v;
}

static void add_read(struct workload *w, struct workload_session *s, int shape, enum form form,
                     bool rare, struct step *out)
{
    const struct values v = choose_values(w, s, shape, rare);
    if (form == FORM_SIMPLE) {
        add_query(s, shape_text(shape), &v, out);
        return;
    }
    int slot = 0;
    while (slot < WORKLOAD_NAMES && s->named[slot] != shape)
        slot++;
    const bool prepared = slot < WORKLOAD_NAMES;
    if (form == FORM_UNNAMED || (form == FORM_NAMED_IF_PREPARED && !prepared)) {
        if (s->unnamed != shape || prng_once(&w->prng, 2))
            add_parse("", shape_text(shape), out);
        s->unnamed = shape;
        add_execution(w, "", &v, out);
        return;
    }
    /* The slot is random, so one name means different statements in different sessions. */
    if (!prepared)
        slot = (int)prng_below(&w->prng, WORKLOAD_NAMES);
    char target[16];
    snprintf(target, sizeof(target), "Sst%d", slot);
    if (!prepared) {
        if (s->named[slot] != SHAPE_NONE)
            add_targeted('C', target, out);
        add_parse(target + 1, shape_text(shape), out);
        s->named[slot] = shape;
    }
    add_execution(w, target + 1, &v, out);
}

/* The favourite comes either with literals or with parameters throughout a period: tanist may count the two texts apart, and must
 * have seen enough of it to share it when the period ends. */
static enum form choose_form(struct workload *w, int shape, enum form named)
{
    const bool simple =
        shape == workload_favourite(w) ? w->period / 2 % 2 == 0 : prng_once(&w->prng, 3);
    return simple ? FORM_SIMPLE : prng_once(&w->prng, 2) ? FORM_UNNAMED : named;
}

/* Two steady shapes stand beside the favourite. They change rarely, so tanist shares them most of the time. */
static int choose_shape(struct workload *w)
{
    for (;;) {
        const unsigned n = prng_below(&w->prng, 100);
        const unsigned steady = (w->period / 16 * 16 + 20 + n % 2) % WORKLOAD_SHAPES;
        const int shape = n < 45   ? workload_favourite(w)
                          : n < 83 ? (int)steady
                          : n < 92 ? SHAPE_OWN_ROWS
                                   : (int)prng_below(&w->prng, WORKLOAD_SHAPES);
        if (shape != w->locked)
            return shape;
    }
}

/* Half of the sessions have the default. The others are in two groups, of which one changes every other period. */
static enum group choose_group(struct workload *w)
{
    const unsigned n = prng_below(&w->prng, 4);
    return n >= 2 ? GROUP_DEFAULT : GROUP_TIME_ZONE + (w->period / 2 + n) % GROUP_CUSTOM;
}

static void add_write(struct workload *w, struct workload_session *s, struct step *out)
{
    const struct values v = choose_values(w, s, SHAPE_OWN_ROWS, false);
    if (prng_once(&w->prng, 2)) {
        add_query(s, own_write, &v, out);
        return;
    }
    add_parse("", own_write, out);
    add_execution(w, "", &v, out);
    s->unnamed = SHAPE_UNKNOWN;
}

static void next_in_transaction(struct workload *w, struct workload_session *s, struct step *out)
{
    const unsigned n = prng_below(&w->prng, 10);
    if (n < 3) {
        add_query(s, n == 0 ? "ROLLBACK" : "COMMIT", NULL, out);
    } else if (n < 6) {
        add_write(w, s, out);
    } else {
        const int shape = n < 8 ? SHAPE_OWN_ROWS : choose_shape(w);
        add_read(w, s, shape, choose_form(w, shape, FORM_NAMED_IF_PREPARED), false, out);
    }
    s->kind = REQUEST_IN_TRANSACTION;
}

void workload_next(struct workload *w, struct workload_session *s, uint8_t tx, struct step *out)
{
    if (tx != 'I') {
        next_in_transaction(w, s, out);
        return;
    }
    const bool wrote = s->kind == REQUEST_WRITE || s->kind == REQUEST_IN_TRANSACTION;
    const unsigned n = prng_below(&w->prng, 1000);
    s->kind = REQUEST_READ;
    if (n < 15) {
        workload_join(s, choose_group(w), out);
    } else if (n < 30) {
        add_write(w, s, out);
        s->kind = REQUEST_WRITE;
    } else if (n < 38 && w->may_begin) {
        add_query(s, "BEGIN", NULL, out);
        s->kind = REQUEST_IN_TRANSACTION;
    } else if (n >= 998 && s->unnamed == SHAPE_NONE) {
        /* The session has no unnamed statement, so this Bind must not find that of another session. */
        const struct values v = choose_values(w, s, SHAPE_OWN_ROWS, false);
        add_execution(w, "", &v, out);
    } else if (wrote) {
        add_read(w, s, SHAPE_OWN_ROWS, choose_form(w, SHAPE_OWN_ROWS, FORM_NAMED), false, out);
        w->n_reads++;
    } else {
        for (int i = w->may_pipeline && prng_once(&w->prng, 60) ? 3 : 1; i > 0; i--)
            workload_read(w, s, out);
    }
}

void workload_read(struct workload *w, struct workload_session *s, struct step *out)
{
    const int shape = choose_shape(w);
    add_read(w, s, shape, choose_form(w, shape, FORM_NAMED), false, out);
    s->kind = REQUEST_READ;
    w->n_reads++;
}

void workload_read_favourite(struct workload *w, struct workload_session *s, bool rare,
                             struct step *out)
{
    const int shape = workload_favourite(w);
    add_read(w, s, shape, choose_form(w, shape, FORM_NAMED_IF_PREPARED), rare, out);
    s->kind = REQUEST_READ;
    w->n_reads++;
}

void workload_flood(struct workload *w, struct workload_session *s, struct step *out)
{
    workload_read_favourite(w, s, false, out);
    for (int i = 0; i < FLOOD_READS; i++)
        add_read(w, s, HAZARD_LARGE, FORM_SIMPLE, true, out);
    w->n_reads += FLOOD_READS;
}

void workload_join(struct workload_session *s, enum group group, struct step *out)
{
    char sql[128];
    snprintf(sql, sizeof(sql), "RESET %s; SET %s = %s", groups[s->group].name, groups[group].name,
             groups[group].value);
    add_query(s, sql, NULL, out);
    s->kind = REQUEST_SET;
    s->group_before = s->group;
    s->group = group;
}

void workload_commit(struct workload_session *s, struct step *out)
{
    add_query(s, "COMMIT", NULL, out);
    s->kind = REQUEST_IN_TRANSACTION;
}
