/* The part of `tanist check --live` that asks etcd. Blocks, on a loop of its own. */
#ifndef TANIST_ETCD_CHECK_H
#define TANIST_ETCD_CHECK_H

#include <stdio.h>

struct repl_conf;

/* Asks every endpoint of [coordination] whether it would take this tanist's writes, for at most timeout_s each, and compares the
 * shared settings with the recorded ones. Changes nothing in etcd. Prints a line for each result, and returns the number of errors.
 * A difference is only a warning, because every change of a shared setting begins with one. conf has passed repl_conf_check(). */
int etcd_check(const struct repl_conf *conf, int timeout_s, FILE *out);

#endif
