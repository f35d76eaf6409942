#include "failure_delay.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "login.h"

/* Waiting logins are at most this fraction of max_client_conn. */
enum { HELD_SHARE = 4, ORIGIN_MAX = 64 };

/* Lists of a worker, and the logins of one list that are tried in vain before the rest is left to the janitor. */
enum { WAIT_LISTS = 64, MISSES_MAX = 32 };

/* The waiting logins of a worker by a hash of their address, the oldest first. Only that worker changes the lists. */
struct waiters {
    struct worker *w;
    struct list lists[WAIT_LISTS];
    /* Bit i: list i is to be resumed. msg is on its way while any bit is set. */
    uint64_t due;
    struct loop_msg msg;
};

struct failure_delay {
    struct crypto_key seed;
    /* Guards all that follows. */
    uv_mutex_t lock;
    struct failure_counts counts;
    uint64_t left_out;
    struct throttle table;
    struct waiters waiters[PROXY_WORKERS_MAX];
};

struct failure_delay *failure_delay_new(void)
{
    struct failure_delay *d = calloc(1, sizeof(*d));
    if (d && crypto_random(&d->seed, sizeof(d->seed)) == 0 && uv_mutex_init(&d->lock) == 0)
        return d;
    free(d);
    return NULL;
}

void failure_delay_free(struct failure_delay *d)
{
    if (!d)
        return;
    uv_mutex_destroy(&d->lock);
    free(d);
}

static struct failure_delay *lock_table(const struct client *c)
{
    struct failure_delay *d = c->w->proxy->failure_delay;
    uv_mutex_lock(&d->lock);
    return d;
}

