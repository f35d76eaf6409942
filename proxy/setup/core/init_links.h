/* How init protects the links between the hosts: verified TLS to the servers, and the limits of its
 * ssh key. Pure. All functions need a primary, and the facts of the action inspect.
 *
 * `monitor` has one sslmode for all nodes, and a replica keeps its own when it follows another
 * primary. So the links are verified only if every server can be. */
#ifndef TANIST_CORE_INIT_LINKS_H
#define TANIST_CORE_INIT_LINKS_H

#include "init_facts.h"

/* Returns true if the command leaves the links verified by nodes-ca.crt. */
bool init_links_verified(const struct init_facts *f);

/* Returns true if the server of h gets a certificate from init's authority. */
bool init_links_issues(const struct init_facts *f, const struct init_host *h);

/* Returns true if the hosts need nodes-ca.crt, because it verifies or has signed a certificate. */
bool init_links_use_authority(const struct init_facts *f);

/* Appends why the server of h cannot join a cluster that verifies its links, or nothing. */
void init_links_refusal(const struct init_facts *f, const struct init_host *h, struct strbuf *why);

/* Appends a paragraph for each link that stays unverified, with what would change that. */
void init_links_explain(const struct init_facts *f, struct strbuf *b);

/* Appends the addresses from which tanist's ssh key may log in, with spaces between them. Some may
 * appear twice. It needs only the facts of the action look. */
void init_links_ssh_sources(const struct init_facts *f, struct strbuf *b);

#endif
