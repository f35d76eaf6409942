#include "inspect.h"

#include <stdio.h>

#include "proxy/core/route/hint.h"
#include "proxy/core/sql/txlocal.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/pool.h"
#include "proxy/session/marks.h"
#include "proxy/session/modules.h"
#include "proxy/session/named_settings.h"
#include "proxy/session/new_code.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/async_commits.h"
#include "proxy/client/state/client.h"
#include "proxy/client/transaction/replica_locks.h"
#include "proxy/client/transaction/transaction_time.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/transaction/local_statements.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/own/setting_undo.h"
#include "proxy/client/state/route_options.h"
#include "proxy/client/state/rules.h"
#include "proxy/client/state/statement_costs.h"
#include "proxy/client/transaction/table_locks.h"
#include "proxy/client/transaction/machine.h"
#include "proxy/client/own/idle_closing.h"
#include "function_pins.h"
#include "set_statements.h"

enum { BATCH_WAIT_MAX = 48 * 1024 }; /* a batch without Sync is routed unseen beyond this */

static bool commits_in_between(struct slice word)
{
    return slice_ieq(word, "call") || slice_ieq(word, "do") || slice_ieq(word, "vacuum") ||
           slice_ieq(word, "cluster") || slice_ieq(word, "reindex") || slice_ieq(word, "repack");
}

static int8_t node_of(const struct client *c, struct slice name)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    for (int i = 0; t && i < t->n_nodes; i++) {
        if (slice_eq(name, t->nodes[i].name))
            return (int8_t)(i + 1);
    }
    return 0;
}

/* A notice may not come amid the answer to a batch that has been sent in part. */
static void warn_of_hint(struct client *c, const char *key, struct slice word)
{
    enum { QUOTED_MAX = 80 };
    char message[QUOTED_MAX + 80];
    c->w->stats.hints_odd++;
    if (c->reads.warned_of_hint || batch_opened(c->batch))
        return;
    c->reads.warned_of_hint = true;
    /* A cut could split a character. */
    if (word.n > QUOTED_MAX)
        word = slice_of("...");
    snprintf(message, sizeof(message), "tanist does not know the hint \"%s%.*s\", and ignores it",
             key, (int)word.n, word.p);
    client_say(c, &(struct errresp){.code = ERRRESP_SUCCESS,
                                    .severity = ERRRESP_SEV_WARNING,
                                    .message = message,
                                    .hint = "The hints are " HINT_WORDS "."});
}

/* Of several in a batch the most careful counts. True: the statement reads, it says. */
static bool take_hint(struct client *c, struct slice text)
{
    struct batch *b = c->batch;
    const struct hint h = hint_parse(text);
    if (h.primary)
        b->primary = RR_FORCED_PRIMARY;
    b->level = (uint8_t)consistency_join(b->level, h.level);
    if (h.node.n)
        b->to_node = node_of(c, h.node);
    if (h.max_lag && (!b->max_lag || h.max_lag < b->max_lag))
        b->max_lag = h.max_lag;
    c->w->stats.hints++;
    if (h.unknown.n)
        warn_of_hint(c, "", h.unknown);
    else if (h.node.n && !b->to_node)
        warn_of_hint(c, "node=", h.node);
    return h.replica;
}

/* A text that would take too long to inspect may do anything, like a DO. */
static const struct classification anything = {.bits = CLASS_UNKNOWN,
                                               .each = CLASS_UNKNOWN,
                                               .n_statements = 1,
                                               .touches = TOUCH_ANY,
                                               .releases = TOUCH_ANY,
                                               .facts = FACT_ALL_SETTINGS | FACT_RESETS |
                                                        FACT_RESETS_ROLE | FACT_COPIES,
                                               .defines = DEFINES_NAMES | DEFINES_CODE};

