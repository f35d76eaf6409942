#include "forwarded_command.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

static const usec_t UNTAKEN = 10 * USEC_PER_SEC; /* then there is no leader */
static const usec_t SILENT = 15 * USEC_PER_SEC;  /* of etcd */
static const usec_t KEPT = 60 * USEC_PER_SEC;    /* an answer that nobody fetches */
static const usec_t FETCHED = 5 * USEC_PER_SEC;  /* by a member that runs */
static const usec_t RETRY = 50 * USEC_PER_MS;

void forwarded_commands_init(struct forwarded_commands *e)
{
    memset(e, 0, sizeof(*e));
    for (int i = 0; i < FORWARDED_COMMAND_SLOTS; i++)
        e->slots[i].now.state = FORWARDED_COMMAND_FREE;
}

bool forwarded_commands_idle(const struct forwarded_commands *e, usec_t now)
{
    for (int i = 0; i < FORWARDED_COMMAND_SLOTS; i++) {
        const struct forwarded_command_slot *s = &e->slots[i];
        const bool orphaned =
            s->now.state == FORWARDED_COMMAND_ANSWERED && now - s->changed_at >= FETCHED;
        if (s->now.state != FORWARDED_COMMAND_FREE && !orphaned)
            return false;
    }
    return !e->under_way;
}

void forwarded_commands_leave_etcd(struct forwarded_commands *e)
{
    e->revision = 0;
    for (int i = 0; i < FORWARDED_COMMAND_SLOTS; i++)
        e->slots[i] = (struct forwarded_command_slot){.now.state = FORWARDED_COMMAND_FREE};
    for (int i = 0; i < FORWARDED_COMMAND_ASKS_MAX; i++)
        if (e->asks[i].slot >= 0)
            e->asks[i].placed = e->asks[i].left_behind = true;
}

static void key_of(int slot, char key[KV_KEY_MAX])
{
    snprintf(key, KV_KEY_MAX, "command/%d", slot);
}

static bool is_ours(const struct coord *c, const struct forwarded_command *d)
{
    return d->state != FORWARDED_COMMAND_FREE && d->asker == c->self.boot;
}

static struct forwarded_command_ask *ask_of(struct forwarded_commands *e, const struct coord *c,
                                            const struct forwarded_command *d)
{
    for (int i = 0; i < FORWARDED_COMMAND_ASKS_MAX; i++)
        if (is_ours(c, d) && e->asks[i].number && e->asks[i].number == d->number)
            return &e->asks[i];
    return NULL;
}

/* ---- what etcd shows ---- */

static void see_slot(struct forwarded_command_slot *s, const struct kv_row *r, usec_t now)
{
    if (r->revision == s->revision)
        return;
    s->revision = r->revision;
    s->changed_at = now;
    s->running = s->finished = false;
    /* Of another version: whoever wrote it frees it. */
    if (!forwarded_command_read(r->value, &s->now))
        s->now = (struct forwarded_command){.state = FORWARDED_COMMAND_ANSWERED};
}

void forwarded_commands_see(struct forwarded_commands *e, const struct coord *c,
                            const struct kv_answer *a, usec_t now)
{
    char key[KV_KEY_MAX];
    if (a->outcome == KV_UNKNOWN || a->revision < e->revision)
        return;
    e->revision = a->revision;
    e->seen_at = now;
    for (int i = 0; i < FORWARDED_COMMAND_SLOTS; i++) {
        key_of(i, key);
        const struct kv_row *row = kv_find(a, key);
        if (row)
            see_slot(&e->slots[i], row, now);
        struct forwarded_command_ask *ask = ask_of(e, c, &e->slots[i].now);
        if (ask) {
            ask->slot = i;
            ask->placed = true;
        }
    }
    for (int i = 0; i < FORWARDED_COMMAND_ASKS_MAX; i++) {
        struct forwarded_command_ask *ask = &e->asks[i];
        if (!ask->placed && ask->slot >= 0 && e->slots[ask->slot].revision != ask->over)
            ask->slot = -1;
    }
}

