/* The rules that a primary had loaded, kept in state_dir. PostgreSQL shows only the file on its disk, so without them a new process
 * could not tell an edit that waits for a reload from the rules in force. Manager's thread; the calls may block on the disk. */
#ifndef TANIST_METADATA_SERVER_HBA_STORE_H
#define TANIST_METADATA_SERVER_HBA_STORE_H

#include "replication/base/attrs.h"

struct table;

/* Keeps a result of server_hba_files_sql(). A failure is ignored: the rows name their load, so older ones are never mistaken. */
void server_hba_store(const char *state_dir, const char *cluster, const struct table *rows);

/* Returns what was kept (owned), or NULL. The caller must check it, as it would a server's answer. */
struct table *server_hba_stored(const char *state_dir, const char *cluster) MUST_CHECK;

#endif
