#include "keys_plan.h"

#include "replication/base/bug.h"

enum {
    HERE = KEYS_ROLE_HERE,
    TANISTS = KEYS_ROLE_TANIST,
    SERVERS = KEYS_ROLE_SERVER,
    ANY_KIND = (KEYS_CERTIFICATE << 1) - 1
};

/* clang-format off */
static const struct task_rule {
    enum keys_step step;
    unsigned kinds, roles;
    /* The task concerns only the places that have a key of this kind. */
    bool only_holders;
    enum keys_duty duty;
    const char *action, *title;
} rules[] = {
    {KEYS_STEP_MAKE, ANY_KIND, TANISTS | SERVERS, .action = "begin"},
    {KEYS_STEP_MAKE, ANY_KIND, HERE, .action = "make_folder"},
    {KEYS_STEP_MAKE, KEYS_ETCD, HERE, .action = "make_etcd",
        .title = "an authority for etcd"},
    {KEYS_STEP_MAKE, KEYS_NODES, HERE, .action = "make_nodes",
        .title = "an authority for the servers"},
    {KEYS_STEP_MAKE, KEYS_SSH, HERE, .action = "make_ssh",
        .title = "an ssh key for tanist"},
    {KEYS_STEP_MAKE, KEYS_CERTIFICATE, HERE, .action = "make_certificate",
        .title = "a self-signed certificate for clients"},

    {KEYS_STEP_ACCEPT, KEYS_SSH, SERVERS, .action = "accept_ssh",
        .title = "the ssh key"},
    {KEYS_STEP_ACCEPT, KEYS_NODES, TANISTS | SERVERS, .action = "accept_nodes",
        .title = "the servers' authority"},
    {KEYS_STEP_ACCEPT, KEYS_ETCD, TANISTS, .duty = KEYS_DUTY_AWAIT_ETCD, .action = "accept_etcd",
        .title = "etcd's authority; etcd restarts on one host at a time"},

    {KEYS_STEP_USE, KEYS_SSH, TANISTS, .action = "use_ssh",
        .title = "the ssh key"},
    {KEYS_STEP_USE, KEYS_NODES, TANISTS, .action = "use_nodes_key"},
    {KEYS_STEP_USE, KEYS_NODES, SERVERS, .action = "use_nodes",
        .title = "certificates for the servers, which reload"},
    {KEYS_STEP_USE, KEYS_ETCD, TANISTS, .action = "use_etcd",
        .title = "certificates for etcd and for tanist as its client"},
    {KEYS_STEP_USE, KEYS_TOKENS, TANISTS, .only_holders = true, .action = "use_tokens",
        .title = "new tokens for HTTP; links to the dashboard end"},
    {KEYS_STEP_USE, KEYS_CERTIFICATE, TANISTS, .only_holders = true, .action = "use_certificate",
        .title = "the certificate for clients; THOSE THAT VERIFY THE OLD ONE ARE REFUSED"},

    /* The files come first: each tanist tries both passwords, and renews the replicas' copies by itself. */
    {KEYS_STEP_PASSWORD, KEYS_PASSWORD, HERE, .duty = KEYS_DUTY_MAKE_PASSWORD},
    {KEYS_STEP_PASSWORD, KEYS_PASSWORD, TANISTS, .action = "store_password",
        .title = "store it beside the old one"},
    {KEYS_STEP_PASSWORD, KEYS_PASSWORD, HERE, .duty = KEYS_DUTY_ALTER_ROLE,
        .title = "send its verifier to the primary"},
    {KEYS_STEP_PASSWORD, KEYS_PASSWORD, SERVERS, .action = "copy_password",
        .title = "replace the copy with which a replica streams"},

    {KEYS_STEP_REFUSE, KEYS_SSH, SERVERS, .action = "refuse_ssh",
        .title = "the ssh key"},
    {KEYS_STEP_REFUSE, KEYS_NODES, TANISTS | SERVERS, .action = "refuse_nodes",
        .title = "the servers' authority"},
    {KEYS_STEP_REFUSE, KEYS_ETCD, TANISTS, .duty = KEYS_DUTY_AWAIT_ETCD, .action = "refuse_etcd",
        .title = "etcd's authority; etcd restarts on one host at a time"},
    {KEYS_STEP_REFUSE, KEYS_PASSWORD, TANISTS, .duty = KEYS_DUTY_AWAIT_PASSWORD, .action = "drop_password",
        .title = "the password"},
    {KEYS_STEP_REFUSE, ANY_KIND, HERE, .action = "end"},
};
/* clang-format on */

