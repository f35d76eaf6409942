/* sim: runs of the failover simulator.
 *
 *   sim --seed N [--trace] [--bug NAME]      one run
 *   sim --seeds A..B [--bug NAME]            many; exit 1 at the first that breaks, with the line to replay it
 *   sim --seeds A..B --go-on                 ... all of them, with a line for each that breaks
 *   sim --seeds A..B --history               ... only those with the faults of history.c
 *   sim --seeds A..B --sites                 ... with standby sites
 *   sim --seeds A..B --aimed                 ... all as aimed runs (aimed.h)
 *   sim --fresh COUNT                        in place of --seeds: draws the first seed, and prints it
 *   sim --scenario NAME [--seed N]           one of scenarios_*.c
 *   sim --tap [--seeds A..B]                 for prove: the seeds, the scenarios, equal hashes, and that each planted bug is found
 *   sim --tap --no-bugs                      ... without the planted bugs, which take longest */
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "sim.h"

static struct sim sim;

struct options {
    uint64_t from, to;
    bool tap, go_on, no_bugs;
    struct sim_options run;
};

enum { BUG_SEEDS_MAX = 1000 }; /* a planted bug must show within so many seeds */
/* Each scenario runs with the delays of so many seeds. */
enum { SCENARIO_SEEDS = 3 };
enum { SITES_SEEDS = 100 };
/* A first seed is drawn from this number up to twice that, far from the ranges that people type. */
#define FRESH_MIN UINT64_C(1000000000000)

static int usage(void)
{
    fprintf(stderr,
            "usage: sim [--seed N | --seeds A..B | --fresh COUNT] [--trace] [--tap] [--go-on]\n"
            "           [--history] [--sites] [--daemons N] [--bug NAME | --scenario NAME]\n"
            "           [--aimed] [--no-bugs]\nbugs:");
    for (int b = 1; b < SIM_BUG_NR; b++)
        fprintf(stderr, " %s", sim_bug_name((enum sim_bug)b));
    fprintf(stderr, "\nscenarios:");
    for (int k = 0; sim_scenario_at(k); k++)
        fprintf(stderr, " %s", sim_scenario_at(k)->name);
    fprintf(stderr, "\n");
    return 2;
}

static bool parse_range(const char *text, struct options *o)
{
    char from[24];
    const char *dots = strstr(text, "..");
    if (!dots) {
        bool good = str_to_u64(text, &o->from);
        o->to = o->from;
        return good;
    }
    size_t n = (size_t)(dots - text);
    if (n >= sizeof(from))
        return false;
    memcpy(from, text, n);
    from[n] = '\0';
    return str_to_u64(from, &o->from) && str_to_u64(dots + 2, &o->to) && o->from <= o->to;
}

static bool parse_bug(const char *name, struct options *o)
{
    for (int b = 0; b < SIM_BUG_NR; b++)
        if (!strcmp(name, sim_bug_name((enum sim_bug)b))) {
            o->run.bug = (enum sim_bug)b;
            return true;
        }
    return false;
}

static bool parse_scenario(const char *name, struct options *o)
{
    for (int k = 0; sim_scenario_at(k); k++)
        if (!strcmp(name, sim_scenario_at(k)->name))
            o->run.scenario = sim_scenario_at(k);
    return o->run.scenario != NULL;
}

static bool draw_range(const char *count, struct options *o)
{
    uint64_t n, drawn;
    if (!str_to_u64(count, &n) || n == 0 || n > FRESH_MIN)
        return false;
    BUG_ON(getentropy(&drawn, sizeof(drawn)) != 0);
    o->from = FRESH_MIN + drawn % FRESH_MIN;
    o->to = o->from + n - 1;
    printf("# fresh seeds: %llu..%llu\n", (unsigned long long)o->from, (unsigned long long)o->to);
    return true;
}

