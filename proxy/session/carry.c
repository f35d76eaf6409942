#include "carry.h"

#include "proxy/core/takeover/carried.h"
#include "proxy/core/session/signature.h"
#include "proxy/pool/pool.h"
#include "proxy/context/worker.h"
#include "proxy/session/listen/listen.h"
#include "proxy/session/prepared/prepare.h"
#include "session.h"
#include "proxy/session/prepared/sql_names.h"

bool session_is_idle(const struct session *ss)
{
    return ss->tx == TX_IDLE && !ss->server && !ss->lease.wait.reason && !ss->deferred &&
           !ss->awaiting && !ss->sync_in && !ss->pinned && !ss->touches && !ss->releases &&
           !ss->names && !ss->unlisten && !ss->listen_answered && ss->unnamed == ss->unnamed_done;
}

/* -- written ------------------------------------------------------------------------------------------------------------ */

static struct slice pairs_of(const struct params_ref *r)
{
    return r ? (struct slice){r->p.kv, r->p.len} : (struct slice){"", 0};
}

static void carry_statement(struct writer *w, const char *name, const struct pstmt *p,
                            const struct named *n)
{
    struct carried_statement s = {.name = slice_of(name),
                                  .sql = {p->sql, p->sql_len},
                                  .types = {(const char *)pstmt_types(p), 4u * p->n_types},
                                  .takes = {"", 0},
                                  .backslash = p->syntax & LEX_BACKSLASH};
    if (n && n->takes)
        s.takes = (struct slice){(const char *)n->takes, 2 + 4u * be16(n->takes)};
    if (n) {
        s.settings = n->settings;
        s.result = n->sig;
        s.own = n->own;
    }
    carried_write_statement(w, &s);
}

/* The statement that batch number `unproven` has parsed is written without its types, as after
 * session_forget_types. */
static void carry_names(struct writer *w, const struct named_map *map, uint64_t unproven)
{
    static const struct named unanalysed = {.own = true};
    const struct named *n, *tmp;
    HASH_ITER(hh, map->all, n, tmp)
    carry_statement(w, n->name, n->stmt, unproven && n->batch_no == unproven ? &unanalysed : n);
}

static void carry_min_lsn(const struct session *ss, struct carried *c)
{
    const struct topology *t = worker_topo(ss->w, ss->group->cluster);
    c->floor = ss->floor;
    c->floor.dirty_async |=
        ss->floor.notified || ss->floor.saw_unflushed || ss->floor.async_of_others;
    if (ss->floor.open && t && ss->floor.node < t->n_nodes)
        c->min_lsn_node = slice_of(t->nodes[ss->floor.node].name);
}

void session_carry(const struct session *ss, struct carried *c, const struct carried_place *place,
                   struct writer *w)
{
    struct list_node *at = NULL;
    const char *channel;
    c->params = pairs_of(ss->params);
    c->base = pairs_of(ss->base);
    c->told = pairs_of(ss->reported);
    carry_min_lsn(ss, c);
    c->touches = ss->prepared.touches;
    c->releases = ss->prepared.releases;
    c->facts = ss->prepared.facts;
    c->defines = ss->prepared.defines;
    c->wrote = ss->wrote;
    c->n_named = HASH_COUNT(ss->named.all);
    c->n_made = HASH_COUNT(ss->made.all);
    c->n_unnamed = ss->unnamed != NULL;
    c->n_channels = (uint32_t)ss->subs.count;
    carried_write(w, c);
    carry_names(w, &ss->named, ss->unproven_batch);
    carry_names(w, &ss->made, 0);
    if (ss->unnamed)
        carry_statement(w, "", ss->unnamed, NULL);
    while ((channel = listen_next(ss, &at)) != NULL)
        carried_write_channel(w, channel);
    carried_write_defaults(w, pairs_of(ss->defaults.record));
    carried_write_place(w, place);
}

/* -- taken up ----------------------------------------------------------------------------------------------------------- */

