/* Whether an address, such as a virtual one, belongs to this host at the moment. */
#ifndef TANIST_NET_OWN_ADDRESS_H
#define TANIST_NET_OWN_ADDRESS_H

/* Returns true if no interface has this IPv4 address. Returns false if the kernel does not tell. */
bool own_address_is_absent(const char *address);

/* Returns true if the peer of the socket has connected to this IPv4 address. */
bool own_address_has_socket(const char *address, int fd);

#endif
