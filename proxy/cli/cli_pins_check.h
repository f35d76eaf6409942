/* The part of `tanist check --live` that lists the code which pins sessions. Blocks. */
#ifndef TANIST_CLI_PINS_CHECK_H
#define TANIST_CLI_PINS_CHECK_H

struct config;
struct node_conf;

/* Reads the databases of a primary, and prints a warning to stderr for each function that pins. */
void cli_pins_check(const struct config *c, const struct node_conf *primary, int timeout_s);

#endif