/* FunctionCall: any function, set_config() say, or one for large objects. */
static const struct classification call = {.bits = CLASS_UNKNOWN,
                                           .each = CLASS_UNKNOWN,
                                           .n_statements = 1,
                                           .touches = TOUCH_ANY & ~(TOUCH_PREPARED | TOUCH_LISTEN),
                                           .releases = TOUCH_LOCKS,
                                           .facts = FACT_ALL_SETTINGS,
                                           .reason = REASON_VOLATILE_FUNCTION};

/* Such a call of a transaction on a replica, if it only reads a large object. */
static const struct classification large_object_call = {.bits = CLASS_READ,
                                                        .each = CLASS_READ,
                                                        .first = CLASS_READ,
                                                        .n_statements = 1,
                                                        .facts = BATCH_TIES};

/* Views, triggers or defaults may call functions that the catalog does not list yet. */
static bool runs_new_code(const struct client *c)
{
    const struct catalog_ref *cat = c->group ? c->group->catalog : NULL;
    return (c->session.defines & DEFINES_CODE) || !cat ||
           atomic_load_explicit(&cat->outdated, memory_order_relaxed);
}

/* Adds what code may do that the catalog does not describe yet. */
static void assume_new_code(const struct client *c, struct classification *k)
{
    /* What a transaction does on a replica is not refused for a guess. */
    const bool on_replica =
        c->session.tx != TX_IDLE && c->on_replica && !c->session.deferred && c->session.server;
    const bool reads = k->bits == CLASS_READ;
    k->touches |= reads || on_replica ? (unsigned)TOUCH_SETTINGS : call.touches;
    k->facts |= FACT_ALL_SETTINGS;
    if (!(k->footprint.facts & FOOTPRINT_SEES_DATA))
        return;
    const bool only_defines =
        k->reason == REASON_UTILITY && k->n_statements == 1 && !commits_in_between(k->token);
    classify_add_effects(k, EFFECT_FOLDS | (reads || only_defines ? 0U : EFFECT_OPAQUE));
    if (on_replica || !c->group || !c->group->catalog)
        return;
    k->touches |= reads || only_defines ? 0U : TOUCH_ANY;
    const bool saw_ddl = track_writes_saw_ddl(c);
    k->defines |= saw_ddl && k->reason == REASON_UNKNOWN_FUNCTION ? DEFINES_NAMES : 0;
    /* A new view may show what only the primary has, and a function may have begun to take a lock.
     * It stays a read, which can run again. */
    if (reads && (saw_ddl || (k->footprint.facts & FOOTPRINT_USER_CODE)) &&
        client_route_mode(c) != ROUTE_REPLICA) {
        if (!c->batch->primary)
            c->batch->primary = RR_CATALOG;
        group_catalog_miss(c->group);
    }
}

/* k, or a copy with what its text does not show. */
static const struct classification *add_hidden_effects(const struct client *c,
                                                       const struct classification *k,
                                                       struct classification *copy)
{
    const bool executes = k->touches & TOUCH_EXECUTE, new_code = runs_new_code(c) &&
                                                                 k->bits != CLASS_TX_BEGIN &&
                                                                 !(k->facts & BATCH_PLAIN_SET);
    if (LIKELY(!executes && !new_code))
        return k;
    *copy = *k;
    if (executes)
        session_executes(&c->session, copy);
    if (new_code)
        assume_new_code(c, copy);
    return copy;
}

static unsigned facts_of(const struct classification *k)
{
    if (LIKELY(k->bits == CLASS_READ))
        return k->facts;
    return k->facts | (k->tx.chain ? BATCH_CHAINS : 0U) |
           (k->bits & CLASS_TX_COMMIT ? BATCH_COMMITS : 0U) |
           (k->reason == REASON_UTILITY && commits_in_between(k->token) ? BATCH_PARTIAL : 0U);
}

/* LOCK, NOTIFY and FETCH take no snapshot. set_config() is a volatile function too. */
static bool may_assign_xid(const struct classification *k)
{
    if (k->reason == REASON_DML || k->reason == REASON_LOCKING)
        return true;
    if (k->reason == REASON_UTILITY)
        return commits_in_between(k->token);
    return (k->reason == REASON_VOLATILE_FUNCTION || k->reason == REASON_PREPARED) &&
           (k->each & (CLASS_WRITE | CLASS_UNKNOWN)) && !(k->facts & FACT_BY_VALUE);
}

