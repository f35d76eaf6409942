#include "etcd_check.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/cluster/cluster_agree.h"
#include "replication/conf/repl_conf_coordination.h"
#include "replication/conf/repl_conf_sites.h"
#include "replication/core/coordination/member_status.h"
#include "replication/etcd/etcd.h"

enum { RETRY_MS = 100 };

/* What one transaction brought. */
struct check_result {
    bool answered, failed;
    /* The keys are a copy from the active etcd, and may be old (location.h). */
    bool is_copy;
    char why[KV_WHY_MAX];
    /* The identity of the etcd cluster. */
    uint64_t cluster_id;
    /* The recorded settings; empty: none. */
    char settings[COORD_SETTINGS_MAX];
};

struct check {
    const struct repl_conf *conf;
    FILE *out;
    int timeout_s;
    uv_loop_t loop;
    struct check_result result;
    /* The identity of the first endpoint that answered; 0: none has. */
    uint64_t first_cluster_id;
    /* Those of the lists of URLs that were checked before. */
    int n_ids;
    uint64_t ids[KV_ETCDS_MAX];
};

static void on_check_answer(void *arg, const struct kv_answer *a)
{
    struct check_result *r = arg;
    r->answered = true;
    r->failed = a->outcome == KV_UNKNOWN;
    r->cluster_id = a->etcd_id;
    (void)str_copy(r->why, sizeof(r->why), r->failed ? a->why : "");
    const struct kv_row *settings = kv_find(a, "settings");
    (void)str_copy(r->settings, sizeof(r->settings), settings ? settings->value : "");
    const struct kv_row *location = kv_find(a, "location"), *leader = kv_find(a, "decider");
    r->is_copy = location && leader && location->revision == leader->revision;
    (void)coord_settings_cut_guard(r->settings);
}

/* Sends a write whose condition never holds, since no key has revision 1. etcd checks the permission and its quota all the same.
 * A name lookup or a TLS handshake may outlast one request, so a failure is retried until the deadline. */
static void try_write(struct check *k, struct etcd *s, const char *place, uint64_t deadline_ns)
{
    static const struct kv_txn never = {.n_compares = 1,
                                        .n_changes = 1,
                                        .compares = {{.key = "check", .revision = 1}},
                                        .changes = {{.key = "check", .value = "never"}}};
    for (;;) {
        k->result.answered = false;
        uv_update_time(&k->loop);
        etcd_txn(s, place, &never, on_check_answer, &k->result);
        while (!k->result.answered)
            (void)uv_run(&k->loop, UV_RUN_ONCE);
        if (!k->result.failed || uv_hrtime() >= deadline_ns)
            return;
        uv_sleep(RETRY_MS);
    }
}

/* Frees `own`. Returns true if it is not NULL, and differs in nothing from etcd's settings. */
static bool is_recorded(const struct check *k, char *own, char why[COORD_DIFFERENCE_MAX])
{
    struct strbuf b;
    const struct coord_settings_pair texts = {.own = own, .recorded = k->result.settings};
    strbuf_init(&b, why, COORD_DIFFERENCE_MAX);
    const bool equal = own && coord_settings_compare(texts, &b) == COORD_EQUAL;
    free(own);
    return equal;
}

static void warn_of_difference(const struct check *k, const char *cluster)
{
    char why[COORD_DIFFERENCE_MAX];
    if (!k->result.settings[0])
        return;
    if (is_recorded(k, cluster_asynchronous_settings(k->conf, cluster), why))
        fprintf(k->out,
                "cluster %s: changes to quorum mode when all members run this version with the "
                "same settings\n",
                cluster);
    else if (!is_recorded(k, cluster_shared_settings(k->conf, cluster), why))
        fprintf(k->out,
                "warning: cluster %s: this tanist cannot be the leader until every member has the "
                "same settings: %s\n",
                cluster, why);
}

static void warn_of_quota(struct check *k, struct etcd *s, const char *url)
{
    char text[256];
    struct strbuf b;
    etcd_measure(s);
    while (etcd_usage(s).asked)
        (void)uv_run(&k->loop, UV_RUN_ONCE);
    strbuf_init(&b, text, sizeof(text));
    if (coord_quota_low(etcd_usage(s).size, etcd_usage(s).quota, &b))
        fprintf(k->out, "warning: etcd %s: %s\n", url, text);
}

/* Returns false if the endpoint is of no use. */
static bool ask_endpoint(struct check *k, struct etcd *s, const char *url)
{
    const uint64_t deadline_ns = uv_hrtime() + (uint64_t)k->timeout_s * 1000000000;
    try_write(k, s, ".system/0", deadline_ns);
    for (int i = 0; i < k->conf->n_clusters && !k->result.failed; i++) {
        try_write(k, s, k->conf->clusters[i].name, deadline_ns);
        if (!k->first_cluster_id && !k->result.is_copy)
            warn_of_difference(k, k->conf->clusters[i].name);
    }
    if (k->result.failed) {
        fprintf(k->out, "error: etcd %s\n", k->result.why);
        return false;
    }
    if (k->first_cluster_id && k->first_cluster_id != k->result.cluster_id) {
        fprintf(k->out, "error: etcd %s: belongs to another etcd cluster than the URLs before it\n",
                url);
        return false;
    }
    k->first_cluster_id = k->result.cluster_id;
    fprintf(k->out, "etcd %s: ok\n", url);
    warn_of_quota(k, s, url);
    return true;
}

static void on_etcd_closed(void *arg)
{
    (void)arg;
}

static bool check_endpoint(struct check *k, const char *url)
{
    struct err e = {0};
    struct coordination_conf one = k->conf->coordination;
    (void)str_copy(one.etcd, sizeof(one.etcd), url);
    struct etcd *s = etcd_new(&k->loop, &one, &e);
    if (!s) {
        fprintf(k->out, "error: %s\n", e.text);
        return false;
    }
    const bool good = ask_endpoint(k, s, url);
    etcd_close(s, on_etcd_closed, NULL);
    (void)uv_run(&k->loop, UV_RUN_DEFAULT);
    return good;
}

/* Returns the number of errors. `site` is the name of a section [site], or empty. */
static int check_endpoints(struct check *k, const char *site)
{
    char urls[COORDINATION_URLS_MAX][COORDINATION_URL_MAX];
    struct err e = {0};
    const struct coordination_conf conf = repl_conf_site_etcd(k->conf, site);
    const int n = coordination_urls(&conf, urls, &e);
    int errors = 0;
    BUG_ON(n < 0);
    k->first_cluster_id = 0;
    for (int i = 0; i < n; i++)
        errors += !check_endpoint(k, urls[i]);
    for (int i = 0; i < k->n_ids; i++)
        if (k->ids[i] && k->ids[i] == k->first_cluster_id) {
            fprintf(k->out,
                    "error: site %s has the etcd cluster of another site: give it its own\n", site);
            errors++;
        }
    k->ids[k->n_ids++] = k->first_cluster_id;
    return errors;
}

int etcd_check(const struct repl_conf *conf, int timeout_s, FILE *out)
{
    BUG_ON(timeout_s < 0);
    if (!conf->coordination.etcd[0])
        return 0;
    struct check *k = calloc(1, sizeof(*k));
    BUG_ON(!k || uv_loop_init(&k->loop) != 0);
    k->conf = conf;
    k->out = out;
    k->timeout_s = timeout_s;
    int errors = check_endpoints(k, "");
    for (int i = 0; i < conf->n_sites; i++)
        errors += check_endpoints(k, conf->sites[i].name);
    BUG_ON(uv_loop_close(&k->loop) != 0);
    free(k);
    return errors;
}
