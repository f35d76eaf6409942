/* What changes seldom on a node, so that only some probes ask for it: the settings and the rules for
 * logins that it should share with the primary, and its databases. Pure: the shell runs
 * the SQL given here and passes the text columns back. */
#ifndef TANIST_CORE_OBSERVE_CONFIG_H
#define TANIST_CORE_OBSERVE_CONFIG_H

#include <stdint.h>

#include "replication/base/str.h"
#include "replication/core/topology.h"

enum {
    OBSERVE_CONFIG_SETTINGS = 20,
    OBSERVE_CONFIG_DATABASES = 8,
    OBSERVE_CONFIG_COLUMNS = OBSERVE_CONFIG_SETTINGS + 8,
    OBSERVE_FILE_SETTINGS_MAX = 256,
    OBSERVE_FILE_SETTING_COLUMNS = 4
};

/* The shared settings that a node's files change, in the order of their names. */
struct observe_files {
    bool known;
    /* The files have more settings than fit here. */
    bool cut;
    int n;
    struct observe_file_setting {
        uint64_t hash;
        char name[64];
        /* Empty: the value is not shown. */
        char text[23];
        /* ALTER SYSTEM has set it. */
        bool altered;
    } all[OBSERVE_FILE_SETTINGS_MAX];
};

/* What the last line of postmaster.pid says. */
enum observe_postmaster { POSTMASTER_UNREAD = 0, POSTMASTER_RUNS, POSTMASTER_STOPS };

/* Zeroed: nothing is known. */
struct observe_config {
    bool known;
    struct observe_setting {
        /* Of the whole value; the text may be cut. */
        uint64_t hash;
        char text[48];
    } settings[OBSERVE_CONFIG_SETTINGS];
    /* The monitoring role may call pg_hba_file_rules(). */
    bool may_read_hba;
    /* Hashes of the rules and of the user name maps; empty: not known. */
    char hba[24], ident[24];
    /* `files` and `ident` are due while these two differ. 0: the role may not read the files. */
    uint64_t files_version, files_version_read;
    struct observe_files files;
    /* archive_mode is not off, and the monitoring role may list the archive's status files. */
    bool archives;
    /* A catalog of the monitor's database has no file. */
    bool file_missing;
    /* The monitoring role may call pg_read_file(). */
    bool may_read_files;
    enum observe_postmaster postmaster;
    /* The oldest transaction id is so near wraparound that a primary assigns no new ones. */
    bool xid_limit;
    /* Some databases that take connections, those with sessions first. */
    int n_databases;
    char databases[OBSERVE_CONFIG_DATABASES][TOPO_NAME_MAX];
};

/* One row, for every member of pg_monitor on PostgreSQL 13 and later. */
extern const char OBSERVE_CONFIG_SQL[];
/* The same row, plus observe_config.postmaster. Use it only if may_read_files. */
extern const char OBSERVE_CONFIG_POSTMASTER_SQL[];
/* One value for observe_config.hba; only if may_read_hba. */
extern const char OBSERVE_HBA_SQL[];
/* The rows for observe_config.files, and at most one value for observe_config.ident; only if due. */
extern const char OBSERVE_FILE_SETTINGS_SQL[];
extern const char OBSERVE_IDENT_SQL[];

/* Takes the row of OBSERVE_CONFIG_SQL, with NULL for SQL NULL. Keeps out->hba while the rules may be
 * read. Returns false, and changes nothing, if the row has another width. */
bool observe_config_parse(const char *const *fields, int n, struct observe_config *out);

/* Takes the next row of OBSERVE_FILE_SETTINGS_SQL. A malformed row makes the files unknown. */
void observe_config_add_setting(struct observe_files *files, const char *const *fields, int n);

/* Appends what `node` has otherwise than `primary`, with commas; nothing if either is not known.
 * A node that is no candidate for promotion may have other settings, but not by ALTER SYSTEM.
 * Returns the number of differences. */
int observe_config_differences(const struct observe_config *node,
                               const struct observe_config *primary, bool candidate,
                               struct strbuf *out);

#endif