/* Returns true if the statement may reach C code or new code that takes an advisory lock. New code
 * counts only where the statement calls it, because a guess about triggers would close every writer
 * in a failover just after DDL. */
static bool may_lock_unseen(const struct client *c, const struct classification *k)
{
    const bool calls = k->reason == REASON_VOLATILE_FUNCTION ||
                       (k->reason == REASON_UTILITY && commits_in_between(k->token));
    if (k->reason == REASON_UNKNOWN_FUNCTION || (calls && runs_new_code(c)))
        return true;
    return (k->touches & TOUCH_LOCKS) && c->group && c->group->catalog &&
           (c->group->catalog->cat.facts & CATALOG_FACT_UNSEEN_LOCKERS) &&
           ((k->footprint.facts & FOOTPRINT_OPAQUE_CODE) ||
            slotset_has(&k->footprint.writes, SLOT_ANY_TABLE));
}

/* sql is empty if the text is not known. */
static void batch_add(struct client *c, const struct classification *text, struct slice sql)
{
    struct batch *b = c->batch;
    struct classification copy;
    const struct classification *k = add_hidden_effects(c, text, &copy);
    if (b->n_statements == 0)
        b->first = k->first;
    b->bits |= k->bits;
    b->each |= k->each;
    b->others |= k->each;
    b->changes |= (k->touches | k->releases) & ~(unsigned)(TOUCH_CUSTOM | TOUCH_MODULE);
    if (k->bits & (CLASS_TX_COMMIT | CLASS_TX_ROLLBACK))
        b->facts = (b->facts & ~(unsigned)BATCH_CHAINED) | (k->tx.chain ? BATCH_CHAINED : 0U);
    b->facts |= facts_of(k);
    b->may_assign_xid |= k->bits != CLASS_READ && may_assign_xid(k);
    b->may_lock_unseen |= UNLIKELY(k->touches & TOUCH_LOCKS) && may_lock_unseen(c, text);
    b->shows |= k->shows;
    b->n_statements += k->n_statements;
    b->block = classify_block_after(b->block, k->block);
    footprint_merge(&b->footprint, &k->footprint);
    /* The catalog lacks a function, or a replica has refused what looks like a read. */
    if (UNLIKELY(k->bits & CLASS_UNKNOWN) &&
        (k->reason == REASON_NONE || k->reason == REASON_UNKNOWN_FUNCTION)) {
        footprint_add_all(&b->footprint);
        b->footprint.facts |= FOOTPRINT_OPAQUE_CODE;
    }
    /* In a transaction that has failed nothing is run before its end. */
    const bool runs = c->session.tx != TX_FAILED || (b->first & CLASS_TX_EXIT) || text == &anything;
    session_note_statement(&c->session, k, runs);
    if (runs)
        new_code_note(&c->session, text, sql);
    b->facts |= (k->touches & TOUCH_FUNCTION) && runs ? BATCH_PINS : 0U;
    if (UNLIKELY(k->facts & FACT_SYNC_COMMIT)) {
        client_async_begin(c);
        if (k->commit > b->commit_text)
            b->commit_text = (uint8_t)k->commit;
    }
    if (b->reason == REASON_NONE)
        b->reason = k->reason;
    const bool vouched =
        UNLIKELY(k->hint.n) && take_hint(c, k->hint) && !classify_uses_session(text);
    if (k->reason != REASON_NONE && !vouched)
        b->facts |= BATCH_DOUBTFUL;
    if (c->group && UNLIKELY(k->reason == REASON_UNKNOWN_FUNCTION || !c->group->catalog))
        group_catalog_miss(c->group);
}

