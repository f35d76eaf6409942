#include "setting_undo.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/session/txsettings.h"
#include "proxy/core/sql/sqllex.h"
#include "proxy/pool/pool.h"
#include "proxy/client/transaction/transaction_replay.h"
#include "setting_values.h"

enum { NOTED_MAX = 1024 * 1024 };

struct noted_step {
    struct txsettings_step step;
    /* The statement's position among those that the batch executes. */
    uint32_t index;
};

struct setting_undo {
    struct txsettings settings;
    /* The first batch.n_undo_steps of these belong to the batch. */
    struct noted_step *noted;
    size_t noted_cap, savepoints_cap;
};

static enum settings_name name_at(int index)
{
    return (enum settings_name)(SETTINGS_CONSISTENCY + index);
}

static void read_values(const struct client *c, struct txsettings_values *v)
{
    for (int i = 0; i < TXSETTINGS_NR; i++)
        txsettings_store(v, i, params_get(&c->session.params->p, settings_full_name(name_at(i))));
}

static void write_values(struct client *c, const struct txsettings_values *v)
{
    struct txsettings_values have;
    read_values(c, &have);
    for (int i = 0; i < TXSETTINGS_NR; i++)
        if (strcmp(have.text[i], v->text[i]) != 0)
            setting_values_force(c, name_at(i), *v->text[i] ? v->text[i] : nullptr);
}

static bool follow(struct client *c)
{
    if (c->own.undo)
        return true;
    struct setting_undo *u = calloc(1, sizeof(*u));
    if (u)
        read_values(c, &u->settings.at_begin);
    c->own.undo = u;
    return u != nullptr;
}

bool setting_undo_set(struct client *c, enum settings_name name, const char *value)
{
    const bool is_final = c->session.tx == TX_IDLE || name == SETTINGS_FLOOR;
    return (is_final || follow(c)) && setting_values_set(c, name, value);
}

/* Makes room for n steps, and for the savepoints that they may add. */
static bool reserve(struct setting_undo *u, size_t n)
{
    struct txsettings *t = &u->settings;
    if (n > NOTED_MAX)
        return false;
    if (n > u->noted_cap) {
        struct noted_step *noted = reallocarray(u->noted, 2 * n, sizeof(*noted));
        if (!noted)
            return false;
        u->noted = noted;
        u->noted_cap = 2 * n;
    }
    const size_t need = t->n_savepoints + n;
    if (need <= u->savepoints_cap || u->savepoints_cap >= TXSETTINGS_SAVEPOINTS_MAX)
        return true;
    struct txsettings_savepoint *grown = reallocarray(t->savepoints, 2 * need, sizeof(*grown));
    if (!grown)
        return false;
    t->savepoints = grown;
    u->savepoints_cap = 2 * need;
    return true;
}

static bool has_values(const struct client *c)
{
    return c->own.level || c->own.route || c->own.has_max_lag;
}

bool setting_undo_note(struct client *c, struct slice sql, const struct classification *k,
                       enum lex_syntax syntax)
{
    struct batch *b = c->batch;
    struct lexer lx;
    struct txsettings_step step;
    const bool resets = (k->facts & FACT_RESETS) && (c->own.undo || has_values(c));
    const bool matters = resets || (c->own.undo && (k->bits & CLASS_TX_EXIT));
    if (!matters || sql.n > CLIENT_INSPECT_MAX || client_replay_runs(c))
        return true;
    if (!follow(c))
        return false;
    lex_init(&lx, sql, syntax);
    for (uint32_t index = b->executes; txsettings_next(&lx, &step); index++) {
        if (step.verb == TXSETTINGS_OTHER)
            continue;
        if (!reserve(c->own.undo, b->n_undo_steps + 1))
            return false;
        c->own.undo->noted[b->n_undo_steps++] = (struct noted_step){step, index};
    }
    return true;
}

static void apply_batch(struct client *c, enum tx_status status)
{
    struct setting_undo *u = c->own.undo;
    struct txsettings *t = &u->settings;
    struct batch *b = c->batch;
    const bool ran_all = b->error == BATCH_FINE && b->sent != BATCH_OPEN;
    read_values(c, &t->now);
    t->has_failed = c->session.tx == TX_FAILED;
    for (uint32_t i = 0; i < b->n_undo_steps && (ran_all || u->noted[i].index < b->completed); i++)
        txsettings_apply(t, u->noted[i].step);
    b->n_undo_steps = 0;
    t->has_failed |= b->error != BATCH_FINE;
    if (status == TX_IDLE)
        txsettings_apply(t, (struct txsettings_step){.verb = TXSETTINGS_COMMIT});
    write_values(c, &t->now);
}

void setting_undo_settle(struct client *c, enum tx_status status)
{
    BUG_ON(!c->own.undo);
    apply_batch(c, status);
    if (status == TX_IDLE)
        setting_undo_free(c);
}

void setting_undo_abort(struct client *c)
{
    if (c->own.undo)
        write_values(c, &c->own.undo->settings.at_begin);
    setting_undo_free(c);
}

void setting_undo_review(struct session *ss, struct params *seen)
{
    struct client *c = client_with(ss);
    bool was_reset = false;
    if (c->own.undo) {
        apply_batch(c, (enum tx_status)ss->server->tx);
        was_reset = c->own.undo->settings.now.was_reset;
        if (ss->server->tx == TX_IDLE)
            setting_undo_free(c);
    }
    setting_values_review(c, seen, was_reset);
}

void setting_undo_free(struct client *c)
{
    struct setting_undo *u = c->own.undo;
    if (!u)
        return;
    c->own.undo = nullptr;
    if (c->batch->n_undo_steps > 0)
        c->batch->n_undo_steps = 0;
    free(u->settings.savepoints);
    free(u->noted);
    free(u);
}
