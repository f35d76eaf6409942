/* Compares each node's collation versions with the primary's, and records when the primary's
 * versions change. The record is stored in a file, so that it survives restarts, and the leader
 * shares it with the other tanist processes in etcd. Only the manager thread may call these
 * functions. */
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
    /* The name of a database that has a libc collation; empty if none is known. The version of libc
     * is queried there, because the database that is used for monitoring may have no such
     * collation. */
    char libc_database[TOPO_NAME_MAX];
    /* The manager that runs the survey's current query; NULL if no query is running. */
    struct manager *manager;
    /* The index of the database that is read next, and its name while the query runs. */
    int next;
    char reading[TOPO_NAME_MAX];
    usec_t list_at, pause_until;
    /* The value of record.serial when the databases were last listed, and when a change was last
     * logged. */
    uint64_t listed_serial, logged_serial;
};

/* The result of comparing a node's collation versions with the primary's. Each field is a bit mask
 * of collation libraries. */
struct collation_comparison {
    unsigned differ;
    /* The libraries whose version is known for only one of the two nodes, or for neither although a
     * database uses the library. */
    unsigned unknown;
};

/* Returns the collation versions that a node has reported since its postmaster started, or NULL. */
const struct collation_answer *cluster_collations_answer(const struct cluster *c, int node);
/* Compares a node's collation versions with the recorded ones of the primary. Libraries that no
 * database uses are compared too. */
struct collation_comparison cluster_collations_compare(const struct cluster *c, int node);

/* Updates the record from the stored file, the leader's record and the versions that node `primary`
 * (-1: none) reports. Then sets other_collations and sorts_otherwise of each node in c->view. */
void cluster_collations_update(struct cluster *c, int primary);
/* Replaces the record, and stores it if it has changed. */
void cluster_collations_store(struct cluster *c, const struct collation_record *r);
/* Carries out the admin command REINDEXED, by which the operator says that the indexes have been
 * rebuilt for the primary's current collation versions. */
void cluster_collations_reindexed(struct cluster *c);

#endif
