/* The SCRAM exchange with a client. Worker's thread. */

#include "replication/base/base64.h"
#include "replication/base/bug.h"
#include "proxy/net/tls.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/client/state/client.h"
#include "login.h"
#include "proxy/client/own/own_answers.h"

static_assert((int)SCRAM_BINDING_MAX >= (int)TLS_HASH_MAX, "a certificate's hash fits");

/* PostgreSQL refuses a wrong or downgraded channel binding with 28000. */
static void refuse_binding(struct client *c, const struct err *e)
{
    client_auth_refuse(
        c, ERRRESP_INVALID_AUTHORIZATION, e->text,
        "something between the client and tanist ends TLS; if that is your proxy, "
        "give it tanist's certificate, or set channel_binding = disable in [listen]");
}

void client_sasl_begin(struct client *c)
{
    static const char *const mechanisms[] = {SCRAM_MECHANISM_PLUS, SCRAM_MECHANISM};
    uint8_t out[64];
    struct writer w = writer_of(out, sizeof(out));
    struct scram_binding binding = {0};
    if (c->st.tls && c->entry.offers_binding)
        binding.n = tls_server_end_point(c->st.tls, binding.hash);
    scram_server_init(&c->login->scram, &c->login->verifier, c->login->mock);
    scram_server_offer_binding(&c->login->scram, &binding);
    /* libpq fails if it is offered a binding that it cannot compute. */
    if (binding.n > 0)
        encode_auth_sasl(&w, mechanisms, 2);
    else
        encode_auth_sasl(&w, mechanisms + 1, 1);
    c->login->expect = EXPECT_SASL_INITIAL;
    client_login_send(c, &w);
}

void client_sasl_on_initial(struct client *c, const uint8_t *body, size_t n)
{
    struct login *l = c->login;
    struct msg_sasl_initial m;
    struct err e = {0};
    uint8_t raw[SCRAM_NONCE_RAW], text[SCRAM_MSG_MAX], out[SCRAM_MSG_MAX + 64];
    char nonce[BASE64_ROOM(SCRAM_NONCE_RAW)];
    struct writer wt = writer_of(text, sizeof(text)), w = writer_of(out, sizeof(out));
    if (decode_sasl_initial(body, n, &m) < 0 || !scram_server_select(&l->scram, m.mechanism) ||
        crypto_random(raw, sizeof(raw)) < 0) {
        client_fatal(c, ERRRESP_PROTOCOL_VIOLATION,
                     "client selected an invalid SASL authentication mechanism", NULL);
        return;
    }
    base64_encode(raw, sizeof(raw), nonce);
    const int rc = scram_server_first(&l->scram, m.data, nonce, &wt, &e);
    if (rc == ERR_TLS) {
        refuse_binding(c, &e);
        return;
    }
    if (rc < 0) {
        client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, e.text, NULL);
        return;
    }
    encode_auth(&w, AUTH_SASL_CONTINUE, (struct slice){(const char *)text, wt.n});
    l->expect = EXPECT_SASL_RESPONSE;
    client_login_send(c, &w);
}

void client_sasl_on_response(struct client *c, const uint8_t *body, size_t n)
{
    struct login *l = c->login;
    struct err e = {0};
    uint8_t text[SCRAM_MSG_MAX], out[SCRAM_MSG_MAX + 64];
    struct writer wt = writer_of(text, sizeof(text)), w = writer_of(out, sizeof(out));
    const int rc = scram_server_final(&l->scram, (struct slice){(const char *)body, n}, &wt, &e);
    if (rc == ERR_TLS) {
        refuse_binding(c, &e);
        return;
    }
    if (rc == ERR_PROTO) {
        client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, e.text, NULL);
        return;
    }
    if (rc < 0) {
        client_auth_on_mismatch(c);
        return;
    }
    l->creds.kind = CRED_SCRAM;
    scram_server_keys(&l->scram, &l->creds.scram);
    encode_auth(&w, AUTH_SASL_FINAL, (struct slice){(const char *)text, wt.n});
    BUG_ON(w.bad);
    stream_send_ahead(&c->st, w.p, w.n);
    client_login_enter(c);
}
