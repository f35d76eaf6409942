#include "lent_portals.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/lendable.h"
#include "proxy/session/prepared/prepare.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"

/* Drivers close a finished portal with their next request. Further ones are made on the primary. */
enum { PORTALS_MAX = 64, MESSAGE_MAX = LENDABLE_PORTAL_MAX + PSTMT_NAME_MAX + 32 };

struct lent_portal {
    struct lent_portal *next;
    struct pstmt *stmt;
    char name[LENDABLE_PORTAL_MAX + 1];
    /* The Bind had these bytes behind its names. */
    uint32_t n_values;
    uint8_t values[];
};

static struct lent_portal **find(struct txn_kept *k, struct slice name)
{
    struct lent_portal **at = &k->portals;
    while (*at && !slice_eq(name, (*at)->name))
        at = &(*at)->next;
    return at;
}

static void drop(struct lent_portal **at)
{
    struct lent_portal *p = *at;
    if (!p)
        return;
    *at = p->next;
    pstmt_unref(p->stmt);
    free(p);
}

bool lent_portals_allow(const struct client *c, struct slice name)
{
    int n = 0;
    BUG_ON(!c->txn.kept);
    for (const struct lent_portal *p = c->txn.kept->portals; p && name.n > 0; p = p->next)
        if (slice_eq(name, p->name) || ++n == PORTALS_MAX)
            return false;
    return true;
}

void lent_portals_add(struct client *c)
{
    const struct inbuf *batch = &client_request(c)->retained;
    struct txn_kept *k = c->txn.kept;
    struct lendable l;
    if (batch->n == 0 || !lendable_read(batch->p, batch->n, &l) || (!l.query.p && l.n_binds == 0))
        return;
    drop(find(k, l.portal));
    struct lent_portal *p = c->batch->stmt && !l.query.p ? malloc(sizeof(*p) + l.values.n) : NULL;
    if (!p)
        return;
    *p = (struct lent_portal){
        .next = k->portals, .stmt = pstmt_ref(c->batch->stmt), .n_values = (uint32_t)l.values.n};
    BUG_ON(!slice_copy(p->name, sizeof(p->name), l.portal));
    memcpy(p->values, l.values.p, l.values.n);
    k->portals = p;
}

void lent_portals_close(struct client *c, struct slice name)
{
    struct server *s = c->session.parked;
    uint8_t out[MESSAGE_MAX];
    BUG_ON(c->session.server || name.n > LENDABLE_PORTAL_MAX);
    if (c->txn.kept)
        drop(find(c->txn.kept, name));
    if (!s || !txn_has(&c->txn, TXN_USED) || !answer_expect(s, PL_CLOSE_HIDDEN, NULL, NULL))
        return;
    struct writer w = writer_of(out, sizeof(out));
    encode_close(&w, 'P', name.p);
    encode_empty(&w, MSG_F_FLUSH);
    stream_send(&s->st, out, w.n);
}

/* A portal that is only described gets its real statement, and any other one that has no rows. */
static bool make_again(struct client *c, const struct lent_portal *p, bool described)
{
    struct session *ss = &c->session;
    struct gather *g = &c->w->gather;
    char statement[PSTMT_NAME_MAX] = "";
    if (!(described ? session_prepare_aside(ss, p->stmt)
                    : session_prepare_ours(ss, SID_NO_ROWS, "SELECT WHERE false", statement)))
        return false;
    struct writer w = gather_writer(g, 2 * MESSAGE_MAX);
    encode_close(&w, 'P', p->name);
    encode_bind_head(&w, p->name, statement, described ? p->n_values : ENCODE_BIND_REST_EMPTY);
    if (!described)
        encode_bind_rest_empty(&w);
    gather_wrote(g, &w);
    if (described) {
        gather_ref(g, p->values, p->n_values);
        gather_flush(g);
    }
    return answer_expect(ss->server, PL_CLOSE_HIDDEN, NULL, NULL) &&
           answer_expect(ss->server, PL_BIND_HIDDEN, NULL, NULL);
}

NOINLINE bool lent_portals_precede(struct client *c, const struct frame *f)
{
    struct txn_kept *k = c->txn.kept;
    BUG_ON(!k);
    if (LIKELY(!k->portals) || c->session.loan)
        return true;
    const size_t have = (f->total < c->input.view_n ? f->total : c->input.view_n) - FRAME_HEADER;
    struct reader r = reader_of(c->input.view + FRAME_HEADER, have);
    const bool targets = f->type == MSG_F_DESCRIBE || f->type == MSG_F_CLOSE;
    const bool names =
        targets ? read_u8(&r) == 'P' : f->type == MSG_F_BIND || f->type == MSG_F_EXECUTE;
    if (!names && f->type != MSG_F_QUERY)
        return true;
    const struct slice name = slice_of(names ? read_cstr(&r) : "");
    struct lent_portal **at = find(k, name);
    if (!*at || r.bad)
        return true;
    /* A second Bind of a name is the backend's error. */
    if (f->type == MSG_F_EXECUTE || f->type == MSG_F_DESCRIBE ||
        (f->type == MSG_F_BIND && name.n > 0))
        return make_again(c, *at, f->type == MSG_F_DESCRIBE);
    drop(at);
    return true;
}

void lent_portals_forget(struct client *c)
{
    while (c->txn.kept && c->txn.kept->portals)
        drop(&c->txn.kept->portals);
}
