#include "failed_checks.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/table.h"
#include "replication/publish/publish.h"
#include "replication/service/status.h"
#include "proxy/context/worker.h"
#include "metadata.h"

/* Checks run only while clients need them. One that has not run for longer than its longest pause is no longer failing. */
static const usec_t FORGOTTEN_AFTER = 15 * 60 * USEC_PER_SEC;

static const char *effect_of(const struct failed_check *f)
{
    return f->verdict == CHECK_BROKEN || f->no_result ? f->kind->effect
                                                      : "the last result stays in use";
}

static bool is_current(const struct failed_check *f, usec_t now)
{
    return f->kind &&
           now - f->last_at < (f->kind->report_holds ? f->kind->report_holds : FORGOTTEN_AFTER);
}

static const char *cluster_name(const struct proxy *p, int cluster)
{
    return cluster < p->conf->repl.n_clusters ? p->conf->repl.clusters[cluster].name : "";
}

static struct failed_check *find_entry(struct failed_checks *all, struct background_check check,
                                       usec_t now)
{
    for (int i = 0; i < FAILED_CHECKS_MAX; i++) {
        struct failed_check *f = &all->entries[i];
        if (is_current(f, now) && f->kind == check.kind && f->cluster == check.cluster &&
            strcmp(f->database, check.database) == 0)
            return f;
    }
    return NULL;
}

static struct failed_check *add_entry(struct failed_checks *all, struct background_check check,
                                      usec_t now)
{
    struct failed_check *place = all->entries;
    for (int i = 0; i < FAILED_CHECKS_MAX; i++) {
        struct failed_check *f = &all->entries[i];
        if (!is_current(f, now)) {
            place = f;
            break;
        }
        if (f->database[0] && (!place->database[0] || f->last_at < place->last_at))
            place = f;
    }
    *place = (struct failed_check){.kind = check.kind, .cluster = check.cluster};
    str_copy(place->database, sizeof(place->database), check.database);
    return place;
}

static void end_entry(const struct proxy *p, struct failed_check *f)
{
    if (f->verdict != CHECK_TOLERATED)
        LOG_AT(LOG_INFO, "check.recovered",
               LOG_KV({"cluster", cluster_name(p, f->cluster)}, {"check", f->kind->name},
                      {"database", f->database}),
               "the background check no longer fails");
    f->kind = NULL;
}

enum check_verdict failed_checks_record(struct proxy *p, struct background_check check,
                                        const struct err *e)
{
    BUG_ON(!check.kind->name || !check.kind->effect);
    if (p->stopping || e->code == ERR_CANCELED)
        return CHECK_TOLERATED;
    const usec_t now = worker_now();
    check.database = check.database ? check.database : "";
    struct failed_check *f = find_entry(&p->metadata->failed_checks, check, now);
    if (e->code == 0) {
        if (f)
            end_entry(p, f);
        return CHECK_TOLERATED;
    }
    if (!f) {
        f = add_entry(&p->metadata->failed_checks, check, now);
        f->since = now;
    }
    const enum check_verdict before = f->verdict;
    f->last_at = now;
    f->error = *e;
    f->no_result = check.no_result;
    const bool primary_up = roles_primary_is_up(publish_current(p->publish, check.cluster));
    f->verdict = check_verdict_of(e, primary_up, now - f->since);
    if (f->verdict != before && f->verdict != CHECK_TOLERATED)
        LOG_AT(LOG_WARNING, "check.failed",
               LOG_KV({"cluster", cluster_name(p, f->cluster)}, {"check", f->kind->name},
                      {"database", f->database}),
               "%s; until the check succeeds, %s", e->text, effect_of(f));
    return f->verdict;
}

void failed_checks_on_report(void *owner, const void *copy)
{
    const struct proxy *p = owner;
    const struct failed_check *report = copy;
    const usec_t now = worker_now();
    struct failed_check *f = NULL;
    for (int i = 0; i < FAILED_CHECKS_MAX; i++) {
        struct failed_check *at = &p->metadata->failed_checks.entries[i];
        if (is_current(at, now) && at->kind == report->kind && at->subject == report->subject)
            f = at;
    }
    const usec_t since = f ? f->since : now;
    if (!f)
        f = add_entry(&p->metadata->failed_checks, (struct background_check){.database = ""}, now);
    *f = *report;
    f->since = since;
    f->last_at = now;
    /* Such a fault does not make the cluster unhealthy, as CHECK_BROKEN would. */
    f->verdict = CHECK_UNREACHABLE;
    f->no_result = true;
}

struct table *failed_checks_table(const struct proxy *p)
{
    static const char *const columns[] = {"cluster", "check", "database",
                                          "since",   "error", "effect"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    const usec_t now = worker_now();
    for (int i = 0; t && i < FAILED_CHECKS_MAX; i++) {
        const struct failed_check *f = &p->metadata->failed_checks.entries[i];
        if (!is_current(f, now) || f->verdict == CHECK_TOLERATED)
            continue;
        table_cell(t, cluster_name(p, f->cluster));
        table_cell(t, f->kind->name);
        table_cell(t, f->database[0] ? f->database : NULL);
        table_cell_time(t, clock_wall() - (now - f->since));
        table_cell(t, f->error.text);
        table_cell(t, effect_of(f));
    }
    if (t)
        status_add_failed_journals(p->manager, t);
    return t;
}
