/* `tanist activity` for people: a line for each client, with its details below it. */
#ifndef TANIST_PROXY_CLI_ACTIVITY_H
#define TANIST_PROXY_CLI_ACTIVITY_H

#include "cli_print.h"

/* Prints the rows of SHOW ACTIVITY. */
void cli_activity_print(const struct table *t, const struct cli_style *style, FILE *out);

#endif
