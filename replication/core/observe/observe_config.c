#include "observe_config.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/core/setting_owner.h"

#define VALUE(name) "current_setting('" name "', true)"
/* A control session has its own value of such a setting. A reset for this statement returns the
 * server's, and costs less than a search of pg_settings. */
#define DEFAULT(name)   "set_config('" name "', NULL, true)"
#define ON_OR_OFF(name) "replace(" VALUE(name) ", 'always', 'on')"
/* Such a value may hold a password, or the node's own name. */
#define IS_SET(name) "CASE WHEN " VALUE(name) " NOT IN ('', '(disabled)') THEN 'set' END"

/* With another value, a successor would refuse clients, lose data or backups, or give other
 * answers. So the values in force are compared, which needs no right to read the files. */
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
static_assert(ARRAY_LEN(names) == OBSERVE_CONFIG_SETTINGS, "settings of OBSERVE_CONFIG_SQL");

enum {
    COL_POSTMASTER = OBSERVE_CONFIG_SETTINGS,
    COL_MAY_READ_HBA,
    COL_ARCHIVES,
    COL_MISSING,
    COL_FILES_VERSION,
    COL_MAY_READ_FILES,
    COL_XID_LIMIT,
    COL_DATABASES
};

#define CONFIG_WITH(postmaster)                                  \
    SQL_TEXT("SELECT " SETTINGS(COLUMN) postmaster ", * FROM (") \
    SQL_FILE("config")                                           \
    SQL_TEXT(") "                                                \
             "c")
EMBED_SQL(OBSERVE_CONFIG_SQL, CONFIG_WITH("NULL"));
/* The postmaster's status is the last line of postmaster.pid, and is padded to eight characters
 * (pidfile.h). */
EMBED_SQL(OBSERVE_CONFIG_POSTMASTER_SQL,
          CONFIG_WITH("pg_read_file('postmaster.pid', -9, 8, true) = 'stopping'"));
static_assert(OBSERVE_CONFIG_DATABASES == 8, "the LIMIT of OBSERVE_CONFIG_SQL");
EMBED_SQL(OBSERVE_HBA_SQL, SQL_FILE("hba_hash"));
EMBED_SQL(OBSERVE_FILE_SETTINGS_SQL, SQL_FILE("file_settings"));
EMBED_SQL(OBSERVE_IDENT_SQL, SQL_FILE("ident_hash"));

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
    if (fields[COL_FILES_VERSION]) {
        out->files_version = slice_hash(slice_of(fields[COL_FILES_VERSION]));
    } else {
        out->files_version = out->files_version_read = 0;
        out->files.known = false;
        out->ident[0] = '\0';
    }
    out->archives = is_true(fields[COL_ARCHIVES]);
    out->file_missing = is_true(fields[COL_MISSING]);
    out->may_read_files = is_true(fields[COL_MAY_READ_FILES]);
    out->postmaster = !fields[COL_POSTMASTER]           ? POSTMASTER_UNREAD
                      : is_true(fields[COL_POSTMASTER]) ? POSTMASTER_STOPS
                                                        : POSTMASTER_RUNS;
    out->xid_limit = is_true(fields[COL_XID_LIMIT]);
    take_databases(out, fields[COL_DATABASES] ? fields[COL_DATABASES] : "");
    return true;
}

void observe_config_add_setting(struct observe_files *files, const char *const *fields, int n)
{
    enum { COL_NAME, COL_HASH, COL_TEXT, COL_ALTERED };
    BUG_ON(files->n > OBSERVE_FILE_SETTINGS_MAX);
    if (n != OBSERVE_FILE_SETTING_COLUMNS || !fields[COL_NAME]) {
        files->known = false;
        return;
    }
    if (setting_owner(fields[COL_NAME]))
        return;
    files->cut = files->n == OBSERVE_FILE_SETTINGS_MAX;
    if (files->cut)
        return;
    struct observe_file_setting *s = &files->all[files->n++];
    (void)str_copy(s->name, sizeof(s->name), fields[COL_NAME]);
    (void)str_copy(s->text, sizeof(s->text), fields[COL_TEXT] ? fields[COL_TEXT] : "");
    s->hash = slice_hash(slice_of(fields[COL_HASH]));
    s->altered = is_true(fields[COL_ALTERED]);
}

/* ---- Differences ---- */

struct comparison {
    const struct observe_config *node, *primary;
    bool candidate;
    struct strbuf *out;
    int n;
};

static const char *shown(const struct observe_setting *s)
{
    return s->text[0] ? s->text : "empty";
}

static void add_difference(struct comparison *c, const char *name, const char *of_node,
                           const char *of_primary)
{
    strbuf_addf(c->out, "%s%s", c->n++ ? ", " : "", name);
    if (*of_node && *of_primary)
        strbuf_addf(c->out, " (%s, primary: %s)", of_node, of_primary);
}

static bool differs_in_force(const struct comparison *c, int i)
{
    return c->candidate && c->node->settings[i].hash != c->primary->settings[i].hash;
}

static void compare_file_setting(struct comparison *c, const struct observe_file_setting *of_node,
                                 const struct observe_file_setting *of_primary)
{
    const char *name = of_node->name[0] ? of_node->name : of_primary->name;
    /* Nodes may archive in different ways, and a command may hold the node's own name. */
    static const char *const archiving[] = {"archive_mode", "archive_command", "archive_library",
                                            "archive_cleanup_command", "recovery_end_command"};
    const bool may_differ =
        !c->candidate || slice_eq_any(slice_of(name), archiving, ARRAY_LEN(archiving));
    if (of_node->hash == of_primary->hash ||
        (may_differ && !of_node->altered && !of_primary->altered))
        return;
    for (int i = 0; i < OBSERVE_CONFIG_SETTINGS; i++)
        if (differs_in_force(c, i) && slice_ieq(slice_of(name), names[i]))
            return;
    add_difference(c, name, of_node->text, of_primary->text);
}

static void compare_files(struct comparison *c)
{
    static const struct observe_file_setting unset = {.text = "default"};
    const struct observe_files *a = &c->node->files, *b = &c->primary->files;
    if (!a->known || !b->known)
        return;
    for (int i = 0, k = 0; i < a->n || k < b->n;) {
        if ((i == a->n && a->cut) || (k == b->n && b->cut))
            return;
        const int order = i == a->n ? 1 : k == b->n ? -1 : strcmp(a->all[i].name, b->all[k].name);
        compare_file_setting(c, order <= 0 ? &a->all[i] : &unset, order >= 0 ? &b->all[k] : &unset);
        i += order <= 0;
        k += order >= 0;
    }
}

static bool known_to_differ(const char *hash, const char *other)
{
    return *hash && *other && strcmp(hash, other) != 0;
}

int observe_config_differences(const struct observe_config *node,
                               const struct observe_config *primary, bool candidate,
                               struct strbuf *out)
{
    struct comparison c = {.node = node, .primary = primary, .candidate = candidate, .out = out};
    if (!node->known || !primary->known)
        return 0;
    if (known_to_differ(node->hba, primary->hba))
        add_difference(&c, "pg_hba.conf", "", "");
    if (known_to_differ(node->ident, primary->ident))
        add_difference(&c, "pg_ident.conf", "", "");
    for (int i = 0; i < OBSERVE_CONFIG_SETTINGS; i++)
        if (differs_in_force(&c, i))
            add_difference(&c, names[i], shown(&node->settings[i]), shown(&primary->settings[i]));
    compare_files(&c);
    return c.n;
}
