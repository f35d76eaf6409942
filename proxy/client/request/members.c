#include "members.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/fnv.h"
#include "replication/base/list.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/core/topology.h"
#include "replication/service/member_secrets.h"
#include "proxy/core/cancel_key.h"
#include "proxy/core/once.h"
#include "proxy/core/peer_addresses.h"
#include "proxy/net/oneshot.h"
#include "proxy/net/fdpass.h"
#include "proxy/wire/crypto.h"
#include "proxy/wire/startup.h"
#include "member_reply.h"

enum { SENDERS_MAX = 256, TIMEOUT_MS = 5000, ADDRESS_MAX = 256 };
enum { SIGNED_KEY_MAX = MEMBERS_QUESTION_MAX };
static_assert(SIGNED_KEY_MAX + MEMBERS_SEAL_BYTES <= STARTUP_KEY_MAX);

/* A seal is a stamp, and then the signature. */
enum { STAMP_BYTES = 8 + 8 };
static_assert(MEMBERS_SEAL_BYTES == STAMP_BYTES + CRYPTO_KEY);

/* A cancel request goes to every peer, so a peer that has vanished delays each request by this
 * time. */
enum { PEER_TIMEOUT_MS = 2000 };

struct members {
    struct loop *loop;
    struct table *(*rows)(void *arg);
    void *arg;
    struct list senders;
    int old_process;
    /* These hexadecimal digits never change. */
    char secret[CRYPTO_KEY + 1];
    /* That of our last signed request. */
    struct once_stamp stamp;
    /* The requests that were signed with our secret. Workers take them under the mutex. */
    uv_mutex_t mutex;
    struct once taken;
    /* Set by members_close. */
    void (*closed)(void *arg);
    void *closed_arg;
};

/* One cancel request, at all whom it may concern. */
struct request {
    int left;
    const struct members_cancel *cancel; /* while it is given to them */
    struct members_answers *answers;
    /* This is NULL unless the request is a question. */
    void (*on_reply)(void *arg, const char *member, const struct table *rows);
    void (*done)(void *arg);
    void *arg;
};

/* ... and at one of them. */
struct member {
    struct oneshot oneshot;
    struct list_node node;
    struct members *m;
    struct request *r;
    char host[ADDRESS_MAX];
    /* Only a question has these. */
    char name[TOPO_NAME_MAX];
    struct crypto_key reply_key;
};

int members_number(const char *name)
{
    return 1 + (int)(fnv32(slice_of(name)) % (MEMBERS_NUMBERS - 1));
}

struct members *members_new(struct loop *l, struct table *(*rows)(void *arg), void *arg)
{
    struct crypto_key random;
    struct members *m = crypto_random(&random, sizeof(random)) < 0 ? NULL : calloc(1, sizeof(*m));
    if (!m)
        return NULL;
    if (crypto_random(&m->stamp.sender, sizeof(m->stamp.sender)) < 0 ||
        uv_mutex_init(&m->mutex) != 0) {
        free(m);
        return NULL;
    }
    /* The memory of `taken` costs nothing until it is written to. */
    m->loop = l;
    m->rows = rows;
    m->arg = arg;
    m->old_process = -1;
    list_init(&m->senders);
    for (int i = 0; i < CRYPTO_KEY; i++)
        m->secret[i] = "0123456789abcdef"[random.b[i] % 16];
    return m;
}

/* -- one connection -------------------------------------------------------------------------------------------------- */

static void release(struct request *r)
{
    if (--r->left > 0)
        return;
    r->done(r->arg);
    free(r);
}

static void end_if_closed(struct members *m)
{
    if (m->closed && list_empty(&m->senders))
        m->closed(m->closed_arg);
}

static void on_closed(struct oneshot *c)
{
    struct member *k = CONTAINER_OF(c, struct member, oneshot);
    struct members *m = k->m;
    list_remove(&m->senders, &k->node);
    crypto_wipe(&k->reply_key, sizeof(k->reply_key));
    free(k);
    end_if_closed(m);
}

