/* Addresses of clients and of rules, from sockets and from text. */
#include "hba.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include "hba_line.h"

static struct hba_address without_mapping(struct hba_address a)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    struct hba_address v4 = {.family = HBA_IPV4};
    if (a.family != HBA_IPV6 || memcmp(a.bytes, mapped, sizeof(mapped)) != 0)
        return a;
    memcpy(v4.bytes, a.bytes + sizeof(mapped), 4);
    return v4;
}

struct hba_address hba_address_of(const struct sockaddr *address)
{
    struct hba_address a = {.family = HBA_UNIX};
    if (address && address->sa_family == AF_INET) {
        a.family = HBA_IPV4;
        memcpy(a.bytes, &((const struct sockaddr_in *)(const void *)address)->sin_addr, 4);
    } else if (address && address->sa_family == AF_INET6) {
        a.family = HBA_IPV6;
        memcpy(a.bytes, &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr, 16);
    }
    return without_mapping(a);
}

bool hba_address_is_loopback(const struct hba_address *a)
{
    static const uint8_t v6[16] = {[15] = 1};
    return a->family == HBA_IPV4 ? a->bytes[0] == 127 : memcmp(a->bytes, v6, sizeof(v6)) == 0;
}

bool hba_address_read(struct slice text, struct hba_address *out)
{
    char copy[INET6_ADDRSTRLEN + 32];
    struct in_addr v4;
    if (!slice_copy(copy, sizeof(copy), text))
        return false;
    /* PostgreSQL uses getaddrinfo(), which takes the short and octal forms of inet_aton(). */
    if (strspn(copy, "0123456789abcdefABCDEFxX.") == text.n && inet_aton(copy, &v4)) {
        *out = (struct hba_address){.family = HBA_IPV4};
        memcpy(out->bytes, &v4, sizeof(v4));
        return true;
    }
    /* A zone (fe80::1%eth0) plays no part in PostgreSQL's comparison. */
    copy[strcspn(copy, "%")] = '\0';
    *out = (struct hba_address){.family = HBA_IPV6};
    return inet_pton(AF_INET6, copy, out->bytes) == 1;
}

bool hba_address_parse(const char *text, struct hba_address *out)
{
    if (!hba_address_read(slice_of(text), out))
        return false;
    *out = without_mapping(*out);
    return true;
}
