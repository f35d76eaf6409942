/* Lists of networks: "10.0.0.0/8, 192.0.2.7, fd00::/8". Pure; a part without a slash is one address. An IPv4 address that came over an IPv6
 * socket counts as what it is. */
#ifndef TANIST_BASE_NETWORKS_H
#define TANIST_BASE_NETWORKS_H

#include "str.h"

struct sockaddr;

/* False: a part is no network; *bad is that part. */
bool networks_valid(const char *list, struct slice *bad);
/* Is the address in one of them? False for anything but IPv4 and IPv6. */
bool networks_have(const char *list, const struct sockaddr *address);
/* Is a network, or a single address, wholly within one of them? False if the text is neither. */
bool networks_contain(const char *list, struct slice network);
/* Returns true if the text is a loopback address, or a network of such addresses. */
bool networks_is_loopback(struct slice network);

#endif
