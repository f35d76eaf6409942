/* The key that a group's servers log in with: its clients' own, as the last of them brought it. */
#include <stdlib.h>
#include <string.h>

#include "replication/base/log.h"
#include "pool.h"
#include "roles.h"
#include "server.h"
#include "proxy/conf/auth_file.h"
#include "proxy/context/worker.h"

/* Clients of other workers may need it again within this time. */
static const usec_t ELSEWHERE_MAX = 60 * USEC_PER_SEC;

void role_key_doubt(struct pool_group *g)
{
    g->role.key = ROLE_KEY_DOUBTED;
    g->role.due = false;
    g->role.prove_after = worker_now();
    g->welcome_at = NULL;
    params_become(&g->welcome, NULL);
}

static bool replace(struct pool_group *g, const struct creds *creds)
{
    if (memcmp(&g->creds, creds, sizeof(*creds)) == 0)
        return false;
    g->creds = *creds;
    g->role.key_no++;
    if (g->role.key == ROLE_KEY_REFUSED)
        g->role.key = ROLE_KEY_DOUBTED;
    return true;
}

void role_key_set(struct pool_group *g, const struct creds *creds)
{
    if (!g->key_given)
        g->role.key_new |= replace(g, creds);
}

/* A verifier alone logs nobody in: then it takes a client's key. */
static bool creds_of(const char *secret, struct creds *out)
{
    *out = (struct creds){.kind = CRED_NONE};
    if (md5auth_is_hash(secret)) {
        out->kind = CRED_MD5;
        return str_copy(out->md5, sizeof(out->md5), secret);
    }
    out->kind = CRED_PASSWORD;
    return !scram_is_verifier(secret) && str_copy(out->password, sizeof(out->password), secret);
}

void role_key_configure(struct pool_group *g, const struct config *c)
{
    const struct database_conf *db = config_database(c, g->database);
    const char *secret =
        g->forced && db && db->password[0] ? db->password : auth_file_secret(c->secrets, g->user);
    struct creds creds = {.kind = CRED_NONE};
    g->key_given = secret && creds_of(secret, &creds);
    if (g->key_given)
        (void)replace(g, &creds);
    /* Clients of a forced role have no key for it. */
    g->key_given = g->key_given || g->forced;
    crypto_wipe(&creds, sizeof(creds));
}

/* -- for the user's other groups: of other databases, and on other workers -------------------------------------------- */

struct key_note {
    struct loop_msg msg;
    int cluster;
    char user[CONF_NAME_MAX];
    struct creds creds;
};

static void on_key(struct loop_msg *m, struct loop *on)
{
    struct key_note *n = CONTAINER_OF(m, struct key_note, msg);
    struct worker *w = on->data;
    struct pool_group *g, *tmp;
    HASH_ITER(hh, w->groups, g, tmp)
    if (g->cluster == n->cluster && !g->replication && !g->key_given &&
        strcmp(g->user, n->user) == 0 && replace(g, &n->creds) && g->role.key != ROLE_KEY_GOOD)
        g->role.due = true;
    crypto_wipe(&n->creds, sizeof(n->creds));
    free(n);
}

static void share(const struct pool_group *g)
{
    const struct proxy *p = g->w->proxy;
    for (int i = 0; i < p->n_workers; i++) {
        struct key_note *n = calloc(1, sizeof(*n));
        if (!n)
            return;
        n->msg.run = on_key;
        n->cluster = g->cluster;
        n->creds = g->creds;
        str_copy(n->user, sizeof(n->user), g->user);
        if (!loop_post(&p->workers[i]->loop, &n->msg)) {
            crypto_wipe(&n->creds, sizeof(n->creds));
            free(n);
        }
    }
}

/* -- what nodes say to it --------------------------------------------------------------------------------------------- */

bool pool_error_is_final(const struct err *e)
{
    return e->code == ERR_AUTH || strncmp(e->sqlstate, "28", 2) == 0 ||
           strncmp(e->sqlstate, "3D", 2) == 0 || strncmp(e->sqlstate, "42", 2) == 0 ||
           strcmp(e->sqlstate, "08P01") == 0 ||
           strcmp(e->sqlstate, "55000") == 0; /* the database allows no connections */
}

/* Replicas may have an older password yet. */
static bool decides(const struct pool *p)
{
    const struct topology *t = worker_topo(p->group->w, p->group->cluster);
    return !p->group->replication && ((t && t->writer == p->node) || p->group->welcome_at == p);
}

bool role_key_worked(const struct server *s)
{
    struct pool_group *g = s->pool->group;
    if (g->replication || (g->role.prove_after && !decides(s->pool)))
        return false;
    if (g->role.key_new && s->key_no == g->role.key_no) {
        g->role.key_new = false;
        share(g);
    }
    return true;
}

void role_key_failed(const struct server *s, struct err *e)
{
    struct pool_group *g = s->pool->group;
    if (!pool_error_is_final(e) || g->replication)
        return;
    if (s->key_no != g->role.key_no && strcmp(e->sqlstate, "28P01") == 0)
        err_set(e, ERR_AGAIN, "the password was changed during the login");
    else if (decides(s->pool)) {
        if (g->role.key == ROLE_KEY_GOOD)
            role_key_doubt(g);
        g->welcome_at = s->pool;
        g->role.key = ROLE_KEY_REFUSED;
        g->role.due = false;
    }
}

bool role_spares(const struct server *s)
{
    struct pool_group *g = s->pool->group;
    if (LIKELY(g->role.key == ROLE_KEY_GOOD) || g->paused || s->close_after ||
        s->connected_at < g->role.made || !server_current(s))
        return false;
    if (g->n_clients == 0 && worker_now() - s->last_used > ELSEWHERE_MAX)
        return false;
    g->role.due |= g->role.key == ROLE_KEY_DOUBTED;
    return true;
}