/* n_local: the batch had that many local statements before this text. */
static void batch_add_text(struct client *c, const struct classification *k, struct slice sql,
                           unsigned n_local)
{
    struct batch *b = c->batch;
    const unsigned others = b->others, changes = b->changes;
    batch_add(c, k, sql);
    if (UNLIKELY(b->n_local > n_local)) {
        b->others = others;
        b->changes = changes;
    }
}

static void batch_add_bits(struct batch *b, unsigned bits)
{
    b->bits |= bits;
    b->each |= bits;
    b->others |= bits;
}

static void batch_unknown(struct client *c)
{
    batch_add_bits(c->batch, CLASS_UNKNOWN);
    c->batch->facts |= BATCH_DOUBTFUL;
}

static const struct catalog *catalog_of(const struct client *c)
{
    return c->group->catalog ? &c->group->catalog->cat : NULL;
}

static struct classify_opts opts_of(const struct client *c)
{
    return (struct classify_opts){.syntax = params_syntax(c->session.reported),
                                  .path =
                                      slice_of(c->session.params ? c->session.params->path : NULL),
                                  .override = config_functions(c->w->conf),
                                  .tables = c->group->catalog ? c->group->catalog->tables : NULL};
}

/* Returns false without memory. */
static bool note_for_undo(struct client *c, struct slice sql, const struct classification *k,
                          enum lex_syntax syntax)
{
    return LIKELY(!c->own.undo && !(k->facts & FACT_RESETS)) ||
           setting_undo_note(c, sql, k, syntax);
}

static int inspect_sql(struct client *c, struct slice sql)
{
    struct classification fresh;
    const struct classify_opts opts = opts_of(c);
    const struct classification *k =
        classify_again(&c->w->routing.memo, sql, catalog_of(c), &opts, &fresh);
    if (k->bits == CLASS_READ && UNLIKELY(worker_learned(c->w, sql))) {
        fresh = *k;
        fresh.bits = fresh.each = CLASS_UNKNOWN;
        k = &fresh;
    }
    if (!note_for_undo(c, sql, k, opts.syntax))
        return ERR_NOMEM;
    marks_note(&c->session, k, sql, (struct slice){0});
    const bool sets = named_settings_matter(k);
    const unsigned n_local = c->batch->n_local;
    if (UNLIKELY(k->bits & (CLASS_TX | CLASS_SESSION)))
        c->batch->tx = k->tx;
    if (UNLIKELY(k->defines & DEFINES_DATABASE))
        idle_closing_begin(c, sql);
    if (UNLIKELY(!(k->bits & (CLASS_READ | CLASS_WRITE))))
        k = local_note_query(c, sql, k, &fresh);
    if (UNLIKELY(txn_read_only(&c->txn)))
        k = txn_time_reclassify(c, sql, &opts, k, &fresh);
    if (UNLIKELY(k->touches))
        k = sets_note_query(c, sql, k, &fresh);
    if (txn_is_kept(&c->txn) && (k->each & CLASS_READ))
        table_locks_note(c, sql, opts.syntax);
    if (k->bits != CLASS_READ)
        replica_locks_note(c, sql, k, opts.syntax);
    cost_begin(c, k, sql);
    c->batch->asked = k->empty ? 1 : k->n_statements;
    batch_add_text(c, k, sql, n_local);
    if (UNLIKELY(sets))
        named_settings_note(&c->session, k, sql, (struct slice){0});
    return 0;
}

void client_inspect_nothing(struct client *c, uint8_t type)
{
    if (type == 'Q' || type == 'F')
        batch_add(c, type == 'Q' ? &anything : &call, slice_of(""));
    if (type == 'Q') {
        session_note_any_name(&c->session);
        named_settings_begin_long(&c->session);
    }
    batch_unknown(c);
    c->batch->facts |= BATCH_COMMITS | BATCH_PARTIAL;
    if (UNLIKELY(c->rules != NULL))
        client_rules_match(c, type, 0);
}

