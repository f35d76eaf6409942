/* What init adds to pg_hba.conf. Pure. The functions append to b, and need a primary.
 *
 * tanist applies the primary's rules to its clients, and then logs in as the client's role, from its
 * own host. So each rule that admits clients must also hold for the hosts of the tanists. Where it
 * does not yet, it gets a copy for those addresses, behind all rules that admit clients there. */
#ifndef TANIST_CORE_INIT_HBA_H
#define TANIST_CORE_INIT_HBA_H

#include "init_facts.h"

/* Writes the rules that the server of h lacks, as a list of init_rule.h. b must be empty. */
void init_hba_missing(const struct init_facts *f, const struct init_host *h, struct strbuf *b);

/* Writes in plain words whom the command lets in, and who cannot log in through tanist. Each line is
 * a paragraph. The hosts must have their INIT_TEXT_NEW_RULES. */
void init_hba_explain(const struct init_facts *f, struct strbuf *b);

/* Writes a line for each rule of h whose clients the command would let in, although listen_addresses has
 * kept them out so far. */
void init_hba_refusal(const struct init_facts *f, const struct init_host *h, struct strbuf *why);

/* Writes logins from this machine for which the server of h must ask for a password. Each line is a
 * connection string. */
void init_hba_probes(const struct init_facts *f, const struct init_host *h, struct strbuf *b);

#endif