static void on_end(struct oneshot *c, const struct err *why)
{
    const struct member *k = CONTAINER_OF(c, struct member, oneshot);
    if (why)
        log_debug("cancel.member.failed", "cannot pass a cancel request on to %s: %s", k->host,
                  why->text);
    if (k->r->answers && c->answer_n == sizeof(c->answer)) {
        k->r->answers->count++;
        k->r->answers->last = be32(c->answer);
    }
    struct table *rows = member_reply_read(&k->reply_key, c->reply.p, c->reply.n);
    if (rows)
        k->r->on_reply(k->r->arg, k->name, rows);
    table_free(rows);
    release(k->r);
}

/* HOST:PORT; an IPv6 address may have brackets. */
static bool split(char *address, const char **host, const char **port)
{
    char *colon = strrchr(address, ':');
    if (!colon || colon == address)
        return false;
    *colon = 0;
    *port = colon + 1;
    *host = address;
    if (address[0] == '[' && colon[-1] == ']') {
        colon[-1] = 0;
        *host = address + 1;
    }
    return true;
}

static bool start_to_member(struct member *k)
{
    const char *host, *port;
    struct err e;
    return split(k->host, &host, &port) &&
           oneshot_start_by_name(&k->oneshot, k->m->loop, host, port, &e) == 0;
}

/* Connects to a peer without a name lookup, which could queue behind lookups at a silent name
 * server. A peer's address is always numeric. */
static bool start_to_peer(struct member *k)
{
    const char *host, *port;
    uint64_t number;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    struct err e;
    k->oneshot.timeout_ms = PEER_TIMEOUT_MS;
    if (!split(k->host, &host, &port) || !str_to_u64(port, &number))
        return false;
    if (uv_ip4_addr(host, (int)number, &v4) == 0)
        return oneshot_start(&k->oneshot, k->m->loop, (struct sockaddr *)&v4, sizeof(v4), &e) == 0;
    return uv_ip6_addr(host, (int)number, &v6) == 0 &&
           oneshot_start(&k->oneshot, k->m->loop, (struct sockaddr *)&v6, sizeof(v6), &e) == 0;
}

static bool start_to_old_process(struct member *k)
{
    struct err e;
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) < 0)
        return false;
    const int rc = fdpass_send(k->m->old_process, "cancel", 0, &fds[1], 1, &e);
    close(fds[1]);
    if (rc == 0)
        return oneshot_start_on(&k->oneshot, k->m->loop, fds[0], &e) == 0;
    close(fds[0]);
    return false;
}

/* Returns the connection (borrowed), or NULL if none has begun. */
static struct member *send_to(struct members *m, const char *address, struct request *r,
                              bool (*start)(struct member *k))
{
    const struct members_cancel *c = r->cancel;
    /* However many operators look, cancel requests keep their room. */
    const size_t most = r->on_reply ? SENDERS_MAX / 2 : SENDERS_MAX;
    struct member *k = m->senders.count < most ? calloc(1, sizeof(*k)) : NULL;
    if (!k)
        return NULL;
    *k = (struct member){.m = m, .r = r};
    k->oneshot.timeout_ms = r->on_reply ? MEMBERS_QUESTION_MS : TIMEOUT_MS;
    k->oneshot.reply_max = r->on_reply ? MEMBER_REPLY_MAX : 0;
    k->oneshot.on_end = on_end;
    k->oneshot.on_closed = on_closed;
    k->oneshot.message = writer_of(k->oneshot.bytes, sizeof(k->oneshot.bytes));
    startup_write_cancel(&k->oneshot.message, c->pid | KEY_PID_PASSED_ON, c->key, c->key_len);
    str_copy(k->host, sizeof(k->host), address);
    if (!start(k)) {
        free(k);
        return NULL;
    }
    r->left++;
    list_push_back(&m->senders, &k->node);
    return k;
}

/* -- who ------------------------------------------------------------------------------------------------------------- */

static bool is_here(const struct table *t, int row)
{
    return strcmp(table_text(t, row, "here"), "t") == 0;
}

