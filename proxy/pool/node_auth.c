#include "node_auth.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/base64.h"
#include "proxy/metadata/password.h"
#include "proxy/net/stream.h"
#include "proxy/net/tls.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"

enum { OUT_MAX = 16 * 1024 };

bool node_auth_wants_tls(enum tls_mode mode, bool other_way)
{
    return mode == TLS_ALLOW ? other_way : mode == TLS_PREFER ? !other_way : mode > TLS_PREFER;
}

bool node_auth_has_other_way(enum tls_mode mode, const struct stream *st)
{
    return mode == TLS_ALLOW || (mode == TLS_PREFER && st->tls);
}

static int with_sqlstate(struct err *e, const char *sqlstate)
{
    str_copy(e->sqlstate, sizeof(e->sqlstate), sqlstate);
    return e->code;
}

static int auth_error(struct err *e, int code, const char *sqlstate, const char *text)
{
    err_set(e, code, "%s", text);
    return with_sqlstate(e, sqlstate);
}

/* The node asks for something that the keys of this user cannot answer. */
static int unknown_key(const struct node_auth *a, const char *what, struct err *e)
{
    err_set(e, ERR_AUTH, "node asks for %s of user \"%s\", which is not known", what, a->user);
    return with_sqlstate(e, "28P01");
}

/* The SQLSTATE is that of a node without the required TLS: the client's password is not at fault. */
static int refuse_unbound(struct err *e, const char *why)
{
    err_set(e, ERR_AUTH, "[server_tls] channel_binding is require, but %s", why);
    return with_sqlstate(e, "08001");
}

/* Checks each authentication request of the node before it is answered, AuthenticationOk included. scram is the exchange on this
 * connection, or NULL. With require, anything but a complete bound exchange is ERR_AUTH. */