static struct params_ref *params_of(struct pool_group *g, struct slice pairs)
{
    struct params p;
    struct err e;
    params_init(&p);
    for (const char *at = pairs.p, *end = pairs.p + pairs.n; at < end;) {
        const char *value = at + strlen(at) + 1;
        if (params_set(&p, at, value, &e) < 0)
            return NULL;
        at = value + strlen(value) + 1;
    }
    return pool_params(g, &p);
}

static struct pstmt *statement_of(struct session *ss, const struct carried_statement *s)
{
    const enum lex_syntax syntax = (params_syntax(ss->reported) & ~(unsigned)LEX_BACKSLASH) |
                                   (s->backslash ? LEX_BACKSLASH : LEX_STANDARD);
    return pstmt_get(&ss->w->pstmts, s->sql, (const uint8_t *)s->types.p,
                     (uint16_t)(s->types.n / 4), syntax);
}

/* What servers of this process know it as. */
static uint64_t sid_of(const struct session *ss, const struct named *n, bool made)
{
    if (made)
        return session_made_sid(ss, n);
    return n->own || n->sig == 0 ? session_fresh_sid(ss->w)
                                 : signature_mix(n->stmt->id, n->settings, n->sig);
}

static bool take_name(struct session *ss, struct reader *r, bool made)
{
    struct named_map *map = made ? &ss->made : &ss->named;
    struct carried_statement s;
    carried_read_statement(r, &s);
    if (named_find(map, s.name))
        return false;
    struct pstmt *p = statement_of(ss, &s);
    struct named *n = p ? named_add(map, s.name, p) : NULL;
    pstmt_unref(p);
    if (!n)
        return false;
    n->settings = s.settings;
    n->sig = s.result;
    n->own = s.own || (pstmt_literals(n->stmt) & LITERALS_TIME);
    n->encoding = session_encoding(ss);
    n->sid = sid_of(ss, n, made);
    if (s.takes.n > 0)
        named_takes(n, (const uint8_t *)s.takes.p, s.takes.n);
    return true;
}

static bool take_unnamed(struct session *ss, struct reader *r)
{
    struct carried_statement s;
    carried_read_statement(r, &s);
    struct pstmt *p = statement_of(ss, &s);
    session_set_unnamed(ss, p);
    pstmt_unref(p);
    return p != NULL;
}

/* A node has another index here, or is gone: then only the primary is certainly as fresh as that read. */
static void take_min_lsn(struct session *ss, const struct carried *c)
{
    const struct topology *t = worker_topo(ss->w, ss->group->cluster);
    ss->floor = c->floor;
    if (!c->floor.open)
        return;
    const int node = t && c->min_lsn_node.n > 0 ? topology_find(t, c->min_lsn_node.p) : -1;
    ss->floor.node = (int16_t)(node < 0 ? 0 : node);
    if (node < 0)
        ss->floor.incarnation = 0;
}

bool session_take_up(struct session *ss, const struct carried *c, struct reader *r)
{
    ss->params = params_of(ss->group, c->params);
    ss->base = params_of(ss->group, c->base);
    ss->reported = params_of(ss->group, c->told);
    if (!ss->params || !ss->base || !ss->reported)
        return false;
    ss->prepared = (struct session_prepared){
        .touches = c->touches, .releases = c->releases, .facts = c->facts, .defines = c->defines};
    ss->wrote = c->wrote;
    take_min_lsn(ss, c);
    for (uint32_t i = 0; i < c->n_named + c->n_made; i++)
        if (!take_name(ss, r, i >= c->n_named))
            return false;
    if (c->n_unnamed && !take_unnamed(ss, r))
        return false;
    for (uint32_t i = 0; i < c->n_channels; i++)
        if (!listen_add(ss, carried_read_channel(r).p))
            return false;
    const struct slice record = carried_read_defaults(r);
    ss->defaults.record = record.n > 0 ? params_of(ss->group, record) : NULL;
    if (record.n > 0 && !ss->defaults.record)
        return false;
    const struct carried_place place = carried_read_place(r);
    if (listen_any(ss))
        listen_arrive(ss, &place);
    return true;
}
