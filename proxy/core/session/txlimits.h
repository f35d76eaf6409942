/* PostgreSQL's own time limits of a transaction. Pure. */
#ifndef TANIST_CORE_TXLIMITS_H
#define TANIST_CORE_TXLIMITS_H

#include "replication/base/clock.h"
#include "replication/base/str.h"

/* idle_in_transaction_session_timeout, transaction_timeout and statement_timeout; 0: off. */
struct txlimits {
    usec_t idle, total, statement;
};

/* The query returns their names and values, and those of the default isolation level.
 * transaction_timeout is NULL before PostgreSQL 17. */
#define TXLIMITS_SQL                                                                         \
    "SELECT n,pg_catalog.current_setting(n,true) FROM (VALUES "                              \
    "('idle_in_transaction_session_timeout'),('transaction_timeout'),('default_transaction_" \
    "isolation'),('statement_timeout')) s(n)"

/* Takes a setting, in any spelling that PostgreSQL accepts. Other names are ignored. A value that
 * cannot be read turns the limit off. */
void txlimits_take(struct txlimits *l, struct slice name, struct slice value);

#endif