static bool parse(int argc, char **argv, struct options *o)
{
    for (int i = 1; i < argc; i++) {
        bool more = i + 1 < argc;
        if (!strcmp(argv[i], "--go-on"))
            o->go_on = true;
        else if (!strcmp(argv[i], "--trace"))
            o->run.trace = true;
        else if (!strcmp(argv[i], "--history"))
            o->run.history_only = true;
        else if (!strcmp(argv[i], "--aimed"))
            o->run.aimed = true;
        else if (!strcmp(argv[i], "--sites"))
            o->run.sites = true;
        else if (!strcmp(argv[i], "--tap"))
            o->tap = true;
        else if (!strcmp(argv[i], "--no-bugs"))
            o->no_bugs = true;
        else if ((!strcmp(argv[i], "--seed") || !strcmp(argv[i], "--seeds")) && more) {
            if (!parse_range(argv[++i], o))
                return false;
        } else if (!strcmp(argv[i], "--fresh") && more) {
            if (!draw_range(argv[++i], o))
                return false;
        } else if (!strcmp(argv[i], "--scenario") && more) {
            if (!parse_scenario(argv[++i], o))
                return false;
        } else if (!strcmp(argv[i], "--daemons") && more) {
            uint64_t n;
            if (!str_to_u64(argv[++i], &n) || n > SIM_DAEMONS_MAX)
                return false;
            o->run.daemons = (int)n;
        } else if (!strcmp(argv[i], "--bug") && more) {
            if (!parse_bug(argv[++i], o))
                return false;
        } else
            return false;
    }
    return true;
}

static void print_broken(const struct sim *s, const char *prefix)
{
    printf("%sseed %llu at %.3f s: %s: %s\n", prefix, (unsigned long long)s->seed,
           (double)s->now / 1e6, s->check.broken, s->check.detail);
    printf("%sreplay: sim --seed %llu --trace", prefix, (unsigned long long)s->seed);
    if (s->sites.n && !s->script.scenario)
        printf(" --sites");
    if (s->aimed.on)
        printf(" --aimed");
    if (s->bug)
        printf(" --bug %s", sim_bug_name(s->bug));
    if (s->script.scenario)
        printf(" --scenario %s", s->script.scenario->name);
    printf("\n");
}

struct sums {
    long runs, acks, failovers, switchovers, promotions, kept, gave_up, lost, restores;
    long doubts, committed, not_committed, unknown, wrong;
    long zones_lost, yields, fetches, moves, etcd_moves, takeovers;
    long history_faults[HISTORY_FAULT_NR], removals, choices, snapshots_served;
    long after_failover, after_switchover, holds_asked, holds_confirmed;
    long excused[EXCUSE_NR], protected[PROTECTION_NR];
};

static void add(struct sums *t, const struct sim_check *c)
{
    t->runs++;
    t->acks += c->acks;
    t->failovers += c->failovers;
    t->switchovers += c->switchovers;
    t->promotions += c->promotions;
    t->restores += c->restores;
    t->kept += c->kept;
    t->gave_up += c->gave_up;
    t->lost += c->lost_writes;
    t->doubts += c->doubts;
    t->committed += c->told_committed;
    t->not_committed += c->told_lost;
    t->unknown += c->told_unknown;
    t->wrong += c->told_wrong;
}

static bool run_one(const struct options *o, uint64_t seed)
{
    struct sim_options run = o->run;
    run.seed = seed;
    return sim_run(&sim, &run);
}

