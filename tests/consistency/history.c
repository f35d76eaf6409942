#include "history.h"

#include <stdlib.h>
#include <string.h>

bool history_add(struct history *h, const struct op *op)
{
    if (h->n == h->room) {
        const size_t room = h->room ? 2 * h->room : 4096;
        struct op *ops = realloc(h->ops, room * sizeof(*ops));
        if (!ops)
            return false;
        h->ops = ops;
        h->room = room;
    }
    h->ops[h->n++] = *op;
    return true;
}

/* The writes of a register, in the order of their values, which is also that of their times. */
struct reg_writes {
    const struct op **ops;
    size_t n, room;
};

static struct reg_writes *collect(const struct history *h, size_t n)
{
    struct reg_writes *regs = calloc(HISTORY_REGISTERS_MAX, sizeof(*regs));
    if (!regs)
        abort();
    for (size_t c = 0; c < n; c++)
        for (size_t i = 0; i < h[c].n; i++) {
            const struct op *op = &h[c].ops[i];
            if (op->kind != OP_WRITE)
                continue;
            struct reg_writes *r = &regs[op->reg];
            if (r->n == r->room) {
                r->room = r->room ? 2 * r->room : 1024;
                r->ops = realloc(r->ops, r->room * sizeof(*r->ops));
                if (!r->ops)
                    abort();
            }
            r->ops[r->n++] = op;
        }
    return regs;
}

static void free_writes(struct reg_writes *regs)
{
    for (size_t i = 0; i < HISTORY_REGISTERS_MAX; i++)
        free(regs[i].ops);
    free(regs);
}

/* The newest write that was confirmed at or before `when`, or NULL. A later write's confirmation is never earlier, but
 * writes that failed or are unknown lie between. */
static const struct op *confirmed(const struct reg_writes *r, int64_t when)
{
    size_t low = 0, high = r->n;
    while (low < high) {
        const size_t mid = (low + high) / 2;
        if (r->ops[mid]->to <= when)
            low = mid + 1;
        else
            high = mid;
    }
    while (low > 0 && r->ops[low - 1]->outcome != OP_OK)
        low--;
    return low > 0 ? r->ops[low - 1] : NULL;
}

/* Returns the write of the value that was read, or NULL if none had begun when the read ended. */
static const struct op *source_of(const struct reg_writes *r, const struct op *read)
{
    size_t low = 0, high = r->n;
    while (low < high) {
        const size_t mid = (low + high) / 2;
        if (r->ops[mid]->value < read->value)
            low = mid + 1;
        else
            high = mid;
    }
    const struct op *w = low < r->n ? r->ops[low] : NULL;
    return w && w->value == read->value && w->from <= read->to && w->outcome != OP_FAILED ? w
                                                                                          : NULL;
}

/* Returns whether a write that may have had an effect was under way at some time of that span. */
static bool written_between(const struct reg_writes *r, int64_t from, int64_t to)
{
    for (size_t i = r->n; i > 0 && r->ops[i - 1]->to >= from; i--)
        if (r->ops[i - 1]->from <= to && r->ops[i - 1]->outcome != OP_FAILED)
            return true;
    return false;
}

static void example(struct verdict *v, const struct op *op)
{
    if (v->n_examples < HISTORY_EXAMPLES)
        v->examples[v->n_examples++] = *op;
}

struct memory { /* of one session */
    uint64_t written[HISTORY_REGISTERS_MAX], read[HISTORY_REGISTERS_MAX];
    int64_t newest; /* The newest write that it has read began then. */
};

struct history_rules {
    int64_t allow;
    unsigned which;
    void (*found)(size_t client, const struct op *read, unsigned broken);
};

static unsigned check_aborted(struct verdict *v, const struct op *op, const struct reg_writes *r)
{
    if (op->may_abort_since && written_between(r, op->may_abort_since, op->to))
        return 0;
    v->aborted++;
    return CHECK_ABORTED;
}

static unsigned check_read(struct verdict *v, const struct op *op, struct memory *m,
                           const struct reg_writes *r, const struct history_rules *rules)
{
    unsigned bad = 0;
    v->reads++;
    if (op->value < m->written[op->reg]) {
        v->own++;
        bad |= CHECK_OWN;
    }
    if (op->value < m->read[op->reg]) {
        v->back++;
        bad |= CHECK_BACK;
    }
    if (op->locked && op->value != m->read[op->reg]) {
        v->overtaken++;
        bad |= CHECK_OVERTAKEN;
    }
    const struct op *w = confirmed(r, op->from - rules->allow);
    if (w && op->value < w->value) {
        v->stale++;
        bad |= CHECK_STALE;
    }
    w = confirmed(r, op->from);
    if (w && op->value < w->value && op->from - w->to > v->stalest)
        v->stalest = op->from - w->to;
    /* A read within a transaction may count from an earlier time than the session's last one. */
    w = confirmed(r, m->newest < op->from ? m->newest : op->from);
    if (w && op->value < w->value) {
        v->across++;
        bad |= CHECK_ACROSS;
    }
    w = source_of(r, op);
    if (!w && op->value != 0) {
        v->alien++;
        bad |= CHECK_ALIEN;
    }
    if (w && w->from > m->newest)
        m->newest = w->from;
    if (bad & rules->which)
        example(v, op);
    if (op->value > m->read[op->reg])
        m->read[op->reg] = op->value;
    return bad;
}

static void check_client(struct verdict *v, size_t client, const struct history *h,
                         const struct reg_writes *regs, const struct history_rules *rules)
{
    struct memory m;
    memset(&m, 0, sizeof(m));
    for (size_t i = 0; i < h->n; i++) {
        const struct op *op = &h->ops[i];
        unsigned broken = 0;
        if (i > 0 && op->session != h->ops[i - 1].session)
            memset(&m, 0, sizeof(m));
        if (op->kind == OP_READ && op->outcome == OP_OK)
            broken = check_read(v, op, &m, &regs[op->reg], rules);
        if (op->kind == OP_READ && op->outcome == OP_FAILED)
            broken = check_aborted(v, op, &regs[op->reg]);
        if (op->kind == OP_WRITE)
            v->writes++;
        if (op->kind == OP_WRITE && op->outcome == OP_OK)
            m.written[op->reg] = op->value;
        if (broken && rules->found)
            rules->found(client, op, broken);
    }
}

static struct verdict check_all(const struct history *h, size_t n,
                                const struct history_rules *rules)
{
    struct verdict v = {0};
    struct reg_writes *regs = collect(h, n);
    for (size_t c = 0; c < n; c++)
        check_client(&v, c, &h[c], regs, rules);
    free_writes(regs);
    return v;
}

struct verdict history_check(const struct history *h, size_t n, int64_t allow, unsigned which)
{
    return check_all(h, n, &(struct history_rules){.allow = allow, .which = which});
}

void history_list_wrong(const struct history *h, size_t n,
                        void (*found)(size_t client, const struct op *read, unsigned broken))
{
    (void)check_all(h, n, &(struct history_rules){.found = found});
}
