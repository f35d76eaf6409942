#include "discards.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/batch.h"
#include "proxy/metadata/catalog_ref.h"
#include "proxy/pool/pool.h"
#include "proxy/session/prepared/prepare.h"
#include "session.h"

enum { WRITES = CLASS_WRITE | CLASS_UNKNOWN };
/* A batch with this use may share cached numbers with other sessions, unless they are too old. */
enum { USES_NUMBERS = DISCARD_BOTH + 1 };

static const char *const statements[] = {
    [DISCARD_SEQUENCES] = "DISCARD SEQUENCES",
    [DISCARD_PLANS] = "DISCARD PLANS",
    [DISCARD_BOTH] = "DISCARD SEQUENCES;DISCARD PLANS",
};

static const struct catalog *catalog_of(const struct session *ss)
{
    return ss->group->catalog ? &ss->group->catalog->cat : NULL;
}

static uint64_t plan_key(const struct session *ss)
{
    return ss->discards.unsettled ? PLANS_KEY_UNKNOWN : ss->discards.key;
}

static void refresh_key(struct session *ss)
{
    struct discards *d = &ss->discards;
    const struct params *reported = params_said(ss->reported);
    const uint64_t of = ss->params->p.hash * 3 + reported->hash;
    if (LIKELY(d->key_of == of && d->key != PLANS_KEY_UNKNOWN))
        return;
    d->key_of = of;
    d->key = params_plan_key(&ss->params->p, reported);
}

/* A writer begins without foreign numbers, so that it can ask for its own later. Each discard
 * wastes the rest of a sequence's CACHE, so a database with such a sequence waits for the first
 * currval(). unusual: the statement may reach a sequence that the catalog lacks. */
static bool separates_numbers(const struct session *ss, bool unusual)
{
    const struct catalog *cat = catalog_of(ss);
    if (ss->group->uses_sequences || !cat)
        return true;
    return !(cat->facts & CATALOG_FACT_CACHED_SEQUENCES) &&
           (unusual || (cat->facts & CATALOG_FACT_SEQUENCES));
}

/* DISCARD takes a snapshot, so it must not go ahead of SET, SHOW or LOCK, which take none. */
static bool runs_queries(const struct classification *k)
{
    if (!(k->each & (CLASS_READ | WRITES)) || k->empty)
        return false;
    return k->n_statements > 1 || (k->reason != REASON_SESSION &&
                                   !(k->reason == REASON_UTILITY && slice_ieq(k->token, "lock")));
}

static bool may_ask_number(const struct session *ss, const struct classification *k)
{
    const struct catalog *cat = catalog_of(ss);
    return (k->touches & TOUCH_SEQUENCE) || ((k->footprint.facts & FOOTPRINT_OPAQUE_CODE) && cat &&
                                             (cat->facts & CATALOG_FACT_SEQUENCES));
}

static unsigned caches_of(const struct session *ss, const struct classification *k)
{
    if (!runs_queries(k))
        return 0;
    const bool unusual = k->n_statements == 1 && ((k->each & CLASS_UNKNOWN) || k->defines ||
                                                  (k->footprint.facts & FOOTPRINT_NEW_TARGET));
    const bool numbers =
        may_ask_number(ss, k) || ((k->each & WRITES) && separates_numbers(ss, unusual));
    return DISCARD_PLANS | (numbers ? DISCARD_SEQUENCES : 0U) |
           (k->each & WRITES ? USES_NUMBERS : 0U);
}

/* A statement without a shape is known by the tables that it writes. */
static uint64_t statement_key(const struct classification *k)
{
    const struct slotset *tables = &k->footprint.writes;
    return k->shape ? k->shape : slice_hash((struct slice){(const char *)tables, sizeof(*tables)});
}

void discards_note(struct session *ss, const struct classification *k)
{
    refresh_key(ss);
    /* The client's DISCARD reaches only one of the connections that have its plans. */
    if (UNLIKELY(k->releases & TOUCH_PLANS))
        ss->discards.planner = session_fresh_sid(ss->w);
    const unsigned uses = caches_of(ss, k);
    ss->discards.uses |= (uint8_t)uses;
    if (UNLIKELY(ss->lease.reservation.held) && uses && !(k->touches & TOUCH_SEQUENCE))
        reservation_end(&ss->lease, ss->group);
    if (k->draws_number && (uses & DISCARD_SEQUENCES))
        reservation_note(&ss->lease, ss->group, statement_key(k));
}