int members_own(struct members *m)
{
    struct table *t = m->rows(m->arg);
    int own = 0;
    for (int i = 0; t && i < table_n_rows(t) && !own; i++)
        if (is_here(t, i))
            own = members_number(table_value(t, i, "member"));
    table_free(t);
    return own;
}

bool members_unheard(struct members *m)
{
    struct table *t = m->rows(m->arg);
    bool unheard = false;
    for (int i = 0; t && i < table_n_rows(t) && !unheard; i++)
        unheard = is_here(t, i) && strcmp(table_value(t, i, "state"), "silent") == 0;
    table_free(t);
    return unheard;
}

bool members_have_other(struct members *m)
{
    struct table *t = m->rows(m->arg);
    bool found = false;
    for (int i = 0; t && i < table_n_rows(t) && !found; i++)
        found = !is_here(t, i) && strcmp(table_value(t, i, "state"), "left") != 0;
    table_free(t);
    return found;
}

/* A member has a row for each cluster. */
static bool is_repeated(const struct table *t, int row, const char *address)
{
    for (int i = 0; i < row; i++) {
        const char *other = table_value(t, i, "address");
        if (other && strcmp(other, address) == 0)
            return true;
    }
    return false;
}

/* Returns NULL if the request is done already. */
static struct request *request_new(const struct members *m, const struct members_cancel *k,
                                   void (*done)(void *arg), void *arg)
{
    struct request *r = m->closed ? NULL : calloc(1, sizeof(*r));
    if (r)
        *r = (struct request){
            .left = 1, .cancel = k, .answers = k->answers, .done = done, .arg = arg};
    else
        done(arg);
    return r;
}

static void send_to_peers(struct members *m, const struct peer_addresses *peers, struct request *r)
{
    for (int i = 0; i < peers->n; i++) {
        char address[ADDRESS_MAX];
        snprintf(address, sizeof(address), "%s:%u", peers->of[i].host, peers->of[i].port);
        send_to(m, address, r, start_to_peer);
    }
}

void members_cancel(struct members *m, const struct members_cancel *k, void (*done)(void *arg),
                    void *arg)
{
    struct request *r = request_new(m, k, done, arg);
    if (!r)
        return;
    if (m->old_process >= 0)
        send_to(m, "the old process", r, start_to_old_process);
    if (k->peers && !k->passed_on)
        send_to_peers(m, k->peers, r);
    struct table *t = k->passed_on || k->peers ? NULL : m->rows(m->arg);
    for (int i = 0; t && i < table_n_rows(t); i++) {
        const char *address = table_value(t, i, "address");
        const bool may = !k->number || members_number(table_value(t, i, "member")) == k->number;
        if (address && may && !is_here(t, i) && !is_repeated(t, i, address))
            send_to(m, address, r, start_to_member);
    }
    table_free(t);
    release(r);
}

void members_announce(const struct members *m, struct manager *manager)
{
    member_secrets_announce(manager, m->secret);
}

static void put_be64(uint8_t *p, uint64_t value)
{
    put_be32(p, (uint32_t)(value >> 32));
    put_be32(p + 4, (uint32_t)value);
}

static uint64_t be64(const uint8_t *p)
{
    return (uint64_t)be32(p) << 32 | be32(p + 4);
}

static bool hmac_by_secret(const char *secret, const uint8_t *text, size_t n, uint8_t *out)
{
    struct crypto_key key;
    if (!secret || strlen(secret) != sizeof(key.b))
        return false;
    memcpy(key.b, secret, sizeof(key.b));
    return crypto_hmac(&key, text, n, out) == 0;
}

static bool sign_request(const char *secret, const struct members_cancel *k, const uint8_t *stamp,
                         uint8_t *signature)
{
    uint8_t text[4 + SIGNED_KEY_MAX + STAMP_BYTES];
    BUG_ON(k->key_len > SIGNED_KEY_MAX);
    put_be32(text, k->pid);
    memcpy(text + 4, k->key, k->key_len);
    memcpy(text + 4 + k->key_len, stamp, STAMP_BYTES);
    return hmac_by_secret(secret, text, 4 + k->key_len + STAMP_BYTES, signature);
}

