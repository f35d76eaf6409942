#include "own_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <stddef.h>

static bool is_address(const void *socket_address, const char *text)
{
    const struct sockaddr_in *a = socket_address;
    struct in_addr wanted;
    return a && a->sin_family == AF_INET && inet_pton(AF_INET, text, &wanted) == 1 &&
           a->sin_addr.s_addr == wanted.s_addr;
}

/* libuv's list leaves out an interface while it has no carrier. */
bool own_address_is_absent(const char *address)
{
    struct ifaddrs *all = NULL;
    bool found = false;
    if (getifaddrs(&all) < 0)
        return false;
    for (const struct ifaddrs *a = all; a && !found; a = a->ifa_next)
        found = is_address(a->ifa_addr, address);
    freeifaddrs(all);
    return !found;
}

bool own_address_has_socket(const char *address, int fd)
{
    struct sockaddr_storage own = {0};
    socklen_t size = sizeof own;
    return getsockname(fd, (struct sockaddr *)&own, &size) == 0 && is_address(&own, address);
}
