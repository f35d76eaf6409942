/* Warnings of entries of read_functions that a database's code rules out. The loader of the
 * configuration warns of PostgreSQL's own functions. Manager's thread. */
#ifndef TANIST_METADATA_READ_FUNCTIONS_H
#define TANIST_METADATA_READ_FUNCTIONS_H

struct catalog_entry;
struct catalog_ref;
struct proxy;

/* Warns of the entries that are ignored with `next`, but were not with the database's present catalog. */
void read_functions_check_catalog(const struct catalog_entry *e, const struct catalog_ref *next);
/* Warns of the entries that are ignored in each database whose catalog is loaded. */
void read_functions_check_all(const struct proxy *p);

#endif
