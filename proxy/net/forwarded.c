#include "forwarded.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

enum { V1_MAX = 107, V2_HEAD = 16 };

static void write_peer(struct forwarded *out, int family, const void *address, unsigned port)
{
    char ip[INET6_ADDRSTRLEN] = "";
    inet_ntop(family, address, ip, sizeof(ip));
    snprintf(out->peer, sizeof(out->peer), family == AF_INET ? "%s:%u" : "[%s]:%u", ip, port);
}

/* "PROXY TCP4 from to port port\r\n" */
static enum forwarded_kind parse_v1(const uint8_t *p, size_t n, struct forwarded *out)
{
    char line[V1_MAX + 1], family[8], from[48], to[48], end;
    unsigned port, to_port;
    uint8_t address[16];
    const uint8_t *lf = memchr(p, '\n', n < V1_MAX ? n : V1_MAX);
    if (!lf)
        return n < V1_MAX ? FORWARDED_MORE : FORWARDED_BAD;
    out->total = (size_t)(lf - p) + 1;
    if (out->total < 2 || lf[-1] != '\r')
        return FORWARDED_BAD;
    memcpy(line, p, out->total - 2);
    line[out->total - 2] = '\0';
    if (strncmp(line, "PROXY UNKNOWN", 13) == 0)
        return FORWARDED_ITSELF;
    if (sscanf(line, "PROXY %7s %47s %47s %5u %5u%c", family, from, to, &port, &to_port, &end) != 5)
        return FORWARDED_BAD;
    const int af = strcmp(family, "TCP4") == 0   ? AF_INET
                   : strcmp(family, "TCP6") == 0 ? AF_INET6
                                                 : -1;
    if (af < 0 || inet_pton(af, from, address) != 1 || port > UINT16_MAX)
        return FORWARDED_BAD;
    write_peer(out, af, address, port);
    return FORWARDED_CLIENT;
}

static enum forwarded_kind parse_v2(const uint8_t *p, size_t n, struct forwarded *out)
{
    if (n < V2_HEAD)
        return FORWARDED_MORE;
    const unsigned command = p[12] & 0x0f, family = p[13] >> 4;
    const size_t len = (size_t)p[14] << 8 | p[15];
    out->total = V2_HEAD + len;
    if (p[12] >> 4 != 2 || command > 1 || out->total > FORWARDED_MAX)
        return FORWARDED_BAD;
    if (n < out->total)
        return FORWARDED_MORE;
    const uint8_t *a = p + V2_HEAD; /* from, to, port, port */
    if (command == 0 || (family != 1 && family != 2))
        return FORWARDED_ITSELF;
    const size_t each = family == 1 ? 4 : 16;
    if (len < 2 * each + 4)
        return FORWARDED_BAD;
    write_peer(out, family == 1 ? AF_INET : AF_INET6, a,
               (unsigned)a[2 * each] << 8 | a[2 * each + 1]);
    return FORWARDED_CLIENT;
}

/* A member passes a CancelRequest on without a header, also from a host on which a proxy runs. The
 * request proves itself by its key, and its address decides nothing. */
static enum forwarded_kind parse_cancel(const uint8_t *p, size_t n)
{
    enum { LENGTH = 4 };
    static const uint8_t code[] = {0x04, 0xd2, 0x16, 0x2e};
    if (n <= LENGTH)
        return FORWARDED_MORE;
    const size_t have = n - LENGTH < sizeof(code) ? n - LENGTH : sizeof(code);
    if (memcmp(p + LENGTH, code, have) != 0)
        return FORWARDED_BAD;
    return have < sizeof(code) ? FORWARDED_MORE : FORWARDED_ITSELF;
}

enum forwarded_kind forwarded_parse(const uint8_t *p, size_t n, struct forwarded *out)
{
    static const char v1[] = "PROXY ", v2[] = "\r\n\r\n\0\r\nQUIT\n";
    const size_t n1 = sizeof(v1) - 1, n2 = sizeof(v2) - 1;
    *out = (struct forwarded){0};
    if (memcmp(p, v1, n < n1 ? n : n1) == 0)
        return n < n1 ? FORWARDED_MORE : parse_v1(p, n, out);
    if (memcmp(p, v2, n < n2 ? n : n2) == 0)
        return n < n2 ? FORWARDED_MORE : parse_v2(p, n, out);
    return p[0] == 0 ? parse_cancel(p, n) : FORWARDED_BAD;
}
