#include "wrap.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "grammar.h"
#include "step.h"

enum { DEPTH_MAX = 3, NAME_BYTES = 64 };

/* What a layer needs of the statement that it wraps. */
enum need { NEED_NOTHING = 0, NEED_SELECT };

/* The texts have placeholders:
 *
 *   ~N  the name of the layer's function    ~R  the name of its relation or type
 *   ~n  ~r  the same, perhaps without the schema
 *   ~S  the wrapped statement               ~B  PL/pgSQL that runs it and appends its rows to `o`
 *   ~V  a volatility                        ~Q  a dollar quote
 *
 * Each function takes current_user, so that no plan holds the result of an IMMUTABLE one: how long
 * a plan lives is not defined, even for a direct session. */
struct layer {
    unsigned weight;
    uint64_t features;
    enum need need;
    const char *definition, *call;
};

/* clang-format off */
#define BLOCK(end) "~QDECLARE r record; o text := ''; BEGIN ~B " end " END~Q"
#define FUNCTION "CREATE FUNCTION ~N(name) RETURNS text ~V LANGUAGE plpgsql AS " BLOCK("RETURN o;") ";"
#define TRIGGER_FUNCTION \
    "CREATE FUNCTION ~N() RETURNS trigger ~V LANGUAGE plpgsql AS " BLOCK("RAISE NOTICE '%', o; RETURN NEW;") ";"
#define CALL "SELECT ~n(current_user)"
#define INSERT "INSERT INTO ~r DEFAULT VALUES RETURNING x"

static const struct layer layers[] = {
    {8, 0, NEED_NOTHING, FUNCTION, CALL},
    {1, 0, NEED_NOTHING, FUNCTION, "SELECT * FROM ~n /* ( */ (current_user)"},
    {2, 0, NEED_NOTHING, "CREATE FUNCTION ~N(name) RETURNS text ~V LANGUAGE sql AS ~Q~S; SELECT ''::text~Q;", CALL},
    {4, 0, NEED_SELECT, "CREATE FUNCTION ~N(name) RETURNS text ~V LANGUAGE sql AS"
        " ~QSELECT string_agg(w::text, '') FROM (~S) w~Q;", CALL},
    {1, 0, NEED_NOTHING, FUNCTION "CREATE FUNCTION ~R(a text DEFAULT ~N(current_user)) RETURNS text STABLE"
        " LANGUAGE sql AS 'SELECT a';", "SELECT ~r()"},
    {6, F(CURSOR), NEED_SELECT, "CREATE FUNCTION ~N(name) RETURNS text ~V LANGUAGE plpgsql AS"
        " ~QDECLARE k refcursor := 'c1'; BEGIN OPEN k FOR ~S; RETURN k; END~Q;", CALL},
    {4, 0, NEED_NOTHING, FUNCTION "CREATE VIEW ~R AS SELECT ~N(current_user) AS x;", "SELECT * FROM ~r"},
    {3, 0, NEED_NOTHING, FUNCTION "CREATE TABLE ~R (x text DEFAULT ~N(current_user));", INSERT},
    {1, 0, NEED_NOTHING, FUNCTION "CREATE TABLE ~R (x int CHECK (~N(current_user) <> '?'));", INSERT},
    {1, 0, NEED_NOTHING, FUNCTION "CREATE DOMAIN ~R AS int CHECK (~N(current_user) <> '?');", "SELECT 1::~R"},
    {1, 0, NEED_NOTHING, FUNCTION "CREATE TABLE ~R AS SELECT 1 AS x;"
        "ALTER TABLE ~R ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;"
        "CREATE POLICY p ON ~R USING ((SELECT md5(~N(current_user)) < '8'));", "SELECT * FROM ~r"},
    {1, 0, NEED_NOTHING, FUNCTION "CREATE TABLE ~R (x int);"
        "CREATE RULE p AS ON INSERT TO ~R DO ALSO SELECT ~N(current_user);", "INSERT INTO ~r VALUES (1)"},
    {3, 0, NEED_NOTHING, TRIGGER_FUNCTION "CREATE TABLE ~R (x int);"
        "CREATE TRIGGER p BEFORE INSERT ON ~R FOR EACH ROW EXECUTE FUNCTION ~N();", INSERT},
    {1, 0, NEED_NOTHING, TRIGGER_FUNCTION "CREATE TABLE ~R (x int); CREATE CONSTRAINT TRIGGER p AFTER INSERT ON ~R"
        " INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION ~N();", INSERT},
    {1, 0, NEED_NOTHING, "CREATE PROCEDURE ~N() LANGUAGE plpgsql AS " BLOCK("RAISE NOTICE '%', o;") ";", "CALL ~n()"},
    {2, 0, NEED_NOTHING, "", "DO " BLOCK("RAISE NOTICE '%', o;")},
};