/* What the verdict depends on beside the text. */
static uint64_t analysis_key(const struct classification *k, const struct catalog *cat,
                             const struct classify_opts *opts)
{
    return memo_key(cat, opts) ^ (UNLIKELY(k->facts & FACT_BY_PATH) ? slice_hash(opts->path) : 0);
}

void client_classify(const struct client *c, struct pstmt *p)
{
    const struct catalog *cat = catalog_of(c);
    if (p->sql_len > CLIENT_INSPECT_MAX) {
        struct setting_stream words = {0};
        if (p->cls.n_statements > 0)
            return;
        p->cls = anything;
        if (setting_stream_feed(&words, (struct slice){p->sql, p->sql_len}))
            p->cls.touches |= TOUCH_FUNCTION;
        return;
    }
    const struct classify_opts opts = opts_of(c);
    if (!p->cls.n_statements || p->classified_by != analysis_key(&p->cls, cat, &opts)) {
        const struct slice sql = {p->sql, p->sql_len};
        classify_sql(sql, cat, &opts, &p->cls);
        const uint8_t *types = (const uint8_t *)p->sql + p->sql_len + 1;
        for (size_t i = 0; i < p->n_types; i++)
            classify_parameter(cat, be32(types + 4 * i), &p->cls);
        p->cls.shape = statements_shape(sql, opts.syntax);
        p->classified_by = analysis_key(&p->cls, cat, &opts);
    }
    const bool refused = p->learned_until && worker_now() < p->learned_until;
    if (p->learned_until && p->cls.reason == REASON_NONE) {
        p->cls.bits = p->cls.each = refused ? CLASS_UNKNOWN : CLASS_READ;
        p->learned_until = refused ? p->learned_until : 0;
    }
}

/* By the protocol, a name that PREPARE made. */
static bool is_made(const struct client *c, struct slice name)
{
    return UNLIKELY(c->session.made.all != NULL) && name.n > 0 &&
           named_find(&c->session.made, name) != NULL;
}

static void note_made(struct client *c)
{
    const struct classification k = {.bits = CLASS_UNKNOWN | CLASS_SESSION,
                                     .each = CLASS_UNKNOWN | CLASS_SESSION,
                                     .touches = TOUCH_EXECUTE,
                                     .reason = REASON_PREPARED};
    batch_add(c, &k, slice_of(""));
    named_settings_note(&c->session, &k, slice_of(""), (struct slice){0});
}

static void note_transaction(struct client *c, const struct pstmt *st)
{
    c->batch->tx = st->cls.tx;
    txn_note_begin(c, (struct slice){st->sql, st->sql_len}, &st->cls);
}

/* Notes what only the text and its values show. */
static void note_bound_text(struct client *c, const struct pstmt *st, struct slice values)
{
    const struct slice sql = {st->sql, st->sql_len};
    marks_note(&c->session, &st->cls, sql, values);
    if (UNLIKELY(named_settings_matter(&st->cls)))
        named_settings_note(&c->session, &st->cls, sql, values);
    if (UNLIKELY(sql.n > CLIENT_INSPECT_MAX))
        named_settings_note_unseen(&c->session);
}

static int inspect_parse(struct client *c, const struct frame *f, const uint8_t *body)
{
    struct msg_parse p;
    const int rc = decode_parse(body, f->body_len, &p);
    if (rc < 0)
        return rc;
    struct pstmt *st =
        pstmt_get(&c->w->pstmts, p.sql, p.types, p.n_types, params_syntax(c->session.reported));
    if (!st)
        return ERR_NOMEM;
    client_classify(c, st);
    c->batch->parsed_bits |= st->cls.bits;
    footprint_merge_reads(&c->batch->footprint, &st->cls.footprint);
    if (((st->cls.touches | st->cls.releases) & TOUCH_LISTEN) ||
        (c->session.subs.count > 0 && (st->cls.bits & CLASS_TX_SAVEPOINT)))
        c->batch->facts |= BATCH_PARSES_LISTEN;
    /* Within a transaction, messages go as they come: names must be there before the first. */
    if (UNLIKELY(session_names_matter(&st->cls)))
        session_note_names(&c->session, &st->cls);
    if (UNLIKELY(st->cls.touches & TOUCH_MODULE)) /* the Parse of a SHOW fails without it */
        modules_note(&c->session, st->cls.modules);
    if (is_made(c, p.name)) /* the server has it, and refuses */
        note_made(c);
    if (p.name.n > 0)
        session_parsed(&c->session, &st->cls);
    pstmt_assign(&c->batch->parsed, st);
    /* Too many statements to tell apart count as if all were executed. */
    if (!session_foresee(&c->session, p.name, st)) {
        batch_add(c, &st->cls, (struct slice){st->sql, st->sql_len});
        note_bound_text(c, st, (struct slice){0});
    }
    pstmt_unref(st);
    return 0;
}

