#include "verifiers.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/log.h"
#include "proxy/context/worker.h"
#include "metadata.h"

/* Requests outlive their clients. This many may wait beyond max_client_conn. */
enum { REQUESTS_SPARE = 1024 };

static const struct check_kind auth_check = {.name = "auth_query",
                                             .effect = "logins that need it are refused"};

/* This runs in place of the default auth_query. It gives the same verifiers, and what else PostgreSQL checks at a login. It reads no
 * further column of pg_authid, because a grant may name the columns. */
#define STANDING_SQL(more)                                                                   \
    "SELECT rolname, rolpassword, rolcanlogin, expired, role" more " FROM pg_authid,"        \
    " (SELECT rolvaliduntil < now(), oid FROM pg_roles WHERE rolname = $1) r(expired, role)" \
    " WHERE rolname = $1"
static const char *const standing_sql[] = {STANDING_SQL(""),
                                           STANDING_SQL(ROLES_DEFAULTS_SQL("role"))};

bool verifiers_by_default_query(const struct config *c)
{
    return strcmp(c->auth.auth_query, CONF_AUTH_QUERY) == 0;
}

enum watch_step verifiers_parse_settings(struct watch *k, const struct query_result *r,
                                         struct err *e)
{
    struct verifiers *s = &k->proxy->metadata->verifiers[k->cluster];
    if (e->code || query_n_rows(r) != 1)
        return WATCH_ENDS;
    const bool md5 = slice_eq(slice_of(query_text(r, 0, 0)), "md5");
    const char *count = query_text(r, 0, 1);
    atomic_store_explicit(&s->md5, md5, memory_order_relaxed);
    atomic_store_explicit(&s->iterations, count ? (uint32_t)strtoul(count, NULL, 10) : 0,
                          memory_order_relaxed);
    return WATCH_ENDS;
}

static bool is_true(const struct query_result *r, int col)
{
    return slice_eq(slice_of(query_text(r, 0, col)), "t");
}

static void parse_verifier(struct login_value *v, const struct query_result *r, bool is_default)
{
    const bool has_row = query_n_rows(r) > 0 && query_n_cols(r) > 1;
    const char *verifier = has_row ? query_text(r, 0, 1) : NULL;
    if (!verifier)
        v->standing = has_row ? STANDING_NO_PASSWORD : STANDING_UNKNOWN;
    else if (is_default && is_true(r, 3))
        v->standing = STANDING_EXPIRED;
    else
        v->standing = is_default && !is_true(r, 2) ? STANDING_NO_LOGIN : STANDING_GOOD;
    v->exists = verifier && v->standing != STANDING_EXPIRED &&
                str_copy(v->verifier, sizeof(v->verifier), verifier);
    v->reusable = v->exists && v->standing == STANDING_GOOD;
    if (!has_row || !is_default)
        return;
    (void)identity_parse_oid(slice_of(query_text(r, 0, 4)), &v->oid);
    v->defaults = roles_parse_defaults(r, 5);
}

static bool all_may_do_without(const struct login_entry *e)
{
    LIST_FOR_EACH (n, &e->waiters)
        if (!LIST_ENTRY(n, struct login_request, link)->may_do_without)
            return false;
    return true;
}

static void end_query(struct login_entry *e, const struct query_result *r, struct err why,
                      bool is_default)
{
    struct proxy *p = e->cache->proxy;
    const struct background_check check = {.kind = &auth_check, .cluster = e->key.subject.cluster};
    const bool denied = !r && strcmp(why.sqlstate, "42501") == 0;
    if (r || denied)
        p->metadata->verifiers[check.cluster].denied_at = denied ? e->read_terms.now : 0;
    if (denied && is_default && all_may_do_without(e)) {
        (void)failed_checks_record(p, check, &(struct err){0});
        login_cache_finish(e, NULL, &why, true);
        return;
    }
    struct login_value *v = r ? login_value_new(0, &why) : NULL;
    if (v) {
        parse_verifier(v, r, is_default);
        v->read_at = e->read_terms.now;
    } else {
        log_warning("auth.query.failed", "auth_query for user %s: %s", e->key.subject.user,
                    why.text);
    }
    /* A data exception is about this user's name, which any client can choose. */
    const bool lasting = slice_starts(slice_of(why.sqlstate), "22") ||
                         failed_checks_record(p, check, &why) == CHECK_BROKEN;
    login_cache_finish(e, v, &why, lasting);
}

static void on_default_query(void *arg, const struct query_result *r, const struct err *why)
{
    end_query(arg, r, *why, true);
}

static void on_custom_query(void *arg, const struct query_result *r, const struct err *why)
{
    end_query(arg, r, *why, false);
}

void verifiers_read(struct login_entry *e, const struct login_request *first)
{
    const struct proxy *p = e->cache->proxy;
    const bool is_default = verifiers_by_default_query(p->conf);
    const struct query_spec spec = {.cluster = first->key.subject.cluster,
                                    .sql = is_default
                                               ? standing_sql[roles_read_defaults(&e->read_terms)]
                                               : p->conf->auth.auth_query,
                                    .params = {first->key.subject.user},
                                    .n_params = 1,
                                    .timeout = 10 * USEC_PER_SEC,
                                    .repeated = is_default,
                                    .role_path = !is_default};
    struct err why = {0};
    /* Queries are answered in order, so the settings are there when a mock verifier needs them. */
    struct watch *settings =
        &metadata_watches(p, WATCH_PASSWORD_SETTINGS)->of_cluster[spec.cluster];
    if (watch_is_ready(settings, e->read_terms.now))
        watch_request(settings);
    if (manager_query(p->manager, &spec, is_default ? on_default_query : on_custom_query, e, &why) <
        0)
        end_query(e, NULL, why, is_default);
}

int verifiers_admit(const struct login_entry *e, const struct login_request *r, struct err *why)
{
    const struct login_cache *c = e->cache;
    const struct config *conf = c->proxy->conf;
    const struct login_terms t = roles_terms(c->proxy, e->key.subject.cluster);
    const usec_t denied_at = c->proxy->metadata->verifiers[e->key.subject.cluster].denied_at;
    if (!*conf->auth.auth_query)
        return err_set(why, ERR_NOTFOUND, "auth_file has all users");
    /* Each refused query is an error in the server's log, so not every login repeats it. */
    if (r->may_do_without && verifiers_by_default_query(conf) && denied_at > t.changed_at &&
        t.now - denied_at < t.ttl) {
        *why = (struct err){.code = ERR_SERVER, .sqlstate = "42501", .text = "permission denied"};
        return why->code;
    }
    /* Strangers leave half of the manager's queries to known clients and to the watches. */
    if (c->n_waiters[LOOKUP_VERIFIER] >= conf->tanist.max_client_conn + REQUESTS_SPARE ||
        (r->stranger && c->reading[LOOKUP_VERIFIER].count >= QUERY_PENDING_MAX / 2))
        return err_set(why, ERR_LIMIT, "too many logins wait for auth_query");
    return 0;
}

void verifiers_configure(struct proxy *p)
{
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        const struct background_check check = {.kind = &auth_check, .cluster = i};
        if (p->conf->auth.method == METHOD_SERVER)
            (void)failed_checks_record(p, check, &(struct err){0});
        p->metadata->verifiers[i].denied_at = 0;
    }
}