static_assert(ARRAY_LEN(rules) <= KEYS_TASKS_MAX, "a plan may have every task");

unsigned keys_plan_kind(struct slice name)
{
    static const char *const names[] = {"etcd",     "nodes",  "ssh",
                                        "password", "tokens", "certificate"};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (slice_eq(name, names[i]))
            return 1U << i;
    return 0;
}

/* This machine tells which of the cluster's shared keys are init's. The others belong to single places. */
static unsigned kinds_made(const struct keys_facts *f)
{
    unsigned kinds = 0;
    for (const struct keys_place *at = f->places; at < f->places + f->n_places; at++)
        kinds |= at->roles & HERE ? at->has : at->has & (KEYS_TOKENS | KEYS_CERTIFICATE);
    return kinds;
}

struct keys_plan keys_plan_make(const struct keys_facts *f)
{
    const unsigned kinds = kinds_made(f) & ~(f->all ? 0U : KEYS_CERTIFICATE);
    struct keys_plan p = {0};
    BUG_ON(f->n_places < 1 || f->n_places > KEYS_PLACES_MAX);
    for (const struct task_rule *r = rules; r < rules + ARRAY_LEN(rules); r++) {
        unsigned places = 0;
        for (int i = 0; i < f->n_places && (r->kinds & kinds); i++)
            if ((f->places[i].roles & r->roles) &&
                (!r->only_holders || (f->places[i].has & r->kinds)))
                places |= 1U << i;
        if (places)
            p.tasks[p.n++] = (struct keys_task){r->step, r->duty, r->action, r->title, places};
    }
    return p;
}

int keys_plan_count(const struct keys_plan *p, enum keys_step last)
{
    unsigned steps = 0;
    for (const struct keys_task *t = p->tasks; t < p->tasks + p->n && t->step <= last; t++)
        steps |= (t->title ? 1U : 0) << t->step;
    return __builtin_popcount(steps);
}

const char *keys_plan_title(enum keys_step step)
{
    static const char *const titles[KEYS_STEP_NR] = {
        [KEYS_STEP_MAKE] = "make new keys",
        [KEYS_STEP_ACCEPT] = "accept them beside the old ones",
        [KEYS_STEP_USE] = "use the new keys",
        [KEYS_STEP_PASSWORD] = "give the role tanist a new random password",
        [KEYS_STEP_REFUSE] = "remove the old keys",
    };
    BUG_ON(step >= KEYS_STEP_NR);
    return titles[step];
}

static void add_task(const struct keys_facts *f, const struct keys_task *t, struct strbuf *b)
{
    const char *before = "      ";
    for (int i = 0; i < f->n_places; i++) {
        if (!(t->places >> i & 1))
            continue;
        const bool only_here = t->places == 1U << i && (f->places[i].roles & HERE);
        strbuf_addf(b, "%s%s", before, only_here ? "here" : f->places[i].name);
        before = ", ";
    }
    strbuf_addf(b, ": %s\n", t->title);
}

void keys_plan_report(const struct keys_facts *f, const struct keys_plan *p, struct strbuf *b)
{
    int shown = 0;
    strbuf_adds(b, p->n ? "Plan:\n" : "Nothing to do: init has made none of the keys in use.\n");
    for (const struct keys_task *t = p->tasks; t < p->tasks + p->n; t++) {
        if (!t->title)
            continue;
        if (keys_plan_count(p, t->step) > shown)
            strbuf_addf(b, "%2d. %s\n", ++shown, keys_plan_title(t->step));
        add_task(f, t, b);
    }
    if (!f->all && (kinds_made(f) & KEYS_CERTIFICATE))
        strbuf_adds(b, "The certificate for clients stays, because they may verify it. --all "
                       "renews it too.\n");
    if (f->copied_certificate)
        strbuf_adds(b, "The certificate for clients stays, because it is the server's own. If its "
                       "key was lost, replace\nit on the servers, and server.crt and server.key of "
                       "each tanist.\n");
}