static int inspect_bind(struct client *c, const struct frame *f, const uint8_t *body, size_t have)
{
    struct msg_bind b;
    const int rc = decode_bind(body, have, f->body_len, &b);
    if (rc < 0)
        return rc;
    struct pstmt *st = session_foreseen(&c->session, b.statement);
    if (st) {
        client_classify(c, st);
        if (!note_for_undo(c, (struct slice){st->sql, st->sql_len}, &st->cls, st->syntax))
            return ERR_NOMEM;
        if (UNLIKELY(st->cls.bits & CLASS_TX_BEGIN))
            note_transaction(c, st);
        if (UNLIKELY(st->cls.defines & DEFINES_DATABASE))
            idle_closing_begin(c, (struct slice){st->sql, st->sql_len});
        struct classification local;
        const struct classification *k = &st->cls;
        const unsigned n_local = c->batch->n_local;
        if (UNLIKELY(!(k->bits & (CLASS_READ | CLASS_WRITE))) && have == f->body_len)
            k = local_note_bind(c, st, (struct slice){(const char *)body, have}, &local);
        const struct slice rest = {(const char *)body + b.rest_off, have - b.rest_off};
        const bool time_matters = UNLIKELY(txn_is_kept(&c->txn))
                                      ? txn_may_use_replica(c) || txn_lost_time(&c->txn)
                                      : k->bits == CLASS_READ && c->session.tx == TX_IDLE;
        if (time_matters && have == f->body_len && txn_time_in_values(rest))
            c->batch->facts |= FACT_TELLS_TIME;
        if (UNLIKELY(txn_read_only(&c->txn))) {
            const struct classify_opts opts = opts_of(c);
            k = txn_time_reclassify(c, (struct slice){st->sql, st->sql_len}, &opts, k, &local);
        }
        if (UNLIKELY(k->touches) && have == f->body_len)
            k = sets_note_bind(c, st, rest, k, &local);
        if (txn_is_kept(&c->txn) && (k->each & CLASS_READ))
            table_locks_note(c, (struct slice){st->sql, st->sql_len}, st->syntax);
        if (k->bits != CLASS_READ)
            replica_locks_note(c, (struct slice){st->sql, st->sql_len}, k, st->syntax);
        batch_add_text(c, k, (struct slice){st->sql, st->sql_len}, n_local);
        note_bound_text(c, st, rest);
        cost_begin(c, k, (struct slice){st->sql, st->sql_len});
        if (UNLIKELY(c->batch->values != NULL) && have == f->body_len)
            cost_parameters(c, body + b.rest_off, b.rest_len);
        pstmt_assign(&c->batch->stmt, st);
    } else if (is_made(c, b.statement)) {
        note_made(c);
    } else if (!c->batch->parsed) {
        batch_unknown(c);
    } else { /* a name that nobody knows, or one of too many */
        batch_add_bits(c->batch, c->batch->parsed_bits);
    }
    c->batch->facts |= b.portal.n > 0 ? BATCH_PORTALS : 0U;
    if (b.portal.n > 0 && (c->batch->facts & BATCH_FLUSH) &&
        c->session.tx == TX_IDLE) /* it stays there until Sync */
        batch_add_bits(c->batch, CLASS_UNKNOWN);
    return 0;
}

