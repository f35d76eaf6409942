/* Changes to an existing tanist.conf, line by line, so that the operator's edits and comments stay.
 * Pure. All functions append to b. Included files are neither read nor changed. */
#ifndef TANIST_CORE_INIT_CONF_H
#define TANIST_CORE_INIT_CONF_H

#include "init_facts.h"

/* Writes the file of h, which may be f->local, with the nodes, sites and members of etcd that the
 * command leaves. */
void init_conf_edit(const struct init_facts *f, const struct init_host *h, struct strbuf *b);

/* Writes `own`, the file of this machine, for the member on h. The settings that belong to one member
 * keep their values there. A new member gets its name, address and zones. */
void init_conf_share(const struct init_facts *f, const struct init_host *h, const char *own,
                     struct strbuf *b);

/* Returns true if the text has a `monitor` to which init can append keywords. */
bool init_conf_can_verify(const char *text);

/* Returns true if the command changes the file of h. */
bool init_conf_changes(const struct init_host *h);

/* Writes a line for each setting that the file of h loses (-) or gets (+), without passwords. */
void init_conf_difference(const struct init_host *h, struct strbuf *b);

#endif
