#include "verdict.h"

#include <assert.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/wire/decode.h"

int verdict_hash(const struct crypto_key *key, const struct verdict_subject *s,
                 struct slice password, struct crypto_key *out)
{
    struct crypto_key of_subject;
    int rc = crypto_hmac(key, s, sizeof(*s), of_subject.b);
    if (rc == 0)
        rc = crypto_hmac(&of_subject, password.p, password.n, out->b);
    crypto_wipe(&of_subject, sizeof(of_subject));
    return rc;
}

int verdict_choose_node(const struct topology *t, uint64_t tried)
{
    static_assert(TOPO_NODES_MAX <= 64, "each node has a bit");
    if (t->writer >= 0 && !(tried >> t->writer & 1) && t->nodes[t->writer].unreadable != READ_DOWN)
        return t->writer;
    /* A replica that lags too much for reads may have an old password, too. */
    for (int i = 0; i < t->n_nodes; i++)
        if (t->nodes[i].unreadable == READ_OK && !(tried >> i & 1))
            return i;
    return -1;
}

enum cred_kind verdict_asked(const struct verdict_subject *s, uint32_t request, struct err *e)
{
    const enum cred_kind kind = request == AUTH_SASL        ? CRED_SCRAM
                                : request == AUTH_MD5       ? CRED_MD5
                                : request == AUTH_CLEARTEXT ? CRED_PASSWORD
                                                            : CRED_NONE;
    if (kind == CRED_NONE)
        err_set(e, ERR_AUTH,
                "it does not ask tanist for this user's password: give the user a password "
                "method for tanist's address in pg_hba.conf");
    else if (s->methods >> kind & 1)
        return kind;
    else if (kind == CRED_MD5 && s->methods == VERDICT_BY_SCRAM)
        err_set(e, ERR_REFUSED, "the role has an md5 password, and the rule is scram-sha-256");
    else
        err_set(e, ERR_AUTH,
                "it asks tanist by another method than the client's rule has: give the user "
                "that method for tanist's address in pg_hba.conf");
    return CRED_NONE;
}

/* The database does not exist, the user lacks a right, or the database allows no connections. */
static bool is_about_database(struct slice sqlstate)
{
    return slice_eq(sqlstate, "3D000") || slice_eq(sqlstate, "42501") ||
           slice_eq(sqlstate, "55000");
}

enum verdict verdict_of_error(const struct verdict_subject *s, const struct err *e,
                              enum login_order order)
{
    const struct slice sqlstate = slice_of(e->sqlstate);
    BUG_ON(e->code == 0);
    if (e->code == ERR_AUTH || e->code == ERR_PROTO)
        return VERDICT_NOT_JUDGED;
    if (e->code == ERR_REFUSED)
        return VERDICT_REFUSED;
    if (e->code != ERR_SERVER)
        return VERDICT_UNAVAILABLE;
    if (slice_starts(sqlstate, "28"))
        return order == ORDER_STARTED ? VERDICT_NOT_JUDGED : VERDICT_REFUSED;
    /* PostgreSQL checks LOGIN before these. The pool's own connections may have used up a CONNECTION LIMIT. */
    if (order == ORDER_AUTHENTICATED &&
        (slice_eq(sqlstate, "53300") || (s->password_only && is_about_database(sqlstate))))
        return VERDICT_ACCEPTED;
    return is_about_database(sqlstate) || slice_eq(sqlstate, "08P01") ? VERDICT_DENIED
                                                                      : VERDICT_UNAVAILABLE;
}

/* -- The cache of acceptances ------------------------------------------------------------------------------------------ */

static uint64_t user_hash(int cluster, const char *user)
{
    return slice_hash(slice_of(user)) + (uint64_t)cluster;
}

void verdict_cache_put(struct verdict_cache *c, const struct verdict_subject *s,
                       const struct crypto_key *hash, const struct creds *accepted,
                       uint64_t defaults)
{
    static_assert(VERDICT_SETS == 256, "one byte of the hash chooses the set");
    struct verdict_entry *set = c->sets[hash->b[0]], *place = set;
    BUG_ON(accepted->kind == CRED_NONE);
    BUG_ON(accepted->accepted_at == 0);
    for (int i = 0; i < VERDICT_WAYS; i++) {
        if (crypto_equal(&set[i].hash, hash, sizeof(*hash))) {
            place = &set[i];
            break;
        }
        if (set[i].creds.accepted_at < place->creds.accepted_at)
            place = &set[i];
    }
    *place = (struct verdict_entry){.hash = *hash,
                                    .user = user_hash(s->cluster, s->user),
                                    .defaults = defaults,
                                    .creds = *accepted};
    place->creds.password = NULL;
}

static bool is_believed(const struct verdict_entry *e, const struct verdict_terms *t)
{
    return e->creds.kind != CRED_NONE && t->now - e->creds.accepted_at < t->ttl &&
           e->creds.accepted_at > t->changed_at && t->now < t->watched_until &&
           e->defaults == t->defaults;
}

const struct creds *verdict_cache_get(const struct verdict_cache *c, const struct crypto_key *hash,
                                      const struct verdict_terms *terms)
{
    const struct verdict_entry *set = c->sets[hash->b[0]];
    for (int i = 0; i < VERDICT_WAYS; i++)
        if (crypto_equal(&set[i].hash, hash, sizeof(*hash)) && is_believed(&set[i], terms))
            return &set[i].creds;
    return NULL;
}

void verdict_cache_forget(struct verdict_cache *c, int cluster, const char *user)
{
    const uint64_t hash = user_hash(cluster, user);
    for (int set = 0; set < VERDICT_SETS; set++)
        for (int i = 0; i < VERDICT_WAYS; i++)
            if (c->sets[set][i].user == hash)
                crypto_wipe(&c->sets[set][i], sizeof(struct verdict_entry));
}

void verdict_cache_expire(struct verdict_cache *c, usec_t now, usec_t ttl)
{
    for (int set = 0; set < VERDICT_SETS; set++)
        for (int i = 0; i < VERDICT_WAYS; i++) {
            struct verdict_entry *e = &c->sets[set][i];
            if (e->creds.kind != CRED_NONE && now - e->creds.accepted_at >= ttl)
                crypto_wipe(e, sizeof(*e));
        }
}