/* Describe or Close. */
static int inspect_target(struct client *c, const struct frame *f, const uint8_t *body)
{
    struct msg_target t;
    if (f->body_len == 0 || body[0] != 'S')
        return 0;
    const int rc = decode_target(body, f->body_len, &t);
    if (rc < 0)
        return rc;
    const struct pstmt *st = f->type == 'D' ? session_foreseen(&c->session, t.name) : NULL;
    if (UNLIKELY(st && session_names_matter(&st->cls))) /* "EXECUTE x", parsed on another server */
        session_note_names(&c->session, &st->cls);
    if (is_made(c, t.name)) {
        note_made(c);
        session_note_touches(&c->session, f->type == 'C' ? TOUCH_PREPARED : 0U);
    }
    return 0;
}

/* JDBC executes COMMIT and SET with a limit of one row. */
static bool may_return_rows(const struct client *c, const struct msg_execute *e)
{
    const struct pstmt *st = c->batch->stmt;
    return e->portal.n > 0 || !st || (st->cls.bits & (CLASS_READ | CLASS_WRITE | CLASS_UNKNOWN));
}

static int inspect(struct client *c, const struct frame *f, const uint8_t *body, size_t have)
{
    struct msg_execute e;
    struct slice sql;
    int rc;
    switch (f->type) {
    case 'Q':
        rc = decode_string(body, f->body_len, &sql);
        return rc == 0 ? inspect_sql(c, sql) : rc;
    case 'P':
        return inspect_parse(c, f, body);
    case 'B':
        return inspect_bind(c, f, body, have);
    case 'E':
        c->batch->executes++;
        if ((c->session.tx != TX_IDLE || (c->batch->bits & CLASS_TX_BEGIN)) &&
            have == f->body_len && decode_execute(body, have, &e) == 0 && e.max_rows > 0 &&
            may_return_rows(c, &e))
            c->batch->facts |= BATCH_FETCHES;
        return 0;
    case 'D':
    case 'C':
        return inspect_target(c, f, body);
    case 'F':
        if (txn_is_at(&c->txn, TXN_REPLICA) && have >= 4 &&
            txlocal_reads_large_object(be32(body))) {
            batch_add(c, &large_object_call, slice_of(""));
            return 0;
        }
        batch_add(c, &call, slice_of(""));
        named_settings_note_call(&c->session, (struct slice){(const char *)body, have});
        return 0;
    default:
        return 0;
    }
}

static COLD void note_pin(struct client *c, const struct frame *f, const uint8_t *body)
{
    const struct pstmt *st = f->type == MSG_F_BIND ? c->batch->stmt : c->batch->parsed;
    struct slice sql = st ? (struct slice){st->sql, st->sql_len} : slice_of("");
    if (f->type == MSG_F_QUERY && decode_string(body, f->body_len, &sql) < 0)
        sql = slice_of("");
    function_pins_note(c, (size_t)(body - c->input.view) - FRAME_HEADER, sql);
}

/* What is malformed does nothing, and is refused by the server. */
int client_inspect(struct client *c, const struct frame *f, const uint8_t *body, size_t have)
{
    if (f->type ==
        MSG_F_PASSWORD) /* nobody asked; waiting for the Sync behind it would be for ever */
        return ERR_PROTO;
    const int rc = inspect(c, f, body, have);
    if (UNLIKELY(c->batch->facts & BATCH_PINS))
        note_pin(c, f, body);
    if (UNLIKELY(c->rules != NULL) && rc == 0)
        client_rules_match(c, f->type, (size_t)(body - c->input.view) - FRAME_HEADER);
    return rc == ERR_PROTO ? 0 : rc;
}

