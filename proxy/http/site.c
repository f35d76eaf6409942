#include "site.h"

#include <string.h>
#include <strings.h>

#include "replication/base/str.h"

/* "name:port", "[::1]:port" or either without a port: the name alone. */
static struct slice site_name(const char *host)
{
    if (host[0] == '[') {
        const char *end = strchr(host, ']');
        return end ? (struct slice){host, (size_t)(end + 1 - host)} : (struct slice){host, 0};
    }
    return (struct slice){host, strcspn(host, ":")};
}

/* No name of the DNS is made of digits only in its last part, so nobody can point one here. */
static bool site_is_address(struct slice name)
{
    int dots = 0;
    if (name.n > 2 && name.p[0] == '[')
        return strspn(name.p + 1, "0123456789abcdefABCDEF:.") == name.n - 2;
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] == '.')
            dots++;
        else if (name.p[i] < '0' || name.p[i] > '9')
            return false;
    }
    return dots == 3;
}

static bool site_is_listed(struct slice name, const char *names)
{
    while (*names) {
        const struct slice item = str_list_next(&names);
        if (item.n && item.n == name.n && strncasecmp(item.p, name.p, name.n) == 0)
            return true;
    }
    return false;
}

static bool site_host_ok(const char *host, const char *names)
{
    const struct slice name = site_name(host);
    return site_is_address(name) || slice_ieq(name, "localhost") || site_is_listed(name, names);
}

/* "http://host:port" of the page against the Host header. */
static bool site_same_origin(const char *origin, const char *host)
{
    const char *authority = strstr(origin, "://");
    return authority && host && strcasecmp(authority + 3, host) == 0;
}

enum site_verdict site_check(const struct site_headers *h, const char *names)
{
    if (h->host && !site_host_ok(h->host, names))
        return SITE_BAD_HOST;
    if (h->origin && !site_same_origin(h->origin, h->host))
        return SITE_BAD_OWNER;
    if (!h->fetch_site || strcasecmp(h->fetch_site, "same-origin") == 0 ||
        strcasecmp(h->fetch_site, "none") == 0)
        return SITE_OK;
    return h->reads && h->fetch_mode && strcasecmp(h->fetch_mode, "navigate") == 0 ? SITE_OK
                                                                                   : SITE_BAD_OWNER;
}
