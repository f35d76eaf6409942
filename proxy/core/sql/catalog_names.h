/* What is known of PostgreSQL's own names without asking a server; the catalog graph has the rest. Pure. */
#ifndef TANIST_CORE_CATALOG_NAMES_H
#define TANIST_CORE_CATALOG_NAMES_H

#include "catalog.h"

/* Adds the names that are built in to a catalog that is being made. */
int catalog_names_add(struct catalog *c) MUST_CHECK;
size_t catalog_names_count(void);

/* Returns enum effect of code that calls the function with this folded name. */
unsigned catalog_names_call(struct slice name);
/* Returns enum effect of code that has this folded name without calling it. */
unsigned catalog_names_use(struct slice name);
/* Returns whether the function with this folded name is known to change its session, to use what an
 * earlier statement has left there, or to take an advisory lock. bits: the name's in a catalog, or 0. */
bool catalog_names_uses_session(struct slice name, uint64_t bits);
/* Returns whether a volatile function of pg_catalog with this name may run on a replica. */
bool catalog_names_harmless(struct slice name);
/* Returns whether a string, read as a date or time or as a range or array of them, depends on the
 * start of the transaction. The string may have its quotes. */
bool catalog_names_time_literal(struct slice value);

/* Bits of a name because of how it begins; 0 for nearly all. */
uint64_t catalog_names_prefix(struct slice name);

/* Of the functions that are not safe on a replica: would it answer there without an error, but otherwise? */
bool catalog_names_nodal(struct slice name);

/* Whether catalog_names_prefix could say anything but 0. */
static inline bool catalog_names_may_prefix(struct slice name)
{
    const char *p = name.p;
    return name.n > 2 && ((p[0] == 'p' && p[1] == 'g' && p[2] == '_') ||
                          (p[0] == 'l' && p[1] == 'o' && p[2] == '_') ||
                          (p[0] == 'd' && p[1] == 'b' && p[2] == 'l'));
}

#endif