/* Returns the discards that a batch with these uses needs on the linked connection. */
static unsigned due_for(const struct session *ss, unsigned uses)
{
    const struct server *s = ss->server;
    const bool owns = session_owns(ss, s);
    const bool numbers =
        ((uses & DISCARD_SEQUENCES) && numbers_are_foreign(&s->numbers, owns)) ||
        ((uses & USES_NUMBERS) && numbers_are_older(&s->numbers, owns, ss->marks.drew_at));
    const bool plans =
        (uses & DISCARD_PLANS) && plans_are_foreign(&s->plans, ss->discards.planner, plan_key(ss));
    return (numbers ? DISCARD_SEQUENCES : 0U) | (plans ? DISCARD_PLANS : 0U);
}

static void mark_discarded(struct session *ss, unsigned due)
{
    struct server *s = ss->server;
    /* The session loses its own numbers too, so the pool's writers are kept apart from now on. */
    if ((due & DISCARD_SEQUENCES) && (ss->asks & TOUCH_SEQUENCE))
        ss->group->uses_sequences = true;
    if (due & DISCARD_SEQUENCES)
        s->numbers = (struct cached_numbers){.since = worker_now()};
    if (due & DISCARD_PLANS)
        s->plans = (struct cached_plans){0};
}

static unsigned string_syntax(const struct session *ss)
{
    return 1U << params_backslash(ss->reported);
}

void discards_add_plans(struct session *ss)
{
    BUG_ON(!ss->server);
    refresh_key(ss);
    plans_add(&ss->server->plans, ss->discards.planner, plan_key(ss),
              (ss->batch->facts & FACT_FOLDS_SESSION) != 0);
    ss->server->string_syntaxes |= (uint8_t)string_syntax(ss);
}

/* A discard ahead of a Bind is prepared, and needs no transaction of its own. */
static bool binds_one_write(const struct session *ss)
{
    const struct batch *b = ss->batch;
    return b->executes == 1 && b->n_statements == 1 && b->bits == CLASS_WRITE &&
           b->reason == REASON_DML && !ss->deferred && !(ss->asks & TOUCH_SEQUENCE);
}

unsigned discards_at_link(struct session *ss)
{
    const struct batch *b = ss->batch;
    struct server *s = ss->server;
    BUG_ON(!s);
    refresh_key(ss);
    /* An earlier catalog may not have known a function that was folded. */
    if (UNLIKELY(s->plans_catalog != catalog_id(catalog_of(ss)))) {
        s->plans_catalog = catalog_id(catalog_of(ss));
        s->plans.folded_by = s->plans.made_by;
    }
    unsigned uses = ss->discards.uses;
    if (binds_one_write(ss))
        uses &= DISCARD_PLANS;
    /* Statements may follow that nobody has seen yet. */
    if (session_begins_block(ss) || (b->bits & CLASS_UNKNOWN) || (b->facts & BATCH_FLUSH))
        uses |= DISCARD_PLANS;
    if (session_begins_block(ss) && separates_numbers(ss, false))
        uses |= DISCARD_SEQUENCES;
    return due_for(ss, uses);
}

void discards_add_setup(struct session *ss, unsigned due, struct strbuf *sql)
{
    BUG_ON(due >= ARRAY_LEN(statements));
    if (due)
        strbuf_addf(sql, ";%s", statements[due]);
    mark_discarded(ss, due);
}

static void on_sequences_ended(struct server *s, const struct pl_entry *e)
{
    if (e->fate != PL_DONE)
        s->numbers = (struct cached_numbers){.written_by = s->numbers.written_by, .mixed = true};
}

static void on_plans_ended(struct server *s, const struct pl_entry *e)
{
    if (e->fate != PL_DONE)
        s->plans.folded_by = CACHE_SEVERAL;
}

static void on_both_ended(struct server *s, const struct pl_entry *e)
{
    on_sequences_ended(s, e);
    on_plans_ended(s, e);
}

