/* What `tanist check --live` says about listeners without TLS. */
#ifndef TANIST_CLI_CHECK_TLS_H
#define TANIST_CLI_CHECK_TLS_H

struct config;

/* Call once if a node has ssl = on. Prints a warning to stderr for each listener without TLS that other hosts can reach. If there are
 * only listeners on loopback and none has TLS, it prints a note. */
void cli_check_plain_listeners(const struct config *c);

#endif