void forwarded_commands_learn(struct forwarded_commands *e, const struct coord *c,
                              const struct kv_answer *a, usec_t now)
{
    BUG_ON(!e->under_way);
    e->under_way = false;
    if (a->outcome != KV_DONE)
        e->retry_at = now + RETRY;
    forwarded_commands_see(e, c, a, now);
}

/* ---- what to write ---- */

static struct forwarded_command_ask *unplaced(struct forwarded_commands *e, int slot)
{
    for (int i = 0; i < FORWARDED_COMMAND_ASKS_MAX; i++) {
        struct forwarded_command_ask *a = &e->asks[i];
        if (a->number && !a->placed && (a->slot < 0 || a->slot == slot))
            return a;
    }
    return NULL;
}

/* What shall be in the slot: e->next. False: what is there. */
static bool want(struct forwarded_commands *e, const struct coord *c, int slot, usec_t now)
{
    struct forwarded_command_slot *s = &e->slots[slot];
    const bool decides = coord_authority(c, now) == AUTHORITY_HELD;
    struct forwarded_command_ask *ask = ask_of(e, c, &s->now);
    const usec_t age = now - s->changed_at;
    struct forwarded_command *n = &e->next;
    /* Most slots are free, and a command is large. */
    if (s->now.state != FORWARDED_COMMAND_FREE)
        *n = s->now;
    switch (s->now.state) {
    case FORWARDED_COMMAND_FREE:
        ask = unplaced(e, slot);
        if (!ask)
            return false;
        ask->slot = slot;
        ask->over = s->revision;
        *n = (struct forwarded_command){
            .state = FORWARDED_COMMAND_ASKED, .asker = c->self.boot, .number = ask->number};
        (void)str_copy(n->what, sizeof(n->what), ask->what);
        return true;
    case FORWARDED_COMMAND_ASKED:
        if (is_ours(c, &s->now) && (!ask || (!decides && age >= UNTAKEN))) {
            n->state = FORWARDED_COMMAND_FREE;
            return true;
        }
        n->state = FORWARDED_COMMAND_TAKEN;
        n->taker = c->self.boot;
        return decides;
    case FORWARDED_COMMAND_TAKEN:
        n->state = FORWARDED_COMMAND_ANSWERED;
        if (s->now.taker == c->self.boot)
            return s->finished;
        n->code = ERR_STATE;
        (void)str_copy(
            n->error, sizeof(n->error),
            "the leader changed while the command ran: check its result with tanist status");
        return decides;
    case FORWARDED_COMMAND_ANSWERED:
        *n = (struct forwarded_command){.state = FORWARDED_COMMAND_FREE};
        return is_ours(c, &s->now) ? !ask : decides && age >= KEPT;
    case FORWARDED_COMMAND_STATE_NR:
        break;
    }
    BUG("no such state");
}

bool forwarded_commands_next(struct forwarded_commands *e, const struct coord *c, usec_t now,
                             struct kv_txn *t)
{
    if (e->under_way || c->asked || !c->etcd_id || c->relocating || c->trouble || now < e->retry_at)
        return false;
    for (int i = 0; i < FORWARDED_COMMAND_SLOTS; i++) {
        struct strbuf b;
        if (!want(e, c, i, now))
            continue;
        strbuf_init(&b, e->text, sizeof(e->text));
        forwarded_command_write(&e->next, &b);
        BUG_ON(b.truncated);
        *t = (struct kv_txn){.n_compares = 1, .n_changes = 1};
        key_of(i, t->compares[0].key);
        key_of(i, t->changes[0].key);
        t->compares[0].revision = e->slots[i].revision;
        t->changes[0].value = e->text;
        e->under_way = true;
        return true;
    }
    return false;
}

/* ---- for who asked ---- */

int forwarded_commands_ask(struct forwarded_commands *e, const char *what, usec_t now)
{
    for (int i = 0; i < FORWARDED_COMMAND_ASKS_MAX; i++) {
        struct forwarded_command_ask *a = &e->asks[i];
        if (a->number)
            continue;
        *a = (struct forwarded_command_ask){.number = ++e->n_asked, .slot = -1, .asked_at = now};
        BUG_ON(!str_copy(a->what, sizeof(a->what), what));
        return i;
    }
    return -1;
}

