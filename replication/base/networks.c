#include "networks.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <string.h>

struct network {
    uint8_t address[16]; /* of IPv6, or that of IPv4 as one of IPv6 */
    int bits;
};

static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};

static bool parse(struct slice part, struct network *out)
{
    char text[64];
    int64_t bits;
    const char *slash = memchr(part.p, '/', part.n);
    const size_t n = slash ? (size_t)(slash - part.p) : part.n;
    if (part.n >= sizeof(text))
        return false;
    memcpy(text, part.p, part.n);
    text[n] = text[part.n] = '\0';
    memcpy(out->address, mapped, sizeof(mapped));
    const bool v4 = inet_pton(AF_INET, text, out->address + sizeof(mapped)) == 1;
    if (!v4 && inet_pton(AF_INET6, text, out->address) != 1)
        return false;
    const int most = v4 ? 32 : 128;
    if (!slash)
        bits = most;
    else if (!str_to_i64(text + n + 1, &bits) || bits < 0 || bits > most)
        return false;
    out->bits = (int)bits + (v4 ? 96 : 0);
    return true;
}

/* The next part of the list; empty at its end. */
static struct slice next_part(const char **list)
{
    *list += strspn(*list, ", \t");
    const struct slice part = {*list, strcspn(*list, ", \t")};
    *list += part.n;
    return part;
}

bool networks_valid(const char *list, struct slice *bad)
{
    struct network ignored;
    for (*bad = next_part(&list); bad->n > 0; *bad = next_part(&list))
        if (!parse(*bad, &ignored))
            return false;
    return true;
}

static bool address_of(const struct sockaddr *a, uint8_t out[16])
{
    if (a->sa_family == AF_INET6) {
        memcpy(out, &((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, 16);
        return true;
    }
    memcpy(out, mapped, sizeof(mapped));
    if (a->sa_family == AF_INET)
        memcpy(out + sizeof(mapped), &((const struct sockaddr_in *)(const void *)a)->sin_addr, 4);
    return a->sa_family == AF_INET;
}

static bool has(const struct network *n, const uint8_t address[16])
{
    const int whole = n->bits / 8, rest = n->bits % 8;
    return memcmp(n->address, address, (size_t)whole) == 0 &&
           (rest == 0 || (n->address[whole] ^ address[whole]) >> (8 - rest) == 0);
}

bool networks_have(const char *list, const struct sockaddr *address)
{
    uint8_t a[16];
    struct network n;
    if (!address_of(address, a))
        return false;
    for (struct slice part = next_part(&list); part.n > 0; part = next_part(&list))
        if (parse(part, &n) && has(&n, a))
            return true;
    return false;
}

bool networks_contain(const char *list, struct slice network)
{
    struct network inner, n;
    if (!parse(network, &inner))
        return false;
    for (struct slice part = next_part(&list); part.n > 0; part = next_part(&list))
        if (parse(part, &n) && n.bits <= inner.bits && has(&n, inner.address))
            return true;
    return false;
}

bool networks_is_loopback(struct slice network)
{
    return networks_contain("127.0.0.0/8, ::1", network);
}
