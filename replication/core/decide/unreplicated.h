/* What a primary has and no replica gets: logical slots that are not synchronized, and the rows of unlogged tables. A clean restart
 * keeps both, and a promotion loses both. Pure. */
#ifndef TANIST_CORE_UNREPLICATED_H
#define TANIST_CORE_UNREPLICATED_H

#include "slots.h"

struct strbuf;

/* Names for a message: the first ones, and how many there are. Zeroed: none. */
struct unreplicated_names {
    int n, shown;
    char text[TOPO_NAME_MAX];
};

/* The result of a search of a node's databases. Zeroed: nothing would be lost. */
struct unreplicated_tables {
    /* Unlogged tables and sequences that are not disposable, and may have rows. */
    struct unreplicated_names filled;
    /* Databases that could not be searched. */
    struct unreplicated_names unsearched;
};

/* Counts a name, and shows it if there is room. The first one is always shown, and may be cut. */
void unreplicated_add_name(struct unreplicated_names *names, const char *name);

/* Returns true if `list`, the setting disposable_tables, names the table. With schema and table NULL, it must name every table of the
 * database. */
bool unreplicated_is_disposable(const char *list, const char *database, const char *schema,
                                const char *table);

/* Returns true if a promotion of `node` may lose anything, and appends what as a noun phrase. `tables` may be NULL, which leaves only
 * the slots. So may `out`. With a `node` of -1, only the tables count. */
bool unreplicated_loss(const struct slots_look *l, int node,
                       const struct unreplicated_tables *tables, struct strbuf *out);

#endif
