/* The key that a group's servers log in with: its clients' own, as the last of them brought it. Of keys that a node has accepted
 * (password_check.h), the newest serves. A client's password in clear is kept only while the group has clients and the primary takes it. */
#include "role_key.h"

#include <string.h>

#include "replication/base/log.h"
#include "proxy/context/note.h"
#include "proxy/metadata/password.h"
#include "pool.h"
#include "group_role.h"
#include "server.h"
#include "proxy/conf/auth_file.h"
#include "proxy/core/takeover/carried.h"
#include "proxy/context/worker.h"

void role_key_doubt(struct pool_group *g)
{
    g->role.key = ROLE_KEY_DOUBTED;
    g->role.due = false;
    g->role.prove_after = worker_now();
    g->welcome_at = NULL;
    params_become(&g->welcome, NULL);
}

bool role_key_is_password(const struct pool_group *g)
{
    return !g->key_given && g->creds.accepted_at &&
           (g->creds.kind == CRED_PASSWORD || g->creds.kind == CRED_NONE);
}

bool role_key_is_wiped(const struct pool_group *g)
{
    return role_key_is_password(g) && g->creds.kind == CRED_NONE;
}

/* accepted_at stays, as the sign that there was a password. */
static void wipe_password(struct pool_group *g)
{
    const usec_t accepted_at = g->creds.accepted_at;
    creds_clear(&g->creds);
    g->creds.accepted_at = accepted_at;
    g->role.due = false;
}

void role_key_retry(struct pool_group *g)
{
    for (int i = 0; i < POOL_SLOTS; i++) {
        struct pool *p = g->pools[i];
        if (p &&
            (strncmp(p->last_error.sqlstate, "28", 2) == 0 || p->last_error.code == ERR_AGAIN)) {
            p->retry_at = 0;
            err_clear(&p->last_error);
        }
    }
}

static bool replace(struct pool_group *g, const struct creds *creds)
{
    if (creds_equal(&g->creds, creds)) {
        g->creds.accepted_at = creds->accepted_at;
        g->creds.read_at = creds->read_at;
        return false;
    }
    creds_copy(&g->creds, creds);
    g->role.key_no++;
    role_key_retry(g);
    if (g->role.key == ROLE_KEY_REFUSED)
        g->role.key = ROLE_KEY_DOUBTED;
    return true;
}

/* Several tokens may be valid at once, and the last one that a node has accepted lasts longest. A verifier's key is of no use
 * while the node asks for the password. */
static bool outranks(const struct pool_group *g, const struct creds *creds)
{
    if (g->creds.kind == CRED_NONE)
        return true;
    if (creds->read_at < g->creds.read_at && !creds->accepted_at)
        return false;
    if (creds->accepted_at)
        return creds->accepted_at > g->creds.accepted_at;
    return !role_key_is_password(g) || g->role.key != ROLE_KEY_GOOD;
}

static note_fn on_key;
static void share(const struct pool_group *g, note_fn *fn);

void role_key_set(struct pool_group *g, const struct creds *creds)
{
    if (g->key_given || !outranks(g, creds))
        return;
    g->role.key_new |= replace(g, creds);
    /* A node has taken it already, and the sessions on other workers may have only an expired token. */
    if (creds->accepted_at && !g->replication) {
        g->role.key_new = false;
        share(g, on_key);
    }
}

void role_key_rest(struct pool_group *g)
{
    if (g->n_clients > 0 || g->creds.kind != CRED_PASSWORD || !role_key_is_password(g))
        return;
    for (int i = 0; i < POOL_SLOTS; i++)
        if (g->pools[i] && !list_empty(&g->pools[i]->login))
            return;
    wipe_password(g);
}

/* A verifier alone logs nobody in: then it takes a client's key. */
static bool creds_of(const char *secret, struct creds *out)
{
    *out = (struct creds){.kind = CRED_NONE};
    if (md5auth_is_hash(secret)) {
        out->kind = CRED_MD5;
        return str_copy(out->md5, sizeof(out->md5), secret);
    }
    if (scram_is_verifier(secret))
        return false;
    out->kind = CRED_PASSWORD;
    out->password = password_new(slice_of(secret));
    return out->password != NULL;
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
    creds_clear(&creds);
}

/* -- for the process that takes over ---------------------------------------------------------------------------------- */

bool role_key_export(const struct pool_group *g, struct carried_key *out)
{
    static_assert(sizeof(*out) == 432, "the layout of the last release");
    static_assert(sizeof(*out) <= CARRIED_SECRET_MAX, "it fits");
    const struct creds *k = &g->creds;
    *out = (struct carried_key){.kind = k->kind, .scram = k->scram};
    memcpy(out->md5, k->md5, sizeof(out->md5));
    return !k->password ||
           str_copy(out->password, sizeof(out->password), password_text(k->password).p);
}

