#include "observe_config.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/embed_sql.h"

#define VALUE(name) "current_setting('" name "', true)"
/* A control session has its own value of such a setting. */
#define DEFAULT(name)   "(SELECT reset_val FROM s WHERE name = '" name "')"
#define ON_OR_OFF(name) "replace(" VALUE(name) ", 'always', 'on')"
/* Such a value may hold a password, or the node's own name. */
#define IS_SET(name) "CASE WHEN " VALUE(name) " NOT IN ('', '(disabled)') THEN 'set' END"

/* With another value, a successor would refuse clients, lose data or backups, or give other
 * answers. Settings that only tune a node are left out, because nodes may differ in size. */
#define SETTINGS(X)                             \
    X("max_connections", VALUE)                 \
    X("max_prepared_transactions", VALUE)       \
    X("max_locks_per_transaction", VALUE)       \
    X("max_wal_senders", VALUE)                 \
    X("max_replication_slots", VALUE)           \
    X("max_worker_processes", VALUE)            \
    X("wal_level", VALUE)                       \
    X("wal_log_hints", VALUE)                   \
    X("fsync", VALUE)                           \
    X("full_page_writes", VALUE)                \
    X("synchronous_commit", DEFAULT)            \
    X("archive_mode", ON_OR_OFF)                \
    X("archive_command", IS_SET)                \
    X("archive_library", IS_SET)                \
    X("shared_preload_libraries", VALUE)        \
    X("track_commit_timestamp", VALUE)          \
    X("ssl", VALUE)                             \
    X("TimeZone", DEFAULT)                      \
    X("default_transaction_isolation", DEFAULT) \
    X("standard_conforming_strings", DEFAULT)
#define NAME(name, read)   name,
#define COLUMN(name, read) read(name) ", "

static const char *const names[] = {SETTINGS(NAME)};
_Static_assert(ARRAY_LEN(names) == OBSERVE_CONFIG_SETTINGS, "settings of OBSERVE_CONFIG_SQL");

enum { COL_MAY_READ_HBA = OBSERVE_CONFIG_SETTINGS, COL_ARCHIVES, COL_MISSING, COL_DATABASES };

EMBED_SQL(
    OBSERVE_CONFIG_SQL,
    SQL_TEXT("WITH s AS (SELECT name, reset_val FROM pg_catalog.pg_settings) SELECT " SETTINGS(
        COLUMN) "* FROM (") SQL_FILE("config") SQL_TEXT(") c"));
_Static_assert(OBSERVE_CONFIG_DATABASES == 8, "the LIMIT of OBSERVE_CONFIG_SQL");
EMBED_SQL(OBSERVE_HBA_SQL, SQL_FILE("hba_hash"));

static bool is_true(const char *field)
{
    return field && strcmp(field, "t") == 0;
}

static void take_databases(struct observe_config *out, const char *lines)
{
    out->n_databases = 0;
    while (*lines && out->n_databases < OBSERVE_CONFIG_DATABASES) {
        const size_t n = strcspn(lines, "\n");
        struct strbuf b;
        strbuf_init(&b, out->databases[out->n_databases++], TOPO_NAME_MAX);
        strbuf_add(&b, lines, n);
        lines += n + (lines[n] == '\n');
    }
}

bool observe_config_parse(const char *const *fields, int n, struct observe_config *out)
{
    if (n != OBSERVE_CONFIG_COLUMNS)
        return false;
    for (int i = 0; i < OBSERVE_CONFIG_SETTINGS; i++) {
        const char *value = fields[i] ? fields[i] : "";
        out->settings[i].hash = slice_hash(slice_of(value));
        (void)str_copy(out->settings[i].text, sizeof(out->settings[i].text), value);
    }
    out->known = true;
    out->may_read_hba = is_true(fields[COL_MAY_READ_HBA]);
    if (!out->may_read_hba)
        out->hba[0] = '\0';
    out->archives = is_true(fields[COL_ARCHIVES]);
    out->file_missing = is_true(fields[COL_MISSING]);
    take_databases(out, fields[COL_DATABASES] ? fields[COL_DATABASES] : "");
    return true;
}

static const char *shown(const struct observe_setting *s)
{
    return s->text[0] ? s->text : "empty";
}

int observe_config_differences(const struct observe_config *node,
                               const struct observe_config *primary, struct strbuf *out)
{
    int n = 0;
    if (!node->known || !primary->known)
        return 0;
    if (node->hba[0] && primary->hba[0] && strcmp(node->hba, primary->hba) != 0) {
        strbuf_adds(out, "pg_hba.conf");
        n++;
    }
    for (int i = 0; i < OBSERVE_CONFIG_SETTINGS; i++)
        if (node->settings[i].hash != primary->settings[i].hash)
            strbuf_addf(out, "%s%s (%s, primary: %s)", n++ ? ", " : "", names[i],
                        shown(&node->settings[i]), shown(&primary->settings[i]));
    return n;
}
