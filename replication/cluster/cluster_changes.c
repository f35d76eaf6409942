#include "cluster_changes.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cluster_state.h"

/* The lease is written twice a second, so a record in it for good would fill etcd sooner. */
static const usec_t TOLD_FOR = 60 * USEC_PER_SEC;

enum { CHANGES_NOTE_MAX = PRIMARY_CHANGES_MAX * PRIMARY_CHANGE_TEXT_MAX + 1 };

void cluster_changes_learn(struct cluster *c, struct slice record)
{
    struct primary_change change;
    if (primary_change_decode(record, &change))
        c->changes.unsaved |= primary_changes_put(&c->changes.list, &change);
}

void cluster_changes_load(struct cluster *c)
{
    char text[CHANGES_NOTE_MAX];
    cluster_read_note(c, "changes", text, sizeof(text));
    for (const char *line = text, *end; (end = strchr(line, '\n')) != NULL; line = end + 1)
        cluster_changes_learn(c, (struct slice){line, (size_t)(end - line)});
    c->changes.unsaved = false;
    (void)str_copy(c->changes.primary, sizeof(c->changes.primary), c->memory.writer);
}

static void save_changes(struct cluster *c)
{
    char text[CHANGES_NOTE_MAX], line[PRIMARY_CHANGE_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    for (int i = 0; i < c->changes.list.n; i++) {
        primary_change_encode(&c->changes.list.of[i], line);
        strbuf_addf(&b, "%s\n", line);
    }
    /* A failure is logged, and the next change tries again. */
    (void)cluster_write_note(c, "changes", slice_of(text));
    c->changes.unsaved = false;
}

static void write_change(struct cluster *c, struct primary_change change)
{
    struct cluster_changes *s = &c->changes;
    if (change.state == CHANGE_DONE) {
        change.loss = s->loss;
        s->loss = (struct lost_commits){0};
    }
    if (!primary_changes_put(&s->list, &change))
        return;
    s->unsaved = true;
    s->written_at = clock_now(c->clock);
    if (c->coord)
        primary_change_encode(&change, c->coord->change_told);
}

/* ---- the change that this process runs ---- */

static void write_own_change(struct cluster *c)
{
    c->changes.own.revision++;
    write_change(c, c->changes.own);
}

static void describe_preparation(const struct cluster *c, struct primary_change *own)
{
    const struct cluster_preparing *p = &c->preparing;
    (void)str_copy(own->to, sizeof(own->to), p->named);
    if (p->stage == PREPARING_REPLICA)
        snprintf(own->reason, sizeof(own->reason), "waiting for %.50s to replay what %.50s has",
                 *p->named ? p->named : "a replica", own->from);
    else
        snprintf(own->reason, sizeof(own->reason), "preparing %s for its stop", own->from);
}

static void describe_run(const struct cluster *c, struct primary_change *own)
{
    const struct failover *f = &c->failover;
    if (f->candidate >= 0)
        (void)str_copy(own->to, sizeof(own->to), cluster_node_name(c, f->candidate));
    snprintf(own->reason, sizeof(own->reason), "step %s (%s)",
             failover_state_name(failover_state_of(f)),
             f->n_moves ? f->moves[f->n_moves - 1].reason : "begun");
}

static void update_own_change(struct cluster *c)
{
    struct primary_change *own = &c->changes.own;
    const struct primary_change was = *own;
    if (failover_running(&c->failover)) {
        own->state = CHANGE_RUNNING;
        describe_run(c, own);
    } else if (c->preparing.command.active) {
        describe_preparation(c, own);
    } else {
        /* The run was dropped with the lead. */
        own->began = 0;
        return;
    }
    if (!own->revision || own->state != was.state || strcmp(own->to, was.to) != 0 ||
        strcmp(own->reason, was.reason) != 0)
        write_own_change(c);
}

static void conclude_lost_changes(struct cluster *c, const char *primary)
{
    const struct primary_changes *list = &c->changes.list;
    const struct primary_now now = {primary, c->memory.timeline, clock_wall()};
    for (int i = 0; i < list->n; i++)
        if (primary_change_is_open(&list->of[i]))
            write_change(c, primary_changes_conclude(list, i, &now));
}

void cluster_changes_begin(struct cluster *c, enum primary_change_kind kind, const char *from)
{
    struct cluster_changes *s = &c->changes;
    if (s->own.began && s->own.state == CHANGE_PREPARING && kind == CHANGE_SWITCHOVER) {
        update_own_change(c);
        return;
    }
    cluster_changes_end(c, "the primary was lost meanwhile");
    conclude_lost_changes(c, from);
    s->own = (struct primary_change){.began = primary_changes_next_time(&s->list, clock_wall()),
                                     .kind = kind,
                                     .state = CHANGE_PREPARING};
    (void)str_copy(s->own.from, sizeof(s->own.from), from);
    s->own_since = clock_now(c->clock);
    update_own_change(c);
    /* The record must outlast a crash within the switchover, and no write is held yet. */
    if (!failover_running(&c->failover))
        save_changes(c);
}

void cluster_changes_end(struct cluster *c, const char *why_not)
{
    struct primary_change *own = &c->changes.own;
    const struct cluster_run *run = &c->run;
    const usec_t now = clock_now(c->clock);
    if (!own->began)
        return;
    if (own->state == CHANGE_RUNNING && run->held_at)
        own->held = (run->announced_at ? run->announced_at : now) - run->held_at;
    /* Writes may have waited for the primary before it was declared down. */
    own->took = MAX(now - c->changes.own_since, own->held);
    own->state = why_not ? CHANGE_ABORTED : CHANGE_DONE;
    (void)str_copy(own->reason, sizeof(own->reason), why_not ? why_not : "");
    if (!why_not) {
        own->timeline = c->topo.timeline;
        (void)str_copy(own->to, sizeof(own->to), cluster_node_name(c, run->to));
    }
    write_own_change(c);
    own->began = 0;
}

/* ---- changes of others ---- */

static bool has_open_change(const struct primary_changes *list)
{
    return list->n > 0 && primary_change_is_open(&list->of[list->n - 1]);
}

/* A record that tells more replaces this one, now or when it becomes known. */
static void note_primary(struct cluster *c, const char *primary)
{
    struct cluster_changes *s = &c->changes;
    if (strcmp(primary, s->primary) == 0)
        return;
    struct primary_change seen = {.began = primary_changes_next_time(&s->list, clock_wall()),
                                  .kind = CHANGE_SEEN,
                                  .state = CHANGE_DONE,
                                  .timeline = c->topo.timeline};
    (void)str_copy(seen.from, sizeof(seen.from), s->primary);
    (void)str_copy(seen.to, sizeof(seen.to), primary);
    if (*s->primary && !has_open_change(&s->list))
        write_change(c, seen);
    (void)str_copy(s->primary, sizeof(s->primary), primary);
}

void cluster_changes_tick(struct cluster *c)
{
    struct cluster_changes *s = &c->changes;
    struct coord *k = c->coord;
    if (k && k->change_heard[0]) {
        cluster_changes_learn(c, slice_of(k->change_heard));
        k->change_heard[0] = '\0';
    }
    if (s->own.began)
        update_own_change(c);
    const char *primary = c->topo.writer >= 0 ? c->topo.nodes[c->topo.writer].name : NULL;
    if (primary && !s->own.began && (!k || cluster_authority(c) == AUTHORITY_HELD))
        conclude_lost_changes(c, primary);
    if (primary)
        note_primary(c, primary);
    if (k && !s->own.began && clock_now(c->clock) - s->written_at > TOLD_FOR)
        k->change_told[0] = '\0';
    if (s->unsaved && !c->topo.holding && !failover_running(&c->failover))
        save_changes(c);
}