/* Writes what counts as one address into the zeroed `out`: an IPv4 address, an IPv6 /64, or a user of the Unix socket. */
static void write_origin(const struct client *c, char out[ORIGIN_MAX])
{
    const char *port = strrchr(c->id.peer, ':');
    char text[ORIGIN_MAX];
    struct in6_addr ip;
    struct ucred peer;
    socklen_t size = sizeof(peer);
    if (!port) {
        if (getsockopt(c->st.fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0)
            snprintf(out, ORIGIN_MAX, "uid %u", (unsigned)peer.uid);
        return;
    }
    const int brackets = c->id.peer[0] == '[';
    snprintf(text, sizeof(text), "%.*s", (int)(port - c->id.peer) - 2 * brackets,
             c->id.peer + brackets);
    if (!brackets || inet_pton(AF_INET6, text, &ip) != 1) {
        (void)str_copy(out, ORIGIN_MAX, text);
    } else if (IN6_IS_ADDR_V4MAPPED(&ip)) {
        inet_ntop(AF_INET, &ip.s6_addr[12], out, ORIGIN_MAX);
    } else {
        memset(&ip.s6_addr[8], 0, 8);
        inet_ntop(AF_INET6, &ip, out, ORIGIN_MAX);
    }
}

/* If hashing fails, the keys are 0: such clients share one bucket, and are never known. */
static struct throttle_keys make_keys(const struct client *c)
{
    struct {
        struct crypto_key seed;
        char origin[ORIGIN_MAX];
        int cluster;
        char user[CONF_NAME_MAX];
    } in = {.seed = c->w->proxy->failure_delay->seed, .cluster = c->login ? c->login->cluster : 0};
    uint8_t address[CRYPTO_KEY], user[CRYPTO_KEY];
    struct throttle_keys keys = {0};
    write_origin(c, in.origin);
    (void)str_copy(in.user, sizeof(in.user), c->id.user);
    if (crypto_sha256(&in, sizeof(in.seed) + sizeof(in.origin), address) == 0 &&
        crypto_sha256(&in, sizeof(in), user) == 0) {
        memcpy(&keys.address, address, sizeof(keys.address));
        memcpy(&keys.user, user, sizeof(keys.user));
    }
    return keys;
}

static struct throttle_keys keys_of(struct client *c)
{
    if (!c->login)
        return make_keys(c);
    struct login_delay *l = &c->login->delay;
    if (!l->keys.user)
        l->keys = make_keys(c);
    return l->keys;
}

static void resume_list(struct list *list)
{
    uint64_t missed_user = 0;
    enum delay_state missed_state = DELAY_NONE;
    int misses = 0;
    /* A resumed login unlinks only itself: a closed client stays linked until it is freed. */
    LIST_FOR_EACH (at, list) {
        const struct login_delay *l = LIST_ENTRY(at, struct login_delay, node);
        struct client *c = l->client;
        if (c->state != CLIENT_AUTH || (l->keys.user == missed_user && l->state == missed_state))
            continue;
        const enum delay_state was = l->state;
        client_startup_resume(c);
        if (!c->login || l->state != was)
            continue;
        missed_user = l->keys.user;
        missed_state = was;
        if (++misses == MISSES_MAX)
            return;
    }
}

static void on_resume(struct loop_msg *m, struct loop *on)
{
    struct waiters *own = CONTAINER_OF(m, struct waiters, msg);
    const struct worker *w = on->data;
    uv_mutex_lock(&w->proxy->failure_delay->lock);
    const uint64_t due = own->due;
    own->due = 0;
    uv_mutex_unlock(&w->proxy->failure_delay->lock);
    for (int i = 0; i < WAIT_LISTS && !w->life.stopping; i++)
        if (due >> i & 1)
            resume_list(&own->lists[i]);
}

/* Under the lock. Makes each worker try its waiting logins from the client's address. */
static void wake_waiters(struct failure_delay *d, const struct client *c)
{
    const unsigned list = c->login->delay.keys.address % WAIT_LISTS;
    /* The other loops may have ended when this worker stops. */
    for (int i = 0; i < c->w->proxy->n_workers && !c->w->life.stopping; i++) {
        struct waiters *other = &d->waiters[i];
        if (other->lists[list].count == 0)
            continue;
        if (!other->due)
            loop_post(&other->w->loop, &other->msg);
        other->due |= UINT64_C(1) << list;
    }
}

static bool waits_for_token(const struct login_delay *l)
{
    return l->state == DELAY_QUEUED || l->state == DELAY_HELD;
}

/* Under the lock. Keeps the lists of waiting logins, and gives back the place of a held one. */
static void set_state(struct failure_delay *d, struct client *c, enum delay_state state)
{
    struct login_delay *l = &c->login->delay;
    struct waiters *own = &d->waiters[c->w->id];
    struct list *list = &own->lists[l->keys.address % WAIT_LISTS];
    const bool waited = waits_for_token(l),
               releases = l->state == DELAY_HELD && state != DELAY_HELD;
    if (!own->w) {
        own->w = c->w;
        own->msg.run = on_resume;
        for (int i = 0; i < WAIT_LISTS; i++)
            list_init(&own->lists[i]);
    }
    BUG_ON(waited != list_linked(&l->node));
    l->state = state;
    l->client = c;
    if (waited && !waits_for_token(l))
        list_remove(list, &l->node);
    else if (!waited && waits_for_token(l))
        list_push_back(list, &l->node);
    if (releases) {
        throttle_release(&d->table, l->keys);
        wake_waiters(d, c);
    }
}

/* Under the lock. Returns the next state; DELAY_NONE: the login can wait no longer, or has no place to wait. */
static enum delay_state next_state(struct failure_delay *d, struct client *c, usec_t now)
{
    struct login_delay *l = &c->login->delay;
    const struct config *conf = c->w->conf;
    const struct throttle_request r = {.keys = l->keys,
                                       .delay = conf->auth.auth_failure_delay,
                                       .waited = l->state == DELAY_HELD ? now - l->held_at : 0,
                                       .now = now};
    l->token = (struct throttle_token){0};
    const enum throttle_verdict verdict =
        r.delay ? throttle_take(&d->table, &r, &l->token) : THROTTLE_GO;
    if (verdict == THROTTLE_GO)
        return DELAY_CHECKING;
    if (l->state == DELAY_HELD)
        return r.waited < r.delay || verdict == THROTTLE_BUSY ? DELAY_HELD : DELAY_NONE;
    if (verdict == THROTTLE_BUSY)
        return DELAY_QUEUED;
    const uint32_t places = (uint32_t)(conf->tanist.max_client_conn + HELD_SHARE - 1) / HELD_SHARE;
    if (throttle_hold(&d->table, l->keys, places))
        return DELAY_HELD;
    /* Clients with an outdated password may have all places. */
    return throttle_knows(&d->table, l->keys, now) ? DELAY_QUEUED : DELAY_NONE;
}

bool failure_delay_admits(struct client *c)
{
    struct login_delay *l = &c->login->delay;
    /* A second password of one login needs a token of its own. */
    if (l->state == DELAY_CHECKING)
        failure_delay_end(c);
    const enum delay_state was = l->state;
    const struct throttle_keys keys = keys_of(c);
    const usec_t now = worker_now();
    struct failure_delay *d = lock_table(c);
    set_state(d, c, next_state(d, c, now));
    const bool delayed = was != DELAY_HELD && l->state == DELAY_HELD;
    const bool logs =
        (delayed || l->token.spare) && throttle_logs_delay(&d->table, keys.address, now);
    d->counts.delayed += delayed;
    uv_mutex_unlock(&d->lock);
    if (delayed)
        l->held_at = now;
    if (logs)
        LOG_AT(LOG_WARNING, "client.auth.delayed",
               LOG_KV({"peer", c->id.peer}, {"user", c->id.user}, {"database", c->id.database}),
               "logins from this address are delayed after repeated failures (auth_failure_delay)");
    if (l->state == DELAY_NONE)
        client_auth_refuse(c, ERRRESP_TOO_MANY_CONNECTIONS,
                           "too many failed logins from this address, try again later",
                           "the password was not checked (auth_failure_delay)");
    return l->state == DELAY_CHECKING;
}

bool failure_delay_holds(const struct client *c)
{
    return c->login && (waits_for_token(&c->login->delay) || c->login->refusal.at);
}

bool failure_delay_holds_refusal(const struct client *c)
{
    const struct login_delay *l = c->login ? &c->login->delay : NULL;
    return l && l->state == DELAY_CHECKING && (l->token.spare || l->held_at);
}

enum outcome { OUTCOME_RIGHT, OUTCOME_WRONG, OUTCOME_UNKNOWN, OUTCOME_LEFT };

static void settle_token(struct client *c, enum outcome outcome)
{
    struct login_delay *l = &c->login->delay;
    if (l->state == DELAY_NONE)
        return;
    const usec_t now = worker_now();
    struct failure_delay *d = lock_table(c);
    if (l->state == DELAY_CHECKING) {
        /* A client that left keeps its token: it may have learned from the missing answer that its password is wrong. */
        if (outcome == OUTCOME_WRONG)
            throttle_fail(&d->table, l->keys, l->token, now);
        else if (outcome != OUTCOME_LEFT)
            throttle_refund(&d->table, l->keys, l->token);
        if (outcome == OUTCOME_RIGHT && l->keys.user)
            throttle_remember(&d->table, l->keys, now);
        wake_waiters(d, c);
    }
    set_state(d, c, DELAY_NONE);
    uv_mutex_unlock(&d->lock);
}

void failure_delay_on_success(struct client *c)
{
    settle_token(c, OUTCOME_RIGHT);
}

void failure_delay_refund(struct client *c)
{
    settle_token(c, OUTCOME_UNKNOWN);
}

void failure_delay_end(struct client *c)
{
    const bool node_judges = c->login->expect == EXPECT_NOTHING;
    settle_token(c, node_judges ? OUTCOME_LEFT : OUTCOME_WRONG);
}

bool failure_delay_knows(struct client *c)
{
    const struct throttle_keys keys = keys_of(c);
    const usec_t now = worker_now();
    struct failure_delay *d = lock_table(c);
    const bool known = throttle_knows(&d->table, keys, now);
    uv_mutex_unlock(&d->lock);
    return known;
}

bool failure_delay_on_refusal(struct client *c, uint64_t *left_out)
{
    const struct throttle_keys keys = keys_of(c);
    const usec_t now = worker_now();
    const bool delayed = failure_delay_holds_refusal(c) && !c->login->delay.held_at;
    if (c->login)
        settle_token(c, OUTCOME_WRONG);
    struct failure_delay *d = lock_table(c);
    const bool logs =
        !c->w->conf->auth.auth_failure_delay || throttle_logs_refusal(&d->table, keys.address, now);
    d->counts.failed++;
    d->counts.delayed += delayed;
    *left_out = d->left_out;
    d->left_out = logs ? 0 : d->left_out + 1;
    uv_mutex_unlock(&d->lock);
    return logs;
}

struct failure_counts failure_delay_counts(struct failure_delay *d)
{
    uv_mutex_lock(&d->lock);
    const struct failure_counts counts = d->counts;
    uv_mutex_unlock(&d->lock);
    return counts;
}