static const struct internal queries[] = {
    [DISCARD_SEQUENCES].answer = {.ended = on_sequences_ended, .error = ANSWER_ERROR_FAILS_SETUP},
    [DISCARD_PLANS].answer = {.ended = on_plans_ended, .error = ANSWER_ERROR_FAILS_SETUP},
    [DISCARD_BOTH].answer = {.ended = on_both_ended, .error = ANSWER_ERROR_FAILS_SETUP},
};

bool discards_precede(struct session *ss, bool simple)
{
    struct discards *d = &ss->discards;
    d->alone = true;
    unsigned due = simple ? due_for(ss, d->uses) : 0;
    /* A failed transaction refuses DISCARD, and with it a Query that would end that transaction
     * and go on. Only a foreign number is worth that. */
    if (UNLIKELY(session_failed(ss)))
        due &= ss->asks & TOUCH_SEQUENCE ? DISCARD_SEQUENCES : 0U;
    if (UNLIKELY(due) && !internal_send(ss->server, &queries[due], statements[due]))
        return false;
    mark_discarded(ss, due);
    if ((simple && d->uses) || UNLIKELY(ss->sql->naming || ss->made.all))
        discards_add_plans(ss);
    return true;
}

/* VACUUM and its like are refused behind another statement of their pipeline. */
static bool must_come_first(const struct session *ss, const struct classification *k)
{
    return k->reason == REASON_UTILITY && ss->tx == TX_IDLE && ss->batch->asked == 0 &&
           !(k->touches & TOUCH_SEQUENCE) && !(k->facts & FACT_FOLDS_SESSION) &&
           !slice_ieq(k->token, "call") && !slice_ieq(k->token, "do");
}

/* A pipeline that has run a statement refuses CONCURRENTLY. Since PostgreSQL 18 it is also a
 * transaction block, in which a procedure cannot commit (start_xact_command). Reads and DML notice
 * neither. Ahead of anything else, a discard that has begun the transaction must end it. */
static bool must_commit(const struct session *ss, const struct classification *k)
{
    return ss->tx == TX_IDLE && !ss->discards.bound &&
           !(k && (k->bits == CLASS_READ || k->reason == REASON_DML));
}

/* Only COMMIT commits without a Sync, and without BEGIN the server would log a warning. */
static bool commit_within(struct session *ss)
{
    static const struct internal portal = {.form = INTERNAL_PORTAL};
    return session_prepare_run(ss, SID_BEGIN, "BEGIN", &portal) &&
           session_prepare_run(ss, SID_COMMIT, "COMMIT", &portal);
}

static NOINLINE bool discard_within(struct session *ss, unsigned due, bool commits)
{
    static const struct internal sequences = {INTERNAL_PORTAL, .answer.ended = on_sequences_ended};
    static const struct internal plans = {INTERNAL_PORTAL, .answer.ended = on_plans_ended};
    mark_discarded(ss, due);
    return (!(due & DISCARD_SEQUENCES) ||
            session_prepare_run(ss, SID_SEQUENCES, statements[DISCARD_SEQUENCES], &sequences)) &&
           (!(due & DISCARD_PLANS) ||
            session_prepare_run(ss, SID_PLANS, statements[DISCARD_PLANS], &plans)) &&
           (!commits || commit_within(ss));
}

bool discards_before_bind(struct session *ss, const struct classification *k)
{
    if (ss->discards.alone && (!k || runs_queries(k))) {
        const unsigned due = due_for(ss, ss->discards.uses);
        if (UNLIKELY(due) && !(k && must_come_first(ss, k)) &&
            !discard_within(ss, due, must_commit(ss, k))) {
            ss->server->close_after = true;
            return false;
        }
        discards_add_plans(ss);
    }
    ss->discards.bound = true;
    return true;
}

bool discards_allow_sharing(const struct session *ss, const struct server *s)
{
    return !(ss->batch->facts & FACT_FOLDS_SESSION) && s->plans.folded_by == 0 &&
           !(ss->discards.uses & DISCARD_SEQUENCES) && plan_key(ss) != PLANS_KEY_UNKNOWN &&
           s->plans.key == plan_key(ss);
}

bool discards_cannot_help(const struct session *ss, const struct server *s)
{
    return ss->discards.uses && (s->string_syntaxes & ~string_syntax(ss)) &&
           s->last_of != &ss->lease;
}
