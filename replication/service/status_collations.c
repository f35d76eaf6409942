#include "replication/cluster/cluster_collations_text.h"
#include "manager_private.h"
#include "status.h"

/* Returns a row for each cluster. Its cell says what must be reindexed, and is NULL if nothing
 * must. */

struct table *status_reindex(struct manager *m)
{
    static const char *const columns[] = {"reindex"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++) {
        char text[TABLE_CELL_MAX];
        struct strbuf b;
        strbuf_init(&b, text, sizeof(text));
        cluster_collations_reindex_text(m->clusters[i], &b);
        table_cell(t, b.n ? text : NULL);
    }
    return t;
}
