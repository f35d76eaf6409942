#include "upgrade_plan.h"

#include <string.h>

#include "replication/base/bug.h"

enum {
    /* An older pg_upgrade gives the tablespaces new OIDs. */
    VERSION_MIN = 15,
    /* The stops, starts and logins of a hold take about this long. */
    HOLD_BASE_S = 8,
    /* pg_upgrade keeps the planner's statistics from this version on. For an older one, writes are also held during an
     * ANALYZE. */
    VERSION_WITH_STATISTICS = 18,
    /* Assumed rates of modest disks and networks: files linked and synced, kilobytes copied or read, and tables
     * analyzed. */
    FILES_PER_S = 10000,
    KB_PER_S = 50000,
    TABLES_PER_S = 300
};

/* clang-format off */
#define STEP(kind, action, interrupt, failure, primary_is_last, title) \
    [UPGRADE_STEP_##kind] = {action, UPGRADE_INTERRUPT_##interrupt, UPGRADE_FAILURE_##failure, primary_is_last, title}

static const struct upgrade_step_rule steps[UPGRADE_STEP_NR] = {
    /*   step           action           Ctrl-C     failure     primary is last */
    STEP(BEGIN,         "begin",         GOES_BACK, GOES_BACK,  false, "make a checkpoint"),
    STEP(HOLD,          NULL,            GOES_BACK, GOES_BACK,  false, "HOLD ALL WRITES"),
    STEP(CONVERT,       "convert",       GOES_BACK, GOES_BACK,  false, "stop the primary, and run pg_upgrade --link"),
    STEP(LINK,          "stop",          GOES_BACK, GOES_BACK,  false, "stop the replica, and make the same links with rsync"),
    STEP(START_PRIMARY, "start_primary", IGNORED,   GOES_BACK,  false, "start the new primary, AFTER WHICH THE OLD ONE IS UNUSABLE"),
    STEP(START_REPLICA, "start_replica", IGNORED,   KEEPS_HOLD, false, "start the new replica"),
    STEP(ADOPT,         NULL,            IGNORED,   KEEPS_HOLD, false, "adopt the new cluster"),
    STEP(BACK,          "back",          IGNORED,   KEEPS_HOLD, false, "go back to the old version"),
    STEP(RELEASE,       NULL,            IGNORED,   KEEPS_HOLD, false, "let the writes go on"),
    STEP(FORGET,        "forget",        IGNORED,   ENDS,       true,  "remove the files of the upgrade"),
    STEP(ANALYZE,       "analyze",       ENDS,      ENDS,       false, "renew the statistics"),
    STEP(COPY,          "empty",         ENDS,      ENDS,       false, "REMOVE THE OLD VERSION'S DATA, and copy the primary"),
    STEP(CLEAN,         "clean",         ENDS,      ENDS,       true,  "remove the old version's folders and sudo rule"),
};
/* clang-format on */

static bool is_at(const struct init_host *h, const char *stages)
{
    return init_facts_lists(stages, h->machine.stage);
}

static int find_writer(const struct init_facts *f, const struct upgrade_request *r)
{
    for (int i = 0; i < f->n_servers; i++)
        if (strcmp(f->hosts[i].node, r->writer) == 0)
            return i;
    return -1;
}

static void choose_course(const struct init_facts *f, const struct upgrade_request *r,
                          struct upgrade_plan *p)
{
    p->primary = find_writer(f, r);
    p->course = p->primary >= 0 && f->hosts[p->primary].server.major == r->version ? UPGRADE_FINISH
                                                                                   : UPGRADE_ANEW;
    for (int i = 0; i < f->n_servers; i++) {
        if (!f->hosts[i].machine.leads || is_at(&f->hosts[i], "none prepared"))
            continue;
        p->primary = i;
        p->course = is_at(&f->hosts[i], "switched") ? UPGRADE_ON : UPGRADE_BACK;
    }
}

static bool could_confirm(const struct init_host *h, const struct init_host *primary)
{
    return strcmp(h->site, primary->site) == 0 && !h->machine.delayed;
}

static void choose_replicas(const struct init_facts *f, const struct upgrade_request *r,
                            struct upgrade_plan *p)
{
    const struct init_host *primary = &f->hosts[p->primary];
    int wanted = f->quorum ? f->quorum : 1;
    for (int i = 0; i < f->n_servers; i++) {
        const struct init_host *h = &f->hosts[i];
        if (h == primary)
            continue;
        if (p->course == UPGRADE_ANEW
                ? could_confirm(h, primary) && wanted-- > 0
                : is_at(h, p->course == UPGRADE_ON && r->held ? "stopped switched" : "switched"))
            p->linked |= 1U << i;
        else if (p->course != UPGRADE_FINISH && !p->spare && could_confirm(h, primary) &&
                 (p->course == UPGRADE_ANEW || is_at(h, "none prepared")) &&
                 h->server.major != r->version)
            p->spare = 1U << i;
        else if (h->server.major != r->version || is_at(h, "emptied"))
            p->copied |= 1U << i;
    }
}

static void check_start(const struct init_facts *f, const struct upgrade_request *r,
                        const struct upgrade_plan *p, struct strbuf *why)
{
    const struct init_host *primary = &f->hosts[p->primary];
    if (r->version < primary->server.major || r->version < VERSION_MIN)
        strbuf_addf(why, "the primary has version %u. Name a later one, from %d on\n",
                    (unsigned)primary->server.major, VERSION_MIN);
    if (__builtin_popcount(p->linked) < f->quorum)
        strbuf_addf(why, "the quorum needs %d replicas at the primary's site. Add a host there\n",
                    f->quorum);
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++) {
        if (!*h->machine.cluster)
            strbuf_addf(why, "the server on %s is not one of Debian's clusters. Upgrade by hand\n",
                        h->host);
        else if (!h->server.running || h->protected ||
                 h->server.system_id != primary->server.system_id ||
                 h->server.in_recovery != (h != primary))
            strbuf_addf(
                why,
                "%s is no running replica of %s. Repair or remove it first: see tanist status\n",
                h->node, primary->node);
    }
}

