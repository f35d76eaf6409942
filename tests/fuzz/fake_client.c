#include "fake_client.h"

#include <stdio.h>

#include "replication/base/bug.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/md5auth.h"
#include "fake_node.h"

enum { OUT_MAX = 2 * SCRAM_MSG_MAX, WORDS_BYTES_MAX = 1024, PAIRS_MAX = 16 };

struct fake_client fake_clients[FAKE_CLIENTS_MAX];

void fake_client_login(struct fake_client *c, struct slice words, const char *password)
{
    uint8_t out[OUT_MAX];
    char text[WORDS_BYTES_MAX], *rest = text;
    struct writer w = writer_of(out, sizeof(out));
    struct startup_pair pairs[PAIRS_MAX];
    size_t n = 0;
    snprintf(text, sizeof(text), "%.*s", (int)words.n, words.p);
    for (; rest && n < PAIRS_MAX; n++) {
        pairs[n].name = n == 0 ? "user" : n == 1 ? "database" : strsep(&rest, " ");
        pairs[n].value = rest ? strsep(&rest, " ") : "";
        if (!pairs[n].name[0])
            break;
    }
    /* Clients take turns in the version of the protocol. */
    startup_write(&w, (c - fake_clients) % 2 ? STARTUP_MINOR : 0, pairs, n);
    peer_add_written(&c->peer, &w);
    (void)str_copy(c->user, sizeof(c->user), text);
    c->password = password;
    c->scram.state = SCRAM_NONE;
}

void fake_client_cancel(struct fake_client *c, const struct fake_client *target)
{
    uint8_t out[OUT_MAX];
    struct writer w = writer_of(out, sizeof(out));
    if (target->key_len > 0)
        startup_write_cancel(&w, target->pid, target->key, target->key_len);
    peer_add_written(&c->peer, &w);
}

static void answer_request(struct fake_client *c, const struct msg_auth *a)
{
    uint8_t out[OUT_MAX], text[SCRAM_MSG_MAX];
    char hash[MD5AUTH_ROOM], response[MD5AUTH_ROOM];
    struct writer w = writer_of(out, sizeof(out)), t = writer_of(text, sizeof(text));
    struct err e;
    if (a->code == AUTH_CLEARTEXT) {
        encode_password(&w, c->password);
    } else if (a->code == AUTH_MD5) {
        BUG_ON(md5auth_hash(c->user, c->password, hash) != 0);
        BUG_ON(md5auth_response(hash, (const uint8_t *)a->rest.p, response) != 0);
        encode_password(&w, response);
    } else if (a->code == AUTH_SASL) {
        scram_client_init_password(&c->scram, slice_of(c->password));
        BUG_ON(scram_client_first(&c->scram, "client", &t) != 0);
        encode_sasl_initial(&w, SCRAM_MECHANISM, (struct slice){(const char *)text, t.n});
    } else if (a->code == AUTH_SASL_CONTINUE && c->scram.state == SCRAM_WAIT_FINAL &&
               scram_client_final(&c->scram, a->rest, &t, &e) == 0) {
        encode_sasl_response(&w, (struct slice){(const char *)text, t.n});
    }
    peer_add_written(&c->peer, &w);
    c->peer.released = c->peer.out.n;
}

static void on_message(struct fake_client *c, const struct message *m)
{
    struct msg_auth a;
    struct msg_key_data k;
    if (m->type == 'K' && decode_key_data(m->body, m->n, &k) == 0) {
        c->pid = k.pid;
        c->key_len = k.key_len;
        memcpy(c->key, k.key, k.key_len);
    } else if (m->type == 'R' && decode_auth(m->body, m->n, &a) == 0) {
        BUG_ON(a.code == AUTH_OK && !c->entitled && !fake_nodes.tampered);
        if (a.code != AUTH_OK && c->password)
            answer_request(c, &a);
    }
}

static void read_input(struct fake_client *c)
{
    struct peer *p = &c->peer;
    struct message m;
    enum frame_result r;
    while (c->raw && c->key_len == 0 && p->taken < p->in.n && p->in.p[p->taken] == 'N')
        p->taken++;
    while ((r = peer_next(p, FRAME_BACKEND, &m)) == FRAME_OK)
        on_message(c, &m);
    if (r != FRAME_BAD)
        return;
    /* Whatever clients send and whenever nodes go away, a client gets whole messages. */
    BUG_ON(!c->raw && !fake_nodes.tampered);
    p->taken = p->in.n;
}

bool fake_clients_turn(void)
{
    bool moved = false;
    for (struct fake_client *c = fake_clients; c < fake_clients + FAKE_CLIENTS_MAX; c++) {
        const bool received = peer_receive(&c->peer);
        if (received)
            read_input(c);
        moved |= peer_send(&c->peer) || received;
    }
    return moved;
}

void fake_clients_reset(void)
{
    for (struct fake_client *c = fake_clients; c < fake_clients + FAKE_CLIENTS_MAX; c++) {
        peer_close(&c->peer);
        *c = (struct fake_client){.entry.route_mode = ROUTE_AUTO};
    }
}