/* No signed request has this process id, so no signature, which is sent in clear, equals a key. */
static bool make_reply_key(const char *secret, const uint8_t *seal, struct crypto_key *key)
{
    uint8_t text[4 + MEMBERS_SEAL_BYTES];
    put_be32(text, KEY_PID_PASSED_ON);
    memcpy(text + 4, seal, MEMBERS_SEAL_BYTES);
    return hmac_by_secret(secret, text, sizeof(text), key->b);
}

bool members_reply_key(const struct members *m, const uint8_t *seal, struct crypto_key *key)
{
    return make_reply_key(m->secret, seal, key);
}

/* Seals r's request for each other process that has its number, if it has one, and `name`, if that
 * is not NULL. After a restart two processes have a member's name, and only one opens its request. */
static void send_sealed(struct members *m, const struct manager *manager, struct request *r,
                        const char *name)
{
    uint8_t key[SIGNED_KEY_MAX + MEMBERS_SEAL_BYTES];
    const struct members_cancel *k = r->cancel;
    struct members_cancel sealed = *k;
    BUG_ON(k->key_len > SIGNED_KEY_MAX);
    memcpy(key, k->key, k->key_len);
    uint8_t *seal = key + k->key_len;
    m->stamp.serial++;
    put_be64(seal, m->stamp.sender);
    put_be64(seal + 8, m->stamp.serial);
    sealed.key = key;
    sealed.key_len += MEMBERS_SEAL_BYTES;
    r->cancel = &sealed;
    struct table *t = member_secrets_list(manager);
    for (int i = 0; t && i < table_n_rows(t); i++) {
        const char *member = table_text(t, i, "member"), *secret = table_text(t, i, "secret");
        struct crypto_key reply_key;
        if ((k->number && members_number(member) != k->number) ||
            (name && strcmp(member, name) != 0) ||
            !sign_request(secret, k, seal, seal + STAMP_BYTES) ||
            !make_reply_key(secret, seal, &reply_key))
            continue;
        struct member *to = send_to(m, table_text(t, i, "address"), r, start_to_member);
        if (to) {
            to->reply_key = reply_key;
            str_copy(to->name, sizeof(to->name), member);
        }
    }
    table_free(t);
    r->cancel = NULL;
    release(r);
}

void members_signal(struct members *m, const struct manager *manager,
                    const struct members_cancel *k, void (*done)(void *arg), void *arg)
{
    if (!k->number) {
        done(arg);
        return;
    }
    struct request *r = request_new(m, k, done, arg);
    if (r)
        send_sealed(m, manager, r, NULL);
}

void members_ask(struct members *m, const struct manager *manager, const struct members_question *q)
{
    const struct members_cancel k = {.pid = MEMBERS_QUESTION_PID,
                                     .key = (const uint8_t *)q->text,
                                     .key_len = (uint32_t)strlen(q->text)};
    struct request *r = request_new(m, &k, q->done, q->arg);
    if (!r)
        return;
    r->on_reply = q->on_reply;
    send_sealed(m, manager, r, q->member);
}

bool members_accept(struct members *m, const struct members_cancel *k, const uint8_t *seal)
{
    uint8_t right[CRYPTO_KEY];
    if (!sign_request(m->secret, k, seal, right) ||
        !crypto_equal(right, seal + STAMP_BYTES, sizeof(right)))
        return false;
    uv_mutex_lock(&m->mutex);
    const bool is_new = once_take(&m->taken, (struct once_stamp){be64(seal), be64(seal + 8)});
    uv_mutex_unlock(&m->mutex);
    return is_new;
}

void members_set_old_process(struct members *m, int fd)
{
    if (m->old_process >= 0)
        close(m->old_process);
    m->old_process = fd;
}

void members_free(struct members *m)
{
    if (m)
        uv_mutex_destroy(&m->mutex);
    free(m);
}

void members_close(struct members *m, void (*done)(void *arg), void *arg)
{
    m->closed = done;
    m->closed_arg = arg;
    LIST_FOR_EACH (n, &m->senders)
        oneshot_end(&LIST_ENTRY(n, struct member, node)->oneshot);
    end_if_closed(m);
}
