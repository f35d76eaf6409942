#include "etcd_admin.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/conf/repl_conf_coordination.h"
#include "etcd_http.h"

enum { REQUEST_MS = 10000, RETRY_MS = 300, CHANGE_S = 60, LIST_ROUNDS = 3 };

struct admin_answer {
    bool ended;
    /* Owned; NULL after an error. */
    json_t *root;
    struct err *e;
};

static void on_admin_answer(void *arg, const struct etcd_http_end *end)
{
    struct admin_answer *a = arg;
    json_t *root = end->whole ? json_loadb(end->text, end->n, 0, NULL) : NULL;
    const char *why = end->whole ? json_string_value(json_object_get(root, "message")) : end->why;
    a->ended = true;
    if (root && end->status == 200) {
        a->root = root;
        return;
    }
    (void)err_set(a->e, ERR_IO, "%s", why ? why : "the answer is not one of etcd");
    json_decref(root);
}

static void on_admin_closed(void *arg)
{
    (void)arg;
}

/* Takes the body. Returns the answer (owned), or NULL with e set. */
static json_t *post_and_wait(const struct coordination_conf *conf, const char *endpoint,
                             const char *verb, json_t *body, struct err *e)
{
    char url[COORDINATION_URL_MAX + 32];
    const struct etcd_http_files files = {conf->ca_file, conf->cert_file, conf->key_file};
    struct admin_answer a = {.e = e};
    uv_loop_t loop;
    BUG_ON(!body || uv_loop_init(&loop) != 0);
    err_clear(e);
    (void)snprintf(url, sizeof url, "%.*s/v3/cluster/member/%s", COORDINATION_URL_MAX, endpoint,
                   verb);
    struct etcd_http *http = etcd_http_new(&loop, &files, e);
    if (http) {
        const struct etcd_post post = {.url = url,
                                       .body = json_dumps(body, JSON_COMPACT),
                                       .token = "",
                                       .timeout_ms = REQUEST_MS,
                                       .on_end = on_admin_answer,
                                       .arg = &a};
        BUG_ON(!post.body);
        (void)etcd_http_post(http, &post);
        while (!a.ended)
            (void)uv_run(&loop, UV_RUN_ONCE);
        etcd_http_close(http, on_admin_closed, NULL);
    }
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    BUG_ON(uv_loop_close(&loop) != 0);
    json_decref(body);
    return a.root;
}

static int list_at(const struct coordination_conf *conf, const char *endpoint,
                   struct etcd_members *out, struct err *e)
{
    json_t *root = post_and_wait(conf, endpoint, "list", json_object(), e);
    const json_t *members = json_object_get(root, "members");
    const size_t n = json_array_size(members);
    bool valid = n > 0 && n <= ETCD_MEMBERS_MAX;
    *out = (struct etcd_members){0};
    if (!root)
        return ERR_IO;
    for (size_t i = 0; valid && i < n; i++) {
        struct etcd_member *m = &out->at[out->n++];
        const char *id = NULL, *url = NULL;
        int learner = 0;
        valid = json_unpack(json_array_get(members, i), "{s:s, s:[s], s?b}", "ID", &id, "peerURLs",
                            &url, "isLearner", &learner) == 0 &&
                str_to_u64(id, &m->id) && str_copy(m->url, sizeof m->url, url);
        m->learner = learner;
        out->voters += !learner;
    }
    json_decref(root);
    return valid ? 0
                 : err_set(e, ERR_INVALID, "its answer is no list of 1 to %d members",
                           ETCD_MEMBERS_MAX);
}

int etcd_admin_list(const struct coordination_conf *conf, struct etcd_members *out, struct err *e)
{
    char urls[COORDINATION_URLS_MAX][COORDINATION_URL_MAX];
    const int n = coordination_urls(conf, urls, e);
    int rc = ERR_IO;
    BUG_ON(n < 1);
    for (int i = 0; i < n * LIST_ROUNDS && rc != 0; i++)
        rc = list_at(conf, urls[i % n], out, e);
    return rc;
}

static const struct etcd_member *find_peer(const struct etcd_members *list, const char *peer_url)
{
    for (int i = 0; i < list->n; i++)
        if (strcmp(list->at[i].url, peer_url) == 0)
            return &list->at[i];
    return NULL;
}

static json_t *change_request(const char *peer_url, const struct etcd_member *m)
{
    char id[24];
    if (!m)
        return json_pack("{s:[s], s:b}", "peerURLs", peer_url, "isLearner", 1);
    (void)snprintf(id, sizeof id, "%" PRIu64, m->id);
    return json_pack("{s:s}", "ID", id);
}

/* Only the list tells of success, so a lost answer does no harm. */
int etcd_admin_change(const struct coordination_conf *conf, const char *peer_url,
                      enum etcd_admin_goal goal, struct etcd_members *out, struct err *e)
{
    static const char *const verbs[] = {"remove", "add", "promote"};
    char urls[COORDINATION_URLS_MAX][COORDINATION_URL_MAX];
    const int n = coordination_urls(conf, urls, e);
    const uint64_t deadline_ns = uv_hrtime() + (uint64_t)CHANGE_S * 1000000000;
    struct err refusal = {0};
    BUG_ON(n < 1 || goal >= ARRAY_LEN(verbs));
    for (int at = 0; uv_hrtime() < deadline_ns; uv_sleep(RETRY_MS)) {
        json_t *answer = NULL;
        if (list_at(conf, urls[at], out, e) == 0) {
            const struct etcd_member *m = find_peer(out, peer_url);
            if (goal == (!m           ? ETCD_ADMIN_ABSENT
                         : m->learner ? ETCD_ADMIN_LEARNER
                                      : ETCD_ADMIN_VOTER))
                return 0;
            if ((goal == ETCD_ADMIN_LEARNER) == !m)
                answer = post_and_wait(conf, urls[at], verbs[goal], change_request(peer_url, m),
                                       &refusal);
        }
        at = (at + !answer) % n;
        json_decref(answer);
    }
    if (refusal.code)
        *e = refusal;
    return e->code ? e->code : err_set(e, ERR_TIMEOUT, "its list of members does not change");
}
