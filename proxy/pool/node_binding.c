#include "node_binding.h"

#include <string.h>

#include "replication/base/str.h"
#include "proxy/net/tls.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/scram.h"

/* The SQLSTATE is that of a node without the required TLS: the client's password is not at fault. */
static int refuse_unbound(struct err *e, const char *why)
{
    err_set(e, ERR_AUTH, "[server_tls] channel_binding is require, but %s", why);
    str_copy(e->sqlstate, sizeof(e->sqlstate), "08001");
    return ERR_AUTH;
}

int node_binding_check(enum channel_binding setting, const struct msg_auth *request,
                       const struct scram_client *scram, struct err *e)
{
    const uint32_t code = request->code;
    if (setting != BINDING_REQUIRE || code == AUTH_SASL || code == AUTH_SASL_CONTINUE ||
        code == AUTH_SASL_FINAL)
        return 0;
    if (code == AUTH_OK && scram && scram->state == SCRAM_DONE && scram->gs2 == SCRAM_GS2_BOUND)
        return 0;
    return refuse_unbound(e, "the node does not authenticate by SCRAM: use scram-sha-256 in its "
                             "pg_hba.conf");
}

int node_binding_choose(enum channel_binding setting, const struct msg_auth *offer,
                        const struct tls *tls, struct scram_client *scram, struct err *e)
{
    struct scram_binding binding = {0};
    const bool offered = decode_auth_offers(offer, SCRAM_MECHANISM_PLUS);
    /* Unlike libpq, this accepts an offer without TLS: a local tunnel, such as a cloud's auth proxy, encrypts the rest of the way. */
    if (tls && setting != BINDING_DISABLE)
        binding.n = tls_server_end_point(tls, binding.hash);
    if (binding.n > 0)
        scram_client_bind(scram, &binding, offered);
    if (setting != BINDING_REQUIRE || scram->gs2 == SCRAM_GS2_BOUND)
        return 0;
    if (!tls)
        return refuse_unbound(e, "the connection to the node has no TLS: reach it by TCP");
    if (!offered)
        return refuse_unbound(e,
                              "the node does not offer SCRAM-SHA-256-PLUS: let no proxy end TLS");
    return refuse_unbound(e, "no binding is defined for the node's certificate: have it signed by "
                             "RSA or ECDSA");
}

bool node_binding_may_drop(enum channel_binding setting, const struct scram_client *scram,
                           const struct err *e)
{
    /* PostgreSQL has 28000 during the exchange only for the binding; a wrong password is 28P01. Source: auth-scram.c. */
    return setting == BINDING_PREFER && scram && scram->gs2 != SCRAM_GS2_UNBOUND &&
           (scram->state == SCRAM_WAIT_FINAL || scram->state == SCRAM_WAIT_SIGNATURE) &&
           e->code == ERR_SERVER && strcmp(e->sqlstate, "28000") == 0;
}