/* true when all hold; else the first broken run is left in `sim`. */
static bool run_seeds(const struct options *o, struct sums *t)
{
    bool good = true;
    for (uint64_t seed = o->from; seed <= o->to; seed++) {
        bool ok = run_one(o, seed);
        if (o->run.history_only && !sim.history.on)
            continue;
        add(t, &sim.check);
        t->zones_lost += sim.layout.zones_lost;
        t->yields += sim.layout.yields;
        t->fetches += sim.layout.fetches;
        t->moves += sim.sites.moves;
        t->etcd_moves += sim.sites.etcd_moves;
        t->takeovers += sim.sites.takeovers;
        for (int f = 0; f < HISTORY_FAULT_NR; f++)
            t->history_faults[f] += sim.history.faults[f];
        for (int e = 0; e < EXCUSE_NR; e++)
            t->excused[e] += sim.excuses.counts[e];
        t->removals += sim.history.removals;
        t->choices += sim.history.choices;
        t->snapshots_served += sim.history.snapshot_served;
        for (int p = 0; p < PROTECTION_NR; p++)
            t->protected[p] += sim.protections.counts[p];
        t->after_failover += sim.power.after_failover;
        t->after_switchover += sim.power.after_switchover;
        t->holds_asked += sim.hold.asked;
        t->holds_confirmed += sim.hold.confirmed;
        if (!ok && !o->go_on)
            return false;
        if (!ok)
            print_broken(&sim, "");
        good = good && ok;
    }
    return good;
}

static void print_sums(const struct sums *t, const char *prefix)
{
    printf("%s%ld runs: %ld writes acknowledged, %ld failovers and %ld switchovers started, %ld "
           "promoted, %ld kept, "
           "%ld given up, %ld lost writes at a failover, %ld stores restored\n",
           prefix, t->runs, t->acks, t->failovers, t->switchovers, t->promotions, t->kept,
           t->gave_up, t->lost, t->restores);
    printf("%s%ld commits in doubt: %ld told as committed, %ld as lost, %ld as not known; "
           "%ld as committed that were not, by a life that nobody saw\n",
           prefix, t->doubts, t->committed, t->not_committed, t->unknown, t->wrong);
    printf("%s%ld zones lost, %ld quorums yielded, %ld candidates fetched WAL\n", prefix,
           t->zones_lost, t->yields, t->fetches);
    printf("%s%ld moves between sites, %ld moves of etcd, %ld takeovers\n", prefix, t->moves,
           t->etcd_moves, t->takeovers);
    printf("%s%ld snapshots, %ld promotions by hand, %ld restores, %ld restarts of everything\n",
           prefix, t->history_faults[HISTORY_FAULT_SNAPSHOT],
           t->history_faults[HISTORY_FAULT_PROMOTION], t->history_faults[HISTORY_FAULT_RESTORE],
           t->history_faults[HISTORY_FAULT_RESTART]);
    printf("%s%ld repairs removed commits that were given up, %ld histories chosen by hand, %ld "
           "snapshots served\n",
           prefix, t->removals, t->choices, t->snapshots_served);
    printf(
        "%s%ld cold boots soon after a failover, %ld after a switchover; %ld of %ld holds began\n",
        prefix, t->after_failover, t->after_switchover, t->holds_confirmed, t->holds_asked);
    for (int p = 1; p < PROTECTION_NR; p++)
        printf("%sexcused: %ld %s\n", prefix, t->protected[p],
               sim_protection_text((enum sim_protection)p));
    for (int e = 1; e < EXCUSE_NR; e++)
        printf("%sexcused: %ld %s\n", prefix, t->excused[e], sim_excuse_text((enum sim_excuse)e));
}

static bool same_hash(uint64_t seed)
{
    (void)run_one(&(struct options){0}, seed);
    uint64_t hash = sim.hash;
    (void)run_one(&(struct options){0}, seed);
    return sim.hash == hash;
}

static bool bug_is_found(enum sim_bug bug)
{
    /* These break several rules, and are there to prove this one. */
    const char *rule = bug == SIM_BUG_NO_MINIMUM || bug == SIM_BUG_STALE_TIMELINE ? "I3:"
                       : bug == SIM_BUG_NO_WITHHOLDING                            ? "I8:"
                       : bug == SIM_BUG_FORGETS_WAIVER                            ? "I11:"
                       : sim_bug_needs(bug) & NEEDS_HOLD                          ? "I12:"
                       : sim_bug_needs(bug) & NEEDS_HISTORY                       ? "I10:"
                                                                                  : "";
    const struct options o = {.run.bug = bug};
    for (uint64_t seed = 1; seed <= BUG_SEEDS_MAX; seed++)
        if (!run_one(&o, seed) && slice_starts(slice_of(sim.check.broken), rule))
            return true;
    return false;
}