static bool creds_of_carried(const struct carried_key *k, struct creds *out)
{
    const size_t n = strnlen(k->password, sizeof(k->password));
    if (k->kind == CRED_SCRAM && k->scram.salt_len <= SCRAM_SALT_MAX) {
        *out = (struct creds){.kind = CRED_SCRAM, .scram = k->scram};
        return true;
    }
    if (k->kind == CRED_MD5 && k->md5[MD5AUTH_TEXT] == '\0') {
        *out = (struct creds){.kind = CRED_MD5};
        return str_copy(out->md5, sizeof(out->md5), k->md5);
    }
    if (k->kind != CRED_PASSWORD || n == sizeof(k->password))
        return false;
    /* Any password that this process has seen accepted is newer. */
    *out = (struct creds){.kind = CRED_PASSWORD,
                          .password = password_new((struct slice){k->password, n}),
                          .accepted_at = 1};
    return out->password != NULL;
}

void role_key_import(struct pool_group *g, struct slice bytes)
{
    struct carried_key k;
    struct creds creds = {.kind = CRED_NONE};
    if (bytes.n != sizeof(k))
        return;
    memcpy(&k, bytes.p, sizeof(k));
    if (creds_of_carried(&k, &creds))
        role_key_set(g, &creds);
    creds_clear(&creds);
    crypto_wipe(&k, sizeof(k));
}

/* -- for the user's other groups: of other databases, and on other workers -------------------------------------------- */

struct key_note {
    int cluster;
    char user[CONF_NAME_MAX], dbname[CONF_NAME_MAX];
    struct creds creds;
};

/* A password check holds for one database: pg_hba.conf may check another password for the next one. */
static bool takes_note(const struct pool_group *g, const struct key_note *n)
{
    if (g->cluster != n->cluster || g->replication || g->key_given || strcmp(g->user, n->user) != 0)
        return false;
    if ((n->creds.accepted_at || g->creds.accepted_at) && strcmp(g->dbname, n->dbname) != 0)
        return false;
    return (g->n_clients > 0 || n->creds.kind != CRED_PASSWORD) && outranks(g, &n->creds);
}

static void on_key(void *owner, const void *copy)
{
    const struct key_note *n = copy;
    struct worker *w = owner;
    GROUPS_FOR_EACH (g, w)
        if (takes_note(g, n) && replace(g, &n->creds) && g->role.key != ROLE_KEY_GOOD)
            g->role.due = true;
    password_unref(n->creds.password);
}

/* The other workers need not offer the same password, too. Their next login fails without it. */
static void on_refused_key(void *owner, const void *copy)
{
    const struct key_note *n = copy;
    const struct worker *w = owner;
    GROUPS_FOR_EACH (g, w)
        if (g->cluster == n->cluster && !g->replication && strcmp(g->user, n->user) == 0 &&
            strcmp(g->dbname, n->dbname) == 0 && role_key_is_password(g) &&
            g->creds.accepted_at <= n->creds.accepted_at && creds_equal(&g->creds, &n->creds))
            wipe_password(g);
    password_unref(n->creds.password);
}

static void share(const struct pool_group *g, note_fn *fn)
{
    const struct proxy *p = g->w->proxy;
    struct key_note n = {.cluster = g->cluster, .creds = g->creds};
    str_copy(n.dbname, sizeof(n.dbname), g->dbname);
    str_copy(n.user, sizeof(n.user), g->user);
    for (int i = 0; i < p->n_workers; i++) {
        password_ref(n.creds.password);
        if (!note_send(&p->workers[i]->loop, fn, &n, sizeof(n)))
            password_unref(n.creds.password);
    }
    crypto_wipe(&n, sizeof(n));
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
        share(g, on_key);
    }
    return true;
}

/* LDAP, PAM and RADIUS refuse a password with 28000, which is also the answer of pg_hba.conf before any password. */
static bool refuses_key(const struct server *s, const struct err *e)
{
    return strcmp(e->sqlstate, "28P01") == 0 ||
           (s->gave_password && strcmp(e->sqlstate, "28000") == 0);
}

/* A refused password is not offered again and again, which would lock an LDAP account. The primary says whether it is over. */
static void on_password_refused(struct pool *p)
{
    struct pool_group *g = p->group;
    if (decides(p)) {
        share(g, on_refused_key);
        wipe_password(g);
    } else if (!p->last_error.code && g->role.key == ROLE_KEY_GOOD) {
        role_key_doubt(g);
        g->role.due = true;
    }
}

void role_key_failed(const struct server *s, struct err *e)
{
    struct pool_group *g = s->pool->group;
    /* The key may be of an older password check. */
    if (refuses_key(s, e))
        g->w->watch->key_refused(g->w, g->cluster, g->user);
    if (!pool_error_is_final(e) || g->replication)
        return;
    if (s->key_no != g->role.key_no && refuses_key(s, e)) {
        err_set(e, ERR_AGAIN, "the password was changed during the login");
        return;
    }
    if (s->connected_at < g->role.altered_at) {
        err_set(e, ERR_AGAIN, "the role was changed during the login");
        return;
    }
    if (role_key_is_password(g) && !role_key_is_wiped(g) && refuses_key(s, e))
        on_password_refused(s->pool);
    if (decides(s->pool)) {
        if (g->role.key == ROLE_KEY_GOOD)
            role_key_doubt(g);
        g->welcome_at = s->pool;
        g->role.key = ROLE_KEY_REFUSED;
        g->role.due = false;
    }
}