static int check_binding(enum channel_binding setting, const struct msg_auth *request,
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

/* Binds a new exchange if the setting, the node's offer and the connection allow it; tls may be NULL. Returns ERR_AUTH if they do
 * not and the setting is require. */
static int choose_binding(enum channel_binding setting, const struct msg_auth *offer,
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

bool node_auth_may_unbind(enum channel_binding setting, const struct scram_client *scram,
                          const struct err *e)
{
    /* PostgreSQL has 28000 during the exchange only for the binding; a wrong password is 28P01. Source: auth-scram.c. */
    return setting == BINDING_PREFER && scram && scram->gs2 != SCRAM_GS2_UNBOUND &&
           (scram->state == SCRAM_WAIT_FINAL || scram->state == SCRAM_WAIT_SIGNATURE) &&
           e->code == ERR_SERVER && strcmp(e->sqlstate, "28000") == 0;
}

static int send_password(const struct node_auth *a, const char *password, struct err *e)
{
    uint8_t out[OUT_MAX];
    struct writer w = writer_of(out, sizeof(out));
    encode_password(&w, password);
    if (!w.bad)
        stream_send(a->st, out, w.n);
    crypto_wipe(out, sizeof(out));
    return w.bad ? auth_error(e, ERR_AUTH, "28P01", "password is too long") : 0;
}

static bool is_on_this_machine(int fd)
{
    union {
        struct sockaddr any;
        struct sockaddr_in in4;
        struct sockaddr_in6 in6;
    } peer = {0};
    socklen_t n = sizeof(peer);
    if (getpeername(fd, &peer.any, &n) < 0)
        return false;
    return peer.any.sa_family == AF_UNIX ||
           (peer.any.sa_family == AF_INET && ntohl(peer.in4.sin_addr.s_addr) >> 24 == 127) ||
           (peer.any.sa_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&peer.in6.sin6_addr));
}

static int answer_cleartext(const struct node_auth *a, struct err *e)
{
    if (a->creds->kind != CRED_PASSWORD)
        return unknown_key(a, "the clear password", e);
    if (!a->any_connection && !a->st->tls && !is_on_this_machine(a->st->fd))
        return auth_error(e, ERR_AUTH, "08001",
                          "node asks for the password in clear on a connection without TLS: turn "
                          "ssl on there, or set cleartext_passwords = allow in section [auth]");
    return send_password(a, password_text(a->creds->password).p, e);
}

static int answer_md5(const struct node_auth *a, struct slice salt, struct err *e)
{
    const struct creds *k = a->creds;
    char hash[MD5AUTH_ROOM], answer[MD5AUTH_ROOM];
    int rc = ERR_AUTH;
    if (k->kind == CRED_MD5)
        rc = md5auth_response(k->md5, (const uint8_t *)salt.p, answer);
    else if (k->kind == CRED_PASSWORD &&
             md5auth_hash(a->user, password_text(k->password).p, hash) == 0)
        rc = md5auth_response(hash, (const uint8_t *)salt.p, answer);
    crypto_wipe(hash, sizeof(hash));
    return rc < 0 ? unknown_key(a, "the md5 key", e) : send_password(a, answer, e);
}

static int begin_scram(const struct node_auth *a, const struct msg_auth *offer, struct err *e)
{
    const struct creds *k = a->creds;
    uint8_t raw[SCRAM_NONCE_RAW], first[SCRAM_MSG_MAX], out[SCRAM_MSG_MAX + 64];
    char nonce[BASE64_ROOM(SCRAM_NONCE_RAW)];
    struct writer wf = writer_of(first, sizeof(first)), w = writer_of(out, sizeof(out));
    if (!decode_auth_offers(offer, SCRAM_MECHANISM) ||
        (k->kind != CRED_SCRAM && k->kind != CRED_PASSWORD))
        return unknown_key(a, "the SCRAM key", e);
    node_auth_end(a->scram);
    struct scram_client *scram = *a->scram = calloc(1, sizeof(*scram));
    if (!scram || crypto_random(raw, sizeof(raw)) < 0)
        return auth_error(e, ERR_NOMEM, "53200", "no memory for the login");
    base64_encode(raw, sizeof(raw), nonce);
    if (k->kind == CRED_SCRAM)
        scram_client_init_keys(scram, &k->scram);
    else
        scram_client_init_password(scram, password_text(k->password));
    if (choose_binding(a->binding, offer, a->st->tls, scram, e) < 0)
        return e->code;
    if (scram_client_first(scram, nonce, &wf) < 0)
        return auth_error(e, ERR_AUTH, "28000", "cannot begin SCRAM");
    encode_sasl_initial(&w, scram_client_mechanism(scram),
                        (struct slice){(const char *)first, wf.n});
    stream_send(a->st, out, w.n);
    return 0;
}

static int scram_error(struct err *e)
{
    err_wrap(e, "SCRAM with the node");
    e->code = ERR_AUTH;
    return with_sqlstate(e, "28P01");
}

static int continue_scram(const struct node_auth *a, struct slice in, struct err *e)
{
    struct scram_client *scram = *a->scram;
    uint8_t last[SCRAM_MSG_MAX], out[SCRAM_MSG_MAX + 64];
    struct writer wl = writer_of(last, sizeof(last)), w = writer_of(out, sizeof(out));
    /* The password that the exchange borrowed may have been replaced and freed since. */
    if (!scram->from_keys && a->creds->kind != CRED_PASSWORD)
        return unknown_key(a, "the SCRAM key", e);
    if (!scram->from_keys)
        scram->password = password_text(a->creds->password);
    if (scram_client_final(scram, in, &wl, e) < 0)
        return scram_error(e);
    encode_sasl_response(&w, (struct slice){(const char *)last, wl.n});
    stream_send(a->st, out, w.n);
    return 0;
}

int node_auth_answer(const struct node_auth *a, const struct msg_auth *request, struct err *e)
{
    const struct scram_client *scram = *a->scram;
    if (check_binding(a->binding, request, scram, e) < 0)
        return e->code;
    switch (request->code) {
    case AUTH_OK:
        return 0;
    case AUTH_CLEARTEXT:
        return answer_cleartext(a, e);
    case AUTH_MD5:
        return answer_md5(a, request->rest, e);
    case AUTH_SASL:
        return begin_scram(a, request, e);
    case AUTH_SASL_CONTINUE:
        if (scram && scram->state == SCRAM_WAIT_FINAL)
            return continue_scram(a, request->rest, e);
        break;
    case AUTH_SASL_FINAL:
        if (scram && scram->state == SCRAM_WAIT_SIGNATURE)
            return scram_client_verify(*a->scram, request->rest, e) < 0 ? scram_error(e) : 0;
        break;
    default:
        return auth_error(e, ERR_AUTH, "28000",
                          "node asks for an authentication method that is not supported");
    }
    return auth_error(e, ERR_PROTO, "08P01", "node sent SCRAM out of order");
}

void node_auth_end(struct scram_client **scram)
{
    if (*scram)
        scram_client_wipe(*scram);
    free(*scram);
    *scram = NULL;
}