/* Without the hold, the old cluster may have got a primary and commits that the new one lacks. */
static void check_going_on(const struct init_facts *f, const struct upgrade_request *r,
                           const struct upgrade_plan *p, struct strbuf *why)
{
    const struct init_host *primary = &f->hosts[p->primary];
    if (primary->server.major != r->version)
        strbuf_addf(why, "an upgrade to version %u is under way. Name that one\n",
                    (unsigned)primary->server.major);
    if (r->system_id == primary->server.system_id)
        return;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++)
        if (h != primary && !h->server.in_recovery)
            strbuf_addf(
                why,
                "%s was promoted during the upgrade. Take the way back (doc/major-upgrade.md)\n",
                h->node);
    if (!r->held && !why->n)
        strbuf_adds(why,
                    "the hold of the interrupted upgrade was ended. Run tanist hold on first\n");
}

static void add_step(struct upgrade_plan *p, enum upgrade_step_kind kind, unsigned hosts)
{
    BUG_ON(p->n >= UPGRADE_STEP_NR);
    if (hosts || !steps[kind].action)
        p->steps[p->n++] = (struct upgrade_step){kind, hosts};
}

static void list_steps(const struct init_facts *f, const struct upgrade_request *r,
                       struct upgrade_plan *p)
{
    const unsigned primary = 1U << p->primary, all = (1U << f->n_servers) - 1;
    const int writer = find_writer(f, r);
    if (p->course == UPGRADE_BACK) {
        add_step(p, UPGRADE_STEP_BACK, all);
        add_step(p, UPGRADE_STEP_RELEASE, 0);
        add_step(p, UPGRADE_STEP_FORGET, all);
        return;
    }
    if (p->course == UPGRADE_ANEW) {
        add_step(p, UPGRADE_STEP_BEGIN, primary | p->linked);
        add_step(p, UPGRADE_STEP_HOLD, 0);
        add_step(p, UPGRADE_STEP_CONVERT, primary);
        add_step(p, UPGRADE_STEP_LINK, p->linked);
    }
    if (p->course == UPGRADE_ANEW || r->held) {
        add_step(p, UPGRADE_STEP_START_PRIMARY, primary);
        add_step(p, UPGRADE_STEP_START_REPLICA, p->linked);
        add_step(p, UPGRADE_STEP_ADOPT, 0);
        add_step(p, UPGRADE_STEP_RELEASE, 0);
    }
    if (p->course != UPGRADE_FINISH)
        add_step(p, UPGRADE_STEP_ANALYZE, writer < 0 ? primary : 1U << writer);
    add_step(p, UPGRADE_STEP_COPY, p->copied);
    add_step(p, UPGRADE_STEP_CLEAN,
             p->linked | p->copied | (p->course == UPGRADE_FINISH ? 0 : primary));
}

