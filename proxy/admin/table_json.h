/* A table's rows as JSON, for HTTP and the command line alike. Not pure (malloc). */
#ifndef TANIST_PROXY_ADMIN_TABLE_JSON_H
#define TANIST_PROXY_ADMIN_TABLE_JSON_H

#include "replication/base/table.h"

/* Returns a row as an object in one line, owned, or NULL without memory. The kind of a cell decides
 * its JSON type, and a byte that is not UTF-8 becomes U+FFFD. */
char *table_json_row(const struct table *t, int row) MUST_CHECK;

#endif