/* The unreserved ones need no quotes and no schema. */
static const char *const unreserved[] = {
    "commit", "lock", "share", "set", "update", "delete", "insert", "key", "value", "name", "data", "filter",
    "over", "listen", "session", "local", "read", "cursor", "temp", "role", "transaction", "partition"};
static const char *const reserved[] = {
    "select", "order", "user", "table", "from", "group", "values", "in", "with", "for", "exists", "coalesce"};
/* clang-format on */

struct maker {
    struct prng *prng;
    uint64_t features;
    /* Names are unique in a round: tanist merges what it knows of objects with one name. */
    unsigned n_names;
    bool keyword_used[ARRAY_LEN(unreserved) + ARRAY_LEN(reserved)];
};

struct name {
    char qualified[NAME_BYTES];
    /* Where the spelling of a call begins: at the schema or behind it. */
    size_t called_from;
};

static struct name make_name(struct maker *m)
{
    static const char *const around[][2] = {{"w", ""},      {"w", ""},       {"W", "$x"},
                                            {"\"W ", "\""}, {"\"w.", "(\""}, {"\"w\"\"", "\""}};
    struct name n = {.called_from = prng_once(m->prng, 2) ? strlen("app.") : 0};
    const unsigned k = prng_below(m->prng, 2 * ARRAY_LEN(m->keyword_used));
    if (k < ARRAY_LEN(m->keyword_used) && !m->keyword_used[k]) {
        const bool is_reserved = k >= ARRAY_LEN(unreserved);
        const char *quote = prng_once(m->prng, 3) ? "\"" : "";
        m->keyword_used[k] = true;
        snprintf(n.qualified, sizeof(n.qualified), "app.%s%s%s", quote,
                 is_reserved ? reserved[k - ARRAY_LEN(unreserved)] : unreserved[k], quote);
        if (is_reserved && !*quote)
            n.called_from = 0;
    } else {
        const char *const *a = around[prng_below(m->prng, ARRAY_LEN(around))];
        snprintf(n.qualified, sizeof(n.qualified), "app.%s%u%s", a[0], m->n_names++, a[1]);
    }
    return n;
}

/* `words` has a blank before and behind each word. */
static bool begins_with(const char *sql, const char *words)
{
    char first[NAME_BYTES];
    snprintf(first, sizeof(first), " %.*s ", (int)strcspn(sql, " "), sql);
    return strstr(words, first) != NULL;
}

static bool is_select(const char *sql)
{
    return begins_with(sql, " SELECT ") && !strstr(sql, " INTO ");
}

/* One layer around one statement. */
struct filling {
    const char *statement, *volatility;
    struct name function, relation;
    unsigned depth;
};

static void add_plpgsql(struct maker *m, const struct filling *f, struct buf *out)
{
    const char *sql = f->statement;
    const bool rows = is_select(sql) || begins_with(sql, " WITH TABLE SHOW EXPLAIN FETCH ") ||
                      (begins_with(sql, " INSERT UPDATE ") && strstr(sql, " RETURNING "));
    /* PL/pgSQL has statements of its own that begin with these words. */
    const bool dynamic =
        begins_with(sql, " DECLARE FETCH MOVE CLOSE EXECUTE ") || prng_once(m->prng, 8);
    if (begins_with(sql, " INSERT UPDATE DELETE ") && prng_once(m->prng, 4))
        buf_adds(out, prng_once(m->prng, 2)
                          ? "SET LOCAL synchronous_commit = off; "
                          : "PERFORM set_config('synchronous_commit', 'off', true); ");
    buf_adds(out, rows ? "FOR r IN " : "");
    if (dynamic)
        buf_addf(out, "EXECUTE $e%u$", f->depth);
    buf_adds(out, sql);
    if (dynamic)
        buf_addf(out, " $e%u$", f->depth);
    buf_adds(out, rows ? " LOOP o := concat(o, r::text); END LOOP;" : ";");
}

/* A body in SQL is analysed as a whole, so it cannot call the temporary function that it creates.
 * The code of that error depends on the backend's history (README), so the call is left out. */
static void add_sql_body(const char *sql, struct buf *out)
{
    const char *call = begins_with(sql, " CREATE ") ? strstr(sql, "; SELECT pg_temp.") : NULL;
    buf_add(out, sql, call ? (size_t)(call - sql) : strlen(sql));
}

static void fill(struct maker *m, const struct filling *f, const char *text, struct buf *out)
{
    for (const char *p = text; *p; p++) {
        switch (*p == '~' ? *++p : 0) {
        case 'N':
        case 'n':
            buf_adds(out, f->function.qualified + (*p == 'n' ? f->function.called_from : 0));
            break;
        case 'R':
        case 'r':
            buf_adds(out, f->relation.qualified + (*p == 'r' ? f->relation.called_from : 0));
            break;
        case 'S':
            add_sql_body(f->statement, out);
            break;
        case 'B':
            add_plpgsql(m, f, out);
            break;
        case 'V':
            buf_adds(out, f->volatility);
            break;
        case 'Q':
            buf_addf(out, "$q%u$", f->depth);
            break;
        default:
            buf_u8(out, (uint8_t)*p);
        }
    }
}

