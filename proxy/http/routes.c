#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/log.h"
#include "proxy/context/proxy.h"
#include "http_private.h"
#include "pages.h"
#include "site.h"

/* Every path, who may use it, and what runs. */

enum { GET = 1, POST = 2, OPTIONS = 4 }; /* GET includes HEAD */

struct route {
    const char *path; /* with a slash at its end: everything below it */
    unsigned methods;
    enum right needs;
    void (*run)(const struct exchange *x);
    const char *doc; /* NULL: api.c lists what is below it */
};

#define CHECK (GET | OPTIONS), RIGHT_CHECK

/* The first match wins. */
static const struct route routes[] = {
    {"/", CHECK, page_or_check, "the dashboard for browsers, else like /primary"},
    {"/livez", CHECK, health_live, "do all threads of tanist answer"},
    {"/readyz", CHECK, health_ready, "can clients write, or wait for a moment"},
    {"/primary", CHECK, health_check, "is it the primary"},
    {"/leader", CHECK, health_check, "the same"},
    {"/master", CHECK, health_check, "the same"},
    {"/read-write", CHECK, health_check, "the same"},
    {"/replica", CHECK, health_check, "is it a replica that serves reads"},
    {"/read-only", CHECK, health_check, "is it the primary or such a replica"},
    {"/health", CHECK, health_check, "does PostgreSQL run"},
    {"/sync", CHECK, health_check, "is it a synchronous replica"},
    {"/synchronous", CHECK, health_check, "the same"},
    {"/quorum", CHECK, health_check, "is it a replica of the quorum"},
    {"/async", CHECK, health_check, "is it a replica that no commit waits for"},
    {"/asynchronous", CHECK, health_check, "the same"},
    {"/read-only-sync", CHECK, health_check, "is it the primary or a synchronous replica"},
    {"/read-only-synchronous", CHECK, health_check, "the same"},
    {"/read-only-quorum", CHECK, health_check, "is it the primary or a replica of the quorum"},
    {"/standby-leader", CHECK, health_check, "always no"},
    {"/standby_leader", CHECK, health_check, "the same"},
    {"/liveness", CHECK, health_live, "like /livez"},
    {"/readiness", CHECK, health_check, "is it the primary, or does it run and keep up"},
    {"/patroni", CHECK, health_check, "what the node is"},
    {"/nodes/", CHECK, health_node, "any of these checks for one node: /nodes/NAME/primary"},
    {"/cluster", GET | OPTIONS, RIGHT_READ, health_cluster, "nodes with role, state and lag"},
    {"/metrics", GET, RIGHT_MONITOR, metrics_show, "metrics for Prometheus"},
    {"/api/v1", GET, RIGHT_READ, api_list, "this list"},
    {"/api/v1/stream", GET, RIGHT_READ, api_stream, "events as they happen"},
    {"/api/v1/history", GET, RIGHT_READ, history_show, "traffic counters of the last hour"},
    {"/api/v1/", GET, RIGHT_READ, api_show, NULL},
    {"/api/v1/", POST, RIGHT_READ, api_run, NULL},
};

void routes_list(struct outbuf *b)
{
    for (size_t i = 0; i < ARRAY_LEN(routes); i++) {
        if (!routes[i].doc)
            continue;
        outbuf_addf(b,
                    "%s{\"path\": \"%s\", \"method\": \"GET\", \"description\": ", i ? ",\n" : "",
                    routes[i].path);
        outbuf_add_json(b, routes[i].doc);
        outbuf_adds(b, ", \"changes\": false, \"arguments\": []}");
    }
}

static unsigned routes_method(const char *name)
{
    static const struct {
        const char *name;
        unsigned method;
    } methods[] = {{"GET", GET}, {"HEAD", GET}, {"POST", POST}, {"OPTIONS", OPTIONS}};
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (strcmp(methods[i].name, name) == 0)
            return methods[i].method;
    return 0;
}

static const char *routes_match(const struct route *route, const char *path)
{
    const size_t n = strlen(route->path);
    const bool below = n > 1 && route->path[n - 1] == '/';
    if (strncmp(route->path, path, n) != 0 || (below ? !path[n] : path[n]))
        return NULL;
    return path + n;
}

