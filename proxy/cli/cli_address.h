/* `tanist address check`, by which keepalived decides where the virtual address may be. */
#ifndef TANIST_PROXY_CLI_ADDRESS_H
#define TANIST_PROXY_CLI_ADDRESS_H

struct cli;

/* Returns CLI_OK if the daemon accepts logins, or if it is stopping and this host has the address
 * of the first argument: the open transactions need the address until they end. */
int cli_address_check(const struct cli *cli);

#endif
