#include "locked_relations.h"

#include <string.h>

#include "replication/base/bug.h"

static_assert(LOCKED_RELATIONS_MAX == 2048, "the query's limit is one more");

const char LOCKED_RELATIONS_SQL[] =
    "SELECT coalesce((pg_catalog.array_agg(relation)"
    " FILTER (WHERE pid OPERATOR(pg_catalog.=) pg_catalog.pg_backend_pid()"
    " AND relation OPERATOR(pg_catalog.>=) '16384'"
    " AND pg_catalog.pg_index_has_property(relation, 'clusterable') IS NULL))[:2049], '{}'),"
    " pg_catalog.count(*), greatest(pg_catalog.date_part('epoch',"
    " pg_catalog.statement_timestamp() OPERATOR(pg_catalog.-) pg_catalog.now())"
    " OPERATOR(pg_catalog.*) '1e6', '0')::pg_catalog.int8 FROM pg_catalog.pg_lock_status()";

static bool has_oid(const struct locked_relations *l, unsigned n, uint32_t oid)
{
    for (unsigned i = 0; i < n; i++)
        if (l->oids[i] == oid)
            return true;
    return false;
}

bool locked_relations_add(struct locked_relations *l,
                          const struct slice row[LOCKED_RELATIONS_COLUMNS],
                          struct lock_report *report)
{
    BUG_ON(l->n > LOCKED_RELATIONS_MAX);
    const unsigned before = l->n;
    const struct slice value = row[0];
    uint64_t all_locks, worked;
    if (value.n < 2 || value.p[0] != '{' || value.p[value.n - 1] != '}' ||
        !slice_to_u64(row[1], &all_locks) || !slice_to_u64(row[2], &worked) ||
        all_locks > UINT32_MAX || worked > INT64_MAX / 2)
        return false;
    *report = (struct lock_report){.all_locks = (uint32_t)all_locks, .worked = (usec_t)worked};
    for (const char *p = value.p + 1, *end = value.p + value.n - 1, *next; p < end; p = next + 1) {
        uint64_t oid;
        next = memchr(p, ',', (size_t)(end - p));
        next = next ? next : end;
        if (!slice_to_u64((struct slice){p, (size_t)(next - p)}, &oid) || oid > UINT32_MAX)
            return false;
        report->relations++;
        if (has_oid(l, before, (uint32_t)oid))
            continue;
        if (l->n == LOCKED_RELATIONS_MAX)
            return false;
        l->oids[l->n++] = (uint32_t)oid;
    }
    return true;
}

void locked_relations_write(const struct locked_relations *l, struct strbuf *out)
{
    strbuf_adds(out, "'{");
    for (unsigned i = 0; l && i < l->n; i++)
        strbuf_addf(out, "%s%u", i > 0 ? "," : "", l->oids[i]);
    strbuf_adds(out, "}'::pg_catalog.oid[]");
}

/* table_to_xmlschema() keeps its ACCESS SHARE lock, and needs no privilege on the table or its schema. The array's elements are computed in
 * order, so lock_timeout is short only for it. */
void locked_relations_lock_sql(const struct locked_relations *l, struct strbuf *out)
{
    BUG_ON(l->n == 0);
    strbuf_adds(out, "SELECT pg_catalog.set_config('lock_timeout', (ARRAY["
                     "pg_catalog.current_setting('lock_timeout'),"
                     "pg_catalog.set_config('lock_timeout', '1', true),"
                     "(SELECT pg_catalog.count(pg_catalog.table_to_xmlschema(r, false, false, ''))"
                     " FROM pg_catalog.unnest(");
    locked_relations_write(l, out);
    strbuf_adds(out, ") r)::pg_catalog.text])[1], true)");
}