static const struct route *routes_find(struct exchange *x, unsigned *others)
{
    const char *path = httpd_path(x->r);
    const unsigned method = routes_method(httpd_method(x->r));
    *others = 0;
    for (size_t i = 0; i < ARRAY_LEN(routes); i++) {
        const char *rest = routes_match(&routes[i], path);
        if (!rest)
            continue;
        x->rest = rest;
        if (routes[i].methods & method)
            return &routes[i];
        *others |= routes[i].methods;
    }
    return NULL;
}

static void routes_refuse(const struct exchange *x, const struct reply_error *e)
{
    LOG_AT(LOG_INFO, "http.refused",
           LOG_KV({"method", httpd_method(x->r)}, {"path", httpd_path(x->r)}), "%s", e->error);
    reply_error(x->r, e);
}

/* What a page of another site asks for is refused, whatever it is. */
static enum site_verdict routes_site(const struct exchange *x)
{
    const struct site_headers h = {.host = httpd_header(x->r, "Host"),
                                   .origin = httpd_header(x->r, "Origin"),
                                   .fetch_site = httpd_header(x->r, "Sec-Fetch-Site"),
                                   .fetch_mode = httpd_header(x->r, "Sec-Fetch-Mode"),
                                   .reads = routes_method(httpd_method(x->r)) == GET};
    const enum site_verdict v = site_check(&h, x->proxy->conf->http.host_names);
    /* Browsers do not send the token by themselves, and a page that has it needs no trick. */
    return v == SITE_BAD_HOST && x->token >= TOKEN_READING ? SITE_OK : v;
}

static void routes_refuse_site(const struct exchange *x, enum site_verdict v)
{
    if (v == SITE_BAD_HOST)
        routes_refuse(x, &(struct reply_error){
                             .status = 421,
                             .error = "this server is not known by the name in the Host header",
                             .hint = "Use an IP address or localhost, or add the name to "
                                     "http.host_names."});
    else
        routes_refuse(x, &(struct reply_error){.status = 403,
                                               .error = "the request comes from another web site"});
}

void routes_need_token(const struct exchange *x)
{
    struct reply_error e = {
        .status = 401,
        .error = "this needs the token",
        .hint = "Send Authorization: Bearer TOKEN. The token is in http.token_file, or else in "
                "http.token in state_dir. tanist dashboard prints a link for browsers.",
        .code = ERRRESP_INSUFFICIENT_PRIVILEGE};
    if (!*x->tokens->full) {
        e.hint = "tanist could not make a token; its log says why.";
    } else if (x->token == TOKEN_WRONG) {
        e.error = "the token is wrong";
        e.code = ERRRESP_INVALID_AUTHORIZATION;
    } else if (x->token == TOKEN_READING) {
        e.status = 403;
        e.error = "this token can only read";
    }
    routes_refuse(x, &e);
}

static void routes_none(const struct exchange *x, unsigned others)
{
    if (others)
        reply_error(x->r, &(struct reply_error){.status = 405,
                                                .error = "this path has no such method",
                                                .hint = others & POST ? "Use POST." : "Use GET."});
    else
        reply_error(x->r, &(struct reply_error){.status = 404, .error = "there is no such path"});
}

static enum right routes_right(const struct exchange *x)
{
    static const enum right without_token[] = {[HTTP_READING_OPEN] = RIGHT_READ,
                                               [HTTP_READING_TOKEN] = RIGHT_CHECK,
                                               [HTTP_READING_METRICS] = RIGHT_MONITOR};
    if (x->token == TOKEN_FULL)
        return RIGHT_CHANGE;
    return x->token == TOKEN_READING ? RIGHT_READ : without_token[x->proxy->conf->http.reading];
}

void routes_run(struct exchange *x)
{
    x->token = tokens_check(x->tokens, httpd_header(x->r, "Authorization"));
    const enum site_verdict site = routes_site(x);
    x->right = site == SITE_OK ? routes_right(x) : RIGHT_CHECK;
    unsigned others;
    const struct route *route = routes_find(x, &others);
    const struct page *page = route || others ? NULL : page_find(httpd_path(x->r));
    const bool open = route && route->needs == RIGHT_CHECK;
    if (!open && site != SITE_OK)
        routes_refuse_site(x, site);
    else if (page)
        page_show(x, page);
    else if (!route)
        routes_none(x, others);
    else if (x->right < route->needs || (!open && x->token == TOKEN_WRONG))
        routes_need_token(x);
    else
        route->run(x);
}
