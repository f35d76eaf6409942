/* The virtual address of `tanist init --address`, which keepalived moves between the members. Pure. */
#ifndef TANIST_CORE_INIT_ADDRESS_H
#define TANIST_CORE_INIT_ADDRESS_H

#include "init_facts.h"

/* Returns true if the host is to run a tanist after the command, and so may have the address. */
bool init_address_concerns(const struct init_facts *f, const struct init_host *h);

/* Returns true if the cluster gets an address that no host's keepalived has yet. */
bool init_address_is_new(const struct init_facts *f);

/* These two are conditions of steps: the host's keepalived gets another file or loses its file, and
 * the host gets its first one. */
bool init_address_needs_change(const struct init_facts *f, const struct init_host *h);
bool init_address_needs_start(const struct init_facts *f, const struct init_host *h);

/* Appends why the cluster cannot get the address, if so. */
void init_address_check(const struct init_facts *f, struct strbuf *why);

/* Appends paragraphs for the plan: where the address does not work, and what it leaves open. */
void init_address_explain(const struct init_facts *f, struct strbuf *b);

#endif
