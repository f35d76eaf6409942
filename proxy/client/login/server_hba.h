/* auth_hba = server: the rules of each cluster's primary. Twice a second the manager asks whether the primary has reloaded or is
 * another server. Then it reads the files, and sends each worker a reference to the new rules. In between it reads them every few
 * seconds, only to warn of a difference: a reload that fails on postgresql.conf loads pg_hba.conf, but cannot be seen.
 *
 * The last rules stay in use while no primary answers in time, and when PostgreSQL has not loaded the files either. They are not used
 * while the primary refuses the queries (failed_checks.h). Owner: the proxy. */
#ifndef TANIST_CLIENT_SERVER_HBA_H
#define TANIST_CLIENT_SERVER_HBA_H

#include <stdbool.h>

#include "replication/base/attrs.h"

struct client;
struct hba;
struct proxy;
struct server_hba;

/* Manager's thread. Returns NULL without memory. */
struct server_hba *server_hba_new(struct proxy *p) MUST_CHECK;
/* Manager's thread, after a reload of the configuration: auth_hba may have changed. */
void server_hba_configure(struct server_hba *s);
/* Manager's thread, after the workers have ended. s may be NULL. */
void server_hba_free(struct server_hba *s);

/* Manager's thread. Returns the rules in use, borrowed for this turn of the loop; or NULL, and *hint says what to do. */
struct hba *server_hba_current(const struct server_hba *s, int cluster, const char **hint);

/* Manager's thread. Returns why some cluster has no rules, borrowed for this turn of the loop; or NULL. *lasting: the primary has
 * answered, so only an operator can change that. */
const char *server_hba_missing(const struct server_hba *s, bool *lasting);

/* Worker's thread: as server_hba_current, for a client. *hint is fit for a client that has not authenticated. If it is NULL too, the first answer is
 * still to come: the client waits, and is woken within seconds. */
const struct hba *server_hba_of(struct client *c, int cluster, const char **hint);

#endif