bool upgrade_plan_make(const struct init_facts *f, const struct upgrade_request *r,
                       struct upgrade_plan *p, struct strbuf *why)
{
    BUG_ON(f->n_servers > INIT_HOSTS_MAX || why->n > 0);
    *p = (struct upgrade_plan){.version = r->version};
    choose_course(f, r, p);
    if ((p->course == UPGRADE_ANEW || p->course == UPGRADE_FINISH) &&
        (p->primary < 0 || r->maintenance)) {
        strbuf_adds(why, r->maintenance
                             ? "the cluster is on hold or in maintenance. End that first\n"
                             : "there is no primary. See tanist status\n");
        return false;
    }
    if (p->course != UPGRADE_BACK)
        choose_replicas(f, r, p);
    if (p->course == UPGRADE_ANEW)
        check_start(f, r, p, why);
    if (p->course == UPGRADE_ON)
        check_going_on(f, r, p, why);
    list_steps(f, r, p);
    return why->n == 0;
}

const struct upgrade_step_rule *upgrade_plan_rule(enum upgrade_step_kind kind)
{
    BUG_ON(kind >= UPGRADE_STEP_NR);
    return &steps[kind];
}

void upgrade_plan_title(const struct init_facts *f, struct upgrade_step step, struct strbuf *b)
{
    BUG_ON(step.kind >= UPGRADE_STEP_NR || step.hosts >> f->n_servers);
    for (int i = 0; i < f->n_servers; i++)
        if (step.hosts >> i & 1)
            strbuf_addf(b, "%s%s", f->hosts[i].node, step.hosts >> (i + 1) ? ", " : "");
    strbuf_addf(b, "%s: %s", step.hosts ? "" : "all members", steps[step.kind].title);
}

/* Estimates how long writes are held. pg_upgrade links each file, and copies pg_xact and pg_multixact. rsync repeats both for each linked
 * replica, and sends the new catalog. */
static uint64_t estimate_hold_s(const struct init_host *primary, const struct upgrade_plan *p)
{
    const struct init_machine *m = &primary->machine;
    const uint64_t replicas = (uint64_t)__builtin_popcount(p->linked);
    uint64_t ms = m->large_objects_ms + (1 + replicas) * m->files * 1000 / FILES_PER_S;
    ms += ((1 + replicas) * m->status_kb + replicas * primary->server.size_kb) * 1000 / KB_PER_S;
    if (p->version < VERSION_WITH_STATISTICS)
        ms += m->tables * 1000 / TABLES_PER_S + m->sampled_kb * 1000 / KB_PER_S;
    return HOLD_BASE_S + m->rehearsal_s + ms / 1000;
}

static void report_effects(const struct init_facts *f, const struct upgrade_plan *p,
                           const char *losses, struct strbuf *b)
{
    const struct init_host *primary = &f->hosts[p->primary];
    strbuf_addf(b, "\nWrites and transactions will wait for about %llu s",
                (unsigned long long)estimate_hold_s(primary, p));
    if (primary->machine.large_objects)
        strbuf_addf(b, " (large objects: %llu, which take %llu s)",
                    (unsigned long long)primary->machine.large_objects,
                    (unsigned long long)primary->machine.large_objects_ms / 1000);
    strbuf_adds(b, ". ");
    if (p->spare)
        strbuf_addf(b,
                    "Other reads go on while pg_upgrade runs.\n%s keeps the old version as a way "
                    "back, until you run this command again.\n",
                    f->hosts[__builtin_ctz(p->spare)].node);
    else
        strbuf_addf(b,
                    "No replica is left for reads%s.\nWarning: no replica can be spared as a way "
                    "back. Take a backup first.\n",
                    p->linked ? " from step 4 on" : "");
    strbuf_adds(b, "This is lost:\n  * pinned sessions, and transactions that outlast "
                   "drain_timeout\n  * the counters of the pg_stat views\n");
    for (const char *line = losses; *line; line += strspn(line, "\n")) {
        const size_t n = strcspn(line, "\n");
        strbuf_addf(b, "  * %.*s\n", (int)n, line);
        line += n;
    }
}

void upgrade_plan_report(const struct init_facts *f, const struct upgrade_plan *p,
                         const char *losses, struct strbuf *b)
{
    if (p->course == UPGRADE_BACK || p->course == UPGRADE_ON)
        strbuf_addf(b, "An upgrade has stopped %s the new primary's first start.\n",
                    p->course == UPGRADE_BACK ? "before" : "after");
    strbuf_adds(b, p->n ? "\nPlan:\n" : "All servers have that version. Nothing to do.\n");
    for (int i = 0; i < p->n; i++) {
        strbuf_addf(b, "%2d. ", i + 1);
        upgrade_plan_title(f, p->steps[i], b);
        strbuf_addc(b, '\n');
    }
    if (p->course == UPGRADE_ANEW)
        report_effects(f, p, losses, b);
    else if (p->course == UPGRADE_FINISH && p->n)
        strbuf_adds(b, "\nThis ends the way back to the old version.\n");
}
