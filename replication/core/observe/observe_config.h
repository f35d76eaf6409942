/* What changes seldom on a node, so that only some probes ask for it: the settings and the rules of
 * pg_hba.conf that a successor must share with the primary, and its databases. Pure: the shell runs
 * the SQL given here and passes the text columns back. */
#ifndef TANIST_CORE_OBSERVE_CONFIG_H
#define TANIST_CORE_OBSERVE_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/str.h"
#include "replication/core/topology.h"

enum {
    OBSERVE_CONFIG_SETTINGS = 20,
    OBSERVE_CONFIG_DATABASES = 8,
    OBSERVE_CONFIG_COLUMNS = OBSERVE_CONFIG_SETTINGS + 4
};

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
    /* A hash of the rules; empty: not known. */
    char hba[24];
    /* archive_mode is not off, and the monitoring role may list the archive's status files. */
    bool archives;
    /* A catalog of the monitor's database has no file. */
    bool file_missing;
    /* Some databases that take connections, those with sessions first. */
    int n_databases;
    char databases[OBSERVE_CONFIG_DATABASES][TOPO_NAME_MAX];
};

/* One row, for every member of pg_monitor on PostgreSQL 13 and later. */
extern const char OBSERVE_CONFIG_SQL[];
/* One value for observe_config.hba; only if may_read_hba. */
extern const char OBSERVE_HBA_SQL[];

/* Takes the row of OBSERVE_CONFIG_SQL, with NULL for SQL NULL. Keeps out->hba while the rules may be
 * read. Returns false, and changes nothing, if the row has another width. */
bool observe_config_parse(const char *const *fields, int n, struct observe_config *out);

/* Appends what `node` has otherwise than `primary`, with commas; nothing if either is not known.
 * Returns the number of differences. */
int observe_config_differences(const struct observe_config *node,
                               const struct observe_config *primary, struct strbuf *out);

#endif
