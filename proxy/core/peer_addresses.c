#include "peer_addresses.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

static void add_address(struct peer_addresses *list, const struct peer_address *a)
{
    for (int i = 0; i < list->n; i++)
        if (list->of[i].port == a->port && strcmp(list->of[i].host, a->host) == 0)
            return;
    if (list->n < PEER_ADDRESSES_MAX)
        list->of[list->n++] = *a;
}

static bool is_local(const char *host)
{
    return !*host || slice_starts(slice_of(host), "127.") || strcmp(host, "::1") == 0;
}

static bool parse_address(struct slice entry, const char *primary, struct peer_address *out)
{
    char text[sizeof("65535 ") + PEER_HOST_MAX];
    uint64_t port = 0;
    char *space = slice_copy(text, sizeof(text), entry) ? strchr(text, ' ') : NULL;
    if (!space)
        return false;
    *space = '\0';
    if (!str_to_u64(text, &port) || port < 1 || port > UINT16_MAX)
        return false;
    /* A peer with a local address runs on the primary's host, so it is reached at the primary's
     * address. */
    const char *host = is_local(space + 1) && !is_local(primary) ? primary : space + 1;
    *out = (struct peer_address){.port = (uint16_t)port};
    return str_copy(out->host, sizeof(out->host), *host ? host : "127.0.0.1");
}

/* Peers that are missing from the answer are added last, so that they cannot keep a present peer
 * out of a full list. */
void peer_addresses_take(struct peer_addresses *list, const char *announced, const char *primary,
                         usec_t now)
{
    BUG_ON(now <= 0);
    struct peer_addresses missing;
    missing.n = 0;
    for (int i = 0; i < list->n; i++) {
        struct peer_address a = list->of[i];
        a.missing_since = a.missing_since ? a.missing_since : now;
        if (now - a.missing_since < PEER_GRACE)
            missing.of[missing.n++] = a;
    }
    list->n = 0;
    for (const char *p = announced; *p;) {
        const size_t n = strcspn(p, ",");
        struct peer_address a;
        if (parse_address((struct slice){p, n}, primary, &a))
            add_address(list, &a);
        p += n + (p[n] == ',');
    }
    peer_addresses_merge(list, &missing);
}

void peer_addresses_merge(struct peer_addresses *list, const struct peer_addresses *more)
{
    for (int i = 0; i < more->n; i++)
        add_address(list, &more->of[i]);
}
