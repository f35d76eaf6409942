#include "visible.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/str.h"

enum { FIRST_NORMAL_XID = 3 };

void visible_reset(struct visible *v, uint32_t timeline)
{
    *v = (struct visible){.timeline = timeline};
}

/* The first n are shown. */
static void show(struct visible *v, int n)
{
    if (n == 0)
        return;
    if (v->lsn < v->pending[n - 1].lsn)
        v->lsn = v->pending[n - 1].lsn;
    v->at = v->pending[n - 1].at;
    v->n -= n;
    memmove(v->pending, v->pending + n, (size_t)v->n * sizeof(v->pending[0]));
}

/* One that ends no sooner than a newer one is of no use. When all places are taken, the newest one is given up: those before
 * it are shown first. */
static void push(struct visible *v, const struct visible_sample *s)
{
    while (v->n > 0 && v->pending[v->n - 1].next >= s->next)
        v->n--;
    if (v->n == VISIBLE_PENDING_MAX)
        v->n--;
    v->pending[v->n++] =
        (struct visible_pending){.at = s->sent_at, .lsn = s->flush_lsn, .next = s->next};
}

static void keep_question(struct visible *v, const struct visible_sample *s, lsn_t known)
{
    v->upto = 0;
    if (v->n == 0)
        return;
    const struct visible_pending *newest = &v->pending[v->n - 1];
    if (newest->next > s->xmax && newest->next - s->xmax > VISIBLE_RANGE_MAX)
        return;
    v->upto = newest->lsn;
    v->known = known;
    v->before = newest->next;
    v->xmax = s->xmax;
    v->n_xids = 0;
    for (int i = 0; i < s->n_xids; i++)
        if (s->xids[i] < v->before)
            v->xids[v->n_xids++] = s->xids[i];
}

void visible_take(struct visible *v, const struct visible_sample *s)
{
    if (s->next == 0 || s->flush_lsn == 0 || s->sent_at < v->received_at)
        return;
    if (v->n > 0 && s->flush_lsn < v->pending[v->n - 1].lsn)
        visible_reset(v, v->timeline); /* nobody knows what that means */
    const lsn_t known = v->flushed;
    v->flushed = s->flush_lsn;
    v->received_at = s->received_at;
    push(v, s);
    int n = 0;
    while (n < v->n && v->pending[n].next <= s->xmin)
        n++;
    show(v, n);
    if (s->detailed)
        keep_question(v, s, known);
}

bool visible_is_held_back(const struct visible *v, usec_t now)
{
    const usec_t usual_max = 100 * USEC_PER_MS;
    return v->n > 0 && now - v->pending[0].at > usual_max;
}

static const char *number(const char *p, uint64_t *out)
{
    char *end;
    if (*p < '0' || *p > '9')
        return NULL;
    *out = strtoull(p, &end, 10);
    return end;
}

/* False: there are too many, or it is no list. */
static bool parse_xids(const char *p, struct visible_sample *s)
{
    s->n_xids = 0;
    while (*p) {
        if (s->n_xids == VISIBLE_XIDS_MAX || !(p = number(p, &s->xids[s->n_xids])))
            return false;
        s->n_xids++;
        if (*p == ',')
            p++;
        else if (*p)
            return false;
    }
    return true;
}

bool visible_parse(const char *snapshot, const char *age, struct visible_sample *out)
{
    uint64_t age_low = 0;
    const bool minus = age[0] == '-';
    const char *p = number(snapshot, &out->xmin), *q = number(age + minus, &age_low);
    out->next = 0;
    out->detailed = false;
    if (!p || !q || *q || (*p && *p != ':'))
        return false;
    /* Its upper half is that of xmin, or the next one. */
    const uint32_t low = (uint32_t)((minus ? -age_low : age_low) + FIRST_NORMAL_XID);
    out->next = out->xmin + (uint32_t)(low - (uint32_t)out->xmin);
    if (*p == ':' && (p = number(p + 1, &out->xmax)) && *p == ':')
        out->detailed = parse_xids(p + 1, out);
    return true;
}

bool visible_ask(const struct visible *v, char *out, size_t size)
{
    struct strbuf b;
    strbuf_init(&b, out, size);
    if (v->upto == 0 || v->n == 0)
        return false;
    for (int i = 0; i < v->n_xids; i++)
        strbuf_addf(&b, "%s%llu", i ? "," : "", (unsigned long long)v->xids[i]);
    return !b.truncated;
}

void visible_answer(struct visible *v, const struct visible_said *a)
{
    const lsn_t most = a->upto < a->replayed ? a->upto : a->replayed;
    int n = 0;
    if (!a->given || a->timeline != v->timeline)
        return;
    while (n < v->n && v->pending[n].lsn <= most &&
           (a->ended == 0 || v->pending[n].next <= a->ended))
        n++;
    show(v, n);
    const lsn_t all = a->known < a->replayed ? a->known : a->replayed;
    if (a->ended == 0 && v->lsn < all)
        v->lsn = all;
}

/* A record that begins below `known` is of a transaction that had its id before the snapshot. So
 * the snapshot sees it, or the replica was asked about it. */
bool visible_covers_replica(const struct visible *v, const struct visible_said *a, lsn_t replayed)
{
    return a->given && a->timeline == v->timeline && a->ended == 0 && replayed < a->known;
}
