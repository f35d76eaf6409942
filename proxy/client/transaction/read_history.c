#include "read_history.h"

#include <stdlib.h>

#include "proxy/core/sql/seen_tables.h"
#include "proxy/client/state/client.h"

void read_history_add(struct client *c, const uint8_t *body, size_t n)
{
    struct txn_seen *seen = c->txn.kept ? &c->txn.kept->seen : NULL;
    if (!seen)
        return;
    if (seen->n == seen->capacity && seen->capacity < SEEN_TABLES_MAX) {
        const uint16_t capacity = seen->capacity ? (uint16_t)(2 * seen->capacity) : 8;
        struct seen_table *tables = realloc(seen->tables, capacity * sizeof(*tables));
        seen->capacity = tables ? capacity : seen->capacity;
        seen->tables = tables ? tables : seen->tables;
    }
    if (seen->n < seen->capacity && seen_table_read(body, n, &seen->tables[seen->n]))
        seen->n++;
    else
        c->batch->checks.lacks_rows = true;
}

void read_history_expect(struct client *c)
{
    if (c->txn.kept && !c->batch->checks.sent)
        c->txn.kept->seen.n = c->txn.kept->seen.n_settled;
    c->batch->checks.sent = true;
}

void read_history_settle(struct client *c)
{
    struct txn_seen *seen = &c->txn.kept->seen;
    if (seen->n_settled == 0)
        seen->map_id = c->batch->footprint.map_id;
    if (c->batch->checks.sent)
        seen->n_settled = seen->n;
    /* Only the locks of the backend on the primary can protect tables that are not remembered. */
    if (UNLIKELY(c->batch->checks.lacks_rows))
        c->txn.facts |= TXN_UNREPEATABLE;
}

void read_history_forget(struct client *c)
{
    if (!c->txn.kept)
        return;
    free(c->txn.kept->seen.tables);
    c->txn.kept->seen = (struct txn_seen){0};
}
