#include "fake_node.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/md5auth.h"
#include "proxy/wire/scram.h"
#include "proxy/wire/startup.h"
#include "fake_sql.h"
#include "wrap.h"

enum { OUT_MAX = 2 * SCRAM_MSG_MAX };

enum login_step { STEP_STARTUP = 0, STEP_PASSWORD, STEP_MD5, STEP_SASL, STEP_PROOF, STEP_DONE };

struct connection {
    struct fake_backend backend;
    enum login_step step;
    /* A replication connection gets the client's bytes unchecked. */
    bool relayed;
    char user[FAKE_NAME_MAX];
    struct scram_server scram;
};

struct fake_nodes fake_nodes;

static struct connection connections[FAKE_CONNECTIONS_MAX];
static int latest;

static struct {
    /* The answer to be changed, counted from 1; 0: none. */
    unsigned countdown;
    bool replaces;
    uint8_t type;
    struct inbuf body;
} plan;

static const uint8_t SALT[MD5AUTH_SALT] = {1, 2, 3, 4};

const struct scram_verifier *fake_node_verifier(void)
{
    static struct scram_verifier v;
    if (v.iterations == 0)
        BUG_ON(scram_verifier_make(slice_of(FAKE_PASSWORD), slice_of("salt"), 1, &v) != 0);
    return &v;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
WRAP(connect);
int __wrap_connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t n)
{
    (void)address;
    (void)n;
    for (int i = 0; i < FAKE_CONNECTIONS_MAX && !fake_nodes.refusing; i++) {
        struct connection *c = &connections[i];
        if (c->backend.peer.open)
            continue;
        *c = (struct connection){.backend.tx = 'I'};
        const int theirs = peer_open(&c->backend.peer, (char)('a' + i));
        BUG_ON(dup3(theirs, fd, O_CLOEXEC) != fd);
        close(theirs);
        return 0;
    }
    errno = ECONNREFUSED;
    return -1;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void welcome(struct connection *c, struct writer *w)
{
    encode_auth(w, AUTH_OK, (struct slice){0});
    encode_parameter_status(w, "server_version", "15.0");
    encode_parameter_status(w, "client_encoding", "UTF8");
    encode_parameter_status(w, "standard_conforming_strings", "on");
    encode_parameter_status(w, "session_authorization", c->user);
    encode_parameter_status(w, "TimeZone", "UTC");
    encode_key_data(w, 100 + (uint32_t)(c - connections), SALT, sizeof(SALT));
    encode_ready(w, 'I');
    c->step = STEP_DONE;
}

static void on_startup(struct connection *c, struct writer *w)
{
    struct peer *p = &c->backend.peer;
    struct startup s;
    const enum startup_kind kind = startup_parse(p->in.p, p->in.n, &s);
    if (kind == STARTUP_MORE)
        return;
    BUG_ON(kind != STARTUP_V3 && kind != STARTUP_CANCEL);
    p->taken = s.total;
    if (kind == STARTUP_CANCEL) {
        c->backend.mode = FAKE_ENDING;
        return;
    }
    (void)str_copy(c->user, sizeof(c->user), startup_get(&s, "user"));
    c->relayed = startup_get(&s, "replication") != NULL;
    if (fake_nodes.auth == AUTH_SASL) {
        encode_auth_sasl(w, (const char *[]){SCRAM_MECHANISM}, 1);
        c->step = STEP_SASL;
    } else if (fake_nodes.auth == AUTH_MD5) {
        encode_auth(w, AUTH_MD5, (struct slice){(const char *)SALT, sizeof(SALT)});
        c->step = STEP_MD5;
    } else if (fake_nodes.auth == AUTH_CLEARTEXT) {
        encode_auth(w, AUTH_CLEARTEXT, (struct slice){0});
        c->step = STEP_PASSWORD;
    } else {
        welcome(c, w);
    }
}

static bool is_password(const struct connection *c, const struct message *m)
{
    char hash[MD5AUTH_ROOM];
    struct slice text;
    if (decode_string(m->body, m->n, &text) < 0)
        return false;
    if (c->step == STEP_PASSWORD)
        return text.n == strlen(FAKE_PASSWORD) && crypto_equal(text.p, FAKE_PASSWORD, text.n);
    return md5auth_hash(c->user, FAKE_PASSWORD, hash) == 0 &&
           md5auth_verify(hash, SALT, text.p) == 0;
}

/* Returns false if the login has failed. */
static bool authenticate(struct connection *c, const struct message *m, struct writer *w)
{
    uint8_t text[SCRAM_MSG_MAX];
    struct writer t = writer_of(text, sizeof(text));
    struct msg_sasl_initial initial;
    struct err e;
    if (c->step == STEP_SASL) {
        scram_server_init(&c->scram, fake_node_verifier(), false);
        if (decode_sasl_initial(m->body, m->n, &initial) < 0 ||
            scram_server_first(&c->scram, initial.data, "node", &t, &e) < 0)
            return false;
        encode_auth(w, AUTH_SASL_CONTINUE, (struct slice){(const char *)text, t.n});
        c->step = STEP_PROOF;
        return true;
    }
    if (c->step == STEP_PROOF) {
        if (scram_server_final(&c->scram, (struct slice){(const char *)m->body, m->n}, &t, &e) < 0)
            return false;
        encode_auth(w, AUTH_SASL_FINAL, (struct slice){(const char *)text, t.n});
    } else if (!is_password(c, m)) {
        return false;
    }
    welcome(c, w);
    return true;
}

static void answer_input(struct connection *c)
{
    uint8_t out[OUT_MAX];
    struct fake_backend *b = &c->backend;
    struct writer w = writer_of(out, sizeof(out));
    struct message m;
    if (c->step == STEP_STARTUP && b->mode != FAKE_ENDING)
        on_startup(c, &w);
    peer_add_written(&b->peer, &w);
    while (c->step != STEP_STARTUP && b->mode != FAKE_ENDING) {
        const enum frame_result r = peer_next(&b->peer, FRAME_FRONTEND, &m);
        if (r == FRAME_MORE)
            return;
        /* A pooled connection is shared, so no client may break its framing. */
        BUG_ON(r == FRAME_BAD && !c->relayed && !fake_nodes.tampered);
        w = writer_of(out, sizeof(out));
        if (r == FRAME_BAD)
            fake_sql_fatal(b, "08P01");
        else if (c->step == STEP_DONE)
            fake_sql_answer(b, &m);
        else if (m.type != 'p' || !authenticate(c, &m, &w))
            fake_sql_fatal(b, "28P01");
        peer_add_written(&b->peer, &w);
    }
}

void fake_nodes_plan(unsigned after, bool replaces, const struct message *m)
{
    plan.countdown = after + 1;
    plan.replaces = replaces;
    plan.type = m->type;
    BUG_ON(!inbuf_keep(&plan.body, m->body, m->n));
}

/* The output from `at` on is whole messages. */
static void follow_plan(struct peer *p, size_t at)
{
    for (size_t total; plan.countdown > 0 && at < p->out.n; at += total) {
        total = 1 + (size_t)be32(p->out.p + at + 1);
        if (--plan.countdown > 0)
            continue;
        fake_nodes.tampered = true;
        peer_replace(p, at, plan.replaces ? total : 0,
                     &(struct message){plan.type, plan.body.p, plan.body.n});
    }
}

struct peer *fake_node_peer(char name)
{
    const int i = name == 's' ? latest : name - 'a';
    const bool open = i >= 0 && i < FAKE_CONNECTIONS_MAX && connections[i].backend.peer.open;
    return open ? &connections[i].backend.peer : NULL;
}

bool fake_nodes_turn(void)
{
    bool moved = false;
    for (int i = 0; i < FAKE_CONNECTIONS_MAX; i++) {
        struct connection *c = &connections[i];
        struct peer *p = &c->backend.peer;
        const bool received = peer_receive(p);
        if (received && p->open) {
            const size_t answered = p->out.n;
            latest = i;
            answer_input(c);
            follow_plan(p, answered);
        }
        if (!fake_nodes.holding)
            p->released = p->out.n;
        const bool sent = peer_send(p);
        const bool ends = p->open && c->backend.mode == FAKE_ENDING && p->out.n == 0;
        if (ends)
            peer_close(p);
        moved |= received || sent || ends;
    }
    return moved;
}

void fake_nodes_reset(void)
{
    for (int i = 0; i < FAKE_CONNECTIONS_MAX; i++)
        peer_close(&connections[i].backend.peer);
    fake_nodes = (struct fake_nodes){0};
    fake_sql_plan(&(struct fake_fault){0});
    latest = 0;
    plan.countdown = 0;
    inbuf_free(&plan.body);
}
