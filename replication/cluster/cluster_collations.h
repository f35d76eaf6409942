/* Compares each node's collation versions with the primary's, and remembers when the primary's have
 * changed: over restarts in a file beside the journal, and among members in the leader's lease.
 * Manager's loop only. */
#ifndef TANIST_CLUSTER_COLLATIONS_H
#define TANIST_CLUSTER_COLLATIONS_H

#include "replication/core/decide/collation_record.h"
#include "replication/core/decide/collation_survey.h"

struct cluster;
struct manager;

/* Part of struct cluster; zeroed at first. */
struct cluster_collations {
    bool loaded;
    struct collation_record record;
};

/* What service/collation_check.c has found. Part of struct cluster_checks; zeroed at first. */
struct collation_check {
    struct collation_survey survey;
    /* A database with a collation of libc. It shows that version if the monitor's database has no
     * such collation. Empty: none is known. */
    char libc_database[TOPO_NAME_MAX];
    /* A query of the survey is under way; NULL: none is. */
    struct manager *manager;
    /* The index of the database that is read next, and its name while the query runs. */
    int next;
    char reading[TOPO_NAME_MAX];
    usec_t list_at, pause_until;
    /* The serial of the record when the databases were listed last, and at the last log event. */
    uint64_t listed_serial, logged_serial;
};

/* What the comparison of one node has found, as sets of libraries. */
struct collation_comparison {
    unsigned differ;
    /* The version is known on only one side, or on neither although a database needs it. */
    unsigned unknown;
};

/* Returns what the present incarnation of a node has answered, or NULL. */
const struct collation_answer *cluster_collations_answer(const struct cluster *c, int node);
/* Compares a node with the record, whether or not a database uses the libraries. */
struct collation_comparison cluster_collations_compare(const struct cluster *c, int node);

/* Takes the newest of what the file, the leader and `primary` (-1: none) say, and sets
 * other_collations of each node in the view. */
void cluster_collations_update(struct cluster *c, int primary);
/* Replaces the record, and stores it if it has changed. */
void cluster_collations_store(struct cluster *c, const struct collation_record *r);
/* The command REINDEXED. */
void cluster_collations_reindexed(struct cluster *c);

#endif
