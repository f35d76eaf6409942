/* The part of `tanist status` that shows where reads run. Pure but for the FILE. */
#ifndef TANIST_PROXY_CLI_READS_H
#define TANIST_PROXY_CLI_READS_H

#include <stdio.h>

struct table;

/* Prints the replicas' share for each cluster that has had reads, and the main reasons for the rest.
 * The tables are those of SHOW READS and SHOW PRIMARY_READS. */
void cli_reads_print(const struct table *shares, const struct table *reasons, FILE *out);

#endif
