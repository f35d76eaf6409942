/* The quorum that another tanist has set up, as a primary's synchronous_standby_names shows it. Pure. */
#ifndef TANIST_CORE_QUORUM_IN_FORCE_H
#define TANIST_CORE_QUORUM_IN_FORCE_H

#include "quorum.h"

/* Fills *out with a record whose newest configuration has the nodes of v that `names` lists. An open one comes before it, because
 * nothing is known of earlier commits. out->n is 0 if quorum_text() did not write `names`, or if fewer than k members are in v. */
void quorum_in_force(const char *names, const struct view *v, struct quorum_record *out);

#endif
