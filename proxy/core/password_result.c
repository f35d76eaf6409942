#include "password_result.h"

#include "replication/base/bug.h"
#include "proxy/wire/decode.h"

int password_result_hash(const struct crypto_key *key, const struct login_subject *s,
                         struct slice password, struct crypto_key *out)
{
    struct crypto_key of_subject;
    int rc = crypto_hmac(key, s, sizeof(*s), of_subject.b);
    if (rc == 0)
        rc = crypto_hmac(&of_subject, password.p, password.n, out->b);
    crypto_wipe(&of_subject, sizeof(of_subject));
    return rc;
}

int password_result_node(const struct topology *t, uint64_t tried)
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

enum cred_kind password_result_asked(const struct login_subject *s, uint32_t request, struct err *e)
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
    else if (kind == CRED_MD5 && s->methods == PASSWORD_BY_SCRAM)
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

enum password_result password_result_of_error(const struct login_subject *s, const struct err *e,
                                              enum login_order order)
{
    const struct slice sqlstate = slice_of(e->sqlstate);
    BUG_ON(e->code == 0);
    if (e->code == ERR_AUTH || e->code == ERR_PROTO)
        return PASSWORD_UNCHECKED;
    if (e->code == ERR_REFUSED)
        return PASSWORD_REFUSED;
    if (e->code != ERR_SERVER)
        return PASSWORD_UNAVAILABLE;
    if (slice_starts(sqlstate, "28"))
        return order == ORDER_STARTED ? PASSWORD_UNCHECKED : PASSWORD_REFUSED;
    /* PostgreSQL checks LOGIN before these. The pool's own connections may have used up a CONNECTION LIMIT. */
    if (order == ORDER_AUTHENTICATED &&
        (slice_eq(sqlstate, "53300") || (s->password_only && is_about_database(sqlstate))))
        return PASSWORD_ACCEPTED;
    return is_about_database(sqlstate) || slice_eq(sqlstate, "08P01") ? PASSWORD_DENIED
                                                                      : PASSWORD_UNAVAILABLE;
}
