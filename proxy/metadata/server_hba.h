/* The rules of each cluster's primary, for auth_hba. Twice a second the manager asks whether the primary has reloaded or is another
 * server. Then it reads the files, and sends each worker a reference to the new rules. In between it reads them every few seconds,
 * because a reload that fails on postgresql.conf loads pg_hba.conf, but cannot be seen. So while the files differ from those that are
 * known to be loaded, a login must pass both. A file that was edited since the reload gives no rules by itself.
 *
 * The last rules stay in use while no primary answers in time, and when PostgreSQL has not loaded the files either. They are not used
 * while the primary refuses the queries (failed_checks.h). */
#ifndef TANIST_METADATA_SERVER_HBA_H
#define TANIST_METADATA_SERVER_HBA_H

#include "server_hba_sql.h"
#include "watch.h"

struct worker;

/* What logins get: the rules, or a hint that is fit for a client that has not authenticated. With
 * neither, the first answer is still to come, and metadata_ops.on_rules follows within seconds. */
struct hba_offer {
    struct hba *rules;
    char hint[ERR_TEXT_MAX + 32];
};

/* The manager's state for a cluster. */
struct server_hba {
    /* The time is 0 while the cluster is not watched. */
    usec_t began_at;
    /* The files that were read last had this load. */
    struct server_hba_load seen;
    /* These describe the reading that is under way. */
    struct server_hba_state state;
    bool with_maps;
    usec_t read_at, next_read_at;
    struct server_hba_rows {
        /* These are the last loaded results in which the rules, and the maps, were valid, or NULL. They may be one table. */
        struct table *rules, *maps;
        /* This result has other valid rules, which the primary may have loaded since, or it is NULL. */
        struct table *on_disk;
        bool disk_has_valid_maps;
    } rows;
    struct hba *rules;
    /* The rules were built for a primary in this place. */
    struct server_hba_place place;
    /* The first says why the files on disk may not be those in use, the second why the last run failed. */
    struct err invalid, failure;
    struct hba_offer offer;
    /* Some worker lacks the offer. */
    bool unsent;
};

/* Manager's thread. Frees what the state holds, and zeroes it. Its watch must be idle. */
void server_hba_reset(struct server_hba *s);

/* Manager's thread. Returns why some cluster has no rules, borrowed for this turn of the loop; or NULL. *lasting: the primary has
 * answered, so only an operator can change that. */
const char *server_hba_missing(const struct proxy *p, bool *lasting);

/* Worker's thread. Returns the offer for a cluster, borrowed for this turn of the loop. */
const struct hba_offer *server_hba_of(const struct worker *w, int cluster);

void server_hba_tick(struct proxy *p, usec_t now);
watch_test server_hba_wanted;
watch_parser server_hba_parse;
watch_done server_hba_done;

#endif