struct classification client_reclassify(struct client *c)
{
    const struct inbuf *kept = &client_request(c)->retained;
    const struct classify_opts opts = opts_of(c);
    struct classification k = anything;
    struct slice sql;
    BUG_ON(kept->n == 0 || c->batch->n_statements != 1);
    if (c->batch->stmt) {
        client_classify(c, c->batch->stmt);
        k = c->batch->stmt->cls;
    } else if (c->batch->form != BATCH_EXTENDED &&
               decode_string(kept->p + FRAME_HEADER, kept->n - FRAME_HEADER, &sql) == 0) {
        classify_sql(sql, catalog_of(c), &opts, &k);
    }
    return k;
}

void client_learn(struct client *c)
{
    const struct inbuf *kept = &client_request(c)->retained;
    struct slice sql;
    if (c->batch->stmt) {
        c->batch->stmt->learned_until = worker_now() + WORKER_LEARNED_FOR;
        c->w->stats.learned++;
    } else if (c->batch->form != BATCH_EXTENDED &&
               decode_string(kept->p + FRAME_HEADER, kept->n - FRAME_HEADER, &sql) == 0) {
        worker_learn(c->w, sql);
    }
}

/* The messages behind it go to the same server, and run what was parsed. */
static void end_with_flush(struct client *c)
{
    const struct pstmt *st = c->batch->parsed;
    if (st && st != c->batch->stmt && !(st->cls.facts & FACT_LATER))
        marks_note_parsed(&c->session, &st->cls, (struct slice){st->sql, st->sql_len});
    c->batch->facts |= BATCH_FLUSH;
    c->batch->bits |= c->batch->parsed_bits;
    session_note_touches(&c->session, (c->batch->facts & BATCH_PARSES_LISTEN) ? TOUCH_LISTEN : 0);
    if (c->session.tx == TX_IDLE && (c->batch->facts & BATCH_PORTALS))
        c->batch->bits |= CLASS_UNKNOWN;
}

enum step_stop client_scan(struct client *c, struct scanned *out)
{
    size_t at = 0;
    *out = (struct scanned){0};
    input_inspect_anew(&c->input);
    while (at < c->input.view_n) {
        struct frame f = {0};
        const size_t left = c->input.view_n - at;
        const enum frame_result r = frame_next(c->input.view + at, left, FRAME_FRONTEND, &f);
        if (r == FRAME_BAD) {
            client_breaks_protocol(c, frame_bad_reason(c->input.view + at, left, FRAME_FRONTEND));
            return STEP_CLOSED;
        }
        if (r == FRAME_MORE)
            break;
        if (f.type == 'X') { /* what it did not end with a Sync would be undone */
            client_close(c, "client sent Terminate");
            return STEP_CLOSED;
        }
        if (f.total > left) {
            if (f.total <= CLIENT_INSPECT_MAX && c->input.view_n <= CLIENT_INSPECT_MAX)
                break;
            batch_unknown(c); /* too long to inspect: it streams to the primary */
            return STEP_GOES_ON;
        }
        if (client_inspect(c, &f, c->input.view + at + FRAME_HEADER, f.body_len) < 0) {
            client_breaks_protocol(c, "invalid message format");
            return STEP_CLOSED;
        }
        at += f.total;
        input_add_inspected(&c->input, f.total);
        out->closes |= f.type == 'C';
        if (f.type == 'Q' || f.type == 'F' || f.type == 'S' || f.type == 'H') {
            out->end = at;
            out->flush = f.type == 'H';
            if (out->flush)
                end_with_flush(c);
            /* If what is in front of a Query fails, the server skips up to a Sync that has not come: it cannot run again elsewhere. */
            if (f.type == 'Q' && at > f.total)
                batch_unknown(c);
            return STEP_GOES_ON;
        }
    }
    if (at > 0 && c->input.view_n == c->links.stands_at) {
        out->flush = true;
        end_with_flush(c);
        return STEP_GOES_ON;
    }
    if (c->input.view_n < BATCH_WAIT_MAX)
        return STEP_NEEDS_INPUT;
    batch_unknown(c);
    return STEP_GOES_ON;
}
