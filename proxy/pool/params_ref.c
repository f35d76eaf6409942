/* Sets of settings that the sessions and server connections of a group share (struct params_ref). */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "pool.h"
#include "proxy/core/sql/classify.h"

enum { PARAMS_SETS_MAX = 256 };

void params_unref(struct params_ref *r)
{
    while (r && atomic_fetch_sub_explicit(&r->refs, 1, memory_order_acq_rel) == 1) {
        struct params_ref *told = r->told;
        free(r);
        r = told;
    }
}

struct params_ref *pool_params(struct pool_group *g, const struct params *p)
{
    LIST_FOR_EACH (n, &g->params) {
        struct params_ref *r = LIST_ENTRY(n, struct params_ref, node);
        if (params_equal(&r->p, p) && memcmp(r->p.kv, p->kv, p->len) == 0)
            return params_take(r);
        if (atomic_load_explicit(&r->refs, memory_order_relaxed) == 1 &&
            g->params.count >= PARAMS_SETS_MAX) {
            list_remove(&g->params, n);
            params_unref(r);
        }
    }
    struct params_ref *r =
        calloc(1, offsetof(struct params_ref, p) + offsetof(struct params, kv) + p->len + 1);
    if (!r)
        return NULL;
    memcpy(&r->p, p, offsetof(struct params, kv) + p->len);
    atomic_init(&r->refs, 2);
    const char *isolation = params_get(p, "default_transaction_isolation");
    const char *access = params_get(p, "default_transaction_read_only");
    r->isolation = (uint8_t)(isolation ? classify_isolation_value(slice_of(isolation))
                                       : ISOLATION_UNSPECIFIED);
    const char *commit = params_get(p, "synchronous_commit");
    r->commit = commit ? (uint8_t)classify_commit_value(slice_of(commit)) : COMMIT_KEPT;
    r->unflushed = r->commit >= COMMIT_MAYBE && !slice_ieq(slice_of(commit), "local") &&
                   !slice_ieq(slice_of(commit), "remote_write");
    r->path = params_get(&r->p, "search_path");
    const char *conforming = params_get(p, "standard_conforming_strings");
    r->syntax = lex_syntax_of(params_get(p, "client_encoding"), params_get(p, "server_encoding"));
    r->syntax |= conforming && strcmp(conforming, "off") == 0 ? LEX_BACKSLASH : LEX_STANDARD;
    r->read_only = access && slice_ieq(slice_of(access), "on");
    uint32_t at = 0;
    for (const char *name, *value; params_next(p, &at, &name, &value);)
        keepalive_take(&r->keepalive, slice_of(name), slice_of(value));
    list_push_front(&g->params, &r->node);
    return r;
}
