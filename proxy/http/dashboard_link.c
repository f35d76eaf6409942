#include "dashboard_link.h"

#include <string.h>

#include "replication/base/str.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/core/hba/hba.h"

static const char loopback[] = "127.0.0.1";

static bool is_loopback(const char *host)
{
    struct hba_address a;
    return strcmp(host, "localhost") == 0 ||
           (hba_address_parse(host, &a) && hba_address_is_loopback(&a));
}

static void add_host_and_port(struct strbuf *b, struct slice host, int64_t port)
{
    const bool is_ipv6 = memchr(host.p, ':', host.n) != NULL;
    strbuf_addf(b, is_ipv6 ? "[%.*s]:%lld" : "%.*s:%lld", (int)host.n, host.p, (long long)port);
}

void dashboard_link(const struct http_conf *c, const char *token, struct strbuf *link,
                    struct strbuf *advice)
{
    static const char *const wildcards[] = {"*", "::", "0.0.0.0"};
    const bool anywhere = slice_eq_any(slice_of(c->address), wildcards, ARRAY_LEN(wildcards));
    const char *address = anywhere ? loopback : c->address;
    const char *names = c->host_names;
    const struct slice name = str_list_next(&names);
    const bool by_name = c->tls && name.n;
    const bool direct = c->tls || is_loopback(address);

    strbuf_adds(link, c->tls ? "https://" : "http://");
    add_host_and_port(link, by_name ? name : slice_of(direct ? address : loopback), c->port);
    strbuf_addf(link, "/#token=%s", token);

    if (c->tls && (by_name || !is_loopback(address)))
        return;
    if (c->tls && anywhere) {
        strbuf_addf(advice, "On another host, put this host's address in the place of %s.",
                    address);
        return;
    }
    strbuf_adds(advice, direct ? "For a browser on another host, " : "For this link, ");
    strbuf_adds(advice, "open a tunnel first: ssh -L ");
    add_host_and_port(advice, slice_of(direct ? address : loopback), c->port);
    strbuf_adds(advice, ":");
    add_host_and_port(advice, slice_of(address), c->port);
    strbuf_adds(advice, " HOST");
}