static const struct layer *choose_layer(struct maker *m, const char *sql)
{
    const struct layer *chosen = &layers[0];
    unsigned sum = 0;
    for (const struct layer *l = layers; l < layers + ARRAY_LEN(layers); l++) {
        if ((l->features & ~m->features) || (l->need == NEED_SELECT && !is_select(sql)))
            continue;
        sum += l->weight;
        if (prng_below(m->prng, sum) < l->weight)
            chosen = l;
    }
    return chosen;
}

/* PostgreSQL refuses all but SELECT in a function that is not VOLATILE, so that is tried rarely. */
static const char *choose_volatility(struct maker *m, const char *sql)
{
    static const char *const all[] = {"VOLATILE", "STABLE", "STABLE", "IMMUTABLE"};
    return all[is_select(sql) || prng_once(m->prng, 12) ? prng_below(m->prng, ARRAY_LEN(all)) : 0];
}

static void add_layer(struct maker *m, struct wrapper *w, unsigned depth)
{
    struct buf inner = w->call;
    buf_u8(&inner, 0);
    struct filling f = {.statement = (const char *)inner.p, .depth = depth};
    f.volatility = choose_volatility(m, f.statement);
    f.function = make_name(m);
    f.relation = make_name(m);
    const struct layer *l = choose_layer(m, f.statement);
    w->call = (struct buf){0};
    fill(m, &f, l->definition, &w->definition);
    fill(m, &f, l->call, &w->call);
    buf_free(&inner);
}

uint64_t wrap_choose_features(struct prng *prng, uint64_t allowed)
{
    static const uint64_t topics[] = {F(SET),      F(ROLE),   F(CUSTOM),
                                      F(SEQ),      F(CURSOR), F(CURSOR) | F(HOLD),
                                      F(SQLPREP),  F(TEMP),   F(DDL) | F(CATALOG),
                                      F(ADVISORY), F(LISTEN), F(LO),
                                      F(SEED),     F(COPY),   F(SAVEPOINT) | F(ERROR)};
    uint64_t features = F(WRAP) | F(TX) | F(READONLY) | F(EXTENDED) | F(LOGIN) | F(DISCARD);
    if (prng_once(prng, 2))
        features |= F(MULTI) | F(PIPELINE);
    for (unsigned n = 1 + prng_below(prng, 3); n > 0; n--)
        features |= topics[prng_below(prng, ARRAY_LEN(topics))];
    return features & allowed;
}

void wrappers_make(struct wrappers *w, struct prng *prng, uint64_t features, int n_clients)
{
    BUG_ON(n_clients > WRAP_CLIENTS_MAX);
    BUG_ON(w->sql.n > 0);
    struct maker m = {.prng = prng, .features = features};
    for (int client = 0; client < n_clients; client++) {
        for (int i = 0; i < WRAPPERS_PER_CLIENT; i++) {
            struct wrapper *one = &w->of[client][i];
            struct expansion x = {.prng = prng,
                                  .features = features,
                                  .client = client,
                                  .n_clients = n_clients,
                                  .out = &one->call};
            grammar_expand(&x, "wrapped");
            buf_add(&one->hidden, one->call.p, one->call.n);
            one->pins = x.pins | PIN_BIT_DDL;
            for (unsigned depth = 0; depth == 0 || (depth < DEPTH_MAX && prng_once(prng, 3));)
                add_layer(&m, one, depth++);
            buf_add(&w->sql, one->definition.p, one->definition.n);
        }
    }
    buf_u8(&w->sql, 0);
}

void wrappers_reveal(const struct wrappers *w, int client, struct buf *sql, size_t from)
{
    const size_t n = sql->n - from;
    for (int i = 0; n > 0 && i < WRAPPERS_PER_CLIENT; i++) {
        const struct wrapper *one = &w->of[client][i];
        if (one->call.n > 0 && memmem(sql->p + from, n, one->call.p, one->call.n))
            buf_add(sql, one->hidden.p, one->hidden.n);
    }
}

void wrappers_print(const struct wrappers *w, int client, const struct buf *bytes)
{
    for (int i = 0; bytes->n > 0 && i < WRAPPERS_PER_CLIENT; i++) {
        const struct wrapper *one = &w->of[client][i];
        if (one->definition.n > 0 && memmem(bytes->p, bytes->n, one->call.p, one->call.n))
            printf("      with %.*s\n", (int)one->definition.n, (const char *)one->definition.p);
    }
}

void wrappers_free(struct wrappers *w)
{
    for (int client = 0; client < WRAP_CLIENTS_MAX; client++) {
        for (int i = 0; i < WRAPPERS_PER_CLIENT; i++) {
            buf_free(&w->of[client][i].definition);
            buf_free(&w->of[client][i].call);
            buf_free(&w->of[client][i].hidden);
        }
    }
    buf_free(&w->sql);
}
