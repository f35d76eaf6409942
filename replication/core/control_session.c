#include "control_session.h"

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"

/* session_options in contrib/hooks/node.d/base.sh does the same for PostgreSQL's programs. */
static const struct {
    const char *name, *value;
    /* The first major version that has the setting. 0: all. */
    int since;
} settings[] = {
    /* Each deadline is tanist's own, and a session may hold a lock for as long as tanist runs. */
    {"statement_timeout", "0", 0},
    {"lock_timeout", "0", 0},
    {"idle_in_transaction_session_timeout", "0", 0},
    {"idle_session_timeout", "0", 14},
    {"transaction_timeout", "0", 17},

    /* A replica refuses SERIALIZABLE. A commit is durable, and waits for no replica. */
    {"default_transaction_isolation", "'read committed'", 0},
    {"default_transaction_read_only", "off", 0},
    {"synchronous_commit", "local", 0},
    {"exit_on_error", "off", 0},

    /* What a statement means. No function or operator of a user may run as the monitoring role. */
    {"role", "none", 0},
    {"search_path", "pg_catalog", 0},
    {"row_security", "on", 0},
    {"standard_conforming_strings", "on", 0},
    {"array_nulls", "on", 0},
    {"transform_null_equals", "off", 0},

    /* How a result is written. */
    {"DateStyle", "ISO, MDY", 0},
    {"IntervalStyle", "postgres", 0},
    {"TimeZone", "'GMT'", 0},
    {"extra_float_digits", "1", 0},
    {"bytea_output", "hex", 0},
    {"quote_all_identifiers", "off", 0},
    {"client_min_messages", "notice", 0},

    /* Compiling a query, or starting workers for it, takes longer than running it. */
    {"jit", "off", 0},
    {"max_parallel_workers_per_gather", "0", 0},
};

void control_session_sql(int version, struct strbuf *out)
{
    BUG_ON(!out);
    for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
        if (version / 10000 >= settings[i].since)
            strbuf_addf(out, "SET %s=%s;", settings[i].name, settings[i].value);
        /* BEGIN takes the first statement in. Only that one runs under the server's time limit. */
        if (i == 0)
            strbuf_adds(out, "BEGIN;");
    }
    strbuf_adds(out, "COMMIT;");
}