void forwarded_commands_mark_preview(struct forwarded_commands *e, int index)
{
    BUG_ON(index < 0 || index >= FORWARDED_COMMAND_ASKS_MAX);
    e->asks[index].is_preview = true;
}

/* The operator waits for a dry run, and can safely repeat it. */
static bool preview_lacks_etcd(const struct coord *c, const struct forwarded_command_ask *a,
                               usec_t now)
{
    static const usec_t PATIENCE = 1500 * USEC_PER_MS;
    const usec_t since = c->unanswered_since ? c->unanswered_since : a->placed ? now : a->asked_at;
    return a->is_preview && now - since >= PATIENCE;
}

static void fail_ask(struct forwarded_command *out, int code, const char *why)
{
    *out = (struct forwarded_command){.state = FORWARDED_COMMAND_ANSWERED, .code = code};
    (void)str_copy(out->error, sizeof(out->error), why);
}

static bool ended(const struct forwarded_commands *e, const struct coord *c,
                  const struct forwarded_command_ask *a, usec_t now, struct forwarded_command *out)
{
    const struct forwarded_command *there = a->placed ? &e->slots[a->slot].now : NULL;
    const bool shown = there && is_ours(c, there) && there->number == a->number;
    const usec_t contact_at = e->seen_at > a->asked_at ? e->seen_at : a->asked_at;
    if (shown && there->state == FORWARDED_COMMAND_ANSWERED)
        *out = *there;
    else if (a->left_behind)
        fail_ask(out, ERR_STATE,
                 "the cluster has moved to another etcd: check with tanist status whether the "
                 "command was run");
    else if (there && !shown)
        fail_ask(out, ERR_REFUSED, "there is no leader now: nothing was done");
    else if (preview_lacks_etcd(c, a, now))
        fail_ask(out, ERR_TIMEOUT,
                 "etcd does not answer, and without it the primary cannot be changed");
    else if (now - contact_at >= SILENT || (!there && now - a->asked_at >= SILENT))
        fail_ask(out, ERR_TIMEOUT,
                 "etcd does not answer: check with tanist status whether the command was run");
    else
        return false;
    return true;
}

int forwarded_commands_result(struct forwarded_commands *e, const struct coord *c, usec_t now,
                              struct forwarded_command *out)
{
    for (int i = 0; i < FORWARDED_COMMAND_ASKS_MAX; i++) {
        struct forwarded_command_ask *a = &e->asks[i];
        if (!a->number || !ended(e, c, a, now, out))
            continue;
        a->number = 0;
        return i;
    }
    return -1;
}

/* ---- for the leader ---- */

bool forwarded_commands_job(struct forwarded_commands *e, const struct coord *c, usec_t now,
                            struct forwarded_command_job *out)
{
    if (coord_authority(c, now) != AUTHORITY_HELD)
        return false;
    for (int i = 0; i < FORWARDED_COMMAND_SLOTS; i++) {
        struct forwarded_command_slot *s = &e->slots[i];
        if (s->now.state != FORWARDED_COMMAND_TAKEN || s->now.taker != c->self.boot || s->running)
            continue;
        s->running = true;
        *out = (struct forwarded_command_job){
            .slot = i, .asker = s->now.asker, .number = s->now.number};
        (void)str_copy(out->what, sizeof(out->what), s->now.what);
        return true;
    }
    return false;
}

void forwarded_commands_done(struct forwarded_commands *e, const struct forwarded_command_job *j,
                             const struct err *why, const char *report)
{
    struct forwarded_command_slot *s = &e->slots[j->slot];
    if (!s->running || s->now.asker != j->asker || s->now.number != j->number)
        return; /* somebody else has answered it */
    s->finished = true;
    s->now.code = why->code;
    (void)str_copy(s->now.error, sizeof(s->now.error), why->text);
    for (char *p = s->now.error; *p; p++)
        *p = *p == '\n' ? ' ' : *p;
    (void)str_copy(s->now.report, sizeof(s->now.report), report ? report : "");
}
