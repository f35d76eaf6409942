/* The PROXY header: the verdict does not depend on how the bytes arrive, and the peer is an address
 * and a port. */
#include <arpa/inet.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "proxy/net/forwarded.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { PREFIXES_MAX = 128 };

static void check_peer(struct forwarded f)
{
    uint8_t address[sizeof(struct in6_addr)];
    uint64_t port = 0;
    BUG_ON(!memchr(f.peer, 0, sizeof(f.peer)));
    char *colon = strrchr(f.peer, ':');
    BUG_ON(!colon || colon == f.peer);
    BUG_ON(!str_to_u64(colon + 1, &port) || port > UINT16_MAX);
    const bool v6 = f.peer[0] == '[';
    BUG_ON(v6 && colon[-1] != ']');
    colon[v6 ? -1 : 0] = '\0';
    BUG_ON(inet_pton(v6 ? AF_INET6 : AF_INET, f.peer + v6, address) != 1);
}

/* The copy has no byte to spare, so the sanitizer sees a read behind it. */
static enum forwarded_kind parse_prefix(const uint8_t *data, size_t n, struct forwarded *out)
{
    uint8_t *copy = malloc(n);
    BUG_ON(!copy);
    memcpy(copy, data, n);
    const enum forwarded_kind kind = forwarded_parse(copy, n, out);
    free(copy);
    return kind;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct forwarded whole, part;
    if (size == 0)
        return 0;
    const enum forwarded_kind kind = forwarded_parse(data, size, &whole);
    const bool accepted = kind == FORWARDED_ITSELF || kind == FORWARDED_CLIENT;
    BUG_ON(kind == FORWARDED_MORE && size >= FORWARDED_MAX);
    BUG_ON(accepted && (whole.total > size || whole.total > FORWARDED_MAX));
    if (kind == FORWARDED_CLIENT)
        check_peer(whole);
    else
        BUG_ON(whole.peer[0] != '\0');
    for (size_t n = 1; n < size && n <= PREFIXES_MAX; n++) {
        const enum forwarded_kind early = parse_prefix(data, n, &part);
        if (early == FORWARDED_MORE) {
            BUG_ON(accepted && whole.total > 0 && n >= whole.total);
            continue;
        }
        BUG_ON(early != kind);
        BUG_ON(accepted && (part.total != whole.total || part.total > n));
        BUG_ON(strcmp(part.peer, whole.peer) != 0);
    }
    return 0;
}
