/* `tanist status` for people (80 columns) and for monitoring (its exit code), made of the console's rows. Pure but for the FILE.
 * An older daemon has fewer columns: what is missing is left out. */
#ifndef TANIST_PROXY_CLI_STATUS_H
#define TANIST_PROXY_CLI_STATUS_H

#include <stdio.h>

struct cli_style;
struct table;

struct cli_status {
    const struct table *clusters, *nodes; /* SHOW CLUSTERS, SHOW NODES */
    const struct table *pauses;           /* SHOW PAUSES; NULL: the daemon does not know it */
    const struct table *members;          /* SHOW MEMBERS; likewise */
    const struct table *failed_checks;    /* SHOW FAILED_CHECKS; likewise */
    const struct table *slots;            /* SHOW SLOTS; likewise */
    const struct table *reads;            /* SHOW READS; likewise */
    const struct table *primary_reads;    /* SHOW PRIMARY_READS; likewise */
    const struct table *certificates;     /* SHOW CERTIFICATES; likewise */
    const struct table *sites;            /* SHOW SITES; likewise */
};

/* CLI_OK: every cluster has its primary, this tanist may use it, and nothing is paused. Else CLI_WAITING: some clients wait
 * or are refused, or two nodes take writes. */
int cli_status_exit(const struct cli_status *s);
void cli_status_print(const struct cli_status *s, const struct cli_style *style, FILE *out);

#endif