static bool scenario_holds(const struct sim_scenario *scenario)
{
    const struct options o = {.from = 1, .to = SCENARIO_SEEDS, .run.scenario = scenario};
    return run_seeds(&o, &(struct sums){0});
}

static bool sites_hold(void)
{
    const struct options o = {.from = 1, .to = SITES_SEEDS, .run.sites = true};
    struct sums t = {0};
    const bool good = run_seeds(&o, &t);
    if (!good)
        print_broken(&sim, "# ");
    return good && t.moves > 0 && t.etcd_moves > 0 && t.takeovers > 0;
}

static int tap(const struct options *o)
{
    struct sums t = {0};
    int n = 0;
    bool good = run_seeds(o, &t);
    printf("%sok %d - seeds %llu..%llu\n", good ? "" : "not ", ++n, (unsigned long long)o->from,
           (unsigned long long)o->to);
    if (!good && !o->go_on)
        print_broken(&sim, "# ");
    print_sums(&t, "# ");
    for (int k = 0; sim_scenario_at(k); k++) {
        const bool holds = scenario_holds(sim_scenario_at(k));
        printf("%sok %d - scenario %s\n", holds ? "" : "not ", ++n, sim_scenario_at(k)->name);
        if (!holds)
            print_broken(&sim, "# ");
        good = good && holds;
    }
    const bool sites = sites_hold();
    printf("%sok %d - seeds 1..%d with standby sites\n", sites ? "" : "not ", ++n, SITES_SEEDS);
    good = good && sites;
    bool same = same_hash(1) && same_hash(2) && same_hash(3);
    printf("%sok %d - one seed, one run\n", same ? "" : "not ", ++n);
    (void)run_one(&(struct options){0}, 1);
    uint64_t hash = sim.hash;
    (void)run_one(&(struct options){0}, 2);
    printf("%sok %d - another seed, another run\n", sim.hash != hash ? "" : "not ", ++n);
    good = good && same && sim.hash != hash;
    for (int b = 1; b < SIM_BUG_NR && !o->no_bugs; b++) {
        bool found = bug_is_found((enum sim_bug)b);
        printf("%sok %d - planted bug %s is found\n", found ? "" : "not ", ++n,
               sim_bug_name((enum sim_bug)b));
        if (found)
            print_broken(&sim, "# ");
        good = good && found;
    }
    printf("1..%d\n", n);
    return good ? 0 : 1;
}

static void on_bug(const char *file, int line, const char *what)
{
    sim_check_fail(&sim, "no assertion fails", "%s:%d: %s", file, line, what);
    print_broken(&sim, "# ");
}

/* Not safe in a signal handler, but the process ends in any case, and a long run is useless without the seed. */
static void on_crash(int signal_number)
{
    (void)signal(signal_number, SIG_DFL);
    on_bug(__FILE__, __LINE__, strsignal(signal_number));
}

int main(int argc, char **argv)
{
    struct options o = {.from = 1, .to = 300};
    struct sums t = {0};
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    if (!parse(argc, argv, &o))
        return usage();
    bug_set_hook(on_bug);
    (void)signal(SIGSEGV, on_crash);
    if (o.tap)
        return tap(&o);
    bool good = run_seeds(&o, &t);
    if (!good && !o.go_on)
        print_broken(&sim, "");
    print_sums(&t, "");
    if (o.from == o.to)
        printf("hash %016llx\n", (unsigned long long)sim.hash);
    return good ? 0 : 1;
}
