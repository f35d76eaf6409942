/* The list of the hosts of a command: those that the cluster has, and those of the command line. Pure.
 * Hosts are compared by their numeric addresses, so each must have one. */
#ifndef TANIST_CORE_INIT_ROSTER_H
#define TANIST_CORE_INIT_ROSTER_H

#include "init_facts.h"

/* Returns the first host at that address (borrowed), or NULL. A port of 0 matches any host. */
struct init_host *init_roster_find(struct init_facts *f, const char *address, unsigned port);

/* Returns the host whose node or tanist has that name (borrowed), or NULL. */
struct init_host *init_roster_find_name(struct init_facts *f, const char *name);

/* Appends a copy of h, and returns it (borrowed). Returns NULL if the list is full. */
struct init_host *init_roster_append(struct init_facts *f, const struct init_host *h);

/* Names and places the new hosts, decides which get a tanist and etcd, and brings all into the
 * order of init_facts.h. */
void init_roster_finish(struct init_facts *f);

/* Makes the first host one whose server runs and has data, if such a host stays. */
void init_roster_choose_first(struct init_facts *f);

#endif
